//! An HTTP client that reports whether a request was sent, and what was answered.
//!
//! In: the address ([`Reach`]). Out: an [`Answer`] whose body is limited while it is received, or an [`HttpError`] that
//! says what can be done: nothing was sent, or the outcome is unknown. It follows no redirect and uses no proxy of the
//! environment; each call has its own connection and a time limit. Secrets of the request are removed from the answer.
//! Start reading at [`Endpoint`].

pub mod probe;
mod secrets;

use std::net::SocketAddr;
use std::path::Path;
use std::time::Duration;

use bytes::BytesMut;
use http::header::{HOST, HeaderName};
use http::{HeaderMap, HeaderValue, Method, StatusCode};
use reqwest::redirect::Policy;
use reqwest::{Client, Proxy, RequestBuilder};
use tokio::time::{Instant, timeout_at};
use understudy_config::{CallUrl, ConnectTo, HttpProbe, Place, Webhook};
use url::{Host, Url};

use self::secrets::Secrets;
use crate::tls;

/// The time in a header such as `Date`, in whole seconds.
pub fn time_in(headers: &HeaderMap, name: HeaderName) -> Option<jiff::Timestamp> {
    jiff::fmt::rfc2822::parse(headers.get(name)?.to_str().ok()?).ok().map(|date| date.timestamp())
}

/// Limit for a connection: two retransmitted SYN packets (after 1 s and 3 s) fit in.
const CONNECT_WITHIN: Duration = Duration::from_secs(4);

/// The longest answer that is accepted from a webhook, a status page or the like.
pub const MAX_ANSWER: usize = 64 * 1024;

/// Why a call has no answer.
#[derive(Debug, thiserror::Error)]
pub enum HttpError {
    /// The settings cannot be used: correct them.
    #[error("failed to prepare a call of {target}: {why}")]
    Unusable {
        target: String,
        why: String,
        #[source]
        source: Option<Box<dyn std::error::Error + Send + Sync>>,
    },
    /// There was no connection, so nothing was sent: it is safe to retry.
    #[error("failed to connect to {target}")]
    NotSent { target: String, source: Box<dyn std::error::Error + Send + Sync> },
    /// The request was sent, at least in part, and no answer came: the outcome is unknown.
    #[error("no answer from {target}")]
    Lost { target: String, source: Box<dyn std::error::Error + Send + Sync> },
    /// The answer was interrupted.
    #[error("the answer of {target} was cut off after {received} bytes")]
    Cut {
        target: String,
        /// How much of the body was received.
        received: u64,
        source: Box<dyn std::error::Error + Send + Sync>,
    },
    /// The answer is longer than any expected one.
    #[error("the answer of {target} is longer than {limit} bytes")]
    TooLong { target: String, limit: usize },
}

/// The call timed out.
#[derive(Debug, thiserror::Error)]
#[error("timed out after {0:?}")]
struct TimedOut(Duration);

/// The address of a call.
#[derive(Debug, Clone, Copy)]
pub struct Reach<'a> {
    /// The URL; the certificate must name its host.
    pub url: &'a Url,
    /// Where to connect instead of resolving the host.
    pub connect_to: Option<ConnectTo>,
    /// PEM file with the roots to trust instead of the system's.
    pub ca: Option<&'a Path>,
    /// The proxy to use. Proxies from the environment are never used implicitly: an outage of the proxy must not look
    /// like an outage of the target.
    pub proxy: Option<&'a Url>,
}

impl<'a> From<&'a Place> for Reach<'a> {
    fn from(place: &'a Place) -> Self {
        Self { url: &place.url, connect_to: place.connect_to, ca: place.ca.as_deref(), proxy: None }
    }
}

impl<'a> From<&'a HttpProbe> for Reach<'a> {
    fn from(probe: &'a HttpProbe) -> Self {
        Self { url: &probe.url, connect_to: probe.connect_to, ca: probe.ca.as_deref(), proxy: probe.proxy.as_ref() }
    }
}

impl<'a> Reach<'a> {
    /// `url` with the roots and the proxy of `hook`.
    pub fn like(hook: &'a Webhook, url: &'a Url) -> Self {
        Self { url, connect_to: None, ca: hook.ca.as_deref(), proxy: hook.proxy.as_ref() }
    }
}

/// Scheme, host and port of a URL, or where it is if it is a secret.
pub fn shown_call(url: &CallUrl) -> String {
    match url {
        CallUrl::Plain(url) | CallUrl::Template(url, _) => shown(url),
        CallUrl::Secret(secret) => secret.to_string(),
    }
}

/// Servers and proxies keep an idle connection for longer.
const IDLE_FOR: Duration = Duration::from_secs(1);

/// An address that can be called.
#[derive(Debug, Clone)]
pub struct Endpoint {
    client: Client,
    /// The URL to connect to: that of the call, or the same with the port of `connect_to`.
    base: Url,
    /// The `Host` header, if it differs from that of `base`.
    host: Option<HeaderValue>,
    /// Scheme, host and port: path and query may be secrets, so no message contains them.
    target: String,
    within: Duration,
}

/// A complete response.
#[derive(Debug)]
pub struct Answer {
    pub status: StatusCode,
    pub headers: HeaderMap,
    /// The body, with the secrets of the request hidden.
    pub body: bytes::Bytes,
}

impl Endpoint {
    /// Prepares calls of `reach`, each within `within`. Nothing is sent.
    ///
    /// Connecting may take half of that time: a call that ends without a connection has certainly not been sent.
    ///
    /// # Errors
    /// [`HttpError::Unusable`] if the URL, `connect_to` or the CA file cannot be used.
    pub fn open(reach: Reach<'_>, within: Duration) -> Result<Self, HttpError> {
        Self::with_checks(reach, within, true, 0)
    }

    /// Like [`Endpoint::open`], for many calls that are safe to repeat: a connection is used again.
    ///
    /// # Errors
    /// The same.
    pub fn with_keep_alive(reach: Reach<'_>, within: Duration) -> Result<Self, HttpError> {
        Self::with_checks(reach, within, true, usize::MAX)
    }

    /// Like [`Endpoint::open`], but it accepts any certificate: send nothing secret. `host` replaces the header `Host`.
    ///
    /// # Errors
    /// The same.
    pub fn unverified(reach: Reach<'_>, host: Option<&str>, within: Duration) -> Result<Self, HttpError> {
        let endpoint = Self::with_checks(reach, within, false, 0)?;
        Ok(Self { host: host.and_then(|host| host.parse().ok()).or(endpoint.host), ..endpoint })
    }

    fn with_checks(reach: Reach<'_>, within: Duration, is_verified: bool, max_idle: usize) -> Result<Self, HttpError> {
        let target = shown(reach.url);
        let unusable = |why: &str, source| HttpError::Unusable { target: target.clone(), why: why.into(), source };
        let (base, host) = base_of(reach.url, reach.connect_to).map_err(|why| unusable(why, None))?;
        let mut builder = Client::builder()
            .redirect(Policy::none())
            .no_proxy()
            .connect_timeout(CONNECT_WITHIN.min(within / 2))
            // Usually a new connection for each call: an idle one may be broken, and then it is unclear whether the request was
            // sent.
            .pool_max_idle_per_host(max_idle)
            .pool_idle_timeout(IDLE_FOR)
            .user_agent(concat!("understudy/", env!("CARGO_PKG_VERSION")));
        if let Some(proxy) = reach.proxy {
            let proxy = Proxy::all(proxy.clone()).map_err(|source| unusable("its proxy", Some(source.into())))?;
            builder = builder.proxy(proxy);
        }
        if let (Some(to), Some(Host::Domain(name))) = (reach.connect_to, reach.url.host()) {
            builder = builder.resolve(name, SocketAddr::new(to.ip, base.port_or_known_default().unwrap_or(0)));
        }
        builder = match reach.url.scheme() {
            // Without TLS there is no need to read any roots, which takes milliseconds and may fail.
            "http" => builder.tls_certs_only([]),
            _ if !is_verified => builder.tls_certs_only([]).tls_danger_accept_invalid_certs(true),
            _ => {
                let trusted = tls::trust(reach.ca);
                builder.tls_backend_preconfigured(trusted.map_err(|source| unusable("TLS", Some(source.into())))?)
            }
        };
        tls::install_provider();
        let client = builder.build().map_err(|source| unusable("its client", Some(source.into())))?;
        Ok(Self { client, base, host, target, within })
    }

    /// A request of the URL itself.
    pub fn request(&self, method: Method) -> RequestBuilder {
        self.dressed(method, self.base.clone())
    }

    /// A request of `path` below the URL, with `query`.
    pub fn request_below(&self, method: Method, path: &str, query: &[(&str, &str)]) -> RequestBuilder {
        let mut url = self.base.clone();
        url.set_path(&format!("{}/{path}", self.base.path().trim_end_matches('/')));
        url.set_query(None);
        if !query.is_empty() {
            url.query_pairs_mut().extend_pairs(query);
        }
        self.dressed(method, url)
    }

    fn dressed(&self, method: Method, url: Url) -> RequestBuilder {
        let request = self.client.request(method, url);
        match &self.host {
            Some(host) => request.header(HOST, host),
            None => request,
        }
    }

    /// Sends `request` and reads the complete response, up to `limit` bytes.
    ///
    /// # Errors
    /// [`HttpError`].
    pub async fn call(&self, request: RequestBuilder, limit: usize) -> Result<Answer, HttpError> {
        let mut body = BytesMut::new();
        let head = self
            .stream(request, |chunk| {
                let fits = body.len() + chunk.len() <= limit;
                if fits {
                    body.extend_from_slice(chunk);
                }
                fits
            })
            .await?;
        if !head.whole {
            return Err(HttpError::TooLong { target: self.target.clone(), limit });
        }
        Ok(head.with(body.freeze()))
    }

    /// Sends `request` and passes each piece of the answer's body unchanged to `take`, which returns whether it wants
    /// more. Before a part of it is shown, use [`Streamed::with`].
    ///
    /// # Errors
    /// [`HttpError`].
    pub async fn stream(
        &self,
        request: RequestBuilder,
        mut take: impl FnMut(&[u8]) -> bool,
    ) -> Result<Streamed, HttpError> {
        let deadline = Instant::now() + self.within;
        let request = request.build().map_err(|source| self.unusable(source))?;
        let secrets = Secrets::of(&request);
        let mut answer = self.head(request, deadline).await?;
        let status = answer.status();
        let headers = std::mem::take(answer.headers_mut());
        let mut received = 0;
        let whole = loop {
            let cut = |source| HttpError::Cut { target: self.target.clone(), received, source };
            match timeout_at(deadline, answer.chunk()).await {
                Ok(Ok(Some(chunk))) if take(&chunk) => received += chunk.len() as u64,
                Ok(Ok(unwanted)) => break unwanted.is_none(),
                Ok(Err(source)) => return Err(cut(bare(source))),
                Err(_elapsed) => return Err(cut(Box::new(TimedOut(self.within)))),
            }
        };
        Ok(Streamed { status, headers, whole, secrets })
    }

    /// Sends `request` and returns the response body as a stream that can be the body of another request.
    ///
    /// # Errors
    /// [`HttpError`].
    pub async fn pass_on(&self, request: RequestBuilder) -> Result<(StatusCode, HeaderMap, reqwest::Body), HttpError> {
        let request = request.build().map_err(|source| self.unusable(source))?;
        let answer = self.head(request, Instant::now() + self.within).await?;
        Ok((answer.status(), answer.headers().clone(), answer.into()))
    }

    fn unusable(&self, source: reqwest::Error) -> HttpError {
        HttpError::Unusable { target: self.target.clone(), why: "the request".into(), source: Some(bare(source)) }
    }

    async fn head(&self, request: reqwest::Request, deadline: Instant) -> Result<reqwest::Response, HttpError> {
        let target = || self.target.clone();
        match timeout_at(deadline, self.client.execute(request)).await {
            Ok(Ok(answer)) => Ok(answer),
            Ok(Err(source)) if source.is_builder() => Err(self.unusable(source)),
            Ok(Err(source)) if source.is_connect() => {
                Err(HttpError::NotSent { target: target(), source: bare(source) })
            }
            Ok(Err(source)) => Err(HttpError::Lost { target: target(), source: bare(source) }),
            Err(_elapsed) => Err(HttpError::Lost { target: target(), source: Box::new(TimedOut(self.within)) }),
        }
    }

    /// A copy whose timeout is at most `limit`, which is the time left for a write.
    pub fn at_most(mut self, limit: Duration) -> Self {
        self.within = self.within.min(limit);
        self
    }

    /// A copy with the timeout `within`. The connect timeout is unchanged.
    pub fn within(mut self, within: Duration) -> Self {
        self.within = within;
        self
    }

    /// Scheme, host and port, for messages.
    pub fn target(&self) -> &str {
        &self.target
    }
}

/// The status and headers of a response whose body was streamed.
#[derive(Debug)]
pub struct Streamed {
    pub status: StatusCode,
    pub headers: HeaderMap,
    /// Whether the body was read to its end.
    pub whole: bool,
    secrets: Secrets,
}

impl Streamed {
    /// The answer with this part of its `body`, with the secrets of the request hidden.
    pub fn with(self, body: bytes::Bytes) -> Answer {
        Answer { status: self.status, headers: self.headers, body: self.secrets.hide(body) }
    }
}

fn bare(error: reqwest::Error) -> Box<dyn std::error::Error + Send + Sync> {
    error.without_url().into()
}

/// More redirects than this are treated as a loop.
pub const MAX_REDIRECTS: usize = 10;

/// The target of a redirect from `from`; `None` if the response is no redirect or its status is in `expected`.
pub fn redirect(from: &Url, status: StatusCode, headers: &HeaderMap, expected: &[u16]) -> Option<Url> {
    let is_followed = matches!(status.as_u16(), 301..=303 | 307 | 308) && !expected.contains(&status.as_u16());
    from.join(&String::from_utf8_lossy(headers.get("location").filter(|_| is_followed)?.as_bytes())).ok()
}

/// Whether the login for `own` may be sent to `other`: it is the same server, perhaps over TLS.
pub fn shares_login(own: &Url, other: &Url) -> bool {
    let is_upgrade =
        other.host() == own.host() && other.scheme() == "https" && (own.port(), other.port()) == (None, None);
    other.origin() == own.origin() || is_upgrade
}

/// Scheme, host and port of `url`.
pub fn shown(url: &Url) -> String {
    url.origin().ascii_serialization()
}

/// The URL to connect to, and the `Host` header if it differs.
///
/// The port of a URL takes precedence over that of an overridden address, and an address in a URL is never resolved:
/// both are put into the URL, and the header keeps the original name.
fn base_of(url: &Url, connect_to: Option<ConnectTo>) -> Result<(Url, Option<HeaderValue>), &'static str> {
    if !matches!(url.scheme(), "http" | "https") {
        return Err("its scheme is neither http nor https");
    }
    let host = url.host().ok_or("it has no host")?;
    let Some(to) = connect_to else { return Ok((url.clone(), None)) };
    let mut base = url.clone();
    if !matches!(host, Host::Domain(_)) {
        base.set_ip_host(to.ip).map_err(|()| "connect_to does not fit its host")?;
        if url.scheme() == "https" && base.host() != url.host() {
            return Err("with connect_to, an https URL needs a host name, which the certificate must name");
        }
    }
    base.set_port(to.port.or(url.port())).map_err(|()| "connect_to does not fit its port")?;
    let name = url.port().map_or_else(|| host.to_string(), |port| format!("{host}:{port}"));
    let header = HeaderValue::from_str(&name).map_err(|_| "its host is not a valid header value")?;
    Ok((base, Some(header)))
}

#[cfg(test)]
mod tests;
