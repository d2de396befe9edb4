//! Reads the output of a program while it runs, for output that does not fit into memory. Start reading at [`Stream::start`].

use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, BufReader};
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

    /// The same for a program whose input is written while it runs. That of `call` is not sent.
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
        let mut stream = Self::start(&Call { stdin: vec![0], ..call.clone() })?;
        let input = if let Program::Real(_, child) = &mut stream.program { child.stdin.take() } else { None };
        let input = input.ok_or_else(|| CallError::Lost { name, source: std::io::Error::other("its pipe is gone") })?;
        Ok((stream, Box::new(input)))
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
