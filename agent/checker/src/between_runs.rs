//! Checks what must hold between runs: the fence of the old site (X7) and the recovery points (X8).

use understudy_core::{Mode, Record, RecoveryPoint, Role, Routed, Step, Writers, Writes};

use crate::context::Context;
use crate::invariant::Invariant;
use crate::loss::oldest;
use crate::pair::Pair;
use crate::tally::Checked;

impl Pair {
    pub fn check_between_runs(&mut self, context: &mut Context<'_>, record: &Record) -> Checked {
        match record {
            Record::OldSiteRead { writes, .. } => {
                // Only the other site's daemon could legitimately make it writable, and that daemon has no copy of a
                // clone.
                let on_clone = self.run.as_ref().is_some_and(|run| run.is_on_clone() && run.is_done(Step::Release));
                let is_new = *writes == Writes::Accepted && on_clone && !self.lacks_clone && self.role == Role::AtLocal;
                self.observed.return_reported &= *writes == Writes::Accepted;
                self.observed.writable = (is_new && !self.observed.return_reported).then_some(context.at);
                Ok(())
            }
            Record::RefenceBegun { writers, epoch, lease_until_ms, .. } => {
                self.check_writer(context, Step::Fence, *epoch, *lease_until_ms)?;
                self.check_refence(context, *writers)?;
                self.check_fence_evidence(context, *writers)
            }
            Record::PointBegun { protected: Some(protected), .. } => {
                let is_overwriting = self.open_run().is_some_and(|run| run.was_begun(Step::Overwrite));
                context
                    .rule(Invariant::X8, !is_overwriting, || "a recovery point was begun during a restore".into())?;
                self.check_protected(context, protected)
            }
            Record::PointsLost { .. } => {
                self.storage.last_point = None;
                Ok(())
            }
            _ => Ok(()),
        }
    }

    fn check_refence(&self, context: &mut Context<'_>, writers: Writers) -> Checked {
        let observes = context.rules.is_some_and(|rules| rules.mode == Mode::Observe);
        context.rule(Invariant::S2, !observes && self.permission.pause.is_none(), || {
            "the old site was fenced again in observe, or in a pause".into()
        })?;
        context.rule(Invariant::X7, self.is_moved() || self.is_carrying(), || {
            "a site was fenced although the service has not left it".into()
        })?;
        let moves = self.open_run().is_some_and(|run| run.moves_pair());
        context.rule(Invariant::X7, moves || writers.route != Routed::There, || {
            "a site was fenced although the route points to it".into()
        })?;
        context.rule(Invariant::X7, writers.remote != Writes::Refused, || "a read-only site was fenced again".into())
    }

    fn check_protected(&self, context: &mut Context<'_>, protected: &[RecoveryPoint]) -> Checked {
        let cloned = self.open_run().filter(|run| run.is_on_clone()).and_then(|run| oldest(&run.left));
        let mut needed = self.storage.last_point.into_iter().chain(cloned);
        let exposed = needed.find(|taken_ms| !protected.contains(&RecoveryPoint { taken_ms: *taken_ms }));
        context.rule(Invariant::X8, exposed.is_none(), || {
            format!("the recovery point of {} may expire although a takeover needs it", exposed.unwrap_or_default())
        })
    }
}
