//! Converts parsed arguments into the core's [`OperatorCommand`].

use clap::Parser as _;
use understudy_core::{OperatorCommand, PairName};

use super::arguments::{Accept, Arguments, Change as Typed, Command};

/// The meaning of a command: the pair, and the command. Without a pair it is for each that it concerns.
pub fn meant(typed: Typed) -> Result<(Option<String>, OperatorCommand), String> {
    let (pair, command) = match typed {
        Typed::Approve { request, accept, reason, .. } => {
            let Accept { accept_unfenced, accept_loss: accept_loss_ms } = accept;
            let pair = pair_in(&request, "request")?;
            (pair, OperatorCommand::Approve { request: request.into(), accept_unfenced, accept_loss_ms, reason })
        }
        Typed::Deny { request, reason } => {
            (pair_in(&request, "request")?, OperatorCommand::Deny { request: request.into(), reason })
        }
        Typed::Failover { pair, force, reason, accept, .. } => {
            let Accept { accept_unfenced, accept_loss: accept_loss_ms } = accept;
            (pair, OperatorCommand::Failover { force, reason, accept_unfenced, accept_loss_ms })
        }
        Typed::Drill(planned) => (planned.pair, OperatorCommand::Drill { reason: planned.reason }),
        Typed::Inspect { planned, snapshot, for_ms } => {
            (planned.pair, OperatorCommand::Inspect { reason: planned.reason, snapshot, for_ms })
        }
        Typed::Return { planned, .. } => (planned.pair, OperatorCommand::Return { reason: planned.reason }),
        Typed::Stay(planned) => (planned.pair, OperatorCommand::Stay { reason: planned.reason }),
        Typed::Switchover { planned, cancel: true, .. } => {
            (planned.pair, OperatorCommand::CancelSwitchover { reason: planned.reason })
        }
        Typed::Switchover { planned, at_wall_ms, promote, cancel: false } => {
            (planned.pair, OperatorCommand::Switchover { reason: planned.reason, at_wall_ms, promote })
        }
        Typed::Reprotect { planned, set_aside } => {
            (planned.pair, OperatorCommand::Reprotect { reason: planned.reason, set_aside: set_aside.map(Into::into) })
        }
        Typed::Retry { run, step, .. } => (pair_in(&run, "run")?, OperatorCommand::Retry { run: run.into(), step }),
        Typed::Skip { run, step, reason, .. } => {
            (pair_in(&run, "run")?, OperatorCommand::Skip { run: run.into(), step, reason })
        }
        Typed::Abandon { run, reason } => (pair_in(&run, "run")?, OperatorCommand::Abandon { run: run.into(), reason }),
        Typed::Declare { pair, site, reason, .. } => {
            (pair, OperatorCommand::Declare { site: site.ok_or("name the site that is active")?, reason })
        }
        Typed::Unblock { pair } => (pair, OperatorCommand::Unblock),
        Typed::Repair { pair, reason, dry_run, .. } => (pair, OperatorCommand::Repair { reason, dry_run }),
        Typed::TrustCopy { pair, image, reason } => (pair, OperatorCommand::TrustCopy { image: image.into(), reason }),
        Typed::Pause { pair, for_ms, reason } => return Ok((pair, OperatorCommand::Pause { for_ms, reason })),
        Typed::Resume { pair } => return Ok((pair, OperatorCommand::Resume)),
        Typed::Silence { pair, for_ms, reason, .. } => {
            return Ok((
                pair,
                for_ms.map_or(OperatorCommand::EndSilence, |for_ms| OperatorCommand::Silence { for_ms, reason }),
            ));
        }
    };
    Ok((Some(pair), command))
}

/// The pair in the name of a run or an approval request.
fn pair_in(name: &str, of: &str) -> Result<String, String> {
    let wrong = || format!("{name:?} is not the name of a {of}: write PAIR-NUMBER, as `understudy status` shows it");
    understudy_core::RequestId::from(name).parts().map(|(pair, _)| pair.to_owned()).ok_or_else(wrong)
}

/// The commands of a command line without its first word `understudy`; `pairs` are all pairs.
///
/// # Errors
/// What is wrong with the line.
pub fn parse_commands(line: &str, pairs: &[PairName]) -> Result<Vec<(PairName, OperatorCommand)>, String> {
    let words = split(line)?;
    let parsed = Arguments::try_parse_from(std::iter::once("understudy".to_owned()).chain(words));
    let Command::Change(change) = parsed.map_err(|error| first_line(&error.to_string()))?.command else {
        return Err(format!(
            "{line:?} is not an operator command: write approve, deny, failover, drill, return, switchover, stay, reprotect, declare, retry, skip, abandon, unblock, repair, trust-copy, pause, resume or silence"
        ));
    };
    match meant(change)? {
        (Some(pair), command) => Ok(vec![(pair.into(), command)]),
        (None, command) => Ok(pairs.iter().map(|pair| (pair.clone(), command.clone())).collect()),
    }
}

fn first_line(text: &str) -> String {
    text.lines().next().unwrap_or_default().trim_start_matches("error: ").to_owned()
}

/// Splits a line like a shell: at spaces, except within quotes.
fn split(line: &str) -> Result<Vec<String>, String> {
    let mut words = Vec::new();
    let mut word: Option<String> = None;
    let mut quote = None;
    for c in line.chars() {
        match (quote, c) {
            (Some(open), c) if c == open => quote = None,
            (None, '"' | '\'') => {
                quote = Some(c);
                word.get_or_insert_default();
            }
            (None, c) if c.is_whitespace() => words.extend(word.take()),
            (_, c) => word.get_or_insert_default().push(c),
        }
    }
    if quote.is_some() {
        return Err("a quote is not closed: add the closing one".into());
    }
    words.extend(word);
    Ok(words)
}

#[cfg(test)]
mod tests {
    use understudy_core::{LossBound, Request, RequestKind};
    use understudy_words::approval::approve;

    use super::*;
    use crate::samples::request;

    #[test]
    fn the_command_that_says_yes_carries_every_consent_that_the_core_asks_for() {
        let (known, unknown) = (LossBound::AtMost(960_001), LossBound::Infinite);
        for (request_kind, bound, over, unfenced, loss_ms) in [
            (RequestKind::Failover, known, false, None, None),
            (RequestKind::Failover, known, true, None, Some(961_000)),
            (RequestKind::Failover, unknown, true, None, Some(u64::MAX)),
            (RequestKind::Unfenced, known, false, Some("REASON"), None),
            (RequestKind::Unfenced, unknown, false, Some("REASON"), None),
            (RequestKind::Unfenced, known, true, Some("REASON"), Some(961_000)),
        ] {
            let request = Request { request_kind, bound_at_expiry: bound, needs_loss_consent: over, ..request() };

            let line = approve(&request);

            let words = line.strip_prefix("understudy ").expect("it is a command of ours");
            let command = OperatorCommand::Approve {
                request: "nexus-1".into(),
                accept_unfenced: unfenced.map(str::to_owned),
                accept_loss_ms: loss_ms,
                reason: (loss_ms == Some(u64::MAX)).then(|| "REASON".to_owned()),
            };
            let commands = parse_commands(words, &[]).expect("the command line takes it");
            assert_eq!(commands, [(PairName::from("nexus"), command)], "{line}");
        }
    }
}
