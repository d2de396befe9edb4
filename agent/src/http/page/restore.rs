//! The figures of a dry run, above the form of a restore.

use maud::{Markup, html};
use understudy_actions::restore::Preview;
use understudy_core::{Now, PairView, RecoveryPoint};
use understudy_words::text::one_line;

use crate::i18n::{Language, diagnostic, size, with_code};

/// The plan, or why the restore would be refused. None if the sites were not read in time.
pub type DryRun = Option<Result<Preview, String>>;

pub(super) fn figures(pair: &PairView, point: RecoveryPoint, dry_run: &DryRun, now: Now, language: Language) -> Markup {
    let plan = dry_run.as_ref().and_then(|plan| plan.as_ref().ok());
    let known = |figure: Option<String>| figure.unwrap_or_else(|| language.unknown().into());
    let downtime = plan.and_then(|plan| plan.seconds).map(|seconds| language.rounded(seconds * 1000));
    let pin = pair.history.iter().flat_map(|history| &history.pins).find(|pin| pin.point == point);
    html! {
        dl.large {
            div.bad { dt { (language.undoes_last()) } dd { (language.rounded(now.wall_ms.abs_diff(point.taken_ms))) } }
            div.warn { dt { (language.expected_downtime()) } dd { (known(downtime)) } }
        }
        dl.decision {
            div { dt { (language.data()) } dd { (language.overwritten(known(plan.map(|plan| size(plan.bytes))))) } }
            @if let Some(pin) = pin {
                div { dt { (language.pinned_column()) } dd { (one_line(&language.person(&pin.by))) (language.colon()) (one_line(&pin.reason)) } }
            }
        }
        dl.decision.warning {
            div { dt { "GitOps" } dd { (language.suspend_gitops()) } }
            @match dry_run {
                Some(Ok(plan)) => @for one in &plan.warnings { div { dt { (language.dry_run_label()) } dd { (diagnostic(one, language)) } } },
                Some(Err(why)) => div { dt { (language.dry_run_label()) } dd { (diagnostic(why, language)) } },
                None => div { dt { (language.dry_run_label()) } dd { (with_code(&language.no_dry_run(&pair.name, point))) } },
            }
        }
    }
}
