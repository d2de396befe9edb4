//! Sends a request to any HTTP service. Domain: `service`, unless another one is configured.
//!
//! | outcome | reading |
//! |---|---|
//! | a code of `expect` (any 2xx if left out), and the first 64 KiB of the body are as the settings demand | Up |
//! | such a code, and the text of `contains` is not in the body | Down(WrongIdentity) |
//! | such a code, and the body misses `not_contains`, `expect_text` or `expect_json` | Down(UnexpectedAnswer) |
//! | such a code, and what is demanded is not in the first 64 KiB of a longer body | Unknown(TooLarge) |
//! | such a code, and a compression other than gzip and deflate | Unknown(WrongIdentity) |
//! | an answer that would be Up, after more than `max_response_time` | Down(TooSlow) |
//! | 401 | Unknown(Unauthorized) |
//! | 401 or 429 to a password, and the pause after it ([`crate::net::login`]) | Unknown(Unauthorized) |
//! | 403 | Unknown(Forbidden) |
//! | 5xx | Down(ServerError) |
//! | the `status` of a Nexus that is only watched answers, and [more of it](super::watched_nexus) fails | Down |
//! | a redirect within the host, whose code is not in `expect` | the reading of its target; see [`Http::follow`] |
//! | such a redirect to another host | Unknown(OtherHost) |
//! | any other code | Unknown(Unmapped) |
//! | no answer within the timeout | Down(TimedOut) |
//! | any Down through a proxy without TLS, unless the pair is only watched | Unknown(Unreachable) |
//! | no complete answer | as [`crate::net::fault`] lists |

use std::time::Duration;

use http::header::ACCEPT_ENCODING;
use http::{HeaderValue, StatusCode};
use understudy_clients::http::probe::{Demands, Miss, Request, is_own_host};
use understudy_clients::http::{MAX_REDIRECTS, Reach, redirect};
use understudy_config::{HttpProbe, Span};
use understudy_core::{Purpose, Reading, Reason};
use url::Url;

use super::watched_nexus::WatchedNexus;
use crate::measurement::Measurement;
use crate::net::http1::{Answer, Call, Keep, Target};
use crate::net::{Net, body_text};
use crate::{ProbeError, clock};

/// An HTTP service.
pub(crate) struct Http {
    target: Target,
    call: Call,
    request: Request,
    demands: Demands,
    settings: HttpProbe,
    net: Net,
    /// That of its pair; none for a self-check.
    purpose: Option<Purpose>,
    nexus: Option<Box<WatchedNexus>>,
}

impl Http {
    pub(crate) fn new(
        settings: &HttpProbe,
        connect_within: Duration,
        purpose: Option<Purpose>,
        net: &mut Net,
    ) -> Result<Self, ProbeError> {
        let mut target = Target::new(&Reach::from(settings), connect_within, net)?;
        target.refusals.take_if(|_| settings.expect.iter().any(|code| matches!(code, 401 | 429)));
        let (request, demands) = (Request::of(settings)?, Demands::of(settings)?);
        let call = call_of(&target, &request, settings)?;
        let nexus = match purpose {
            Some(Purpose::Watch) => WatchedNexus::of(settings, &request, connect_within, net)?.map(Box::new),
            _ => None,
        };
        Ok(Self { target, call, request, demands, settings: settings.clone(), net: net.clone(), purpose, nexus })
    }

    /// Whether the pair is only monitored, so that no reading can start a failover.
    fn is_only_watched(&self) -> bool {
        self.purpose == Some(Purpose::Watch)
    }

    pub(crate) async fn measure(&self) -> Measurement {
        let began = clock::since_boot();
        let measurement = self.ask().await;
        let took = clock::since_boot().saturating_sub(began);
        // Only an answer within TLS is surely the service's own: a proxy can close, stall, or answer a plain request (S4).
        let may_be_proxy = |reason| {
            let is_silence = matches!(reason, Reason::Refused | Reason::Reset | Reason::TimedOut | Reason::TooSlow);
            self.settings.proxy.is_some() && !self.is_only_watched() && (self.target.tls.is_none() || is_silence)
        };
        let measurement = within_limit(measurement, took, self.settings.max_response_time);
        match (measurement.reading, &self.nexus) {
            (Reading::Down(reason), _) if may_be_proxy(reason) => Measurement::unknown(
                Reason::Unreachable,
                format!("through a proxy: {}", measurement.detail.as_deref().unwrap_or_default()),
            ),
            (Reading::Down(_) | Reading::Unknown(Reason::Unreachable | Reason::LocalDns), _) | (_, None) => measurement,
            // On the heap, because most probes never need it.
            (_, Some(nexus)) => Box::pin(nexus.fault()).await.unwrap_or(measurement),
        }
    }

    async fn ask(&self) -> Measurement {
        match self.target.send(&self.call).await {
            Ok(answer) => match self.redirect(&self.settings.url, &answer) {
                None => self.interpret(&answer),
                // On the heap, because most probes never need it.
                Some(to) => Box::pin(self.follow(answer.status, to)).await,
            },
            Err(fault) => fault.into(),
        }
    }

    fn redirect(&self, from: &Url, answer: &Answer) -> Option<Url> {
        redirect(from, answer.status, &answer.headers, &self.settings.expect)
    }

    /// Probes the target of a redirect. The service has answered, so a failure there starts no failover.
    async fn follow(&self, status: StatusCode, to: Url) -> Measurement {
        let host = to.host_str().unwrap_or_default().to_owned();
        let measurement = self.arrive(status, to).await;
        let detail = || format!("redirected to {host}: {}", measurement.detail.as_deref().unwrap_or_default());
        match measurement.reading {
            Reading::Up | Reading::Unknown(Reason::OtherHost) => measurement,
            Reading::Down(_) if !self.is_only_watched() => Measurement::unknown(Reason::Unmapped, detail()),
            reading => Measurement::of(reading, detail()),
        }
    }

    async fn arrive(&self, mut status: StatusCode, mut to: Url) -> Measurement {
        let mut request = self.request.clone();
        for _ in 0..MAX_REDIRECTS {
            // `connect_to` selects one site's server. Another name may resolve to the other site.
            if self.settings.connect_to.is_some() && to.host() != self.settings.url.host() {
                return Measurement::unknown(
                    Reason::Unmapped,
                    "not followed with connect_to; name the code in `expect`",
                );
            }
            // A self-check only asks whether the network works, and any host shows that.
            if self.purpose.is_some() && !is_own_host(&self.settings, &to) {
                let host = to.host_str().unwrap_or_default();
                let detail =
                    format!("{host}; probe an address that needs no login, or add that host to `redirects_to`");
                return Measurement::unknown(Reason::OtherHost, detail);
            }
            request = request.redirected(status, &self.settings.url, &to);
            let (target, call) = match self.hop(&to, &request) {
                Ok(hop) => hop,
                Err(error) => return Measurement::unknown(Reason::Unmapped, error.to_string()),
            };
            match target.send(&call).await {
                Ok(answer) => match self.redirect(&to, &answer) {
                    Some(next) => (status, to) = (answer.status, next),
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

    fn hop(&self, to: &Url, request: &Request) -> Result<(Target, Call), ProbeError> {
        let reach = Reach { url: to, ..Reach::from(&self.settings) };
        let mut target = Target::new(&reach, self.target.connect_within, &mut self.net.clone())?;
        target.refusals.clone_from(&self.target.refusals);
        let call = call_of(&target, request, &self.settings)?;
        Ok((target, call))
    }

    fn interpret(&self, answer: &Answer) -> Measurement {
        let code = answer.status;
        let expect = &self.settings.expect;
        let expected = if expect.is_empty() { code.is_success() } else { expect.contains(&code.as_u16()) };
        match code {
            _ if expected && self.settings.judges_body() => self.interpret_body(answer),
            _ if expected => Measurement::up(),
            StatusCode::UNAUTHORIZED => Measurement::unknown(Reason::Unauthorized, "401"),
            StatusCode::FORBIDDEN => Measurement::unknown(Reason::Forbidden, "403"),
            _ if code.is_server_error() => Measurement::down(Reason::ServerError, code.as_str()),
            _ => Measurement::unknown(Reason::Unmapped, format!("status {} is not expected", code.as_str())),
        }
    }

    fn interpret_body(&self, answer: &Answer) -> Measurement {
        let Some(body) = body_text::read(answer) else {
            return Measurement::unknown(Reason::WrongIdentity, "the answer cannot be uncompressed");
        };
        let is_missing = |wanted: &String| !body.texts.iter().any(|text| text.contains(wanted));
        let lacks_text = self.settings.contains.as_ref().is_some_and(is_missing);
        match self.demands.miss(&body.texts) {
            _ if lacks_text && !body.is_cut => {
                Measurement::down(Reason::WrongIdentity, "the expected text is not in the answer")
            }
            Some(Miss::Has(why)) => Measurement::down(Reason::UnexpectedAnswer, self.request.without_secrets(why)),
            _ if lacks_text => Measurement::unknown(Reason::TooLarge, "the expected text is not in the first 64 KiB"),
            Some(Miss::Lacks(why)) if !body.is_cut => Measurement::down(Reason::UnexpectedAnswer, why),
            Some(Miss::Lacks(_)) => {
                Measurement::unknown(Reason::TooLarge, "only the first 64 KiB of the answer are examined")
            }
            None => Measurement::up(),
        }
    }
}

fn call_of(target: &Target, request: &Request, settings: &HttpProbe) -> Result<Call, ProbeError> {
    let mut call = target.call(if settings.judges_body() { Keep::Beginning } else { Keep::Nothing })?;
    if settings.judges_body() {
        call.headers.insert(ACCEPT_ENCODING, HeaderValue::from_static("identity"));
    }
    // Many servers refuse a POST that does not say how long its empty body is.
    if request.body.is_empty() && matches!(request.method.as_str(), "POST" | "PUT" | "PATCH") {
        call.headers.insert(http::header::CONTENT_LENGTH, HeaderValue::from_static("0"));
    }
    call.headers.extend(request.headers.clone());
    Ok(Call { method: request.method.clone(), body: request.body.clone(), ..call })
}

fn within_limit(measurement: Measurement, took: Duration, limit: Option<Span>) -> Measurement {
    match limit.filter(|limit| measurement.reading.is_up() && took > limit.0) {
        Some(limit) => Measurement::down(Reason::TooSlow, format!("{} ms, and the limit is {limit}", took.as_millis())),
        None => measurement,
    }
}

#[cfg(test)]
mod tests;
