//! The writing session: one process for an attempt or a repair, with several writes under way. Start reading at [`Writer::begin`].
//!
//! While it has the image open, the image has its address, so the next attempt can blocklist it (X11). It is killed when it is dropped,
//! which the caller must do when the lease ends. Its input holds back a sender that is faster than the link, which bounds the memory.

use std::collections::VecDeque;
use std::io;
use std::time::Duration;

use serde::Deserialize;
use serde_json::json;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt};
use tokio::time::{Instant, timeout};

use super::access::Access;
use super::objects::{Image, Pace};
use super::request::{Op, Target};
use super::{Cli, RbdError, answer};
use crate::permit::Permit;
use crate::process::stream::{Input, Stream};
use crate::process::{CallError, Exit};
use crate::rbd_diff::Diff;
use crate::rbd_output::parse;

/// For one diff.
pub(super) const IMPORT_WITHIN: Duration = Duration::from_secs(600);
/// A load balancer may cut an idle `kubectl exec`. So a process that has the image closed is replaced after this time.
const MAX_IDLE: Duration = Duration::from_secs(20);
const MAX_ANSWER: u64 = 4096;

/// The writes to one image. After an error it must be dropped.
pub struct Writer<'a> {
    cli: Cli<'a>,
    target: Target,
    has_input: bool,
    process: Option<(Answers, Input)>,
    /// While the image is closed.
    idle_since: Option<Instant>,
}

struct Answers {
    program: Stream,
    /// For each request that is not answered yet, the offset after its diff.
    waiting: VecDeque<Option<u64>>,
    /// The same of the last one that is.
    stored_until: Option<u64>,
    /// What is read of the next answer.
    line: Vec<u8>,
}

/// How far [`Writer::rewrite`] has come.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
pub struct Rewritten {
    /// The offset before which all is done.
    pub until: u64,
    /// The bytes that were written. Zeros are left out.
    pub written: u64,
}

impl<'a> Cli<'a> {
    /// Its first request starts the process.
    pub fn writer(&self, image: Image<'_>, access: &Access) -> Writer<'a> {
        let target = Target { attempt: Some(uuid::Uuid::new_v4().to_string()), ..image.into() };
        Writer { cli: self.patient(), target, has_input: *access == Access::Sessions, process: None, idle_since: None }
    }

    /// Whether `rados` shows that an attempt was ever begun on the image.
    pub async fn has_attempt(&self, image: Image<'_>) -> bool {
        let header = format!("rbd_header.{}", image.info.id);
        answer(self.rados_call(image.name, &["getxattr", &header, "understudy.attempt"])).await.is_ok()
    }
}

impl Writer<'_> {
    /// Makes this the only writer whose writes can land, whichever machine runs the others.
    ///
    /// # Errors
    /// [`RbdError`], here and below.
    pub async fn begin(&mut self, permit: Permit) -> Result<(), RbdError> {
        self.submit(Op::Begin, None, Some(permit)).await?;
        self.until_idle(self.cli.within).await.map(drop)
    }

    /// Must precede [`Self::send`]. It does not wait for the answer.
    pub async fn open(&mut self, permit: Permit) -> Result<(), RbdError> {
        self.submit(Op::OpenImage, None, Some(permit)).await
    }

    /// Sends a diff that ends at the offset `until`. Returns the end of the last one that is stored.
    pub async fn send(&mut self, diff: Diff, until: u64, permit: Permit) -> Result<Option<u64>, RbdError> {
        self.submit(Op::Write, Some((diff, until)), Some(permit)).await?;
        Ok(self.process.as_ref().and_then(|(answers, _)| answers.stored_until))
    }

    /// It is done when [`Self::close`] returns.
    pub async fn remove_metadata(&mut self, key: &str, permit: Permit) -> Result<(), RbdError> {
        self.submit(Op::RemoveMetadata { key: key.into() }, None, Some(permit)).await
    }

    /// It is done when [`Self::close`] returns.
    pub async fn take_snapshot(&mut self, name: &str, permit: Permit) -> Result<(), RbdError> {
        self.submit(Op::TakeSnapshot { name: name.into() }, None, Some(permit)).await
    }

    /// Waits until all is stored, and the image is closed.
    pub async fn close(&mut self) -> Result<(), RbdError> {
        if self.process.is_none() || self.idle_since.is_some() {
            return Ok(());
        }
        self.submit(Op::CloseImage, None, None).await?;
        self.until_idle(self.cli.within).await.map(drop)
    }

    /// Writes the first of the byte `ranges` again, each piece only if it still has the bytes that were read. Safe to repeat.
    pub async fn rewrite(
        &mut self,
        ranges: Vec<(u64, u64)>,
        pace: Pace,
        permit: Permit,
    ) -> Result<Rewritten, RbdError> {
        self.submit(Op::Rewrite { ranges, pace }, None, Some(permit)).await?;
        Ok(parse("python3", &self.until_idle(self.cli.within + Duration::from_secs(pace.seconds)).await?)?)
    }

    async fn submit(&mut self, op: Op, diff: Option<(Diff, u64)>, permit: Option<Permit>) -> Result<(), RbdError> {
        permit.map(|permit| use_permit(permit, "python3")).transpose()?;
        if self.idle_since.take().is_some_and(|since| !self.has_input || since.elapsed() > MAX_IDLE) {
            self.process = None;
        }
        let request = op.of(self.target.clone());
        let ((answers, input), line) = match &mut self.process {
            Some(process) => (process, format!("{}\n", json!(request))),
            none => {
                let (program, input) = Stream::with_input(&self.cli.helper_call(&request))?;
                let answers = Answers { program, waiting: VecDeque::new(), stored_until: None, line: Vec::new() };
                (none.insert((answers, input)), String::new())
            }
        };
        let (bytes, until) = diff.map(|(diff, until)| (diff.finish(), Some(until))).unwrap_or_default();
        let send = async {
            input.write_all(line.as_bytes()).await?;
            input.write_all(&bytes).await
        };
        let earlier = async {
            while !answers.waiting.is_empty() {
                answers.next().await?;
            }
            Ok(())
        };
        let sent = tokio::select! {
            biased;
            Err(failed) = earlier => Ok(Err(failed)),
            sent = timeout(IMPORT_WITHIN, send) => sent,
        };
        answers.waiting.push_back(until);
        match sent {
            Ok(Ok(())) => Ok(()),
            Ok(Err(source)) => Err(failure(&mut answers.program, source).await),
            Err(_late) => Err(silence(&answers.program, IMPORT_WITHIN)),
        }
    }

    /// Returns the last answer. Its request must leave the image closed.
    async fn until_idle(&mut self, within: Duration) -> Result<Vec<u8>, RbdError> {
        let mut last = Vec::new();
        while let Some((answers, _)) = self.process.as_mut().filter(|(answers, _)| !answers.waiting.is_empty()) {
            let within = if answers.waiting.iter().any(Option::is_some) { IMPORT_WITHIN } else { within };
            last = match timeout(within, answers.next()).await {
                Ok(Ok(answer)) => answer,
                Ok(Err(source)) => return Err(failure(&mut answers.program, source).await),
                Err(_late) => return Err(silence(&answers.program, within)),
            };
        }
        self.idle_since = Some(Instant::now());
        Ok(last)
    }
}

impl Answers {
    /// Safe to cancel.
    async fn next(&mut self) -> io::Result<Vec<u8>> {
        (&mut self.program.stdout).take(MAX_ANSWER).read_until(b'\n', &mut self.line).await?;
        if !self.line.ends_with(b"\n") || serde_json::from_slice::<serde::de::IgnoredAny>(&self.line).is_err() {
            return Err(io::Error::other("it has not confirmed each request"));
        }
        self.stored_until = self.waiting.pop_front().flatten();
        tracing::trace!(waiting = self.waiting.len(), "{} has answered", self.program.name);
        Ok(std::mem::take(&mut self.line))
    }
}

fn use_permit(permit: Permit, name: &str) -> Result<(), CallError> {
    let left = permit.time_or("the lease leaves no time for a write");
    left.map(drop).map_err(|expired| CallError::Stopped { name: name.into(), why: expired.0 })
}

fn silence(program: &Stream, within: Duration) -> RbdError {
    CallError::Silent { name: program.name.clone(), within }.into()
}

/// Why the output of `program` has ended early: its own message, if it has failed.
pub(super) async fn failure(program: &mut Stream, source: io::Error) -> RbdError {
    let name = program.name.clone();
    match program.ended().await {
        Some(ended) if ended.exit != Exit::SUCCESS => RbdError::of(name, &ended),
        _ => CallError::Lost { name, source }.into(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_copy_succeeds_only_if_each_request_is_confirmed() {
        assert!(two_diffs("yes null | head -4").await.is_ok());
        for script in ["yes null | head -3", "yes | head -4", "exit 0"] {
            assert!(two_diffs(script).await.is_err(), "{script}");
        }
        assert_eq!(two_diffs("yes null | head -3; exit 108").await.unwrap_err().code(), Some(108));
    }

    #[tokio::test]
    async fn a_repair_keeps_its_process_if_that_has_an_input() {
        let answer = r#"echo "{\"until\":$$,\"written\":0}""#;
        let rbd = behind(&format!("{answer}; read -r _; {answer}"));
        for access in [Access::Sessions, Access::SingleCalls] {
            let (mut writer, pace) = (writer(&rbd, &access), Pace { seconds: 1, bytes_per_second: 1 });

            let first = writer.rewrite(Vec::new(), pace, permit()).await.unwrap();
            let second = writer.rewrite(Vec::new(), pace, permit()).await.unwrap();

            assert_eq!(first == second, access == Access::Sessions);
        }
    }

    async fn two_diffs(script: &str) -> Result<(), RbdError> {
        let rbd = behind(&format!("grep -q close_image; {script}"));
        let mut writer = writer(&rbd, &Access::Sessions);
        writer.open(permit()).await?;
        for until in [1, 2] {
            assert_eq!(writer.send(Diff::default(), until, permit()).await?, None, "sent is not stored");
        }
        writer.close().await
    }

    fn behind(script: &str) -> [String; 4] {
        ["/bin/sh", "-c", script, "rbd"].map(String::from)
    }

    fn writer<'a>(rbd: &'a [String], access: &Access) -> Writer<'a> {
        let (name, info) = (&"rbd/data".into(), &crate::rbd_output::info(br#"{"objects":1,"features":[]}"#).unwrap());
        Cli::of_rbd(rbd, IMPORT_WITHIN).writer(Image { name, info }, access)
    }

    fn permit() -> Permit {
        Permit::until(Instant::now() + IMPORT_WITHIN)
    }
}
