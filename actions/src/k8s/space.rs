//! The size of the claims of Nexus, and what is free in their file systems. Start reading at [`fullest`].

use std::time::Duration;

use futures::future::join_all;
use k8s_openapi::api::core::v1::Pod;
use serde_json::Value;
use tokio::time::timeout;
use understudy_core::{ClaimSpace, FreeSpace};

use crate::k8s::object::Object;
use crate::k8s::pod_shell::Shell;
use crate::k8s::pods;
use crate::k8s::quantity;

/// The size of a block, all blocks, the free ones, those free for users other than root, all inodes, and the free ones. GNU and BusyBox have it.
const SCRIPT: &str = r#"stat -f -c '%S %b %f %a %c %d' "$1""#;

/// The one of `claims` that has the least room in `pod`.
///
/// - `within`: the limit for each call.
pub(crate) async fn fullest(client: &kube::Client, pod: &Pod, claims: &[&str], within: Duration) -> Option<ClaimSpace> {
    let all = join_all(claims.iter().map(|name| measured(client, pod, name, within))).await;
    all.into_iter().flatten().min_by_key(|claim| claim.free.map_or(u64::MAX, FreeSpace::percent))
}

async fn measured(client: &kube::Client, pod: &Pod, name: &str, within: Duration) -> Option<ClaimSpace> {
    // The size is read first: a claim that has grown must not get the free space from before that.
    let claim = timeout(within, claim(client, pod.metadata.namespace.as_deref()?, name)).await.ok()??;
    let Some(shell) = Shell::in_pod(pod, &[name]).filter(|_| pods::is_running(pod)) else { return Some(claim) };
    let output = timeout(within, shell.run(client, SCRIPT, &[])).await.ok().and_then(Result::ok);
    let (bytes, free) = output.and_then(|output| parse(&String::from_utf8_lossy(&output))).unzip();
    // A file system keeps less than a tenth for itself.
    let is_growing = claim.is_growing || bytes.is_some_and(|bytes| bytes < claim.bytes / 4 * 3);
    Some(ClaimSpace { free, is_growing, ..claim })
}

async fn claim(client: &kube::Client, namespace: &str, name: &str) -> Option<ClaimSpace> {
    let claim = Object::core(client, namespace, "PersistentVolumeClaim", name).get().await.ok()??.data;
    let bytes_in = |list: &Value| Some(quantity::parse(list["storage"].as_str()?)? as u64);
    let requested = bytes_in(&claim["spec"]["resources"]["requests"])?;
    let bytes = bytes_in(&claim["status"]["capacity"]).unwrap_or(requested);
    let static_image = async {
        let volume = Object::volume(client, claim["spec"]["volumeName"].as_str()?).get().await.ok()??.data;
        let csi = Some(&volume["spec"]["csi"]).filter(|csi| csi["volumeAttributes"]["staticVolume"] == "true")?;
        Some(format!("{}/{}", csi["volumeAttributes"]["pool"].as_str()?, csi["volumeHandle"].as_str()?).into())
    };
    let (namespace, name, static_image) = (namespace.into(), name.into(), static_image.await);
    Some(ClaimSpace { namespace, name, bytes, is_growing: requested > bytes, static_image, free: None })
}

/// The size of the file system, and what is free as `df` counts it: without the blocks that only root may use.
pub(crate) fn parse(output: &str) -> Option<(u64, FreeSpace)> {
    let numbers: Vec<u64> = output.split_whitespace().map(str::parse).collect::<Result<_, _>>().ok()?;
    let [block_bytes, blocks, free, available, inodes, free_inodes] = numbers[..] else { return None };
    let percent = |part: u64, all: u64| part.checked_mul(100)?.checked_div(all);
    let bytes_percent = percent(available, blocks.checked_sub(free)?.checked_add(available)?)?;
    // Some file systems count no inodes.
    let inodes_percent = percent(free_inodes, inodes).unwrap_or(100);
    Some((blocks.checked_mul(block_bytes)?, FreeSpace { bytes_percent, inodes_percent }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn blocks_that_are_reserved_for_root_are_not_free() {
        let free = |output| parse(output).map(|(_, free)| (free.bytes_percent, free.inodes_percent));

        assert_eq!(free("4096 1000 50 0 200 100\n"), Some((0, 50)));
        assert_eq!(free("4096 1000 600 600 0 0"), Some((60, 100)));
        assert_eq!(["", "0 0 0 0 0 0", "1 1 2 2 1 1", "stat: not found"].map(free), [None; 4]);
    }
}
