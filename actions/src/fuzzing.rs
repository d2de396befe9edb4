//! Entry points for fuzzing: every parser of untrusted input in this crate. See [`understudy_config::fuzzing`].
//!
//! In: untrusted bytes: an API server's object, a receiver's answer, a manifest. Out: what a step reads from them.
//! Start reading at [`ALL`].

use http::{HeaderMap, StatusCode};
use k8s_openapi::api::coordination::v1::Lease;
use k8s_openapi::api::core::v1::{Event, Node, PersistentVolumeClaim, Pod};
use k8s_openapi::api::storage::v1::VolumeAttachment;
use kube::api::DynamicObject;
use kube::core::{ObjectList, Status};
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use understudy_clients::http::Answer;
use understudy_clients::text::brief;
use understudy_config::fuzzing::{Boundary, Read, example, outcome};
use understudy_config::{DnsUpdate, Pair, Restore, RouteTarget, RouteWebhook};

use crate::hook::webhook::answer::{Expected, interpret};
use crate::k8s::call::CallFault;
use crate::k8s::replication::{Replication, ReportedState, hangs};
use crate::k8s::{lease, node_fit, pods, space};
use crate::manifests::bundle::Bundle;
use crate::manifests::ceph_csi::handle_for_standby;
use crate::manifests::compare::differences;
use crate::manifests::manifest;
use crate::manifests::workload_objects::WorkloadObjects;
use crate::nexus::{errors, log};
use crate::route::{dns_update, switch, webhook};
use crate::steps::storage::hooks;
use crate::workload::{bound, deploy};

pub const ALL: &[Boundary] = &[
    Boundary::new("kubernetes", "pods", of_pods),
    Boundary::new("kubernetes", "claims", kind::<ObjectList<PersistentVolumeClaim>>),
    Boundary::new("kubernetes", "volume", of_volume),
    Boundary::new("kubernetes", "attachments", kind::<ObjectList<VolumeAttachment>>),
    Boundary::new("kubernetes", "events", kind::<ObjectList<Event>>),
    Boundary::new("kubernetes", "node", |json| outcome(object::<Node>(json).map(|node| node_fit::is_ready(&node)))),
    Boundary::new("kubernetes", "custom resource", of_resource),
    Boundary::new("kubernetes", "lease", |json| {
        outcome(object::<Lease>(json).and_then(|lease| lease::parse_for_fuzzing(&lease)))
    }),
    Boundary::new("kubernetes", "volume replication", of_replication),
    Boundary::new("kubernetes", "refusal", of_refusal),
    Boundary::new("nexus", "log", |log| {
        let log = String::from_utf8_lossy(log);
        Ok(format!("{:?} {} {:?}", log::gravest(&log), errors::last(&log, &[]).len(), errors::first(&log, &[])))
    }),
    Boundary::new("nexus", "free space", |output| {
        outcome(space::parse(text(output)?).ok_or("no six numbers".to_owned()))
    }),
    Boundary::new("webhook", "switch", of_switch),
    Boundary::new("webhook", "read back", of_read_back),
    Boundary::new("webhook", "records of external-dns", |body| {
        switch::external_dns::parse_for_fuzzing(body).map_err(|error| error.with_causes())
    }),
    Boundary::new("webhook", "status hook", of_hook),
    Boundary::new("webhook", "age hook", |stdout| {
        let age = hooks::age_in(&String::from_utf8_lossy(stdout));
        age.map(|age| age.as_secs().to_string()).map_err(|error| error.with_causes())
    }),
    Boundary::new("dns", "answer to an update", of_update),
    Boundary::new("bundle", "bundle", of_bundle),
    Boundary::new("bundle", "deploy manifest", of_deploy),
    Boundary::new("bundle", "volume handle", of_handle),
];

/// The key that signs the fuzzer's updates. No answer that it generates may count as accepted.
const TSIG_KEY: &[u8] = b"0123456789abcdef0123456789abcdef";

fn pair() -> &'static Pair {
    example().config.pairs.first().expect("the example has a pair")
}

fn restore() -> &'static Restore {
    pair().restore.as_ref().expect("the example restores a bundle")
}

fn route() -> &'static RouteWebhook {
    let webhook = pair().route.iter().find_map(|route| match route {
        RouteTarget::Webhook(webhook) => Some(webhook),
        RouteTarget::DnsUpdate(_) | RouteTarget::Switch(_) => None,
    });
    webhook.expect("the example switches by webhook")
}

fn update() -> &'static DnsUpdate {
    let update = pair().route.iter().find_map(|route| match route {
        RouteTarget::Webhook(_) | RouteTarget::Switch(_) => None,
        RouteTarget::DnsUpdate(update) => Some(update),
    });
    update.expect("the example switches by DNS update")
}

fn object<T: DeserializeOwned>(json: &[u8]) -> Result<T, String> {
    serde_json::from_slice(json).map_err(|error| brief(&error.to_string()))
}

fn kind<T: DeserializeOwned + std::fmt::Debug>(json: &[u8]) -> Read {
    outcome(object::<T>(json))
}

fn of_pods(json: &[u8]) -> Read {
    let pods: Vec<Pod> = object::<ObjectList<Pod>>(json)?.items;
    let living = pods.iter().filter(|pod| pods::is_active(pod) && pods::mounts(pod, "data")).count();
    Ok(format!("{living} {}", pods::summary(&pods)))
}

/// Any object, compared with the first of the seeds' kinds.
fn of_volume(json: &[u8]) -> Read {
    let volume: Value = object(json)?;
    let wanted = json!({ "spec": { "csi": { "volumeHandle": "h", "volumeAttributes": { "pool": "p" } }, "storageClassName": "c" } });
    let kinds = ["PersistentVolume", "PersistentVolumeClaim", "Secret"];
    let differ: Vec<usize> = kinds.iter().map(|kind| differences(kind, &wanted, &volume).len()).collect();
    let state = bound::volume_state(&volume, "data", Some("u"));
    Ok(format!("{differ:?} {state:?}"))
}

fn of_resource(json: &[u8]) -> Read {
    let conditions = ["Initialized", "Running"].map(String::from);
    match deploy::unmet(&object(json)?, &conditions) {
        None => Ok("ready".into()),
        Some(unmet) => Err(unmet),
    }
}

fn of_refusal(json: &[u8]) -> Read {
    let status: Status = object(json)?;
    Err(CallFault::of(kube::Error::Api(Box::new(status))).to_string())
}

/// Everything that the promotion by csi-addons depends on.
fn of_replication(json: &[u8]) -> Read {
    let object = Replication::from(object::<DynamicObject>(json)?);
    let word = object.word();
    let generation = object.generation();
    let hangs = matches!(&word, ReportedState::Failed(why) if hangs(why));
    let asked = (object.asks_for_primary(), object.is_auto_resync(), object.is_deleted());
    let claim = object.claim().map(brief);
    Ok(format!("{claim:?} {generation} {asked:?} {word:?} {hangs}"))
}

/// First line: the status. The rest: the body.
fn of_switch(bytes: &[u8]) -> Read {
    let end = bytes.iter().position(|byte| *byte == b'\n').ok_or("no status")?;
    let status = StatusCode::from_bytes(&bytes[..end]).map_err(|error| error.to_string())?;
    let answer = Answer { status, headers: HeaderMap::new(), body: bytes[end + 1..].to_vec().into() };
    let result = interpret(&route().call, &Expected::as_written(&route().call), "the balancer", answer);
    result.map(|_| "done".into()).map_err(|error| error.of_write("the switch").with_causes())
}

fn of_read_back(body: &[u8]) -> Read {
    let read = route().read.as_ref().ok_or("the example reads nothing back")?;
    webhook::read_back::value_in(body, read, &route().call).map_err(|error| error.with_causes())
}

fn of_hook(stdout: &[u8]) -> Read {
    let message = hooks::reports_primary(&String::from_utf8_lossy(stdout));
    message.map(|primary| primary.to_string()).map_err(|error| error.with_causes())
}

fn of_update(bytes: &[u8]) -> Read {
    let accepted = dns_update::parse_for_fuzzing(update(), TSIG_KEY, bytes);
    accepted.map(|()| "done".into()).map_err(|error| error.with_causes())
}

/// Accepted objects are returned as JSON, so that they can be inspected.
fn of_bundle(bytes: &[u8]) -> Read {
    let read = || {
        let restore = Restore { pool: None, cluster_id: None, pool_id: None, ..restore().clone() };
        Bundle::of_manifests(manifest::read_bytes("fuzz.yaml", bytes)?, &restore, pair())
    };
    read().map(|bundle| shown(&bundle)).map_err(|fault| fault.to_string())
}

fn shown(bundle: &Bundle) -> String {
    let claims = bundle.claims.iter().flat_map(|pair| [&pair.claim, &pair.volume]);
    json!(bundle.before.iter().chain(claims).map(|item| &item.object).collect::<Vec<_>>()).to_string()
}

fn of_deploy(bytes: &[u8]) -> Read {
    let deploy = pair().deploy.as_ref().ok_or("the example deploys nothing")?;
    let resource = manifest::read_bytes("fuzz.yaml", bytes)
        .and_then(|manifests| WorkloadObjects::of_manifests(manifests, deploy, "nexus-dr"));
    resource.map(|resource| json!([resource.object]).to_string()).map_err(|fault| fault.to_string())
}

fn of_handle(bytes: &[u8]) -> Read {
    handle_for_standby(text(bytes)?.trim(), Some("rook-ceph"), Some(2)).ok_or_else(|| "none of ceph-csi's".into())
}

fn text(bytes: &[u8]) -> Result<&str, String> {
    std::str::from_utf8(bytes).map_err(|error| error.to_string())
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;

    #[test]
    fn every_recorded_volume_replication_is_read() {
        let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures/csi-addons");
        let boundary = ALL.iter().find(|boundary| boundary.name == "volume replication").unwrap();
        let (mut read, mut promoted) = (0, 0);
        for file in std::fs::read_dir(folder).unwrap() {
            let path = file.unwrap().path();
            let text = std::fs::read_to_string(&path).unwrap();
            let object: Value = serde_saphyr::from_str(&text).unwrap();

            let message = (boundary.read)(object.to_string().as_bytes());

            let message = message.unwrap_or_else(|why| panic!("{}: {why}", path.display()));
            read += 1;
            promoted += usize::from(message.contains("Promoted"));
        }
        assert!(read >= 40 && promoted >= 7, "{read} {promoted}");
    }
}
