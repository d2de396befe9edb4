//! The daemon whole, in this process: what its loop does in which order, and what goes on beside it.

use std::fs;
use std::io::Write as _;
use std::net::TcpListener;
use std::sync::{Mutex, mpsc as std_mpsc};

use tempfile::TempDir;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::task::{JoinHandle, block_in_place};
use tokio::time::timeout;
use understudy_core::{
    Accepted, Observation, OperatorCommand, PairName, Reading, Run, StepEntry, StepStatus, possible_steps,
};

use super::*;
use crate::samples;

/// Far longer than anything here takes.
const PATIENCE: Duration = Duration::from_secs(20);
/// Many times longer than from one heartbeat to the next.
const SILENCE: Duration = Duration::from_secs(2);
/// A loop that turns four times a second is missed after this.
const STILL_HERE: Duration = Duration::from_secs(1);

#[tokio::test(flavor = "multi_thread")]
async fn what_an_answer_announces_is_on_disk_before_it_is_given() {
    let (answer, told) = oneshot::channel();
    let told = Mutex::new(told);
    let metrics = Arc::<Metrics>::default();
    let (flushes, before) = (metrics.clone(), Mutex::new(0));
    let (saw, seen) = std_mpsc::channel();
    let watcher = Watcher::new(move |record| {
        let now = flushed(&flushes);
        let newly = now - std::mem::replace(&mut *before.lock().unwrap(), now);
        if matches!(record, Record::Paused { .. }) {
            saw.send((newly, told.lock().unwrap().try_recv())).unwrap();
        }
    });
    let trial = Trial::new("");
    let running = trial.run(metrics, watcher).await;

    running.asks.send(pause(answer)).await.unwrap();

    let (newly, given) = block_in_place(|| seen.recv_timeout(PATIENCE)).expect("it is paused");
    assert_eq!(newly, 1, "the record was not flushed");
    assert_eq!(given, Err(oneshot::error::TryRecvError::Empty), "it was announced before it was written down");
    running.end().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_task_that_panics_ends_the_daemon() {
    let trial = Trial::new("");
    let (mut daemon, _asks) = trial.open(Arc::default(), Watcher::nobody()).await;
    let (inbox, messages) = Inbox::new();
    daemon.messages = messages;

    tokio::spawn(inbox.supervised("readiness", async { panic!("a bug") }));

    assert_eq!(timeout(PATIENCE, daemon.run()).await.expect("it ends").unwrap(), Ended::TaskFailed("readiness"));
}

/// A hang of the whole process is seen by no probe: only the time that went by tells of it.
#[tokio::test(flavor = "multi_thread")]
async fn who_is_about_to_write_has_the_time_judged_that_went_by() {
    let (saw, doubts) = std_mpsc::channel();
    let watcher = Watcher::new(move |record| {
        if let Record::SelfCheckFailure { why, .. } = record {
            saw.send(why.clone()).unwrap();
        }
    });
    let trial = Trial::new("");
    let (mut daemon, _asks) = trial.open(Arc::default(), watcher).await;
    daemon.event_loop.begin().unwrap();
    let up = Observation { reading: Reading::Up, started_ms: clock::now().boot_ms, latency_ms: 1, detail: None };
    daemon.event_loop.take(Incoming::Event(Event::SelfRead { check: 0, observation: up }));
    daemon.event_loop.policy.stall = Duration::ZERO;
    let before = clock::now().boot_ms;
    while clock::now().boot_ms == before {}
    let (reply, mut answer) = oneshot::channel();

    daemon.event_loop.take(Incoming::Process { reply });

    assert_eq!(answer.try_recv(), Ok(()));
    let whys: Vec<Option<String>> = doubts.try_iter().collect();
    assert_eq!(whys, [Some("the daemon itself was not running for a while".to_owned())]);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_heart_beats_while_the_loop_turns_and_is_missed_while_it_hangs() {
    let mut receiver = Receiver::open().await;
    let trial = Trial::new(&receiver.setting("alive"));
    let (go_on, released) = std_mpsc::channel::<()>();
    let (released, (hung, mut hangs)) = (Mutex::new(released), mpsc::unbounded_channel());
    let watcher = Watcher::new(move |record| {
        if matches!(record, Record::Paused { .. }) {
            hung.send(()).unwrap();
            block_in_place(|| released.lock().unwrap().recv()).unwrap();
        }
    });
    let running = trial.run(Arc::default(), watcher).await;
    for _ in 0..3 {
        assert_eq!(receiver.beat().await, "alive");
    }

    running.asks.send(pause(oneshot::channel().0)).await.unwrap();
    timeout(PATIENCE, hangs.recv()).await.expect("the loop hangs");

    assert!(receiver.falls_silent().await, "a loop that hangs was vouched for");
    go_on.send(()).unwrap();
    assert_eq!(receiver.beat().await, "alive");
    running.end().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_heart_follows_a_reload_to_another_receiver_and_to_none() {
    let mut receiver = Receiver::open().await;
    let trial = Trial::new(&receiver.setting("old"));
    let running = trial.run(Arc::default(), Watcher::nobody()).await;
    assert_eq!(receiver.beat().await, "old");

    trial.write(&receiver.setting("new"));
    running.reload.notify_one();
    let follows = async { while receiver.beat().await != "new" {} };
    timeout(PATIENCE, follows).await.expect("it follows the reload");
    for _ in 0..5 {
        assert_eq!(receiver.beat().await, "new", "the old one goes on");
    }

    trial.write("");
    running.reload.notify_one();
    assert!(receiver.falls_silent().await, "it goes on although nobody wants it");
    running.end().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_order_for_a_pair_that_there_is_not_is_journaled_before_it_is_refused() {
    let (saw, seen) = std_mpsc::channel();
    let watcher = Watcher::new(move |record| {
        if let Record::Refused { by, command: order, why, .. } = record {
            saw.send((by.clone(), order.clone(), why.clone())).unwrap();
        }
    });
    let trial = Trial::new("");
    let running = trial.run(Arc::default(), watcher).await;
    let (reply, answer) = oneshot::channel();

    let order = OperatorCommand::Approve {
        request: "typo-1".into(),
        accept_unfenced: None,
        accept_loss_ms: None,
        reason: None,
        accept_doubts: Vec::new(),
    };
    running
        .asks
        .send(LoopRequest::Command { pair: "typo".into(), by: "uid 7".into(), command: order, reply })
        .await
        .unwrap();

    let refusal = timeout(PATIENCE, answer).await.unwrap().unwrap().unwrap_err();
    let (by, order, why) = seen.try_recv().expect("it is journaled by now");
    assert!(why.contains(r#"no pair is called "typo": choose one of nexus"#), "{why}");
    assert_eq!((by.as_str(), &why), ("uid 7", &refusal.why));
    assert!(order.contains("typo-1"), "{order}");
    running.end().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_reload_may_mend_a_value_of_an_open_run_and_not_change_its_plan() {
    const ROUTE: &str =
        "    route: [{ webhook: { url: \"http://127.0.0.6:9/a\" } }, { webhook: { url: \"http://127.0.0.6:9/b\" } }]";
    let trial = Trial::new("");
    let with = |route: &str| {
        trial.write("");
        let text = fs::read_to_string(trial.path()).unwrap().replace("    route: []", route);
        fs::write(trial.path(), text).unwrap();
    };
    with(ROUTE);
    let (mut journal, _) = Journal::open(&trial.dir.path().join("state"), 1 << 20).unwrap();
    let plan = &crate::daemon::settings::load_checked(&trial.path()).unwrap().policy().pairs[0].plan;
    let steps = possible_steps(plan).into_iter();
    let steps = steps
        .map(|step| StepEntry {
            fault: None,
            step,
            began: None,
            unsure: None,
            unended: false,
            status: StepStatus::Pending,
            data_fault: None,
        })
        .collect();
    let Record::RunStarted { pair, run } = samples::run_started() else { unreachable!("it is one") };
    let started = Record::RunStarted { pair, run: Box::new(Run { steps, ..*run }) };
    journal.append(clock::now(), &[started], true).unwrap();
    drop(journal);
    let mut daemon = trial.open(Arc::default(), Watcher::nobody()).await.0;
    let state = daemon.event_loop.state.as_ref().unwrap();
    assert!(state.durable(PairId(0)).unwrap().open_run().is_some());

    for other in ["    route: []".to_owned(), ROUTE.replace("/a", "/c").replace("/b", "/a")] {
        with(&other);
        let error = reload(&mut daemon, &trial.path()).unwrap_err().to_string();
        assert!(error.contains("run nexus-1 is open") && error.contains("pairs[0].route."), "{error}");
    }
    with(&ROUTE.replace("/b", "/mended"));
    reload(&mut daemon, &trial.path()).expect("a value may be mended");
    let text = fs::read_to_string(trial.path()).unwrap();
    let watched = "pairs:\n  - { url: 'http://127.0.0.3:9/', notify: [{ command: [/bin/true] }] }\n";
    fs::write(trial.path(), text.replace("pairs:\n", watched)).unwrap();
    reload(&mut daemon, &trial.path()).expect("a URL may be added before it");
    assert!(daemon.event_loop.state().durable(PairId(0)).unwrap().open_run().is_some());
    daemon.event_loop.monitor.end(true).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn watched_urls_come_and_go_by_reload_and_the_others_keep_their_alerts() {
    let (saw, mut verdicts) = mpsc::unbounded_channel();
    let watcher = Watcher::new(move |record| {
        if let Record::Verdict { pair, to: understudy_core::Verdict::SiteDown, .. } = record {
            saw.send(pair.to_string()).unwrap();
        }
    });
    let trial = Trial::new("");
    let state = trial.dir.path().join("state");
    let list = |names: &[&str]| {
        let entry =
            |name| format!("  - {{ name: {name}, url: 'http://127.0.0.3:9/{name}', period: 600ms, hold_down: 2s }}\n");
        let pairs: String = names.iter().map(entry).collect();
        fs::write(
            trial.path(),
            format!("state: {{ file: {state:?} }}\nnotify: [{{ command: [/bin/true] }}]\npairs:\n{pairs}"),
        )
        .unwrap();
    };
    list(&["wiki"]);
    let running = trial.run(Arc::default(), watcher).await;

    for (names, added) in [
        (&["wiki"][..], Some("wiki")),
        (&["shop", "wiki"], Some("shop")),
        (&["shop"], None),
        (&["wiki", "shop"], Some("wiki")),
    ] {
        list(names);
        let (reply, answer) = oneshot::channel();
        running.asks.send(LoopRequest::Reload { reply }).await.unwrap();
        assert_eq!(answer.await.unwrap(), Ok(()));
        while added.is_some() && timeout(PATIENCE, verdicts.recv()).await.expect("it is watched").as_deref() != added {}
    }
    running.end().await;

    let journal = crate::store::journal::read_all(&state).unwrap();
    let outages = crate::store::history::history(&journal, None);
    let outages: Vec<_> = outages.iter().map(|one| (one.pair.as_str(), one.outcome)).collect();
    assert_eq!(outages, [("wiki", "resolved"), ("shop", "ongoing"), ("wiki", "ongoing")]);
    assert_eq!(crate::store::replay::replay(&state, None).unwrap().differences.len(), 0);
    let entries = journal.into_iter().map(|one| understudy_checker::JournalEntry {
        seq: one.seq,
        at: one.at,
        record: one.record,
    });
    understudy_checker::check(entries).unwrap();
}

/// The settings come through a pipe here: whoever reads them waits until the test writes.
#[tokio::test(flavor = "multi_thread")]
async fn the_loop_goes_on_while_settings_are_read_and_those_of_the_last_signal_are_in_force() {
    let (saw, mut rules) = mpsc::unbounded_channel();
    let watcher = Watcher::new(move |record| {
        if let Record::PolicyLoaded { policy } = record {
            saw.send(policy.pairs[0].rpo_max.as_secs() / 60).unwrap();
        }
    });
    let trial = Trial::new("");
    let running = trial.run(Arc::default(), watcher).await;
    assert_eq!(timeout(PATIENCE, rules.recv()).await.unwrap(), Some(15));
    let text = fs::read_to_string(trial.path()).unwrap();
    fs::remove_file(trial.path()).unwrap();
    rustix::fs::mkfifoat(rustix::fs::CWD, trial.path(), rustix::fs::Mode::RUSR | rustix::fs::Mode::WUSR).unwrap();

    running.reload.notify_one();
    let mut pipe = trial.whoever_reads().await;
    let (reply, alive) = oneshot::channel();
    running.asks.send(LoopRequest::Alive { reply }).await.unwrap();
    let answered = timeout(PATIENCE, alive).await.is_ok();
    running.reload.notify_one();
    pipe.write_all(text.replace("15m", "16m").as_bytes()).unwrap();
    drop(pipe);

    assert!(answered, "the loop stood still while the settings were read");
    assert_eq!(timeout(PATIENCE, rules.recv()).await.unwrap(), Some(16));
    trial.whoever_reads().await.write_all(text.replace("15m", "17m").as_bytes()).unwrap();
    assert_eq!(timeout(PATIENCE, rules.recv()).await.unwrap(), Some(17));
    running.end().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_order_is_taken_before_the_crowd_that_looks_and_one_view_is_made_for_all_of_it() {
    let trial = Trial::new("");
    let (mut daemon, _asks) = trial.open(Arc::default(), Watcher::nobody()).await;
    daemon.event_loop.begin().unwrap();
    let [(one, mut seen), (other, mut also_seen)] = [(); 2].map(|()| oneshot::channel());
    let (order, mut answer) = oneshot::channel();

    daemon.event_loop.answer_all(&mut vec![
        LoopRequest::View { reply: one },
        LoopRequest::View { reply: other },
        pause(order),
    ]);

    assert!(answer.try_recv().unwrap().is_ok());
    let (view, same) = (seen.try_recv().unwrap(), also_seen.try_recv().unwrap());
    assert!(view.pairs[0].pause.is_some(), "the order came before the look");
    assert!(Arc::ptr_eq(&view, &same), "a view was made for each");
    daemon.event_loop.monitor.end(true).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn damage_in_an_old_part_of_the_journal_ends_a_daemon_that_has_begun() {
    let trial = Trial::new("");
    let state = trial.dir.path().join("state");
    let (mut journal, _) = Journal::open(&state, 1 << 20).unwrap();
    journal.append(clock::now(), &[samples::run_started(), samples::started()], true).unwrap();
    journal.rotate(clock::now(), &Record::Snapshot { pairs: BTreeMap::new() }).unwrap();
    drop(journal);
    let old = state.join("journal-000001.jsonl");
    let sound = fs::read_to_string(&old).unwrap();
    fs::write(&old, sound.replace("nexus-1", "nexus-2")).unwrap();

    // Only its last line is read at the start.
    let running = trial.run(Arc::default(), Watcher::nobody()).await;

    let ended = timeout(PATIENCE, running.daemon).await.expect("it ends").unwrap().unwrap();
    assert_eq!(ended, Ended::JournalBroken);

    // Started again, it does not begin to work before it finds the same.
    let error = trial.try_open(Arc::default(), Watcher::nobody()).await.err().expect("it does not start");
    assert!(error.to_string().contains("journal is damaged at"), "{error:#}");
    fs::write(&old, sound).unwrap();
    trial.run(Arc::default(), Watcher::nobody()).await.end().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn without_a_journal_an_outage_is_reported_and_the_daemon_ends_when_its_disk_works_again() {
    let trial = Trial::new("");
    let mut notices = trial.only_watch();
    let probe = trial.dir.path().join("state/disk-probe");
    fs::create_dir_all(&probe).unwrap();
    let (mut daemon, asks) = trial.open(Arc::default(), Watcher::nobody()).await;
    let (fail, damage) = oneshot::channel();
    daemon.damage = damage;
    fail.send(JournalError::Broken("a trial".into())).unwrap();

    let running = tokio::spawn(daemon.run());

    let mut expected = vec!["cannot write its journal", "cannot be written: Is a directory", "connection is refused"];
    while !expected.is_empty() {
        let line = timeout(PATIENCE, notices.recv()).await.unwrap_or_else(|_| panic!("no {expected:?}")).unwrap();
        expected.retain(|words| !line.contains(words));
    }
    let (reply, answer) = oneshot::channel();
    asks.send(pause(reply)).await.unwrap();
    assert_eq!(answer.await.unwrap(), Err(halted::refusal()));
    fs::remove_dir(&probe).unwrap();
    assert_eq!(timeout(PATIENCE, running).await.expect("it ends").unwrap().unwrap(), Ended::JournalBroken);
    let journal = crate::store::journal::read_all(&trial.dir.path().join("state")).unwrap();
    assert!(!journal.iter().any(|entry| matches!(entry.record, Record::Alerted { .. } | Record::Paused { .. })));
}

#[tokio::test(flavor = "multi_thread")]
async fn every_look_is_counted() {
    let metrics = Arc::<Metrics>::default();
    let is_down = Arc::new(Notify::new());
    let tells = is_down.clone();
    let watcher = Watcher::new(move |record| {
        if matches!(record, Record::Signal { to: Reading::Down(_), .. }) {
            tells.notify_one();
        }
    });
    let trial = Trial::new("");
    let running = trial.run(metrics.clone(), watcher).await;

    timeout(PATIENCE, is_down.notified()).await.expect("nobody listens there");

    let counted = r#"understudy_probe_readings_total{pair="nexus",probe="web",reading="down"}"#;
    assert!(metrics.encode(&samples::view(), None).contains(counted));
    running.end().await;
}

fn reload(daemon: &mut Daemon, path: &Path) -> anyhow::Result<()> {
    let fresh = block_in_place(daemon.event_loop.reload_of(path))?;
    daemon.event_loop.follow(fresh)
}

fn pause(reply: oneshot::Sender<Result<Accepted, Refusal>>) -> LoopRequest {
    let order = OperatorCommand::Pause { for_ms: None, reason: "a trial".into() };
    LoopRequest::Command { pair: PairName::from("nexus"), by: "uid 0".into(), command: order, reply }
}

/// How often the journal was flushed, as it is told to whoever asks for the metrics.
fn flushed(metrics: &Metrics) -> u64 {
    let text = metrics.encode(&samples::view(), None);
    let count = text.lines().find_map(|line| line.strip_prefix("understudy_journal_flush_seconds_count "));
    count.expect("it is counted").parse().unwrap()
}

/// A place for a daemon, with settings that it can run on.
struct Trial {
    dir: TempDir,
    /// Keeps the address of the self-check open.
    neutral: TcpListener,
}

impl Trial {
    fn new(more: &str) -> Self {
        let trial = Self { dir: tempfile::tempdir().unwrap(), neutral: TcpListener::bind("127.0.0.2:0").unwrap() };
        trial.write(more);
        trial
    }

    fn path(&self) -> PathBuf {
        self.dir.path().join("understudy.yaml")
    }

    fn write(&self, more: &str) {
        let (state, neutral) = (self.dir.path().join("state"), self.neutral.local_addr().unwrap());
        let hook = "{ command: { command: [/bin/true] } }";
        let text = format!(
            "site: standby-b
mode: confirm
state: {{ file: \"{}\" }}
self_checks:
  - {{ name: neutral, tcp: {{ address: \"{neutral}\" }}, period: 500ms, timeout: 400ms }}
pairs:
  - name: nexus
    probes:
      - {{ name: web, domain: service, http: {{ url: \"http://127.0.0.3:9/\" }}, period: 500ms, timeout: 400ms }}
    site_down_when: {{ at_least: 1, of: [service] }}
    hold_down: 60s
    rpo_max: 15m
    storage: {{ hooks: {{ status: {hook}, promote: {hook} }} }}
    verify: {{ http: {{ url: \"http://127.0.0.4:9/\" }} }}
    route: []
{more}
",
            state.display()
        );
        fs::write(self.path(), text).unwrap();
    }

    /// Replaces the settings by those of a watchdog whose service is down. Returns the lines of its notices.
    fn only_watch(&self) -> mpsc::UnboundedReceiver<String> {
        let (state, pipe) = (self.dir.path().join("state"), self.dir.path().join("notices"));
        rustix::fs::mkfifoat(rustix::fs::CWD, &pipe, rustix::fs::Mode::RUSR | rustix::fs::Mode::WUSR).unwrap();
        let probe = "{ name: web, http: { url: 'http://127.0.0.3:9/' }, period: 500ms, timeout: 400ms }";
        let text = format!(
            "state: {{ file: {state:?} }}
pairs: [{{ name: nexus, url: 'http://127.0.0.3:9/', probes: [{probe}], hold_down: 2s }}]
notify: [{{ command: [/usr/bin/tee, {pipe:?}] }}]"
        );
        fs::write(self.path(), text).unwrap();
        // Also open for writing, so that it does not end with each notice.
        let pipe = std::io::BufReader::new(fs::File::options().read(true).write(true).open(pipe).unwrap());
        let (line, lines) = mpsc::unbounded_channel();
        std::thread::spawn(move || std::io::BufRead::lines(pipe).try_for_each(|text| line.send(text.unwrap())));
        lines
    }

    /// The end to write to, once somebody reads the settings, which are a pipe. On a thread that nobody waits for if nobody does.
    async fn whoever_reads(&self) -> fs::File {
        let (path, (opened, open)) = (self.path(), oneshot::channel());
        std::thread::spawn(move || opened.send(fs::File::options().write(true).open(path).unwrap()));
        timeout(PATIENCE, open).await.expect("somebody reads the settings").unwrap()
    }

    async fn open(&self, metrics: Arc<Metrics>, watcher: Watcher) -> (Daemon, mpsc::Sender<LoopRequest>) {
        self.try_open(metrics, watcher).await.unwrap()
    }

    async fn try_open(
        &self,
        metrics: Arc<Metrics>,
        watcher: Watcher,
    ) -> anyhow::Result<(Daemon, mpsc::Sender<LoopRequest>)> {
        let (handle, asks) = mpsc::channel(4);
        let start = Start {
            loaded: Arc::new(crate::daemon::settings::load_checked(&self.path()).unwrap()),
            path: self.path(),
            program: "/bin/true".into(),
            asks,
            metrics,
            status: Arc::default(),
            watcher,
            stop: CancellationToken::new(),
            reload: Arc::default(),
        };
        Ok((Daemon::open(start).await?, handle))
    }

    async fn run(&self, metrics: Arc<Metrics>, watcher: Watcher) -> Running {
        let (mut daemon, asks) = self.open(metrics, watcher).await;
        daemon.heartbeat = HeartbeatTask::of_a_loop_that_turns_within(STILL_HERE, Arc::default());
        let (reload, stop) = (daemon.start.reload.clone(), daemon.start.stop.clone());
        Running { asks, reload, stop, daemon: tokio::spawn(daemon.run()) }
    }
}

struct Running {
    asks: mpsc::Sender<LoopRequest>,
    reload: Arc<Notify>,
    stop: CancellationToken,
    daemon: JoinHandle<anyhow::Result<Ended>>,
}

impl Running {
    async fn end(self) {
        self.stop.cancel();
        let ended = timeout(PATIENCE, self.daemon).await.expect("it ends").unwrap().unwrap();
        assert_eq!(ended, Ended::Stopped);
    }
}

/// A dead-man service: tells by which path each heartbeat came.
struct Receiver {
    address: std::net::SocketAddr,
    beats: mpsc::UnboundedReceiver<String>,
}

impl Receiver {
    async fn open() -> Self {
        let listener = tokio::net::TcpListener::bind("127.0.0.5:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let (told, beats) = mpsc::unbounded_channel();
        tokio::spawn(async move {
            'calls: while let Ok((mut stream, _)) = listener.accept().await {
                let mut head = Vec::new();
                while !head.ends_with(b"\r\n\r\n") {
                    // A reload ends the call that is under way.
                    let Ok(byte) = stream.read_u8().await else { continue 'calls };
                    head.push(byte);
                }
                stream.write_all(b"HTTP/1.1 204 No Content\r\nconnection: close\r\n\r\n").await.unwrap();
                let path = String::from_utf8(head).unwrap().split(' ').nth(1).unwrap().trim_matches('/').to_owned();
                // Whoever does not listen any more has seen enough.
                let _ = told.send(path);
            }
        });
        Self { address, beats }
    }

    fn setting(&self, path: &str) -> String {
        format!("heartbeat: {{ url: \"http://{}/{path}\", every: 100ms }}", self.address)
    }

    async fn beat(&mut self) -> String {
        timeout(PATIENCE, self.beats.recv()).await.expect("the heart beats").unwrap()
    }

    /// Whether no beat comes any more, soon.
    async fn falls_silent(&mut self) -> bool {
        for _ in 0..100 {
            if timeout(SILENCE, self.beats.recv()).await.is_err() {
                return true;
            }
        }
        false
    }
}
