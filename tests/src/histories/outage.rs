//! The outage that tests a pair which is called Protected. Start reading at [`Play::await_failover`].

use std::time::Duration;

use anyhow::ensure;
use tokio::time::sleep;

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
        let request = self.operator.status().await.and_then(|(pair, _)| pair.request);
        ensure!(
            request.as_ref().is_some_and(|request| !request.needs_loss_consent),
            "false status: the pair was Protected, and the loss in the request is {:?}",
            request.map(|request| request.bound)
        );
        Ok(())
    }
}
