//! Checks the start of a run: its authority, its possible loss, and rate limits (S1, S2, S8, S11, S12).

use understudy_core::{
    Authority, Consent, Evidence, Gate, ImagePoint, LossBound, Mode, PairPolicy, Phase, Purpose, RequestId, Role, Run,
    Step, Verdict, note,
};

use crate::approval::check_accepted;
use crate::context::Context;
use crate::invariant::Invariant;
use crate::loss::{bound, oldest, skew_ms, times_of, within};
use crate::pair::{NextRecord, Pair, role_name};
use crate::permission::Gates;
use crate::run::TrackedRun;
use crate::steps;
use crate::tally::{Checked, ms};

impl Pair {
    pub fn start(&mut self, context: &mut Context<'_>, run: &Run) -> Checked {
        let id = &run.id;
        let epoch = self.epoch;
        // A prepared run continues now that it is approved.
        let prepared = self.open_run().is_some_and(|open| open.is_preparing() && !open.stopping && open.id == *id);
        let beside = !prepared && self.open_run().is_some();
        context.rule(Invariant::S11, !beside, || format!("run {id} was started while another one is open"))?;
        let is_doubted =
            prepared && run.is_done(Step::Check) && self.open_run().is_some_and(|open| !open.doubts.is_empty());
        context
            .rule(Invariant::S9, !is_doubted, || format!("run {id} goes on with a doubt that nobody has accepted"))?;
        let raised = run.epoch > epoch || prepared && run.epoch == epoch;
        context.rule(Invariant::S1, raised, || format!("run {id} does not raise the epoch"))?;
        let lacks = steps::lacking(run, context.rules.map(|rules| &rules.plan));
        context.rule(Invariant::S9, lacks.is_none(), || {
            format!("the plan of run {id} lacks {}", lacks.unwrap_or(Step::Promote))
        })?;
        let without_data = context.rules.is_some_and(|rules| rules.plan.purpose == Purpose::Route);
        let fits = without_data || !TrackedRun::of(run, run.epoch, context.at).only_routes();
        context.rule(Invariant::S9, fits, || format!("run {id} switches the route without moving the data"))?;
        let paused = self.permission.pause.is_some();
        context.rule(Invariant::S2, !paused, || format!("run {id} was started in a pause"))?;
        let observes = context.rules.is_some_and(|rules| rules.mode == Mode::Observe);
        context.rule(Invariant::S2, !observes, || format!("run {id} was started in observe"))?;
        let unapproved = run.authority == Authority::Unapproved;
        context.rule(Invariant::X3, !unapproved, || format!("run {id} was started without authority"))?;
        if let Authority::Commanded { by, reason } = &run.authority {
            self.check_commanded(context, run, by.is_named() && !reason.is_empty())?;
        } else if steps::has(run, |step| step.changes_service) {
            self.check_change(context, run)?;
        }
        let started = TrackedRun::of(run, run.epoch, context.at);
        if started.moves_pair() {
            self.role = Role::Moving { run: run.id.clone() };
            (self.permission.blocked, self.next_record) = (true, Some(NextRecord::Role));
        }
        (self.run, self.epoch) = (Some(started), run.epoch);
        (self.permission.gates, self.permission.consent) = (None, None);
        Ok(())
    }

    /// Checks a preparation. It needs a suspected or reported outage and no authority, at the standby site with no open run (X3).
    pub fn prepare(&mut self, context: &mut Context<'_>, run: &Run) -> Checked {
        let id = &run.id;
        let epoch = self.epoch;
        let free = self.open_run().is_none() && self.permission.pause.is_none() && self.role == Role::AtRemote;
        context.rule(Invariant::X3, free, || format!("run {id} prepares where nothing may be prepared"))?;
        context.rule(Invariant::S1, run.epoch > epoch, || format!("run {id} does not raise the epoch"))?;
        let suspected =
            self.observed.hold.as_ref().map_or(self.observed.is_partial, |hold| hold.sign_of_life.is_none());
        let is_partly_down = matches!(self.observed.verdict, Some(Verdict::ServiceDown | Verdict::StorageDown));
        let only_removes = matches!(run.phase, Phase::RollingBack { .. });
        let suspected = suspected || is_partly_down || self.has_outage_alert || only_removes;
        context.rule(Invariant::X3, suspected, || format!("run {id} prepares although nothing points to an outage"))?;
        let observes = context.rules.is_some_and(|rules| rules.mode == Mode::Observe);
        context.rule(Invariant::X3, !observes, || format!("run {id} prepares in observe"))?;
        let unapproved = run.authority == Authority::Unapproved;
        context.rule(Invariant::X3, unapproved, || format!("run {id} claims authority while it prepares"))?;
        (self.run, self.epoch) = (Some(TrackedRun::of(run, run.epoch, context.at)), run.epoch);
        Ok(())
    }

    /// Checks a run that an operator or the schedule started and that is no failover: a drill or a reprotect while the
    /// other site is active, or a return or a stay while this site is.
    fn check_commanded(&self, context: &mut Context<'_>, run: &Run, named: bool) -> Checked {
        let id = &run.id;
        context.rule(Invariant::S2, named, || format!("run {id} lacks an operator or a reason"))?;
        // The service leaves a healthy site only after a last recovery point, so nothing is lost.
        let takes_over = steps::has(run, |step| step.moves_pair) && run.entry(Step::LastPoint).is_none();
        context.rule(Invariant::S2, !takes_over, || format!("run {id} takes over without approval"))?;
        if run.entry(Step::Overwrite).is_some() {
            let age_ms = run.named_point().map(|point| context.at.wall_ms.abs_diff(point.taken_ms));
            let is_accepted = age_ms.is_some() && age_ms <= run.noted(Step::Survey, &note::ACCEPTED_MS);
            context.rule(Invariant::S7, is_accepted, || {
                format!("run {id} would undo more than an operator has accepted")
            })?;
        }
        // These steps check the claim themselves: the journal may be new, or may end with an abandoned takeover.
        if run.entry(Step::CopyBack).or(run.entry(Step::Flatten)).is_some() {
            return Ok(());
        }
        let from_elsewhere =
            [Step::Clone, Step::Survey, Step::StartUp].into_iter().any(|step| run.entry(step).is_some())
                || TrackedRun::of(run, run.epoch, context.at).moves_pair();
        let role = if from_elsewhere { Role::AtRemote } else { Role::AtLocal };
        let is = role_name(&self.role);
        let fits = self.role == role;
        context.rule(Invariant::S12, fits, || format!("run {id} was started from {is}"))
    }

    /// A run that changes the service needs the right role, the notes of earlier runs, and authority.
    fn check_change(&mut self, context: &mut Context<'_>, run: &Run) -> Checked {
        let id = &run.id;
        let role = &self.role;
        let moves = TrackedRun::of(run, run.epoch, context.at).moves_pair();
        context.rule(Invariant::S9, moves, || format!("the plan of run {id} changes the service and moves no pair"))?;
        let from_here = match role {
            Role::AtRemote => true,
            Role::Moving { .. } => run.authority.is_forced(),
            Role::AtLocal => false,
        };
        context.rule(Invariant::S12, from_here, || format!("run {id} was started from {}", role_name(role)))?;
        let noted = self.storage.quiesced.iter();
        let unknown = noted.filter(|(key, value)| run.notes.get(*key) != Some(*value)).map(|(key, _)| key).next();
        context.rule(Invariant::S6, unknown.is_none(), || {
            let key = unknown.map_or("", String::as_str);
            format!("run {id} lacks a quiesce note of an earlier run: {key}")
        })?;
        let gates = self.permission.gates.take().filter(|gates| gates.at == Step::Recheck);
        context.rule(Invariant::S2, gates.is_some(), || format!("run {id} was started without asking the gates"))?;
        let closed = gates.as_ref().and_then(|gates| gates.closed().map(|gate| gate.gate));
        context.rule(Invariant::S2, closed.is_none(), || {
            format!("run {id} was started although gate {} was closed", closed.unwrap_or(Gate::Verdict))
        })?;
        self.check_authority(context, run, gates.as_ref())?;
        self.check_loss(context, run)
    }

    fn check_authority(&mut self, context: &mut Context<'_>, run: &Run, gates: Option<&Gates>) -> Checked {
        let unfenced = run.unfenced.as_ref();
        if let Authority::Forced { by, reason } = &run.authority {
            let named = !by.is_empty() && !reason.is_empty();
            context.rule(Invariant::S2, named, || "a forced run names neither who nor why".into())?;
            return check_unfenced(context, unfenced, by, unfenced.map(|consent| consent.reason.as_str()));
        }
        let id = &run.id;
        let verdict = self.observed.verdict;
        context.rule(Invariant::S2, self.observed.may_be_site_down(), || {
            format!("run {id} was started at verdict {verdict:?}")
        })?;
        context.self_check(|| format!("run {id} was started"))?;
        self.observed.check_no_sign_of_life(context, "a run was started")?;
        self.observed.check_quorum(context, "a run was started")?;
        let is_proven = self.seen_alive || matches!(run.authority, Authority::Approved { .. });
        context.rule(Invariant::S2, is_proven, || {
            format!("run {id} moves a pair that was never seen healthy, without approval")
        })?;
        match &run.authority {
            Authority::Approved { request, by } => self.use_approval(context, run, request, by),
            Authority::Automatic { witness } => {
                check_unfenced(context, unfenced, "", None)?;
                self.check_automatic(context, witness, gates)
            }
            Authority::Forced { .. } | Authority::Commanded { .. } | Authority::Unapproved => Ok(()),
        }
    }

    /// One approval starts one run, and only for what was approved (S2).
    fn use_approval(&mut self, context: &mut Context<'_>, run: &Run, request: &RequestId, by: &str) -> Checked {
        let approval = self.permission.approvals.remove(request);
        context.rule(Invariant::S2, approval.is_some(), || {
            format!("run {} uses {request}, which was not approved or is spent", run.id)
        })?;
        let Some(approval) = approval else { return Ok(()) };
        context.rule(Invariant::S2, approval.by == by, || {
            format!("{request} was approved by {}, not by {by}", approval.by)
        })?;
        context.rule(Invariant::S2, matches_approval(&run.evidence, &approval.evidence), || {
            format!("run {} has other evidence than {request} was approved for", run.id)
        })?;
        check_unfenced(context, run.unfenced.as_ref(), by, approval.accept_unfenced.as_deref())?;
        check_accepted(context, run.accepted, approval.accept_loss_ms)
    }

    fn check_automatic(&self, context: &mut Context<'_>, witness: &str, gates: Option<&Gates>) -> Checked {
        let denied = self.permission.denied;
        context.rule(Invariant::S2, !denied, || {
            "an automatic run although an operator declined since the site was last healthy".into()
        })?;
        let has = |gate| gates.is_some_and(|read| read.gates.iter().any(|g| g.gate == gate && g.open));
        context.rule(Invariant::S2, has(Gate::Witness), || "an automatic run without a witness".into())?;
        let free = !self.permission.blocked && has(Gate::Block);
        context.rule(Invariant::S11, free, || "an automatic run within the recovery block".into())?;
        let Some(rules) = context.rules else { return Ok(()) };
        context.rule(Invariant::S2, rules.mode == Mode::Auto, || format!("an automatic run in {}", rules.mode))?;
        self.check_witness(context, rules, witness)?;
        let others = context.daemon.automatic_before(context.at, ms(2 * rules.hold_down));
        let most = context.daemon.policy().map_or(0, |policy| policy.automatic_max);
        context.rule(Invariant::S11, others < most as usize, || {
            format!("an automatic run after {others} in the window, at most {most} may be")
        })
    }

    /// The witness is at a third site and reported Down throughout the hold-down, within the precision of its record's
    /// time.
    fn check_witness(&self, context: &mut Context<'_>, rules: &PairPolicy, witness: &str) -> Checked {
        let is_ours = self.observed.witnesses.get(witness).is_some_and(|heard| heard.is_ours);
        context.rule(Invariant::S2, !is_ours, || {
            format!("an automatic run relies on witness {witness}, which is this daemon itself or at its site")
        })?;
        if !context.daemon.complete {
            return Ok(());
        }
        let reading = rules.witnesses.iter().find(|w| w.name == witness).map_or(0, |w| ms(w.timeout));
        let lasted = self.observed.witnessed_ms(rules, context.at);
        let throughout = lasted.is_some_and(|lasted| lasted.saturating_add(reading) >= ms(rules.hold_down));
        context.rule(Invariant::S2, throughout, || {
            format!("an automatic run, but no third-site witness has said Down throughout the hold-down ({witness})")
        })
    }

    /// The possible loss at the decision is within the limit, or was accepted explicitly (S8).
    fn check_loss(&self, context: &mut Context<'_>, run: &Run) -> Checked {
        let Some(rules) = context.rules else { return Ok(()) };
        // An operator's acceptance is checked with the answer. A forced failover names the operator and the reason.
        if let Authority::Automatic { .. } = run.authority {
            check_accepted(context, run.accepted, None)?;
        }
        if !rules.plan.mirrored {
            return Ok(());
        }
        let points = &run.evidence.points;
        let cloned = run.entry(Step::Clone).is_some();
        let invented = points.iter().find(|point| {
            if cloned {
                return !point.source_time_ms.is_some_and(|at| self.storage.points.contains(&at));
            }
            let left = point.snapshot.and_then(|id| self.storage.times.get(&point.image, id));
            // A snapshot is dated back to when its writer was last seen.
            let is_dated_back = self.storage.is_node_silent && point.source_time_ms < left;
            left != point.source_time_ms && !is_dated_back
                || (point.mid_sync && point.snapshot >= point.newest_complete)
        });
        context.rule(Invariant::S8, invented.is_none(), || {
            let image = invented.map_or("", |point| point.image.as_str());
            format!(
                "run {} counts on a snapshot of {image} whose time was never recorded, or that a sync overwrites",
                run.id
            )
        })?;
        let is_damaged = |point: &&ImagePoint| {
            let differing = self.storage.differing.get(&point.image);
            differing.is_some_and(|(_, proven)| !cloned || proven.is_none() || point.source_time_ms > *proven)
        };
        let damaged = points.iter().find(is_damaged).filter(|_| run.accepted != LossBound::Infinite);
        context.rule(Invariant::X5, damaged.is_none(), || {
            format!("run {} counts on a copy that is known to lack data, without a consent", run.id)
        })?;
        let left = times_of(points);
        let skewed = skew_ms(&left).is_none_or(|skew| skew > ms(rules.skew_max));
        let skewed = skewed && run.accepted != LossBound::Infinite;
        context.rule(Invariant::S8, !skewed, || format!("run {} was started on images too far apart", run.id))?;
        let witnessed = self.observed.third_site_down(rules).is_some();
        let ends = run.served_until_wall_ms.map(|until| until.min(run.started.wall_ms));
        let is_proven = ends.is_none_or(|end| end <= context.at.wall_ms && witnessed);
        context.rule(Invariant::S8, is_proven, || {
            format!("run {} lets the loss end before now without a third-site witness that says Down", run.id)
        })?;
        // With a witness that reports Down, the loss window ends when the active site was last seen. No record has that
        // time.
        let error = self.storage.clock_error_ms();
        // A recovery point is synced first, so it lacks only what the database had not flushed.
        let writeback = if cloned { 1000 } else { ms(rules.writeback_window) };
        let least = bound(oldest(&left), context.at.wall_ms, error, writeback);
        let limit = LossBound::AtMost(ms(rules.rpo_max));
        let fits = witnessed || within(least, limit) || within(least, run.accepted);
        context.rule(Invariant::S8, fits, || format!("run {} was started at a loss of {least}, beyond {limit}", run.id))
    }
}

/// Whether `now` matches the approved evidence. Copies may have turned out to be newer than they seemed.
fn matches_approval(now: &Evidence, approved: &Evidence) -> bool {
    let no_older = |(now, then): (&ImagePoint, &ImagePoint)| now.source_time_ms >= then.source_time_ms;
    let timeless = |evidence: &Evidence| {
        let points =
            evidence.points.iter().map(|point| ImagePoint { snapshot: None, source_time_ms: None, ..point.clone() });
        Evidence { points: points.collect(), ..evidence.clone() }
    };
    timeless(now) == timeless(approved) && now.points.iter().zip(&approved.points).all(no_older)
}

/// The run claims exactly the consent that was given (S6).
fn check_unfenced(context: &mut Context<'_>, claimed: Option<&Consent>, by: &str, reason: Option<&str>) -> Checked {
    let claimed = claimed.map(|consent| (consent.by.as_str(), consent.reason.as_str()));
    context.rule(Invariant::S6, claimed == reason.map(|reason| (by, reason)), || {
        "the run claims a consent to an unconfirmed fence that no operator gave".into()
    })
}
