//! Checks that a machine has the address that traffic will be routed to, and that it will use the scheme of the
//! standby's URL.
//!
//! Even a refused connection shows that the machine exists, and the response to a TLS ClientHello shows whether it serves
//! https. Start reading at [`all`].

use std::io::{self, ErrorKind};
use std::net::SocketAddr;
use std::time::Duration;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::timeout;
use understudy_clients::http::shown;
use understudy_clients::tls::is_spoken_by;
use understudy_config::{CheckResult, Nexus, Place};

use crate::ReadContext;

const WITHIN: Duration = Duration::from_secs(3);

pub(super) async fn all(ctx: &ReadContext) -> Vec<CheckResult> {
    let Some(nexus) = &ctx.pair.nexus else { return Vec::new() };
    let (standby, port) = (&nexus.standby, port_of(&nexus.standby));
    let host = standby.url.host_str().unwrap_or_default().trim_matches(['[', ']']);
    let to = standby.connect_to.map_or_else(|| host.to_owned(), |to| to.ip.to_string());
    let connected = timeout(WITHIN, TcpStream::connect((to.as_str(), port))).await;
    let mut connected = connected.unwrap_or_else(|_late| Err(ErrorKind::TimedOut.into()));
    let scheme = match &mut connected {
        Ok(stream) => {
            let tls = timeout(WITHIN, is_spoken_by(stream, host)).await.ok().flatten();
            let has_both = tls == Some(true)
                && standby.url.scheme() == "http"
                && matches!(timeout(WITHIN, takes_plain_request(&to, port)).await, Ok(Ok(true)));
            tls.map(|tls| if has_both { heard_both(ctx, nexus) } else { heard(ctx, standby, tls) })
        }
        Err(_) => expected(ctx, nexus),
    };
    let address =
        standby.connect_to.map(|to| result_of(SocketAddr::new(to.ip, port), ctx.standby_site(), connected.map(drop)));
    let named = [("address", address), ("scheme", scheme)];
    named.into_iter().filter_map(|(name, found)| Some(found?.named(name))).collect()
}

/// Traefik answers both schemes on each port. Other servers that need TLS answer 400, or no HTTP at all.
async fn takes_plain_request(to: &str, port: u16) -> io::Result<bool> {
    let mut stream = TcpStream::connect((to, port)).await?;
    stream.write_all(b"HEAD / HTTP/1.1\r\nHost: understudy.invalid\r\nConnection: close\r\n\r\n").await?;
    let mut status = [0; b"HTTP/1.1 400".len()];
    stream.read_exact(&mut status).await?;
    Ok(status.starts_with(b"HTTP/") && !status.ends_with(b"400"))
}

fn result_of(address: SocketAddr, site: &str, connected: io::Result<()>) -> CheckResult {
    match connected {
        Ok(()) => CheckResult::ok(format!("{address} answers")),
        Err(error) if error.kind() == ErrorKind::ConnectionRefused => {
            CheckResult::ok(format!("a machine has {}", address.ip()))
        }
        Err(error) => CheckResult::warning(format!(
            "no machine answers at {address}, to which a failover routes traffic: {error}. That is right if a Service at {site} gets the \
             address only then; else correct the address of Nexus at {site}"
        )),
    }
}

/// Something listens already, such as an ingress controller.
fn heard(ctx: &ReadContext, standby: &Place, speaks_tls: bool) -> CheckResult {
    let (site, url, port) = (ctx.standby_site(), shown(&standby.url), port_of(standby));
    let spoken = if speaks_tls { "https" } else { "http" };
    if standby.url.scheme() == spoken {
        return CheckResult::ok(format!("port {port} at {site} serves {spoken}"));
    }
    CheckResult::error(format!(
        "the URL of Nexus at {site} is {url}, but port {port} there serves {spoken}: correct the scheme or the port of nexus.standby"
    ))
}

/// Without Nexus, Traefik answers http with 404 both on its port for http and on that for https.
fn heard_both(ctx: &ReadContext, Nexus { primary, standby, .. }: &Nexus) -> CheckResult {
    let (site, url, port) = (ctx.standby_site(), shown(&standby.url), port_of(standby));
    if primary.url.scheme() == "http" && port == port_of(primary) || port == 80 {
        return heard(ctx, standby, false);
    }
    CheckResult::warning(format!(
        "the URL of Nexus at {site} is {url}, and port {port} there answers both http and https. If it routes only https, correct the \
         scheme or the port of nexus.standby"
    ))
}

/// Nothing listens until Nexus runs. It gets the same resource as at the active site, so it will use the same scheme
/// unless that is patched.
fn expected(ctx: &ReadContext, Nexus { primary, standby, .. }: &Nexus) -> Option<CheckResult> {
    let (site, active, url, port) = (ctx.standby_site(), ctx.active_site(), shown(&standby.url), port_of(standby));
    let is_same = ctx.pair.deploy.as_ref().is_some_and(|deploy| deploy.patch.is_empty());
    let differs = match (primary.url.scheme(), standby.url.scheme()) {
        ("http", "https") => true,
        // On another port a proxy may add TLS at the active site alone.
        ("https", "http") => port == port_of(primary),
        ("https", "https") => {
            return Some(CheckResult::warning(format!(
                "the URL of Nexus at {site} is {url}, and nothing serves TLS on port {port} there now. Nexus itself serves http: unless \
                 its resource brings TLS with it, put an ingress controller or load balancer there, or write http in nexus.standby"
            )));
        }
        _ => false,
    };
    let why = format!(
        "the URL of Nexus at {site} is {url}, but the same Nexus serves {} at {active}, and nothing else listens on port {port} at {site}: \
         correct the scheme of nexus.standby",
        primary.url.scheme()
    );
    differs.then_some(if is_same { CheckResult::error(why) } else { CheckResult::warning(why) })
}

fn port_of(place: &Place) -> u16 {
    place.connect_to.and_then(|to| to.port).or(place.url.port_or_known_default()).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use understudy_core::SiteNames;

    use understudy_config::Severity;

    use super::*;
    use crate::testing::{nobody, pair, serve, silent};

    #[tokio::test]
    async fn a_machine_that_refuses_is_there_and_one_that_is_silent_may_not_be() {
        for address in [nobody().await, silent().await] {
            let results = tried(["http", "http"], address, "").await;

            assert!(matches!(&results[..], [CheckResult { severity: Severity::Ok, .. }]), "{results:?}");
        }
        let late = result_of("192.0.2.1:80".parse().unwrap(), "sh", Err(ErrorKind::TimedOut.into()));
        assert!(
            matches!(&late, CheckResult { severity: Severity::Warning, message: why, .. } if why.contains("correct the address of Nexus at sh")),
            "{late:?}"
        );
    }

    #[tokio::test]
    async fn what_listens_already_must_speak_the_scheme_of_the_url() {
        for (scheme, address, expected) in [
            ("http", serve(axum::Router::new()).await, "ok"),
            ("https", serve(axum::Router::new()).await, "broken"),
            ("https", tls_server("").await, "ok"),
            ("http", tls_server("").await, "broken"),
            ("http", tls_server("HTTP/1.1 400 Bad Request\r\n\r\n").await, "broken"),
            ("http", tls_server("HTTP/1.1 404 Not Found\r\n\r\n").await, "ok"),
        ] {
            assert_eq!(of_scheme(&tried([scheme, scheme], address, "").await), expected, "{scheme}");
        }
    }

    #[tokio::test]
    async fn http_on_a_port_that_answers_both_is_doubted_unless_the_active_site_uses_it() {
        let address = tls_server("HTTP/1.1 404 Not Found\r\n\r\n").await;

        assert_eq!(of_scheme(&tried(["https", "http"], address, "").await), "warning");
    }

    #[tokio::test]
    async fn where_nothing_listens_yet_the_active_site_shows_what_nexus_will_speak() {
        let (same, patched) = ("deploy: { manifest: /m },", "deploy: { manifest: /m, patch: [{ spec: {} }] },");
        for (schemes, deploy, expected) in [
            (["http", "https"], same, "broken"),
            (["https", "http"], same, "broken"),
            (["http", "https"], patched, "warning"),
            (["https", "https"], same, "warning"),
            (["http", "http"], same, "nothing"),
        ] {
            assert_eq!(of_scheme(&tried(schemes, nobody().await, deploy).await), expected, "{schemes:?} {deploy}");
        }
    }

    /// Refuses a handshake by an alert, as an ingress controller may for a name that it does not know yet. The second connection
    /// gets `plain`.
    async fn tls_server(plain: &'static str) -> SocketAddr {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        tokio::spawn(async move {
            let (mut stream, _) = listener.accept().await.unwrap();
            stream.write_all(&[0x15, 3, 3, 0, 2, 2, 40]).await.unwrap();
            let (mut second, _) = listener.accept().await.unwrap();
            second.write_all(plain.as_bytes()).await.unwrap();
            second.shutdown().await.unwrap();
            let _ = second.read_to_end(&mut Vec::new()).await;
        });
        address
    }

    /// - `schemes`: of the active site, and of the standby site.
    async fn tried(schemes: [&str; 2], address: SocketAddr, more: &str) -> Vec<CheckResult> {
        let [primary, standby] =
            schemes.map(|scheme| format!("{{ url: '{scheme}://nexus', connect_to: '{address}' }}"));
        let nexus = format!("nexus: {{ primary: {primary}, standby: {standby}, public: {primary} }}, {more}");
        all(&ReadContext::new(Arc::new(pair(&nexus)), SiteNames::default())).await
    }

    fn of_scheme(results: &[CheckResult]) -> &'static str {
        match results.iter().find(|result| result.key == "scheme").map(|result| result.severity) {
            Some(Severity::Ok) => "ok",
            Some(Severity::Error) => "broken",
            Some(Severity::Warning) => "warning",
            Some(Severity::Skipped) | None => "nothing",
        }
    }
}
