//! Canaries: small artifacts that a probe writes and reads back. After a failover they show how much was replicated.
//!
//! Each probe writes the next of [`SLOTS`] paths in turn, below `understudy/PAIR/` of the canary repository (at the
//! standby site below `understudy-at-b/PAIR/`), in a separate folder for each daemon and probe, so that no two of them
//! write the same path. If the repository forbids overwriting (400), the path is deleted and written once more, and from
//! then on the oldest canary is deleted in advance. The content is different every
//! time, so that an old copy is not mistaken for a new canary.
//!
//! A Nexus at the limit of its licence accepts no new artifacts. That is not an outage, so the last accepted canary is
//! read instead.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use bytes::Bytes;
use http::header::CONTENT_TYPE;
use http::{HeaderValue, Method, StatusCode};
use understudy_clients::nexus::paths::encoded;
use understudy_clients::nexus::{AT_LIMIT, Responder, causes_of_refused_upload, is_at_limit, lacks_eula};
use understudy_config::Nexus as Settings;
use understudy_core::{Reason, Site, millis};
use uuid::Uuid;

use super::server::{Server, responder, success, with_login};
use crate::measurement::Measurement;
use crate::net::fault::{Fault, Stage};
use crate::net::http1::{Answer, Call, Keep, Target};
use crate::{ProbeError, clock};

/// This many canaries are kept. At a period of 30 s they cover half an hour, far more than any acceptable loss.
const SLOTS: u64 = 64;

/// Community Edition limits the requests per day, so only one of this many canaries is read back while none is damaged.
const READ_ONE_IN: u64 = 8;

/// What each canary begins with.
const BEGINNING: &str = "understudy canary\n";

/// The folder of all canaries that are written at `site`. After a failover, the canaries in the folder of the active
/// site are those that were replicated.
pub(super) fn folder_of(site: Site) -> &'static str {
    match site {
        Site::Remote => "understudy",
        Site::Local => "understudy-at-b",
    }
}

/// The canaries of one probe.
pub(super) struct Canaries {
    /// The PUT, GET and DELETE requests, to which the number of the slot is appended.
    template: Call,
    instance: String,
    /// Derived from the time, so that the sequence continues after a restart of the daemon.
    next: AtomicU64,
    /// The last canary that Nexus accepted.
    last: AtomicU64,
    /// Whether Nexus is at the limit of its licence.
    at_limit: AtomicBool,
    /// Whether the repository has refused to overwrite a canary.
    is_write_once: AtomicBool,
    /// The number after the last canary that succeeded, which was read back or did not have to be.
    intact_until: AtomicU64,
}

impl Canaries {
    pub(super) fn new(
        target: &Target,
        folder: &str,
        instance: &str,
        period: Duration,
        settings: &Settings,
    ) -> Result<Self, ProbeError> {
        let path = encoded(&format!("repository/{folder}/{instance}/canary-"));
        let template = with_login(target.call_below(Method::GET, &path, Keep::Beginning)?, settings)?;
        let first = clock::now().wall_ms.unsigned_abs() / millis(period).max(1);
        Ok(Self {
            template,
            instance: instance.to_owned(),
            next: AtomicU64::new(first),
            last: AtomicU64::new(first.wrapping_sub(1)),
            at_limit: AtomicBool::new(false),
            is_write_once: AtomicBool::new(false),
            intact_until: AtomicU64::new(0),
        })
    }

    /// Writes one and reads it back.
    pub(super) async fn measure(&self, nexus: &Server) -> Result<Measurement, Measurement> {
        let number = self.next.fetch_add(1, Ordering::Relaxed);
        let body = self.body(number);
        let put = self.put(number, body.clone());
        let (mut answer, error_ms) = nexus.ask(&put).await?;
        if answer.status == StatusCode::BAD_REQUEST {
            // The path was in use, after a restart or a failed probe, and the repository forbids overwriting. It is
            // ours and may be deleted, even if a proxy hides the header.
            self.is_write_once.store(true, Ordering::Relaxed);
            self.remove(&nexus.target, number).await?;
            answer = nexus.ask(&put).await?.0;
        }
        if answer.status == StatusCode::NOT_FOUND && responder(&answer) == Responder::Other {
            // Behind a proxy that hides the header, a missing repository looks like a missing Nexus.
            nexus.is_there().await?;
            return Err(no_repository());
        }
        if is_at_limit(answer.status, &answer.body) {
            return self
                .read_last(nexus)
                .await
                .map(|measurement| Measurement { clock_error_ms: error_ms, ..measurement });
        }
        interpret_put(&answer)?;
        nexus.is_ours(&answer).await?;
        let follows_success = self.intact_until.load(Ordering::Relaxed) == number;
        if !(answer.header("server").contains("COMMUNITY") && follows_success) || number.is_multiple_of(READ_ONE_IN) {
            interpret_get(nexus.ask(&self.call(Method::GET, number)).await.map(|(answer, _)| answer), &body)?;
        }
        self.intact_until.store(number + 1, Ordering::Relaxed);
        self.last.store(number, Ordering::Relaxed);
        let warning = self.at_limit.swap(false, Ordering::Relaxed).then_some(None);
        Ok(Measurement { clock_error_ms: error_ms, warning, ..Measurement::up() })
    }

    /// Reads the last canary that Nexus accepted, and warns that it accepts no more.
    async fn read_last(&self, nexus: &Server) -> Result<Measurement, Measurement> {
        self.at_limit.store(true, Ordering::Relaxed);
        let warned = |measurement| Measurement {
            detail: Some(AT_LIMIT.into()),
            warning: Some(Some(AT_LIMIT.into())),
            ..measurement
        };
        let last = self.last.load(Ordering::Relaxed);
        let (answer, _) = nexus.ask(&self.call(Method::GET, last)).await?;
        if answer.status == StatusCode::NOT_FOUND && responder(&answer) == Responder::Nexus {
            // After a restart, this may be the slot that was just emptied. The next probe then reads the previous one.
            self.last.store(last.wrapping_sub(1), Ordering::Relaxed);
            return Err(warned(Measurement::unknown(Reason::Forbidden, AT_LIMIT)));
        }
        success(&answer, Reason::ServerError)?;
        match responder(&answer) {
            Responder::Nexus => nexus.is_ours(&answer).await?,
            // A download has a body, so it cannot be used to identify a Nexus behind a proxy.
            Responder::Jetty | Responder::Other => nexus.is_there().await?,
        }
        match answer.body.starts_with(BEGINNING.as_bytes()) {
            true => Ok(warned(Measurement::up())),
            false => Err(warned(Measurement::unknown(Reason::Forbidden, AT_LIMIT))),
        }
    }

    /// Deletes the canary in the next slot, if it could not be overwritten. While Nexus accepts no new canaries, the old ones are
    /// kept.
    pub(super) async fn remove_oldest(&self, target: &Target) -> Result<(), Fault> {
        if self.at_limit.load(Ordering::Relaxed) || !self.is_write_once.load(Ordering::Relaxed) {
            return Ok(());
        }
        self.remove(target, self.next.load(Ordering::Relaxed)).await
    }

    async fn remove(&self, target: &Target, number: u64) -> Result<(), Fault> {
        target.send(&self.call(Method::DELETE, number)).await.map(|_answer| ())
    }

    fn body(&self, number: u64) -> Bytes {
        let written = clock::timestamp();
        let nonce = Uuid::new_v4();
        let Self { instance, .. } = self;
        format!("{BEGINNING}of {instance}\nnumber {number}\nwritten {written}\nnonce {nonce}\n").into()
    }

    fn put(&self, number: u64, body: Bytes) -> Call {
        let mut call = self.call(Method::PUT, number);
        // Sent as a form, a large body fails in Nexus 3.71.
        call.headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/octet-stream"));
        call.body = body;
        call
    }

    fn call(&self, method: Method, number: u64) -> Call {
        self.template.further(method, number % SLOTS)
    }
}

pub(crate) fn interpret_put(answer: &Answer) -> Result<(), Measurement> {
    if answer.status.is_server_error() && responder(answer) == Responder::Nexus {
        return Err(Measurement::down(
            Reason::CanaryRefused,
            format!("{} to the PUT of a canary", answer.status.as_u16()),
        ));
    }
    if answer.status == StatusCode::NOT_FOUND && responder(answer) == Responder::Nexus {
        return Err(no_repository());
    }
    let reason = if answer.status == StatusCode::FORBIDDEN { Reason::Forbidden } else { Reason::Unmapped };
    match causes_of_refused_upload(answer.status) {
        Some(causes) if answer.status.is_client_error() && !lacks_eula(answer.status, &answer.body) => {
            Err(Measurement::unknown(reason, format!("{} to the PUT of a canary: {causes}", answer.status.as_u16())))
        }
        _ => success(answer, Reason::CanaryRefused),
    }
}

fn no_repository() -> Measurement {
    Measurement::unknown(Reason::Unmapped, "there is no canary repository: create a raw hosted one")
}

pub(crate) fn interpret_get(answer: Result<Answer, Fault>, written: &Bytes) -> Result<(), Measurement> {
    let damaged = |prober: String| Err(Measurement::down(Reason::CanaryDamaged, prober));
    let answer = match answer {
        Ok(answer) => answer,
        // Its length was sent, but its content is lost.
        Err(fault) if fault.stage == Stage::Body => return damaged(format!("it broke off: {}", fault.detail)),
        Err(fault) => return Err(fault.into()),
    };
    match (answer.status, responder(&answer)) {
        (StatusCode::NOT_FOUND, Responder::Nexus) => return damaged("404 right after it was acknowledged".into()),
        _ => success(&answer, Reason::ServerError)?,
    }
    if answer.body == written && !answer.cut {
        return Ok(());
    }
    damaged(format!("{} bytes came back, and not those that were written", answer.body.len()))
}
