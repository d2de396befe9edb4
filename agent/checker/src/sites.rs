//! Checks what follows from the readings of the sites, and from an operator who declares the active site (X9).

use understudy_core::{CloneUsage, Record, Role, RunId, Step, Writers, Writes};

use crate::context::Context;
use crate::invariant::Invariant;
use crate::pair::{NextRecord, Pair, lacks_clone};
use crate::run::StepState;
use crate::tally::Checked;

impl Pair {
    pub fn check_sites_event(&mut self, context: &mut Context<'_>, record: &Record) -> Checked {
        match record {
            Record::VolumesRead { volumes, .. } => {
                let served = volumes.local.served_clone();
                self.at_home &= served.is_none();
                self.lacks_clone = lacks_clone(volumes);
                let is_definite = served.filter(|clone| clone.usage == CloneUsage::Served);
                let takes_it_for_unused = self.open_run().is_some_and(|run| {
                    is_definite.is_some_and(|clone| clone.run == run.id)
                        && run.was_begun(Step::Clone)
                        && !run.was_begun(Step::Release)
                });
                context.rule(Invariant::X9, !takes_it_for_unused, || {
                    "a run goes on that has never released its clone, although the clone has served".into()
                })
            }
            Record::Overruled { run, .. } => {
                self.open_mut(run)?.overruled = true;
                Ok(())
            }
            Record::RouteNotSwitched { run, .. } => self.check_unswitched(context, run),
            Record::Declared { role, consent, .. } => {
                let is_named = !consent.by.is_empty() && !matches!(role, Role::Moving { .. });
                context.rule(Invariant::S12, is_named, || "the active site was declared by nobody".into())?;
                let is_free = self.open_run().is_none() || *role == self.role;
                context.rule(Invariant::S12, is_free, || "the role was declared in the middle of a run".into())?;
                if self.role.active_site() != role.active_site() {
                    self.seen_alive = false;
                    self.storage.last_point = None;
                }
                self.role = role.clone();
                self.at_home = false;
                self.incomplete_run = None;
                self.next_record = Some(NextRecord::Role);
                Ok(())
            }
            _ => Ok(()),
        }
    }

    /// Only a return can be taken back after it has tried the route, and only if no attempt has succeeded or still runs.
    fn check_unswitched(&mut self, context: &mut Context<'_>, id: &RunId) -> Checked {
        let run = self.open_mut(id)?;
        let mut is_unswitched = run.returns();
        for (_, progress) in run.steps.iter_mut().filter(|(step, _)| matches!(step, Step::Route(_))) {
            is_unswitched &= matches!(progress.state, StepState::Pending | StepState::Failed | StepState::Stuck);
            progress.begun = false;
        }
        context.rule(Invariant::S7, is_unswitched, || {
            format!("run {id} is taken back although it may have switched the route")
        })
    }

    /// A fence between runs needs positive evidence that the service runs at this site.
    pub fn check_fence_evidence(&self, context: &mut Context<'_>, writers: Writers) -> Checked {
        if context.rules.is_none_or(|rules| !rules.plan.reads_sites) {
            return Ok(());
        }
        let is_moving = self.open_run().is_some_and(|run| run.moves_pair());
        let are_users_here = is_moving || writers.route.spares_the_other_site();
        let is_serving = matches!(writers.local, Writes::Accepted | Writes::Unknown);
        context.rule(Invariant::X9, are_users_here && is_serving, || {
            "a site was fenced although nothing showed that the service runs elsewhere".into()
        })
    }
}
