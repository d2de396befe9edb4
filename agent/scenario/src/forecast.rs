//! Predicts the time from the loss of a site to the approval request, by simulating the pair's own settings.
//!
//! Start reading at [`forecast`].

use std::time::Duration;

use understudy_core::{Policy, Reason, Site, Verdict};

use crate::player::play;
use crate::scenario::{Change, Moment, Scenario};
use crate::values::{ScriptedReading, WitnessAnswer};

/// The time from the loss of the active site of the pair at index `place` to the verdict `SiteDown`; none = never.
///
/// Returns two times: for a site that refuses every connection, and for one that does not answer at all.
#[must_use]
pub fn forecast(policy: &Policy, place: usize) -> [Option<Duration>; 2] {
    let mut policy = policy.clone();
    policy.pairs = vec![policy.pairs.swap_remove(place)];
    let rules = &policy.pairs[0];
    let quorum = rules
        .probes
        .iter()
        .filter(|probe| probe.site == Site::Remote && probe.votes && rules.of.contains(&probe.domain));
    let period = quorum.map(|probe| probe.period).max().unwrap_or_default();
    // Long enough for the slowest probe to be Down, flapping to end, and the hold-down to restart once.
    let until = 2 * rules.hold_down + rules.flap.quiet + 20 * period + Duration::from_secs(60);
    [Reason::Refused, Reason::TimedOut].map(|reason| {
        let remote = rules.probes.iter().enumerate().filter(|(_, probe)| probe.site == Site::Remote);
        let probes =
            remote.map(|(probe, _)| Change::Probe { pair: 0, probe, readings: vec![ScriptedReading::Down(reason)] });
        let down = || vec![WitnessAnswer::Down(rules.of.clone())];
        let witnesses = (0..rules.witnesses.len()).map(|witness| Change::Witness { pair: 0, witness, says: down() });
        let loss =
            Moment { at: Duration::ZERO, changes: probes.chain(witnesses).collect(), commands: vec![], expect: None };
        let played = play(&Scenario {
            name: String::new(),
            file: String::new(),
            policy: policy.clone(),
            healthy_before: Duration::from_secs(120).max(6 * period),
            moments: vec![loss],
            never: vec![],
            until,
        });
        let down = played.verdicts.iter().find(|change| change.verdict == Verdict::SiteDown);
        down.and_then(|change| u64::try_from(change.at_ms).ok()).map(Duration::from_millis)
    })
}

#[cfg(test)]
mod tests {
    use understudy_config::Config;

    use super::*;

    #[test]
    fn with_the_shortest_settings_approval_is_requested_within_90_s() {
        let short = concat!(env!("CARGO_MANIFEST_DIR"), "/../../config/short.yaml");
        let policy = Config::load(short.as_ref()).unwrap().policy();

        let times = forecast(&policy, 0).map(|takes| takes.expect("it is noticed"));

        assert!(times.iter().all(|time| (45..=90).contains(&time.as_secs())), "{times:?}");
        assert!(times[0] < times[1], "silence takes longer to notice: {times:?}");
    }

    #[test]
    fn an_undetectable_outage_has_no_forecast() {
        let mut policy = crate::rules::sample(&["nexus".to_owned()]);
        policy.pairs[0].at_least = 4;

        assert_eq!(forecast(&policy, 0), [None, None]);
    }
}
