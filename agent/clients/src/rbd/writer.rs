//! One process that keeps an image open for a whole copy, and has several writes under way. Start reading at [`Writer::send`].
//!
//! It leaves its address on the image, so the next attempt can blocklist it (X11). It is killed when it is dropped. Its input holds
//! back a sender that is faster than the link, which bounds the memory.

use std::collections::VecDeque;
use std::io;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::time::timeout;

use super::objects::{IMPORT_WITHIN, Image};
use super::{Cli, RbdError};
use crate::permit::Permit;
use crate::process::stream::{Input, Stream};
use crate::process::{CallError, Exit};
use crate::rbd_diff::Diff;

/// The writes of one attempt. After an error it must be dropped.
pub struct Writer {
    program: Stream,
    input: Input,
    /// The offset after each diff that is not confirmed yet.
    unconfirmed: VecDeque<u64>,
    /// The offset after the last one that is.
    pub stored_until: Option<u64>,
}

impl Cli<'_> {
    /// Starts the writer of `attempt`, and does not wait for its connection.
    ///
    /// # Errors
    /// [`RbdError`], here and below.
    pub fn writer(&self, image: Image<'_>, attempt: &str, permit: Permit) -> Result<Writer, RbdError> {
        let call = self.writer_call(image, attempt);
        use_permit(permit, &call.name)?;
        let (program, input) = Stream::with_input(&call)?;
        Ok(Writer { program, input, unconfirmed: VecDeque::new(), stored_until: None })
    }
}

impl Writer {
    /// Sends a diff that ends at the offset `until`. The caller must drop the writer when the lease ends.
    pub async fn send(&mut self, diff: Diff, until: u64, permit: Permit) -> Result<(), RbdError> {
        let Self { program, input, unconfirmed, stored_until } = self;
        use_permit(permit, &program.name)?;
        unconfirmed.push_back(until);
        let bytes = diff.finish();
        let confirmations = async {
            while program.stdout.read_u8().await? == b'.' {
                *stored_until = Some(unconfirmed.pop_front().ok_or(io::ErrorKind::InvalidData)?);
            }
            Err(io::ErrorKind::InvalidData.into())
        };
        let sent = tokio::select! {
            biased;
            failed = confirmations => Ok(failed),
            sent = timeout(IMPORT_WITHIN, input.write_all(&bytes)) => sent,
        };
        match sent {
            Ok(Ok(())) => Ok(()),
            Ok(Err(source)) => Err(failure(program, source).await),
            Err(_late) => Err(silence(program)),
        }
    }

    /// Waits until all is stored, and the image is closed.
    pub async fn finish(self) -> Result<(), RbdError> {
        let Self { mut program, input, unconfirmed, .. } = self;
        drop(input);
        let (expected, mut printed) = (vec![b'.'; unconfirmed.len()], Vec::new());
        let mut output = (&mut program.stdout).take(expected.len() as u64 + 1);
        match timeout(IMPORT_WITHIN, output.read_to_end(&mut printed)).await {
            Err(_late) => Err(silence(&program)),
            Ok(Err(source)) => Err(failure(&mut program, source).await),
            Ok(Ok(_)) if printed != expected => {
                Err(failure(&mut program, io::Error::other("it has not confirmed each write")).await)
            }
            Ok(Ok(_)) => match program.ended().await {
                Some(ended) => RbdError::unless_successful(&program.name, Ok(ended)).map(drop),
                None => Err(silence(&program)),
            },
        }
    }
}

fn use_permit(permit: Permit, name: &str) -> Result<(), CallError> {
    let left = permit.time_or("the lease leaves no time for a write");
    left.map(drop).map_err(|expired| CallError::Stopped { name: name.into(), why: expired.0 })
}

fn silence(program: &Stream) -> RbdError {
    CallError::Silent { name: program.name.clone(), within: IMPORT_WITHIN }.into()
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
    use tokio::time::Instant;

    use super::*;

    #[tokio::test]
    async fn a_copy_succeeds_only_if_each_diff_is_confirmed_and_the_program_ends_well() {
        assert!(two_diffs("cat >/dev/null; printf ..").await.is_ok());
        for script in ["cat >/dev/null; printf .", "cat >/dev/null; printf ...", "exit 0"] {
            assert!(two_diffs(script).await.is_err(), "{script}");
        }
        for script in ["exit 108", "cat >/dev/null; printf ..; exit 108"] {
            assert_eq!(two_diffs(script).await.unwrap_err().code(), Some(108), "{script}");
        }
    }

    async fn two_diffs(script: &str) -> Result<(), RbdError> {
        let rbd = ["/bin/sh", "-c", script, "rbd"].map(String::from);
        let (name, info) = (&"rbd/data".into(), &crate::rbd_output::info(br#"{"objects":1,"features":[]}"#).unwrap());
        let permit = || Permit::until(Instant::now() + IMPORT_WITHIN);
        let mut writer = Cli::of_rbd(&rbd, IMPORT_WITHIN).writer(Image { name, info }, "attempt", permit())?;
        for until in [1, 2] {
            writer.send(Diff::default(), until, permit()).await?;
        }
        assert_eq!(writer.stored_until, None, "sent is not stored");
        writer.finish().await
    }
}
