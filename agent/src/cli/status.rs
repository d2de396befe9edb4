//! `status` and `why`.

use std::io::IsTerminal;
use std::path::Path;
use std::time::Duration;

use understudy_core::{AlertKind, Gate, PairView, Role, Verdict, View};
use understudy_words::text::{no_such_pair, say, say_anew};

use super::client;
use super::outcome::{Exit, Failure, Outcome, print};
use super::text::{status_text, why_text};
use crate::http::bodies::Status;

/// Time between two updates of `--watch`.
const LOOK: Duration = Duration::from_millis(500);

/// `status`.
pub async fn status(socket: &Path, pair: Option<&str>, json: bool, exit_code: bool) -> Outcome {
    let status = look(socket, pair).await?;
    print(json, &status, status_text)?;
    let is_well = all_is_well(&status.view) && status.undelivered.is_empty();
    Ok(if exit_code && !is_well { Exit::NotWell } else { Exit::Done })
}

/// `status --watch`.
pub async fn watch(socket: &Path, pair: Option<&str>) -> Outcome {
    let terminal = std::io::stdout().is_terminal();
    loop {
        // A restart of the daemon does not end the display.
        let text = match look(socket, pair).await {
            Ok(status) => status_text(&status),
            Err(Failure { exit: Exit::Unreachable, error }) => format!("{error:#}\n"),
            Err(failure) => return Err(failure),
        };
        if terminal {
            say_anew(&text);
        } else {
            say(&format!("{text}\n"));
        }
        tokio::time::sleep(LOOK).await;
    }
}

async fn look(socket: &Path, pair: Option<&str>) -> Result<Status, Failure> {
    let mut status = client::status(socket).await?;
    let Some(wanted) = pair else { return Ok(status) };
    let pairs = &mut status.view.pairs;
    if pairs.iter().all(|pair| pair.name != wanted) {
        return Err(Failure::usage(no_such_pair(wanted, pairs.iter().map(|pair| pair.name.as_str()))));
    }
    pairs.retain(|pair| pair.name == wanted);
    Ok(status)
}

/// `why`.
pub async fn why(socket: &Path, pair: &str, json: bool) -> Outcome {
    print(json, &look(socket, Some(pair)).await?.view.pairs[0], why_text)
}

/// Whether there is nothing to do for an operator.
fn all_is_well(view: &View) -> bool {
    view.doubt.is_none() && view.pairs.iter().all(is_well)
}

fn is_well(pair: &PairView) -> bool {
    let open = pair.run.as_ref().filter(|run| !run.has_ended());
    let stuck = open.is_some_and(|run| run.stuck().next().is_some());
    let half_way = open.is_none() && matches!(pair.role, Role::Moving { .. });
    let ready = pair.broken.is_empty() && pair.gates.iter().all(|gate| gate.gate != Gate::Readiness || gate.open);
    let standing_by = pair.role == Role::AtRemote;
    let calm = pair.verdict == Verdict::Up && pair.request.is_none() && pair.copies_in_doubt.is_empty();
    let serves = pair.alerts.iter().all(|alert| alert.kind != AlertKind::Outage);
    calm && serves && !stuck && !half_way && (ready || !standing_by)
}

#[cfg(test)]
mod tests {
    use understudy_core::{GateState, StepStatus};

    use super::*;
    use crate::samples::{request, run, view};

    #[test]
    fn all_is_well_only_if_nobody_has_to_look() {
        let mut well = view();
        well.pairs[0].verdict = Verdict::Up;
        assert!(all_is_well(&well));

        let not_well: [fn(&mut View); 8] = [
            |view| view.pairs[0].broken = vec!["lease: it can not be written".into()],
            |view| {
                let gate = GateState { gate: Gate::Readiness, open: false, value: "a file is missing".into() };
                view.pairs[0].gates = vec![gate];
            },
            |view| view.doubt = Some("own-api is Down".into()),
            |view| view.pairs[0].verdict = Verdict::Suspect,
            |view| view.pairs[0].request = Some(request()),
            |view| view.pairs[0].copies_in_doubt = vec!["rbd/data".into()],
            |view| view.pairs[0].role = Role::Moving { run: run().id },
            |view| {
                let mut run = run();
                run.steps[0].status = StepStatus::Stuck { since: view.now, attempt: 1, message: "no".into() };
                view.pairs[0].run = Some(run);
            },
        ];
        for (n, change) in not_well.iter().enumerate() {
            let mut view = well.clone();
            change(&mut view);
            assert!(!all_is_well(&view), "case {n}");
        }
    }
}
