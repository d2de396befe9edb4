//! Reads the output of a program while it runs, for output that does not fit into memory. Start reading at [`Stream::start`].

use tokio::io::{AsyncReadExt, BufReader};
use tokio::process::{Child, ChildStdout};
use tokio::time::timeout;

use super::{Answer, Call, CallError, Exit, Group, LINGER, spawn};

/// At most this many bytes of standard error are read.
const STDERR_BYTES: u64 = 64 * 1024;

/// A running program. It is killed when this is dropped.
pub struct Stream {
    pub name: String,
    pub stdout: BufReader<ChildStdout>,
    // Dropped before the child, whose process id must not be reused yet.
    group: Group,
    child: Child,
}

impl Stream {
    /// Starts `call`. Its limits do not apply: the reader sets its own.
    ///
    /// # Errors
    /// [`CallError`] if it could not be started.
    pub fn start(call: &Call) -> Result<Self, CallError> {
        let mut child = spawn(call)?;
        let (name, group) = (call.name.clone(), Group::led_by(&child));
        match child.stdout.take() {
            Some(stdout) => Ok(Self { name, stdout: BufReader::new(stdout), group, child }),
            None => Err(CallError::Lost { name, source: std::io::Error::other("its pipe is gone") }),
        }
    }

    /// The exit status, to be read after the end of the output. `None` if the program is still running.
    pub async fn ended(&mut self) -> Option<Answer> {
        let mut stderr = Vec::new();
        let mut pipe = self.child.stderr.take()?.take(STDERR_BYTES);
        timeout(4 * LINGER, pipe.read_to_end(&mut stderr)).await.ok()?.ok()?;
        let status = timeout(4 * LINGER, self.child.wait()).await.ok()?.ok()?;
        self.group.let_live();
        Some(Answer { exit: Exit::of(status), stdout: Vec::new(), stderr })
    }
}
