//! Reads the output of a program while it runs, for output that does not fit into memory. Start reading at [`Stream::with_input`].

use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, BufReader};
use tokio::process::Child;
use tokio::task::JoinSet;
use tokio::time::timeout;

use super::{Answer, Call, CallError, Exit, Group, LINGER, spawn};
use crate::simulation::machine;

/// At most this many bytes of standard error are read.
const STDERR_BYTES: u64 = 64 * 1024;

/// The input of a program, which ends when this is dropped.
pub type Input = Box<dyn AsyncWrite + Send + Sync + Unpin>;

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
    /// Starts `call`, whose input is written while it runs. The input and the limits of `call` do not apply.
    ///
    /// # Errors
    /// [`CallError`] if it could not be started.
    pub fn with_input(call: &Call) -> Result<(Self, Input), CallError> {
        let name = call.name.clone();
        if let Some(machine) = machine() {
            let [(input, stdin), (stdout, output)] = [(); 2].map(|()| tokio::io::duplex(1 << 20));
            let running = machine.run_with_pipes(&call.words, stdin, output);
            let program = Program::Simulated(JoinSet::from_iter([async move { Answer::from(running.await) }]));
            return Ok((Self { name, stdout: BufReader::new(Box::new(stdout)), program }, Box::new(input)));
        }
        // Only a call with an input gets a pipe.
        let mut child = spawn(&Call { stdin: vec![0], ..call.clone() })?;
        let group = Group::led_by(&child);
        let Some((input, stdout)) = child.stdin.take().zip(child.stdout.take()) else {
            return Err(CallError::Lost { name, source: std::io::Error::other("its pipe is gone") });
        };
        let program = Program::Real(group, child);
        Ok((Self { name, stdout: BufReader::new(Box::new(stdout)), program }, Box::new(input)))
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
