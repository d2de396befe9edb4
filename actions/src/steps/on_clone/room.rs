//! Keeps the full copies of a drill from filling a pool, which would stop the mirror and a failover. Start reading at [`needed_room`].

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::time::sleep;
use understudy_clients::rbd::{Cli, pool_of};
use understudy_core::ImageName;

use crate::context::estimate::size;
use crate::context::poller::Poller;
use crate::rbd::trash;
use crate::{Context, StepError};

/// Ceph removes a terabyte from the trash in five minutes.
const REMOVED_WITHIN: Duration = Duration::from_secs(3600);

/// Between two checks during the copy.
const PAUSE: Duration = Duration::from_secs(10);

/// Bytes by pool.
pub(super) type Needed = BTreeMap<String, u64>;

/// What copies of `sources` need at most.
pub(super) async fn needed_room(ctx: &Context, cli: &Cli<'_>, sources: &[&ImageName]) -> Result<Needed, StepError> {
    let mut needed = Needed::new();
    for source in sources {
        ctx.gate.progress(format!("reading how much data {source} has"));
        let own_pool = || source.as_str().split('/').next().unwrap_or_default().to_owned();
        let pool = cli.info(source).await?.data_pool.unwrap_or_else(own_pool);
        *needed.entry(pool).or_default() += cli.used(source).await?;
    }
    Ok(needed)
}

/// Demands a quarter more than is `needed`. It waits only while Ceph removes earlier copies.
pub(super) async fn wait_for_room(ctx: &Context, cli: &Cli<'_>, needed: &Needed) -> Result<(), StepError> {
    let mut poller = Poller::within(REMOVED_WITHIN);
    while let Some(refusal) = lack(ctx, cli, needed, |bytes| bytes.saturating_add(bytes / 4)).await? {
        let mut is_removing = false;
        for image in &ctx.input.images {
            is_removing |= !trash::expired(cli, pool_of(image)).await?.is_empty();
        }
        if !is_removing || !poller.next().await {
            return Err(refusal);
        }
        ctx.gate.progress("waiting until Ceph has removed an earlier copy".into());
    }
    Ok(())
}

/// Returns when less than half of that margin is left: others write to the pool too, such as the drill of another pair.
pub(super) async fn until_room_runs_out(ctx: &Context, cli: &Cli<'_>, needed: &Needed) -> StepError {
    loop {
        sleep(PAUSE).await;
        if let Ok(Some(refusal)) = lack(ctx, cli, needed, |bytes| bytes / 8).await {
            return refusal;
        }
    }
}

async fn lack(
    ctx: &Context,
    cli: &Cli<'_>,
    needed: &Needed,
    wanted: impl Fn(u64) -> u64,
) -> Result<Option<StepError>, StepError> {
    let site = ctx.standby_site();
    for (pool, bytes) in needed {
        let free = cli.room(&format!("{pool}/any").into()).await?;
        if free < wanted(*bytes) {
            return Ok(Some(StepError::permanent(format!(
                "pool {pool} at {site} has {} free, and a drill needs {}: add space there, or remove clone.drill_on_copy",
                size(free),
                size(wanted(*bytes))
            ))));
        }
    }
    Ok(None)
}
