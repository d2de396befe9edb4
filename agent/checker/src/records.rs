//! Passes each record of a pair to its check, and checks deadlines. Start reading at [`Pair::take`].

use understudy_core::{AlertKind, Mode, PageKind, Record, Role};

use crate::context::Context;
use crate::invariant::Invariant;
use crate::pair::{NextRecord, Pair, role_name};
use crate::run::TrackedRun;
use crate::steps::{limit, rule};
use crate::tally::{Checked, between, ms};

impl Pair {
    pub fn take(&mut self, context: &mut Context<'_>, record: &Record) -> Checked {
        self.check_next_record(context, record)?;
        if !self.follows {
            let (active, has_open_run) = (self.role.active_site(), self.open_run().is_some());
            self.left_stops.check(context, record, active, has_open_run)?;
        }
        match record {
            _ if self.follows && !record.is_observation() => self.take_as_follower(context, record),
            Record::Following { .. } => {
                self.follows = true;
                Ok(())
            }
            Record::Copied { .. } | Record::Adopted { .. } | Record::Elected { .. } => {
                context.rule(Invariant::S1, false, || "the leader has taken over the state of another replica".into())
            }
            Record::Signal { .. }
            | Record::Witness { .. }
            | Record::SignOfLife { .. }
            | Record::Verdict { .. }
            | Record::HoldDownBegan { .. }
            | Record::Round { .. }
            | Record::HoldDownBroken { .. }
            | Record::OldPrimaryReturned { .. } => self.check_detection_event(context, record),
            Record::Gates { .. }
            | Record::Requested { .. }
            | Record::Escalated { .. }
            | Record::ObstaclesChanged { .. }
            | Record::Answered { .. }
            | Record::Voided { .. }
            | Record::Paused { .. }
            | Record::Resumed { .. }
            | Record::Unblocked { .. } => self.check_approval_event(context, record),
            Record::OldSiteRead { .. }
            | Record::RefenceBegun { .. }
            | Record::RefenceEnded { .. }
            | Record::PointBegun { .. }
            | Record::PointsLost { .. } => self.check_between_runs(context, record),
            Record::RunStarted { run, .. } => self.start(context, run),
            Record::PreparationBegan { run, .. } => self.prepare(context, run),
            Record::PointArrived { point, .. } => {
                self.storage.learn_point(point.taken_ms);
                Ok(())
            }
            Record::PointChosen { point, .. } => {
                self.storage.points.extend(point.map(|point| point.taken_ms));
                Ok(())
            }
            Record::Intent { .. }
            | Record::Noted { .. }
            | Record::Outcome { .. }
            | Record::Stuck { .. }
            | Record::Retried { .. }
            | Record::Skipped { .. }
            | Record::UnfencedAccepted { .. }
            | Record::DoubtsAccepted { .. }
            | Record::FenceProven { .. }
            | Record::RunStopping { .. }
            | Record::RunEnded { .. } => self.check_run_event(context, record),
            Record::RoleChanged { role, epoch, .. } => self.check_role(context, role, *epoch),
            Record::RouteFollowed { role, moved, .. } => {
                self.at_home = *role == Role::AtLocal && !moved;
                self.follow_route(context, role)
            }
            Record::VolumesRead { .. }
            | Record::Overruled { .. }
            | Record::RouteNotSwitched { .. }
            | Record::Declared { .. } => self.check_sites_event(context, record),
            Record::LeaseTakenOver { epoch, .. } => {
                let ours = self.epoch;
                context.rule(Invariant::S1, *epoch > ours, || {
                    format!("the lease was taken over at epoch {epoch}, ours is {ours}")
                })?;
                self.epoch = *epoch;
                // Readings from before the other daemon held the lease do not allow a promotion.
                self.invalidate_recheck();
                Ok(())
            }
            Record::Blocked { .. } => {
                (self.permission.blocked, self.permission.block_recorded) = (true, true);
                Ok(())
            }
            Record::SourceTime { image, snapshot, time_ms, .. } => {
                let error = self.storage.clock_error_ms();
                let latest = error.map(|error| context.at.wall_ms.saturating_add_unsigned(error));
                context.rule(Invariant::S8, latest.is_none_or(|latest| *time_ms <= latest), || {
                    format!("snapshot {snapshot} of {image} is of the future, by more than the clocks differ")
                })?;
                self.storage.times.learn(image, *snapshot, *time_ms);
                Ok(())
            }
            Record::ImageIdentified { image, id, .. } => {
                self.storage.times.identify(image, id);
                self.storage.differing.retain(|other, (known, _)| other != image || known == id);
                Ok(())
            }
            Record::SourceTimeRefused { image, snapshot, .. } => {
                self.storage.times.refuse(image, *snapshot);
                Ok(())
            }
            Record::ClockError { error_ms, .. } => {
                self.storage.compare_clocks(*error_ms, context.at);
                Ok(())
            }
            Record::CopyTrusted { image, .. } => {
                self.storage.copies.forget(image);
                self.storage.differing.remove(image);
                Ok(())
            }
            Record::Compared { image, comparison, .. } => {
                self.storage.learn_comparison(image, comparison);
                Ok(())
            }
            Record::ClientsRead { clients, .. } => {
                let stays = self.storage.is_node_silent && clients.open.is_empty();
                self.storage.is_node_silent = clients.is_silent() || stays;
                Ok(())
            }
            Record::RepairBegun { .. } => {
                let observes = context.rules.is_some_and(|rules| rules.mode == Mode::Observe);
                context.rule(Invariant::S2, !observes && self.permission.pause.is_none(), || {
                    "a repair was begun in observe, or in a pause".into()
                })
            }
            Record::Alerted { alert, .. } => {
                self.has_outage_alert |= alert.kind == AlertKind::Outage;
                Ok(())
            }
            Record::AlertResolved { kind, .. } => {
                self.has_outage_alert &= *kind != AlertKind::Outage;
                Ok(())
            }
            Record::SeenAlive { .. } => {
                self.seen_alive = true;
                Ok(())
            }
            Record::Paged { kind, .. } => {
                let unreadable = &mut self.observed.unreadable;
                unreadable.iter_mut().for_each(|(_, reported)| *reported |= *kind == PageKind::Blind);
                Ok(())
            }
            Record::Started { .. }
            | Record::PolicyLoaded { .. }
            | Record::Snapshot { .. }
            | Record::SelfCheck { .. }
            | Record::SelfCheckFailure { .. }
            | Record::Shadow { .. }
            | Record::SwitchoverPlanned { .. }
            | Record::Exported { .. }
            | Record::ImageSeen { .. }
            | Record::HistoryChanged { .. }
            | Record::PointRequested { .. }
            | Record::PinRequested { .. }
            | Record::RouteConfirmed { .. }
            | Record::RefenceNoted { .. }
            | Record::WritesResumed { .. }
            | Record::RepairEnded { .. }
            | Record::Refused { .. }
            | Record::Silenced { .. }
            | Record::SilenceEnded { .. }
            | Record::RouteTtl { .. }
            | Record::Recording { .. } => Ok(()),
        }
    }

    fn check_next_record(&mut self, context: &mut Context<'_>, record: &Record) -> Checked {
        match self.next_record.take() {
            None => Ok(()),
            Some(NextRecord::Page(wanted, invariant)) => {
                let paged = matches!(record, Record::Paged { kind, .. } if *kind == wanted);
                context.rule(invariant, paged, || format!("no page {wanted:?} follows"))
            }
            Some(NextRecord::Role) => {
                let recorded = matches!(record, Record::RoleChanged { .. });
                context.rule(Invariant::X2, recorded, || "the role change of a run is not recorded".into())
            }
        }
    }

    /// The role follows a route that was switched externally, but never during a run.
    fn follow_route(&mut self, context: &mut Context<'_>, role: &Role) -> Checked {
        let free = self.open_run().is_none() && !matches!(role, Role::Moving { .. });
        context.rule(Invariant::S12, free, || "the role follows the route in the middle of a run".into())?;
        (self.role, self.seen_alive, self.storage.last_point) = (role.clone(), false, None);
        self.incomplete_run = None;
        self.next_record = Some(NextRecord::Role);
        Ok(())
    }

    /// The role changes at the start and end of a run, and during a return. This record only reports the change.
    fn check_role(&mut self, context: &mut Context<'_>, role: &Role, epoch: u64) -> Checked {
        if let Some(reached) = self.open_run().and_then(TrackedRun::role_in_return) {
            (self.role, self.incomplete_run) = (reached, None);
        }
        self.at_home &= *role == Role::AtLocal;
        let ours = self.epoch;
        let known = &self.role;
        context
            .rule(Invariant::S1, epoch == ours, || format!("the role is recorded at epoch {epoch}, it is {ours}"))?;
        context.rule(Invariant::S12, role == known, || {
            format!("the pair became {} although no run moved it from {}", role_name(role), role_name(known))
        })?;
        (self.observed.return_reported, self.observed.returned, self.observed.writable) = (false, None, None);
        Ok(())
    }

    /// Checks for records that are overdue.
    pub fn check_time(&mut self, context: &mut Context<'_>) -> Checked {
        let (Some(rules), Some(policy)) = (context.rules, context.daemon.policy()) else { return Ok(()) };
        if self.follows {
            return Ok(());
        }
        // The daemon's loop runs several times within this period, or else the daemon reports a stall.
        let slack = ms(policy.stall);
        if let Some(lasted) = self.observed.returned.and_then(|since| between(since, context.at)) {
            context.rule(Invariant::S12, lasted <= slack, || {
                "the old primary serves again, and this was not reported".into()
            })?;
        }
        if let Some(lasted) = self.observed.writable.and_then(|since| between(since, context.at)) {
            context.rule(Invariant::X7, lasted <= slack, || {
                "the old site takes writes again, and this was not reported".into()
            })?;
        }
        self.check_readable(context, rules, ms(policy.blind_page).saturating_add(slack))?;
        let Some(run) = self.open_run() else { return Ok(()) };
        for (step, since) in run.under_way().filter(|(step, _)| !rule(*step).rechecks) {
            let limit = ms(limit(step, &rules.plan)).saturating_add(run.waits_ms(step));
            let Some(lasted) = between(since, context.at) else { continue };
            context.rule(Invariant::L2, lasted <= limit.saturating_add(slack), || {
                let lasted = lasted / 1000;
                let limit = limit / 1000;
                format!("{step} is under way for {lasted} s, its limit is {limit} s, and this was not reported")
            })?;
        }
        Ok(())
    }
}
