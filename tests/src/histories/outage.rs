//! The outage that tests a pair which is called Protected. Start reading at [`Play::await_failover`].

use std::time::Duration;

use anyhow::ensure;
use tokio::time::sleep;
use understudy_core::{LossBound, Request};

use super::history::When;
use super::machine::now;
use super::play::{Play, SECOND};

/// The hold-down, and several times what a failover takes.
const AUTOMATIC_WITHIN: Duration = Duration::from_secs(180);

impl Play<'_> {
    /// gz has just been lost. In `auto` users are served without an operator. Otherwise a request comes that stays within `rpo_max`.
    pub(super) async fn await_failover(&self) -> anyhow::Result<()> {
        if self.sites.is_auto() {
            let limit = now() + AUTOMATIC_WITHIN;
            while !self.sites.is_served().await {
                if now() >= limit {
                    let gates = self.operator.status().await.into_iter().flat_map(|(pair, _)| pair.automatic);
                    let closed: Vec<_> = gates.filter(|gate| !gate.open).map(|gate| gate.gate).collect();
                    anyhow::bail!("not automatic: the pair was Protected, and the gates {closed:?} are closed");
                }
                sleep(SECOND).await;
            }
            return Ok(());
        }
        self.until(When::Asked).await;
        let asked = self.operator.status().await.and_then(|(pair, _)| pair.request.zip(pair.targets.rpo_max_ms));
        // Less than two minutes below the limit, a request also asks to accept what a late answer would lose.
        let is_within = |(request, limit_ms): &(Request, u64)| {
            !request.needs_loss_consent
                || matches!(request.bound, LossBound::AtMost(ms) if ms <= *limit_ms && limit_ms - ms < 120_000)
        };
        ensure!(
            asked.as_ref().is_some_and(is_within),
            "false status: the pair was Protected, and the loss in the request is {:?}",
            asked.map(|(request, _)| request.bound)
        );
        Ok(())
    }
}
