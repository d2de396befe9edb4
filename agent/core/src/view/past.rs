//! The protection of each pair at a past moment, from the journal, by the same rules as for the present.
//!
//! The journal has no readings. What only a check finds counts here from the moment at which its alert opened. Start reading at
//! [`JournalView`].

use std::collections::BTreeMap;

use super::assess::{Observed, assess};
use crate::detect::{Facts, SelfCheckState, WatchState};
use crate::model::{
    AlertKind, DB_FLUSH_MS, DurablePair, ImageName, LossBound, Now, PairId, PairName, PairPolicy, Policy, Problem,
    ProtectionState, Record, Role, Verdict, millis,
};

/// The state of all pairs after the records that it was given.
#[derive(Debug, Clone, Default)]
pub struct JournalView {
    /// The settings in force, once a record has named them.
    settings: Option<(Policy, SelfCheckState)>,
    pairs: BTreeMap<PairName, PastPair>,
    self_check_fails: bool,
}

#[derive(Debug, Clone, Default)]
struct PastPair {
    durable: DurablePair,
    /// Its position in the policy, and a state without readings. None while the policy does not have the pair.
    watched: Option<(usize, WatchState)>,
    /// None after a start, until the first verdict.
    verdict: Option<Verdict>,
    /// When the newest complete snapshot of each image was taken, in milliseconds since the Unix epoch.
    copied: BTreeMap<ImageName, i64>,
    /// None until it is journaled, which releases up to 0.4.0 did not do.
    route_ttl_s: Option<u64>,
}

impl JournalView {
    /// Takes the next record.
    pub fn apply(&mut self, record: &Record, at: Now) {
        match record {
            Record::Started { .. } => {
                self.self_check_fails = false;
                self.pairs.values_mut().for_each(|pair| pair.verdict = None);
            }
            Record::SelfCheckFailure { why } => self.self_check_fails = why.is_some(),
            Record::PolicyLoaded { policy } => {
                self.pairs.values_mut().for_each(|pair| pair.watched = None);
                for (n, rules) in policy.pairs.iter().enumerate() {
                    self.pairs.entry(rules.name.clone()).or_default().watched = Some((n, WatchState::new(rules, at)));
                }
                self.pairs.values_mut().filter(|pair| pair.watched.is_none()).for_each(|pair| pair.verdict = None);
                self.settings = Some(((**policy).clone(), SelfCheckState::new(policy, at)));
            }
            Record::Snapshot { pairs } => {
                for (name, durable) in pairs {
                    self.pairs.entry(name.clone()).or_default().durable.clone_from(durable);
                }
            }
            _ => {}
        }
        let Some(name) = record.pair() else { return };
        let pair = self.pairs.entry(name.clone()).or_default();
        pair.durable.apply(record, at);
        match record.original() {
            Record::Verdict { to, .. } => pair.verdict = Some(*to),
            Record::RouteTtl { ttl_s, .. } => pair.route_ttl_s = Some(*ttl_s),
            Record::SourceTime { image, time_ms, .. } => drop(pair.copied.insert(image.clone(), *time_ms)),
            _ => {}
        }
    }

    /// The settings of every pair that is configured.
    pub fn configured(&self) -> &[PairPolicy] {
        self.settings.as_ref().map_or(&[], |(policy, _)| &policy.pairs)
    }

    /// The settings of a pair, if it is configured.
    pub fn settings_of(&self, name: &PairName) -> Option<&PairPolicy> {
        self.configured().get(self.pairs.get(name)?.watched.as_ref()?.0)
    }

    /// What is stored of a pair.
    pub fn stored(&self, name: &PairName) -> Option<&DurablePair> {
        self.pairs.get(name).map(|pair| &pair.durable)
    }

    /// What a failover at `wall_ms` could have lost, in milliseconds. None if this site did not stand by, or the journal does not
    /// say.
    pub fn possible_loss_ms(&self, name: &PairName, wall_ms: i64) -> Option<u64> {
        let rules = self.settings_of(name)?;
        let pair = self.pairs.get(name)?;
        // Before its first verdict a daemon has not read what was copied while it was down.
        if !rules.plan.purpose.is_failover() || pair.durable.role != Role::AtRemote || pair.verdict.is_none() {
            return None;
        }
        let (copied_ms, unwritten_ms) = match pair.durable.point.filter(|_| rules.plan.clone.is_some()) {
            Some(point) => (point.taken_ms, DB_FLUSH_MS),
            None => {
                let oldest = rules.images.iter().map(|image| pair.copied.get(image)).min()??;
                (*oldest, millis(rules.writeback_window))
            }
        };
        let age_ms = u64::try_from(wall_ms.saturating_sub(copied_ms)).unwrap_or(0);
        Some(age_ms.saturating_add(unwritten_ms).saturating_add(pair.durable.clock_error_ms.unwrap_or(0)))
    }

    /// The state of a pair at `wall_ms`, if no further record lies before that time. None if it is not configured.
    pub fn state_at(&mut self, name: &PairName, wall_ms: i64) -> Option<ProtectionState> {
        let loss = self.possible_loss_ms(name, wall_ms).map(LossBound::AtMost);
        let (policy, self_check) = self.settings.as_ref()?;
        let PastPair { durable, watched, verdict, route_ttl_s, .. } = self.pairs.get_mut(name)?;
        let (n, watch) = watched.as_mut()?;
        watch.route_ttl_s = *route_ttl_s;
        let alerts = |kind| durable.alerts.iter().filter(move |alert| alert.kind == kind);
        let resumed = durable.interrupted.marks().filter(|(_, mark)| mark.copy.resumed);
        let observed = Observed {
            verdict: verdict.unwrap_or(Verdict::Suspect),
            self_check_fails: self.self_check_fails,
            loss,
            findings: alerts(AlertKind::NotReady).map(|alert| alert.cause.clone()).collect(),
            // Their alert is among the findings.
            closed: Vec::new(),
            copies_in_doubt: resumed.map(|(image, _)| image.clone()).collect(),
            serves_again: false,
            standby_down: alerts(AlertKind::NoStandby).next().is_some()
                || durable.alert(Problem::StandbyDown).is_some(),
            is_replicated: None,
        };
        let context = Facts {
            id: PairId(u32::try_from(*n).unwrap_or(u32::MAX)),
            rules: policy.pairs.get(*n)?,
            policy,
            self_check,
            automatic_wall_ms: &[],
            others: &|_| None,
            now: Now { boot_ms: 0, wall_ms, boot_id: 0 },
            durable,
            watch,
        };
        Some(assess(&context, observed).state)
    }
}
