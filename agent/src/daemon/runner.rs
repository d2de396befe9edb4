//! Runs the steps that the core orders, each as a task of its own, and reports how they ended.

use std::collections::BTreeMap;
use std::panic::AssertUnwindSafe;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use futures::FutureExt;
use futures::future::BoxFuture;
use jiff::Timestamp;
use tokio::task::AbortHandle;
use tokio_util::sync::CancellationToken;
use tracing::Instrument;
use understudy_actions::{Context, Gatekeeper, Permit, ReadContext, StepError, exports};
use understudy_core::{
    Event, Failure, Finding, PairId, PairName, Record, RunId, Step, StepInput, StepLimit, StepResult,
};
use understudy_probes::clock;

use crate::daemon::background::Background;
use crate::daemon::long_steps::note_progress;
use crate::monitor::lost;
use crate::replica::Replica;
use crate::resources::access::Access;
use crate::resources::inbox::Inbox;
use crate::resources::pair::PairResources;
use crate::resources::status_texts::StatusTexts;
use crate::store::journal::earlier::Integrity;
use crate::store::report;

/// A promote begins within milliseconds after its permit. If it takes longer it asks again, since the active site may be back (S2).
const PROMPTLY: Duration = Duration::from_secs(2);

/// How far each running step is, in its own words.
pub type Progress = Arc<StatusTexts<(PairId, Step)>>;

/// Starts steps. A new try of a step ends the old one, which at most still waits for an answer.
pub struct Runner {
    state: PathBuf,
    program: PathBuf,
    inbox: Inbox,
    halted: Arc<AtomicBool>,
    sound: Integrity,
    replica: Option<Arc<Replica>>,
    progress: Progress,
    tasks: BTreeMap<(PairId, Step), AbortHandle>,
    grants: BTreeMap<(PairId, Step), WriteGrant>,
    /// Ends the write permission of work outside a run, by the pair's name.
    background: BTreeMap<String, CancellationToken>,
}

/// Permission of a try to write: until the run stops or ends, or an operator must act on the step.
struct WriteGrant {
    run: RunId,
    withdrawn: Arc<AtomicBool>,
}

impl Runner {
    /// A runner that reports to `inbox`.
    ///
    /// - `program`: this program, which keeps promotes as a process of its own.
    /// - `halted`: once set, no step writes any more.
    /// - `sound`: no step writes before the whole journal has been checked.
    pub fn new(
        state: PathBuf,
        program: PathBuf,
        inbox: Inbox,
        halted: Arc<AtomicBool>,
        sound: Integrity,
        replica: Option<Arc<Replica>>,
    ) -> Self {
        let (progress, tasks, grants) = (Arc::new(StatusTexts::new()), BTreeMap::new(), BTreeMap::new());
        Self { state, program, inbox, halted, sound, replica, progress, tasks, grants, background: BTreeMap::new() }
    }

    /// The progress of all running steps.
    pub fn progress(&self) -> Progress {
        self.progress.clone()
    }

    /// Begins a try of a step, within `span`.
    ///
    /// - `began`: when its run did.
    pub fn start(
        &mut self,
        pair: PairId,
        resources: &PairResources,
        order: StepInput,
        began: Timestamp,
        span: tracing::Span,
    ) {
        let key = (pair, order.step);
        if let Some(earlier) = self.tasks.remove(&key) {
            earlier.abort();
            self.progress.set(key, None);
        }
        let order = Arc::new(order);
        let gate = StepGate {
            pair,
            order: order.clone(),
            access: self.access(pair, resources),
            withdrawn: self.grant_write(pair, &order),
            progress: self.progress.clone(),
        };
        let ctx = Context {
            read: ReadContext {
                pair: resources.pair.clone(),
                sites: resources.sites.clone(),
                primary: resources.primary.clone(),
                standby: resources.standby.clone(),
                state: self.state.clone(),
            },
            input: order.clone(),
            program: self.program.clone(),
            gate: Arc::new(gate),
        };
        let (inbox, progress, sound) = (self.inbox.clone(), self.progress.clone(), self.sound.clone());
        let access = self.access(pair, resources);
        let task = async move {
            let result = match order.step {
                // It writes at no site, but ends the run: a leader that is cut off must leave that to the next one.
                Step::Report => match access.shared().await {
                    Ok(()) => {
                        // It only adds warnings to the report.
                        run_guarded(ctx.clone()).await;
                        reported(&ctx).await
                    }
                    Err(error) => error.into_result(),
                },
                _ => {
                    // Before the step's limits count: checking years of a journal may take longer than they are.
                    if sound.is_known().now_or_never().is_none() {
                        ctx.gate.progress("waiting until the whole journal has been checked".into());
                        sound.is_known().await;
                    }
                    // The point that undoes a restore needs the objects as they are now.
                    if order.step == Step::ShutDown {
                        lost::list_undone(&ctx).await;
                        exports::before_snapshot(&ctx).await;
                    }
                    // A switchover takes the data of this moment, and Nexus may have been upgraded since the last export.
                    // `stop` refuses a later upgrade, which the next run then needs.
                    let follows =
                        order.kind.is_switchover() && matches!(order.step, Step::Fence | Step::Restore | Step::Stop);
                    let is_upgraded = follows && Box::pin(exports::follow_pod(&ctx)).await;
                    let began = if is_upgraded { clock::timestamp() } else { began };
                    match exports::of_run(ctx, began).await {
                        Ok(ctx) if order.step.spec().limit == StepLimit::Long => {
                            let gate = ctx.gate.clone();
                            tokio::select! {
                                result = run_guarded(ctx) => result,
                                never = note_progress(&*gate, || progress.all().remove(&key)) => match never {},
                            }
                        }
                        Ok(ctx) => run_guarded(ctx).await,
                        Err(error) => error.into_result(),
                    }
                }
            };
            progress.set(key, None);
            let (run, step, attempt) = (order.run.clone(), order.step, order.attempt);
            inbox.event(Event::StepEnded { pair, run, step, attempt, result }).await;
        };
        let task = self.inbox.supervised("step", task.instrument(span));
        self.tasks.insert(key, tokio::spawn(task).abort_handle());
    }

    /// What work outside a run is started with.
    pub fn background(&mut self, pair: PairId, epoch: u64, resources: &PairResources) -> Background {
        let withdrawn = self.background.entry(resources.pair.name.clone()).or_default().clone();
        Background { pair, epoch, resources: resources.clone(), access: self.access(pair, resources), withdrawn }
    }

    /// Withdraws the write permission of all such work that is under way: the mode may be `observe` now.
    pub fn withdraw_background(&mut self) {
        std::mem::take(&mut self.background).into_values().for_each(|token| token.cancel());
    }

    fn access(&self, pair: PairId, resources: &PairResources) -> Access {
        let (inbox, lease) = (self.inbox.clone(), resources.lease.clone());
        let replica = self.replica.clone().map(|replica| (replica, pair));
        Access { inbox, lease, replica, halted: self.halted.clone(), sound: self.sound.clone() }
    }

    fn grant_write(&mut self, pair: PairId, order: &StepInput) -> Arc<AtomicBool> {
        let withdrawn = Arc::new(AtomicBool::new(false));
        let grant = WriteGrant { run: order.run.clone(), withdrawn: withdrawn.clone() };
        self.grants.insert((pair, order.step), grant);
        withdrawn
    }

    /// Withdraws the write permission of every try that a record ends while its task still runs: a late write must not undo what
    /// was done since. The task ends by itself when it asks to write (S1, S6).
    pub fn see(&mut self, record: &Record) {
        let (run, step) = match record {
            Record::Stuck { run, step, .. } | Record::Skipped { run, step, .. } => (run, Some(*step)),
            Record::RunStopping { run, .. } | Record::RunEnded { run, .. } => (run, None),
            Record::Paused { pair, .. } => {
                return self.background.remove(pair.as_str()).iter().for_each(CancellationToken::cancel);
            }
            _ => return,
        };
        let ended =
            self.grants.iter().filter(|((_, s), grant)| grant.run == *run && step.is_none_or(|step| step == *s));
        ended.for_each(|(_, grant)| grant.withdrawn.store(true, Ordering::Release));
    }

    /// Withdraws the write permission of the current try of `step`. The step itself reports what it has begun.
    pub fn withdraw(&mut self, pair: PairId, step: Step) {
        if let Some(grant) = self.grants.get(&(pair, step)) {
            grant.withdrawn.store(true, Ordering::Release);
        }
    }

    /// Withdraws the permission to begin any promote: its checks have to be repeated.
    pub fn withdraw_promotes(&mut self) {
        let promotes = self.grants.iter().filter(|((_, step), _)| *step == Step::Promote);
        promotes.for_each(|(_, grant)| grant.withdrawn.store(true, Ordering::Release));
    }

    /// Ends every task. After the next start each step first reads what was already done.
    pub fn stop(&mut self) {
        self.withdraw_background();
        for (key, task) in std::mem::take(&mut self.tasks) {
            task.abort();
            self.progress.set(key, None);
        }
    }
}

/// The one step that is about the journal, and not about a site.
async fn reported(ctx: &Context) -> StepResult {
    let (state, pair, run) = (ctx.state.clone(), PairName::from(ctx.pair.name.as_str()), ctx.input.run.clone());
    let written = tokio::task::spawn_blocking(move || report::file::write(&state, &pair, &run, clock::now())).await;
    match written {
        Ok(Ok(path)) => {
            let none = || "no report: the journal of this replica lacks the beginning of the run".to_owned();
            StepResult::Done {
                detail: path.map_or_else(none, |path| path.display().to_string()),
                finding: Finding::Nothing,
            }
        }
        Ok(Err(error)) => StepResult::Failed { fault: None, failure: Failure::Transient, message: error.to_string() },
        Err(error) => StepResult::Failed { fault: None, failure: Failure::Unknown, message: error.to_string() },
    }
}

/// A step that panics has an unknown result; the daemon continues.
async fn run_guarded(ctx: Context) -> StepResult {
    match AssertUnwindSafe(understudy_actions::run(ctx)).catch_unwind().await {
        Ok(result) => result,
        Err(_) => StepResult::Failed {
            fault: None,
            failure: Failure::Unknown,
            message: "the step ended with a bug in understudy: see the log".into(),
        },
    }
}

struct StepGate {
    pair: PairId,
    order: Arc<StepInput>,
    access: Access,
    withdrawn: Arc<AtomicBool>,
    progress: Progress,
}

impl StepGate {
    /// Whether this try may write at all, whoever holds the lease.
    fn is_open(&self) -> Result<(), StepError> {
        self.access.is_open()?;
        if self.withdrawn.load(Ordering::Acquire) {
            return Err(StepError::NoLease(
                "attempt cancelled: the run was stopped, or an operator must act on this step".into(),
            ));
        }
        Ok(())
    }
}

impl Gatekeeper for StepGate {
    fn permit(&self) -> BoxFuture<'_, Result<Permit, StepError>> {
        Box::pin(async {
            self.is_open()?;
            let mut permit = self.access.permit(self.order.epoch).await?;
            if self.order.step == Step::Promote {
                // The time counts from here, before the wait below.
                permit = permit.begun_within(PROMPTLY);
            } else if let Some(end) = self.order.start_before_ms {
                // A permit without time left is refused where it is used.
                permit = permit.begun_within(Duration::from_millis(end.saturating_sub(clock::now().boot_ms)));
            }
            // Events that arrived meanwhile may cancel this try.
            self.access.processed().await?;
            self.is_open()?;
            Ok(permit)
        })
    }

    fn check_cancelled_locally(&self) -> Result<(), StepError> {
        self.is_open()
    }

    fn note<'a>(&'a self, key: &'a str, value: String) -> BoxFuture<'a, Result<(), StepError>> {
        Box::pin(async move {
            let noted =
                self.access.inbox.note(self.pair, self.order.run.clone(), self.order.step, key.to_owned(), value);
            match noted.await {
                Ok(true) => self.access.shared().await,
                Ok(false) => Err(StepError::NotNoted("the run was paused or stopped".into())),
                Err(stopping) => Err(StepError::NotNoted(stopping.to_string())),
            }
        })
    }

    fn confirm_stored(&self) -> BoxFuture<'_, Result<(), StepError>> {
        Box::pin(async {
            let Some((replica, pair)) = &self.access.replica else { return Ok(()) };
            replica.confirm_stored(*pair).await
        })
    }

    fn progress(&self, text: String) {
        tracing::debug!(step = %self.order.step, "{text}");
        self.progress.set((self.pair, self.order.step), Some(text));
    }
}

#[cfg(test)]
mod tests {
    use axum::{Json, Router, routing};
    use serde_json::{Value, json};
    use tokio::net::TcpListener;
    use tokio::sync::{Notify, mpsc};
    use understudy_actions::lease::{LeaseHolder, LeaseState};
    use understudy_core::{Ending, RunKind};

    use super::*;
    use crate::resources::inbox::Incoming;
    use crate::resources::lease::Lease;

    const PAIR: PairId = PairId(0);

    #[tokio::test]
    async fn a_try_that_is_over_for_the_core_gets_no_leave_to_write_any_more() {
        let (run, pair) = (RunId::from("nexus-1"), || "nexus".into());
        let (step, message, by) = (Step::Quiesce, || "late".to_owned(), || "anna".to_owned());
        for record in [
            Record::Stuck { pair: pair(), run: run.clone(), step, message: message() },
            Record::Skipped { pair: pair(), run: run.clone(), step, by: by().into(), reason: message() },
            Record::RunStopping { pair: pair(), run: run.clone(), why: message() },
            Record::RunEnded { pair: pair(), run: run.clone(), ending: Ending::Stopped { why: message() } },
        ] {
            let mut runner = runner();
            let gate = gate(&mut runner, &run, step);
            assert!(gate.permit().await.is_ok());
            assert!(gate.check_cancelled_locally().is_ok());

            runner.see(&record);

            assert!(gate.permit().await.is_err(), "{record:?}");
            assert!(gate.check_cancelled_locally().is_err(), "{record:?}");
        }
    }

    #[tokio::test]
    async fn work_outside_a_run_may_not_write_after_a_pause_or_a_reload() {
        let pair = Arc::new(understudy_config::fuzzing::example().config.pairs[0].clone());
        let (lease, state) = (Lease::Directory { lasts: Duration::from_secs(15) }, std::env::temp_dir().into());
        let resources = PairResources { pair, sites: Default::default(), primary: None, standby: None, lease, state };
        let pause = understudy_core::Pause { by: "anna".into(), reason: String::new(), until_wall_ms: None };
        let paused = Record::Paused { pair: resources.pair.name.as_str().into(), pause };
        let mut runner = runner();
        for is_paused in [true, false] {
            let work = runner.background(PAIR, 1, &resources);
            assert!(work.permit().await.is_ok());

            if is_paused {
                runner.see(&paused)
            } else {
                runner.withdraw_background()
            }

            assert!(work.permit().await.is_err(), "paused: {is_paused}");
        }
    }

    #[tokio::test]
    async fn nothing_gets_leave_to_write_where_an_earlier_part_of_the_journal_is_damaged() {
        let mut runner = runner();
        runner.sound = Integrity::of(false);

        assert!(gate(&mut runner, &RunId::from("nexus-1"), Step::Fence).permit().await.is_err());
    }

    /// A is back, and the loop has not come to it yet: it hung, or its disk did.
    #[tokio::test]
    async fn nothing_gets_leave_to_write_before_what_was_seen_is_judged() {
        let run = RunId::from("nexus-1");
        let (mut runner, mut messages) = runner_of_a_slow_loop();
        let promote = gate(&mut runner, &run, Step::Promote);
        runner.inbox.event(Event::Tick).await;

        let judges = async {
            while let Some(message) = messages.recv().await {
                match message {
                    Incoming::Process { reply } => reply.send(()).unwrap(),
                    _ => runner.withdraw(PAIR, Step::Promote),
                }
            }
        };
        let grant = tokio::select! {
            biased;
            grant = promote.permit() => grant,
            () = judges => panic!("the loop ended"),
        };

        assert!(grant.is_err());
    }

    #[tokio::test]
    async fn leave_to_write_ends_with_what_the_order_rests_on() {
        let run = RunId::from("nexus-1");
        let mut runner = runner();
        let mut route = gate(&mut runner, &run, Step::Route(0));
        let ends = |gate: &mut StepGate, at: u64| {
            let order = StepInput { start_before_ms: Some(at), ..(*gate.order).clone() };
            gate.order = order.into();
        };

        ends(&mut route, clock::now().boot_ms + 5_000);
        assert!(route.permit().await.unwrap().to_begin() <= Duration::from_secs(5));

        ends(&mut route, clock::now().boot_ms);
        assert!(route.permit().await.unwrap().remaining().is_zero());
    }

    #[tokio::test]
    async fn a_promote_begins_promptly_or_asks_again() {
        let run = RunId::from("nexus-1");
        let mut runner = runner();
        let (promote, restore) = (gate(&mut runner, &run, Step::Promote), gate(&mut runner, &run, Step::Restore));

        assert!(promote.permit().await.unwrap().to_begin() <= PROMPTLY);
        assert!(restore.permit().await.unwrap().to_begin() > PROMPTLY);
    }

    #[tokio::test]
    async fn a_try_that_is_called_off_gets_no_leave_to_write_any_more_and_no_other_step_loses_its_own() {
        let run = RunId::from("nexus-1");
        let mut runner = runner();
        let (promote, restore) = (gate(&mut runner, &run, Step::Promote), gate(&mut runner, &run, Step::Restore));

        runner.withdraw(PAIR, Step::Promote);

        assert!(promote.permit().await.is_err());
        assert!(restore.permit().await.is_ok());
        assert!(gate(&mut runner, &run, Step::Promote).permit().await.is_ok(), "the next try is another");
    }

    #[tokio::test]
    async fn promotes_of_all_pairs_are_called_off_together_and_nothing_else_is() {
        let run = RunId::from("nexus-1");
        let mut runner = runner();
        let (promote, restore) = (gate(&mut runner, &run, Step::Promote), gate(&mut runner, &run, Step::Restore));

        runner.withdraw_promotes();

        assert!(promote.permit().await.is_err());
        assert!(restore.permit().await.is_ok());
    }

    #[tokio::test]
    async fn what_is_called_off_while_the_lease_is_read_gets_no_leave_either() {
        let run = RunId::from("nexus-1");
        for halts in [false, true] {
            let (lease, read, answer) = slow_lease().await;
            let mut runner = runner();
            let mut promote = gate(&mut runner, &run, Step::Promote);
            promote.access.lease = lease;

            let meanwhile = async {
                read.notified().await;
                match halts {
                    true => runner.halted.store(true, Ordering::Release),
                    false => runner.withdraw(PAIR, Step::Promote),
                }
                answer.notify_one();
            };
            let (grant, ()) = tokio::join!(promote.permit(), meanwhile);

            assert!(grant.is_err(), "halted: {halts}");
        }
    }

    #[tokio::test]
    async fn another_step_another_run_and_the_next_try_keep_their_leave() {
        let (run, other) = (RunId::from("nexus-1"), RunId::from("nexus-2"));
        let mut runner = runner();
        let kept = [gate(&mut runner, &run, Step::Restore), gate(&mut runner, &other, Step::Fence)];
        gate(&mut runner, &run, Step::Quiesce);

        runner.see(&Record::Stuck {
            pair: "nexus".into(),
            run: run.clone(),
            step: Step::Quiesce,
            message: "late".into(),
        });
        let next = gate(&mut runner, &run, Step::Quiesce);

        for gate in kept.iter().chain([&next]) {
            assert!(gate.permit().await.is_ok(), "{}", gate.order.step);
        }
    }

    /// A lease of ours at an API server that tells when it is read, and answers when it is told to.
    async fn slow_lease() -> (Lease, Arc<Notify>, Arc<Notify>) {
        let (read, answer) = (Arc::new(Notify::new()), Arc::new(Notify::new()));
        let (reads, answers) = (read.clone(), answer.clone());
        let get = async move || {
            reads.notify_one();
            answers.notified().await;
            let annotations = json!({ "understudy/epoch": "1" });
            Json(json!({ "metadata": { "annotations": annotations }, "spec": { "holderIdentity": "we" } }))
        };
        let put = async |lease: Json<Value>| lease;
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap()).parse().unwrap();
        let router = Router::new().fallback_service(routing::get(get).put(put));
        tokio::spawn(async move { axum::serve(listener, router).await });
        let client = kube::Client::try_from(kube::Config::new(url)).unwrap();
        let name = "understudy-nexus".to_owned();
        let holder = LeaseHolder::new(&client, "understudy", name, "we".into(), Duration::from_secs(600));
        answer.notify_one();
        assert!(matches!(holder.turn().await, LeaseState::Ours { .. }));
        read.notified().await;
        (Lease::InCluster { holder: Arc::new(holder), margin: Duration::ZERO }, read, answer)
    }

    /// Of a loop that judges at once.
    fn runner() -> Runner {
        let (runner, mut messages) = runner_of_a_slow_loop();
        tokio::spawn(async move {
            while let Some(message) = messages.recv().await {
                if let Incoming::Process { reply } = message {
                    reply.send(()).unwrap();
                }
            }
        });
        runner
    }

    fn runner_of_a_slow_loop() -> (Runner, mpsc::Receiver<Incoming>) {
        let (inbox, messages) = Inbox::new();
        let (state, program) = (std::env::temp_dir(), "understudy".into());
        let runner = Runner::new(state, program, inbox, Arc::default(), Integrity::of(true), None);
        (runner, messages)
    }

    fn gate(runner: &mut Runner, run: &RunId, step: Step) -> StepGate {
        let order = StepInput {
            outstanding: Default::default(),
            run: run.clone(),
            kind: RunKind::Failover,
            step,
            attempt: 1,
            epoch: 1,
            key: format!("{run}/{step}"),
            resumed: false,
            images: vec![],
            points: vec![],
            nonce: None,
            notes: BTreeMap::new(),
            bound: None,
            start_before_ms: None,
            other_storage_up: false,
            silent: vec![],
            accepted_doubts: Vec::new(),
            mappings: Vec::new(),
            is_copy_suspect: false,
            differing_points: Default::default(),
            has_lost_storage: false,
            may_stay_unfenced: false,
        };
        StepGate {
            pair: PAIR,
            access: Access {
                inbox: runner.inbox.clone(),
                lease: Lease::Directory { lasts: Duration::from_secs(15) },
                replica: None,
                halted: runner.halted.clone(),
                sound: runner.sound.clone(),
            },
            withdrawn: runner.grant_write(PAIR, &order),
            progress: runner.progress(),
            order: Arc::new(order),
        }
    }
}
