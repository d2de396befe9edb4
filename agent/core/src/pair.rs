//! The state of one pair, and how an event passes through its parts.

use crate::decide::{DecisionState, block, handle_command};
use crate::detect::{PairContext, WatchState};
use crate::model::{Command, DurablePair, Event, Mode, Now, PageKind, PairPolicy, Record, Refusal, Step, millis};
use crate::problems;
use crate::run::RunState;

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
    pub context: PairContext<'a>,
    pub decision: &'a mut DecisionState,
    pub run: &'a mut RunState,
}

impl Pair<'_> {
    pub fn take(&mut self, event: Event) {
        let context = &mut self.context;
        if let Event::RouteRead { ttl_s: ttl_s @ Some(_), .. } | Event::SitesRead { ttl_s: ttl_s @ Some(_), .. } = event
        {
            context.watch.route_ttl_s = ttl_s;
        }
        match event {
            Event::Following { leader, .. } => context.follow(leader),
            Event::LeaderStored { records, last, state, .. } => context.copy(records, last, state),
            Event::Elected { predecessor, clock_apart_ms, .. } if !context.leads() => {
                context.lead(predecessor, clock_apart_ms);
                (*self.decision, *self.run) = (DecisionState::default(), RunState::new(context.durable, context.now));
                self.resume(true);
            }
            Event::Elected { .. } => {}
            Event::StoreFailed { why, .. } => context.page(PageKind::Warning, why),
            Event::StepNoted { ticket, .. } if !context.leads() => {
                context.out.push(Command::Ack { ticket, go_on: false })
            }
            Event::Commanded { ticket, .. } if !context.leads() => {
                let answer = Err(Refusal::new("this replica does not lead: repeat the command"));
                context.out.push(Command::Answer { ticket, answer });
            }
            Event::RouteRead { .. } | Event::Lease { .. } | Event::StepEnded { .. } if !context.leads() => {}
            Event::Read { probe, observation, .. } => context.read(usize::from(probe), observation),
            Event::MirrorRead { probe, started_ms, facts, .. } => {
                context.read_mirror(usize::from(probe), started_ms, facts)
            }
            Event::Warned { probe, warning, .. } => context.take_warning(usize::from(probe), warning),
            Event::ClockCompared { error_ms, .. } => context.compare_clock(error_ms),
            Event::WitnessRead { witness, started_ms, report, speaker, .. } => {
                context.read_witness(usize::from(witness), started_ms, report, speaker);
            }
            Event::Readiness { missing, .. } => context.watch.missing = Some(missing),
            Event::SitesRead { started_ms, sites, .. } => context.read_sites(self.run, started_ms, &sites),
            Event::RouteRead { leads, targets, .. } => match context.read_route(leads, targets) {
                // Remove the preparation first.
                Some(_) if context.durable.open_run().is_some() => self.run.stop(context, "the service was moved"),
                Some(role) => context.follow_route(role),
                None => {}
            },
            Event::Exported { version, .. } => context.take_exports(version),
            Event::Tried { broken, risks, .. } => context.take_preflight(broken, risks),
            Event::ImageRead { image, .. } => context.take_image(image),
            Event::Lease { until_ms, holder, epoch, .. } => {
                (context.watch.lease_until_ms, context.watch.lease_holder) = (until_ms, holder);
                follow_epoch(context, epoch);
            }
            Event::PointTaken { problem, .. } => context.point_taken(problem),
            Event::PointPostponed { .. } => context.point_postponed(),
            Event::HistoryRead { reading, .. } => context.read_history(reading),
            Event::PoolRead { pool, .. } => context.read_pool(pool),
            Event::HealthRead { site, started_ms, reading, .. } => context.read_health(site, started_ms, *reading),
            Event::AccountRead { site, fault, .. } => context.read_account(site, fault),
            Event::PointsMeasured { from, to, bytes, .. } => context.points_measured(from, to, bytes),
            Event::CopyCompared { results, .. } => context.copy_compared(results),
            Event::CopyRepaired { written_bytes, problem, .. } => context.copy_repaired(written_bytes, problem),
            Event::WritersRead { started_ms, writers, .. } => context.read_writers(started_ms, writers),
            Event::Refenced { outcome, .. } => context.refenced(outcome),
            Event::StepNoted { run, step, key, value, ticket, .. } => context.note(&run, step, key, value, ticket),
            Event::StepEnded { run, step, attempt, result, .. } => context.step_ended(&run, step, attempt, result),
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
        self.context.expire();
        end_pause(&mut self.context);
        self.evaluate();
        self.context.clear_resynced();
        self.context.compare_copy();
        self.context.record_history();
        self.context.end_choice();
        self.context.pin_arrived_point();
        self.context.take_points();
        self.context.measure_points();
        if self.context.leads() {
            self.context.begin_planned();
        }
        self.act();
    }

    /// Updates the signals, the hold-down and the verdict.
    fn evaluate(&mut self) {
        let changes = self.context.evaluate();
        self.decision.follow(changes);
    }

    /// Does whatever the current state requires.
    fn act(&mut self) {
        if !self.context.leads() {
            return self.context.follow_users();
        }
        self.decision.reconcile_request(self.run, &mut self.context);
        self.context.reconcile_drill(self.run);
        self.context.yield_to_outage(self.run);
        self.decision.prepare(self.run, &mut self.context);
        self.context.restart_nexus();
        let moves = self.context.durable.open_run().is_some_and(|run| !run.is_preparing());
        if self.context.durable.open_run().is_some() {
            self.run.drive(&mut self.context);
            self.decision.reconcile_unfenced_request(&mut self.context);
        }
        if !moves {
            self.decision.decide(&mut self.context);
        }
        self.decision.overlap_probes(&mut self.context);
        self.context.keep_fenced();
        self.context.revoke_writes();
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
            context.out.push(Command::HoldLease { pair: context.id });
        }
        if context.durable.role_unrecorded {
            context.report_role();
        }
        if context.durable.moving_run().is_some() && context.durable.blocked_until_wall_ms.is_none() {
            // The crash came between the run and its block.
            block(context);
        }
        context.void_request(match is_elected {
            true => "a leader was elected before it was answered",
            false => "the daemon was restarted, or its settings were reloaded, before it was answered",
        });
        self.run.recheck_before_resuming(context, is_elected);
        report_stuck_again(context);
    }
}

/// If another daemon has held the lease since our last write, our next writes get a new epoch (S1).
fn follow_epoch(pair: &mut PairContext<'_>, epoch: Option<u64>) {
    if let Some(epoch) = epoch.filter(|epoch| *epoch > pair.durable.epoch) {
        pair.journal(Record::LeaseTakenOver { pair: pair.name(), epoch });
    }
}

fn end_pause(pair: &mut PairContext<'_>) {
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
fn report_stuck_again(pair: &mut PairContext<'_>) {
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
