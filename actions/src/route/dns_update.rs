//! Switches one target of the route by a signed DNS update, as compare-and-set on the value read before.
//!
//! In: the zone's primary server, the name, the records of both sites, a TSIG key. Out: the step is done when that
//! server itself answers with the records of the standby site. The update requires that the name still has exactly the
//! records that were read, and replaces them in one transaction: the name is never empty, and of two concurrent changes
//! only the first succeeds. Start reading at [`run`].

mod message;
mod server;

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::time::Duration;

use hickory_proto::op::ResponseCode;
use hickory_proto::rr::Name;
use understudy_clients::dns::{DnsError, Resolution};
use understudy_clients::text::cause;
use understudy_config::{Destination, DnsUpdate, RouteTarget};
use understudy_core::Note;

use self::message::{Change, Records};
use self::server::Refused;
use crate::Move;
use crate::route::backend::End;

pub(crate) use self::server::{Server, absolute, parse_for_fuzzing};
use crate::context::poller::Poller;
use crate::route::backend::DryRunResult;
use crate::route::backend::Reading;
use crate::{Context, Failed, ReadContext, StepDone, StepError};

/// The note of the records before the switch.
pub(crate) const BEFORE: Note<OldRecords> = Note::new(
    "before",
    |OldRecords { name, ttl_s, values }| format!("{name} {ttl_s} {values}"),
    |text| {
        let mut words = text.splitn(3, ' ');
        Some(OldRecords {
            name: words.next()?.into(),
            ttl_s: words.next()?.parse().ok()?,
            values: words.next()?.into(),
        })
    },
);

pub(crate) struct OldRecords {
    name: String,
    pub(crate) ttl_s: u64,
    values: String,
}

/// The parts of an update.
struct Plan<'a> {
    update: &'a DnsUpdate,
    server: Server<'a>,
    zone: Name,
    name: Name,
    from: Records,
    to: Records,
}

/// Switches the name of `update` and reads it back. Safe to repeat: a name that already points to the standby site is
/// not changed.
///
/// # Errors
/// [`StepError::Permanent`] if the name points to neither site, or the server refuses the key.
pub async fn run(ctx: &Context, update: &DnsUpdate) -> Result<StepDone, StepError> {
    let plan = plan(update)?;
    let (End::From, before) = plan.check(&ctx.direction()).await? else {
        return Ok(StepDone::with_detail(format!("{} points to {} already", plan.name, plan.to)));
    };
    let change = plan.change(&before).await?;
    let old_ttl = before.own_ttls.last().map_or(0, Duration::as_secs);
    let ttl = plan.new_ttl(&before);
    // The values for switching back by hand.
    ctx.note(BEFORE, &OldRecords { name: plan.name.to_string(), ttl_s: old_ttl, values: before.to_string() }).await?;
    let permit = ctx.gate.permit().await?;
    let sent = plan.server.change(change.switch(ttl), permit, &format!("failed to update {}", plan.name)).await;
    plan.explained(sent, &change).await?;
    plan.await_done(ctx).await?;
    let by = if change.is_by_wildcard() { format!(" by {}", change.owner) } else { String::new() };
    Ok(StepDone::with_detail(format!(
        "{} pointed to {before}{by} (ttl {old_ttl} s) and points to {} (ttl {ttl} s) now",
        plan.name, plan.to
    )))
}

/// Reads the name, and tests whether the key may change it. The test deletes records that the name does not have, which
/// changes nothing.
pub(crate) async fn dry_run_check(ctx: &ReadContext, update: &DnsUpdate) -> Result<DryRunResult, StepError> {
    let plan = plan(update)?;
    let name = &plan.name;
    let standby = ctx.standby_site();
    let active = ctx.active_site();
    let (End::From, before) = plan.check(&ctx.takeover()).await? else {
        return Err(StepError::permanent(format!("{name} points to {standby} already, and not to {active}")));
    };
    let change = plan.change(&before).await?;
    plan.test(&change).await?;
    let by =
        if change.is_by_wildcard() { format!(" by {}, which stays as it is", change.owner) } else { String::new() };
    let warning = (change.before != plan.from).then(|| match &before.alias {
        Some(alias) => format!(
            "{name} is a CNAME of {alias}, and `return` would give it {} instead: to keep the CNAME, write from: [{alias}], and in `to` the \
             name or address of {standby}",
            plan.from
        ),
        None => format!(
            "{name} has {before}, and the settings name only {}: a switch removes the rest, so that no user stays at {active}, and `return` \
             does not restore it. Write the addresses of both families in `from` and `to`",
            plan.from
        ),
    });
    let detail = format!("{name} points to {before}{by}, and the key may change it");
    Ok(DryRunResult { is_write_tried: true, detail, warning, reading: plan.reading(End::From, &before) })
}

/// Refuses if [`run`] would, as far as that can be tried without a change.
pub(crate) async fn check(direction: &Move<'_>, update: &DnsUpdate) -> Result<(), StepError> {
    let plan = plan(update)?;
    match plan.check(direction).await? {
        (End::From, before) => plan.test(&plan.change(&before).await?).await,
        (End::To, _) => Ok(()),
    }
}

/// The site that the name points to.
pub(crate) async fn read(direction: &Move<'_>, update: &DnsUpdate) -> Result<Reading, StepError> {
    let plan = plan(update)?;
    let (site, found) = plan.check(direction).await?;
    Ok(plan.reading(site, &found))
}

fn plan(update: &DnsUpdate) -> Result<Plan<'_>, StepError> {
    if update.standby().is_empty() {
        return Err(StepError::permanent("`to` is empty: a name is never left without an address"));
    }
    let records = |site: Destination| match site.alias {
        Some(alias) => absolute(&alias).map(Records::Alias),
        None => Ok(Records::Addresses(site.addresses)),
    };
    let zone = absolute(&update.zone)?;
    let name = name_in(&zone, &update.name)?;
    let (from, to) = (records(update.active())?, records(update.standby())?);
    Ok(Plan { update, server: Server::of(update)?, zone, name, from, to })
}

impl Plan<'_> {
    /// Sends an update that needs the same permission as `change`, and changes nothing.
    async fn test(&self, change: &Change<'_>) -> Result<(), StepError> {
        let sent = self.server.test(change.harmless(), &format!("{} may not be changed", self.name)).await;
        self.explained(sent, change).await
    }

    /// Asks the zone's server where the name points to.
    async fn check(&self, direction: &Move<'_>) -> Result<(End, Resolution), StepError> {
        let found = self.found().await?;
        if let Some(site) = self.site_of(&found) {
            return Ok((site, found));
        }
        let name = &self.name;
        let active = direction.from.name();
        let standby = direction.to.name();
        let fix = match &found.alias {
            _ if self.server.rejects_key(name).await => self.key_rejected("the answer may be that of another view"),
            Some(alias) => format!(
                "if this CNAME means {active}, write from: [{alias}], and in `to` the name or address of {standby}; else correct the record"
            ),
            None if found.addresses.is_empty() => "correct `name` and `zone`, or create the record".into(),
            None => "correct `from` and `to`, or the record".into(),
        };
        Err(StepError::permanent(format!(
            "{name} points to {found}, which is neither {active} ({}) nor {standby} ({}): {fix}",
            self.from, self.to
        )))
    }

    async fn found(&self) -> Result<Resolution, StepError> {
        let server = self.update.server;
        let name = &self.name;
        match self.server.look_up(name).await {
            Ok(found) if found.authoritative => return Ok(found),
            Ok(_) | Err(DnsError::Response { code: ResponseCode::Refused | ResponseCode::NotAuth, .. }) => {}
            Err(error) => return Err(error.of_read(format!("failed to read {name}"))),
        }
        let fix = match self.server.rejects_key(name).await {
            true => self.key_rejected("it was asked without the key"),
            false => "write the zone's primary server, and let it answer queries of this machine or key".into(),
        };
        Err(StepError::permanent(format!(
            "the DNS server {server} is not authoritative for {name}, or refuses the query: {fix}"
        )))
    }

    fn key_rejected(&self, so: &str) -> String {
        let key = &self.update.key_name;
        format!("the server rejects the TSIG key {key}, so {so}. Check `tsig`, `key_name`, `algorithm` and both clocks")
    }

    /// The site that an answer means, if any.
    fn site_of(&self, found: &Resolution) -> Option<End> {
        let own = Records::of(found);
        let has = |site: &Records| matches!(site, Records::Addresses(addresses) if *addresses == found.addresses);
        // An alias that the settings do not name counts by the addresses that it points to.
        if own == self.to || has(&self.to) {
            return Some(End::To);
        }
        if own == self.from {
            return Some(End::From);
        }
        let Records::Addresses(from) = &self.from else { return None };
        // The settings may list only one address family of a dual-stack name. The other one must not keep pointing to
        // the old site.
        let is_known = |address: &IpAddr| from.iter().any(|known| known.is_ipv4() == address.is_ipv4());
        let of_known_families: BTreeSet<IpAddr> = found.addresses.iter().copied().filter(is_known).collect();
        (!from.is_empty() && of_known_families == *from).then_some(End::From)
    }

    fn reading(&self, site: End, found: &Resolution) -> Reading {
        let name = self.name.to_lowercase().to_ascii().trim_end_matches('.').to_owned();
        Reading { site: Some(site), names: vec![name], ttl: found.own_ttls.last().copied() }
    }

    /// Never more than the old records had, unless the settings say so.
    fn new_ttl(&self, before: &Resolution) -> u32 {
        let most = self.update.longest_ttl().0;
        let old = before.own_ttls.first().filter(|_| self.update.ttl.is_none());
        u32::try_from(old.map_or(most, |old| most.min(*old)).as_secs()).unwrap_or(u32::MAX)
    }

    /// Builds the change from `before`. A response does not show whether it comes from a wildcard. So if a wildcard has
    /// the same records, updates that contain only prerequisites are used to find out.
    async fn change(&self, before: &Resolution) -> Result<Change<'_>, StepError> {
        let records = Records::of(before);
        let of = |owner| Change { zone: &self.zone, name: &self.name, owner, before: records.clone(), to: &self.to };
        let mut parent = self.name.clone();
        while parent != self.zone && !parent.is_root() {
            parent = parent.base_name();
            let Some(wildcard) = parent.prepend_label("*").ok().filter(|wildcard| *wildcard != self.name) else {
                continue;
            };
            let what = format!("failed to find out whether {wildcard} answers for {}", self.name);
            match self.server.look_up(&wildcard).await {
                Ok(found) if Records::of(&found) == records => {}
                Ok(_) | Err(DnsError::Response { .. }) => continue,
                Err(error) => return Err(error.of_read(what)),
            }
            let change = of(wildcard);
            match self.server.test(change.conditional(), &what).await {
                Ok(()) => return Ok(change),
                Err(error @ StepError::Unknown { .. }) => return Err(StepError::transient(error.with_causes())),
                // The update itself reports a key that is refused.
                Err(_) => {}
            }
        }
        Ok(of(self.name.clone()))
    }

    /// If the conditions of `change` were not met, reads again to say why.
    async fn explained(&self, sent: Result<(), StepError>, change: &Change<'_>) -> Result<(), StepError> {
        let Err(error) = sent else { return Ok(()) };
        if !matches!(cause(&error), Some(Refused::Changed(_))) {
            return Err(error);
        }
        let why = match self.found().await {
            Ok(now) if Records::of(&now) != change.before => {
                format!("it was changed since it was read, and points to {now}")
            }
            Ok(now) => format!(
                "queries still get {now}, so the server may answer them from another view, or from a copy of the zone that lags behind"
            ),
            Err(_) => return Err(error),
        };
        Err(StepError::transient(format!("{}: {why}", error.with_causes())))
    }

    /// Reads until the server answers with the standby site, for as long as the update itself may take.
    async fn await_done(&self, ctx: &Context) -> Result<(), StepError> {
        let mut poller = Poller::within(self.update.timeout.0);
        loop {
            let (End::From, found) = self.check(&ctx.direction()).await? else { return Ok(()) };
            ctx.gate.progress(format!("{} still points to {found}", self.name));
            if !poller.next().await {
                return Err(StepError::unknown(format!(
                    "{} took the update and {} still points to {found} after {:?}",
                    self.update.server, self.name, self.update.timeout.0
                )));
            }
        }
    }
}

/// Whether `update` changes `name`.
pub(crate) fn leads(update: &DnsUpdate, name: &Name) -> bool {
    absolute(&update.zone).and_then(|zone| name_in(&zone, &update.name)).is_ok_and(|own| own == *name)
}

/// The updates of the route.
pub(crate) fn all(ctx: &ReadContext) -> impl Iterator<Item = &DnsUpdate> {
    ctx.pair.route.iter().filter_map(|target| match target {
        RouteTarget::DnsUpdate(update) => Some(update),
        RouteTarget::Webhook(_) | RouteTarget::Switch(_) => None,
    })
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
        return Err(StepError::permanent(format!("{name} is not in the zone {zone}")));
    }
    name.append_domain(zone).map_err(|source| {
        StepError::permanent(format!("{text:?} is not a DNS name of the zone {zone}")).because(source)
    })
}

#[cfg(test)]
mod tests;
