//! A Nexus at one address: identifies the server that responded, and interprets its status codes.

use std::collections::BTreeMap;
use std::time::Duration;

use http::header::SERVER;
use http::{HeaderValue, Method, StatusCode};
use understudy_clients::nexus::{self, NO_EULA, Responder, SystemCheck, lacks_eula};
use understudy_config::{Nexus as Settings, NodeId};
use understudy_core::{Reason, millis};

use crate::measurement::Measurement;
use crate::net::fault::Fault;
use crate::net::http1::{Answer, Call, Keep, Target};
use crate::{ProbeError, clock};

/// A Nexus at one address.
pub(crate) struct Server {
    pub(crate) target: Target,
    status: Call,
    /// `None` without credentials.
    identity: Option<Identity>,
    compares_clock: bool,
}

/// Requests whose answers only a Nexus gives.
struct Identity {
    node: Call,
    /// For a login that may not read the node id.
    checks: Call,
    /// The required node id.
    id: Option<NodeId>,
}

pub(crate) fn responder(answer: &Answer) -> Responder {
    Responder::of(answer.header("server"))
}

impl Server {
    /// - `compares_clock`: whether to compare the server's clock with ours.
    pub(crate) fn new(target: Target, settings: &Settings, compares_clock: bool) -> Result<Self, ProbeError> {
        let status = target.call_below(Method::GET, nexus::STATUS, Keep::Beginning)?;
        Ok(Self { identity: identity(&target, settings)?, status, target, compares_clock })
    }

    /// A path whose status code is enough.
    pub(crate) async fn simple(&self, call: &Call, unavailable: Reason) -> Result<Measurement, Measurement> {
        let (answer, error_ms) = self.ask(call).await?;
        success(&answer, unavailable)?;
        if answer.cut {
            return Err(Measurement::unknown(Reason::TooLarge, "the answer is longer than 64 KiB"));
        }
        self.is_ours(&answer).await?;
        Ok(Measurement { clock_error_ms: error_ms, ..Measurement::up() })
    }

    /// Sends `call`; also returns how far the other clock may be from ours.
    pub(crate) async fn ask(&self, call: &Call) -> Result<(Answer, Option<u64>), Fault> {
        let started = clock::since_boot();
        let answer = self.target.send(call).await?;
        let took = clock::since_boot().saturating_sub(started);
        let error_ms =
            self.compares_clock.then(|| clock_error(answer.header("date"), clock::now().wall_ms, took)).flatten();
        // If `status` itself fails, there is nothing else to try.
        let answer = if call.uri == self.status.uri { answer } else { self.attributed(answer).await };
        Ok((answer, error_ms))
    }

    /// Restores Nexus' `Server` header on an error response that came from a Nexus behind a proxy. That is the case if
    /// `status` succeeds right now with the same header. A proxy without its backend fails `status` too.
    async fn attributed(&self, mut answer: Answer) -> Answer {
        let may_be_own = matches!(answer.status.as_u16(), 404 | 500 | 503);
        if may_be_own
            && responder(&answer) != Responder::Nexus
            && let Ok(now) = self.target.send(&self.status).await
            && now.status.is_success()
            && now.header("server") == answer.header("server")
            && self.is_ours(&now).await.is_ok()
        {
            answer.headers.insert(SERVER, HeaderValue::from_static("Nexus/hidden"));
        }
        answer
    }

    /// Whether Nexus answers `status`.
    pub(crate) async fn is_there(&self) -> Result<(), Measurement> {
        self.simple(&self.status, Reason::ServerError).await.map(drop)
    }

    /// Whether a successful answer comes from the configured Nexus.
    pub(crate) async fn is_ours(&self, answer: &Answer) -> Result<(), Measurement> {
        let unknown = |fix: &str| {
            let why = format!("200 without the Server header of a Nexus: another service, or a proxy hides it; {fix}");
            Err(Measurement::unknown(Reason::WrongIdentity, why))
        };
        match &self.identity {
            Some(Identity { id: Some(_), .. }) => self.node_is_ours().await,
            _ if responder(answer) == Responder::Nexus => Ok(()),
            _ if !answer.body.is_empty() => Err(not_ours(answer)),
            None => unknown("set nexus.credentials"),
            Some(identity) if self.is_a_nexus(identity).await? => Ok(()),
            Some(_) => unknown("it shows neither a node id nor system checks to this login (nx-metrics-all)"),
        }
    }

    /// Whether the server responds to a request that only a Nexus understands.
    async fn is_a_nexus(&self, identity: &Identity) -> Result<bool, Measurement> {
        let node = self.target.send(&identity.node).await?;
        match node.status {
            StatusCode::FORBIDDEN => {
                let answer = self.target.send(&identity.checks).await?;
                let checks = serde_json::from_slice::<BTreeMap<String, SystemCheck>>(&answer.body);
                Ok(answer.status.is_success() && checks.is_ok_and(|checks| !checks.is_empty()))
            }
            status => Ok(status.is_success() && serde_json::from_slice::<nexus::Node>(&node.body).is_ok()),
        }
    }

    pub(crate) async fn node_is_ours(&self) -> Result<(), Measurement> {
        let Some(Identity { node, id: Some(id), .. }) = &self.identity else { return Ok(()) };
        interpret_node(&self.target.send(node).await?, id)
    }
}

/// The error if an answer names another node.
pub(crate) fn interpret_node(answer: &Answer, ours: &NodeId) -> Result<(), Measurement> {
    // Only administrators may read it.
    if answer.status == StatusCode::FORBIDDEN && responder(answer) == Responder::Nexus {
        return Ok(());
    }
    success(answer, Reason::ServerError)?;
    match serde_json::from_slice::<nexus::Node>(&answer.body) {
        Ok(system) if ours.includes(&system.node_id) => Ok(()),
        Ok(_another) => {
            Err(Measurement::down(Reason::WrongIdentity, "another Nexus: its node id is not the configured one"))
        }
        Err(_) if responder(answer) != Responder::Nexus => Err(not_ours(answer)),
        Err(error) => Err(Measurement::unknown(Reason::Unparsable, format!("the node id: {error}"))),
    }
}

/// Accepts a successful answer; `unavailable` is the reason for a 503 of the Nexus itself.
pub(crate) fn success(answer: &Answer, unavailable: Reason) -> Result<(), Measurement> {
    let code = answer.status;
    let responder = responder(answer);
    if code.is_success() {
        return Ok(());
    }
    Err(match (code, responder) {
        (StatusCode::UNAUTHORIZED, _) => {
            Measurement::unknown(Reason::Unauthorized, "401: the credentials are not accepted")
        }
        _ if lacks_eula(code, &answer.body) => Measurement::unknown(Reason::Forbidden, NO_EULA),
        (StatusCode::FORBIDDEN, _) => {
            Measurement::unknown(Reason::Forbidden, "403: no read permission, or no credentials")
        }
        (StatusCode::SERVICE_UNAVAILABLE, Responder::Nexus) => Measurement::down(unavailable, "503 of the Nexus"),
        (_, Responder::Jetty) if code.is_server_error() => Measurement::down(
            Reason::ServerError,
            format!("{} from its web server alone: Nexus is stopping", code.as_u16()),
        ),
        (_, Responder::Nexus) if code.is_server_error() => {
            Measurement::down(Reason::ServerError, format!("{} of the Nexus", code.as_u16()))
        }
        (StatusCode::NOT_FOUND | StatusCode::GONE, Responder::Other) => not_ours(answer),
        (_, Responder::Other) if code.is_server_error() => not_ours(answer),
        _ => Measurement::unknown(Reason::Unmapped, format!("status {} is not expected", code.as_u16())),
    })
}

fn not_ours(answer: &Answer) -> Measurement {
    let server = match answer.header("server") {
        "" => "someone without a Server header",
        server => server,
    };
    Measurement::down(Reason::WrongIdentity, format!("{} of {server}, which is no Nexus", answer.status.as_u16()))
}

/// How far the clock of a `Date` header, which has whole seconds, may be from `wall_ms`, read `took` after the request.
pub(crate) fn clock_error(date: &str, wall_ms: i64, took: Duration) -> Option<u64> {
    const WHOLE_SECOND_MS: u64 = 1000;
    let date = jiff::fmt::rfc2822::DateTimeParser::new().parse_timestamp(date).ok()?;
    let offset = date.as_millisecond().abs_diff(wall_ms);
    Some(offset.saturating_add(WHOLE_SECOND_MS).saturating_add(millis(took)))
}

pub(crate) fn with_login(call: Call, settings: &Settings) -> Result<Call, ProbeError> {
    match &settings.credentials {
        Some(credentials) => call.with_user(&credentials.user, &credentials.password.read()?),
        None => Ok(call),
    }
}

fn identity(target: &Target, settings: &Settings) -> Result<Option<Identity>, ProbeError> {
    if settings.credentials.is_none() {
        let why = "Nexus shows its node id only after a login: set nexus.credentials too".into();
        return settings.node_id.as_ref().map_or(Ok(None), |_| Err(ProbeError::Setting { what: "nexus.node_id", why }));
    }
    let call = |path| with_login(target.call_below(Method::GET, path, Keep::Beginning)?, settings);
    match (call(nexus::NODE), call(nexus::CHECKS)) {
        (Ok(node), Ok(checks)) => Ok(Some(Identity { node, checks, id: settings.node_id.clone() })),
        // `status` needs no password where the header is not hidden, and the probes that do need it report the fault.
        _ if settings.node_id.is_none() => Ok(None),
        (Err(error), _) | (_, Err(error)) => Err(error),
    }
}
