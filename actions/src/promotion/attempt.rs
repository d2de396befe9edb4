//! Runs a promotion at most once, and finds its result after any crash.
//!
//! For each thing to promote, its [`Subject`], in this order:
//!
//! 1. It is completely primary: done, by an earlier attempt or by an operator.
//! 2. An earlier attempt still runs: wait for it without limit.
//! 3. An earlier attempt has run and the subject is not primary: notify an operator. Only a retry that is requested after
//!    that continues.
//! 4. Start its promotion as a separate process ([`promote_supervisor`](crate::promotion::supervisor)) and
//!    wait for it. The state of the storage afterwards counts, not the exit code.
//!
//! Each attempt has its own [`Folder`], `runs/RUN/promote-SUBJECT-NUMBER` in the state directory. If supervisor and promote
//! were both killed without a result, it is unknown whether the promotion had any effect. A subject that is not primary
//! then also needs an operator, whose retry starts a new attempt.
//!
//! Start reading at [`Promote::settle`], [`Promote::prepare`] and [`Ready::send`].

use std::ffi::OsStr;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;
use std::{fs, io};

use tokio::process::{Child, Command};
use tokio::time::{self, Instant};
use understudy_clients::clock::boot_ms;
use understudy_core::note::PROMOTED_ELSEWHERE;
use understudy_core::{Failure, Step};

use crate::context::json_note;
use crate::context::state_file::as_file_name;
use crate::promotion::supervisor::{Ended, Ending, Folder, Process, SUPERVISOR_COMMAND, State};
use crate::{Context, StepError};

/// Between two checks of the folder of a running promotion: the shortest first, then doubled each time. The end of our
/// own supervisor is noticed at once.
const PAUSES: [Duration; 2] = [Duration::from_millis(5), Duration::from_millis(50)];

/// From starting the first supervisor to the last supervisor's own check of the clock.
const TO_BEGIN_MS: u64 = 500;

/// The prefix of each attempt's folder.
const PREFIX: &str = "promote-";

pub(crate) trait Subject: Send + Sync {
    fn name(&self) -> &str;

    /// Program and arguments that promote it.
    fn words(&self) -> Vec<String>;

    fn env(&self) -> Vec<(String, String)> {
        Vec::new()
    }

    /// Whether it is primary now. An error if this is unknown.
    fn is_primary(&self) -> impl Future<Output = Result<bool, StepError>> + Send;

    /// Whether its promotion, which has ended, made it primary.
    fn becomes_primary(&self) -> impl Future<Output = Result<bool, StepError>> + Send {
        self.is_primary()
    }
}

/// The promotion of one subject.
pub(crate) struct Promote<'a, S> {
    pub ctx: &'a Context,
    pub subject: S,
}

/// No promotion starts if its preconditions were checked too long ago: the daemon may have been down for an hour since
/// the core issued the command (S2).
///
/// # Errors
/// [`StepError::NotBegun`], which [`classify_by_progress`] corrects if an attempt has started.
pub(crate) fn in_time(ctx: &Context) -> Result<(), StepError> {
    match ctx.input.start_before_ms {
        Some(limit) if boot_ms() >= limit => Err(StepError::NotBegun("its last recheck is too old".into())),
        _ => Ok(()),
    }
}

/// Refuses while any promotion runs, of any run and subject: an abandoned run may have left one, and it would never end
/// beside a restarted rbd-mirror (S9).
///
/// # Errors
/// [`StepError::Transient`] while one runs: it may end by itself.
pub(crate) fn refuse_if_any_runs(ctx: &Context) -> Result<(), StepError> {
    let find = || -> io::Result<Option<(PathBuf, Option<Process>)>> {
        for run in run_folders(ctx)? {
            for entry in fs::read_dir(run)? {
                let entry = entry?;
                if !entry.file_name().as_encoded_bytes().starts_with(PREFIX.as_bytes()) {
                    continue;
                }
                if let State::Running(process) = Folder::at(entry.path()).state()? {
                    return Ok(Some((entry.path(), process)));
                }
            }
        }
        Ok(None)
    };
    match find() {
        Ok(None) => Ok(()),
        Ok(Some((folder, process))) => Err(StepError::transient(format!(
            "a promote is still running{}, see {}: rbd-mirror must not start before it ends; wait for it or end it, then \
             retry",
            pid_of(process),
            folder.display()
        ))),
        Err(source) => Err(StepError::permanent("failed to find out whether a promotion is running").because(source)),
    }
}

/// The folders of all runs that have started a promotion.
fn run_folders(ctx: &Context) -> io::Result<Vec<PathBuf>> {
    match fs::read_dir(ctx.state.join("runs")) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Vec::new()),
        entries => entries?.map(|entry| Ok(entry?.path())).collect(),
    }
}

fn pid_of(process: Option<Process>) -> String {
    process.map_or_else(String::new, |process| format!(", process {}", process.pid))
}

/// An attempt without a promotion allows the run to be cancelled only if no attempt of the run has started one. Then the
/// core probes the active site again, or an operator first checks what prevents the promotion (S2, S7).
pub(crate) fn classify_by_progress(begun: bool, error: StepError) -> StepError {
    let why = match &error {
        StepError::NotBegun(why) | StepError::Refused(why) => why.clone(),
        error => error.with_causes(),
    };
    match (error.failure(), begun) {
        (Failure::NotBegun | Failure::Refused, true) => StepError::permanent(
            "nothing more was promoted: the checks before the promotion failed or expired; a retry probes the active site first",
        ),
        (_, true) => error,
        (Failure::Permanent | Failure::Damaged | Failure::Refused, false) => StepError::Refused(why),
        (Failure::Transient | Failure::Unknown | Failure::NotBegun, false) => StepError::NotBegun(why),
    }
}

/// A promotion that may start; only its supervisor is missing.
pub(crate) struct Ready<'a, S> {
    promote: &'a Promote<'a, S>,
    folder: Folder,
    start_before_ms: u64,
}

/// The permission that expires first counts for all, because half a pair is worse than none. Supervisors that are started
/// together check the clock within less than [`TO_BEGIN_MS`].
///
/// # Errors
/// [`StepError::NotBegun`] if it has expired: the lease was slow to read.
pub(crate) fn begin_together<S>(ready: &mut [Ready<'_, S>]) -> Result<(), StepError> {
    let Some(first) = ready.iter().map(|ready| ready.start_before_ms).min() else { return Ok(()) };
    if boot_ms() + TO_BEGIN_MS >= first {
        return Err(StepError::NotBegun("the write permission expired before every image had one".into()));
    }
    ready.iter_mut().for_each(|ready| ready.start_before_ms = first);
    Ok(())
}

impl<'a, S: Subject> Ready<'a, S> {
    /// Starts the supervisor.
    pub(crate) fn send(self) -> Result<Started<'a, S>, StepError> {
        let ctx = self.promote.ctx;
        let subject = &self.promote.subject;
        let stderr =
            fs::File::create(self.folder.path().join("keeper.stderr")).map_or_else(|_| Stdio::null(), Stdio::from);
        let supervisor = Command::from(understudy_config::program(&ctx.program))
            .args([OsStr::new(SUPERVISOR_COMMAND), OsStr::new("--dir"), self.folder.path().as_os_str()])
            .args(["--start-before", &self.start_before_ms.to_string(), "--"])
            .args(subject.words())
            .envs(subject.env())
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(stderr)
            .spawn()
            .map_err(|source| {
                StepError::permanent(format!("failed to start {}", ctx.program.display())).because(source)
            })?;
        Ok(Started { promote: self.promote, folder: self.folder, supervisor })
    }
}

/// A promotion whose supervisor was started.
pub(crate) struct Started<'a, S> {
    promote: &'a Promote<'a, S>,
    folder: Folder,
    supervisor: Child,
}

impl<S: Subject> Started<'_, S> {
    /// Waits for its end, without limit.
    pub(crate) async fn finish(self) -> Result<String, StepError> {
        self.promote.attend(&self.folder, Some(self.supervisor)).await
    }
}

impl<'a, S: Subject> Promote<'a, S> {
    /// Waits for earlier attempts and checks their results. `Some`: the subject is primary. `None`: a promotion may
    /// start, if nothing else prevents it.
    pub(crate) async fn settle(&self) -> Result<Option<String>, StepError> {
        for folder in self.folders()? {
            if let Some(done) = self.settle_one(&folder).await? {
                return Ok(Some(done));
            }
        }
        if self.subject.is_primary().await? {
            return Ok(Some(format!("{} is primary", self.name())));
        }
        if self.elsewhere()? == Some(self.ctx.input.attempt) {
            return Err(StepError::permanent(format!(
                "{} is not primary, and the previous leader may have started its promotion: make sure that none runs on that machine, \
                 and check `rbd snap ls --all` before `retry`",
                self.name()
            )));
        }
        self.is_alone()?;
        Ok(None)
    }

    /// The attempt that was under way at another replica when this one was elected.
    fn elsewhere(&self) -> Result<Option<u32>, StepError> {
        self.ctx.noted_by(Step::Promote, PROMOTED_ELSEWHERE)
    }

    /// Waits until no attempt of this run is running and none can still start, whatever their results are.
    pub(crate) async fn wait_for_attempts(&self) -> Result<(), StepError> {
        for folder in self.folders()? {
            match self.state(&folder)? {
                State::Untouched if self.close(&folder)? => {}
                State::Untouched | State::Running(_) => drop(self.wait(&folder, None).await?),
                State::Closed | State::Ended(_) | State::Died(_) => {}
            }
        }
        self.is_alone()
    }

    /// No promotion of this subject from another run may still run: an abandoned run leaves its promotion behind, and two
    /// at once were never tested (S10).
    fn is_alone(&self) -> Result<(), StepError> {
        for run in run_folders(self.ctx).map_err(|source| self.unreadable(&self.ctx.state, source))? {
            for folder in self.folders_of(&run)? {
                let State::Running(process) = self.state(&folder)? else { continue };
                let pid = pid_of(process);
                let at = folder.path().display();
                return Err(StepError::permanent(format!(
                    "a promote of {} still runs{pid}, see {at}; it is not killed, and no second one is started",
                    self.name()
                )));
            }
        }
        Ok(())
    }

    /// Whether any attempt of this run may have started a promotion of this subject. Only then the run cannot be
    /// cancelled any more. This also closes the folder for a supervisor that has not started yet.
    pub(crate) fn may_have_begun(&self) -> Result<bool, StepError> {
        for folder in self.folders()? {
            match self.state(&folder)? {
                State::Untouched if !self.close(&folder)? => return Ok(true),
                State::Untouched | State::Closed | State::Ended(Ended { ending: Ending::NotRun { .. }, .. }) => {}
                State::Running(_) | State::Ended(_) | State::Died(_) => return Ok(true),
            }
        }
        Ok(self.elsewhere()?.is_some())
    }

    async fn settle_one(&self, folder: &Folder) -> Result<Option<String>, StepError> {
        match self.state(folder)? {
            // Its supervisor may still start: close the folder before another supervisor is started.
            State::Untouched if self.close(folder)? => Ok(None),
            State::Closed | State::Ended(Ended { ending: Ending::NotRun { .. }, .. }) => Ok(None),
            State::Untouched | State::Running(_) => self.attend(folder, None).await.map(Some),
            State::Ended(_) | State::Died(_) if self.is_spent(folder)? => Ok(None),
            State::Ended(_) | State::Died(_) => self.attend(folder, None).await.map(Some),
        }
    }

    /// Whether an operator was notified of the end of that attempt before requesting the current one.
    fn is_spent(&self, folder: &Folder) -> Result<bool, StepError> {
        let evaluated = folder.evaluated().map_err(|source| self.unreadable(folder.path(), source))?;
        Ok(evaluated.is_some_and(|attempt| attempt < self.ctx.input.attempt))
    }

    /// Prepares the start of a supervisor; this does not start a promotion.
    pub(crate) async fn prepare(&'a self) -> Result<Ready<'a, S>, StepError> {
        let folder = self.folder(self.folders()?.len() + 1);
        folder.create().map_err(|source| {
            StepError::transient(format!("failed to make {}", folder.path().display())).because(source)
        })?;
        let left = self.ctx.gate.permit().await?.to_begin();
        let permit_ends = boot_ms() + u64::try_from(left.as_millis()).unwrap_or(u64::MAX / 2);
        // However long the daemon or the supervisor is delayed from now on, the promotion must not start after the
        // lease or its preconditions have expired (S1, S2).
        let start_before_ms = self.ctx.input.start_before_ms.unwrap_or(u64::MAX).min(permit_ends);
        Ok(Ready { promote: self, folder, start_before_ms })
    }

    /// Waits for the end of an attempt, without limit, and checks the state of the storage.
    async fn attend(&self, folder: &Folder, supervisor: Option<Child>) -> Result<String, StepError> {
        let how = self.wait(folder, supervisor).await?;
        if let Some(Ended { ending: Ending::NotRun { again, .. }, .. }) = &how {
            let what = format!("the promote of {} {}", self.name(), text(how.as_ref()));
            return Err(if *again { StepError::transient(what) } else { StepError::permanent(what) });
        }
        let why = match self.subject.becomes_primary().await {
            Ok(true) => return Ok(format!("{} is primary: its promote {}", self.name(), text(how.as_ref()))),
            Ok(false) => "it is not primary".into(),
            Err(error) => error.with_causes(),
        };
        // From now on only an operator continues. This is on disk before the notification.
        folder.mark_evaluated(self.ctx.input.attempt).map_err(|source| self.unreadable(folder.path(), source))?;
        Err(StepError::permanent(format!("the promote of {} {}: {why}", self.name(), text(how.as_ref()))))
    }

    /// The result of the attempt; `None` if it left none.
    async fn wait(&self, folder: &Folder, mut supervisor: Option<Child>) -> Result<Option<Ended>, StepError> {
        let began = Instant::now();
        let mut noted = false;
        let [mut pause, longest] = PAUSES;
        loop {
            // Checked before the folder, so that the supervisor's last write is seen.
            let supervisor_left = supervisor.as_mut().map(|supervisor| supervisor.try_wait().ok().flatten());
            match self.state(folder)? {
                State::Ended(ended) => return Ok(Some(ended)),
                State::Died(_) => return Ok(None),
                State::Running(Some(process)) if !noted => {
                    noted = true;
                    let note = serde_json::json!({ "folder": folder.path(), "process": process });
                    // The folder has the same information, synced. The promotion runs, and is waited for even if this can
                    // not be journaled.
                    if let Err(error) = self.ctx.note(json_note("").with_key(self.name()), &note).await {
                        tracing::warn!(subject = self.name(), %error, "the running promote could not be journaled");
                    }
                }
                State::Running(_) => {}
                State::Closed => return Err(StepError::transient(self.kept_out(folder))),
                State::Untouched => {
                    if let Some(Some(status)) = supervisor_left {
                        return Err(StepError::permanent(format!("{} ({status})", self.kept_out(folder))));
                    }
                }
            }
            self.ctx.gate.progress(format!("promoting {} for {} s", self.name(), began.elapsed().as_secs()));
            match &mut supervisor {
                Some(supervisor) if supervisor_left == Some(None) => {
                    drop(time::timeout(pause, supervisor.wait()).await)
                }
                _ => time::sleep(pause).await,
            }
            pause = longest.min(2 * pause);
        }
    }

    fn kept_out(&self, folder: &Folder) -> String {
        let stderr = fs::read(folder.path().join("keeper.stderr")).unwrap_or_default();
        format!("the promote of {} was not started: {}", self.name(), understudy_clients::process::last_words(&stderr))
    }

    fn name(&self) -> &str {
        self.subject.name()
    }

    /// The folders of all attempts so far, the oldest first.
    fn folders(&self) -> Result<Vec<Folder>, StepError> {
        self.folders_of(&self.run_folder())
    }

    /// The same for the run whose promotes are in `run`.
    fn folders_of(&self, run: &Path) -> Result<Vec<Folder>, StepError> {
        let mut folders = Vec::new();
        while folders.len() < usize::from(u16::MAX) {
            let folder = self.folder_of(run, folders.len() + 1);
            match folder.path().try_exists() {
                Ok(true) => folders.push(folder),
                Ok(false) => break,
                Err(source) => return Err(self.unreadable(folder.path(), source)),
            }
        }
        Ok(folders)
    }

    pub(crate) fn folder(&self, number: usize) -> Folder {
        self.folder_of(&self.run_folder(), number)
    }

    fn folder_of(&self, run: &Path, number: usize) -> Folder {
        Folder::at(run.join(format!("{PREFIX}{}-{number}", as_file_name(self.name()))))
    }

    fn run_folder(&self) -> PathBuf {
        self.ctx.state.join("runs").join(as_file_name(self.ctx.input.run.as_str()))
    }

    fn state(&self, folder: &Folder) -> Result<State, StepError> {
        folder.state().map_err(|source| self.unreadable(folder.path(), source))
    }

    fn close(&self, folder: &Folder) -> Result<bool, StepError> {
        folder.close().map_err(|source| self.unreadable(folder.path(), source))
    }

    /// Whether a promotion runs must never be guessed.
    fn unreadable(&self, folder: &Path, source: io::Error) -> StepError {
        let what =
            format!("failed to read {}, which shows whether a promote of {} runs", folder.display(), self.name());
        StepError::permanent(what).because(source)
    }
}

fn text(ended: Option<&Ended>) -> String {
    ended.map_or_else(|| "ended together with its supervisor, and its result is unknown".into(), Ended::to_string)
}
