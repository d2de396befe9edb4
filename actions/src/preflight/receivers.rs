//! Checks that the receivers of alerts and approval requests can be reached.
//!
//! No message is sent. Only the root path of each server is requested, which tests DNS, the network path and the
//! certificate. `understudy notify test` sends a message. Start reading at [`all`].

use std::path::Path;
use std::time::Duration;

use futures::future::join_all;
use http::Method;
use understudy_clients::http::{Endpoint, HttpError, MAX_ANSWER, Reach};
use understudy_clients::text::chain;
use understudy_config::{CheckResult, Notify, Receiver, proxy_of_environment};
use url::Url;

use crate::{ReadContext, notify};

const WITHIN: Duration = Duration::from_secs(10);

pub(super) async fn all(ctx: &ReadContext) -> Vec<CheckResult> {
    let receivers = Receiver::numbered(&ctx.pair.notify);
    let tried = receivers.iter().map(async |(n, Receiver { to, .. })| {
        let found = match to {
            Notify::Webhook(hook) => match hook.url.read() {
                Ok(url) => answers(Reach::like(hook, &url)).await,
                Err(error) => CheckResult::warning(format!("notices would not be delivered: {}", chain(&error))),
            },
            Notify::Alertmanager(one) => answers(reach(one.url(), one.0.ca.as_deref(), one.0.proxy.as_ref())).await,
            Notify::Chat(_, room) => match notify::address(room) {
                Ok(url) => answers(reach(&url, room.ca.as_deref(), room.proxy.as_ref())).await,
                Err(error) => CheckResult::warning(format!("notices would not be delivered: {}", chain(&error))),
            },
            Notify::Pager(_, pager) => answers(reach(&pager.url, pager.ca.as_deref(), pager.proxy.as_ref())).await,
            Notify::Command(_) => CheckResult::skipped("`understudy notify test` runs it with a message".into()),
        };
        let name = notify::name(to);
        let is_ambiguous = receivers.iter().filter(|(_, other)| notify::name(&other.to) == name).count() > 1;
        found.named(if is_ambiguous { format!("receiver {name} (notify[{n}])") } else { format!("receiver {name}") })
    });
    join_all(tried).await
}

fn reach<'a>(url: &'a Url, ca: Option<&'a Path>, proxy: Option<&'a Url>) -> Reach<'a> {
    Reach { url, connect_to: None, ca, proxy }
}

async fn answers(reach: Reach<'_>) -> CheckResult {
    // As for a real message, the proxy of the environment is tried if there is no direct connection.
    let asked = match (ask(reach).await, proxy_of_environment(reach.url).filter(|_| reach.proxy.is_none())) {
        (Err(HttpError::NotSent { .. }), Some(proxy)) => ask(Reach { proxy: Some(&proxy), ..reach }).await,
        (asked, _) => asked,
    };
    match asked {
        // Any response shows that the server is reachable.
        Ok(()) | Err(HttpError::TooLong { .. }) => {
            CheckResult::ok("it answers; `understudy notify test` shows whether it takes a message".into())
        }
        Err(error) => CheckResult::warning(format!("notices would not be delivered: {}", chain(&error))),
    }
}

async fn ask(reach: Reach<'_>) -> Result<(), HttpError> {
    // A request to the full URL might count as a message.
    let mut root = reach.url.clone();
    root.set_path("/");
    root.set_query(None);
    let endpoint = Endpoint::open(Reach { url: &root, ..reach }, WITHIN)?;
    endpoint.call(endpoint.request(Method::HEAD), MAX_ANSWER).await.map(|_| ())
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use understudy_core::SiteNames;

    use understudy_config::Severity;

    use super::*;
    use crate::testing::{nobody, pair, scripted};

    #[tokio::test]
    async fn a_reachable_receiver_is_distinguished_from_one_that_is_gone() {
        let there = scripted(b"HTTP/1.1 404 Not CheckResult\r\ncontent-length: 0\r\n\r\n").await;
        let hook =
            |address: std::net::SocketAddr| format!("{{ webhook: {{ url: 'http://{address}/hook?key=secret' }} }}");
        let settings = format!("notify: [{}, {}],", hook(there), hook(nobody().await));
        let ctx = ReadContext::new(Arc::new(pair(&settings)), SiteNames::default());

        let results = all(&ctx).await;

        assert!(results[0].severity == Severity::Ok, "{results:?}");
        assert!(
            matches!(&results[1], CheckResult { severity: Severity::Warning, message: why, .. } if why.contains("refused")),
            "{results:?}"
        );
        assert!(!format!("{results:?}").contains("secret"), "{results:?}");
    }
}
