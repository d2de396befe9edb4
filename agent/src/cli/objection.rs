//! Asks before a failover that the daemon advises against.

use std::io::IsTerminal as _;

use anyhow::anyhow;
use understudy_core::{Concern, Next, OperatorCommand, PairName, PairView};
use understudy_setup::ask::Prompter;
use understudy_words::text::print_line;

use super::client::{self, Endpoint};
use super::outcome::{Exit, Failure};

/// # Errors
/// If the operator does not want to go on. Nobody is asked if a stream is redirected.
pub async fn ask(daemon: &Endpoint, pair: &PairName) -> Result<(), Failure> {
    if !(std::io::stdin().is_terminal() && std::io::stdout().is_terminal() && std::io::stderr().is_terminal()) {
        return Ok(());
    }
    let pairs = client::status(daemon).await.map(|status| status.view.pairs).unwrap_or_default();
    let Some(objection) = pairs.iter().find(|one| one.name == pair.as_str()).and_then(objection) else { return Ok(()) };
    print_line(&objection);
    match Prompter::new(false).agrees("Fail over anyway?")? {
        true => Ok(()),
        false => Err(Failure::new(Exit::Refused, anyhow!("nothing was changed. With --yes this command does not ask"))),
    }
}

fn objection(pair: &PairView) -> Option<String> {
    let is_other_remedy = match &pair.protection.action {
        Next::ByHand { then, .. } => {
            then.as_ref().is_none_or(|offer| !matches!(offer.order, OperatorCommand::Failover { .. }))
        }
        Next::Nothing | Next::Run { .. } | Next::Choose { .. } | Next::Wait { .. } => false,
    };
    let is_down = pair.protection.outage.is_some() || pair.request.is_some();
    // In an outage only the request leaves out what is broken because of it.
    let of_request = pair.request.iter().flat_map(|request| &request.obstacles);
    let obstacle = of_request.chain(pair.broken.first().filter(|_| !is_down)).map(String::as_str).next();
    let obstacle =
        obstacle.or(pair.protection.reasons.contains(&Concern::StandbyDown).then_some("the standby site is down"));
    let advice = pair.protection.advice.as_ref().filter(|_| is_other_remedy && is_down);
    advice.map(|advice| format!("The daemon advises: {advice}")).or(obstacle.map(|why| format!("It would fail: {why}")))
}

#[cfg(test)]
mod tests {
    use understudy_core::{Act, Request, Site};

    use super::*;
    use crate::samples::{request, view};

    #[test]
    fn only_an_obstacle_or_another_remedy_is_an_objection() {
        let mut pair = PairView { request: Some(request()), ..view().pairs.remove(0) };
        assert_eq!(objection(&pair), None);

        pair.protection.reasons.push(Concern::StandbyDown);
        assert_eq!(objection(&pair).unwrap(), "It would fail: the standby site is down");

        pair.request = Some(Request { obstacles: vec!["sh is down".into()], ..request() });
        assert_eq!(objection(&pair).unwrap(), "It would fail: sh is down");

        pair.protection.action = Next::ByHand { act: Act::EnlargeVolume { site: Site::Remote }, then: None };
        pair.protection.advice = Some("Enlarge the claim".into());
        assert_eq!(objection(&pair).unwrap(), "The daemon advises: Enlarge the claim");
    }
}
