//! What an operator types, as orders of the core.

use clap::Parser as _;
use understudy_core::{Order, PairName};

use super::arguments::{self as words, request_and_pair, run_and_pair};
use crate::bodies::Ordered;

/// The meaning of a command: an order for one pair, or for each that it concerns.
pub enum Meant {
    One(Ordered),
    Each { order: Order, concerns: fn(&understudy_core::PairView) -> bool },
}

pub fn meant(order: words::Order) -> Result<Meant, String> {
    let one = |pair: &str, order| Ok(Meant::One(Ordered { pair: PairName::from(pair), order }));
    let each = |named: Option<String>, order, concerns| match named {
        Some(pair) => Ok(Meant::One(Ordered { pair: PairName::from(pair), order })),
        None => Ok(Meant::Each { order, concerns }),
    };
    match order {
        words::Order::Approve(said) => {
            let (request, pair) = request_and_pair(&said.request).ok_or_else(|| no_request(&said.request))?;
            let accept_loss_ms = said.accept.loss_ms();
            let (accept_unfenced, reason) = (said.accept.accept_unfenced, said.reason);
            one(pair, Order::Approve { request, accept_unfenced, accept_loss_ms, reason })
        }
        words::Order::Deny(said) => {
            let (request, pair) = request_and_pair(&said.request).ok_or_else(|| no_request(&said.request))?;
            one(pair, Order::Deny { request, reason: said.reason })
        }
        words::Order::Failover(said) => {
            let accept_loss_ms = said.accept.loss_ms();
            let (force, reason, accept_unfenced) = (said.force, said.reason, said.accept.accept_unfenced);
            one(&said.pair, Order::Failover { force, reason, accept_unfenced, accept_loss_ms })
        }
        words::Order::Drill(said) => one(&said.pair, Order::Drill { reason: said.reason }),
        words::Order::Return(said) => one(&said.pair, Order::Return { reason: said.reason }),
        words::Order::Switchover(said) => {
            let (reason, at_wall_ms) = (said.planned.reason, said.at_wall_ms);
            let order = match said.cancel {
                true => Order::CancelSwitchover { reason },
                false => Order::Switchover { reason, at_wall_ms },
            };
            one(&said.planned.pair, order)
        }
        words::Order::Reprotect(said) => {
            let set_aside = said.set_aside.as_deref().map(Into::into);
            one(&said.planned.pair, Order::Reprotect { reason: said.planned.reason, set_aside })
        }
        words::Order::Stay(said) => one(&said.pair, Order::Stay { reason: said.reason }),
        words::Order::Retry(said) => {
            let (run, pair) = run_and_pair(&said.run).ok_or_else(|| no_run(&said.run))?;
            one(pair, Order::Retry { run, step: said.step })
        }
        words::Order::Skip(said) => {
            let (run, pair) = run_and_pair(&said.run).ok_or_else(|| no_run(&said.run))?;
            one(pair, Order::Skip { run, step: said.step, reason: said.reason })
        }
        words::Order::Abandon(said) => {
            let (run, pair) = run_and_pair(&said.run).ok_or_else(|| no_run(&said.run))?;
            one(pair, Order::Abandon { run, reason: said.reason })
        }
        words::Order::Unblock(said) => one(&said.pair, Order::Unblock),
        words::Order::TrustCopy(said) => {
            one(&said.pair, Order::TrustCopy { image: said.image.as_str().into(), reason: said.reason })
        }
        words::Order::Pause(said) => {
            each(said.pair, Order::Pause { for_ms: said.for_ms, reason: said.reason }, |_| true)
        }
        words::Order::Resume(said) => each(said.pair, Order::Resume, |pair| pair.pause.is_some()),
    }
}

/// The orders of a command line without its first word `understudy`; `pairs` are all pairs.
///
/// # Errors
/// What is wrong with the line.
pub fn orders_in_words(line: &str, pairs: &[PairName]) -> Result<Vec<(PairName, Order)>, String> {
    let words = split(line)?;
    let parsed = words::Arguments::try_parse_from(std::iter::once("understudy".to_owned()).chain(words));
    let words::Command::Order(order) = parsed.map_err(|error| first_line(&error.to_string()))?.command else {
        return Err(format!(
            "{line:?} is not an order: write approve, deny, failover, drill, return, switchover, stay, reprotect, retry, skip, abandon, unblock, trust-copy, pause or resume"
        ));
    };
    match meant(order)? {
        Meant::One(Ordered { pair, order }) => Ok(vec![(pair, order)]),
        Meant::Each { order, .. } => Ok(pairs.iter().map(|pair| (pair.clone(), order.clone())).collect()),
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

fn no_request(said: &str) -> String {
    format!("{said:?} is not the name of a question: write PAIR-NUMBER, as `understudy status` shows it")
}

fn no_run(said: &str) -> String {
    format!("{said:?} is not the name of a run: write PAIR-NUMBER, as `understudy status` shows it")
}

#[cfg(test)]
mod tests {
    use understudy_core::{LossBound, Question, Request};
    use understudy_words::question::approve;

    use super::*;
    use crate::samples::request;

    #[test]
    fn the_command_that_says_yes_carries_every_consent_that_the_core_asks_for() {
        let (known, unknown) = (LossBound::AtMost(960_001), LossBound::Infinite);
        for (question, bound, over, unfenced, loss_ms) in [
            (Question::Failover, known, false, None, None),
            (Question::Failover, known, true, None, Some(961_000)),
            (Question::Failover, unknown, true, None, Some(u64::MAX)),
            (Question::Unfenced, known, false, Some("REASON"), None),
            (Question::Unfenced, unknown, false, Some("REASON"), None),
            (Question::Unfenced, known, true, Some("REASON"), Some(961_000)),
        ] {
            let request = Request { question, bound_at_expiry: bound, needs_loss_consent: over, ..request() };

            let command = approve(&request);

            let words = command.strip_prefix("understudy ").expect("it is a command of ours");
            let order = Order::Approve {
                request: "nexus-1".into(),
                accept_unfenced: unfenced.map(str::to_owned),
                accept_loss_ms: loss_ms,
                reason: (loss_ms == Some(u64::MAX)).then(|| "REASON".to_owned()),
            };
            let orders = orders_in_words(words, &[]).expect("the command line takes it");
            assert_eq!(orders, [(PairName::from("nexus"), order)], "{command}");
        }
    }
}
