//! A small HTTP client: a new connection for every request, limited in time and size.
//!
//! In: a [`Target`] (an address, parsed once) and a [`Call`] to it (created once, sent as often as needed). Out: an
//! [`Answer`], or the [`Fault`]. It follows no redirect, uses only a proxy that is named, keeps no connection and resumes no TLS session,
//! so that every probe works like a new user. The caller sets the total timeout; connecting has its own.
//! [`crate::net::fault`] lists the readings of errors. Start reading at [`Target::send`].

use std::future::{Future, poll_fn};
use std::net::SocketAddr;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use bytes::{Bytes, BytesMut};
use http::header::{AUTHORIZATION, CONNECTION, HOST, USER_AGENT};
use http::{HeaderMap, HeaderValue, Method, Request, StatusCode, Uri};
use http_body_util::{BodyExt, Full};
use hyper::body::{Body, Incoming};
use hyper::client::conn::http1::{Builder, Connection};
use hyper_util::rt::TokioIo;
use rustls::ClientConfig;
use rustls::pki_types::ServerName;
use secrecy::{ExposeSecret, SecretString};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio::task::unconstrained;
use tokio_rustls::TlsConnector;
use understudy_clients::http::Reach;
use understudy_clients::tls::RootsIn;
use understudy_core::{Reading, Reason};
use url::{Host, Url};

use crate::ProbeError;
use crate::net::Net;
use crate::net::connect::Destination;
use crate::net::fault::{Fault, Stage};
use crate::net::login::Refusals;
use crate::net::tunnel::ProxyRoute;

/// The longest body that is read.
pub(crate) const MAX_BODY: usize = 64 * 1024;

/// The limit for the response headers, including all interim responses. hyper reads in steps of 8 KiB.
const MAX_HEAD: usize = 16 * 1024;

/// An address of an HTTP service.
pub(crate) struct Target {
    pub(crate) destination: Destination,
    /// The proxy, if there is one.
    proxy: Option<Box<ProxyRoute>>,
    pub(crate) tls: Option<Tls>,
    /// From the URL, even if another address is connected to.
    host: HeaderValue,
    /// As the URL has it; for a proxy that forwards the request, with scheme and host.
    path: String,
    query: Option<String>,
    pub(crate) connect_within: Duration,
    /// Tells it from other servers, also from the other site's one with the same URL.
    server: Box<str>,
    /// `None` where a refused login is an answer like any other.
    pub(crate) refusals: Option<Arc<Refusals>>,
}

pub(crate) struct Tls {
    config: Arc<ClientConfig>,
    name: ServerName<'static>,
    /// For the remedy if the certificate is refused.
    pub(crate) roots: RootsIn,
}

/// A request, ready to be sent.
#[derive(Clone)]
pub(crate) struct Call {
    pub(crate) method: Method,
    pub(crate) uri: Uri,
    pub(crate) headers: HeaderMap,
    pub(crate) body: Bytes,
    pub(crate) keep: Keep,
}

/// How much of a body is needed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Keep {
    /// None: the head is enough.
    Nothing,
    /// All of it; more than [`MAX_BODY`] is a fault.
    Whole,
    /// Its first [`MAX_BODY`] bytes.
    Beginning,
}

#[derive(Debug)]
pub(crate) struct Answer {
    pub(crate) status: StatusCode,
    pub(crate) headers: HeaderMap,
    /// The part of the body that was requested.
    pub(crate) body: Bytes,
    /// Whether the body is longer.
    pub(crate) cut: bool,
}

impl Answer {
    /// A header as text; empty if it is missing or not text.
    pub(crate) fn header(&self, name: &str) -> &str {
        self.headers.get(name).and_then(|value| value.to_str().ok()).unwrap_or_default()
    }
}

impl Target {
    /// Prepares calls of `reach`. Reads its root certificates, sends nothing.
    pub(crate) fn new(reach: &Reach<'_>, connect_within: Duration, net: &mut Net) -> Result<Self, ProbeError> {
        let config = match reach.url.scheme() {
            "http" => None,
            "https" => Some(net.trust(reach.ca)?),
            other => {
                return Err(unusable(reach.url, format!("its scheme is {other}, and only http and https are spoken")));
            }
        };
        let mut target = Self::with_tls(reach, config, connect_within, net)?;
        // Proxies usually open tunnels only to port 443.
        if let Some(proxy) = target.proxy.as_mut().filter(|_| target.tls.is_none()) {
            proxy.forwards = true;
            target.path.insert_str(0, &reach.url.origin().ascii_serialization());
        }
        Ok(target)
    }

    /// The same with an existing TLS configuration.
    pub(crate) fn with_tls(
        reach: &Reach<'_>,
        config: Option<Arc<ClientConfig>>,
        connect_within: Duration,
        net: &mut Net,
    ) -> Result<Self, ProbeError> {
        let url = reach.url;
        if !url.username().is_empty() || url.password().is_some() {
            return Err(unusable(url, "it holds credentials; write them as a secret of their own".into()));
        }
        let host = url.host().ok_or_else(|| unusable(url, "it has no host".into()))?;
        let tls = match config {
            Some(config) => Some(Tls { config, name: server_name(&host, url)?, roots: RootsIn::Settings }),
            None => None,
        };
        let proxy = match reach.proxy {
            Some(proxy) => {
                let at = Reach { url: proxy, connect_to: None, ca: None, proxy: None };
                let host = proxy.host().ok_or_else(|| unusable(proxy, "it has no host".into()))?;
                let way = ProxyRoute::through(proxy, destination(&host, &at, net)?, url);
                Some(Box::new(way.ok_or_else(|| unusable(proxy, "it cannot be used as a proxy".into()))?))
            }
            None => None,
        };
        Ok(Self {
            destination: destination(&host, reach, net)?,
            proxy,
            tls,
            host: host_header(url)?,
            path: url.path().to_owned(),
            query: url.query().map(str::to_owned),
            connect_within,
            server: format!("{}{:?}", url.origin().ascii_serialization(), reach.connect_to).into(),
            refusals: Some(net.refusals()),
        })
    }

    /// Verifies the certificate against `name` instead of the URL's host.
    pub(crate) fn named(mut self, name: &str) -> Result<Self, ProbeError> {
        if let Some(tls) = &mut self.tls {
            tls.name = ServerName::try_from(name.to_owned()).map_err(|_| ProbeError::Setting {
                what: "tls-server-name",
                why: format!("{name:?} is not a valid name"),
            })?;
        }
        Ok(self)
    }

    /// A call of the URL itself.
    pub(crate) fn call(&self, keep: Keep) -> Result<Call, ProbeError> {
        let path = &self.path;
        let path = self.query.as_ref().map_or_else(|| path.to_owned(), |query| format!("{path}?{query}"));
        self.make(Method::GET, &path, keep)
    }

    /// A call of `path` (with its query) below the URL.
    pub(crate) fn call_below(&self, method: Method, path: &str, keep: Keep) -> Result<Call, ProbeError> {
        self.make(method, &format!("{}/{path}", self.path.trim_end_matches('/')), keep)
    }

    fn make(&self, method: Method, path: &str, keep: Keep) -> Result<Call, ProbeError> {
        let uri = Uri::try_from(path)
            .map_err(|error| ProbeError::Setting { what: "the path of the URL", why: format!("{path:?}: {error}") })?;
        let mut headers = HeaderMap::with_capacity(4);
        headers.insert(HOST, self.host.clone());
        headers.insert(USER_AGENT, HeaderValue::from_static(concat!("understudy/", env!("CARGO_PKG_VERSION"))));
        headers.insert(CONNECTION, HeaderValue::from_static("close"));
        Ok(Call { method, uri, headers, body: Bytes::new(), keep })
    }

    /// A new connection, without TLS.
    pub(crate) async fn connect(&self) -> Result<TcpStream, Fault> {
        match &self.proxy {
            None => self.destination.connect(self.connect_within).await,
            // On the heap, because it is much larger, too.
            Some(way) => Box::pin(way.connect(self.connect_within)).await,
        }
    }

    /// Sends `call` on a new connection and reads the answer.
    pub(crate) async fn send(&self, call: &Call) -> Result<Answer, Fault> {
        let password = call.headers.get(AUTHORIZATION).filter(|value| value.as_bytes().starts_with(b"Basic"));
        match self.refusals.as_ref().zip(password) {
            None => self.send_as_it_is(call).await,
            // On the heap, because most probes never need it.
            Some((refusals, password)) => Box::pin(self.log_in(call, refusals, password)).await,
        }
    }

    /// Sends a password unless it was refused recently. Then the call goes without it, and counts only if it shows an outage: a
    /// probe that stayed Unknown would prevent a failover.
    async fn log_in(&self, call: &Call, refusals: &Refusals, password: &HeaderValue) -> Result<Answer, Fault> {
        let login = (self.server.clone(), password.clone());
        let anonymous = async || {
            let mut call = call.clone();
            call.headers.remove(AUTHORIZATION);
            self.send_as_it_is(&call).await
        };
        if let Some(fault) = refusals.paused(&login) {
            let answer = anonymous().await?;
            return if matches!(answer.status.as_u16(), 404 | 410 | 500..) { Ok(answer) } else { Err(fault) };
        }
        let answer = self.send_as_it_is(call).await?;
        let is_refused = match answer.status {
            StatusCode::UNAUTHORIZED => true,
            // A limit on requests of any kind says nothing about the user.
            StatusCode::TOO_MANY_REQUESTS => !anonymous().await.is_ok_and(|other| other.status == answer.status),
            _ => false,
        };
        if is_refused { Err(refusals.pause(login, answer.status)) } else { Ok(answer) }
    }

    async fn send_as_it_is(&self, call: &Call) -> Result<Answer, Fault> {
        let stream = self.connect().await?;
        match &self.tls {
            None => exchange(stream, call).await,
            // On the heap, because it is much larger than what a call without TLS needs.
            Some(tls) => Box::pin(async { exchange(tls.handshake(stream).await?, call).await }).await,
        }
    }
}

impl Tls {
    pub(crate) async fn handshake(
        &self,
        stream: TcpStream,
    ) -> Result<tokio_rustls::client::TlsStream<TcpStream>, Fault> {
        // The handshake and the request are small consecutive writes, which Nagle's algorithm would delay.
        stream.set_nodelay(true).map_err(|error| Fault::io(Stage::Tls, &error))?;
        let connector = TlsConnector::from(self.config.clone());
        connector.connect(self.name.clone(), stream).await.map_err(|error| Fault::tls(&error, self.roots))
    }
}

impl Call {
    /// With user and password.
    pub(crate) fn with_user(self, user: &str, password: &SecretString) -> Result<Self, ProbeError> {
        let value = format!("Basic {}", BASE64_STANDARD.encode(format!("{user}:{}", password.expose_secret())));
        self.authorized(&value)
    }

    /// With the value of an `Authorization` header.
    pub(crate) fn authorized(mut self, value: &str) -> Result<Self, ProbeError> {
        self.headers.insert(AUTHORIZATION, secret_header(value)?);
        Ok(self)
    }

    /// The same call with a suffix appended to its path.
    pub(crate) fn further(&self, method: Method, digits: u64) -> Self {
        let path = format!("{}{digits:02}", self.uri.path());
        let uri = Uri::try_from(path).expect("digits may stand at the end of a path that was taken");
        Self { method, uri, ..self.clone() }
    }

    fn request(&self) -> Request<Full<Bytes>> {
        let mut request = Request::new(Full::new(self.body.clone()));
        *request.method_mut() = self.method.clone();
        *request.uri_mut() = self.uri.clone();
        *request.headers_mut() = self.headers.clone();
        request
    }
}

/// One request and its answer. The connection is driven here and not in a separate task, so it ends when this is
/// dropped.
pub(crate) async fn exchange<S: AsyncRead + AsyncWrite + Unpin>(stream: S, call: &Call) -> Result<Answer, Fault> {
    // By default hyper refuses more than 100 headers; setting a limit would move its table of them to the heap.
    let (mut sender, connection) = Builder::new()
        .max_buf_size(MAX_HEAD)
        .handshake(TokioIo::new(stream))
        .await
        .map_err(|error| Fault::http(Stage::Head, &error))?;
    let mut line = Driver { connection: Some(connection) };
    let mut request = call.request();
    let interim = Interim::before_the_answer_to(&mut request);
    let answer = line.until(interim.bounded(sender.send_request(request))).await?;
    let (head, body) = answer.map_err(|error| Fault::http(Stage::Head, &error))?.into_parts();
    let (body, cut) = match call.keep {
        Keep::Nothing => {
            // Drop it before reading the body, whose end would otherwise wake it.
            drop(line);
            (Bytes::new(), true)
        }
        Keep::Whole => (line.until(whole(body)).await?, false),
        Keep::Beginning => line.until(beginning(body)).await?,
    };
    Ok(Answer { status: head.status, headers: head.headers, body, cut })
}

/// The bytes of interim answers, such as `103 Early Hints`. hyper accepts any number of them, and limits each one
/// separately.
struct Interim(Arc<AtomicUsize>);

impl Interim {
    fn before_the_answer_to(request: &mut Request<Full<Bytes>>) -> Self {
        let bytes = Arc::new(AtomicUsize::new(0));
        let counted = bytes.clone();
        hyper::ext::on_informational(request, move |answer| {
            let reason = answer.status().canonical_reason().unwrap_or_default().len();
            let fields =
                answer.headers().iter().map(|(name, value)| name.as_str().len() + ": \r\n".len() + value.len());
            let length = "HTTP/1.1 103 \r\n\r\n".len() + reason + fields.sum::<usize>();
            counted.fetch_add(length, Ordering::Relaxed);
        });
        Self(bytes)
    }

    /// Waits for `answer`, but fails if the interim responses exceed the limit for headers. Meant for [`Driver::until`],
    /// which polls it after every read.
    async fn bounded<T>(&self, answer: impl Future<Output = T>) -> Result<T, Fault> {
        let mut answer = pin!(answer);
        poll_fn(|cx| {
            if self.0.load(Ordering::Relaxed) > MAX_HEAD {
                let detail = format!("the interim answers are longer than {MAX_HEAD} bytes");
                return Poll::Ready(Err(Fault::new(Stage::Head, Reading::Unknown(Reason::TooLarge), detail)));
            }
            answer.as_mut().poll(cx).map(Ok)
        })
        .await
    }
}

/// A connection, driven by the code that waits for its result.
struct Driver<S: AsyncRead + AsyncWrite + Unpin> {
    /// None after it has ended.
    connection: Option<Connection<TokioIo<S>, Full<Bytes>>>,
}

impl<S: AsyncRead + AsyncWrite + Unpin> Driver<S> {
    /// Drives the connection until `wanted` is ready, which may depend only on the connection.
    ///
    /// Both are polled together, the connection first. So `wanted` needs no waker: a wake-up by the connection would
    /// only poll the running task once more, on another thread. A future without a waker must not be deferred either,
    /// so it has no budget.
    async fn until<T>(&mut self, wanted: impl Future<Output = T>) -> T {
        let mut wanted = pin!(unconstrained(wanted));
        poll_fn(|cx| {
            // Errors reach `wanted`. The end needs no message to the other side: closing the socket is enough.
            if self.connection.as_mut().is_some_and(|connection| connection.poll_without_shutdown(cx).is_ready()) {
                self.connection = None;
            }
            wanted.as_mut().poll(&mut Context::from_waker(Waker::noop()))
        })
        .await
    }
}

async fn whole(body: Incoming) -> Result<Bytes, Fault> {
    match beginning(body).await? {
        (bytes, false) => Ok(bytes),
        (_, true) => {
            let detail = format!("the body is longer than {MAX_BODY} bytes");
            Err(Fault::new(Stage::Body, Reading::Unknown(Reason::TooLarge), detail))
        }
    }
}

/// Reads the first [`MAX_BODY`] bytes, and reports whether there are more.
async fn beginning(mut body: Incoming) -> Result<(Bytes, bool), Fault> {
    if body.is_end_stream() {
        return Ok((Bytes::new(), false));
    }
    let mut read = BytesMut::new();
    while let Some(frame) = body.frame().await {
        let frame = frame.map_err(|error| Fault::http(Stage::Body, &error))?;
        let Some(data) = frame.data_ref() else { continue };
        let room = MAX_BODY - read.len();
        if data.len() > room {
            read.extend_from_slice(&data[..room]);
            return Ok((read.freeze(), true));
        }
        read.extend_from_slice(data);
    }
    Ok((read.freeze(), false))
}

fn destination(host: &Host<&str>, reach: &Reach<'_>, net: &mut Net) -> Result<Destination, ProbeError> {
    let port = reach.url.port_or_known_default().ok_or_else(|| unusable(reach.url, "it has no port".into()))?;
    if let Some(to) = reach.connect_to {
        return Ok(Destination::Socket(to.socket(port)));
    }
    Ok(match host {
        Host::Ipv4(ip) => Destination::Socket(SocketAddr::from((*ip, port))),
        Host::Ipv6(ip) => Destination::Socket(SocketAddr::from((*ip, port))),
        Host::Domain(name) => Destination::Name { name: net.name(name), port },
    })
}

fn server_name(host: &Host<&str>, url: &Url) -> Result<ServerName<'static>, ProbeError> {
    match host {
        Host::Ipv4(ip) => Ok(ServerName::IpAddress((*ip).into())),
        Host::Ipv6(ip) => Ok(ServerName::IpAddress((*ip).into())),
        Host::Domain(name) => ServerName::try_from((*name).to_owned())
            .map_err(|_| unusable(url, format!("{name:?} is not valid in a certificate"))),
    }
}

fn host_header(url: &Url) -> Result<HeaderValue, ProbeError> {
    let host = url.host_str().unwrap_or_default();
    let text = url.port().map_or_else(|| host.to_owned(), |port| format!("{host}:{port}"));
    HeaderValue::try_from(text).map_err(|_| unusable(url, "its host does not fit into a header".into()))
}

/// The value of a header that is never printed.
pub(crate) fn secret_header(value: &str) -> Result<HeaderValue, ProbeError> {
    let mut value = HeaderValue::from_bytes(value.as_bytes())
        // The error would repeat the secret.
        .map_err(|_| ProbeError::Setting { what: "credentials", why: "they do not fit into a header".into() })?;
    value.set_sensitive(true);
    Ok(value)
}

/// Contains only scheme and host: the rest of a URL may be secret.
fn unusable(url: &Url, why: String) -> ProbeError {
    ProbeError::Url { url: format!("{}://{}", url.scheme(), url.host_str().unwrap_or_default()), why }
}

#[cfg(test)]
mod tests;
