//! Carries a command from a follower to the leader, and the answer back, in one Secret.
//!
//! A command names the leader's process and is carried out at most once. Start reading at [`forward`].

use std::collections::HashSet;
use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tokio::sync::oneshot;
use understudy_actions::replicas::{StoreError, Stored};
use understudy_core::{Accepted, OperatorCommand, PairName, Refusal, RunId};

use super::checkpoint::Author;
use super::group::{Change, Replica, lock};

/// Shorter than the time that the API waits for the event loop.
const ANSWER_WITHIN: Duration = Duration::from_millis(4500);

#[derive(Serialize, Deserialize)]
struct Forwarded {
    id: String,
    /// The process of the leader.
    to: String,
    pair: PairName,
    by: String,
    command: OperatorCommand,
    answer: Option<Result<String, Refusal>>,
    /// The run that the command has started. It stands beside the answer, which older replicas read as text.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    run: Option<RunId>,
}

/// It is named after the leader's first pair, which need not be ours.
pub(super) fn secret_name(replica: &Replica) -> String {
    format!("understudy.commands.{}", lock(&replica.leading_group))
}

/// Has the leader judge a command.
///
/// # Errors
/// The leader's refusal, or that it was not reached.
pub async fn forward(
    replica: &Replica,
    pair: PairName,
    by: String,
    command: OperatorCommand,
) -> Result<Accepted, Refusal> {
    let exchange = async {
        // A leader stores every pair when it is elected.
        let leads = |author: &Author| replica.status().leader.as_ref() == Some(&author.replica);
        let to = replica
            .last_author
            .subscribe()
            .wait_for(leads)
            .await
            .expect("the replica keeps the sender")
            .process
            .clone();
        exchange(
            replica,
            &Forwarded { id: uuid::Uuid::new_v4().to_string(), to, pair, by, command, answer: None, run: None },
        )
        .await
    };
    match tokio::time::timeout(ANSWER_WITHIN, exchange).await {
        Ok(Ok(answer)) => answer,
        Ok(Err(error)) => Err(Refusal::new(format!(
            "the command did not reach the leading replica: {error}. `understudy status` names the leader: send it there"
        ))),
        Err(_late) => Err(Refusal::new(
            "the leading replica did not answer. If it is down, another one leads within 15 s: check `understudy status`, and repeat \
             the command if it had no effect",
        )),
    }
}

async fn exchange(replica: &Replica, forwarded: &Forwarded) -> Result<Result<Accepted, Refusal>, StoreError> {
    let _alone = replica.forwarding.lock().await;
    let name = secret_name(replica);
    let mut answers = replica.answers.subscribe();
    let version = replica.secrets.get(&name).await?.map(|stored| stored.version);
    replica.secrets.put(&name, &encode(forwarded), version.as_deref()).await?;
    let answer = answers.wait_for(|last| last.as_ref().is_some_and(|(id, _)| *id == forwarded.id)).await;
    Ok(answer.ok().and_then(|last| last.clone()).expect("the replica keeps the sender").1)
}

fn encode(forwarded: &Forwarded) -> Vec<u8> {
    serde_json::to_vec(forwarded).expect("a command has text keys only")
}

/// The commands that this process has seen.
#[derive(Default)]
pub(super) struct Commands(HashSet<String>);

impl Commands {
    /// Takes a version of the Secret: an answer for this follower, or a command.
    ///
    /// - `leads`: whether a new command is to be carried out. If not, it never will be.
    pub fn take(&mut self, replica: &Arc<Replica>, stored: Stored, leads: bool) {
        let opened = replica.secrets.open(&stored);
        let Some(mut forwarded) = opened.ok().and_then(|content| serde_json::from_slice::<Forwarded>(&content).ok())
        else {
            return tracing::warn!(secret = stored.name, "a forwarded command cannot be read, and is ignored");
        };
        if let Some(answer) = forwarded.answer {
            let answer = answer.map(|text| Accepted::of_any_release(text, forwarded.run));
            replica.answers.send_replace(Some((forwarded.id, answer)));
            return;
        }
        if forwarded.to != replica.author.process || !self.0.insert(forwarded.id.clone()) || !leads {
            return;
        }
        let replica = replica.clone();
        tokio::spawn(async move {
            let (reply, answer) = oneshot::channel();
            let pair = forwarded.pair.clone();
            let by = forwarded.by.clone();
            let command = forwarded.command.clone();
            replica.send(Change::Command { pair, by, command, reply }).await;
            let Ok(answer) = answer.await else { return };
            forwarded.run = answer.as_ref().ok().and_then(|accepted| accepted.run.clone());
            forwarded.answer = Some(answer.map(|accepted| accepted.text));
            if let Err(error) = replica.secrets.put(&stored.name, &encode(&forwarded), Some(&stored.version)).await {
                tracing::warn!("failed to answer a forwarded command: {error}");
            }
        });
    }
}
