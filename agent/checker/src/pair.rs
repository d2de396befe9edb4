//! The state of one pair, as derived from the records. The checks are in other files, see `records.rs`.

use understudy_core::{DurablePair, Now, PageKind, PairPolicy, Problem, Role, RunId, Step, VolumeState, Volumes};

use crate::invariant::Invariant;
use crate::observed::Observed;
use crate::outstanding::LeftStops;
use crate::permission::{OpenRequest, Permission};
use crate::run::{StepState, TrackedRun};
use crate::storage::Storage;
use crate::tally::Breach;

#[derive(Debug, Clone, PartialEq, Default)]
pub struct Pair {
    pub role: Role,
    pub epoch: u64,
    pub seen_alive: bool,
    /// This site was the active one from the beginning.
    pub at_home: bool,
    /// The last reading has found no clone at this site that may have served.
    pub lacks_clone: bool,
    /// The run that was abandoned after its promote had begun.
    pub incomplete_run: Option<RunId>,
    /// An outage was reported, and has not ended.
    pub has_outage_alert: bool,
    pub observed: Observed,
    pub permission: Permission,
    pub storage: Storage,
    pub left_stops: LeftStops,
    pub run: Option<TrackedRun>,
    /// Another replica leads.
    pub follows: bool,
    /// The state has come from another replica, so the fields above are out of date, except for `observed`.
    pub is_copy: bool,
    /// What the next record must be.
    pub next_record: Option<NextRecord>,
}

/// A record that must directly follow the previous one, unless the daemon crashes in between.
#[derive(Debug, Clone, Copy, PartialEq)]
pub enum NextRecord {
    /// An operator is paged.
    Page(PageKind, Invariant),
    /// The new role is recorded.
    Role,
}

pub fn lacks_clone(volumes: &Volumes) -> bool {
    volumes.local != VolumeState::Unknown && volumes.local.served_clone().is_none()
}

impl Pair {
    /// Starts from a snapshot, when the records before it are not available.
    pub fn of(durable: &DurablePair, at: Now) -> Self {
        let block_recorded = durable.blocked_until_wall_ms.is_some();
        Self {
            role: durable.role.clone(),
            epoch: durable.epoch,
            seen_alive: durable.seen_alive,
            at_home: durable.at_home,
            lacks_clone: lacks_clone(&durable.volumes),
            incomplete_run: durable.incomplete_run.clone(),
            has_outage_alert: durable.alert(Problem::Outage).is_some(),
            observed: Observed { is_partial: true, ..Observed::default() },
            permission: Permission {
                open_request: durable.request.clone().map(|request| OpenRequest { request, answerable: true }),
                requests: durable.requests,
                pause: durable.pause.clone(),
                paused_at: durable.paused_at,
                blocked: block_recorded || durable.moving_run().is_some(),
                block_recorded,
                denied: durable.denied,
                ..Permission::default()
            },
            storage: Storage::of(durable),
            left_stops: LeftStops::of(durable),
            run: durable.run.as_ref().map(|run| TrackedRun::of(run, durable.epoch, at)),
            follows: !durable.leadership.leads(),
            is_copy: false,
            next_record: None,
        }
    }

    pub fn open_run(&self) -> Option<&TrackedRun> {
        self.run.as_ref().filter(|run| !run.ended)
    }

    /// The open run, if it is `id` (S10).
    pub fn open(&self, id: &RunId) -> Result<&TrackedRun, Breach> {
        self.open_run().filter(|run| run.id == *id).ok_or_else(|| not_open(id))
    }

    pub fn open_mut(&mut self, id: &RunId) -> Result<&mut TrackedRun, Breach> {
        let open = self.run.as_mut().filter(|run| !run.ended && run.id == *id);
        open.ok_or_else(|| not_open(id))
    }

    /// Whether the standby site's images may be primary, so that the old site is no longer the only possible writer.
    pub fn is_moved(&self) -> bool {
        // A return starts and stops Nexus at the old site itself.
        if self.open_run().is_some_and(|run| run.steps.contains_key(&Step::CopyBack) && run.was_begun(Step::Carry)) {
            return false;
        }
        let moving =
            self.open_run().is_some_and(|run| run.is_moving() && !run.returns() && !run.was_begun(Step::Overwrite));
        self.role == Role::AtLocal && !self.at_home || self.incomplete_run.is_some() || moving
    }

    /// Whether a return has not stopped the old site yet, or is stuck before `home`, so that its writes may still be reported and fenced.
    pub fn is_carrying(&self) -> bool {
        self.open_run().is_some_and(|run| {
            let is_stuck = run.steps.values().any(|step| step.state == StepState::Stuck) && !run.was_begun(Step::Home);
            run.steps.contains_key(&Step::CopyBack)
                && run.was_begun(Step::Carry)
                && (!run.was_begun(Step::Preserve) || is_stuck)
        })
    }

    /// The daemon has restarted: volatile state is reset (S5), and open approval requests are void (S2).
    pub fn restart(&mut self, at: Now) {
        self.observed = Observed::default();
        self.permission.restart();
        self.next_record = None;
        self.run.iter_mut().for_each(|run| run.restart(at));
    }

    /// The active site was not monitored for a while.
    pub fn invalidate_recheck(&mut self) {
        self.run.iter_mut().for_each(TrackedRun::invalidate_recheck);
    }

    /// Applies a reload. A running hold-down must not get shorter, and readings of other probes do not count (S5).
    pub fn reload(&mut self, before: Option<&PairPolicy>, after: Option<&PairPolicy>) {
        // A pair that is added again begins without readings.
        if after.is_none() {
            self.observed = Observed::default();
        }
        let (Some(before), Some(after)) = (before, after) else { return };
        let other_probes =
            (&before.probes, &before.witnesses, &before.aims) != (&after.probes, &after.witnesses, &after.aims);
        let other_quorum = (before.at_least, &before.of) != (after.at_least, &after.of);
        let observed = &mut self.observed;
        if other_probes {
            observed.signals.clear();
            observed.witnesses.clear();
            observed.silent = None;
            self.run.iter_mut().for_each(TrackedRun::invalidate_witness);
        }
        if other_probes || other_quorum || after.hold_down < before.hold_down {
            observed.hold = None;
        }
    }
}

fn not_open(id: &RunId) -> Breach {
    Breach { invariant: Invariant::S10, what: format!("run {id} is not open") }
}

/// The role as the journal names it.
pub fn role_name(role: &Role) -> &'static str {
    match role {
        Role::AtRemote => "AtA",
        Role::Moving { .. } => "Moving",
        Role::AtLocal => "AtB",
    }
}
