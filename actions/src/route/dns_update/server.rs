//! Talks to the server of an update with its TSIG key: queries, updates, and the meaning of its refusals.
//!
//! # Source
//! RFC 8945 (TSIG).

use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use hickory_proto::op::{Message, OpCode, ResponseCode};
use hickory_proto::rr::rdata::tsig::{TsigAlgorithm, TsigError};
use hickory_proto::rr::{Name, RData, RecordType, TSigVerifier, TSigner};
use secrecy::ExposeSecret;
use understudy_clients::clock::since_1970;
use understudy_clients::dns::{self, DnsError, Resolution, Transport};
use understudy_config::DnsUpdate;
use understudy_config::TsigKey;

use crate::Permit;
use crate::{Failed, StepError};

/// Allowed difference between the server's clock and ours, in seconds. Source: RFC 8945, section 10.
const FUDGE_SECONDS: u16 = 300;

/// Such a server has no TSIG keys of its own, and refuses all of them.
const SECURE_ONLY: &str = "one that takes only secure updates (GSS-TSIG), as Active Directory does, is switched by deploy/routes/nsupdate-route: docs/routes.md";

/// Why the server refused it.
#[derive(Debug, thiserror::Error)]
pub(super) enum Refused {
    #[error(
        "it does not know the TSIG key {0} with this algorithm: correct `key_name` or `algorithm`, or add the key to the server; {SECURE_ONLY}"
    )]
    UnknownKey(String),
    #[error("the signature is wrong: `tsig` or `algorithm` is not that of the server's key {0}")]
    WrongKey(String),
    #[error("its clock and ours differ by more than {FUDGE_SECONDS} s: set the clocks right")]
    WrongTime,
    #[error(
        "it answered {0}: is the key right and allowed to update this name, do both clocks agree, is the zone not frozen, and is the server the zone's primary? {SECURE_ONLY}"
    )]
    NotAllowed(ResponseCode),
    #[error("the conditions of the update are not met ({0})")]
    Changed(ResponseCode),
    #[error("it answered {0}")]
    Other(ResponseCode),
}

/// The server of an update.
pub(crate) struct Server<'a> {
    update: &'a DnsUpdate,
    pub(super) signer: TSigner,
}

impl<'a> Server<'a> {
    /// Reads the key. Nothing is sent.
    pub(crate) fn of(update: &'a DnsUpdate) -> Result<Self, StepError> {
        Ok(Self { update, signer: signer(update)? })
    }

    /// Resolves `name` in the view that the key selects. A server that refuses signed queries, such as a secondary
    /// without the key, is queried unsigned.
    pub(crate) async fn look_up(&self, name: &Name) -> Result<Resolution, DnsError> {
        let server = self.update.server;
        let within = self.update.timeout.0;
        match dns::look_up_signed(server, name, &self.signer, within).await {
            Err(DnsError::Response { .. }) => dns::look_up(server, name, Transport::ByTcp, within).await,
            signed => signed,
        }
    }

    /// The same for the records of another type.
    pub(crate) async fn records(&self, name: &Name, kind: RecordType) -> Result<Vec<RData>, DnsError> {
        let server = self.update.server;
        let within = self.update.timeout.0;
        match dns::records(server, name, kind, Some(&self.signer), within).await {
            Err(DnsError::Response { .. }) => dns::records(server, name, kind, None, within).await,
            signed => signed,
        }
    }

    /// Whether it rejects the key itself.
    pub(super) async fn rejects_key(&self, name: &Name) -> bool {
        let signed = dns::look_up_signed(self.update.server, name, &self.signer, self.update.timeout.0).await;
        matches!(signed, Err(DnsError::Response { code: ResponseCode::NotAuth, .. }))
    }

    /// Sends an update that changes records.
    pub(super) async fn change(&self, message: Message, permit: Permit, what: &str) -> Result<(), StepError> {
        let left = permit.time_or("no time is left for the update: the lease ends, or verify is too old")?;
        self.send(message, left, what).await
    }

    /// Sends an update that leaves all records as they are.
    pub(super) async fn test(&self, message: Message, what: &str) -> Result<(), StepError> {
        self.send(message, self.update.timeout.0, what).await
    }

    async fn send(&self, mut message: Message, left: Duration, what: &str) -> Result<(), StepError> {
        let update = self.update;
        let signed = message.finalize(&self.signer, since_1970().as_secs());
        let verifier = signed.map_err(|source| StepError::permanent(what).because(source))?;
        let bytes = dns::encode(update.server, &message).map_err(|error| error.of_read(what))?;
        let answer = dns::exchange(update.server, &bytes, update.timeout.0.min(left)).await;
        accept(update, verifier, &answer.map_err(|error| error.of_write(what))?, what)
    }
}

/// Whether `answer` is an acceptance signed with the key.
fn accept(update: &DnsUpdate, verifier: Option<TSigVerifier>, answer: &[u8], what: &str) -> Result<(), StepError> {
    let heard = dns::decode(update.server, answer).map_err(|error| StepError::unknown(what).because(error))?;
    interpret(&heard, update).map_err(|refused| match refused {
        Refused::Changed(_) => StepError::transient(what).because(refused),
        // The server had an error, and does not say whether before or after the change.
        Refused::Other(_) => StepError::unknown(what).because(refused),
        _ => StepError::permanent(what).because(refused),
    })?;
    // An acceptance counts only if it is signed with the key.
    let verified = verifier.map(|mut verifier| verifier.verify(answer)).transpose();
    verified.map(|_| ()).map_err(|source| StepError::unknown(what).because(source))
}

/// Reads `answer` as the answer to an update that was signed with `key`; for [`crate::fuzzing`].
pub(crate) fn parse_for_fuzzing(update: &DnsUpdate, key: &[u8], answer: &[u8]) -> Result<(), StepError> {
    const SIGNED_AT: u64 = 1_700_000_000;
    let what = &format!("failed to update {}", update.name);
    let name = absolute(&update.key_name)?;
    let signer = TSigner::new(key.to_vec(), TsigAlgorithm::HmacSha256, name, FUDGE_SECONDS);
    let signer = signer.map_err(|source| StepError::unknown(what).because(source))?;
    let mut message = Message::query();
    message.metadata.op_code = OpCode::Update;
    let verifier = message.finalize(&signer, SIGNED_AT).map_err(|source| StepError::unknown(what).because(source))?;
    accept(update, verifier, answer, what)
}

/// The two-byte codes of RFC 8945 are in the signature's record, which a refusal carries unsigned.
pub(super) fn interpret(heard: &Message, update: &DnsUpdate) -> Result<(), Refused> {
    let key = || update.key_name.clone();
    match heard.signature.as_ref().and_then(|record| record.data.error.as_ref()) {
        Some(TsigError::BadKey) => return Err(Refused::UnknownKey(key())),
        Some(TsigError::BadSig | TsigError::BadTrunc) => return Err(Refused::WrongKey(key())),
        Some(TsigError::BadTime) => return Err(Refused::WrongTime),
        Some(TsigError::Unknown(_)) | None => {}
    }
    match heard.metadata.response_code {
        ResponseCode::NoError => Ok(()),
        ResponseCode::NotAuth if heard.signature.is_none() => Err(Refused::UnknownKey(key())),
        code @ (ResponseCode::NotAuth
        | ResponseCode::Refused
        | ResponseCode::NotZone
        | ResponseCode::NotImp
        | ResponseCode::FormErr) => Err(Refused::NotAllowed(code)),
        code @ (ResponseCode::NXRRSet | ResponseCode::YXRRSet | ResponseCode::NXDomain | ResponseCode::YXDomain) => {
            Err(Refused::Changed(code))
        }
        code => Err(Refused::Other(code)),
    }
}

/// `text` as an absolute name, with or without a dot at its end.
pub(crate) fn absolute(text: &str) -> Result<Name, StepError> {
    let mut name = Name::from_ascii(text)
        .map_err(|source| StepError::permanent(format!("{text:?} is not a DNS name")).because(source))?;
    name.set_fqdn(true);
    Ok(name)
}

fn signer(update: &DnsUpdate) -> Result<TSigner, StepError> {
    let algorithm = match update.algorithm.as_str() {
        "hmac-sha256" => TsigAlgorithm::HmacSha256,
        "hmac-sha384" => TsigAlgorithm::HmacSha384,
        "hmac-sha512" => TsigAlgorithm::HmacSha512,
        other => {
            return Err(StepError::permanent(format!(
                "{other:?} is not a supported TSIG algorithm: write hmac-sha256, hmac-sha384 or hmac-sha512"
            )));
        }
    };
    let what = &format!("failed to make the TSIG key {}", update.key_name);
    let secret = update.tsig.read().map_err(|source| StepError::permanent(what).because(source))?;
    let key = TsigKey::read(secret.expose_secret()).ok().and_then(|key| STANDARD.decode(key.secret).ok());
    let key = key.ok_or_else(|| StepError::permanent(format!("{what}: {} is not base64", update.tsig)))?;
    TSigner::new(key, algorithm, absolute(&update.key_name)?, FUDGE_SECONDS)
        .map_err(|source| StepError::permanent(what).because(source))
}
