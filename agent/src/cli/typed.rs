//! Converts parsed arguments into the core's [`OperatorCommand`].

use clap::Parser as _;
use understudy_core::{OperatorCommand, PairName, RecoveryPoint, RequestId};

use super::arguments::{Accept, Arguments, Change as Typed, Command, OnPoint};

const UNNAMED: &str = "name the approval request: `understudy status` shows the open ones";

/// The pairs that a command is for.
#[derive(Debug, PartialEq, Eq)]
pub enum Pairs {
    /// This one; none if the name was left out, which is possible with one pair.
    One(Option<String>),
    /// Each that the command concerns.
    Concerned,
}

/// The command that the arguments stand for, and its pairs.
pub fn to_command(typed: Typed) -> Result<(Pairs, OperatorCommand), String> {
    let named_or_all = |pair: Option<String>| pair.map_or(Pairs::Concerned, |pair| Pairs::One(Some(pair)));
    let (pair, command) = match typed {
        Typed::Approve { request, accept, reason, .. } => {
            let Accept { accept_unfenced, accept_loss: accept_loss_ms, accept_doubt: accept_doubts, .. } = accept;
            let request = request.ok_or(UNNAMED)?;
            let pair = pair_of_request(&request)?;
            let request = request.into();
            (pair, OperatorCommand::Approve { request, accept_unfenced, accept_loss_ms, accept_doubts, reason })
        }
        Typed::Deny { request, reason, for_ms } => {
            let request = request.ok_or(UNNAMED)?;
            (pair_of_request(&request)?, OperatorCommand::Deny { request: request.into(), reason, for_ms })
        }
        Typed::Failover { pair, force, reason, accept, .. } => {
            let Accept { accept_unfenced, accept_loss: accept_loss_ms, accept_doubt: accept_doubts, .. } = accept;
            (pair, OperatorCommand::Failover { force, reason, accept_unfenced, accept_loss_ms, accept_doubts })
        }
        Typed::Drill(planned) => (planned.pair, OperatorCommand::Drill { reason: planned.reason }),
        Typed::Inspect { planned, snapshot, for_ms, recover, dry_run } => {
            (planned.pair, OperatorCommand::Inspect { reason: planned.reason, snapshot, for_ms, recover, dry_run })
        }
        Typed::Restore { planned, point, accept_loss: accept_loss_ms, no_check, .. } => {
            let point = point_named(&point)?;
            (planned.pair, OperatorCommand::Restore { reason: planned.reason, point, accept_loss_ms, no_check })
        }
        Typed::UsePoint(OnPoint { pair, point, reason }) => {
            (pair, OperatorCommand::UsePoint { reason, point: point_named(&point)? })
        }
        Typed::Pin(on) if on.is_now() => (on.pair, OperatorCommand::PinNow { reason: on.reason }),
        Typed::Pin(OnPoint { pair, point, reason }) => {
            (pair, OperatorCommand::Pin { reason, point: point_named(&point)?, pinned: true })
        }
        Typed::Unpin(OnPoint { pair, point, reason }) => {
            (pair, OperatorCommand::Pin { reason, point: point_named(&point)?, pinned: false })
        }
        Typed::Return { planned, copy_uploads, .. } => {
            (planned.pair, OperatorCommand::Return { reason: planned.reason, copy_uploads })
        }
        Typed::Stay(planned) => (planned.pair, OperatorCommand::Stay { reason: planned.reason }),
        Typed::Switchover { planned, cancel: true, .. } => {
            (planned.pair, OperatorCommand::CancelSwitchover { reason: planned.reason })
        }
        Typed::Switchover { planned, at_wall_ms, promote, cancel: false } => {
            (planned.pair, OperatorCommand::Switchover { reason: planned.reason, at_wall_ms, promote })
        }
        Typed::Reprotect { planned, set_aside, copy_uploads, accept_doubt: accept_doubts } => {
            let (reason, set_aside) = (planned.reason, set_aside.map(Into::into));
            (planned.pair, OperatorCommand::Reprotect { reason, set_aside, copy_uploads, accept_doubts })
        }
        Typed::Retry { run, step, accept_doubt: accept_doubts, .. } => {
            (pair_of_run(&run)?, OperatorCommand::Retry { run: run.into(), step, accept_doubts })
        }
        Typed::Skip { run, step, reason, .. } => {
            (pair_of_run(&run)?, OperatorCommand::Skip { run: run.into(), step, reason })
        }
        Typed::Abandon { run, reason } => (pair_of_run(&run)?, OperatorCommand::Abandon { run: run.into(), reason }),
        Typed::Declare { pair, site, reason, .. } => {
            (pair, OperatorCommand::Declare { site: site.ok_or("name the site that is active")?, reason })
        }
        Typed::Unblock { pair } => (pair, OperatorCommand::Unblock),
        Typed::Repair { pair, reason, dry_run, .. } => (pair, OperatorCommand::Repair { reason, dry_run }),
        Typed::TrustCopy { pair, image, reason } => (pair, OperatorCommand::TrustCopy { image: image.into(), reason }),
        Typed::Pause { pair, for_ms, reason } => {
            return Ok((named_or_all(pair), OperatorCommand::Pause { for_ms, reason }));
        }
        Typed::Resume { pair } => return Ok((named_or_all(pair), OperatorCommand::Resume)),
        Typed::Silence { pair, for_ms, reason, .. } => {
            let command =
                for_ms.map_or(OperatorCommand::EndSilence, |for_ms| OperatorCommand::Silence { for_ms, reason });
            return Ok((named_or_all(pair), command));
        }
    };
    Ok((Pairs::One(pair), command))
}

/// The one pair of `all`.
///
/// # Errors
/// If there are several, with their names.
pub fn only_pair<'a>(all: impl Iterator<Item = &'a str>) -> Result<String, String> {
    match all.collect::<Vec<_>>()[..] {
        [only] => Ok(only.to_owned()),
        ref several => Err(format!("name the pair: one of {}", several.join(", "))),
    }
}

/// The snapshot of `IMAGE@SNAPSHOT`, or all of a text without an image.
pub fn snapshot_name(text: &str) -> &str {
    text.rsplit('@').next().unwrap_or(text)
}

/// # Errors
/// If `text` is not the name of a recovery point.
pub fn point_named(text: &str) -> Result<RecoveryPoint, String> {
    RecoveryPoint::named(snapshot_name(text))
        .ok_or_else(|| format!("{text:?} is not the name of a recovery point, such as understudy-point-1798466730120"))
}

fn pair_of_request(name: &str) -> Result<Option<String>, String> {
    pair_in(name).ok_or_else(|| {
        format!("{name:?} is not the name of an approval request, such as nexus-req3: `understudy status` shows the whole command")
    })
}

fn pair_of_run(name: &str) -> Result<Option<String>, String> {
    pair_in(name)
        .ok_or_else(|| format!("{name:?} is not the name of a run, such as nexus-7: `understudy status` shows it"))
}

fn pair_in(name: &str) -> Option<Option<String>> {
    RequestId::from(name).parts().map(|(pair, _)| Some(pair.to_owned()))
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
            "{line:?} is not an operator command: write approve, deny, failover, drill, inspect, restore, use-point, pin, unpin, return, switchover, stay, reprotect, declare, retry, skip, abandon, unblock, repair, trust-copy, pause, resume or silence"
        ));
    };
    match to_command(change)? {
        (Pairs::One(Some(pair)), command) => Ok(vec![(pair.into(), command)]),
        (Pairs::One(None), command) => Ok(vec![(only_pair(pairs.iter().map(PairName::as_str))?.into(), command)]),
        (Pairs::Concerned, command) => Ok(pairs.iter().map(|pair| (pair.clone(), command.clone())).collect()),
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
    use understudy_core::{FenceOutlook, LossBound, Request};

    use super::*;
    use crate::samples::request;

    fn parsed(line: &str) -> Result<Vec<(PairName, OperatorCommand)>, String> {
        parse_commands(line.strip_prefix("understudy ").expect("it is a command of ours"), &["nexus".into()])
    }

    #[test]
    fn the_offered_approval_is_the_command_that_the_core_has_tried() {
        let (known, unknown) = (LossBound::AtMost(960_001), LossBound::Infinite);
        for (fence, bound, is_over, flags) in [
            (FenceOutlook::ByHook, known, false, ""),
            (FenceOutlook::Witnessed, known, true, " --accept-loss 961s"),
            (FenceOutlook::ByHook, unknown, true, " --accept-loss unknown --reason gz-does-not-answer"),
            (FenceOutlook::Unreachable, known, false, " --accept-unfenced gz-does-not-answer"),
        ] {
            let request =
                Request { fence: Some(fence), bound_at_expiry: bound, needs_loss_consent: is_over, ..request() };

            let line = request.approve_command();

            assert_eq!(line, format!("understudy approve nexus-1{flags}"));
            assert_eq!(parsed(&line), Ok(vec![("nexus".into(), request.approval())]));
        }
    }

    #[test]
    fn the_name_may_be_left_out_only_with_one_pair() {
        for (short, long) in [
            ("drill", "drill nexus"),
            ("inspect kept", "inspect nexus kept"),
            ("pin understudy-point-5", "pin nexus rbd/a@understudy-point-5"),
            ("unpin understudy-point-5", "unpin nexus understudy-point-5"),
            ("use-point understudy-point-5", "use-point nexus understudy-point-5"),
            ("restore understudy-point-5 --accept-loss 1h", "restore nexus understudy-point-5 --accept-loss 60m"),
            ("trust-copy rbd/a --reason lost", "trust-copy nexus rbd/a --reason lost"),
        ] {
            assert_eq!(parsed(&format!("understudy {short}")).unwrap(), parsed(&format!("understudy {long}")).unwrap());
        }
        assert_eq!(parse_commands("drill", &["a".into(), "b".into()]), Err("name the pair: one of a, b".into()));
    }
}
