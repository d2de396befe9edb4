//! Finds the Ceph cluster of a volume among those that Rook runs, and runs commands in its toolbox. Start reading at [`namespace_of`].

use anyhow::{Context as _, Result};
use k8s_openapi::api::core::v1::Pod;
use kube::Api;
use kube::api::{AttachParams, ListParams};
use serde_json::Value;
use tokio::io::AsyncReadExt as _;
use understudy_clients::process::{Answer, Exit};
use understudy_clients::text::chain;

use crate::cluster::Cluster;
use crate::workload::Volume;

/// The Deployment of Rook's operator.
pub const OPERATOR: &str = "rook-ceph-operator";

/// The namespace of the Ceph cluster that has `volume`, or its copy. `None` without Rook, and if several fit.
///
/// # Errors
/// If the API server does not answer.
pub async fn namespace_of(cluster: &Cluster, volume: Option<&Volume>) -> Result<Option<String>> {
    let clusters = cluster.list("/apis/ceph.rook.io/v1/cephclusters").await?;
    let pools =
        if clusters.len() > 1 { cluster.list("/apis/ceph.rook.io/v1/cephblockpools").await? } else { Vec::new() };
    Ok(choose(&clusters, &pools, volume).map(str::to_owned))
}

/// Rook uses the namespace of a cluster as its `clusterID`. The two sites may differ in that, but not in the name of the pool.
fn choose<'a>(clusters: &'a [Value], pools: &[Value], volume: Option<&Volume>) -> Option<&'a str> {
    let mut fitting: Vec<&str> = clusters.iter().filter_map(|one| one["metadata"]["namespace"].as_str()).collect();
    let pool = volume.and_then(|volume| volume.pool.split('/').next());
    let has_pool = |namespace: &str| {
        let mut own = pools.iter().filter(|one| one["metadata"]["namespace"] == namespace);
        own.any(|one| one["spec"]["name"].as_str().or(one["metadata"]["name"].as_str()) == pool)
    };
    let has_id = |namespace: &str| volume.and_then(|volume| volume.cluster_id.as_deref()) == Some(namespace);
    for fits in [&has_pool as &dyn Fn(&str) -> bool, &has_id] {
        if fitting.iter().any(|namespace| fits(namespace)) {
            fitting.retain(|namespace| fits(namespace));
        }
    }
    fitting.pop().filter(|_| fitting.is_empty())
}

/// The CephCluster in `namespace`; null if there is none.
///
/// # Errors
/// If the API server does not answer.
pub async fn cluster_in(cluster: &Cluster, namespace: &str) -> Result<Value> {
    Ok(cluster
        .list(&format!("/apis/ceph.rook.io/v1/namespaces/{namespace}/cephclusters"))
        .await?
        .pop()
        .unwrap_or_default())
}

/// Whether the monitors and OSDs of a CephCluster have addresses that usually only the pods of its cluster reach. That is Rook's default.
pub fn uses_pod_network(ceph_cluster: &Value) -> bool {
    let (spec, network) = (&ceph_cluster["spec"], &ceph_cluster["spec"]["network"]);
    spec.is_object()
        && spec["external"]["enable"] != true
        && network["provider"].as_str().is_none_or(str::is_empty)
        && network["hostNetwork"] != true
        && network["multiClusterService"]["enabled"] != true
}

/// The namespace of the operator that runs the Ceph cluster in `namespace`. One operator may run clusters in other namespaces than its own.
///
/// # Errors
/// If the API server does not answer.
pub async fn operator_namespace(cluster: &Cluster, namespace: &str) -> Result<String> {
    let all = cluster.list(&format!("/apis/apps/v1/deployments?fieldSelector=metadata.name%3D{OPERATOR}")).await?;
    let operators = all.iter().filter(|one| one["metadata"]["name"] == OPERATOR);
    let namespaces = operators.filter_map(|one| one["metadata"]["namespace"].as_str());
    Ok(namespaces.min_by_key(|found| *found != namespace).unwrap_or(namespace).to_owned())
}

/// Runs its arguments, and prints a space to standard error now and then: a silent connection is closed after the read timeout.
const KEEP_ALIVE: &str =
    r#"while sleep 5 >/dev/null 2>&1; do printf ' ' >&2; done & "$@"; status=$?; kill $!; exit $status"#;

/// A running pod of Rook's toolbox.
pub struct Toolbox {
    pods: Api<Pod>,
    name: String,
}

impl Toolbox {
    pub async fn find(cluster: &Cluster, namespace: &str) -> Option<Self> {
        let pods = Api::<Pod>::namespaced(cluster.client(), namespace);
        let running = ListParams::default().labels("app=rook-ceph-tools").fields("status.phase=Running");
        let name = pods.list(&running).await.ok()?.items.pop()?.metadata.name?;
        Some(Self { pods, name })
    }

    /// # Errors
    /// If the command cannot be started, or the connection ends first.
    pub async fn run(&self, words: Vec<String>) -> Result<Answer> {
        let lost = || format!("the connection to pod {} was lost", self.name);
        let words: Vec<String> = ["sh", "-c", KEEP_ALIVE, "sh"].map(String::from).into_iter().chain(words).collect();
        let started = self.pods.exec(&self.name, words, &AttachParams::default()).await;
        let mut process = started.map_err(|error| anyhow::Error::msg(chain(&error)))?;
        let mut out = process.stdout().with_context(lost)?;
        let mut err = process.stderr().with_context(lost)?;
        let status = process.take_status().with_context(lost)?;
        let (mut stdout, mut stderr) = (Vec::new(), Vec::new());
        let (status, ..) = tokio::join!(status, out.read_to_end(&mut stdout), err.read_to_end(&mut stderr));
        let status = status.with_context(lost)?;
        if status.status.as_deref() == Some("Success") {
            return Ok(Answer { exit: Exit::SUCCESS, stdout, stderr });
        }
        let causes = status.details.and_then(|details| details.causes).unwrap_or_default();
        let code = causes.into_iter().find(|cause| cause.reason.as_deref() == Some("ExitCode"));
        let code = code.and_then(|cause| cause.message?.parse().ok()).context(status.message.unwrap_or_default())?;
        Ok(Answer { exit: Exit::Code(code), stdout, stderr })
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::takeover::tests::volume;

    #[test]
    fn among_several_clusters_the_pool_decides_and_then_the_cluster_id() {
        let clusters = ["first", "second"].map(|namespace| json!({ "metadata": { "namespace": namespace } }));
        let pool = |namespace: &str, name: &str| json!({ "metadata": { "namespace": namespace, "name": name } });
        let both = [pool("first", "block"), pool("second", "block")];
        let chosen = |pools: &[Value], id: &str| {
            choose(
                &clusters,
                pools,
                Some(&Volume { pool: "block/team".into(), cluster_id: Some(id.into()), ..volume(false) }),
            )
        };

        assert_eq!(chosen(&[pool("first", "other"), pool("second", "block")], "first"), Some("second"));
        assert_eq!(chosen(&both, "first"), Some("first"));
        assert_eq!(chosen(&[], "second"), Some("second"));
        assert_eq!(chosen(&both, "of-the-other-site"), None);
        assert_eq!(choose(&clusters[..1], &[], None), Some("first"));
    }
}
