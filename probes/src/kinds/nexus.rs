//! Checks a Nexus of the pair at its own address. Domain: `service`.
//!
//! The `Server` header shows who has answered: a Nexus sends `Nexus/…`; while it is stopping, also with a full disk,
//! its web server answers (`Jetty(…)`, 503 on every path). Any other answer is from a proxy, a default page or another
//! service. If `node_id` and credentials are configured, every probe that would be Up also reads the node id, so that
//! another Nexus is not mistaken for the configured one. (A copy of a Nexus has the same node id: this does not
//! distinguish the two sites.)
//!
//! A proxy may hide or replace the header, and `nexus.header.server=false` drops it. Then an empty 2xx counts if the address also shows
//! a node id or system checks, and a 404, 500 or 503 is read as that of Nexus if `status` is Up right then, with the same header.
//!
//! | outcome | `status` | `writable` | `checks` | `canary`: PUT, then GET |
//! |---|---|---|---|---|
//! | 2xx, `Nexus/…` | Up | Up | Up if every named check is healthy, else Down(CheckFailed) | Up if the bytes are the same, else Down(CanaryDamaged) |
//! | 5xx, `Nexus/…` | Down(ServerError) | 503 Down(NotWritable), else Down(ServerError) | Down(ServerError) | PUT Down(CanaryRefused), GET Down(ServerError) |
//! | 503 or another 5xx, `Jetty(…)` | Down(ServerError) | same | same | same |
//! | 401 | Unknown(Unauthorized) | same | same | same |
//! | 401 or 429 to a password, and the pause after it ([`crate::net::login`]) | Unknown(Unauthorized) | same | same | same |
//! | 403 | Unknown(Forbidden) | same | same | same |
//! | 401 or 403, and the [database] fails | Down(DatabaseFails) | same | same | same |
//! | 402, or 403 with "PAYMENT REQUIRED": the licence allows no more | | | | Up with a warning if the last canary comes back, else Unknown(Forbidden) |
//! | 5xx, 404 or 410 of another server: a proxy's error page | Down(WrongIdentity) | same | same | same |
//! | 2xx of another server, with a body | Down(WrongIdentity) | same | by its JSON, as above | Down(WrongIdentity) |
//! | 2xx of another server, empty, and nothing shows a Nexus behind it | Unknown(WrongIdentity) | same | Unknown(Unparsable) | PUT Unknown(WrongIdentity) |
//! | the node id is another | Down(WrongIdentity) | same | same | same |
//! | `Nexus/…` does not show this login its node id | as without `node_id` | same | same | same |
//! | a check of the default list does not exist | | | it does not count; Unknown(Unmapped) if none exists | |
//! | a check of another list does not exist | | | Unknown(Unmapped) | |
//! | the answer should be JSON and is not | | | Unknown(Unparsable) | |
//! | 404 of the Nexus | Unknown(Unmapped) | same | same | PUT (no such repository) Unknown(Unmapped), GET Down(CanaryDamaged) |
//! | 404 of another server, while `status` would not be Down | | | | PUT (a proxy hides the header) Unknown |
//! | the body is interrupted | Down(Reset) | same | same | GET Down(CanaryDamaged) |
//! | the body is longer than 64 KiB | Unknown(TooLarge) | same | same | GET Down(CanaryDamaged) |
//! | any other code, redirects among them | Unknown(Unmapped) | same | same | same |
//! | no answer within the timeout | Down(TimedOut) | same | same | same |
//! | anything else | as [`crate::net::fault`] lists | same | same | same |
//!
//! `status` and `writable` do not check the disk: they stay 200 while it is full, hung or read-only. Only `checks`, if
//! they end in time, and `canary` do.

pub(crate) mod canary;
pub(crate) mod server;

use std::collections::BTreeMap;
use std::time::Duration;

use http::Method;
use tokio::time::{self, Instant};
use understudy_clients::http::Reach;
use understudy_clients::nexus::{CHECKS, NamedChecks, STATUS, SystemCheck, WRITABLE};
use understudy_config::{Nexus as Settings, NexusAspect};
use understudy_core::{Reading, Reason, Site};

use self::canary::Canaries;
use self::server::{Server, success, with_login};
use super::database;
use crate::ProbeError;
use crate::context::ProbeContext;
use crate::context::shared::Shared;
use crate::measurement::{Measurement, answered};
use crate::net::http1::{Call, Keep, Target};

/// A Nexus at one site, and what is checked.
pub(crate) struct Nexus {
    server: Server,
    aspect: Aspect,
    database: Call,
}

enum Aspect {
    Status(Call),
    Writable(Call),
    Checks { call: Call, named: NamedChecks },
    Canary(Box<Canaries>),
}

impl Nexus {
    pub(crate) fn new(
        configured: NexusAspect,
        place: &ProbeContext<'_>,
        shared: &mut Shared,
    ) -> Result<Self, ProbeError> {
        let (pair, site) = place.pair("nexus")?;
        let missing = || ProbeError::Setting { what: "nexus", why: format!("pair {} has no nexus section", pair.name) };
        let settings = pair.nexus.as_ref().ok_or_else(missing)?;
        let at = match site {
            Site::Remote => &settings.primary,
            Site::Local => &settings.standby,
        };
        let target = Target::new(&Reach::from(at), place.connect_within, &mut shared.net)?;
        let call = |path| target.call_below(Method::GET, path, Keep::Beginning);
        let aspect = match configured {
            // Without credentials: they are not needed, and wrong ones would be refused.
            NexusAspect::Status => Aspect::Status(call(STATUS)?),
            NexusAspect::Writable => Aspect::Writable(call(WRITABLE)?),
            NexusAspect::Checks => {
                Aspect::Checks { call: with_login(call(CHECKS)?, settings)?, named: named_checks(settings)? }
            }
            NexusAspect::Canary => {
                let folder = format!("{}/{}/{}", settings.canary_repository, canary::folder_of(site), pair.name);
                let replica =
                    place.config.high_availability.as_ref().map(|_| format!(".{}", understudy_config::replica_name()));
                let instance = format!("{}.{}{}", place.config.site, place.name, replica.unwrap_or_default());
                Aspect::Canary(Box::new(Canaries::new(&target, &folder, &instance, place.period, settings)?))
            }
        };
        // Only the clock of the watched site matters.
        Ok(Self {
            database: database::call(&target)?,
            server: Server::new(target, settings, site == Site::Remote)?,
            aspect,
        })
    }

    /// Never takes longer than `within`.
    pub(crate) async fn measure(&self, within: Duration) -> Measurement {
        let end = Instant::now() + within;
        let measurement = answered(within, self.measure_in_time()).await;
        if let (Aspect::Canary(canaries), Reading::Up) = (&self.aspect, measurement.reading) {
            // Deleting the oldest canary does not affect the reading.
            let _ = time::timeout_at(end, canaries.remove_oldest(&self.server.target)).await;
        }
        measurement
    }

    async fn measure_in_time(&self) -> Measurement {
        let seen = match &self.aspect {
            Aspect::Status(call) => self.server.simple(call, Reason::ServerError).await,
            Aspect::Writable(call) => self.server.simple(call, Reason::NotWritable).await,
            Aspect::Checks { call, named } => self.checks(call, named).await,
            Aspect::Canary(canaries) => canaries.measure(&self.server).await,
        };
        let seen = seen.unwrap_or_else(|measurement| measurement);
        match seen.reading {
            Reading::Unknown(Reason::Unauthorized | Reason::Forbidden) => {
                database::fault(&self.server.target, &self.database).await.unwrap_or(seen)
            }
            _ => seen,
        }
    }

    async fn checks(&self, call: &Call, named: &NamedChecks) -> Result<Measurement, Measurement> {
        let (answer, error_ms) = self.server.ask(call).await?;
        success(&answer, Reason::ServerError)?;
        if answer.cut {
            return Err(Measurement::unknown(Reason::TooLarge, "the answer is longer than 64 KiB"));
        }
        interpret_checks(&answer.body, named)?;
        // Only Nexus answers with the configured checks, even if a proxy hides the header.
        self.server.node_is_ours().await?;
        Ok(Measurement { clock_error_ms: error_ms, ..Measurement::up() })
    }
}

pub(crate) fn interpret_checks(body: &[u8], named: &NamedChecks) -> Result<(), Measurement> {
    let checks: BTreeMap<String, SystemCheck> = serde_json::from_slice(body)
        .map_err(|error| Measurement::unknown(Reason::Unparsable, format!("the system checks: {error}")))?;
    if let Some((name, check)) = named.among(&checks).find(|(_, check)| !check.healthy) {
        let message = check.message.as_deref().unwrap_or("unhealthy");
        return Err(Measurement::down(Reason::CheckFailed, format!("{name}: {message}")));
    }
    named.missing(&checks).map_or(Ok(()), |why| Err(Measurement::unknown(Reason::Unmapped, why)))
}

fn named_checks(settings: &Settings) -> Result<NamedChecks, ProbeError> {
    if settings.checks.is_empty() {
        let why = "no check is named, so that none could fail: name some under nexus.checks".into();
        return Err(ProbeError::Setting { what: "nexus: checks", why });
    }
    Ok(NamedChecks::of(settings))
}

#[cfg(test)]
mod tests;
