//! Runs a user-supplied program. Domain: `service`, unless another one is configured.
//!
//! | outcome | reading |
//! |---|---|
//! | exit 0 | Up |
//! | exit 1 | Down(ProgramSaysDown) |
//! | any other code, or ended by a signal | Unknown(Unmapped) |
//! | still running after the timeout: killed with its process group | Unknown(TimedOut) |
//! | more than 64 KiB on either pipe: killed with its process group | Unknown(TooLarge) |
//! | no such program, or no right to run it | Unknown(ToolMissing) |
//! | could not be started | Unknown(LocalFault) |
//!
//! The first line of its output is shown as the detail, so it must not contain a secret. Every probe starts a process,
//! which costs about a hundred times as much as a probe by a socket.

use std::time::Duration;

use understudy_clients::process::{Answer, Call, Exit, run};
use understudy_clients::text::brief;
use understudy_config::ExecProbe;
use understudy_core::Reason;

use crate::ProbeError;
use crate::measurement::Measurement;
use crate::measurement::program::not_run;

/// A program that reports Up or Down needs no more.
const MAX_BYTES: usize = 64 * 1024;

/// A user-supplied program.
pub(crate) struct Exec {
    words: Vec<String>,
}

impl Exec {
    pub(crate) fn new(settings: &ExecProbe) -> Result<Self, ProbeError> {
        if settings.command.is_empty() {
            return Err(ProbeError::Setting { what: "exec.command", why: "it is empty: write a program".into() });
        }
        Ok(Self { words: settings.command.clone() })
    }

    pub(crate) async fn measure(&self, within: Duration) -> Measurement {
        let name = self.words.first().map_or("", String::as_str);
        let env = vec![("LC_ALL".to_owned(), "C".to_owned())];
        match run(Call { env, max_bytes: MAX_BYTES, ..Call::new(name, self.words.clone(), within) }).await {
            Ok(answer) => interpret(&answer),
            Err(error) => Measurement::unknown(not_run(&error), error.to_string()),
        }
    }
}

fn interpret(answer: &Answer) -> Measurement {
    let says = first_line(answer);
    match answer.exit {
        Exit::Code(0) => Measurement { detail: (!says.is_empty()).then(|| brief(&says).into()), ..Measurement::up() },
        Exit::Code(1) => Measurement::down(Reason::ProgramSaysDown, says),
        Exit::Code(code) => Measurement::unknown(Reason::Unmapped, format!("exit {code}: {says}")),
        Exit::Signal(signal) => Measurement::unknown(Reason::Unmapped, format!("ended by signal {signal}")),
    }
}

fn first_line(answer: &Answer) -> String {
    let [stdout, stderr] = [&answer.stdout, &answer.stderr].map(|output| String::from_utf8_lossy(output));
    let mut lines = stdout.lines().chain(stderr.lines());
    lines.find(|line| !line.trim().is_empty()).unwrap_or_default().to_owned()
}

#[cfg(test)]
mod tests {
    use understudy_core::Reading::{Down, Unknown, Up};

    use super::*;
    use crate::testing::PATIENCE;

    #[tokio::test]
    async fn every_way_to_end_has_its_reading() {
        let table = [
            ("exit 0", Up),
            ("echo fine; exit 0", Up),
            ("exit 1", Down(Reason::ProgramSaysDown)),
            ("exit 2", Unknown(Reason::Unmapped)),
            ("exit 255", Unknown(Reason::Unmapped)),
            ("kill -KILL $$", Unknown(Reason::Unmapped)),
            ("cat /dev/zero", Unknown(Reason::TooLarge)),
            ("/nonexistent/program", Unknown(Reason::Unmapped)),
        ];
        for (script, reading) in table {
            assert_eq!(measure(&["/bin/sh", "-c", script], PATIENCE).await.reading, reading, "{script}");
        }
    }

    #[tokio::test]
    async fn a_program_that_is_not_there_or_never_ends_cannot_say_down() {
        let missing = measure(&["/nonexistent/program"], PATIENCE).await;
        let endless =
            measure(&["/bin/sh", "-c", "while :; do wait; sleep 600; done"], Duration::from_millis(100)).await;

        assert_eq!(missing.reading, Unknown(Reason::ToolMissing));
        assert_eq!(endless.reading, Unknown(Reason::TimedOut));
    }

    #[tokio::test]
    async fn its_first_line_is_shown() {
        let down = measure(&["/bin/sh", "-c", "echo; echo pump 3 is off >&2; exit 1"], PATIENCE).await;

        assert_eq!(down.detail.as_deref(), Some("pump 3 is off"));
    }

    #[test]
    fn a_command_of_no_words_is_refused() {
        assert!(Exec::new(&ExecProbe { command: vec![] }).is_err());
    }

    async fn measure(words: &[&str], within: Duration) -> Measurement {
        let command = words.iter().map(|word| (*word).to_owned()).collect();
        Exec::new(&ExecProbe { command }).unwrap().measure(within).await
    }
}
