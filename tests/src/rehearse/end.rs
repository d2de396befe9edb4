//! The final state after a failover, read directly from the fakes.
//!
//! In: the world after a failover. Out: one line for each thing that two failovers must have in common, even if the
//! daemon crashed. Start reading at [`End::of`].

use std::collections::BTreeMap;

use serde_json::Value;
use understudy_core::KeptSnapshot;
use understudy_fakes::ceph::model::Image;
use understudy_fakes::effects::Kind;
use understudy_fakes::side::Side;
use understudy_fakes::site::World;

/// Effects that must not be repeated. Objects at B and the blocklist are written until they converge, so only their
/// final state is compared.
const COUNTED: [Kind; 9] = [
    Kind::Objection,
    Kind::Promote,
    Kind::Demote,
    Kind::Snapshot,
    Kind::Schedule,
    Kind::Resync,
    Kind::Route,
    Kind::DnsUpdate,
    Kind::Delete,
];

/// What the names of recovery points begin with.
const POINT: &str = "understudy-point-";

/// What the name of the first snapshot of a clone begins with.
const BASE: &str = "understudy-base-";

/// Fields that the server sets, or that record a time or an author.
const VOLATILE: [&str; 8] = [
    "uid",
    "resourceVersion",
    "creationTimestamp",
    "generation",
    "managedFields",
    "status",
    "ownerReferences",
    "understudy/epoch",
];

/// What two failovers must have in common.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct End(BTreeMap<String, String>);

impl End {
    /// The final state of this world. The run's number differs if approval was requested again.
    ///
    /// - `is_restore`: then kept snapshots are not compared, because a resumed restore keeps one more.
    pub async fn of(world: &World, run: &str, is_restore: bool) -> Self {
        let mut lines = BTreeMap::new();
        for (effect, count) in world.ledger.tally(&COUNTED) {
            // The number of recovery points depends on timing.
            if effect.starts_with("Snapshot a ") {
                continue;
            }
            // The first snapshot of a clone is named after its recovery point.
            let effect = effect.split_inclusive(BASE).next().unwrap_or(&effect);
            // Each attempt of `start` has an init pod and a test policy of its own.
            let is_init_pod = effect.starts_with("Delete b pods/") && effect.contains("/understudy-");
            let is_test_policy = effect.starts_with("Delete b networkpolicies/") && effect.ends_with("-test");
            let count = if is_init_pod || is_test_policy { count.min(1) } else { count };
            lines.insert(format!("effect {effect}"), count.to_string());
        }
        for side in Side::BOTH {
            let image = world.ceph.inspect(side, &world.plan.image(), |one| image(one, is_restore));
            lines.insert(format!("image at {side}"), image.unwrap_or_default());
            lines.insert(format!("blocklist at {side}"), world.ceph.blocklist(side).join(" "));
        }
        for object in world.b.kube.objects() {
            if let Some((name, text)) = lasting(object) {
                // Ports differ from run to run.
                lines.insert(
                    format!("object at b: {name}"),
                    text.replace(&world.balancer.public_url(), "the public URL"),
                );
            }
        }
        for (name, values) in world.zone.records().await {
            lines.insert(format!("record {name}"), values.iter().map(|value| place(world, value)).collect());
        }
        lines.insert("load balancer".to_owned(), world.balancer.active());
        // On a busy machine a failed self-check may have cancelled a run, which another run continued.
        let pair = run.trim_end_matches(|c: char| c.is_ascii_digit());
        // A provisioned volume is named after the uid of its claim.
        let claim = world.b.kube.object("PersistentVolumeClaim", &world.plan.namespace, &world.plan.claim());
        let uid = claim.as_ref().and_then(|claim| claim["metadata"]["uid"].as_str()).unwrap_or("no claim");
        let of_any_run = |text: &str| {
            (1..=9).fold(text.replace(uid, "the claim"), |text, n| text.replace(&format!("{pair}{n}"), "the run"))
        };
        Self(lines.iter().map(|(key, value)| (of_any_run(key), of_any_run(value))).collect())
    }

    /// The differences between `self` and `wanted`, as text.
    #[must_use]
    pub fn otherwise_than(&self, wanted: &Self) -> String {
        let keys: std::collections::BTreeSet<&String> = self.0.keys().chain(wanted.0.keys()).collect();
        let differing = keys.into_iter().filter(|key| self.0.get(*key) != wanted.0.get(*key));
        let none = || "nothing".to_owned();
        let said = differing.map(|key| {
            let [is, was] = [self, wanted].map(|end| end.0.get(key).cloned().unwrap_or_else(none));
            format!("{key}: {is}, wanted {was}")
        });
        said.collect::<Vec<_>>().join("; ")
    }

    /// How many things are compared.
    #[must_use]
    pub fn count(&self) -> usize {
        self.0.len()
    }
}

/// Role, half copies, orphans and undo points of an image.
fn image(image: &Image, is_restore: bool) -> String {
    let orphan = |mirror: &&understudy_fakes::ceph::model::Mirror| mirror.primary_mirror_uuid.as_deref() == Some("");
    let orphans = image.mirror_snaps().map(|(_, mirror)| mirror).filter(orphan).count();
    let own = image.snaps.iter().filter(|snap| snap.mirror.is_none()).map(|snap| snap.name.as_str());
    let own = own.filter(|name| !name.starts_with(POINT) && (!is_restore || KeptSnapshot::named(name).is_none()));
    // Whether a copy was under way at the outage depends on timing.
    let torn = image.primary() && image.mid_sync();
    format!(
        "primary {}, mid-sync {torn}, split-brain {}, {orphans} orphans, snapshots [{}], opened by {}",
        image.primary(),
        image.split_brain,
        own.collect::<Vec<_>>().join(" "),
        image.workloads.len()
    )
}

/// An object without the fields that differ from run to run; `None` if the entire object does.
fn lasting(mut object: Value) -> Option<(String, String)> {
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    let kind = text(&object["kind"]);
    if ["Event", "Lease"].contains(&kind.as_str()) {
        return None;
    }
    let name = format!("{kind} {}/{}", text(&object["metadata"]["namespace"]), text(&object["metadata"]["name"]));
    strip(&mut object);
    Some((name, object.to_string()))
}

fn strip(value: &mut Value) {
    match value {
        Value::Object(map) => {
            map.retain(|key, _| !VOLATILE.contains(&key.as_str()));
            map.values_mut().for_each(strip);
        }
        Value::Array(items) => items.iter_mut().for_each(strip),
        _ => {}
    }
}

/// The site whose Nexus has this address; addresses differ from run to run.
fn place(world: &World, address: &str) -> String {
    let of = |side: &Side| world.site(*side).nexus.address().ip().to_string() == address;
    Side::BOTH.into_iter().find(of).map_or_else(|| address.to_owned(), |side| side.to_string())
}
