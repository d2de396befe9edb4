//! Parses the output of `rbd … --format json` and `ceph … --format json`.
//!
//! In: the output of a program. Out: a value, or [`Unreadable`]. Nothing runs here: probes and steps run the programs
//! and use the same parsers. Unused keys may differ between versions of Ceph; a used key that is missing or has another
//! type is an error, never a default. Start reading at [`facts`].

use std::collections::BTreeSet;

use jiff::SignedDuration;
use jiff::civil::DateTime;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use understudy_core::{ImageFacts, ImageName, KeptSnapshot, RecoveryPoint};

use crate::text::brief;

/// Unexpected output: from another version of Ceph, or from another program.
#[derive(Debug, thiserror::Error)]
#[error("failed to read the answer of {what}: {why}")]
pub struct Unreadable {
    /// The command.
    pub what: &'static str,
    pub why: String,
}

pub(crate) fn parse<T: DeserializeOwned>(what: &'static str, json: &[u8]) -> Result<T, Unreadable> {
    let unreadable = |why: String| Unreadable { what, why: brief(&why) };
    // For unused keys serde_json skips the bytes without checking them.
    let json = std::str::from_utf8(json).map_err(|error| unreadable(error.to_string()))?;
    let parsed = serde_json::from_str(json).or_else(|_| serde_json::from_str(&with_null_for_infinity(json)));
    parsed.map_err(|error| unreadable(error.to_string()))
}

/// Ceph prints a number that is not finite as C does, which is no JSON: 18.2.0 to 18.2.4 do so for the read balance of a pool.
fn with_null_for_infinity(json: &str) -> String {
    let mut text = String::with_capacity(json.len());
    let (mut rest, mut is_quoted, mut is_escaped) = (json, false, false);
    while let Some(next) = rest.chars().next() {
        if !is_quoted
            && let Some(after) = ["inf", "-inf", "nan", "-nan"].iter().find_map(|word| rest.strip_prefix(word))
        {
            text.push_str("null");
            rest = after;
            continue;
        }
        is_quoted ^= next == '"' && !is_escaped;
        is_escaped = next == '\\' && !is_escaped;
        text.push(next);
        rest = &rest[next.len_utf8()..];
    }
    text
}

/// Like `parse`, but requires a JSON object: serde would also accept a list for a struct.
fn parse_object<T: DeserializeOwned>(what: &'static str, json: &[u8]) -> Result<T, Unreadable> {
    if json.trim_ascii_start().starts_with(b"{") {
        parse(what, json)
    } else {
        Err(Unreadable { what, why: "it is not an object".into() })
    }
}

/// Reads the names of `rbd ls POOL`.
///
/// # Errors
/// [`Unreadable`].
pub fn images(json: &[u8]) -> Result<Vec<String>, Unreadable> {
    parse("rbd ls", json)
}

/// An image, by `rbd info`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Info {
    /// Its own id, which changes with a resync. Empty if it is not reported.
    pub id: String,
    /// The number of its objects.
    pub objects: u64,
    /// In bytes.
    pub size: u64,
    /// The pool of its data, if that is not its own: with erasure coding.
    pub data_pool: Option<String>,
    /// The image has the feature `non-primary`: it takes no writes, whatever its role.
    pub non_primary: bool,
    /// The image has the feature `object-map`.
    pub has_object_map: bool,
    /// The image has the feature `exclusive-lock`.
    pub has_lock: bool,
    /// A part of its data is still that of the image that it was cloned from.
    pub is_clone: bool,
    pub object_bytes: u64,
    /// The start of the names of its objects.
    pub object_prefix: String,
    /// Its bytes are spread over the objects in another way than one after the other.
    pub is_striped: bool,
    /// When it was created at this site, in UTC. A toolbox may have another zone. A resync creates it anew.
    pub created: Option<DateTime>,
    /// `None` if mirroring is disabled.
    pub mirroring: Option<Mirroring>,
}

/// The mirroring part of `rbd info`.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct Mirroring {
    /// `snapshot` or `journal`.
    pub mode: String,
    /// `enabled`, or a transitional state.
    pub state: String,
    /// The name that the image has at both sites.
    pub global_id: String,
    /// The only reliable information about the role.
    pub primary: bool,
}

/// Reads `rbd info POOL/IMAGE`.
///
/// # Errors
/// [`Unreadable`].
pub fn info(json: &[u8]) -> Result<Info, Unreadable> {
    #[derive(Deserialize)]
    struct Raw {
        #[serde(default)]
        id: String,
        objects: u64,
        #[serde(default)]
        size: u64,
        #[serde(default)]
        object_size: u64,
        #[serde(default)]
        block_name_prefix: String,
        data_pool: Option<String>,
        features: Vec<String>,
        mirroring: Option<Mirroring>,
        parent: Option<Value>,
        create_timestamp: Option<String>,
    }
    let raw: Raw = parse_object("rbd info", json)?;
    let [non_primary, has_object_map, has_lock, is_striped] =
        ["non-primary", "object-map", "exclusive-lock", "striping"]
            .map(|name| raw.features.iter().any(|has| has == name));
    let is_clone = raw.parent.is_some();
    let created = local_time(raw.create_timestamp.as_deref());
    let Raw {
        id,
        objects,
        size,
        data_pool,
        mirroring,
        object_size: object_bytes,
        block_name_prefix: object_prefix,
        ..
    } = raw;
    Ok(Info {
        id,
        objects,
        size,
        data_pool,
        non_primary,
        has_object_map,
        has_lock,
        is_clone,
        object_bytes,
        object_prefix,
        is_striped,
        created,
        mirroring,
    })
}

/// Reads a time such as `Sat Dec  5 19:34:44 2026`.
fn local_time(text: Option<&str>) -> Option<DateTime> {
    DateTime::strptime("%a %b %e %H:%M:%S %Y", text?).ok()
}

/// A snapshot, by `rbd snap ls --all`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Snapshot {
    /// Its number in this cluster.
    pub id: u64,
    pub name: String,
    /// The size that the image had, in bytes.
    pub size: Option<u64>,
    /// When it was created at this site, in UTC. A toolbox may have another zone.
    pub created: Option<DateTime>,
    /// Its role in mirroring; none for a user's snapshot.
    pub mirror: Option<MirrorSnapshot>,
}

/// The role of a snapshot in mirroring.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct MirrorSnapshot {
    pub state: MirrorState,
    /// Whether it is complete at this site.
    pub complete: bool,
    /// The cluster of the original snapshot; empty for our own and for the one that an unfinished forced promotion
    /// leaves.
    #[serde(default)]
    pub primary_mirror_uuid: String,
    /// The number of the copied snapshot in the primary's cluster.
    #[serde(default)]
    pub primary_snap_id: Option<u64>,
    /// How many objects are copied.
    #[serde(default)]
    pub last_copied_object_number: Option<u64>,
    /// The peers that still need it, if they are reported.
    #[serde(default)]
    pub mirror_peer_uuids: Option<Vec<String>>,
}

/// The kind of a mirror snapshot.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum MirrorState {
    /// Taken at this site, as the primary.
    Primary,
    /// From a demotion: our own if it copies none, otherwise the peer's.
    Demoted,
    /// A copy of a primary's snapshot.
    NonPrimary,
}

impl MirrorSnapshot {
    /// Whether it copies a snapshot of the peer.
    pub fn is_copy(&self) -> bool {
        !self.primary_mirror_uuid.is_empty()
    }

    /// Whether it is the snapshot that a forced promotion creates until it is finished.
    pub fn is_orphan(&self) -> bool {
        !self.is_copy() && self.state == MirrorState::NonPrimary
    }
}

/// Reads `rbd snap ls --all POOL/IMAGE`; the oldest comes first.
///
/// # Errors
/// [`Unreadable`].
pub fn snapshots(json: &[u8]) -> Result<Vec<Snapshot>, Unreadable> {
    const WHAT: &str = "rbd snap ls --all";
    #[derive(Deserialize)]
    struct Raw {
        id: u64,
        name: String,
        size: Option<u64>,
        namespace: Value,
        timestamp: Option<String>,
    }
    let mut snapshots = Vec::new();
    for Raw { id, name, size, namespace, timestamp } in parse::<Vec<Raw>>(WHAT, json)? {
        let unreadable = |why: String| Unreadable { what: WHAT, why: format!("snapshot {id}: {why}") };
        let kind = namespace.get("type").and_then(|kind| kind.as_str()).map(str::to_owned);
        let mirror = match kind.as_deref() {
            Some("mirror") => {
                Some(serde_json::from_value(namespace).map_err(|error| unreadable(brief(&error.to_string())))?)
            }
            Some(_) => None,
            None => return Err(unreadable("its namespace has no type".into())),
        };
        snapshots.push(Snapshot { id, name, size, created: local_time(timestamp.as_deref()), mirror });
    }
    snapshots.sort_by_key(|snapshot| snapshot.id);
    Ok(snapshots)
}

/// An image, by `rbd mirror image status`.
#[derive(Debug, Clone, PartialEq)]
pub struct ImageStatus {
    /// Such as `up+replaying`. It does not say whether the primary is up.
    pub state: String,
    /// As text.
    pub description: String,
    /// The progress of the replay, if the description contains it.
    pub replay: Option<Replay>,
    /// The daemon of another site runs and reports that the image is primary there.
    pub peer_primary: bool,
    /// The `state` of each other site.
    pub peer_states: Vec<String>,
}

impl ImageStatus {
    /// Whether rbd-mirror refuses to copy to it, because it has data of its own.
    pub fn is_split_brain(&self) -> bool {
        self.state == "up+error" && self.description.contains("split-brain")
    }
}

/// The progress of an image's replay, from the description in its status. Up to 30 s old.
#[derive(Debug, Clone, PartialEq, Deserialize)]
pub struct Replay {
    /// `idle` or `syncing`.
    pub replay_state: String,
    /// The primary's time of the newest snapshot that is complete at this site, in seconds since the Unix epoch.
    /// Missing = none is known since the daemon started to replay.
    #[serde(default)]
    pub local_snapshot_timestamp: Option<i64>,
    /// The primary's time of its newest snapshot, in seconds since the Unix epoch.
    #[serde(default)]
    pub remote_snapshot_timestamp: Option<i64>,
    /// The completed part of the sync in progress.
    #[serde(default)]
    pub syncing_percent: Option<f64>,
    /// How long the last complete copy of a mirror snapshot took.
    #[serde(default)]
    pub last_snapshot_sync_seconds: Option<u64>,
}

/// Reads `rbd mirror image status POOL/IMAGE`.
///
/// # Errors
/// [`Unreadable`].
pub fn image_status(json: &[u8]) -> Result<ImageStatus, Unreadable> {
    const WHAT: &str = "rbd mirror image status";
    #[derive(Deserialize)]
    struct Raw {
        state: String,
        description: String,
        #[serde(default)]
        peer_sites: Vec<RawPeer>,
    }
    #[derive(Deserialize)]
    struct RawPeer {
        state: String,
        description: String,
    }
    let raw: Raw = parse_object(WHAT, json)?;
    // `down+…` is the last known state of a daemon that is silent now.
    let is_primary = |peer: &RawPeer| peer.state.starts_with("up+") && peer.description == "local image is primary";
    let peer_primary = raw.peer_sites.iter().any(is_primary);
    let replay =
        raw.description.strip_prefix("replaying, ").map(|text| parse_object(WHAT, text.as_bytes())).transpose()?;
    let peer_states = raw.peer_sites.into_iter().map(|peer| peer.state).collect();
    Ok(ImageStatus { state: raw.state, description: raw.description, replay, peer_primary, peer_states })
}

/// A pool, by `rbd mirror pool status --verbose`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PoolStatus {
    /// `OK`, `WARNING`, `ERROR`, or `UNKNOWN` if the user may not ask the monitor.
    pub daemon_health: String,
    /// The RADOS client of each rbd-mirror of this site that the pool or one of its images reports. Also empty if the
    /// user may not see them.
    pub instance_ids: BTreeSet<u64>,
}

/// Reads `rbd mirror pool status POOL --verbose`.
///
/// # Errors
/// [`Unreadable`].
pub fn pool_status(json: &[u8]) -> Result<PoolStatus, Unreadable> {
    const WHAT: &str = "rbd mirror pool status --verbose";
    #[derive(Deserialize)]
    struct Raw {
        summary: Summary,
        #[serde(default)]
        daemons: Vec<RawService>,
        #[serde(default)]
        images: Vec<Image>,
    }
    #[derive(Deserialize)]
    struct Summary {
        daemon_health: String,
    }
    #[derive(Deserialize)]
    struct Image {
        daemon_service: Option<RawService>,
    }
    #[derive(Deserialize)]
    struct RawService {
        instance_id: String,
    }
    let raw: Raw = parse_object(WHAT, json)?;
    let daemons = raw.daemons.iter().chain(raw.images.iter().filter_map(|image| image.daemon_service.as_ref()));
    // Right after its start a daemon is listed, and has not reported its number yet.
    let told = daemons.map(|daemon| daemon.instance_id.as_str()).filter(|id| !id.is_empty());
    let no_number = |id| Unreadable { what: WHAT, why: format!("instance_id {:?} is not a number", brief(id)) };
    let instance_ids = told.map(|id| id.parse().map_err(|_| no_number(id))).collect::<Result<_, _>>()?;
    Ok(PoolStatus { daemon_health: raw.summary.daemon_health, instance_ids })
}

/// A client that has an image open for writing, by `rbd status`.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct Watcher {
    /// `ADDRESS:PORT/NONCE`: one process, or one kernel. The answer to a ping has none.
    #[serde(default)]
    pub address: String,
    /// Its RADOS client: the `instance_id`, if it is an rbd-mirror.
    pub client: u64,
    /// Names the watch.
    #[serde(default)]
    pub cookie: u64,
}

impl Watcher {
    /// Whether it is a mapping by the kernel. That counts its watches, from 0 or from this number on, and librbd uses an address in memory.
    ///
    /// # Source
    /// Linux, `CEPH_LINGER_ID_START`.
    pub fn is_kernel(&self) -> bool {
        !(1 << 20..0xffff_0000_0000_0000).contains(&self.cookie)
    }
}

/// The client numbers in the output of `rados listwatchers`.
pub fn watching_clients(text: &[u8]) -> Vec<u64> {
    let text = String::from_utf8_lossy(text);
    text.split_whitespace().filter_map(|word| word.strip_prefix("client.")?.parse().ok()).collect()
}

/// Reads `rbd status POOL/IMAGE`.
///
/// # Errors
/// [`Unreadable`].
pub fn watchers(json: &[u8]) -> Result<Vec<Watcher>, Unreadable> {
    #[derive(Deserialize)]
    struct Raw {
        watchers: Vec<Watcher>,
    }
    Ok(parse::<Raw>("rbd status", json)?.watchers)
}

/// Reads the intervals of `rbd mirror snapshot schedule ls --pool POOL --image IMAGE`.
///
/// # Errors
/// [`Unreadable`].
pub fn schedule(json: &[u8]) -> Result<Vec<String>, Unreadable> {
    #[derive(Deserialize)]
    struct Raw {
        interval: String,
    }
    let items: Vec<Raw> = parse("rbd mirror snapshot schedule ls", json)?;
    Ok(items.into_iter().map(|item| item.interval).collect())
}

/// Reads the clients of `ceph osd blocklist ls`, by address. NetworkFences of csi-addons also block whole ranges; we
/// never do, so these are left out.
///
/// # Errors
/// [`Unreadable`].
///
/// # Source
/// Ceph 16.2.15 prints two lists, one after the other: clients and ranges. Ceph pull request 65681 has both in one
/// object.
pub fn blocklist(json: &[u8]) -> Result<Vec<String>, Unreadable> {
    Ok(clients_and_ranges(json)?.0)
}

/// Whether that list has the client `ADDRESS:PORT/NONCE`, its whole host, or a range with it. ceph-csi fences a lost node by a range.
///
/// # Errors
/// [`Unreadable`].
pub fn is_blocked(json: &[u8], client: &str) -> Result<bool, Unreadable> {
    let split = |text: &str| {
        let (socket, number) = text.rsplit_once('/')?;
        Some((socket.parse::<std::net::SocketAddr>().ok()?.ip(), number.parse::<u64>().ok()?))
    };
    let covers = |range: &String| {
        let (network, prefix) = split(range)?;
        Some(ipnet::IpNet::new(network, prefix.try_into().ok()?).ok()?.contains(&split(client)?.0))
    };
    let whole_host = format!("{}/0", client.split('/').next().unwrap_or_default());
    let (clients, ranges) = clients_and_ranges(json)?;
    Ok(clients.iter().any(|one| one == client || *one == whole_host)
        || ranges.iter().any(|one| covers(one) == Some(true)))
}

fn clients_and_ranges(json: &[u8]) -> Result<(Vec<String>, Vec<String>), Unreadable> {
    let unreadable = |why: String| Unreadable { what: "ceph osd blocklist ls", why: brief(&why) };
    let json = std::str::from_utf8(json).map_err(|error| unreadable(error.to_string()))?;
    let values: Result<Vec<Value>, _> = serde_json::Deserializer::from_str(json).into_iter().collect();
    let values = values.map_err(|error| unreadable(error.to_string()))?;
    let (clients, ranges) = match &values[..] {
        [Value::Object(both)] => (both.get("blocklist"), both.get("range_blocklist")),
        [clients] => (Some(clients), None),
        [clients, ranges] => (Some(clients), Some(ranges)),
        _ => (None, None),
    };
    let texts = |list: &Value, key| -> Option<Vec<String>> {
        list.as_array()?.iter().map(|entry| Some(entry.get(key)?.as_str()?.to_owned())).collect()
    };
    match (clients.and_then(|list| texts(list, "addr")), ranges.map(|list| texts(list, "range"))) {
        (Some(clients), ranges @ (None | Some(Some(_)))) => Ok((clients, ranges.flatten().unwrap_or_default())),
        _ => Err(unreadable("it is not a list of clients, with or without one of ranges".into())),
    }
}

/// A pool.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Pool {
    pub name: String,
    /// Its number, which is in a volume handle of ceph-csi.
    pub id: Option<u64>,
    /// By space or by quota: every write hangs.
    pub is_full: bool,
}

/// Reads `ceph osd pool ls detail`.
///
/// # Errors
/// [`Unreadable`].
pub fn pools(json: &[u8]) -> Result<Vec<Pool>, Unreadable> {
    #[derive(Deserialize)]
    struct Raw {
        pool_name: String,
        pool_id: Option<u64>,
        flags_names: String,
    }
    let pools: Vec<Raw> = parse("ceph osd pool ls detail", json)?;
    let read = |raw: Raw| Pool {
        is_full: raw.flags_names.split(',').any(|flag| flag == "full"),
        name: raw.pool_name,
        id: raw.pool_id,
    };
    Ok(pools.into_iter().map(read).collect())
}

/// Reads from `ceph df` how many bytes may still be written to `pool`.
///
/// # Errors
/// [`Unreadable`], also if there is no such pool.
pub fn room(json: &[u8], pool: &str) -> Result<Space, Unreadable> {
    const WHAT: &str = "ceph df";
    #[derive(Deserialize)]
    struct Raw {
        pools: Vec<Pool>,
    }
    #[derive(Deserialize)]
    struct Pool {
        name: String,
        stats: Stats,
    }
    #[derive(Deserialize)]
    struct Stats {
        max_avail: u64,
        #[serde(default)]
        stored: u64,
        /// 0 = none.
        #[serde(default)]
        quota_bytes: u64,
    }
    let raw: Raw = parse_object(WHAT, json)?;
    let found = raw.pools.into_iter().find(|one| one.name == pool);
    let space = |Stats { max_avail, stored, quota_bytes }| match quota_bytes {
        0 => Space { free: max_avail, stored },
        quota => Space { free: max_avail.min(quota.saturating_sub(stored)), stored },
    };
    found.map(|pool| space(pool.stats)).ok_or_else(|| Unreadable { what: WHAT, why: format!("no pool {pool}") })
}

/// The space of a pool, in bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Space {
    /// What may still be written, within its quota.
    pub free: u64,
    /// What all its images and their snapshots hold.
    pub stored: u64,
}

/// Reads from `rbd du POOL/IMAGE` how many bytes the image and its snapshots take.
///
/// # Errors
/// [`Unreadable`].
pub fn used(json: &[u8]) -> Result<u64, Unreadable> {
    #[derive(Deserialize)]
    struct Raw {
        images: Vec<Part>,
    }
    #[derive(Deserialize)]
    struct Part {
        used_size: u64,
    }
    let raw: Raw = parse_object("rbd du", json)?;
    Ok(raw.images.iter().fold(0, |used: u64, part| used.saturating_add(part.used_size)))
}

/// The state of an image at the standby site. `status` must have been read first and `snapshots` last, so that the time
/// in the status is never too late.
///
/// # Errors
/// [`Unreadable`] if the image is not mirrored by snapshots.
pub fn facts(
    image: &ImageName,
    status: Option<&ImageStatus>,
    info: &Info,
    snapshots: &[Snapshot],
) -> Result<ImageFacts, Unreadable> {
    let mirroring = mirrored_by_snapshots(image, info)?;
    let copies = copies(snapshots);
    let copied = |complete| copies.iter().rev().find(|copy| copy.is_copy() && copy.complete == complete);
    let newest_complete = copied(true).and_then(|copy| copy.primary_snap_id);
    // A sync in progress is always that of the newest one.
    let last = copies.iter().rev().find(|copy| copy.is_copy());
    let syncing = last.filter(|copy| !copy.complete);
    let source_time_s =
        status.and_then(|status| status.replay.as_ref()).and_then(|replay| replay.local_snapshot_timestamp);
    Ok(ImageFacts {
        primary: mirroring.primary,
        newest_complete,
        syncing: syncing.and_then(|copy| copy.primary_snap_id),
        progress: syncing.and_then(|copy| copy.last_copied_object_number).map(|copied| (copied, info.objects)),
        source_time_ms: newest_complete.and(source_time_s).map(|seconds| seconds.saturating_mul(1000)),
        orphan: copies.iter().any(|copy| copy.is_orphan()),
        peer_primary: status.is_some_and(|status| status.peer_primary),
        split_brain: !mirroring.primary && status.is_some_and(ImageStatus::is_split_brain),
        half_demoted: syncing.is_some_and(|copy| copy.state == MirrorState::Demoted),
        demoted: snapshots
            .iter()
            .filter_map(|one| one.mirror.as_ref())
            .rfind(|one| one.complete)
            .is_some_and(|one| one.state == MirrorState::Demoted),
        id: Some(info.id.clone()).filter(|id| !id.is_empty()),
        recovery: recovery_points(snapshots).last().copied(),
        points: recovery_points(snapshots),
        kept: snapshots.iter().filter_map(|snapshot| KeptSnapshot::named(&snapshot.name)).collect(),
        ..ImageFacts::named(image.clone())
    })
}

/// The recovery points that are complete at this site, oldest first.
pub fn recovery_points(snapshots: &[Snapshot]) -> Vec<RecoveryPoint> {
    complete(snapshots).filter_map(RecoveryPoint::named).collect()
}

/// The names of the user snapshots that are complete at this site, oldest first: above each lies a complete copy of a later snapshot.
pub fn complete(snapshots: &[Snapshot]) -> impl Iterator<Item = &str> {
    let is_complete = |snapshot: &&Snapshot| snapshot.mirror.as_ref().is_some_and(|of| of.is_copy() && of.complete);
    let top = snapshots.iter().rfind(is_complete).map_or(0, |snapshot| snapshot.id);
    let below = snapshots.iter().filter(move |snapshot| snapshot.id < top && snapshot.mirror.is_none());
    below.map(|snapshot| snapshot.name.as_str())
}

/// The ids of the mirror snapshots that a primary image holds for its peer, oldest first: the newest one that is copied, and all later ones.
///
/// # Source
/// Ceph 16.2.15 counts these against its limit. A snapshot that rbd-mirror has released stays, without peers, until the next one is taken.
pub fn held_for_the_peer(snapshots: &[Snapshot]) -> Vec<u64> {
    let mirror = snapshots.iter().filter_map(|snapshot| Some((snapshot.id, snapshot.mirror.as_ref()?)));
    let since_promotion = mirror.rev().take_while(|(_, of)| of.state == MirrorState::Primary);
    let held = since_promotion.filter(|(_, of)| of.mirror_peer_uuids.as_ref().is_none_or(|peers| !peers.is_empty()));
    let mut ids: Vec<u64> = held.map(|(id, _)| id).collect();
    ids.reverse();
    ids
}

/// The id at the source of the newest mirror snapshot that is complete in `at_copy`.
///
/// Only a snapshot before it may be removed. If one goes just as its copy begins, the copy lacks data from then on, and Ceph reports
/// nothing.
///
/// # Source
/// Reproduced with `rbd` alone on Ceph 16.2.15.
pub fn newest_copied(at_copy: &[Snapshot]) -> Option<u64> {
    let mut copies = at_copy.iter().filter_map(|snapshot| snapshot.mirror.as_ref());
    copies.rfind(|copy| copy.is_copy() && copy.complete)?.primary_snap_id
}

/// Whether the newest copy is that of a demotion of the primary: nothing was written there since.
///
/// # Source
/// Ceph 16.2.15: `rbd mirror image demote` takes one last snapshot, whose copy is called `demoted`.
pub fn is_left_by_a_demotion(snapshots: &[Snapshot]) -> bool {
    let newest = copies(snapshots).pop();
    newest.is_some_and(|copy| copy.is_copy() && copy.complete && copy.state == MirrorState::Demoted)
}

/// Whether the newest complete mirror snapshot may be the first one of the image. At the standby site such a snapshot holds what was there
/// before its copy, so a forced promotion that rolls back to the first one leaves zeros.
///
/// # Source
/// Ceph 16.2.15, 18.2.7 and 20.2.4. rbd-mirror creates the first snapshot right after the image.
pub fn may_roll_back_to_nothing(info: &Info, snapshots: &[Snapshot]) -> bool {
    /// More than a change to daylight saving time.
    const CLEARLY_LATER: SignedDuration = SignedDuration::from_hours(2);
    let mut mirror = snapshots.iter().filter_map(|snapshot| Some((snapshot.created, snapshot.mirror.as_ref()?)));
    let Some((created, target)) = mirror.rfind(|(_, of)| of.complete) else { return true };
    let age = created.zip(info.created).map(|(snapshot, image)| snapshot.duration_since(image));
    target.is_copy() && age.is_none_or(|age| age < CLEARLY_LATER)
}

/// The snapshot that makes each forced promotion crash, if there is one. In the middle of a copy a promotion rolls back to
/// the last complete mirror snapshot, and Ceph's library assumes that each snapshot in between is one of mirroring.
///
/// # Source
/// Ceph 16.2.15, `get_rollback_snap_id` in librbd; ceph pull request 61906.
pub fn crashes_a_promote(snapshots: &[Snapshot]) -> Option<&Snapshot> {
    let is_passed = |snapshot: &Snapshot| {
        snapshot.mirror.as_ref().is_some_and(|of| of.state == MirrorState::NonPrimary && !of.complete)
    };
    let newest = snapshots.iter().rposition(|snapshot| snapshot.mirror.is_some())?;
    let older = snapshots[..newest].iter().rev().find(|snapshot| !is_passed(snapshot))?;
    (is_passed(&snapshots[newest]) && older.mirror.is_none()).then_some(older)
}

/// A release of Ceph: major, minor, patch.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Release(pub u32, pub u32, pub u32);

impl Release {
    /// Whether it knows keys of the type `aes256k`, and the option `--key-type`.
    ///
    /// # Source
    /// Rook, "CephX Keys and Rotation".
    pub fn has_key_types(self) -> bool {
        self >= Release(20, 2, 4) || self.0 == 19 && self >= Release(19, 2, 6)
    }

    /// Whether a promotion by a client of this release works in spite of a snapshot that [`crashes_a_promote`] finds.
    ///
    /// # Source
    /// Ceph pull requests 62045 and 62044.
    pub fn promotes_past_any_snapshot(self) -> bool {
        match self.0 {
            18 => self >= Release(18, 2, 5),
            19 => self >= Release(19, 2, 3),
            major => major > 19,
        }
    }
}

impl std::fmt::Display for Release {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}.{}.{}", self.0, self.1, self.2)
    }
}

/// Reads `rbd --version`.
///
/// # Errors
/// [`Unreadable`].
pub fn release(text: &[u8]) -> Result<Release, Unreadable> {
    let text = String::from_utf8_lossy(text);
    let release = || {
        let number = text.split_once("ceph version ")?.1.split_whitespace().next()?;
        // Distributions add their own numbers: `18.2.1-329.el9cp`.
        let mut parts = number.split(|c: char| !c.is_ascii_digit()).map(str::parse);
        let mut part = || parts.next()?.ok();
        Some(Release(part()?, part()?, part()?))
    };
    release().ok_or_else(|| Unreadable { what: "rbd --version", why: brief(&text) })
}

/// The mirroring of an image that is mirrored by snapshots.
///
/// # Errors
/// [`Unreadable`] if it is not mirrored at all, or by a journal.
pub fn mirrored_by_snapshots<'a>(image: &ImageName, info: &'a Info) -> Result<&'a Mirroring, Unreadable> {
    let unreadable = |why| Unreadable { what: "rbd info", why };
    let mirroring = info.mirroring.as_ref().ok_or_else(|| {
        unreadable(format!(
            "{image} is not mirrored; enable it at the primary: rbd mirror image enable {image} snapshot"
        ))
    })?;
    if mirroring.mode != "snapshot" {
        return Err(unreadable(format!(
            "{image} is mirrored by {:.40}, and only snapshots are understood",
            mirroring.mode
        )));
    }
    Ok(mirroring)
}

/// The copies since the image was last primary at this site. Older snapshots say nothing about its current content.
fn copies(snapshots: &[Snapshot]) -> Vec<&MirrorSnapshot> {
    let mirror: Vec<&MirrorSnapshot> = snapshots.iter().filter_map(|snapshot| snapshot.mirror.as_ref()).collect();
    let own = |snapshot: &&MirrorSnapshot| !snapshot.is_copy() && !snapshot.is_orphan();
    let since = mirror.iter().rposition(own).map_or(0, |last| last + 1);
    mirror[since..].to_vec()
}

#[cfg(test)]
mod tests;
