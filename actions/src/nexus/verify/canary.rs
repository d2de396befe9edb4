//! Finds the newest canary that was replicated completely, and checks the age of the data with it.

use std::time::Duration;

use understudy_clients::nexus::NexusApi;
use understudy_clients::nexus::assets::Asset;
use understudy_config::{NexusAspect, Probe, ProbeKind};
use understudy_core::note::WRITTEN_UNTIL;
use understudy_core::{Step, millis, signed};

use crate::nexus::nonce::Nonce;
use crate::{Context, StepError};

/// This many of the newest canaries are downloaded. Those of the last half minute are expected to be empty, and each
/// further one is older by one period of the canary probe.
const MAX_DOWNLOADS: usize = 40;

/// For canaries that a snapshot has caught before their content was on the disk.
const SLACK: Duration = Duration::from_secs(60);

/// A canary is a few hundred bytes.
const MAX_CANARY_BYTES: u64 = 1024 * 1024;

#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct ReplicatedCanaries {
    /// When the newest complete one was written, by the clock of Nexus at the active site.
    pub(super) newest: Option<jiff::Timestamp>,
    /// How many newer ones are listed but have lost their content.
    pub(super) broken: usize,
    pub(super) listed: usize,
}

/// Downloads canaries from the newest on, until one is complete and has its listed digest.
pub(super) async fn newest_intact(api: &NexusApi, repository: &str, mut listed: Vec<Asset>) -> ReplicatedCanaries {
    listed.retain(|asset| !Nonce::is_one(&asset.path));
    listed.sort_by_key(|asset| std::cmp::Reverse(asset.last_modified));
    let mut survivors = ReplicatedCanaries { listed: listed.len(), ..ReplicatedCanaries::default() };
    for asset in listed.into_iter().take(MAX_DOWNLOADS) {
        let found = api.download(&format!("{repository}/{}", asset.path), MAX_CANARY_BYTES).await;
        if found.is_ok_and(|found| asset.checksum.sha256.as_ref().is_none_or(|listed| *listed == found.sha256)) {
            survivors.newest = asset.last_modified;
            return survivors;
        }
        survivors.broken += 1;
    }
    survivors
}

/// Fails the check of a clone that lacks canaries which were written before its recovery point. Its data is older than
/// the loss that was named (X9).
pub(super) fn refuse_old_data(survivors: &ReplicatedCanaries, ctx: &Context) -> Result<(), StepError> {
    let written_until = ctx.noted_by(Step::Check, WRITTEN_UNTIL)?;
    let is_in_clone = |until: &i64| ctx.input.points.iter().all(|point| point.source_time_ms >= Some(*until));
    let written_until = written_until.filter(is_in_clone).filter(|_| ctx.input.step == Step::Check);
    let (Some(newest), Some(until_ms), Some(probe)) = (survivors.newest, written_until, probe(ctx)) else {
        return Ok(());
    };
    if newest.as_millisecond() >= until_ms.saturating_sub(signed(millis(longest_gap(probe)))) {
        return Ok(());
    }
    Err(StepError::permanent(format!(
        "the data of the clone is older than its recovery point: its newest canary is of {newest}, and {} took later ones. Check \
         which volume Nexus uses there",
        ctx.active_site()
    )))
}

/// A warning if a promoted copy lacks canaries that the named loss does not explain.
pub(super) fn unexplained_gap(survivors: &ReplicatedCanaries, ctx: &Context) -> Option<String> {
    let data_ms = ctx.input.points.iter().map(|point| point.source_time_ms).min().flatten()?;
    let gap = Duration::from_millis(data_ms.saturating_sub(survivors.newest?.as_millisecond()).try_into().ok()?);
    let seconds = gap.as_secs();
    (ctx.input.kind.is_failover() && gap > longest_gap(probe(ctx)?) + ctx.pair.writeback_window.0).then(|| {
        format!("the newest canary is {seconds} s older than the copy: either Nexus took no uploads in that time, or more is lost than was reported")
    })
}

pub(super) fn describe(ReplicatedCanaries { newest, broken, listed }: &ReplicatedCanaries) -> String {
    let lost = if *broken > 0 { format!(", {broken} newer ones lost their content") } else { String::new() };
    match newest.map(|newest| newest.strftime("%Y-%m-%d %H:%M:%S UTC")) {
        Some(newest) => format!("newest canary of {newest}{lost}"),
        None => format!("no canary was replicated completely ({listed} listed)"),
    }
}

/// The probe counts as Up until it has failed `fall` times.
fn longest_gap(probe: &Probe) -> Duration {
    (probe.period.0 + probe.timeout.0) * (probe.fall + 1) + SLACK
}

fn probe(ctx: &Context) -> Option<&Probe> {
    ctx.pair.probes.iter().find(|probe| probe.kind == ProbeKind::Nexus(NexusAspect::Canary))
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use understudy_core::{ImagePoint, Step};

    use super::*;
    use crate::testing::{Gate, context, pair, yaml};

    #[test]
    fn a_promoted_copy_without_its_last_canaries_gets_a_warning() {
        let warning = |written| {
            let newest = jiff::Timestamp::from_millisecond(written).ok();
            unexplained_gap(&ReplicatedCanaries { newest, broken: 0, listed: 1 }, &ctx())
        };

        assert_eq!(warning(685_000), None);
        assert!(warning(684_000).unwrap().starts_with("the newest canary is 216 s older"));
    }

    #[test]
    fn that_none_came_over_is_said() {
        let words = describe(&ReplicatedCanaries { listed: 3, broken: 3, newest: None });

        assert_eq!(words, "no canary was replicated completely (3 listed)");
    }

    #[test]
    fn a_clone_without_the_canaries_from_before_its_point_fails_its_check() {
        let mut ctx = ctx();
        let input = Arc::make_mut(&mut ctx.input);
        input.step = Step::Check;
        input.notes.insert("check/written-until".into(), "900000".into());
        let passes = |written| {
            let newest = jiff::Timestamp::from_millisecond(written).ok();
            refuse_old_data(&ReplicatedCanaries { newest, broken: 0, listed: 1 }, &ctx).is_ok()
        };

        assert_eq!([passes(720_000), passes(719_999)], [true, false]);
    }

    fn ctx() -> Context {
        let mut ctx = context(pair(""), Step::Verify, &Arc::<Gate>::default());
        Arc::make_mut(&mut ctx.pair).probes =
            vec![yaml("{ name: disk, nexus: canary, period: 30s, timeout: 10s, fall: 2 }")];
        let input = Arc::get_mut(&mut ctx.input).unwrap();
        input.points = vec![ImagePoint {
            image: "pool/image".into(),
            newest_complete: Some(1),
            mid_sync: false,
            snapshot: Some(1),
            source_time_ms: Some(900_000),
        }];
        ctx
    }
}
