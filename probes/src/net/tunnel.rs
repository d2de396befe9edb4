//! A connection through a proxy.
//!
//! In: the proxy and the server behind it. Out: a connected socket, or a [`Fault`] that is never Down: a proxy that is down
//! says nothing about the server (S4).

use std::time::Duration;

use http::Uri;
use hyper_util::client::legacy::connect::proxy::{SocksV5, Tunnel};
use hyper_util::client::proxy::matcher::{Intercept, Matcher};
use hyper_util::rt::TokioIo;
use tokio::net::TcpStream;
use tokio::time;
use tower::{Service, service_fn};
use understudy_clients::text::chain;
use understudy_core::{Reading, Reason};
use url::Url;

use crate::net::connect::Destination;
use crate::net::fault::{Fault, Stage};

/// A tunnel through a proxy to a server.
pub(crate) struct ProxyRoute {
    proxy: Destination,
    /// Its address and login.
    access: Intercept,
    server: Uri,
    /// Whether the proxy gets the request itself, and opens no tunnel.
    pub(crate) forwards: bool,
}

impl ProxyRoute {
    /// Through `proxy`, which is at `destination`, to `server`; `None` if one of them has no usable address.
    pub(crate) fn through(proxy: &Url, destination: Destination, server: &Url) -> Option<Self> {
        let server: Uri = server.as_str().parse().ok()?;
        let access = Matcher::builder().all(proxy.as_str()).build_strict().ok()?.intercept(&server)?;
        Some(Self { proxy: destination, access, server, forwards: false })
    }

    /// A new connection to the server within `time_limit`.
    pub(crate) async fn connect(&self, time_limit: Duration) -> Result<TcpStream, Fault> {
        let connector = service_fn(|_proxy: Uri| {
            let proxy = self.proxy.clone();
            async move { proxy.connect(time_limit).await.map(TokioIo::new).map_err(|fault| fault.detail) }
        });
        let uri = self.access.uri().clone();
        let server = self.server.clone();
        let opened = async {
            if self.forwards {
                return self
                    .proxy
                    .connect(time_limit)
                    .await
                    .map(TokioIo::new)
                    .map_err(|fault| fault.detail.to_string());
            }
            if uri.scheme_str() == Some("socks5") {
                return SocksV5::new(uri.clone(), connector).call(server).await.map_err(|error| chain(&error));
            }
            let mut tunnel = Tunnel::new(uri.clone(), connector);
            if let Some(login) = self.access.basic_auth() {
                tunnel = tunnel.with_auth(login.clone());
            }
            tunnel.call(server).await.map_err(|error| chain(&error))
        };
        let opened = time::timeout(time_limit, opened).await;
        opened
            .unwrap_or_else(|_elapsed| Err(format!("no answer within {time_limit:.1?}")))
            .map(TokioIo::into_inner)
            .map_err(|why| {
                let detail = format!("proxy {} did not connect: {why}", uri.authority().map_or("", |at| at.as_str()));
                Fault::new(Stage::Connect, Reading::Unknown(Reason::Unreachable), detail)
            })
    }
}
