//! The state of one pair, and how an event passes through its parts.

use crate::decide::approval::void_request;
use crate::decide::cleanup::yield_to_outage;
use crate::decide::compare::{compare_copy, copy_compared, copy_repaired};
use crate::decide::drills::{apply_exports, apply_image, reconcile_drill};
use crate::decide::planned::begin_planned;
use crate::decide::points::{point_postponed, point_taken, request_due_point};
use crate::decide::recovery_points::{measure_points, pin_arrived_point, points_measured};
use crate::decide::replica::{become_leader, copy_leader_state, follow_leader};
use crate::decide::restart::restart_nexus;
use crate::decide::revoke::revoke_writes;
use crate::decide::route::{follow_route, read_route};
use crate::decide::sites::read_sites;
use crate::decide::standing_fence::{end_refence, keep_fenced};
use crate::decide::{DecisionState, block, handle_command};
use crate::detect::arrival::{read_public_name, watch_arrival};
use crate::detect::checks::{apply_preflight, apply_warning, clear_resynced};
use crate::detect::health::{read_account, read_health};
use crate::detect::old_site::read_writers;
use crate::detect::readings::{apply_reading, compare_clock, expire_readings, read_mirror, read_witness};
use crate::detect::recovery_points::{end_choice, read_history, read_pool, record_history};
use crate::detect::usable::follow_users;
use crate::detect::verdict::evaluate_verdict;
use crate::detect::{Effects, WatchState};
use crate::model::{Command, DurablePair, Event, Mode, Now, PageKind, PairPolicy, Record, Refusal, Step, millis};
use crate::problems;
use crate::run::RunState;
use crate::run::begin::journal_note;
use crate::run::results::{report_role, step_ended};

/// The state of one pair. Each part belongs to the module named in its comment. A recording may start with it.
#[derive(Debug, Clone, PartialEq, serde::Serialize, serde::Deserialize)]
pub(crate) struct PairState {
    /// The state that survives a restart.
    pub durable: DurablePair,
    /// What was seen (`detect`).
    #[serde(flatten)]
    pub watch: WatchState,
    /// What was decided (`decide`).
    #[serde(flatten)]
    pub decision: DecisionState,
    /// The volatile state of the open run (`run`).
    #[serde(flatten)]
    pub run: RunState,
    /// Wall-clock jump before the last restart that is not yet added to the clock error.
    #[serde(rename = "parted_ms", default)]
    pub clock_jump_ms: u64,
}

impl PairState {
    pub fn restore(rules: &PairPolicy, mut durable: DurablePair, now: Now) -> Self {
        durable.invalidate_recheck();
        if let Some(run) = &mut durable.run {
            run.rebase(now);
        }
        let run = RunState::new(&durable, now);
        Self { durable, watch: WatchState::new(rules, now), decision: DecisionState::default(), run, clock_jump_ms: 0 }
    }

    /// Applies a reload.
    pub fn reloaded(self, before: &PairPolicy, rules: &PairPolicy, now: Now) -> Self {
        Self { watch: self.watch.reloaded(before, rules, now), ..self }
    }
}

/// A pair while one event is handled: mutable access to each of its parts.
pub(crate) struct Pair<'a> {
    pub context: Effects<'a>,
    pub decision: &'a mut DecisionState,
    pub run: &'a mut RunState,
}

impl Pair<'_> {
    pub fn handle_event(&mut self, event: Event) {
        let context = &mut self.context;
        if let Event::RouteRead { ttl_s: Some(ttl_s), .. } | Event::SitesRead { ttl_s: Some(ttl_s), .. } = event {
            context.set_route_ttl(ttl_s);
        }
        match event {
            Event::Following { leader, .. } => follow_leader(context, leader),
            Event::LeaderStored { records, last, state, .. } => copy_leader_state(context, records, last, state),
            Event::Elected { predecessor, clock_apart_ms, .. } if !context.leads() => {
                become_leader(context, predecessor, clock_apart_ms);
                (*self.decision, *self.run) = (DecisionState::default(), RunState::new(context.durable, context.now));
                self.resume(true);
            }
            Event::Elected { .. } => {}
            Event::StoreFailed { why, .. } => context.page(PageKind::Warning, why),
            Event::StepNoted { ticket, .. } if !context.leads() => context.send(Command::Ack { ticket, go_on: false }),
            Event::Commanded { ticket, .. } if !context.leads() => {
                let answer = Err(Refusal::new("this replica does not lead: repeat the command"));
                context.send(Command::Answer { ticket, answer });
            }
            Event::RouteRead { .. } | Event::Lease { .. } | Event::StepEnded { .. } if !context.leads() => {}
            Event::Read { probe, observation, .. } => apply_reading(context, usize::from(probe), observation),
            Event::MirrorRead { probe, started_ms, facts, .. } => {
                read_mirror(context, usize::from(probe), started_ms, facts)
            }
            Event::Warned { probe, warning, .. } => apply_warning(context, usize::from(probe), warning),
            Event::ClockCompared { error_ms, .. } => compare_clock(context, error_ms),
            Event::WitnessRead { witness, started_ms, report, speaker, .. } => {
                read_witness(context, usize::from(witness), started_ms, report, speaker);
            }
            Event::Readiness { missing, .. } => context.set_missing(missing),
            Event::SitesRead { started_ms, sites, .. } => read_sites(context, self.run, started_ms, &sites),
            Event::RouteRead { leads, targets, .. } => match read_route(context, leads, targets) {
                // Remove the preparation first.
                Some(_) if context.durable.open_run().is_some() => self.run.stop(context, "the service was moved"),
                Some(role) => follow_route(context, role),
                None => {}
            },
            Event::PublicNameRead { started_ms, reading, .. } => read_public_name(context, started_ms, reading),
            Event::Exported { version, .. } => apply_exports(context, version),
            Event::Tried { broken, risks, .. } => apply_preflight(context, broken, risks),
            Event::ImageRead { image, .. } => apply_image(context, image),
            Event::Lease { until_ms, holder, epoch, .. } => {
                context.set_lease(until_ms, holder);
                follow_epoch(context, epoch);
            }
            Event::PointTaken { problem, .. } => point_taken(context, problem),
            Event::PointPostponed { .. } => point_postponed(context),
            Event::HistoryRead { reading, .. } => read_history(context, reading),
            Event::PoolRead { pool, .. } => read_pool(context, pool),
            Event::HealthRead { site, started_ms, reading, .. } => read_health(context, site, started_ms, *reading),
            Event::AccountRead { site, fault, .. } => read_account(context, site, fault),
            Event::PointsMeasured { from, to, bytes, .. } => points_measured(context, from, to, bytes),
            Event::CopyCompared { results, .. } => copy_compared(context, results),
            Event::CopyRepaired { written_bytes, problem, .. } => copy_repaired(context, written_bytes, problem),
            Event::WritersRead { started_ms, writers, .. } => read_writers(context, started_ms, writers),
            Event::Refenced { outcome, .. } => end_refence(context, outcome),
            Event::StepNoted { run, step, key, value, ticket, .. } => {
                journal_note(context, &run, step, key, value, ticket)
            }
            Event::StepEnded { run, step, attempt, result, .. } => step_ended(context, &run, step, attempt, result),
            Event::Commanded { by, command, ticket, .. } => {
                // Update the state before handling the command: the approval request may have expired since the last
                // event.
                self.evaluate();
                self.decision.reconcile_request(self.run, &mut self.context);
                handle_command(&mut self.context, self.run, by, command, ticket);
            }
            Event::Tick | Event::SelfRead { .. } => {}
        }
        self.evaluate();
        self.act();
    }

    /// Handles the passing of time.
    pub fn settle(&mut self) {
        expire_readings(&mut self.context);
        end_pause(&mut self.context);
        self.evaluate();
        clear_resynced(&mut self.context);
        watch_arrival(&mut self.context);
        compare_copy(&mut self.context);
        record_history(&mut self.context);
        end_choice(&mut self.context);
        pin_arrived_point(&mut self.context);
        request_due_point(&mut self.context);
        measure_points(&mut self.context);
        if self.context.leads() {
            begin_planned(&mut self.context);
        }
        self.act();
    }

    /// Updates the signals, the hold-down and the verdict.
    fn evaluate(&mut self) {
        let changes = evaluate_verdict(&mut self.context);
        self.decision.follow(changes);
    }

    /// Does whatever the current state requires.
    fn act(&mut self) {
        if !self.context.leads() {
            return follow_users(&mut self.context);
        }
        self.decision.reconcile_request(self.run, &mut self.context);
        reconcile_drill(&mut self.context, self.run);
        yield_to_outage(&mut self.context, self.run);
        self.decision.prepare(self.run, &mut self.context);
        restart_nexus(&mut self.context);
        let moves = self.context.durable.open_run().is_some_and(|run| !run.is_preparing());
        if self.context.durable.open_run().is_some() {
            self.run.drive(&mut self.context);
            self.decision.reconcile_unfenced_request(&mut self.context);
        }
        if !moves {
            self.decision.decide(&mut self.context);
        }
        self.decision.overlap_probes(&mut self.context);
        keep_fenced(&mut self.context);
        revoke_writes(&mut self.context);
        problems::review(&mut self.context, self.run);
    }

    /// After a start or an election, resumes what was under way. An open approval request becomes void, because it rests on
    /// readings of another process (S2).
    pub fn resume(&mut self, is_elected: bool) {
        let context = &mut self.context;
        if !context.leads() {
            return;
        }
        if context.rules.mode != Mode::Observe || context.durable.open_run().is_some() {
            context.send(Command::HoldLease { pair: context.id });
        }
        if context.durable.role_unrecorded {
            report_role(context);
        }
        if context.durable.moving_run().is_some() && context.durable.blocked_until_wall_ms.is_none() {
            // The crash came between the run and its block.
            block(context);
        }
        void_request(
            context,
            match is_elected {
                true => "a leader was elected before it was answered",
                false => "the daemon was restarted, or its settings were reloaded, before it was answered",
            },
        );
        self.run.recheck_before_resuming(context, is_elected);
        report_stuck_again(context);
    }
}

/// If another daemon has held the lease since our last write, our next writes get a new epoch (S1).
fn follow_epoch(pair: &mut Effects<'_>, epoch: Option<u64>) {
    if let Some(epoch) = epoch.filter(|epoch| *epoch > pair.durable.epoch) {
        pair.journal(Record::LeaseTakenOver { pair: pair.name(), epoch });
    }
}

fn end_pause(pair: &mut Effects<'_>) {
    let Some(until) = pair.durable.pause.as_ref().and_then(|pause| pause.until_wall_ms) else { return };
    let now = pair.now;
    // Setting the wall clock forward must not end a pause, so both clocks must agree. After a reboot only the wall
    // clock counts.
    let within = pair.durable.paused_at.filter(|at| at.boot_id == now.boot_id).is_some_and(|at| {
        let lasts_ms = u64::try_from(until.saturating_sub(at.wall_ms)).unwrap_or(0);
        millis(now.since(at.boot_ms)) < lasts_ms
    });
    if now.wall_ms >= until && !within {
        pair.journal(Record::Resumed { pair: pair.name(), by: None });
    }
}

/// Pages again for stuck steps after a restart, because a crash between the record and its page may have lost the page
/// (L2).
fn report_stuck_again(pair: &mut Effects<'_>) {
    let Some(run) = pair.durable.open_run() else { return };
    let is_taken_back = |step: &Step| run.kind.swaps_roles() && run.is_cancelled_by(*step);
    let stuck: Vec<String> = run.stuck().filter(|step| !is_taken_back(step)).map(|step| step.to_string()).collect();
    if stuck.is_empty() {
        return;
    }
    let message = format!(
        "run {id}: an operator must act on {steps}. This is repeated since the daemon was restarted, or its settings were reloaded; \
         `understudy retry {id}` tries again, see `understudy status`",
        id = run.id,
        steps = stuck.join(", ")
    );
    pair.page(PageKind::Stuck, message);
}
