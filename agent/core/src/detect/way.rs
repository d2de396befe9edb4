//! Why a failover leaves its usual way, and when no way is left to offer (L6).
//!
//! Start reading at [`Facts::why_no_promotion`].

use super::facts::Facts;
use crate::model::{Phase, RecoveryPoint, Run, RunKind, Site, Step, note};

impl Facts<'_> {
    /// Why the promotion is not offered, where it is the only way that is left. Only a forced failover then promotes.
    pub fn why_no_promotion(&self) -> Option<String> {
        if !self.run_kind().is_failover() || self.durable.moving_run().is_some() {
            return None;
        }
        let pair = &self.rules.name;
        let failed = self.failed_takeover();
        let force = format!("understudy failover {pair} --force --reason promote-anyway");
        let why = match failed {
            _ if self.missing_copy().is_some() => format!("{} has no copy to promote", self.site(Site::Local)),
            _ if self.is_copy_marked() => {
                format!("the copy at {} is partly overwritten, and must not be promoted", self.site(Site::Local))
            }
            _ if let Some(why) = self.why_copy_may_be_mixed() => {
                format!("{why}. `{force} --accept-loss unknown` promotes it, unless it has the mark of that overwrite")
            }
            Some(_) if self.damaged_point().is_some() => {
                format!("no older point is left, and a promotion would have the same damage. `{force}` promotes anyway")
            }
            Some(run) if run.older_nexus().is_some() => "a promotion would start the same Nexus".into(),
            // The clone was tried again, and has failed again. The fault may be one of clones only.
            Some(_) if self.chosen_point().is_some() && self.chosen_point() == self.usual_point() => return None,
            Some(_) if self.chosen_point().is_some() => {
                format!(
                    "a promotion would not use the chosen recovery point. `{force}` promotes the newest data anyway"
                )
            }
            Some(run) if run.noted(Step::Start, &note::NOT_READY).is_some() => {
                format!("Nexus would probably not start after a promotion either. `{force}` promotes anyway")
            }
            _ => return None,
        };
        Some(why_no_clone(self).map_or(why.clone(), |no_clone| format!("{no_clone}; {why}")))
    }

    /// Why a promotion may leave a mixture, although the image at the other site is not known to be one.
    pub(super) fn why_copy_may_be_mixed(&self) -> Option<String> {
        let (here, there) = (self.site(Site::Local), self.site(Site::Remote));
        self.may_copy_be_mixed().then(|| {
            format!(
                "the copy at {here} may be a mixture of old and new data, because it is from the time when a restore or a return \
                 overwrote the image at {there}"
            )
        })
    }

    /// The recovery point to try once more, after an operator has fixed what its clone failed for.
    pub fn point_to_try_again(&self) -> Option<RecoveryPoint> {
        let is_due = self.why_no_promotion().is_some() && self.has_point_to_clone() && self.damaged_point().is_none();
        self.point_to_clone().filter(|_| is_due)
    }

    /// Why a failover does not use the clone that the settings or an operator ask for.
    pub fn why_this_way(&self) -> Option<String> {
        if self.run_kind().is_failover() {
            return why_no_clone(self);
        }
        match self.durable.open_run() {
            Some(run) => run.noted(Step::Clone, &note::GIVEN_UP),
            None => self.why_point_was_given_up(),
        }
    }

    /// What the last takeover of this outage has found to be damaged.
    pub fn why_point_was_given_up(&self) -> Option<String> {
        let (_, message) = self.tried(RunKind::Takeover)?.failure()?;
        self.damaged_point().map(|point| format!("{point} was given up: {message}"))
    }

    /// The open run, if it only prepares a takeover and was not cancelled.
    pub fn prepared_run(&self) -> Option<&Run> {
        self.durable.open_run().filter(|run| run.is_preparing() && run.phase == Phase::Forward)
    }
}

fn why_no_clone(pair: &Facts<'_>) -> Option<String> {
    if let Some(why) = pair.durable.chosen.and_then(|_| pair.why_no_older_point()) {
        return Some(why);
    }
    let here = pair.site(Site::Local);
    // A pair that promotes tries a clone too, such as of a chosen point.
    let usually_clones = pair.rules.plan.clone.is_some();
    if usually_clones && pair.durable.history.is_clone_refused {
        return Some(format!("no second Nexus may be started at {here}"));
    }
    if usually_clones && pair.durable.point.is_none() {
        return Some(format!("{here} has no recovery point"));
    }
    let run = pair.failed_takeover()?;
    Some(match run.failure() {
        Some((step, message)) => format!("the takeover on a clone has failed at {step}: {message}"),
        None => format!("the takeover on a clone in run {} was cancelled", run.id),
    })
}
