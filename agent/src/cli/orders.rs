//! Sends an order to the daemon, which decides whether it is carried out.

use std::path::Path;

use understudy_core::{Order, PairName, PairView, Phase, Purpose, Role, RunId};
use understudy_words::text::say;

use super::outcome::{Exit, Failure, Outcome};
use super::typed::meant;
use super::{arguments, client, wait};
use crate::http::bodies::OrderBody;

/// Gives the order, prints the answer, and follows the run if that was asked for.
pub async fn give(socket: &Path, typed: arguments::Order) -> Outcome {
    let waits = typed.waits();
    let (pair, order) = meant(typed).map_err(Failure::usage)?;
    let pairs = match pair {
        Some(pair) => vec![pair.into()],
        None => concerned(socket, &order).await?,
    };
    let Some(first) = pairs.first() else {
        return Err(Failure::new(Exit::Refused, anyhow::anyhow!("there is no pair for this order")));
    };
    if waits
        && matches!(order, Order::Drill { .. })
        && let Some(run) = scheduled_drill(socket, first).await
    {
        say(&format!("drill {run} has begun by itself: following it\n"));
        return wait::until_run_ends(socket, first).await;
    }
    if matches!(order, Order::Switchover { promote: false, .. }) && moves_on_a_clone(socket, first).await {
        say(&format!(
            "After this switchover the service runs on a clone, and no standby protects it until `understudy return {first}`, or `stay` and \
             `reprotect`. With --promote the pair stays protected.\n"
        ));
    }
    for pair in &pairs {
        let answer = client::order(socket, &OrderBody { pair: pair.clone(), order: order.clone() }).await?;
        let named = if pairs.len() > 1 { format!("{pair}: ") } else { String::new() };
        say(&format!("{named}{answer}\n"));
    }
    if waits { wait::until_run_ends(socket, first).await } else { Ok(Exit::Done) }
}

/// Whether this site stands by with recovery points.
async fn moves_on_a_clone(socket: &Path, pair: &PairName) -> bool {
    let Ok(status) = client::status(socket).await else { return false };
    status
        .view
        .pairs
        .iter()
        .any(|known| known.name == pair.as_str() && known.role == Role::AtRemote && known.point.is_some())
}

/// The drill that the daemon has begun by itself, if one is under way. Why the daemon does not answer is reported by the order.
async fn scheduled_drill(socket: &Path, pair: &PairName) -> Option<RunId> {
    let mut pairs = client::status(socket).await.ok()?.view.pairs.into_iter();
    let run = pairs.find(|known| known.name == pair.as_str())?.run?;
    (run.is_scheduled() && run.phase == Phase::Forward).then_some(run.id)
}

/// The pairs of an order that names none: all, or those that have what it ends.
async fn concerned(socket: &Path, order: &Order) -> Result<Vec<PairName>, Failure> {
    let all = client::status(socket).await?.view.pairs;
    // If all are only watched, the refusal says what to do instead.
    let moves = all.iter().any(|pair| pair.purpose != Purpose::Watch);
    let concerns = |pair: &PairView| match order {
        Order::Resume => pair.pause.is_some(),
        Order::EndSilence => pair.silence.is_some(),
        Order::Pause { .. } => pair.purpose != Purpose::Watch || !moves,
        _ => true,
    };
    Ok(all.into_iter().filter(concerns).map(|pair| pair.name.into()).collect())
}
