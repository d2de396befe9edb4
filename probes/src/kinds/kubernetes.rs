//! Checks a Kubernetes API server. Domain: `control_plane`.
//!
//! It sends two requests at the same time, each on its own connection: `/readyz?verbose`, and a *quorum read*, the GET
//! of a namespace without a resource version, which needs etcd (a cached read and an open watch still work while etcd
//! is down). The reading is Up only if both answers are good. If one is Unknown and the other Down, the reading is
//! Unknown.
//!
//! | outcome | `/readyz?verbose` | quorum read |
//! |---|---|---|
//! | 200 | good, if it ends in `readyz check passed` | good, if it is a Namespace |
//! | 404 as a Status `NotFound`: etcd was read | Unknown(Unmapped) | good |
//! | 401 | Unknown(Unauthorized) | same |
//! | 403, which a starting server also returns before RBAC is loaded | Unknown(Forbidden) | same |
//! | 5xx with `[-]etcd…` or `[-]shutdown` in the list | Down(ServerError) | |
//! | 5xx where only start-up hooks and informers are not ready | Unknown(Starting) | |
//! | 5xx as a Status | Unknown(Unmapped) | Down(ServerError) |
//! | 200 and something else | Unknown(Unparsable) | same |
//! | any other 502, 503 or 504: a load balancer or a cluster manager does not reach the server | Down(ServerError) | same |
//! | any other answer | Unknown(Unmapped) | same |
//! | refused; reset, also within the handshake | Down(Refused), Down(Reset) | same |
//! | no answer within the timeout: a frozen server accepts the connection and hangs in TLS; a frozen etcd | Down(TimedOut) | same |
//! | certificate not trusted | Unknown(Tls) | same |
//! | the token file cannot be read | Unknown(LocalFault) | same |
//! | anything else | as [`crate::net::fault`] lists | same |
//!
//! Behind a forward proxy, no answer is Unknown(Unreachable): the proxy may be down, and not the server (S4).

use std::future::Future;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures::future::select;
use http::StatusCode;
use serde::Deserialize;
use tokio::time::{self, Instant};
use understudy_config::WhichCluster;
use understudy_core::{Reading, Reason};

use crate::ProbeError;
use crate::context::ProbeContext;
use crate::context::shared::Shared;
use crate::measurement::{Measurement, no_answer};
use crate::net::cluster::{Access, refused};
use crate::net::http1::{Answer, Call, Target};

/// Exists in every cluster; it is read if no namespace is configured.
const ANY_NAMESPACE: &str = "default";

/// An API server.
pub(crate) struct Kubernetes {
    target: Target,
    ready: Call,
    read: Call,
    access: Arc<Access>,
}

impl Kubernetes {
    pub(crate) async fn new(
        which: WhichCluster,
        place: &ProbeContext<'_>,
        shared: &mut Shared,
    ) -> Result<Self, ProbeError> {
        let access = shared.access(which, &place.config.clusters).await?;
        let namespace = place.pair.and_then(|(pair, _)| pair.namespace.as_deref()).unwrap_or(ANY_NAMESPACE);
        let target = access.target(place.connect_within, &mut shared.net)?;
        let ready = access.get(&target, "readyz?verbose")?;
        let read = access.get_object(&target, &format!("api/v1/namespaces/{namespace}"))?;
        Ok(Self { target, ready, read, access })
    }

    /// Never takes longer than `within`.
    pub(crate) async fn measure(&self, within: Duration) -> Measurement {
        let end = Instant::now() + within;
        let current_token = match self.access.current_token().await {
            Ok(current_token) => current_token,
            Err(measurement) => return measurement,
        };
        let (ready, read) = (current_token.on(&self.ready), current_token.on(&self.read));
        let ready =
            async { self.target.send(&ready).await.map_or_else(Measurement::from, |answer| interpret_ready(&answer)) };
        let read =
            async { self.target.send(&read).await.map_or_else(Measurement::from, |answer| interpret_read(&answer)) };
        let measurement = both(ready, read, end, within).await;
        match measurement.reading {
            Reading::Down(Reason::Refused | Reason::Reset | Reason::TimedOut) if self.access.proxy.is_some() => {
                Measurement::unknown(
                    Reason::Unreachable,
                    format!("{}, behind a proxy", measurement.detail.unwrap_or_default()),
                )
            }
            _ => measurement,
        }
    }
}

/// Both answers, or the first Unknown; an answer that is missing at `end` counts as silence.
async fn both(
    ready: impl Future<Output = Measurement>,
    read: impl Future<Output = Measurement>,
    end: Instant,
    within: Duration,
) -> Measurement {
    let (ready, read) = (pin!(ready), pin!(read));
    let Ok(first) = time::timeout_at(end, select(ready, read)).await else { return no_answer(within) };
    let (first, second) = first.factor_first();
    if matches!(first.reading, Reading::Unknown(_)) {
        return first;
    }
    match (time::timeout_at(end, second).await, first.reading) {
        (Ok(second), Reading::Up) => second,
        (Ok(second), _) if matches!(second.reading, Reading::Unknown(_)) => second,
        (Err(_elapsed), Reading::Up) => no_answer(within),
        (_, _) => first,
    }
}

pub(crate) fn interpret_ready(answer: &Answer) -> Measurement {
    let body = String::from_utf8_lossy(&answer.body);
    match answer.status {
        StatusCode::OK if body.contains("readyz check passed") => Measurement::up(),
        StatusCode::OK => {
            Measurement::unknown(Reason::Unparsable, "/readyz returns 200 without saying that its checks passed")
        }
        code if code.is_server_error() && body.contains("readyz check failed") => interpret_failed(&body),
        code => interpret_other(code, "/readyz"),
    }
}

/// The reading for a list of checks of which some failed, such as `[-]etcd failed: reason withheld`.
fn interpret_failed(body: &str) -> Measurement {
    let name = |line: &'_ str| line.strip_prefix("[-]")?.split_whitespace().next().map(str::to_owned);
    let failed: Vec<String> = body.lines().filter_map(name).collect();
    let words = format!("/readyz: {} failed", failed.join(", "));
    let fatal = |check: &String| check.starts_with("etcd") || check == "shutdown";
    let starting = |check: &String| {
        check.starts_with("poststarthook/") || ["informer-sync", "autoregister-completion"].contains(&check.as_str())
    };
    if failed.iter().any(fatal) {
        Measurement::down(Reason::ServerError, words)
    } else if !failed.is_empty() && failed.iter().all(starting) {
        Measurement::unknown(Reason::Starting, words)
    } else {
        Measurement::unknown(Reason::Unmapped, words)
    }
}

pub(crate) fn interpret_read(answer: &Answer) -> Measurement {
    #[derive(Deserialize)]
    struct Object {
        kind: String,
        #[serde(default)]
        reason: String,
    }
    let object: Option<Object> = serde_json::from_slice(&answer.body).ok();
    let (kind, reason) = object.as_ref().map_or(("", ""), |o| (o.kind.as_str(), o.reason.as_str()));
    match answer.status {
        StatusCode::OK if kind == "Namespace" => Measurement::up(),
        StatusCode::OK => Measurement::unknown(Reason::Unparsable, "the quorum read returns 200 without a Namespace"),
        StatusCode::NOT_FOUND if kind == "Status" && reason == "NotFound" => Measurement::up(),
        code if code.is_server_error() && kind == "Status" => {
            Measurement::down(Reason::ServerError, format!("quorum read: {} {reason}", code.as_u16()))
        }
        code => interpret_other(code, "the quorum read"),
    }
}

fn interpret_other(code: StatusCode, what: &str) -> Measurement {
    match code {
        StatusCode::BAD_GATEWAY | StatusCode::SERVICE_UNAVAILABLE | StatusCode::GATEWAY_TIMEOUT => {
            Measurement::down(Reason::ServerError, format!("{} to {what}", code.as_u16()))
        }
        code => refused(code, what),
    }
}

#[cfg(test)]
mod tests;
