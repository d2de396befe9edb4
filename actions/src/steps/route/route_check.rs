//! Step `route-check`: checks from outside that the public name resolves to the destination.
//!
//! In: authoritative servers, resolvers, the public address, and the nonce artifact that `verify` has uploaded at the
//! standby site. Out: the step is done when every authoritative server answers with exactly the addresses of the
//! standby site, and the nonce comes back through the public address: in everything else a copy of Nexus equals its
//! original. If Nexus took no nonce, the step says so instead.
//!
//! Then caching resolvers are checked until the old answer's time to live is over. One that still returns the
//! old address by then is named, and fails the step only if it has kept the answer for longer than allowed. Start
//! reading at [`run`].

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use futures::future::{join_all, try_join_all};
use hickory_proto::rr::Name;
use tokio::time::{Instant, timeout_at};
use understudy_clients::dns::{self, DnsError, Resolution, Transport};
use understudy_clients::text::chain;
use understudy_config::{ConnectTo, Destination, DnsUpdate, Place, RouteCheck, RouteTarget, Span};
use understudy_core::Step;
use understudy_core::note::UNCONFIRMED;

use crate::context::poller::Poller;
use crate::nexus::App;
use crate::nexus::nonce::{self, NONCE, Nonce};
use crate::route::dns_update;
use crate::{Context, ReadContext, StepDone, StepError};

/// Limit of one query.
const ASK_WITHIN: Duration = Duration::from_secs(3);

/// A cache counts whole seconds, at both ends.
const SLACK: Duration = Duration::from_secs(2);

/// Checks from outside until the route is proven, and then the caches until the old answer must have expired. Changes
/// nothing.
///
/// # Errors
/// [`StepError::Transient`] if it was not proven in time, [`StepError::Permanent`] if there is nothing to prove it by.
pub async fn run(ctx: &Context) -> Result<StepDone, StepError> {
    let Some(check) = &ctx.pair.route_check else {
        return Err(StepError::permanent("the settings have no route_check any more: put it back, or skip the step"));
    };
    let mut view = View::of(ctx, check).await?;
    if nonce::was_refused(ctx) {
        let site = view.destination;
        let warning =
            format!("Nexus took no artifact that shows which site answers: see for yourself that users reach {site}");
        ctx.warn(Some("nonce"), warning).await?;
        if check.authoritative.is_empty() && !ctx.pair.route.iter().all(RouteTarget::is_readable) {
            ctx.note(UNCONFIRMED, &format!("the switch to {site} was sent, not confirmed")).await?;
        }
    }
    let deadline = Instant::now() + check.within.0;
    let mut poller = Poller::until(deadline);
    loop {
        // Each result is kept separately, so a check that hangs does not affect the others.
        let _ = timeout_at(deadline, view.observe()).await;
        let missing = view.missing();
        let waited_for = view.waited_for();
        if let Some(outlived) = view.outlived() {
            return Err(StepError::transient(outlived));
        }
        if missing.is_empty() && waited_for.is_empty() {
            return Ok(StepDone::with_detail(view.account()));
        }
        ctx.gate.progress([missing.as_slice(), &waited_for].concat().join("; "));
        if !poller.next().await {
            if !missing.is_empty() {
                let why = format!("the route is not proven after {:?}: {}", check.within.0, missing.join("; "));
                return Err(StepError::transient(why));
            }
            let resolvers = waited_for.join("; ");
            let warning = format!("when the route was checked, some users still reached the old site: {resolvers}");
            ctx.ask_for_follow_up("resolvers", warning).await?;
            return Ok(StepDone::with_detail(view.account()));
        }
    }
}

/// Checks that each server that the step queries knows the name.
pub(crate) async fn dry_run_check(ctx: &ReadContext) -> Vec<(String, Result<String, StepError>)> {
    let Some(check) = &ctx.pair.route_check else { return Vec::new() };
    let servers: BTreeSet<SocketAddr> = check.authoritative.iter().chain(&check.resolvers).copied().collect();
    if servers.is_empty() {
        return Vec::new();
    }
    let name = match name(ctx, check) {
        Ok(name) => name,
        Err(error) => return vec![("route-check".into(), Err(error))],
    };
    let asked = servers.into_iter().map(async |server| {
        let found = match look_up(ctx, server, &name).await {
            Ok(found) if found.addresses.is_empty() && found.alias.is_none() => {
                Err(StepError::permanent(format!("it has no address of {name}: correct `name` or the server")))
            }
            Ok(found) => Ok(format!("{name} is {found}")),
            Err(error) => Err(StepError::transient(chain(&error))),
        };
        (format!("name server {server}"), found)
    });
    join_all(asked).await
}

/// Queries as a client would. The server of a DNS update is queried with its key, which may select the clients' view.
pub(crate) async fn look_up(ctx: &ReadContext, server: SocketAddr, name: &Name) -> Result<Resolution, DnsError> {
    let has_name = |update: &&DnsUpdate| dns_update::absolute(&update.zone).is_ok_and(|zone| zone.zone_of(name));
    let update = dns_update::all(ctx).filter(has_name).find(|update| update.server == server);
    let update = update.map(|update| DnsUpdate { timeout: Span(ASK_WITHIN), ..update.clone() });
    match update.as_ref().map(dns_update::Server::of) {
        Some(Ok(signing)) => signing.look_up(name).await,
        Some(Err(_)) | None => dns::look_up(server, name, Transport::ByDatagram, ASK_WITHIN).await,
    }
}

/// What is checked, and the last results.
struct View<'a> {
    ctx: &'a Context,
    /// The name of the site that traffic is routed to.
    destination: &'a str,
    name: Option<Name>,
    expected: Destination,
    authoritative: Vec<Server>,
    resolvers: Vec<Server>,
    nonce: Option<NonceSearch<'a>>,
    began: Instant,
    /// The longest time for which any cache may keep the old answer.
    old_ttl: Duration,
}

struct Server {
    address: SocketAddr,
    seen: Option<Result<Resolution, DnsError>>,
    /// The longest time to live of an answer with other addresses.
    ttl: Duration,
}

/// The nonce artifact, through the public address.
struct NonceSearch<'a> {
    public: &'a Place,
    /// One for each way to reach it.
    ways: Vec<App<'a>>,
    nonce: Nonce,
    seen: Option<Result<bool, String>>,
}

impl<'a> View<'a> {
    async fn of(ctx: &'a Context, check: &RouteCheck) -> Result<Self, StepError> {
        let servers = |addresses: &[SocketAddr]| {
            let first = addresses.iter().enumerate().filter(|(n, address)| !addresses[..*n].contains(address));
            first.map(|(_, address)| Server { address: *address, seen: None, ttl: Duration::ZERO }).collect()
        };
        let (authoritative, resolvers): (Vec<Server>, Vec<Server>) =
            (servers(&check.authoritative), servers(&check.resolvers));
        let destination = ctx.direction().to.name();
        let refused = nonce::was_refused(ctx);
        let nexus = ctx.pair.nexus.as_ref().filter(|_| check.nonce_through_public && !refused);
        if authoritative.is_empty() && nexus.is_none() && !refused {
            return Err(StepError::permanent(
                "there is nothing that proves the route: name `authoritative` servers, or let the nonce come back",
            ));
        }
        let by_name = !authoritative.is_empty() || !resolvers.is_empty();
        let name = if by_name { Some(name(ctx, check)?) } else { None };
        let expected = name.as_ref().map(|name| expected(ctx, check, name)).transpose()?.unwrap_or_default();
        if by_name && expected.is_empty() {
            return Err(StepError::permanent(format!("`expect` is empty: write the addresses of {}", destination)));
        }
        let nonce = match nexus {
            Some(nexus) => {
                let proven = name.as_ref().filter(|_| !authoritative.is_empty());
                Some(NonceSearch::of(ctx, &nexus.public, ways(&nexus.public, proven, &expected.addresses)).await?)
            }
            None => None,
        };
        Ok(Self {
            ctx,
            destination,
            name,
            expected,
            authoritative,
            resolvers,
            nonce,
            began: Instant::now(),
            old_ttl: old_ttl(ctx)?,
        })
    }

    /// Checks everything that does not point to the destination yet.
    async fn observe(&mut self) {
        let expected = &self.expected;
        let asking = async {
            let Some(name) = &self.name else { return };
            let authoritative = self.authoritative.iter_mut().filter(|server| !server.shows(expected, true));
            let resolvers = self.resolvers.iter_mut().filter(|server| !server.shows(expected, false));
            join_all(authoritative.chain(resolvers).map(|server| server.ask(self.ctx, name))).await;
        };
        let fetching = async {
            if let Some(sought) = &mut self.nonce {
                sought.fetch().await;
            }
        };
        tokio::join!(asking, fetching);
    }

    /// The missing parts of the proof, as text.
    fn missing(&self) -> Vec<String> {
        let mut missing: Vec<String> = self
            .authoritative
            .iter()
            .filter(|server| !server.shows(&self.expected, true))
            .map(|server| format!("authoritative server {} {}", server.address, server.describe()))
            .collect();
        missing.extend(self.nonce.as_ref().and_then(NonceSearch::complaint));
        missing
    }

    /// The caches that may still hold the old answer, as text. One that does not answer is not waited for.
    fn waited_for(&self) -> Vec<String> {
        let followed = self.resolvers.iter().filter(|server| self.lags(server));
        followed.map(|server| format!("resolver {} {}", server.address, server.describe())).collect()
    }

    /// Whether it answers with other addresses than expected. A server without any address has no old answer.
    fn lags(&self, server: &Server) -> bool {
        matches!(&server.seen, Some(Ok(found)) if !found.addresses.is_empty()) && !server.shows(&self.expected, false)
    }

    /// A resolver that kept the old answer for longer than allowed. The route was switched before this step started.
    fn outlived(&self) -> Option<String> {
        let late = self.resolvers.iter().find(|server| {
            let ttl = server.ttl.max(self.old_ttl);
            self.lags(server) && self.began.elapsed() > ttl + SLACK
        })?;
        Some(format!(
            "resolver {} {}, although that answer expires after {} s: another server still returns it",
            late.address,
            late.describe(),
            late.ttl.max(self.old_ttl).as_secs()
        ))
    }

    /// The results for the report.
    fn account(&self) -> String {
        let mut results = vec![];
        if !self.authoritative.is_empty() {
            let all: Vec<String> = self.authoritative.iter().map(|server| server.address.to_string()).collect();
            results.push(format!("{} answered with the address of {}", all.join(", "), self.destination));
        }
        if let Some(sought) = &self.nonce {
            results.push(format!("the nonce came back through {}", sought.public.url));
        }
        for server in &self.resolvers {
            let state = if server.shows(&self.expected, false) {
                format!("answers with the address of {}", self.destination)
            } else {
                server.describe()
            };
            results.push(format!("resolver {} {state}", server.address));
        }
        results.join("; ")
    }
}

impl Server {
    async fn ask(&mut self, ctx: &Context, name: &Name) {
        let found = look_up(ctx, self.address, name).await;
        if let Ok(Resolution { ttl: Some(ttl), .. }) = &found {
            self.ttl = self.ttl.max(*ttl);
        }
        self.seen = Some(found);
    }

    fn shows(&self, expected: &Destination, with_authority: bool) -> bool {
        let Some(Ok(found)) = &self.seen else { return false };
        let is_expected = match &expected.alias {
            Some(alias) => dns_update::absolute(alias).is_ok_and(|alias| found.aliases.contains(&alias)),
            None => found.addresses == expected.addresses,
        };
        is_expected && (found.authoritative || !with_authority)
    }

    fn describe(&self) -> String {
        match &self.seen {
            Some(Ok(found)) => {
                let ttl = found.ttl.map_or(String::new(), |ttl| format!(" for {} s more", ttl.as_secs()));
                let authority = if found.authoritative { "" } else { ", without authority" };
                format!("answers with {found}{ttl}{authority}")
            }
            Some(Err(error)) => format!("gives no answer: {}", chain(error)),
            None => "was not asked".into(),
        }
    }
}

impl<'a> NonceSearch<'a> {
    async fn of(ctx: &'a Context, public: &'a Place, ways: Vec<Place>) -> Result<Self, StepError> {
        let nonce = ctx
            .noted_by(Step::Verify, NONCE)?
            .filter(|nonce| ctx.input.nonce.as_ref().is_none_or(|path| *path == nonce.path))
            .ok_or_else(|| StepError::permanent("verify left no nonce artifact in this run: retry it"))?;
        let destination = ctx.direction().to;
        let ways = try_join_all(ways.iter().map(|way| destination.app_at(way))).await?;
        Ok(Self { public, ways, nonce, seen: None })
    }

    /// Tries each address on a new connection, until the artifact is found.
    async fn fetch(&mut self) {
        for way in &self.ways {
            if !matches!(self.seen, Some(Ok(true))) {
                self.seen = Some(way.serves(&self.nonce).await);
            }
        }
    }

    fn complaint(&self) -> Option<String> {
        let public = &self.public.url;
        match &self.seen {
            Some(Ok(true)) => None,
            Some(Ok(false)) => Some(format!("the nonce that came back through {public} has different content")),
            Some(Err(error)) => Some(format!("the nonce did not come back through {public}: {}", error)),
            None => Some("the nonce was not asked for".into()),
        }
    }
}

/// How the public address is reached. If its name is `proven` by authoritative servers, first at each address that they
/// must return: our own resolver is asked last, because it may return the old address for as long as its time to live.
fn ways(public: &Place, proven: Option<&Name>, expected: &BTreeSet<IpAddr>) -> Vec<Place> {
    let host = public.url.domain().and_then(|host| dns_update::absolute(host).ok());
    let mut ways = vec![];
    if public.connect_to.is_none() && host.is_some() && host.as_ref() == proven {
        let at = |ip: &IpAddr| Place { connect_to: Some(ConnectTo { ip: *ip, port: None }), ..public.clone() };
        ways.extend(expected.iter().map(at));
    }
    ways.push(public.clone());
    ways
}

pub(crate) fn name(ctx: &ReadContext, check: &RouteCheck) -> Result<Name, StepError> {
    let public = ctx.pair.nexus.as_ref().and_then(|nexus| nexus.public.url.domain());
    let text = check.name.as_deref().or(public).ok_or_else(|| {
        StepError::permanent("there is no name to ask for: write `name`, or a public URL with a host name")
    })?;
    dns_update::absolute(text)
}

/// The records of the destination: if none are configured, those that the route gives to this name. An alias of a
/// switched name has the addresses of that name.
fn expected(ctx: &Context, check: &RouteCheck, name: &Name) -> Result<Destination, StepError> {
    let direction = ctx.direction();
    // `expect` has the addresses of this site.
    if !check.expect.is_empty() && !direction.is_return() {
        return Ok(Destination { addresses: check.expect.iter().copied().collect(), alias: None });
    }
    let targets = direction.route()?;
    let is_of_name = |target: &&RouteTarget| match target {
        RouteTarget::DnsUpdate(update) => dns_update::leads(update, name),
        RouteTarget::Switch(switch) => {
            switch.with["name"].as_str().is_some_and(|own| dns_update::absolute(own).is_ok_and(|own| own == *name))
        }
        RouteTarget::Webhook(_) => false,
    };
    let route = || targets.iter();
    let joined = |one: Destination, other: Destination| Destination {
        addresses: &one.addresses | &other.addresses,
        alias: one.alias.or(other.alias),
    };
    let of_name = route().filter(is_of_name).filter_map(RouteTarget::destination).reduce(joined);
    let of_updates = || {
        route()
            .filter(|target| matches!(target, RouteTarget::DnsUpdate(_)))
            .filter_map(RouteTarget::destination)
            .reduce(joined)
    };
    let of_any = || route().filter_map(RouteTarget::destination).reduce(joined);
    // On the way back the value of a program may be just the name of a site.
    let of_site = || {
        let of_nexus = ctx.pair.nexus.as_ref().and_then(|nexus| direction.to.address(nexus).connect_to);
        let to = of_nexus.or(direction.request_to_destination(ctx.input.kind).and_then(|http| http.connect_to))?;
        direction.is_return().then(|| Destination { addresses: [to.ip].into(), alias: None })
    };
    Ok(of_name.or_else(of_updates).or_else(of_any).or_else(of_site).unwrap_or_default())
}

/// The time to live that the name had before the switch, as noted by `dns_update`: a cache that was filled right before
/// the switch keeps the old answer for this long.
fn old_ttl(ctx: &Context) -> Result<Duration, StepError> {
    let mut seconds = 0;
    for (number, _) in
        (0..=u8::MAX).zip(&ctx.pair.route).filter(|(_, target)| matches!(target, RouteTarget::DnsUpdate(_)))
    {
        seconds = seconds.max(ctx.noted_by(Step::Route(number), dns_update::BEFORE)?.map_or(0, |old| old.ttl_s));
    }
    Ok(Duration::from_secs(seconds))
}

#[cfg(test)]
mod tests;
