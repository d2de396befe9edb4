//! Sends a GET to any HTTP service. Domain: `service`, unless another one is configured.
//!
//! | outcome | reading |
//! |---|---|
//! | a code of `expect` (any 2xx if left out), and the text of `contains` is in the first 64 KiB of the body | Up |
//! | such a code, and the text is not in the body | Down(WrongIdentity) |
//! | such a code, and the text is not in the first 64 KiB of a longer body | Unknown(TooLarge) |
//! | such a code, and a compression other than gzip and deflate | Unknown(WrongIdentity) |
//! | 401 | Unknown(Unauthorized) |
//! | 401 or 429 to a password, and the pause after it ([`crate::net::login`]) | Unknown(Unauthorized) |
//! | 403 | Unknown(Forbidden) |
//! | 5xx | Down(ServerError) |
//! | the `status` of a Nexus that is only watched answers, and its [database] fails | Down(DatabaseFails) |
//! | a redirect whose code is not in `expect` | the reading of its target; see [`Http::follow`] |
//! | any other code | Unknown(Unmapped) |
//! | no answer within the timeout | Down(TimedOut) |
//! | any Down through a proxy without TLS, unless the pair is only watched | Unknown(Unreachable) |
//! | no complete answer | as [`crate::net::fault`] lists |

use std::time::Duration;

use http::header::{ACCEPT_ENCODING, AUTHORIZATION};
use http::{HeaderValue, StatusCode};
use understudy_clients::http::{MAX_REDIRECTS, Reach, redirect, shares_login};
use understudy_clients::nexus::STATUS;
use understudy_config::HttpProbe;
use understudy_core::{Reading, Reason};
use url::Url;

use super::database;
use crate::ProbeError;
use crate::measurement::Measurement;
use crate::net::Net;
use crate::net::body_text::{Search, search};
use crate::net::http1::{Answer, Call, Keep, Target};

/// An HTTP service.
pub(crate) struct Http {
    target: Target,
    call: Call,
    settings: HttpProbe,
    net: Net,
    /// Whether the pair is only monitored, so that no reading can start a failover.
    is_only_watched: bool,
    /// For the `status` of a watched Nexus, which knows nothing of its disk.
    database: Option<Box<(Target, Call)>>,
}

impl Http {
    pub(crate) fn new(
        settings: &HttpProbe,
        connect_within: Duration,
        is_only_watched: bool,
        net: &mut Net,
    ) -> Result<Self, ProbeError> {
        let mut target = Target::new(&Reach::from(settings), connect_within, net)?;
        target.refusals.take_if(|_| settings.expect.iter().any(|code| matches!(code, 401 | 429)));
        let mut call = target.call(if settings.contains.is_some() { Keep::Beginning } else { Keep::Nothing })?;
        if settings.contains.is_some() {
            call.headers.insert(ACCEPT_ENCODING, HeaderValue::from_static("identity"));
        }
        if let (Some(user), Some(password)) = (&settings.user, &settings.password) {
            call = call.with_user(user, &password.read()?)?;
        }
        let nexus = settings.url.as_str().strip_suffix(STATUS).filter(|_| is_only_watched);
        let database = match nexus.and_then(|url| Url::parse(url).ok()) {
            Some(url) => {
                let target = Target::new(&Reach { url: &url, ..Reach::from(settings) }, connect_within, net)?;
                let call = database::call(&target)?;
                Some(Box::new((target, call)))
            }
            None => None,
        };
        Ok(Self { target, call, settings: settings.clone(), net: net.clone(), is_only_watched, database })
    }

    pub(crate) async fn measure(&self) -> Measurement {
        let measurement = self.ask().await;
        // Only an answer within TLS is surely the service's own: a proxy can close, stall, or answer a plain request (S4).
        let may_be_proxy = |reason| {
            let is_silence = matches!(reason, Reason::Refused | Reason::Reset | Reason::TimedOut);
            self.settings.proxy.is_some() && !self.is_only_watched && (self.target.tls.is_none() || is_silence)
        };
        match measurement.reading {
            Reading::Down(reason) if may_be_proxy(reason) => Measurement::unknown(
                Reason::Unreachable,
                format!("through a proxy: {}", measurement.detail.as_deref().unwrap_or_default()),
            ),
            // On the heap, because most probes never need it.
            reading
                if !reading.is_down()
                    && let Some((target, call)) = self.database.as_deref() =>
            {
                Box::pin(database::fault(target, call)).await.unwrap_or(measurement)
            }
            _ => measurement,
        }
    }

    async fn ask(&self) -> Measurement {
        match self.target.send(&self.call).await {
            Ok(answer) => match self.redirect(&self.settings.url, &answer) {
                None => self.interpret(&answer),
                // On the heap, because most probes never need it.
                Some(to) => Box::pin(self.follow(to)).await,
            },
            Err(fault) => fault.into(),
        }
    }

    fn redirect(&self, from: &Url, answer: &Answer) -> Option<Url> {
        redirect(from, answer.status, &answer.headers, &self.settings.expect)
    }

    /// Probes the target of a redirect. ~
    async fn follow(&self, to: Url) -> Measurement {
        let host = to.host_str().unwrap_or_default().to_owned();
        let measurement = self.arrive(to).await;
        let detail = || format!("redirected to {host}: {}", measurement.detail.as_deref().unwrap_or_default());
        match measurement.reading {
            Reading::Up => measurement,
            Reading::Down(_) if !self.is_only_watched => Measurement::unknown(Reason::Unmapped, detail()),
            reading => Measurement::of(reading, detail()),
        }
    }

    async fn arrive(&self, mut to: Url) -> Measurement {
        for _ in 0..MAX_REDIRECTS {
            // `connect_to` selects one site's server. Another name may resolve to the other site.
            if self.settings.connect_to.is_some() && to.host() != self.settings.url.host() {
                return Measurement::unknown(
                    Reason::Unmapped,
                    "not followed with connect_to; name the code in `expect`",
                );
            }
            let (target, call) = match self.hop(&to) {
                Ok(hop) => hop,
                Err(error) => return Measurement::unknown(Reason::Unmapped, error.to_string()),
            };
            match target.send(&call).await {
                Ok(answer) => match self.redirect(&to, &answer) {
                    Some(next) => to = next,
                    None => return self.interpret(&answer),
                },
                Err(fault) => return fault.into(),
            }
        }
        Measurement::unknown(
            Reason::Unmapped,
            "the redirects do not end; if they need cookies, name the code in `expect`",
        )
    }

    fn hop(&self, to: &Url) -> Result<(Target, Call), ProbeError> {
        let reach = Reach { url: to, ..Reach::from(&self.settings) };
        let mut target = Target::new(&reach, self.target.connect_within, &mut self.net.clone())?;
        target.refusals.clone_from(&self.target.refusals);
        let mut call = target.call(self.call.keep)?;
        let login = shares_login(&self.settings.url, to).then_some(AUTHORIZATION);
        for name in login.into_iter().chain([ACCEPT_ENCODING]) {
            call.headers.extend(self.call.headers.get(&name).map(|value| (name.clone(), value.clone())));
        }
        Ok((target, call))
    }

    fn interpret(&self, answer: &Answer) -> Measurement {
        let code = answer.status;
        let expect = &self.settings.expect;
        let expected = if expect.is_empty() { code.is_success() } else { expect.contains(&code.as_u16()) };
        if expected {
            return self.interpret_body(answer);
        }
        match code {
            StatusCode::UNAUTHORIZED => Measurement::unknown(Reason::Unauthorized, "401"),
            StatusCode::FORBIDDEN => Measurement::unknown(Reason::Forbidden, "403"),
            _ if code.is_server_error() => Measurement::down(Reason::ServerError, code.as_str()),
            _ => Measurement::unknown(Reason::Unmapped, format!("status {} is not expected", code.as_str())),
        }
    }

    fn interpret_body(&self, answer: &Answer) -> Measurement {
        let Some(text) = &self.settings.contains else { return Measurement::up() };
        match search(answer, text) {
            Search::Found => Measurement::up(),
            Search::Missing => Measurement::down(Reason::WrongIdentity, "the expected text is not in the answer"),
            Search::Cut => Measurement::unknown(Reason::TooLarge, "the expected text is not in the first 64 KiB"),
            Search::Unreadable => Measurement::unknown(Reason::WrongIdentity, "the answer cannot be uncompressed"),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::io::Read;

    use serde_json::json;
    use understudy_core::Reading::{self, Down, Unknown, Up};

    use super::*;
    use crate::testing::{PATIENCE, Reply, Server, Then, nobody};

    #[tokio::test]
    async fn each_code_has_its_reading() {
        let table = [
            (200, Up),
            (204, Up),
            (301, Unknown(Reason::Unmapped)),
            (307, Unknown(Reason::Unmapped)),
            (400, Unknown(Reason::Unmapped)),
            (401, Unknown(Reason::Unauthorized)),
            (403, Unknown(Reason::Forbidden)),
            (404, Unknown(Reason::Unmapped)),
            (429, Unknown(Reason::Unmapped)),
            (500, Down(Reason::ServerError)),
            (502, Down(Reason::ServerError)),
            (503, Down(Reason::ServerError)),
        ];
        for (code, reading) in table {
            let server = Server::saying(Reply::of(code, &[], "hello")).await;

            assert_eq!(measure(&server, &[], None).await, reading, "{code}");
        }
    }

    #[tokio::test]
    async fn only_the_codes_that_are_expected_are_up() {
        let moved = Server::saying(Reply::of(301, &[], "")).await;
        let fine = Server::saying(Reply::of(200, &[], "")).await;

        assert_eq!(measure(&moved, &[301, 302], None).await, Up);
        assert_eq!(measure(&fine, &[301, 302], None).await, Unknown(Reason::Unmapped));
    }

    #[tokio::test]
    async fn an_answer_without_our_text_is_not_ours() {
        let server = Server::saying(Reply::of(200, &[], "Welcome to nginx!")).await;

        assert_eq!(measure(&server, &[], Some("to nginx")).await, Up);
        assert_eq!(measure(&server, &[], Some("Nexus")).await, Down(Reason::WrongIdentity));
    }

    #[tokio::test]
    async fn a_text_that_may_come_later_in_a_huge_answer_is_no_proof() {
        let huge = format!("HTTP/1.1 200 OK\r\n\r\nfirst{}", "x".repeat(1024 * 1024));
        let server = Server::saying(Reply::raw(huge, Then::Hang)).await;

        assert_eq!(measure(&server, &[], Some("first")).await, Up);
        assert_eq!(measure(&server, &[], Some("last")).await, Unknown(Reason::TooLarge));
        assert_eq!(measure(&server, &[], None).await, Up, "the code alone is enough where no text is asked for");
    }

    #[tokio::test]
    async fn without_an_answer_the_fault_decides() {
        let garbage = Server::saying(Reply::raw("\r\n\u{0}\u{0}\r\n", Then::Close)).await;
        let silent = Server::saying(Reply::raw("", Then::Reset)).await;
        let url = format!("http://{}/", nobody().await).parse().unwrap();

        assert_eq!(measure(&garbage, &[], None).await, Unknown(Reason::Unparsable));
        assert_eq!(measure(&silent, &[], None).await, Down(Reason::Reset));
        assert_eq!(http(url, &[], None).measure().await.reading, Down(Reason::Refused));
    }

    #[tokio::test]
    async fn a_redirect_is_followed_and_a_failure_behind_it_starts_no_failover() {
        let server = Server::with(|asked| match asked.path.as_str() {
            "/health" => Reply::of(302, &[("location", "login?next=1")], ""),
            "/login?next=1" => Reply::of(200, &[], "Sign in"),
            "/broken" => Reply::of(301, &[("location", "/503")], ""),
            "/503" => Reply::of(503, &[], ""),
            _ => Reply::of(307, &[("location", "/loop")], ""),
        })
        .await;
        let at = |path| http(server.url(("http", path)), &[], None);

        assert_eq!(measure(&server, &[], Some("Sign in")).await, Up);
        assert_eq!(measure(&server, &[302], Some("Sign in")).await, Down(Reason::WrongIdentity), "it was followed");
        assert_eq!(at("/loop").measure().await.reading, Unknown(Reason::Unmapped));
        assert_eq!(at("/broken").measure().await.reading, Unknown(Reason::Unmapped));
        assert_eq!(Http { is_only_watched: true, ..at("/broken") }.measure().await.reading, Down(Reason::ServerError));
    }

    #[tokio::test]
    async fn the_login_stays_with_its_server_and_connect_to_with_its_name() {
        let other = Server::saying(Reply::of(200, &[], "")).await;
        let away = format!("http://localhost:{}/", other.address.port());
        let own = Server::with(move |asked| {
            Reply::of(302, &[("location", if asked.path == "/" { "/next" } else { &away })], "")
        })
        .await;
        let password = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&password, "secret").unwrap();
        let url = own.url(("http", "/"));

        let logs_in =
            made(json!({ "url": url, "user": "ops", "password": format!("file:{}", password.path().display()) }));
        let pinned = made(json!({ "url": url, "connect_to": "127.0.0.1" }));

        assert_eq!(logs_in.measure().await.reading, Up);
        assert!(own.asked().iter().all(|asked| asked.header("authorization") == Some("Basic b3BzOnNlY3JldA==")));
        assert_eq!(pinned.measure().await.reading, Unknown(Reason::Unmapped));
        assert_eq!(other.asked().iter().map(|asked| asked.header("authorization")).collect::<Vec<_>>(), [None]);
    }

    #[tokio::test]
    async fn the_text_is_found_in_a_compressed_page_and_in_another_character_set() {
        let gbk = encoding_rs::GBK.encode("<meta charset='gb2312'>欢迎").0.into_owned();
        let gzip = |bytes: &[u8]| {
            let mut packed = Vec::new();
            flate2::read::GzEncoder::new(bytes, flate2::Compression::fast()).read_to_end(&mut packed).unwrap();
            packed
        };
        let table = [
            (("content-type", "text/html"), gbk.clone(), Up),
            (("content-type", "text/plain; charset=GBK"), gbk[23..].to_vec(), Up),
            (("content-type", "text/html; charset=ISO-8859-1"), "欢迎".into(), Up),
            (("content-encoding", "gzip"), gzip(&gbk), Up),
            (("content-encoding", "gzip"), gzip(b"other"), Down(Reason::WrongIdentity)),
            (("content-encoding", "gzip"), gzip(&vec![0; 1 << 20]), Unknown(Reason::TooLarge)),
            (("content-encoding", "br"), vec![1, 2, 3], Unknown(Reason::WrongIdentity)),
        ];
        for (header, body, reading) in table {
            let server = Server::saying(Reply::of(200, &[header], body)).await;

            assert_eq!(measure(&server, &[], Some("欢迎")).await, reading, "{header:?}");
        }
    }

    #[tokio::test]
    async fn a_refused_password_is_not_sent_again_unless_the_refusal_is_expected() {
        for (expect, reading, logins) in [(200, Unknown(Reason::Unauthorized), 1), (401, Up, 3)] {
            let server = Server::saying(Reply::of(401, &[], "")).await;
            let url = server.url(("http", "/"));
            let probe = made(json!({ "url": url, "user": "ops", "password": "env:PATH", "expect": [expect] }));

            for _ in 0..3 {
                assert_eq!(probe.measure().await.reading, reading);
            }

            assert_eq!(server.asked().iter().filter(|asked| asked.header("authorization").is_some()).count(), logins);
        }
    }

    #[tokio::test]
    async fn a_watched_nexus_is_down_if_its_database_fails_and_up_if_it_only_hides_its_repositories() {
        for (code, is_only_watched, expected) in
            [(500, true, Reading::Down(Reason::DatabaseFails)), (401, true, Reading::Up), (500, false, Reading::Up)]
        {
            let of = move |path: &str| if path == "/nexus/service/rest/v1/repositories" { code } else { 200 };
            let server = Server::with(move |asked| Reply::of(of(&asked.path), &[], "")).await;
            let settings = json!({ "url": server.url(("http", "/nexus/service/rest/v1/status")) });
            let probe =
                Http::new(&serde_json::from_value(settings).unwrap(), PATIENCE, is_only_watched, &mut Net::default());

            assert_eq!(probe.unwrap().measure().await.reading, expected);
        }
    }

    async fn measure(server: &Server, expect: &[u16], contains: Option<&str>) -> Reading {
        http(server.url(("http", "/health")), expect, contains).measure().await.reading
    }

    fn http(url: Url, expect: &[u16], contains: Option<&str>) -> Http {
        made(json!({ "url": String::from(url), "expect": expect, "contains": contains }))
    }

    fn made(seen: serde_json::Value) -> Http {
        Http::new(&serde_json::from_value(seen).unwrap(), PATIENCE, false, &mut Net::default()).unwrap()
    }
}
