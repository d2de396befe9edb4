//! Step `route-N`: switches one target of the route. If it fails while traffic is split between the sites, its message
//! says which name points where.

mod arrival;
pub mod route_check;

use understudy_config::RouteTarget;

use crate::route::{current, dns_update, switch, webhook};
use crate::{Context, Move, ReadContext, StepDone, StepError};

/// Refuses unless each target that can be read points to one of the sites, and may be switched as far as that can be tried.
pub(crate) async fn check(direction: Move<'_>) -> Result<(), StepError> {
    for target in direction.route()?.iter() {
        match target {
            RouteTarget::Webhook(target) => webhook::points_to(&direction, target).await.map(drop)?,
            RouteTarget::DnsUpdate(target) => dns_update::check(&direction, target).await?,
            RouteTarget::Switch(target) => switch::check(&direction, target).await?,
        }
    }
    Ok(())
}

/// Fails unless each name server that the step `route-check` queries knows the name.
pub(crate) async fn check_name_servers(ctx: &ReadContext) -> Result<(), StepError> {
    let failed = |(name, found): (String, Result<String, StepError>)| {
        found.map(drop).map_err(|error| StepError::transient(name).because(error))
    };
    route_check::dry_run_check(ctx).await.into_iter().try_for_each(failed)
}

pub(crate) async fn run(ctx: &Context, number: u8) -> Result<StepDone, StepError> {
    let route = ctx.direction().route()?;
    let mut result = match route.get(usize::from(number)) {
        Some(RouteTarget::Webhook(target)) => webhook::run(ctx, target).await,
        Some(RouteTarget::DnsUpdate(target)) => dns_update::run(ctx, target).await,
        Some(RouteTarget::Switch(target)) => switch::run(ctx, target).await,
        None => Err(StepError::permanent(format!(
            "the settings have no route {number} any more: put it back, then retry, or skip the step"
        ))),
    };
    // The targets are switched in order, so nothing has moved while the first one fails.
    if let Err(StepError::Transient { what, .. } | StepError::Unknown { what, .. } | StepError::Permanent { what, .. }) =
        &mut result
        && number > 0
        && let Some(account) = current::account(ctx, &route).await
    {
        *what = format!("the route is only partly switched ({account}): {what}");
    }
    let is_unread = route.get(usize::from(number)).is_some_and(|target| !target.is_readable());
    match result {
        Ok(sent) if is_unread && ctx.pair.route_check.is_none() => arrival::confirm(ctx, sent).await,
        result => result,
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use axum::Router;
    use understudy_core::Step;
    use understudy_core::note::UNCONFIRMED;

    use super::*;
    use crate::testing::{Gate, context, nobody, pair, serve, yaml};

    #[tokio::test]
    async fn a_switch_without_read_is_confirmed_only_if_the_public_name_shows_the_new_site() {
        let (up, down) = (serve(Router::new().fallback(async || "")).await, nobody().await);
        let sorry = serve(Router::new().fallback(async || "Back soon")).await;
        let provider = serve(Router::new().fallback(async || "KO")).await;

        for (public, old_site, targets, is_confirmed, words) in [
            (up, down, 1, true, "the public name 127.0.0.1 leads to sh"),
            (up, up, 1, false, "answers, and nothing shows from which site"),
            (sorry, down, 1, false, "answers, and nothing shows from which site"),
            (up, down, 2, false, "of several targets"),
        ] {
            let hook = format!("{{ webhook: {{ url: 'http://{provider}/' }} }}");
            let places = format!(
                "public: {{ url: 'http://{public}' }}, primary: {{ url: 'http://{old_site}' }}, standby: {{ url: 'http://{up}' }}"
            );
            let mut pair = pair(&format!("nexus: {{ {places} }},"));
            pair.route = yaml(&format!("[{}]", vec![hook; targets].join(", ")));
            let gate = Arc::<Gate>::default();

            let detail = run(&context(pair, Step::Route(0), &gate), 0).await.unwrap().detail;

            assert!(detail.contains("has answered KO") && detail.contains(words), "{detail}");
            assert_eq!(detail.contains("sent, not confirmed"), !is_confirmed, "{detail}");
            assert_eq!(gate.notes.lock().unwrap().iter().any(|(key, _)| key == UNCONFIRMED.key()), !is_confirmed);
        }
    }
}
