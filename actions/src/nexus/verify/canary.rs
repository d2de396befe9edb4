//! Finds the newest canary that was replicated completely, and measures the loss with it.

use std::time::Duration;

use understudy_clients::nexus::NexusApi;
use understudy_clients::nexus::assets::Asset;
use understudy_config::{NexusAspect, Probe, ProbeKind};
use understudy_core::note::WRITTEN_UNTIL;
use understudy_core::{LossBound, Step, bound_after, millis, signed};

use crate::nexus::nonce::Nonce;
use crate::{Context, StepError};

/// This many of the newest canaries are downloaded. Those of the last half minute are expected to be empty, and each
/// further one is older by one period of the canary probe.
const MAX_DOWNLOADS: usize = 40;

/// The period to assume if the canary probe runs in another daemon.
const USUAL_PERIOD: Duration = Duration::from_secs(30);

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
    // The probe counts as Up until it has failed `fall` times.
    let longest_gap = (probe.period.0 + probe.timeout.0) * (probe.fall + 1) + SLACK;
    if newest.as_millisecond() >= until_ms.saturating_sub(signed(millis(longest_gap))) {
        return Ok(());
    }
    Err(StepError::permanent(format!(
        "the data of the clone is older than its recovery point: its newest canary is of {newest}, and {} took later ones. Check \
         which volume Nexus uses there",
        ctx.active_site()
    )))
}

/// The newest canary, compared with the reported loss.
pub(super) fn describe(survivors: &ReplicatedCanaries, ctx: &Context) -> String {
    let ReplicatedCanaries { newest, broken, listed } = survivors;
    let lost = if *broken > 0 { format!(", {broken} newer ones lost their content") } else { String::new() };
    let Some(newest) = newest else {
        return format!("no canary was replicated completely ({listed} listed)");
    };
    let (loss, newest) = (measured(*newest, ctx), newest.strftime("%Y-%m-%d %H:%M:%S UTC"));
    match loss {
        None if ctx.input.kind.swaps_roles() => format!("newest canary of {newest}{lost}"),
        None => format!("newest canary of {newest}{lost}; the reported loss is {}", named(ctx)),
        Some(loss) => {
            let over = if loss.exceeds(bound_after(named(ctx), period(ctx))) {
                "; THIS IS MORE THAN WAS REPORTED: either no canary could be written for that long, or the reported bound was wrong"
            } else {
                ""
            };
            format!(
                "newest canary of {newest}{lost}; measured by it, at most {loss} were lost, {} were reported{over}",
                named(ctx)
            )
        }
    }
}

fn named(ctx: &Context) -> LossBound {
    ctx.input.bound.unwrap_or(LossBound::Infinite)
}

/// How often a canary is written.
fn period(ctx: &Context) -> Duration {
    probe(ctx).map_or(USUAL_PERIOD, |probe| probe.period.0)
}

fn probe(ctx: &Context) -> Option<&Probe> {
    ctx.pair.probes.iter().find(|probe| probe.kind == ProbeKind::Nexus(NexusAspect::Canary))
}

/// The loss according to the newest canary. The reported loss is `end − source time + write-back window + clock error`;
/// the data really reaches to the canary instead of to `source time − write-back window`.
///
/// Both times are by the clock of the active site. There is one canary per period, so the result may be too large by
/// one period.
fn measured(newest: jiff::Timestamp, ctx: &Context) -> Option<LossBound> {
    let LossBound::AtMost(named) = named(ctx) else { return None };
    let points: Option<Vec<i64>> = ctx.input.points.iter().map(|point| point.source_time_ms).collect();
    let oldest = points?.into_iter().min()?;
    let behind = oldest - newest.as_millisecond();
    let window = i64::try_from(ctx.pair.writeback_window.0.as_millis()).ok()?;
    let loss = i64::try_from(named).ok()?.saturating_add(behind).saturating_sub(window);
    Some(LossBound::AtMost(u64::try_from(loss).unwrap_or(0)))
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use understudy_core::{ImagePoint, Step};

    use super::*;
    use crate::testing::{Gate, context, pair, yaml};

    #[test]
    fn the_loss_that_a_canary_shows_is_reported_with_the_expected_one() {
        // Snapshot at 100 s, end of the active site at 130 s: 30 s of age and 35 s of write-back are reported.
        let words = |written: i64| message(written, LossBound::AtMost(65_000), Some(100_000));

        assert_eq!(
            words(70_000),
            "newest canary of 1970-01-01 00:01:10 UTC; measured by it, at most 60.0 s were lost, 65.0 s were reported"
        );
        // Canaries are written every 30 s: one period more proves nothing yet.
        assert!(words(35_000).ends_with("at most 95.0 s were lost, 65.0 s were reported"));
        assert!(
            words(34_000).contains("at most 96.0 s were lost, 65.0 s were reported; THIS IS MORE THAN WAS REPORTED")
        );
    }

    #[test]
    fn where_no_bound_was_known_nothing_is_measured() {
        for (bound, source) in [(LossBound::Infinite, Some(100_000)), (LossBound::AtMost(65_000), None)] {
            let words = message(70_000, bound, source);

            assert!(words.starts_with("newest canary of 1970-01-01 00:01:10 UTC; the reported loss is"), "{words}");
        }
    }

    #[test]
    fn that_none_came_over_is_said() {
        let ctx = ctx(LossBound::AtMost(1), Some(1));

        let words = describe(&ReplicatedCanaries { listed: 3, broken: 3, newest: None }, &ctx);

        assert_eq!(words, "no canary was replicated completely (3 listed)");
    }

    #[test]
    fn a_clone_without_the_canaries_from_before_its_point_fails_its_check() {
        let mut ctx = ctx(LossBound::AtMost(1), Some(900_000));
        Arc::make_mut(&mut ctx.pair).probes =
            vec![yaml("{ name: disk, nexus: canary, period: 30s, timeout: 10s, fall: 2 }")];
        let input = Arc::make_mut(&mut ctx.input);
        input.step = Step::Check;
        input.notes.insert("check/written-until".into(), "900000".into());
        let passes = |written| {
            let newest = jiff::Timestamp::from_millisecond(written).ok();
            refuse_old_data(&ReplicatedCanaries { newest, broken: 0, listed: 1 }, &ctx).is_ok()
        };

        assert_eq!([passes(720_000), passes(719_999)], [true, false]);
    }

    fn message(written: i64, bound: LossBound, source: Option<i64>) -> String {
        let newest = Some(jiff::Timestamp::from_millisecond(written).unwrap());
        describe(&ReplicatedCanaries { newest, broken: 0, listed: 1 }, &ctx(bound, source))
    }

    fn ctx(bound: LossBound, source_time_ms: Option<i64>) -> Context {
        let mut ctx = context(pair(""), Step::Verify, &Arc::<Gate>::default());
        let input = Arc::get_mut(&mut ctx.input).unwrap();
        input.bound = Some(bound);
        input.points = vec![ImagePoint {
            image: "pool/image".into(),
            newest_complete: Some(1),
            mid_sync: false,
            snapshot: Some(1),
            source_time_ms,
        }];
        ctx
    }
}
