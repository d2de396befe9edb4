//! Finds where Nexus keeps its data, from the spec of its pod. Start reading at [`Layout::of`].

use std::path::{Component, Path, PathBuf};

use k8s_openapi::api::core::v1::{Container, EnvVar, Pod};

use crate::k8s::nexus_container::{DATA, names_external_database};
use crate::k8s::pod_shell::Shell;
use crate::manifests::bundle::Bundle;

/// The container of Nexus.
pub(crate) struct Layout {
    container: Container,
    /// The names of the pod's volumes that are claims of the pair.
    ours: Vec<String>,
    data: PathBuf,
}

impl Layout {
    /// `None` if no running pod can be found.
    pub(crate) async fn read(client: &kube::Client, bundle: &Bundle) -> Option<Self> {
        let pods = bundle.read_pods(client).await.ok()?;
        Self::of(pods.shell()?.pod, &Vec::from_iter(bundle.claim_names()))
    }

    /// None unless `pod` mounts one of `claims`.
    pub(super) fn of(pod: &Pod, claims: &[&str]) -> Option<Self> {
        let Shell { container, path: first, .. } = Shell::in_pod(pod, claims)?;
        let volumes = pod.spec.as_ref()?.volumes.iter().flatten();
        let ours = volumes.filter(|volume| {
            volume.persistent_volume_claim.as_ref().is_some_and(|source| claims.contains(&source.claim_name.as_str()))
        });
        let named = container.env.iter().flatten().find(|variable| variable.name == "NEXUS_DATA");
        let is_usual =
            container.volume_mounts.iter().flatten().any(|mount| Path::new(&mount.mount_path).starts_with(DATA));
        let data = named.and_then(|variable| variable.value.as_deref()).unwrap_or(if is_usual { DATA } else { first });
        Some(Self {
            container: container.clone(),
            ours: ours.map(|volume| volume.name.clone()).collect(),
            data: data.into(),
        })
    }

    /// The directory of a file blob store, unless it is on a volume of the pair. A relative `path` is below `blobs`.
    pub(super) fn outside_the_volume(&self, path: &str) -> Option<PathBuf> {
        let mut directory = PathBuf::new();
        for part in self.data.join("blobs").join(path).components() {
            match part {
                Component::ParentDir => drop(directory.pop()),
                part => directory.push(part),
            }
        }
        let mounts = self.container.volume_mounts.iter().flatten();
        let above = mounts.filter(|mount| directory.starts_with(&mount.mount_path));
        let nearest = above.max_by_key(|mount| Path::new(&mount.mount_path).components().count());
        (!nearest.is_some_and(|mount| self.ours.contains(&mount.name))).then_some(directory)
    }

    /// The setting that configures an external database, if there is one. Never its URL, which may contain a password.
    pub(super) fn external_database(&self) -> Option<String> {
        let is_external = |variable: &&EnvVar| match &variable.value {
            Some(value) => names_external_database(value),
            None => variable.name == "NEXUS_DATASTORE_NEXUS_JDBCURL" && variable.value_from.is_some(),
        };
        let Container { env, command, args, .. } = &self.container;
        let in_command = command.iter().chain(args).flatten().any(|word| names_external_database(word));
        let variable = env.iter().flatten().find(is_external).map(|variable| format!("the variable {}", variable.name));
        variable.or_else(|| in_command.then(|| "the command".into()))
    }
}
