//! Reads the output of a program while it runs, for output that does not fit into memory. Start reading at [`Stream::start`].

use tokio::io::{AsyncRead, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::process::{Child, ChildStdin};
use tokio::task::JoinSet;
use tokio::time::timeout;

use super::{Answer, Call, CallError, Exit, Group, LINGER, spawn};
use crate::simulation::machine;

/// At most this many bytes of standard error are read.
const STDERR_BYTES: u64 = 64 * 1024;

/// A running program. It is killed when this is dropped.
pub struct Stream {
    pub name: String,
    pub stdout: BufReader<Box<dyn AsyncRead + Send + Sync + Unpin>>,
    program: Program,
}

enum Program {
    /// The group is dropped before the child, whose process id must not be reused yet.
    Real(Group, Child),
    Simulated(JoinSet<Answer>),
}

impl Stream {
    /// Starts `call`. Its limits do not apply: the reader sets its own.
    ///
    /// # Errors
    /// [`CallError`] if it could not be started.
    pub fn start(call: &Call) -> Result<Self, CallError> {
        let name = call.name.clone();
        if let Some(machine) = machine() {
            let ((stdout, mut pipe), running) = (tokio::io::duplex(1 << 20), machine.run(&call.words, &call.stdin));
            let task = JoinSet::from_iter([async move {
                let answer = Answer::from(running.await);
                // The reader may stop early.
                drop(pipe.write_all(&answer.stdout).await);
                answer
            }]);
            return Ok(Self { name, stdout: BufReader::new(Box::new(stdout)), program: Program::Simulated(task) });
        }
        let mut child = spawn(call)?;
        let group = Group::led_by(&child);
        match child.stdout.take() {
            Some(stdout) => {
                Ok(Self { name, stdout: BufReader::new(Box::new(stdout)), program: Program::Real(group, child) })
            }
            None => Err(CallError::Lost { name, source: std::io::Error::other("its pipe is gone") }),
        }
    }

    /// The pipe to its input, if the call has any. Nothing was written to it.
    pub fn stdin(&mut self) -> Option<ChildStdin> {
        match &mut self.program {
            Program::Real(_, child) => child.stdin.take(),
            Program::Simulated(_) => None,
        }
    }

    /// The exit status, to be read after the end of the output. `None` if the program is still running.
    pub async fn ended(&mut self) -> Option<Answer> {
        let (group, child) = match &mut self.program {
            Program::Real(group, child) => (group, child),
            Program::Simulated(task) => return timeout(4 * LINGER, task.join_next()).await.ok()??.ok(),
        };
        let mut stderr = Vec::new();
        let mut pipe = child.stderr.take()?.take(STDERR_BYTES);
        timeout(4 * LINGER, pipe.read_to_end(&mut stderr)).await.ok()?.ok()?;
        let status = timeout(4 * LINGER, child.wait()).await.ok()?.ok()?;
        group.let_live();
        Some(Answer { exit: Exit::of(status), stdout: Vec::new(), stderr })
    }
}
