//! Sends an order to the daemon, which decides whether it is carried out.

use std::path::Path;

use understudy_core::PairName;
use understudy_words::text::say;

use super::arguments as words;
use super::outcome::{Exit, Failure, Outcome};
use super::typed::{Meant, meant};
use super::{client, wait};
use crate::bodies::{Ordered, Status};

/// Gives the order, prints the answer, and follows the run if that was asked for.
pub async fn give(socket: &Path, order: words::Order) -> Outcome {
    let follows = follows(&order);
    let orders = made(socket, order).await?;
    for ordered in &orders {
        let answer = client::order(socket, ordered).await?;
        let named = if orders.len() > 1 { format!("{}: ", ordered.pair) } else { String::new() };
        say(&format!("{named}{answer}\n"));
    }
    match orders.first().filter(|_| follows) {
        Some(ordered) => wait::until_run_ends(socket, &ordered.pair).await,
        None => Ok(Exit::Done),
    }
}

fn follows(order: &words::Order) -> bool {
    match order {
        words::Order::Approve(order) => order.follow.wait,
        words::Order::Failover(order) => order.follow.wait,
        words::Order::Drill(order) | words::Order::Return(order) | words::Order::Stay(order) => order.follow.wait,
        words::Order::Switchover(order) => order.planned.follow.wait,
        words::Order::Reprotect(order) => order.planned.follow.wait,
        words::Order::Retry(order) => order.follow.wait,
        words::Order::Skip(order) => order.follow.wait,
        words::Order::Deny(_)
        | words::Order::Abandon(_)
        | words::Order::Unblock(_)
        | words::Order::TrustCopy(_)
        | words::Order::Pause(_)
        | words::Order::Resume(_) => false,
    }
}

async fn made(socket: &Path, order: words::Order) -> Result<Vec<Ordered>, Failure> {
    let (order, concerns) = match meant(order).map_err(Failure::usage)? {
        Meant::One(ordered) => return Ok(vec![ordered]),
        Meant::Each { order, concerns } => (order, concerns),
    };
    let status: Status = client::get(socket, "/v1/status").await?;
    let concerned = status.view.pairs.iter().filter(|pair| concerns(pair));
    let orders: Vec<Ordered> =
        concerned.map(|pair| Ordered { pair: PairName::from(pair.name.as_str()), order: order.clone() }).collect();
    if orders.is_empty() {
        return Err(Failure::new(Exit::Refused, anyhow::anyhow!("there is no pair for this order")));
    }
    Ok(orders)
}
