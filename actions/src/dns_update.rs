//! Switches one target of the route by a signed DNS update, as compare-and-set on the value read before.
//!
//! In: the zone's primary server, the name, the addresses of both sites, a TSIG key. Out: the step is done when that
//! server itself answers with the addresses of the standby site. The update requires that the name still has exactly
//! the addresses of the active site, of both families, and replaces them in one transaction: the name is never empty,
//! and of two concurrent changes only the first succeeds. Start reading at [`run`].
//!
//! # Source
//! RFC 2136 (updates), RFC 8945 (TSIG).

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use hickory_proto::op::{Message, OpCode, Query, ResponseCode, UpdateMessage};
use hickory_proto::rr::rdata::tsig::{TsigAlgorithm, TsigError};
use hickory_proto::rr::rdata::{A, AAAA};
use hickory_proto::rr::{DNSClass, Name, RData, Record, RecordType, TSigVerifier, TSigner};
use secrecy::ExposeSecret;
use understudy_clients::dns::{self, Carried, DnsError, Found};
use understudy_config::DnsUpdate;
use understudy_core::Site;

use crate::clock::since_1970;
use crate::looks::Looks;
use crate::{Context, Failed, StepDone, StepError};

/// Allowed difference between the server's clock and ours, in seconds. Source: RFC 8945, section 10.
const FUDGE_SECONDS: u16 = 300;

/// Such a server has no TSIG keys of its own, and refuses all of them.
const SECURE_ONLY: &str = "one that takes only secure updates (GSS-TSIG), as Active Directory does, is switched by deploy/routes/nsupdate-route: docs/routes.md";

#[derive(Debug, Clone, PartialEq, Eq)]
enum Where {
    Standby,
    Active(Found),
}

/// The parts of an update.
struct Plan {
    zone: Name,
    name: Name,
    from: BTreeSet<IpAddr>,
    to: BTreeSet<IpAddr>,
    ttl_seconds: u32,
    signer: TSigner,
}

/// Why the server refused it.
#[derive(Debug, thiserror::Error)]
enum Refused {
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
    #[error("it was changed since it was read ({0})")]
    Changed(ResponseCode),
    #[error("it answered {0}")]
    Said(ResponseCode),
}

/// Switches the name of `update` and reads it back. Safe to repeat: a name that already points to the standby site is
/// not changed.
///
/// # Errors
/// [`StepError::Permanent`] if the name points to neither site, or the server refuses the key.
pub async fn run(ctx: &Context, update: &DnsUpdate) -> Result<StepDone, StepError> {
    let plan = plan(update)?;
    let before = match check(ctx, update, &plan).await? {
        Where::Standby => return Ok(StepDone::saying(format!("{} leads to {} already", plan.name, list(&plan.to)))),
        Where::Active(before) => before,
    };
    let ttl = before.ttl.map_or(0, |ttl| ttl.as_secs());
    // The values for switching back by hand.
    ctx.gate.note("before", format!("{} {ttl} {before}", plan.name)).await?;
    apply(ctx, update, &plan).await?;
    await_done(ctx, update, &plan).await?;
    Ok(StepDone::saying(format!(
        "{} led to {before} (ttl {ttl} s) and leads to {} (ttl {} s) now",
        plan.name,
        list(&plan.to),
        plan.ttl_seconds
    )))
}

/// Where the name leads now, and whether the key may change it: if it still leads there, the server is told to delete addresses that
/// it does not have, which changes nothing.
pub(crate) async fn try_out(ctx: &Context, update: &DnsUpdate) -> Result<String, StepError> {
    let plan = plan(update)?;
    let Where::Active(before) = check(ctx, update, &plan).await? else {
        let (name, standby, active) = (&plan.name, ctx.standby_site(), ctx.active_site());
        return Err(StepError::permanent(format!("{name} leads to {standby} already, and not to {active}")));
    };
    let what = format!("{} may not be changed", plan.name);
    send(update, &plan, plan.harmless_message(), update.timeout.0, &what).await?;
    Ok(format!("{} leads to {before}, and the key may change it", plan.name))
}

/// The site to which the name leads.
pub(crate) async fn leads_to(ctx: &Context, update: &DnsUpdate) -> Result<Site, StepError> {
    Ok(match check(ctx, update, &plan(update)?).await? {
        Where::Standby => Site::Local,
        Where::Active(_) => Site::Remote,
    })
}

/// Asks the zone's server where the name points to.
async fn check(ctx: &Context, update: &DnsUpdate, plan: &Plan) -> Result<Where, StepError> {
    let no_authority = || {
        let (server, name) = (update.server, &plan.name);
        StepError::permanent(format!(
            "the DNS server {server} is not authoritative for {name}, or refuses the query: write the zone's primary server"
        ))
    };
    let found = match dns::look_up(update.server, &plan.name, Carried::ByTcp, update.timeout.0).await {
        Err(DnsError::Said { code: ResponseCode::Refused | ResponseCode::NotAuth, .. }) => return Err(no_authority()),
        found => found.map_err(|error| error.of_read(format!("failed to read {}", plan.name)))?,
    };
    if !found.authoritative {
        return Err(no_authority());
    }
    if found.alias.is_none() && found.addresses == plan.to {
        return Ok(Where::Standby);
    }
    if found.alias.is_none() && found.addresses == plan.from {
        return Ok(Where::Active(found));
    }
    Err(StepError::permanent(format!(
        "{} leads to {found}, which is neither {} ({}) nor {} ({}): something else changed it; correct it, then retry",
        plan.name,
        ctx.active_site(),
        list(&plan.from),
        ctx.standby_site(),
        list(&plan.to)
    )))
}

async fn apply(ctx: &Context, update: &DnsUpdate, plan: &Plan) -> Result<(), StepError> {
    let left =
        ctx.gate.permit().await?.time_or("no time is left for the update: the lease ends, or verify is too old")?;
    send(update, plan, plan.message(), left, &format!("failed to update {}", plan.name)).await
}

/// Signs and sends `message`.
async fn send(
    update: &DnsUpdate,
    plan: &Plan,
    mut message: Message,
    left: Duration,
    what: &str,
) -> Result<(), StepError> {
    let signed = message.finalize(&plan.signer, since_1970().as_secs());
    let verifier = signed.map_err(|source| StepError::permanent(what).because(source))?;
    let bytes = dns::encode(update.server, &message).map_err(|error| error.of_read(what))?;
    let answer = dns::exchange(update.server, &bytes, update.timeout.0.min(left)).await;
    accept(update, verifier, &answer.map_err(|error| error.of_write(what))?, what)
}

/// Whether `answer` is an acceptance signed with the key.
fn accept(update: &DnsUpdate, verifier: Option<TSigVerifier>, answer: &[u8], what: &str) -> Result<(), StepError> {
    let heard = dns::decode(update.server, answer).map_err(|error| StepError::unknown(what).because(error))?;
    judge(&heard, update).map_err(|refused| match refused {
        Refused::Changed(_) => StepError::transient(what).because(refused),
        // The server had an error, and does not say whether before or after the change.
        Refused::Said(_) => StepError::unknown(what).because(refused),
        _ => StepError::permanent(what).because(refused),
    })?;
    // An acceptance counts only if it is signed with the key.
    let verified = verifier.map(|mut verifier| verifier.verify(answer)).transpose();
    verified.map(|_| ()).map_err(|source| StepError::unknown(what).because(source))
}

/// Reads `answer` as the answer to an update that was signed with `key`; for [`crate::boundary`].
pub(crate) fn read_whole(update: &DnsUpdate, key: &[u8], answer: &[u8]) -> Result<(), StepError> {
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
fn judge(heard: &Message, update: &DnsUpdate) -> Result<(), Refused> {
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
        code => Err(Refused::Said(code)),
    }
}

/// Reads until the server answers with the standby site, for as long as the update itself may take.
async fn await_done(ctx: &Context, update: &DnsUpdate, plan: &Plan) -> Result<(), StepError> {
    let mut looks = Looks::within(update.timeout.0);
    loop {
        let Where::Active(found) = check(ctx, update, plan).await? else { return Ok(()) };
        ctx.gate.progress(format!("{} still leads to {found}", plan.name));
        if !looks.next().await {
            return Err(StepError::unknown(format!(
                "{} took the update and {} still leads to {found} after {:?}",
                update.server, plan.name, update.timeout.0
            )));
        }
    }
}

fn plan(update: &DnsUpdate) -> Result<Plan, StepError> {
    if update.to.is_empty() {
        return Err(StepError::permanent("`to` is empty: a name is never left without an address"));
    }
    let zone = absolute(&update.zone)?;
    let name = name_in(&zone, &update.name)?;
    Ok(Plan {
        from: update.from.iter().copied().collect(),
        to: update.to.iter().copied().collect(),
        ttl_seconds: u32::try_from(update.ttl.0.as_secs()).unwrap_or(u32::MAX),
        signer: signer(update)?,
        zone,
        name,
    })
}

/// Whether `update` changes `name`.
pub(crate) fn leads(update: &DnsUpdate, name: &Name) -> bool {
    absolute(&update.zone).and_then(|zone| name_in(&zone, &update.name)).is_ok_and(|own| own == *name)
}

/// `text` as an absolute name, with or without a dot at its end.
pub(crate) fn absolute(text: &str) -> Result<Name, StepError> {
    let mut name = Name::from_ascii(text)
        .map_err(|source| StepError::permanent(format!("{text:?} is not a DNS name")).because(source))?;
    name.set_fqdn(true);
    Ok(name)
}

/// A name that ends with a dot or with the zone is absolute; any other is relative to the zone; `@` is the zone itself.
fn name_in(zone: &Name, text: &str) -> Result<Name, StepError> {
    if text == "@" {
        return Ok(zone.clone());
    }
    let name = absolute(text)?;
    if zone.zone_of(&name) {
        return Ok(name);
    }
    if text.ends_with('.') {
        return Err(StepError::permanent(format!("{name} does not lie in the zone {zone}")));
    }
    name.append_domain(zone).map_err(|source| {
        StepError::permanent(format!("{text:?} is not a DNS name of the zone {zone}")).because(source)
    })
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
    let key = STANDARD
        .decode(secret.expose_secret())
        // The decoder's own message would show a part of the key.
        .map_err(|_| StepError::permanent(format!("{what}: {} is not base64", update.tsig)))?;
    TSigner::new(key, algorithm, absolute(&update.key_name)?, FUDGE_SECONDS)
        .map_err(|source| StepError::permanent(what).because(source))
}

impl Plan {
    /// An update that changes nothing yet, and is refused unless the name has exactly the addresses of the active site.
    fn conditional(&self) -> Message {
        let mut message = Message::query();
        message.metadata.op_code = OpCode::Update;
        message.metadata.recursion_desired = false;
        message.add_zone(Query::query(self.zone.clone(), RecordType::SOA));
        for family in [RecordType::A, RecordType::AAAA] {
            let from = self.of_family(&self.from, family);
            if from.is_empty() {
                message.add_pre_requisite(self.whole_set(family, DNSClass::NONE));
            }
            message.add_pre_requisites(from.iter().map(|address| self.record(*address, 0)).collect::<Vec<_>>());
        }
        message
    }

    /// Deletes each address of the standby site that the name does not have. Had the name been switched meanwhile, this would empty it:
    /// so it has the conditions of the switch.
    ///
    /// # Source
    /// RFC 2136, section 3.4.2.4: a record that does not exist is deleted without an effect or an error.
    fn harmless_message(&self) -> Message {
        let mut message = self.conditional();
        let absent = self.to.difference(&self.from).map(|address| {
            let mut record = self.record(*address, 0);
            record.dns_class = DNSClass::NONE;
            record
        });
        message.add_updates(absent.collect::<Vec<_>>());
        message
    }

    /// If the name has exactly the addresses of the active site, replaces them with those of the standby site.
    fn message(&self) -> Message {
        let mut message = self.conditional();
        for family in [RecordType::A, RecordType::AAAA] {
            let (from, to) = (self.of_family(&self.from, family), self.of_family(&self.to, family));
            if from == to {
                continue;
            }
            if !from.is_empty() {
                message.add_update(self.whole_set(family, DNSClass::ANY));
            }
            message.add_updates(to.iter().map(|address| self.record(*address, self.ttl_seconds)).collect::<Vec<_>>());
        }
        message
    }

    fn of_family(&self, addresses: &BTreeSet<IpAddr>, family: RecordType) -> Vec<IpAddr> {
        addresses.iter().copied().filter(|address| address.is_ipv4() == (family == RecordType::A)).collect()
    }

    fn record(&self, address: IpAddr, ttl_seconds: u32) -> Record {
        let data = match address {
            IpAddr::V4(address) => RData::A(A(address)),
            IpAddr::V6(address) => RData::AAAA(AAAA(address)),
        };
        Record::from_rdata(self.name.clone(), ttl_seconds, data)
    }

    /// Every record of a type: class NONE requires that there is none, class ANY deletes all.
    fn whole_set(&self, family: RecordType, class: DNSClass) -> Record {
        let mut record = Record::update0(self.name.clone(), 0, family);
        record.dns_class = class;
        record
    }
}

fn list(addresses: &BTreeSet<IpAddr>) -> String {
    Found { addresses: addresses.clone(), ..Found::default() }.to_string()
}

#[cfg(test)]
mod tests;
