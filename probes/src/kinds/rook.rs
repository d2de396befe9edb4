//! Reads the mirror's status from Rook in the cluster of the watched site, and from csi-addons if that promotes.
//! Domain: `storage`. It never votes Down: Rook checks once a minute, and `OK` remains after the other site has failed.
//! As with any probe, Up shows that the site is up: its API server has answered.
//!
//! One run reads the `CephBlockPool`, the `CephRBDMirror`s beside it, and the `VolumeReplication` of each of the pair's
//! volumes, each on its own connection. Only the pool determines the reading; the rest is information for the operator.
//!
//! | outcome | reading |
//! |---|---|
//! | `mirroringStatus.summary.health` is `OK`, and Rook checked it within five minutes | Up |
//! | any other health | Unknown(Unmapped) |
//! | Rook checked it longer ago, by the API server's own clock | Unknown(Stale) |
//! | no summary: mirroring is off, or Rook could not read it | Unknown(Unmapped) |
//! | no such pool, or no Rook | Unknown(Unmapped) |
//! | 401, 403 | Unknown(Unauthorized), Unknown(Forbidden) |
//! | 200 and something else | Unknown(Unparsable) |
//! | no answer, or an incomplete one | as [`crate::net::fault`] lists |

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures::future::{join, join_all};
use http::StatusCode;
use jiff::Timestamp;
use jiff::fmt::rfc2822::DateTimeParser;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use understudy_config::{RookProbe, Storage, WhichCluster};
use understudy_core::{Reading, Reason, Site};

use crate::ProbeError;
use crate::context::ProbeContext;
use crate::context::shared::Shared;
use crate::measurement::Measurement;
use crate::net::cluster::{Access, refused};
use crate::net::http1::{Answer, Call, Target};

/// Rook checks each minute, unless it is configured otherwise.
const FRESH: Duration = Duration::from_secs(300);

/// The objects of one mirrored pool.
pub(crate) struct Rook {
    target: Target,
    access: Arc<Access>,
    pool: Call,
    daemons: Call,
    /// With the name of each object.
    replications: Vec<(String, Call)>,
}

impl Rook {
    pub(crate) async fn new(
        settings: &RookProbe,
        place: &ProbeContext<'_>,
        shared: &mut Shared,
    ) -> Result<Self, ProbeError> {
        let (pair, site) = place.pair("rook")?;
        let which = match site {
            Site::Remote => WhichCluster::Primary,
            Site::Local => WhichCluster::Standby,
        };
        let access = shared.access(which, &place.config.clusters).await?;
        let target = access.target(place.connect_within, &mut shared.net)?;
        let below = format!("apis/ceph.rook.io/v1/namespaces/{}", settings.namespace);
        let pool = access.get_object(&target, &format!("{below}/cephblockpools/{}", settings.pool))?;
        let daemons = access.get_object(&target, &format!("{below}/cephrbdmirrors"))?;
        let mut replications = Vec::new();
        if let (Storage::VolumeReplication(replicated), Some(namespace)) = (&pair.storage, &pair.namespace) {
            for volume in &replicated.volumes {
                let name = volume.object();
                let group = "apis/replication.storage.openshift.io/v1alpha1";
                let path = format!("{group}/namespaces/{namespace}/volumereplications/{name}");
                replications.push((name.to_owned(), access.get_object(&target, &path)?));
            }
        }
        Ok(Self { target, access, pool, daemons, replications })
    }

    pub(crate) async fn measure(&self) -> Measurement {
        let current_token = match self.access.current_token().await {
            Ok(current_token) => current_token,
            Err(measurement) => return measurement,
        };
        let get = async |call: &Call| self.target.send(&current_token.on(call)).await;
        let synced =
            join_all(self.replications.iter().map(async |(name, call)| synced_in(name, &get(call).await.ok()?)));
        let (pool, (daemons, synced)) = join(get(&self.pool), join(get(&self.daemons), synced)).await;
        let measurement = match pool {
            Ok(answer) => interpret_pool(&answer),
            Err(fault) => return fault.into(),
        };
        let daemons = daemons.ok().and_then(|answer| daemons_in(&answer));
        let said = [measurement.detail.map(String::from), daemons].into_iter().chain(synced).flatten();
        Measurement::of(measurement.reading, said.collect::<Vec<_>>().join("; "))
    }
}

/// The reading for a `CephBlockPool`.
pub(crate) fn interpret_pool(answer: &Answer) -> Measurement {
    if answer.status == StatusCode::NOT_FOUND {
        return Measurement::unknown(Reason::Unmapped, "no such CephBlockPool, or no Rook");
    }
    if answer.status != StatusCode::OK {
        return refused(answer.status, "the CephBlockPool");
    }
    let Some(Pool { status }) = read(answer) else {
        return Measurement::unknown(Reason::Unparsable, "200, and no CephBlockPool");
    };
    let MirroringStatus { summary, details, last_checked } = status.mirroring_status;
    let Some(summary) = summary else {
        let why = if details.is_empty() { "mirroring is off, or Rook has not checked it yet" } else { &details };
        return Measurement::unknown(Reason::Unmapped, format!("no mirror status: {why}"));
    };
    if let Some(age) = age(&last_checked, answer.header("date")).filter(|age| *age > FRESH) {
        return Measurement::unknown(
            Reason::Stale,
            format!("Rook last checked the mirror {} min ago", age.as_secs() / 60),
        );
    }
    let words = summary.words();
    match summary.health.as_str() {
        "OK" => Measurement::of(Reading::Up, words),
        _ => Measurement::unknown(Reason::Unmapped, words),
    }
}

/// How long before the server's `Date` Rook has checked, if both are known.
fn age(looked: &str, date: &str) -> Option<Duration> {
    let looked: Timestamp = looked.parse().ok()?;
    let now = DateTimeParser::new().parse_timestamp(date).ok()?;
    Duration::try_from(now.duration_since(looked)).ok()
}

/// The object in an answer, if there is one.
fn read<T: DeserializeOwned>(answer: &Answer) -> Option<T> {
    serde_json::from_slice(&answer.body).ok().filter(|_| answer.status == StatusCode::OK)
}

#[derive(Deserialize)]
struct Pool {
    #[serde(default)]
    status: PoolStatus,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct PoolStatus {
    mirroring_status: MirroringStatus,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct MirroringStatus {
    summary: Option<Summary>,
    details: String,
    last_checked: String,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Summary {
    health: String,
    daemon_health: String,
    image_health: String,
    /// The name of this field before release 1.17.
    states: Option<BTreeMap<String, u32>>,
    image_states: Option<BTreeMap<String, u32>>,
}

impl Summary {
    fn words(&self) -> String {
        let states = self.image_states.iter().chain(&self.states).next().into_iter().flatten();
        let states: Vec<String> = states.map(|(state, n)| format!("{n} {state}")).collect();
        let Self { health, daemon_health, image_health, .. } = self;
        format!("mirror {health}: daemons {daemon_health}, images {image_health} ({})", states.join(", "))
    }
}

#[derive(Deserialize)]
struct Daemons {
    items: Vec<Daemon>,
}

#[derive(Deserialize)]
struct Daemon {
    metadata: Metadata,
    #[serde(default)]
    status: DaemonStatus,
}

#[derive(Deserialize)]
struct Metadata {
    name: String,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct DaemonStatus {
    phase: String,
}

#[derive(Deserialize)]
struct Replication {
    #[serde(default)]
    spec: ReplicationSpec,
    #[serde(default)]
    status: ReplicationStatus,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct ReplicationSpec {
    auto_resync: bool,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct ReplicationStatus {
    state: String,
    last_sync_time: Option<String>,
}

/// The summary of a list of `CephRBDMirror`, if it is one.
pub(crate) fn daemons_in(answer: &Answer) -> Option<String> {
    let Daemons { items } = read(answer)?;
    let each = items.iter().map(|daemon| format!("CephRBDMirror {} {}", daemon.metadata.name, daemon.status.phase));
    Some(if items.is_empty() { "no CephRBDMirror".into() } else { each.collect::<Vec<_>>().join(", ") })
}

/// The summary of a `VolumeReplication`, if it is one.
pub(crate) fn synced_in(name: &str, answer: &Answer) -> Option<String> {
    let Replication { spec, status } = read(answer)?;
    let mut words = format!("{name} {}", status.state);
    // Only a primary's object shows when its peer was in sync, and only with a newer csi-addons.
    if let Some(at) = &status.last_sync_time {
        words.push_str(&format!(", synced {at}"));
    }
    if spec.auto_resync {
        // Keep it short: `understudy check` and the manual explain the consequences.
        words.push_str(", autoResync: true (set it to false)");
    }
    Some(words)
}

#[cfg(test)]
mod tests;
