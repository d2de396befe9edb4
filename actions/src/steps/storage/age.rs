//! The age of a copy that `rbd` does not read. If it is not reported, a run continues: the possible loss is then unknown, and the core
//! knows whether that was accepted. Start reading at [`copy_age`].

use std::time::Duration;

use understudy_config::AgeSource;
use understudy_core::{COPY, Finding, ImageFacts, MirrorFacts};

use super::{hooks, last_sync};
use crate::context::poller::Poller;
use crate::{Context, ReadContext, StepDone, StepError, TemplateVars};

/// A source that reports no age is retried for this long.
const WITHIN: Duration = Duration::from_secs(10);

/// The copy at the standby site, as one image.
///
/// # Errors
/// [`StepError`] if `source` cannot be read.
pub async fn copy_age(
    ctx: &ReadContext,
    source: AgeSource<'_>,
    words: &TemplateVars,
) -> Result<MirrorFacts, StepError> {
    Ok(copy_as_of(match source {
        AgeSource::Hook(hook) => hooks::time_of_copy(hook, words).await?,
        AgeSource::LastSync(settings) => last_sync::time_of_copy(ctx, settings).await,
    }))
}

/// The step `consistency-point`.
pub(super) async fn consistency_point(ctx: &Context, source: AgeSource<'_>) -> Result<StepDone, StepError> {
    let words =
        TemplateVars::of_step(ctx, format!("how old is the copy of {} at {}?", ctx.pair.name, ctx.standby_site()));
    let mut poller = Poller::within(WITHIN);
    loop {
        let error = match copy_age(ctx, source, &words).await {
            Ok(facts) => return Ok(StepDone::finding(sentence(&facts), Finding::Mirror(facts))),
            Err(error) => error,
        };
        if error.is_permanent() || !poller.next().await {
            let detail = format!("the age of the copy is unknown: {}", error.with_causes());
            return Ok(StepDone::finding(detail, Finding::Mirror(copy_as_of(None))));
        }
    }
}

fn sentence(facts: &MirrorFacts) -> String {
    let as_of = facts.images.iter().find_map(|copy| jiff::Timestamp::from_millisecond(copy.source_time_ms?).ok());
    as_of.map_or_else(|| "the time of the copy is unknown".into(), |as_of| format!("the copy is as of {as_of:.0}"))
}

/// Snapshots have numbers; a copy without numbers is identified by its time.
fn copy_as_of(as_of_ms: Option<i64>) -> MirrorFacts {
    let copy = ImageFacts {
        newest_complete: as_of_ms.and_then(|ms| u64::try_from(ms).ok()),
        source_time_ms: as_of_ms,
        ..ImageFacts::named(COPY.into())
    };
    MirrorFacts { images: vec![copy] }
}
