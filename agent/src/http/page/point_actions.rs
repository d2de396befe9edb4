//! What an operator can do with one recovery point.

use understudy_core::{OperatorCommand, PairView, PointView, RecoveryPoint};
use understudy_words::text::date_time;

use super::state::old_and_new_site;
use crate::i18n::Language;

/// As for the command `inspect`.
const INSPECTED_MS: u64 = 3_600_000;

/// What was entered into a confirmation.
#[derive(Debug, Default)]
pub struct Form<'a> {
    pub reason: &'a str,
    pub hours: Option<u64>,
    pub loss: &'a str,
    /// Of a recovery.
    pub path: &'a str,
    pub is_dry_run: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OnPoint {
    Use,
    Pin,
    Unpin,
    Inspect,
    Recover,
    Restore,
}

impl OnPoint {
    pub(super) const ALL: [Self; 6] = [Self::Use, Self::Pin, Self::Unpin, Self::Inspect, Self::Recover, Self::Restore];

    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Use => "use-point",
            Self::Pin => "pin",
            Self::Unpin => "unpin",
            Self::Inspect => "inspect",
            Self::Recover => "recover",
            Self::Restore => "restore",
        }
    }

    /// Whether the action is of use for this point. The core says whether it is possible.
    pub(super) fn changes_something(self, pair: &PairView, listed: &PointView) -> bool {
        let is_outage = pair.hold.is_some() || pair.protection.outage.is_some();
        let proven = pair.copy.as_ref().filter(|copy| copy.uses_proven).and_then(|copy| copy.proven);
        let used = pair.history.as_ref().and_then(|all| all.chosen.or(proven).or(Some(all.points.last()?.point)));
        match self {
            Self::Use => is_outage && used != Some(listed.point),
            Self::Pin => !listed.pinned,
            Self::Unpin => listed.pinned,
            Self::Inspect | Self::Recover | Self::Restore => true,
        }
    }

    /// None if a restore lacks its consent, which is a number of minutes such as `32m`.
    pub(super) fn command(self, point: RecoveryPoint, reason: String, form: &Form<'_>) -> Option<OperatorCommand> {
        Some(match self {
            Self::Use => OperatorCommand::UsePoint { reason, point },
            Self::Pin | Self::Unpin => OperatorCommand::Pin { reason, point, pinned: self == Self::Pin },
            Self::Inspect | Self::Recover => {
                let (recover, dry_run) = ((self == Self::Recover).then(|| form.path.to_owned()), form.is_dry_run);
                OperatorCommand::Inspect { reason, snapshot: point.to_string(), for_ms: INSPECTED_MS, recover, dry_run }
            }
            Self::Restore => {
                let accept_loss_ms = Some(minutes_in_ms(form.loss)?);
                OperatorCommand::Restore { reason, point, accept_loss_ms, no_check: false }
            }
        })
    }

    pub(super) fn label(self, language: Language) -> &'static str {
        match self {
            Self::Use => language.do_use_point(),
            Self::Pin => language.do_pin(),
            Self::Unpin => language.do_unpin(),
            Self::Inspect => language.do_inspect(),
            Self::Recover => language.do_recover(),
            Self::Restore => language.do_restore(),
        }
    }

    pub(super) fn effect(self, pair: &PairView, point: RecoveryPoint, language: Language) -> String {
        let ((from, to), time) = (old_and_new_site(pair, language), date_time(point.taken_ms));
        match self {
            Self::Use => language.use_point_effect(time),
            Self::Pin => language.pin_effect(time),
            Self::Unpin => language.unpin_effect(time),
            Self::Inspect => language.inspect_effect(time, to),
            Self::Recover => language.recover_effect(time, from, to),
            Self::Restore => language.restore_effect(time, from, to),
        }
    }
}

/// A consent as it is typed, such as `32m`.
pub(super) fn minutes_in_ms(typed: &str) -> Option<u64> {
    let minutes: u32 = typed.strip_suffix(['m', 'M'])?.trim().parse().ok()?;
    Some(u64::from(minutes) * 60_000)
}
