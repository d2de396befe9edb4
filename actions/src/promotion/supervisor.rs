//! Runs one promotion as a separate process that survives the daemon.
//!
//! A promotion must neither be killed nor repeated (S10), but the daemon may stop at any moment. So the daemon starts
//! itself again as `understudy promote-supervisor --dir FOLDER --start-before BOOT_MS -- PROGRAM ARGS…`. This supervisor starts
//! its own session, takes the lock of the folder, records that it started, runs the program, waits without limit, and
//! records the result. The daemon learns everything about a promotion from the [`Folder`].
//!
//! In: the arguments. Out: the files of the folder, and exit code 0 if they contain the result of the program. Start
//! reading at [`supervisor_main`].

use std::ffi::OsString;
use std::fs::File;
use std::os::fd::AsFd;
use std::os::unix::process::ExitStatusExt;
use std::path::PathBuf;
use std::process::{Child, Command, ExitCode, Stdio};

use rustix::io::FdFlags;

mod folder;

pub use folder::{Ended, Ending, Folder, Process, State};

use understudy_clients::clock::boot_ms;
use understudy_clients::process::last_words;

/// The argument that starts the program as a supervisor.
pub const SUPERVISOR_COMMAND: &str = "promote-keeper";

/// The exit code of a supervisor whose folder was already used by another one (`EX_TEMPFAIL`).
pub const REFUSED: u8 = 75;

/// The exit code of a supervisor with invalid arguments (`EX_USAGE`).
const USAGE: u8 = 64;

/// The exit code of a supervisor that could not write into the folder (`EX_IOERR`).
const IO: u8 = 74;

/// Why a supervisor gave up. The program did not run, unless the folder says so.
#[derive(Debug, thiserror::Error)]
enum SupervisorError {
    #[error("{0}; usage: {SUPERVISOR_COMMAND} --dir FOLDER --start-before BOOT_MS -- PROGRAM ARGS…")]
    Usage(&'static str),
    #[error("another keeper was in this folder before")]
    Refused,
    #[error("failed to {what}")]
    Io {
        what: &'static str,
        #[source]
        source: std::io::Error,
    },
}

impl SupervisorError {
    fn io(what: &'static str) -> impl FnOnce(std::io::Error) -> Self {
        move |source| SupervisorError::Io { what, source }
    }

    fn code(&self) -> u8 {
        match self {
            SupervisorError::Usage(_) => USAGE,
            SupervisorError::Refused => REFUSED,
            SupervisorError::Io { .. } => IO,
        }
    }
}

/// The arguments of a supervisor.
struct Arguments {
    folder: Folder,
    /// In milliseconds since boot: later another daemon may hold the lease (S1).
    start_before: u64,
    words: Vec<OsString>,
}

/// The supervisor's `main`. `args` are the arguments after [`SUPERVISOR_COMMAND`].
///
/// Call it before the daemon sets anything up: it must hold no lock and no socket of the daemon.
pub fn supervisor_main(args: impl IntoIterator<Item = OsString>) -> ExitCode {
    match parse(args).and_then(|arguments| keep(&arguments)) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            let cause = std::error::Error::source(&error).map(|cause| format!(": {cause}")).unwrap_or_default();
            eprintln!("{SUPERVISOR_COMMAND}: {error}{cause}");
            ExitCode::from(error.code())
        }
    }
}

fn parse(args: impl IntoIterator<Item = OsString>) -> Result<Arguments, SupervisorError> {
    let mut args = args.into_iter();
    let (mut dir, mut start_before) = (None, None);
    while let Some(arg) = args.next() {
        match arg.to_str() {
            Some("--dir") => dir = args.next().map(PathBuf::from),
            Some("--start-before") => {
                start_before = args.next().and_then(|number| number.to_str().and_then(|text| text.parse().ok()))
            }
            Some("--") => break,
            _ => return Err(SupervisorError::Usage("unknown argument")),
        }
    }
    let words: Vec<OsString> = args.collect();
    if words.is_empty() {
        return Err(SupervisorError::Usage("no program to run"));
    }
    let folder = Folder::at(dir.ok_or(SupervisorError::Usage("no --dir"))?);
    let start_before = start_before.ok_or(SupervisorError::Usage("no --start-before"))?;
    Ok(Arguments { folder, start_before, words })
}

fn keep(arguments: &Arguments) -> Result<(), SupervisorError> {
    // Neither a closed terminal nor a signal to the daemon's process group may reach the promotion.
    rustix::process::setsid().map_err(|errno| SupervisorError::io("start a session")(errno.into()))?;
    let lock =
        arguments.folder.lock().map_err(SupervisorError::io("take the lock"))?.ok_or(SupervisorError::Refused)?;
    let me = Process::me().map_err(SupervisorError::io("read my own start time"))?;
    if !arguments.folder.claim(&me).map_err(SupervisorError::io("write that I started"))? {
        return Err(SupervisorError::Refused);
    }
    let ended = promote(arguments, &lock)?;
    arguments.folder.write_ended(&ended).map_err(SupervisorError::io("write how it ended"))
}

fn promote(arguments: &Arguments, lock: &File) -> Result<Ended, SupervisorError> {
    let not_run = |why: String, again| Ended { ending: Ending::NotRun { why, again }, last_words: String::new() };
    let (stdout, stderr) = arguments.folder.outputs().map_err(SupervisorError::io("create the output files"))?;
    // The program keeps the lock if the supervisor is killed: while one of them runs, the promotion counts as running.
    rustix::io::fcntl_setfd(lock.as_fd(), FdFlags::empty())
        .map_err(|errno| SupervisorError::io("hand down the lock")(errno.into()))?;
    // As late as possible: the write follows immediately.
    if boot_ms() >= arguments.start_before {
        return Ok(not_run("the leave to write had run out before the promote could start".into(), true));
    }
    let spawned = Command::new(&arguments.words[0])
        .args(&arguments.words[1..])
        .stdin(Stdio::null())
        .stdout(stdout)
        .stderr(stderr)
        .spawn();
    match spawned {
        Ok(child) => Ok(wait(&arguments.folder, child)),
        Err(error) => Ok(not_run(format!("failed to start {}: {error}", arguments.words[0].display()), false)),
    }
}

fn wait(folder: &Folder, mut child: Child) -> Ended {
    // Only for an operator who looks for the process: the lock shows whether it runs.
    let _ = Process::of(child.id()).and_then(|process| folder.write_running(&process));
    let ending = match child.wait() {
        Ok(status) => match status.code() {
            Some(code) => Ending::Exited { code },
            None => Ending::Killed { signal: status.signal().unwrap_or_default() },
        },
        Err(error) => Ending::Lost { why: error.to_string() },
    };
    Ended { ending, last_words: last_words(&folder.stderr_tail()) }
}

#[cfg(test)]
pub(crate) mod tests;
