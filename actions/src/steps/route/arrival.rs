//! Confirms a switch that cannot be read back, by the public name. Without that confirmation the run says "sent, not confirmed".
//!
//! The step succeeds either way: resolvers may keep the old address for minutes, and this machine may not reach the public name at
//! all. After the run, the core goes on reading the name.

use std::time::Duration;

use understudy_core::note::{ARRIVED, UNCONFIRMED};
use understudy_core::{PublicName, Site};

use crate::context::poller::Poller;
use crate::route::public_name;
use crate::{Context, StepDone, StepError};

/// Enough for a load balancer to reload.
const WITHIN: Duration = Duration::from_secs(5);

/// - `sent`: what the target has answered.
pub(super) async fn confirm(ctx: &Context, sent: StepDone) -> Result<StepDone, StepError> {
    let to = ctx.direction().to;
    let (destination, site) = (if to.is_local { Site::Local } else { Site::Remote }, to.name());
    let seen = match ctx.pair.route.len() {
        1 => match await_arrival(ctx, destination).await {
            Ok(seen) => {
                ctx.note(ARRIVED, &true).await?;
                return Ok(StepDone::with_detail(format!("{}; {seen}", sent.detail)));
            }
            Err(seen) => seen,
        },
        _ => "of several targets, nothing shows which one serves the public name".into(),
    };
    let warning = format!("the switch to {site} was sent, not confirmed: {}; {seen}", sent.detail);
    ctx.note(UNCONFIRMED, &warning).await?;
    Ok(StepDone::with_detail(warning))
}

/// Succeeds if the public name leads to `destination` in time. Both results are the last reading in words.
async fn await_arrival(ctx: &Context, destination: Site) -> Result<String, String> {
    let mut poller = Poller::within(WITHIN);
    loop {
        let seen = public_name::read(&ctx.pair).await;
        let text = seen.describe(&ctx.sites);
        match seen {
            PublicName::Answers { site: Some(found), .. } if found == destination => return Ok(text),
            PublicName::NotConfigured | PublicName::Answers { site: None, .. } => return Err(text),
            PublicName::Answers { .. } | PublicName::Fails { .. } => ctx.gate.progress(text.clone()),
        }
        if !poller.next().await {
            return Err(text);
        }
    }
}
