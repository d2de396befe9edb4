//! The room for the full copies of a drill. Start reading at [`wait_for_room`].

use std::time::Duration;

use understudy_clients::rbd::{Cli, pool_of};
use understudy_core::ImageName;

use crate::context::poller::Poller;
use crate::rbd::pool_space::{Checked, Needs};
use crate::rbd::trash;
use crate::{Context, StepError};

/// Ceph removes a terabyte from the trash in five minutes.
const REMOVED_WITHIN: Duration = Duration::from_secs(3600);

/// Returns what copies of `sources` need at most, once the pools have that. It waits only while Ceph removes earlier copies.
pub(super) async fn wait_for_room<'a>(
    ctx: &'a Context,
    cli: &Cli<'_>,
    sources: &[&ImageName],
) -> Result<Needs<'a>, StepError> {
    let mut needs = Needs { writes: Vec::new(), advice: "add space there, or remove clone.drill_on_copy" };
    for &source in sources {
        ctx.gate.progress(format!("reading how much data {source} has"));
        needs.writes.push((ctx.local(), source.clone(), cli.used(source).await?));
    }
    let mut poller = Poller::within(REMOVED_WITHIN);
    loop {
        let refusal = match needs.check().await {
            Ok(Checked { is_complete: true, .. }) => return Ok(needs),
            // No drill is worth the risk.
            Ok(Checked { text, .. }) => return Err(StepError::transient(text)),
            Err(refusal) => refusal,
        };
        let mut is_removing = false;
        for image in &ctx.input.images {
            is_removing |= !trash::expired(cli, pool_of(image)).await?.is_empty();
        }
        if !is_removing || !poller.next().await {
            return Err(refusal);
        }
        ctx.gate.progress("waiting until Ceph has removed an earlier copy".into());
    }
}
