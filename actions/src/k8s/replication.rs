//! Parses a VolumeReplication of csi-addons, from 0.5, whose status has few fields, to 0.14.
//!
//! In: the object. Out: its claim, its requested state, and what csi-addons reports about it. Pure. Start reading at
//! [`Replication::word`].

use kube::api::{ApiResource, DynamicObject, GroupVersionKind};
use serde_json::{Value, json};

use crate::k8s::call::shortened;

const GROUP: &str = "replication.storage.openshift.io";

/// The annotation by which csi-addons reserves a claim for one object.
pub(crate) const OWNER: &str = "replication.storage.openshift.io/volume-replication-name";

/// The API resource of the objects.
pub(crate) fn resource() -> ApiResource {
    of_kind("VolumeReplication")
}

/// The API resource of their classes.
pub(crate) fn classes() -> ApiResource {
    of_kind("VolumeReplicationClass")
}

fn of_kind(kind: &str) -> ApiResource {
    ApiResource::from_gvk(&GroupVersionKind::gvk(GROUP, "v1alpha1", kind))
}

/// What csi-addons reports about the current spec.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum ReportedState {
    /// Nothing. A promotion in progress, one that hangs and a controller that is down look the same.
    Silent,
    /// The volume is primary. The object of a second primary reports this too.
    Promoted,
    /// It failed; csi-addons retries at growing intervals.
    Failed(String),
    /// Something else, such as the state of a copy.
    Other(String),
}

/// Whether a demotion is complete.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Demotion {
    /// Not yet, or unknown; with the reported state.
    Open(String),
    /// The other site had all data at the last check by csi-addons, which makes no further ones.
    Settled,
}

/// A VolumeReplication as it was read.
#[derive(Debug, Clone)]
pub(crate) struct Replication(pub(crate) Value);

impl From<DynamicObject> for Replication {
    fn from(object: DynamicObject) -> Self {
        Self(json!(object))
    }
}

impl Replication {
    pub(crate) fn name(&self) -> &str {
        self.text("/metadata/name").unwrap_or_default()
    }

    /// Its claim; `None` if it is about a group.
    pub(crate) fn claim(&self) -> Option<&str> {
        let of_claim = self.text("/spec/dataSource/kind") == Some("PersistentVolumeClaim");
        self.text("/spec/dataSource/name").filter(|_| of_claim)
    }

    pub(crate) fn class(&self) -> &str {
        self.text("/spec/volumeReplicationClass").unwrap_or_default()
    }

    /// What the driver calls the replication. ceph-csi needs no such name.
    pub(crate) fn handle(&self) -> Option<&str> {
        self.text("/spec/replicationHandle")
    }

    pub(crate) fn asks_for_primary(&self) -> bool {
        self.text("/spec/replicationState") == Some("primary")
    }

    /// Whether a copy that is reported as degraded is deleted and copied again.
    pub(crate) fn is_auto_resync(&self) -> bool {
        self.0.pointer("/spec/autoResync") == Some(&Value::Bool(true))
    }

    /// Whether it is being deleted: then csi-addons switches the replication off.
    pub(crate) fn is_deleted(&self) -> bool {
        self.text("/metadata/deletionTimestamp").is_some()
    }

    /// When the last sync began, at the earliest, in milliseconds since the Unix epoch. A driver may report its beginning or its end.
    pub(crate) fn last_sync_ms(&self) -> Option<i64> {
        let time: jiff::Timestamp = self.text("/status/lastSyncTime")?.parse().ok()?;
        let took: jiff::SignedDuration = self.text("/status/lastSyncDuration").unwrap_or("0s").parse().ok()?;
        // A driver that has no time may report the epoch.
        Some(time.checked_sub(took.abs()).ok()?.as_millisecond()).filter(|time_ms| *time_ms > 0)
    }

    /// Changes with every write.
    pub(crate) fn version(&self) -> &str {
        self.text("/metadata/resourceVersion").unwrap_or_default()
    }

    /// Changes with every write of its spec.
    pub(crate) fn generation(&self) -> i64 {
        self.0.pointer("/metadata/generation").and_then(Value::as_i64).unwrap_or_default()
    }

    /// Whether the spec contains all of `wanted`.
    pub(crate) fn has(&self, wanted: &Value) -> bool {
        wanted
            .as_object()
            .is_some_and(|fields| fields.iter().all(|(key, value)| self.0["spec"].get(key) == Some(value)))
    }

    /// What csi-addons reports about the current spec. For a volume that it reports as Primary it no longer updates
    /// `Completed`. So the generation of the whole status shows which spec it belongs to, and that of the condition
    /// only counts if an old release has nothing better.
    pub(crate) fn word(&self) -> ReportedState {
        let completed = self.condition("Completed");
        if self.is_of_an_earlier_spec() {
            return ReportedState::Silent;
        }
        let message = shortened(self.text("/status/message").unwrap_or_default());
        let Some(completed) = completed else {
            return if message.is_empty() { ReportedState::Silent } else { ReportedState::Other(message) };
        };
        let state = self.text("/status/state");
        match (completed["status"].as_str(), completed["reason"].as_str()) {
            (Some("True"), Some("Promoted")) if state.is_none_or(|state| state == "Primary") => ReportedState::Promoted,
            (Some("False"), reason) => {
                ReportedState::Failed(self.cause(reason.unwrap_or("Completed is False"), message))
            }
            _ => ReportedState::Other(message),
        }
    }

    /// Whether the demotion that the spec asks for is complete. `state: Secondary` alone only means that this site has
    /// released the volume.
    pub(crate) fn demotion(&self) -> Demotion {
        let is_secondary = self.text("/status/state") == Some("Secondary");
        let is_whole = self.condition("Degraded").is_some_and(|degraded| degraded["status"] == "False");
        match self.word() {
            ReportedState::Other(_) if is_secondary && is_whole => Demotion::Settled,
            ReportedState::Other(why) | ReportedState::Failed(why) => Demotion::Open(why),
            ReportedState::Silent => Demotion::Open("csi-addons has not reported anything yet".into()),
            ReportedState::Promoted => Demotion::Open("it is primary".into()),
        }
    }

    /// Whether csi-addons has released the volume, as the current spec asks.
    pub(crate) fn is_secondary(&self) -> bool {
        !self.is_of_an_earlier_spec() && self.text("/status/state") == Some("Secondary")
    }

    fn is_of_an_earlier_spec(&self) -> bool {
        let observed = |value: Option<&Value>| value.and_then(|value| value["observedGeneration"].as_i64());
        let observed = observed(self.0.get("status")).or_else(|| observed(self.condition("Completed")));
        observed.is_some_and(|observed| observed < self.generation())
    }

    /// Only a condition has the code of the failed call; both have its text.
    fn cause(&self, reason: &str, message: String) -> String {
        let degraded = self.condition("Degraded").and_then(|degraded| degraded["message"].as_str()).unwrap_or_default();
        let code = degraded.split("code = ").nth(1).and_then(|rest| rest.split_whitespace().next());
        match code {
            Some(code) => format!("{reason}: {}: {message}", shortened(code)),
            None => format!("{reason}: {message}"),
        }
    }

    fn condition(&self, kind: &str) -> Option<&Value> {
        let conditions = self.0.pointer("/status/conditions").and_then(Value::as_array)?;
        conditions.iter().find(|condition| condition["type"] == kind)
    }

    fn text(&self, pointer: &str) -> Option<&str> {
        self.0.pointer(pointer).and_then(Value::as_str).filter(|text| !text.is_empty())
    }
}

/// Whether the call may still be running after this failure: a promotion that collided with a sync of rbd-mirror is
/// killed after 120 s and started again, and while one call hangs the next one is refused.
pub(crate) fn hangs(failure: &str) -> bool {
    ["deadline exceeded", "DeadlineExceeded", "operation with the given Volume ID"]
        .iter()
        .any(|sign| failure.contains(sign))
}

#[cfg(test)]
mod tests;
