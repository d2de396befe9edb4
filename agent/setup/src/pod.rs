//! Facts from the running pod of Nexus: its port, its database, and how long it may take to start and to stop.
//!
//! In: the pod as JSON. Pure. Start reading at [`Pod`].

use std::net::IpAddr;
use std::time::Duration;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use serde_json::Value;
use understudy_actions::references::nexus_container::{self, PORT as API_PORT};

/// Time for what no startup probe covers: attaching the volume, pulling images, and init containers.
const BEFORE_START: Duration = Duration::from_secs(600);

/// Init containers may take this many times longer at the standby site: a clone copies each object that is written,
/// caches are cold, and the volume grows. It is an estimate.
const SLOWER: u32 = 4;

/// The pod of Nexus. If none runs, it is null and the defaults of Kubernetes apply.
#[derive(Debug, Default)]
pub struct Pod(pub Value);

/// The elements of a list; `None` if it is missing.
pub fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

impl Pod {
    /// The container of Nexus.
    pub fn nexus(&self) -> &Value {
        nexus_container::of(&self.0["spec"])
    }

    /// Whether a `targetPort`, a number or a name, is the port of Nexus' API.
    pub fn is_api_port(&self, target: &Value) -> bool {
        let ports = || items(&self.nexus()["ports"]);
        match ports().find(|port| port["containerPort"] == API_PORT).or_else(|| ports().next()) {
            Some(port) => *target == port["containerPort"] || target.is_string() && *target == port["name"],
            None => *target == API_PORT,
        }
    }

    /// Whether the pod has `claim` only for its sidecars, or for backups.
    pub fn has_no_data_on(&self, claim: &str) -> bool {
        let mut volumes = items(&self.0["spec"]["volumes"]);
        volumes.find(|one| one["persistentVolumeClaim"]["claimName"] == claim).is_some_and(|volume| {
            let mut mounts = items(&self.nexus()["volumeMounts"]).filter(|mount| mount["name"] == volume["name"]);
            mounts.all(|mount| mount["mountPath"].as_str().is_some_and(|path| path.contains("backup")))
        })
    }

    /// The address of its node.
    pub fn node_address(&self) -> Option<IpAddr> {
        self.0["status"]["hostIP"].as_str()?.parse().ok()
    }

    /// Whether Nexus is configured for PostgreSQL. A chart may build the URL itself, so the resource does not show it.
    pub fn uses_postgresql(&self) -> bool {
        let names_it = |text: &Value| text.as_str().is_some_and(|text| text.contains("jdbc:postgresql:"));
        // The value of this variable may come from a Secret.
        let is_url = |one: &Value| one["name"] == "NEXUS_DATASTORE_NEXUS_JDBCURL" && one["value"].is_null();
        let nexus = self.nexus();
        items(&nexus["env"]).any(|one| names_it(&one["value"]) || is_url(one))
            || items(&nexus["args"]).chain(items(&nexus["command"])).any(names_it)
    }

    /// Its termination grace period.
    pub fn grace(&self) -> Duration {
        Duration::from_secs(self.0["spec"]["terminationGracePeriodSeconds"].as_u64().unwrap_or(30))
    }

    /// How long a start may take before Kubernetes restarts the container.
    pub fn starts_within(&self) -> Duration {
        let nexus = self.nexus();
        let probes = ["startupProbe", "readinessProbe"].into_iter().filter_map(|name| nexus.get(name));
        BEFORE_START.max(self.init_took() * SLOWER) + probes.map(time_limit).sum::<Duration>()
    }

    /// How long its init containers ran at its last start.
    fn init_took(&self) -> Duration {
        let second = |time: &Value| Some(serde_json::from_value::<Time>(time.clone()).ok()?.0.as_second());
        let took = items(&self.0["status"]["initContainerStatuses"]).filter_map(|status| {
            let ended = &status["state"]["terminated"];
            // A container that was lost with its node has the start time 0.
            let began = second(&ended["startedAt"]).filter(|began| *began > 0)?;
            u64::try_from(second(&ended["finishedAt"])? - began).ok()
        });
        Duration::from_secs(took.sum())
    }
}

/// How long a probe may fail.
fn time_limit(probe: &Value) -> Duration {
    let field = |name: &str, default: u64| probe[name].as_u64().unwrap_or(default);
    let each = field("periodSeconds", 10).max(field("timeoutSeconds", 1));
    Duration::from_secs(field("initialDelaySeconds", 0) + each * field("failureThreshold", 3))
}

#[cfg(test)]
pub mod tests {
    use serde_json::json;

    use super::*;

    /// A pod with a sidecar in front, a Docker port, and 30 minutes for its startup probe.
    pub fn pod(change: impl FnOnce(&mut Value)) -> Pod {
        let nexus = json!({
            "ports": [{ "name": "docker-5000", "containerPort": 5000 }, { "name": "nexus-ui", "containerPort": 8081 }],
            "env": [{ "name": "DB_NAME", "value": "nexus" }, { "name": "INSTALL4J_ADD_VM_PARAMS", "value": "-Xmx2g" }],
            "startupProbe": { "periodSeconds": 10, "failureThreshold": 180 },
            "readinessProbe": { "periodSeconds": 60, "failureThreshold": 6 },
        });
        let mut pod = json!({
            "spec": { "terminationGracePeriodSeconds": 120, "containers": [{ "name": "request-log" }, nexus] },
            "status": { "hostIP": "10.1.0.5" },
        });
        change(&mut pod);
        Pod(pod)
    }

    #[test]
    fn a_start_may_take_as_long_as_its_probes_and_init_containers_need() {
        let minutes = |began: &str| {
            let ended = json!({ "startedAt": began, "finishedAt": "2026-01-01T10:20:00Z" });
            let pod = pod(|pod| pod["status"]["initContainerStatuses"] = json!([{ "state": { "terminated": ended } }]));
            pod.starts_within().as_secs() / 60
        };

        assert_eq!(minutes("2026-01-01T10:19:58Z"), 10 + 30 + 6);
        assert_eq!(minutes("2026-01-01T10:00:00Z"), 80 + 30 + 6);
        assert_eq!(minutes("1970-01-01T00:00:00Z"), 10 + 30 + 6);
    }

    #[test]
    fn only_a_claim_for_backups_or_sidecars_has_no_data() {
        let pod = pod(|pod| {
            let volume = |name| json!({ "name": name, "persistentVolumeClaim": { "claimName": name } });
            pod["spec"]["volumes"] = json!(["blobs", "backup", "of-sidecar"].map(volume));
            let mount = |name| json!({ "name": name, "mountPath": format!("/nexus-data/{name}") });
            pod["spec"]["containers"][1]["volumeMounts"] = json!(["blobs", "backup"].map(mount));
        });

        let found = ["blobs", "backup", "of-sidecar", "of-another-pod"].map(|claim| pod.has_no_data_on(claim));

        assert_eq!(found, [false, true, true, false]);
    }

    #[test]
    fn postgresql_is_detected_by_its_url_and_not_by_the_name_of_a_database() {
        let with = |variable: Value| pod(|pod| pod["spec"]["containers"][1]["env"][1] = variable).uses_postgresql();

        assert!(!pod(|_| ()).uses_postgresql());
        assert!(with(json!({ "value": "-Dnexus.datastore.nexus.jdbcUrl=jdbc:postgresql://${DB_HOST}:5432/nexus" })));
        assert!(with(json!({ "name": "NEXUS_DATASTORE_NEXUS_JDBCURL", "valueFrom": {} })));
    }
}
