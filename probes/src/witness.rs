//! The client for another daemon that acts as a witness, and the signing of a witness' responses.
//!
//! In: the witness' settings. Out: a [`WitnessReport`], and its author. Every request is
//! `GET /v1/witness/PAIR?nonce=NONCE` with a new nonce; the answer is a [`WitnessResponse`] in JSON, with the header
//! `x-understudy-signature: v1,<base64>`, the HMAC-SHA256 over `NONCE.BODY` under the shared secret. The nonce prevents
//! the replay of an old answer.
//!
//! | outcome | report |
//! |---|---|
//! | signed, over our nonce, of our pair; its self-check succeeds | Sees its domains |
//! | the same, and its self-check fails | Blind |
//! | wrong or missing signature; another nonce, pair or kind; not 200; not JSON; longer than 64 KiB; silence; anything else | Absent, with the reason |
//!
//! The silence of a witness is never evidence of an outage. The core decides what follows from a report, and whether
//! the witness is another process than this one. Each nonce of a process has the same random beginning, so a daemon
//! that queries itself detects this by [`is_our_nonce`], and reports it.

use std::sync::LazyLock;
use std::time::Duration;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use hmac::{Hmac, KeyInit, Mac};
use http::{Method, StatusCode};
use secrecy::{ExposeSecret, SecretString};
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use tokio::time;
use understudy_clients::http::Reach;
use understudy_clients::text::brief;
use understudy_config::Witness as Settings;
use understudy_core::{Domain, Reading, Speaker, WitnessKind, WitnessReport};
use uuid::Uuid;

use crate::context::shared::Shared;
use crate::net::http1::{Keep, Target};
use crate::schedule::{Late, Periodic};
use crate::{ProbeError, clock};

/// The header that carries the signature.
pub const SIGNATURE: &str = "x-understudy-signature";

/// Identifies the signature scheme; another scheme will have another number.
const SCHEME: &str = "v1,";

/// No witness reports more domains than this.
const MAX_DOMAINS: usize = Domain::ALL.len();
/// An id is 36 characters long, and no site has a longer name than this.
const MAX_NAME: usize = 1000;

/// The beginning of each nonce of this process.
static OURS: LazyLock<String> = LazyLock::new(|| Uuid::new_v4().simple().to_string());

/// Identifies the machine and network of this process. Two containers on one machine have different ones.
static PLACE: LazyLock<Option<u64>> = LazyLock::new(|| {
    let network = std::fs::read_link("/proc/self/ns/net").ok()?;
    let digest = Sha256::digest(format!("{:016x} {}", clock::now().boot_id, network.display()));
    digest.first_chunk().map(|bytes| u64::from_be_bytes(*bytes))
});

/// The answer of a witness.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct WitnessResponse {
    /// The nonce of the request.
    pub nonce: String,
    pub pair: String,
    /// Where the witness runs. It is signed because a daemon that assumed another kind would trust the witness too much
    /// (S2).
    pub kind: WitnessKind,
    /// Whether its self-check fails.
    pub blind: bool,
    /// The state of each domain that it watches.
    pub domains: Vec<DomainReport>,
    /// Identifies the witness process. Older releases do not send it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub speaker: Option<Speaker>,
}

/// One domain as a witness sees it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DomainReport {
    pub domain: Domain,
    pub reading: Reading,
}

/// Whether `nonce` comes from a request of this process.
#[must_use]
pub fn is_our_nonce(nonce: &str) -> bool {
    nonce.starts_with(OURS.as_str())
}

/// Identifies the machine and network of this process until the next boot; `None` means the kernel does not report it.
#[must_use]
pub fn host_id() -> Option<u64> {
    *PLACE
}

fn path(pair: &str, nonce: &str) -> String {
    format!("v1/witness/{pair}?nonce={nonce}")
}

/// The value of [`SIGNATURE`] for `body`, the answer to the request with `nonce`.
#[must_use]
pub fn sign(secret: &SecretString, nonce: &str, body: &[u8]) -> String {
    format!("{SCHEME}{}", BASE64_STANDARD.encode(mac(secret, nonce, body).finalize().into_bytes()))
}

/// Whether `signature` is that of `body`; takes the same time for every wrong one.
fn is_signed(secret: &SecretString, nonce: &str, body: &[u8], signature: &str) -> bool {
    let Some(encoded) = signature.strip_prefix(SCHEME) else { return false };
    let Ok(tag) = BASE64_STANDARD.decode(encoded) else { return false };
    mac(secret, nonce, body).verify_slice(&tag).is_ok()
}

fn mac(secret: &SecretString, nonce: &str, body: &[u8]) -> Hmac<Sha256> {
    let mut mac =
        Hmac::<Sha256>::new_from_slice(secret.expose_secret().as_bytes()).expect("a key of any length is good");
    mac.update(nonce.as_bytes());
    mac.update(b".");
    mac.update(body);
    mac
}

/// The result of one scheduled request to a witness.
#[derive(Debug, Clone, PartialEq)]
pub struct WitnessResult {
    /// When the request started, in milliseconds of `Now::boot_ms`.
    pub started_ms: u64,
    pub report: WitnessReport,
    /// The author of the report, if the answer was signed and names it.
    pub speaker: Option<Speaker>,
}

/// Another observer of a pair.
pub struct Witness {
    target: Target,
    pair: String,
    kind: WitnessKind,
    secret: SecretString,
    period: Duration,
    timeout: Duration,
}

impl Witness {
    /// The witness of `pair` that `settings` describe.
    ///
    /// # Errors
    /// [`ProbeError`] if its URL or its secret cannot be used.
    pub fn new(settings: &Settings, pair: &str, shared: &mut Shared) -> Result<Self, ProbeError> {
        let reach = Reach { url: &settings.url, connect_to: None, ca: None, proxy: None };
        let timeout = settings.timeout.0;
        let target = Target::new(&reach, timeout * 2 / 3, &mut shared.net)?;
        // Checks now, and not at every request, whether the pair's name is valid in a URL.
        target.call_below(Method::GET, &path(pair, "0"), Keep::Whole)?;
        Ok(Self {
            target,
            pair: pair.to_owned(),
            kind: settings.kind,
            secret: settings.secret.read()?,
            period: settings.period.0,
            timeout,
        })
    }

    /// The time from one start to the next.
    #[must_use]
    pub fn period(&self) -> Duration {
        self.period
    }

    /// Total timeout of one request.
    #[must_use]
    pub fn timeout(&self) -> Duration {
        self.timeout
    }

    /// Sends one request; never takes longer than its timeout. The author of every signed answer is returned, even if
    /// the answer is wrong otherwise.
    pub async fn measure(&self) -> (WitnessReport, Option<Speaker>) {
        let absent = |why: &str| WitnessReport::Absent { why: brief(why) };
        match time::timeout(self.timeout, self.ask()).await {
            Ok(Ok(testimony)) => {
                let report = self.examine(&testimony).unwrap_or_else(|why| absent(&why));
                let is_here = |speaker: &Speaker| speaker.place.is_some() && speaker.place == host_id();
                let speaker =
                    testimony.speaker.map(|speaker| Speaker { is_beside_asker: is_here(&speaker), ..speaker });
                (report, speaker)
            }
            Ok(Err(why)) => (absent(&why), None),
            Err(_elapsed) => (absent(&format!("no answer within {:?}", self.timeout)), None),
        }
    }

    /// The signature comes first: an unsigned answer is not parsed.
    async fn ask(&self) -> Result<WitnessResponse, String> {
        let nonce = format!("{}{}", *OURS, Uuid::new_v4().simple());
        let call = self.target.call_below(Method::GET, &path(&self.pair, &nonce), Keep::Whole);
        let answer = self.target.send(&call.map_err(|error| error.to_string())?).await.map_err(|fault| fault.detail)?;
        if answer.status != StatusCode::OK {
            return Err(format!("it answers {}", answer.status.as_u16()));
        }
        let testimony = signed_testimony(&self.secret, &nonce, &answer.body, answer.header(SIGNATURE))?;
        if testimony.nonce != nonce {
            return Err("it answers another request: its nonce is not ours".into());
        }
        let is_long = |speaker: &Speaker| speaker.id.len().max(speaker.site.len()) > MAX_NAME;
        if testimony.speaker.as_ref().is_some_and(is_long) {
            return Err(format!("its id or the name of its site is longer than {MAX_NAME} bytes"));
        }
        Ok(testimony)
    }

    fn examine(&self, testimony: &WitnessResponse) -> Result<WitnessReport, String> {
        let WitnessResponse { pair, kind, blind, domains, .. } = testimony;
        if *pair != self.pair {
            return Err(format!("it reports another pair ({pair:.40})"));
        }
        if *kind != self.kind {
            return Err(format!(
                "its kind is not the configured one: it is a {}, not a {}",
                word(*kind),
                word(self.kind)
            ));
        }
        if domains.len() > MAX_DOMAINS {
            return Err(format!("it reports {} domains, but there are {MAX_DOMAINS}", domains.len()));
        }
        Ok(match blind {
            true => WitnessReport::Blind,
            false => WitnessReport::Sees { domains: domains.iter().map(|s| (s.domain, s.reading)).collect() },
        })
    }
}

impl Periodic for Witness {
    type Seen = WitnessResult;

    async fn measure(&self) -> WitnessResult {
        let started_ms = clock::now().boot_ms;
        let (report, speaker) = Witness::measure(self).await;
        WitnessResult { started_ms, report, speaker }
    }

    fn timeout(&self) -> Duration {
        Witness::timeout(self)
    }

    fn late(&self, late: Late) -> WitnessResult {
        WitnessResult { started_ms: late.started_ms, report: WitnessReport::Absent { why: late.detail }, speaker: None }
    }
}

/// The content of `body`, if `signature` is correct for our nonce.
pub(crate) fn signed_testimony(
    secret: &SecretString,
    nonce: &str,
    body: &[u8],
    signature: &str,
) -> Result<WitnessResponse, String> {
    if !is_signed(secret, nonce, body, signature) {
        return Err("its signature is wrong: do both sides have the same secret?".into());
    }
    serde_json::from_slice(body).map_err(|error| format!("its answer: {error}"))
}

fn word(kind: WitnessKind) -> &'static str {
    match kind {
        WitnessKind::PrimarySite => "primary_site",
        WitnessKind::ThirdSite => "third_site",
    }
}

#[cfg(test)]
mod tests;
