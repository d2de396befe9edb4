//! The clocks of both sites, compared with that of this machine.
//!
//! The age of a copy is the difference between two clocks, so their error is added to every possible loss. The clocks
//! are read from the `Date` headers of the API servers and of Nexus, in whole seconds. Start reading at [`all`].

use std::time::Duration;

use futures::future::{BoxFuture, join_all};
use http::Request;
use http::header::DATE;
use jiff::{SignedDuration, Timestamp};
use kube::client::Body;
use understudy_clients::clock;
use understudy_clients::http::time_in;
use understudy_config::CheckResult;

use crate::ReadContext;
use crate::nexus::api_of;

/// Clocks that are synchronized by NTP differ far less.
const SMALL: SignedDuration = SignedDuration::from_secs(5);

/// For one answer: a slow one says little about a clock.
const WITHIN: Duration = Duration::from_secs(5);

/// The `Date` of an answer, if there is one.
type Asked<'a> = BoxFuture<'a, Option<Timestamp>>;

pub(super) async fn all(ctx: &ReadContext) -> Vec<CheckResult> {
    let (active, standby) = (ctx.active_site(), ctx.standby_site());
    let mut clocks: Vec<(&str, Asked<'_>)> = vec![(active, Box::pin(of_nexus(ctx)))];
    clocks.extend(ctx.primary.iter().map(|client| (active, Box::pin(api_server_time(client)) as Asked<'_>)));
    clocks.extend(ctx.standby.iter().map(|client| (standby, Box::pin(api_server_time(client)) as Asked<'_>)));
    let read = join_all(clocks.into_iter().map(async |(site, asked)| Some((site, ahead(asked).await?)))).await;
    let Some((site, ahead)) = read.into_iter().flatten().max_by_key(|(_, ahead)| ahead.abs()) else {
        return vec![CheckResult::skipped("neither site reports its time".into()).named("clocks")];
    };
    vec![result_of(site, ahead, ctx.pair.rpo_max.0).named("clocks")]
}

fn result_of(site: &str, ahead: SignedDuration, rpo_max: Duration) -> CheckResult {
    if ahead.abs() <= SMALL {
        return CheckResult::ok("those of both sites and of this machine agree".into());
    }
    let side = if ahead.is_positive() { "ahead of" } else { "behind" };
    let why = format!(
        "the clock of {site} is {} s {side} that of this machine, which makes each possible loss look larger: synchronise both by NTP",
        ahead.abs().as_secs()
    );
    // If the age of the copy is as large again, no failover would be within the accepted loss.
    if ahead.unsigned_abs() > rpo_max / 2 { CheckResult::error(why) } else { CheckResult::warning(why) }
}

/// The time of an API server, in whole seconds.
pub async fn api_server_time(client: &kube::Client) -> Option<Timestamp> {
    let request = Request::get("/version").body(Body::empty()).ok()?;
    time_in(client.send(request).await.ok()?.headers(), DATE)
}

async fn of_nexus(ctx: &ReadContext) -> Option<Timestamp> {
    let nexus = ctx.pair.nexus.as_ref()?;
    api_of(&nexus.primary, nexus).await.ok()?.date().await.ok()?
}

/// How far the other clock is ahead of ours, at least.
async fn ahead(asked: Asked<'_>) -> Option<SignedDuration> {
    let before = clock::timestamp();
    let date = tokio::time::timeout(WITHIN, asked).await.ok()??;
    Some(between(before, date, clock::timestamp()))
}

/// - `date`: read between the other two times, and truncated to whole seconds.
fn between(before: Timestamp, date: Timestamp, after: Timestamp) -> SignedDuration {
    let (least, most) = (date.duration_since(after), date.duration_since(before) + SignedDuration::from_secs(1));
    if least.is_positive() { least } else { most.min(SignedDuration::ZERO) }
}

#[cfg(test)]
mod tests {
    use understudy_config::Severity;

    use super::*;

    #[test]
    fn only_what_rounding_and_the_way_do_not_explain_is_a_difference() {
        let at = |ms| Timestamp::from_millisecond(ms).unwrap();
        for (before, date, after, ahead_ms) in [
            (10_000, 10_000, 10_900, 0),
            (10_900, 10_000, 12_000, 0),
            (10_000, 70_000, 11_000, 59_000),
            (70_000, 10_000, 71_000, -59_000),
        ] {
            let ahead = between(at(before), at(date), at(after));

            assert_eq!(ahead, SignedDuration::from_millis(ahead_ms), "{before} {date} {after}");
        }
    }

    #[test]
    fn a_difference_is_reported_and_one_of_half_the_accepted_loss_is_a_fault() {
        let result_of = |seconds| result_of("gz", SignedDuration::from_secs(seconds), Duration::from_secs(600));

        assert!(matches!(result_of(-4), CheckResult { severity: Severity::Ok, .. }));
        assert!(
            matches!(result_of(-60), CheckResult { severity: Severity::Warning, message: why, .. } if why.starts_with("the clock of gz is 60 s behind"))
        );
        assert!(
            matches!(result_of(400), CheckResult { severity: Severity::Error, message: why, .. } if why.starts_with("the clock of gz is 400 s ahead of"))
        );
    }
}
