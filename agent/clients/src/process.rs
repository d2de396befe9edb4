//! Runs a program with limits on its time and its output.
//!
//! In: a [`Call`]. Out: an [`Answer`], or why there is none ([`CallError`]). The program leads its own process group.
//! The whole group is killed on a timeout, when the program prints too much, when the caller is dropped, or when this process
//! dies. Start reading at [`run`].

mod orphans;
pub mod stream;

use std::io;
use std::os::unix::process::ExitStatusExt;
use std::process::{ExitStatus, Output, Stdio};
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process_group};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWriteExt};
use tokio::process::{Child, ChildStdin, Command};
use tokio::sync::watch;
use tokio::time;

use crate::simulation::machine;

/// The longest output of any program that we run: the status of a pool has a kilobyte for each mirrored image.
pub const MAX_ANSWER_BYTES: usize = 16 * 1024 * 1024;

/// How many bytes from the end of standard error may get into a message.
const TAIL_BYTES: usize = 2048;

/// How many of its last lines may get into a message.
const TAIL_LINES: usize = 3;

/// How long a daemon that the program started may still write to its pipes after the program has ended.
const LINGER: Duration = Duration::from_millis(500);

/// A program to run.
#[derive(Debug, Clone)]
pub struct Call {
    /// The name for messages.
    pub name: String,
    /// Program and arguments; no shell.
    pub words: Vec<String>,
    /// Additional variables. Of our own environment the program gets those that are not secrets.
    pub env: Vec<(String, String)>,
    /// What it reads from its standard input.
    pub stdin: Vec<u8>,
    /// It is killed if it runs longer.
    pub within: Duration,
    /// It is killed if it prints more to one of its pipes.
    pub max_bytes: usize,
    /// Whether a process that it leaves behind may continue. If not, the call ends only when all have closed the pipes.
    pub may_start_daemons: bool,
    /// Gets the end of its standard error while it runs, as [`last_words`].
    pub progress: Option<watch::Sender<String>>,
}

impl Call {
    /// A call with our own environment and the longest output. It may leave no daemon behind.
    pub fn new(name: impl Into<String>, words: Vec<String>, within: Duration) -> Self {
        let (name, env, stdin) = (name.into(), Vec::new(), Vec::new());
        Self { name, words, env, stdin, within, max_bytes: MAX_ANSWER_BYTES, may_start_daemons: false, progress: None }
    }
}

/// The output of a program, and how it ended.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Answer {
    pub exit: Exit,
    pub stdout: Vec<u8>,
    pub stderr: Vec<u8>,
}

impl From<Output> for Answer {
    fn from(Output { status, stdout, stderr }: Output) -> Self {
        Self { exit: Exit::of(status), stdout, stderr }
    }
}

/// How a program ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Exit {
    Code(i32),
    /// By a signal that we did not send.
    Signal(i32),
}

impl Exit {
    /// Exit code 0.
    pub const SUCCESS: Exit = Exit::Code(0);

    fn of(status: ExitStatus) -> Self {
        status.code().map_or_else(|| Exit::Signal(status.signal().unwrap_or_default()), Exit::Code)
    }
}

impl std::fmt::Display for Exit {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Exit::Code(code) => write!(f, "exit {code}"),
            Exit::Signal(signal) => write!(f, "signal {signal}"),
        }
    }
}

/// Why there is no answer.
#[derive(Debug, thiserror::Error)]
pub enum CallError {
    /// The program does not exist: install it, or correct the setting. Nothing was run.
    #[error(
        "failed to run {name}: there is no program {program:?} here; install it or correct its path in the settings"
    )]
    Missing { name: String, program: String },
    /// It could not be started. Nothing was run.
    #[error("failed to start {name}")]
    NotStarted { name: String, source: io::Error },
    /// It timed out and was killed. What it did until then is unknown.
    #[error("{name} did not end within {within:.1?} and was killed")]
    Silent { name: String, within: Duration },
    /// The caller had it killed. What it did until then is unknown.
    #[error("{name} was killed: {why}")]
    Stopped { name: String, why: String },
    /// It printed too much and was killed. What it did until then is unknown.
    #[error("{name} printed more than {max_bytes} bytes and was killed")]
    TooMuch { name: String, max_bytes: usize },
    /// Its output could not be read. What it did is unknown.
    #[error("failed to read the answer of {name}")]
    Lost { name: String, source: io::Error },
}

impl CallError {
    /// Whether it is certain that the program did nothing.
    pub fn nothing_was_run(&self) -> bool {
        matches!(self, CallError::Missing { .. } | CallError::NotStarted { .. })
    }
}

/// Runs `call` to its end.
///
/// # Errors
/// [`CallError`] if it could not be run, timed out or printed too much. An exit code other than 0 is an answer, not an
/// error.
pub async fn run(call: Call) -> Result<Answer, CallError> {
    let began = time::Instant::now();
    let answer = match machine() {
        Some(machine) => {
            time::timeout(call.within, machine.run(&call.words, &call.stdin)).await.map(|output| Ok(output.into()))
        }
        None => {
            let mut child = spawn(&call)?;
            let mut group = Group::led_by(&child);
            let answer = time::timeout(call.within, listen(&call, &mut child)).await;
            if matches!(answer, Ok(Ok(_))) {
                group.let_live();
            }
            answer
        }
    };
    tracing::trace!(took = ?began.elapsed(), "{}", call.name);
    answer.map_err(|_elapsed| CallError::Silent { name: call.name, within: call.within })?
}

fn spawn(call: &Call) -> Result<Child, CallError> {
    let missing = |program: &str| CallError::Missing { name: call.name.clone(), program: program.to_owned() };
    let Some((program, arguments)) = call.words.split_first() else { return Err(missing("")) };
    Command::from(understudy_config::program(program))
        .args(arguments)
        .envs(call.env.iter().map(|(name, value)| (name, value)))
        .stdin(if call.stdin.is_empty() { Stdio::null() } else { Stdio::piped() })
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .process_group(0)
        .kill_on_drop(true)
        .spawn()
        .map_err(|source| match source.kind() {
            io::ErrorKind::NotFound | io::ErrorKind::PermissionDenied => missing(program),
            _ => CallError::NotStarted { name: call.name.clone(), source },
        })
}

async fn listen(call: &Call, child: &mut Child) -> Result<Answer, CallError> {
    let lost = |source| CallError::Lost { name: call.name.clone(), source };
    let (Some(stdout), Some(stderr)) = (child.stdout.take(), child.stderr.take()) else {
        return Err(lost(io::Error::other("its pipes are gone")));
    };
    let (mut out, mut err) = (Vec::new(), Vec::new());
    // Write and read concurrently: a program may produce output before it has read all input.
    let writing = write_stdin(&call.stdin, child.stdin.take());
    let mut reading = Box::pin(async {
        tokio::try_join!(
            writing,
            read(call, stdout, &mut out, None),
            read(call, stderr, &mut err, call.progress.as_ref())
        )
        .map(drop)
    });
    let status = if call.may_start_daemons {
        tokio::select! {
            read = &mut reading => {
                read?;
                child.wait().await
            }
            status = child.wait() => {
                // A timeout here means that a daemon holds the pipes open. The program itself has printed everything.
                if let Ok(read) = time::timeout(LINGER, &mut reading).await {
                    read?;
                }
                status
            }
        }
    } else {
        // The order matters: the group's id must not be reused while the group may still be killed.
        (&mut reading).await?;
        child.wait().await
    };
    drop(reading);
    Ok(Answer { exit: Exit::of(status.map_err(lost)?), stdout: out, stderr: err })
}

/// Writes `stdin` to the program and closes the pipe.
async fn write_stdin(input: &[u8], stdin: Option<ChildStdin>) -> Result<(), CallError> {
    if let Some(mut stdin) = stdin {
        // A program may stop reading early. Its exit code shows whether that was an error.
        drop(stdin.write_all(input).await);
    }
    Ok(())
}

async fn read(
    call: &Call,
    mut pipe: impl AsyncRead + Unpin,
    into: &mut Vec<u8>,
    progress: Option<&watch::Sender<String>>,
) -> Result<(), CallError> {
    let Call { name, max_bytes, .. } = call;
    let lost = |source| CallError::Lost { name: name.clone(), source };
    while pipe.read_buf(into).await.map_err(lost)? > 0 {
        if into.len() > *max_bytes {
            return Err(CallError::TooMuch { name: name.clone(), max_bytes: *max_bytes });
        }
        if let Some(progress) = progress {
            progress.send_replace(last_words(into));
        }
    }
    Ok(())
}

/// The last lines of a program's standard error on one line, without control characters.
pub fn last_words(stderr: &[u8]) -> String {
    let text = String::from_utf8_lossy(&stderr[stderr.len().saturating_sub(TAIL_BYTES)..]);
    let lines: Vec<&str> = text.split(['\n', '\r']).map(str::trim).filter(|line| !line.is_empty()).collect();
    let last = lines[lines.len().saturating_sub(TAIL_LINES)..].join("; ");
    last.chars().map(|c| if c.is_control() { ' ' } else { c }).collect()
}

/// Kills the process group of a child when it is dropped.
struct Group(Option<Pid>);

impl Group {
    fn led_by(child: &Child) -> Self {
        let group = child.id().and_then(|id| i32::try_from(id).ok()).and_then(Pid::from_raw);
        Self(group.inspect(|group| orphans::register(*group, true)))
    }

    /// The leader has exited: daemons that it started may continue, and its process id may soon be reused.
    fn let_live(&mut self) {
        if let Some(group) = self.0.take() {
            orphans::register(group, false);
        }
    }
}

impl Drop for Group {
    fn drop(&mut self) {
        if let Some(group) = self.0 {
            // If it has ended already, there is nothing to kill.
            let _ = kill_process_group(group, Signal::KILL);
        }
        self.let_live();
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;

    const LIMIT: Duration = Duration::from_secs(30);

    #[tokio::test]
    async fn an_answer_has_the_exit_code_and_both_outputs() {
        let answer = run(shell("echo out; echo complaint >&2; exit 16", LIMIT)).await.unwrap();

        let expected = Answer { exit: Exit::Code(16), stdout: b"out\n".into(), stderr: b"complaint\n".into() };
        assert_eq!(answer, expected);
        assert_eq!(run(shell("kill -TERM $$", LIMIT)).await.unwrap().exit, Exit::Signal(15));
    }

    #[tokio::test]
    async fn a_program_reads_its_input_to_the_end_and_may_leave_it() {
        let stdin = b"line\n".repeat(50_000);
        for (script, printed) in [("wc -c", "250000\n"), ("echo enough", "enough\n")] {
            let answer = run(Call { stdin: stdin.clone(), ..shell(script, LIMIT) }).await.unwrap();

            assert_eq!(String::from_utf8(answer.stdout).unwrap().trim_start(), printed);
        }
    }

    #[tokio::test]
    async fn a_program_that_runs_too_long_is_killed_with_all_its_children() {
        let dir = tempfile::tempdir().unwrap();
        let pids = dir.path().join("pids");
        let script = format!("sleep 600 & echo $! $$ > {0}.new; mv {0}.new {0}; wait", pids.display());

        let error = run(shell(&script, Duration::from_millis(300))).await.unwrap_err();

        assert!(matches!(error, CallError::Silent { .. }), "{error}");
        assert_all_end(&pids).await;
    }

    #[tokio::test]
    async fn a_dropped_caller_leaves_no_program_behind() {
        let dir = tempfile::tempdir().unwrap();
        let pids = dir.path().join("pids");
        let script = format!("sleep 600 & echo $! $$ > {0}.new; mv {0}.new {0}; wait", pids.display());

        let caller = tokio::spawn(run(shell(&script, LIMIT)));
        until(|| pids.exists()).await;
        caller.abort();

        assert!(caller.await.unwrap_err().is_cancelled());
        assert_all_end(&pids).await;
    }

    #[tokio::test]
    async fn a_program_that_never_stops_printing_is_killed() {
        for script in ["cat /dev/zero", "cat /dev/zero >&2"] {
            let error = run(Call { max_bytes: 1024, ..shell(script, LIMIT) }).await.unwrap_err();

            assert!(matches!(error, CallError::TooMuch { max_bytes: 1024, .. }), "{script}: {error}");
        }
    }

    #[tokio::test]
    async fn a_daemon_may_live_on_where_the_caller_allows_it() {
        let dir = tempfile::tempdir().unwrap();
        let pids = dir.path().join("pids");
        let script = format!("sleep 600 & echo $! > {}; echo started", pids.display());

        let answer = run(Call { may_start_daemons: true, ..shell(&script, LIMIT) }).await.unwrap();

        assert_eq!((answer.exit, answer.stdout.as_slice()), (Exit::SUCCESS, &b"started\n"[..]));
        let daemon: i32 = std::fs::read_to_string(&pids).unwrap().trim().parse().unwrap();
        assert!(lives(daemon));
        rustix::process::kill_process(Pid::from_raw(daemon).unwrap(), Signal::KILL).unwrap();
    }

    #[tokio::test]
    async fn elsewhere_a_child_that_is_left_behind_with_the_pipes_is_killed() {
        let dir = tempfile::tempdir().unwrap();
        let pids = dir.path().join("pids");
        let script = format!("sleep 600 & echo $! > {}; echo started", pids.display());

        let error = run(shell(&script, Duration::from_millis(300))).await.unwrap_err();

        assert!(matches!(error, CallError::Silent { .. }), "{error}");
        assert_all_end(&pids).await;
    }

    #[tokio::test]
    async fn a_program_gets_our_environment_without_our_secrets_and_what_it_is_given() {
        // Cargo sets it for every test.
        assert!(std::env::var("CARGO_PKG_DESCRIPTION").is_ok());
        let _named: understudy_config::SecretRef = serde_json::from_str("\"env:CARGO_PKG_DESCRIPTION\"").unwrap();
        let script = r#"echo "$CARGO_PKG_DESCRIPTION|$CARGO_PKG_NAME|$UNDERSTUDY_STEP""#;
        let env = vec![("UNDERSTUDY_STEP".to_owned(), "fence".to_owned())];

        let answer = run(Call { env, ..shell(script, LIMIT) }).await.unwrap();

        assert_eq!(String::from_utf8_lossy(&answer.stdout), "|understudy-clients|fence\n");
    }

    #[tokio::test]
    async fn a_missing_program_is_named_with_the_remedy() {
        let not_executable = tempfile::NamedTempFile::new().unwrap();

        for program in ["/nonexistent/rbd", not_executable.path().to_str().unwrap()] {
            let error = run(Call::new("rbd info", vec![program.to_owned()], LIMIT)).await.unwrap_err();

            assert!(error.nothing_was_run());
            let expected = format!(
                "failed to run rbd info: there is no program {program:?} here; install it or correct its path in the settings"
            );
            assert_eq!(error.to_string(), expected);
        }
        assert!(matches!(run(Call::new("nothing", vec![], LIMIT)).await, Err(CallError::Missing { .. })));
    }

    #[test]
    fn last_words_are_three_lines_of_bounded_length_without_control_characters() {
        let mut long = vec![b'x'; 10_000];
        long.extend_from_slice(b"\nCreating snap: 10%\r\x1b[2Jdone\n");

        let words = last_words(&long);

        assert!(words.ends_with("; Creating snap: 10%;  [2Jdone"), "{words}");
        assert!(words.len() < TAIL_BYTES + 10, "{}", words.len());
        assert_eq!(last_words(b"line 1\nline 2\nline 3\nline 4\n"), "line 2; line 3; line 4");
    }

    fn shell(script: &str, within: Duration) -> Call {
        Call::new("the script", ["/bin/sh", "-c", script].map(String::from).to_vec(), within)
    }

    async fn assert_all_end(pids: &Path) {
        let text = std::fs::read_to_string(pids).unwrap();
        for pid in text.split_whitespace().map(|pid| pid.parse().unwrap()) {
            until(|| !lives(pid)).await;
        }
    }

    async fn until(done: impl Fn() -> bool) {
        let waiting = async {
            while !done() {
                tokio::task::yield_now().await;
            }
        };
        time::timeout(LIMIT, waiting).await.expect("it never came true");
    }

    /// Whether a process exists and is not a zombie: the children of a killed process may never be reaped.
    fn lives(pid: i32) -> bool {
        let stat = std::fs::read_to_string(format!("/proc/{pid}/stat")).unwrap_or_default();
        stat.rsplit_once(") ").is_some_and(|(_, rest)| !rest.starts_with(['Z', 'X']))
    }
}
