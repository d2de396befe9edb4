//! When gz is lost for good, the second pair fails over at the same time as the first. Start reading at [`Play::follow_next_of_neighbour`].

use std::time::Duration;

use anyhow::ensure;
use tokio::time::sleep;
use understudy_core::Next;
use understudy_fakes::side::Side;

use super::machine::{now, simulated};
use super::play::{Play, SECOND, say};

/// Several times what a failover takes.
const SERVED_WITHIN: Duration = Duration::from_secs(600);

impl Play<'_> {
    /// Runs the command that `next:` shows for the second pair, if that may move.
    pub(super) async fn follow_next_of_neighbour(&self) {
        if !self.judge.borrow().may_neighbour_move {
            return;
        }
        let Some((pair, host)) = self.operator.status_of(1).await else { return };
        say(&format!("status of the second pair: {}", serde_json::json!(pair.protection)));
        if let Next::Run { offer } = &pair.protection.action {
            say(&format!("=== next of the second pair: {}", offer.command));
            simulated().has_promoted = true;
            match self.operator.enter(&offer.command, &pair, host).await {
                Ok(_) => self.count("command for the second pair"),
                Err(refusal) => say(&format!("    refused: {refusal:#}")),
            }
        }
    }

    /// Its users are served at sh in the end, whatever the first pair has done meanwhile.
    pub(super) async fn await_moved_neighbour(&self) -> anyhow::Result<()> {
        let Some(neighbour) = self.sites.neighbour.as_ref().filter(|_| self.judge.borrow().may_neighbour_move) else {
            return Ok(());
        };
        let limit = now() + SERVED_WITHIN;
        while neighbour.balancer.active() != Side::B.name() || !neighbour.nexus[Side::B.index()].takes_uploads().await {
            let protection = self.operator.status_of(1).await.map(|(pair, _)| pair.protection);
            ensure!(now() < limit, "dead end: the second pair is not served: {}", serde_json::json!(protection));
            self.follow_next_of_neighbour().await;
            sleep(10 * SECOND).await;
        }
        self.count("both pairs have failed over");
        Ok(())
    }
}
