//! Simulated time and programs, for the fake sites and the daemons in one thread.
//!
//! The sites and each daemon have a runtime with a paused clock. They take turns, and each turn is one [`TICK`]. To kill a daemon, its
//! runtime is dropped; a frozen one gets no turns. Start reading at [`drive`].

use std::cell::RefCell;
use std::os::unix::process::ExitStatusExt;
use std::path::{Path, PathBuf};
use std::pin::{Pin, pin};
use std::process::{ExitStatus, Output};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::{Duration, SystemTime};

use futures::FutureExt as _;
use tokio::io::{AsyncWriteExt as _, DuplexStream};
use tokio::runtime::{Builder, Handle, Runtime};
use tokio::task::{JoinHandle, yield_now};
use tokio::time::{Instant, advance, sleep, sleep_until};
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;
use understudy_agent::{Watcher, run_embedded};
use understudy_clients::rbd::request::Op;
use understudy_clients::simulation::{self, Machine};
use understudy_fakes::ceph::{Ceph, client, helper};

/// A request and its answer take about this long.
const TICK: Duration = Duration::from_millis(50);

/// Every history begins at 2027-01-04 09:55 UTC.
const BEGINS_AT: Duration = Duration::from_secs(1_799_056_500);

/// The supervisor of a promotion is a real process, and compares a deadline with the real time since boot.
const BOOTED_BEFORE: Duration = Duration::from_secs(100 * 365 * 86_400);

/// How late a slow call takes effect.
const SLOW: Duration = Duration::from_secs(70);

/// Long enough for Ceph's schedule to make the copy much newer than the last recovery point.
const SLOW_WRITE: Duration = Duration::from_secs(130);

/// What happens to the next call that changes an image.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CallFault {
    /// It takes effect late, unless it was killed.
    Slow,
    /// It is a write of blocks by Python, and takes effect late even if it was killed, as behind `kubectl exec`.
    SlowWrite,
    /// It takes effect, and never answers.
    Lost,
}

/// What the daemons and the fakes read.
pub struct Simulated {
    /// The clock of the runtime whose turn it is: its origin, the time of the history then, and how far its wall clock is ahead.
    clock: Option<(Instant, Duration, i64)>,
    pub ceph: Option<(Arc<Ceph>, Handle)>,
    pub call_fault: Option<CallFault>,
    /// When the last slow write takes effect.
    pub write_lands_at: Duration,
    /// Whether a daemon may have started a promotion.
    pub has_promoted: bool,
    /// When the wall clocks of all machines have jumped ahead, and how far.
    pub jumps: Vec<(Duration, Duration)>,
}

static SIMULATED: Mutex<Simulated> = Mutex::new(Simulated {
    clock: None,
    ceph: None,
    call_fault: None,
    write_lands_at: Duration::ZERO,
    has_promoted: false,
    jumps: Vec::new(),
});

pub fn simulated() -> MutexGuard<'static, Simulated> {
    SIMULATED.lock().expect("no panic while held")
}

/// The time since the history began.
pub fn now() -> Duration {
    simulated().clock.map_or(Duration::ZERO, |(origin, at, _)| at + origin.elapsed())
}

/// The time of the history at which a correct wall clock has shown `wall`.
pub fn time_at(wall: Duration) -> Duration {
    let without = |time: Duration, (at, jump): &(Duration, Duration)| time.min(time.saturating_sub(*jump).max(*at));
    simulated().jumps.iter().fold(wall.saturating_sub(BEGINS_AT), without)
}

struct ThisMachine;

impl Machine for ThisMachine {
    fn since_boot(&self) -> Duration {
        BOOTED_BEFORE + now()
    }

    fn system_time(&self) -> SystemTime {
        let ahead_s = simulated().clock.map_or(0, |(.., ahead_s)| ahead_s);
        let skipped: Duration = simulated().jumps.iter().map(|(_, jump)| *jump).sum();
        SystemTime::UNIX_EPOCH
            + Duration::from_secs(BEGINS_AT.as_secs().saturating_add_signed(ahead_s))
            + skipped
            + now()
    }

    fn run_with_pipes(
        &self,
        words: &[String],
        stdin: DuplexStream,
        mut stdout: DuplexStream,
    ) -> Pin<Box<dyn Future<Output = Output> + Send>> {
        let words = words.to_vec();
        Box::pin(async move {
            if words[0].ends_with("python3") {
                return ended(
                    helper::converse(&words, stdin, stdout, |words, input| start(&words, input))
                        .await
                        .unwrap_or_default(),
                );
            }
            let output = start(&words, Vec::new()).await;
            drop(stdout.write_all(&output.stdout).await);
            ended(output)
        })
    }

    fn run(&self, words: &[String], stdin: &[u8]) -> Pin<Box<dyn Future<Output = Output> + Send>> {
        Box::pin(start(words, stdin.to_vec()).map(ended))
    }
}

fn ended(client::Output { code, stdout, stderr }: client::Output) -> Output {
    Output { status: ExitStatus::from_raw(i32::from(code) << 8), stdout, stderr }
}

/// One call of the fake Ceph, with the fault that is due.
fn start(words: &[String], input: Vec<u8>) -> Pin<Box<dyn Future<Output = client::Output> + Send>> {
    let (program, args) = words.split_first().expect("a call has a program");
    let tool = program.rsplit('/').next().unwrap_or_default().to_owned();
    let is_python_write = helper::request_in(args).is_some_and(|request| matches!(request.op, Op::Write));
    let verbs = ["create", "snapshot", "clone", "set", "rm", "mv", "rename", "flatten", "demote", "import-diff"];
    let changes = is_python_write || args.iter().any(|word| verbs.contains(&word.as_str()));
    let at = now();
    let mut simulated = simulated();
    let fault =
        simulated.call_fault.take_if(|fault| if *fault == CallFault::SlowWrite { is_python_write } else { changes });
    let (ceph, sites) = simulated.ceph.clone().expect("the sites are up before a daemon");
    let call = client::Call { tool, args: args.to_vec(), ceph_args: String::new(), input };
    let running = sites.spawn(async move {
        match fault {
            Some(CallFault::Slow) => sleep(SLOW).await,
            Some(CallFault::SlowWrite) => sleep(SLOW_WRITE).await,
            Some(CallFault::Lost) | None => {}
        }
        let output = ceph.run(call).await;
        if fault == Some(CallFault::Lost) {
            std::future::pending::<()>().await;
        }
        output
    });
    let failed = "the fake Ceph has not panicked";
    if fault == Some(CallFault::SlowWrite) {
        simulated.write_lands_at = at + SLOW_WRITE;
        return Box::pin(async { running.await.expect(failed) });
    }
    let running = AbortOnDropHandle::new(running);
    Box::pin(async { running.await.expect(failed) })
}

/// A machine with a daemon, which is started again after a while when it has ended.
pub struct Host {
    pub settings: PathBuf,
    pub state: PathBuf,
    pub watcher: Watcher,
    /// The daemon is killed, and does not start before this time.
    pub down_until: Duration,
    pub frozen_until: Duration,
    /// As SIGTERM.
    pub stop: CancellationToken,
    /// How far its wall clock is ahead, in seconds.
    pub ahead_s: i64,
    /// Why the daemon has ended by itself.
    pub failure: Option<String>,
}

impl Host {
    /// Whether it is the daemon at gz, and not one at sh.
    pub fn is_peer(&self) -> bool {
        self.state.ends_with(PEER_STATE)
    }
}

/// The state directory of the daemon at gz.
pub const PEER_STATE: &str = "state-gz";

/// A runtime with a paused clock.
struct Player {
    runtime: Runtime,
    origin: Instant,
    /// The time of the history at `origin`.
    began: Duration,
}

impl Player {
    fn new(began: Duration) -> Self {
        let runtime = Builder::new_current_thread().enable_all().start_paused(true).build().expect("a runtime");
        let origin = runtime.block_on(async { Instant::now() });
        Self { runtime, origin, began }
    }

    /// Lets its tasks run from `from` until `until`, or until `work` has ended.
    fn turn<T>(&self, [from, until]: [Duration; 2], ahead_s: i64, work: impl Future<Output = T>) -> Option<T> {
        simulated().clock = Some((self.origin, self.began, ahead_s));
        let ticking = async {
            let missed = (self.origin + (from - self.began)).saturating_duration_since(Instant::now());
            // Both read the sockets before the clock jumps to the next timer.
            if missed.is_zero() {
                yield_now().await
            } else {
                advance(missed).await
            }
            sleep_until(self.origin + (until - self.began)).await;
        };
        self.runtime.block_on(async {
            tokio::select! {
                biased;
                ended = work => Some(ended),
                () = ticking => None,
            }
        })
    }
}

type Daemon = (Player, JoinHandle<anyhow::Result<()>>);

/// Runs `history` beside the sites that it starts, and the daemons of `hosts`. Once in each process.
pub fn drive<T>(hosts: &RefCell<Vec<Host>>, history: impl Future<Output = T>) -> T {
    simulation::install(&ThisMachine);
    let (sites, mut history) = (Player::new(Duration::ZERO), pin!(history));
    let mut daemons: Vec<Option<Daemon>> = Vec::new();
    let mut from = Duration::ZERO;
    loop {
        let until = from + if waits_for_the_real_machine() { Duration::ZERO } else { TICK };
        if let Some(ended) = sites.turn([from, until], 0, &mut history) {
            // Sockets and tasks belong to the runtimes, and the process ends now.
            std::mem::forget((daemons, sites));
            return ended;
        }
        daemons.resize_with(hosts.borrow().len(), || None);
        for (host, daemon) in hosts.borrow_mut().iter_mut().zip(&mut daemons) {
            turn_of(host, daemon, [from, until]);
        }
        from = until;
    }
}

fn turn_of(host: &mut Host, daemon: &mut Option<Daemon>, span @ [from, _]: [Duration; 2]) {
    if from < host.down_until {
        *daemon = None;
        return;
    }
    let is_new = daemon.is_none();
    let (player, task) = daemon.get_or_insert_with(|| {
        (host.stop, host.frozen_until) = (CancellationToken::new(), Duration::ZERO);
        let (player, settings) = (Player::new(from), host.settings.clone());
        let (watcher, stop) = (host.watcher.clone(), host.stop.clone());
        let task = player.runtime.spawn(async move { run_embedded(&settings, watcher, stop).await });
        (player, task)
    });
    if from < host.frozen_until {
        return;
    }
    if let Some(ended) = player.turn(span, host.ahead_s, task) {
        host.failure = ended.map_err(anyhow::Error::from).flatten().err().map(|error| format!("{error:#}"));
        host.down_until = from + Duration::from_secs(3);
    }
    while is_new && checks_its_journal() {
        std::thread::yield_now();
    }
}

/// Whether the supervisor of a promotion runs, and does not wait for the fake Ceph. Simulated time must not run away from it.
fn waits_for_the_real_machine() -> bool {
    let simulated = simulated();
    if !simulated.has_promoted || simulated.ceph.as_ref().is_some_and(|(ceph, _)| ceph.is_asked()) {
        return false;
    }
    let children = std::fs::read_to_string("/proc/thread-self/children").expect("the kernel lists children");
    let runs = |pid: &str| !read(&Path::new("/proc").join(pid).join("stat")).contains(") Z ");
    let waits = children.split_whitespace().any(runs);
    if waits {
        std::thread::sleep(Duration::from_millis(1));
    }
    waits
}

/// A daemon that starts does that on a thread outside its runtime.
fn checks_its_journal() -> bool {
    let threads = std::fs::read_dir("/proc/self/task").into_iter().flatten().flatten();
    threads.into_iter().any(|thread| read(&thread.path().join("comm")).starts_with("journal-check"))
}

/// Empty if its process has ended.
fn read(path: &Path) -> String {
    std::fs::read_to_string(path).unwrap_or_default()
}
