//! Runs a script in the pod of Nexus, like `kubectl exec`.
//!
//! Start reading at [`Shell::run`].

use k8s_openapi::api::core::v1::{Container, Pod};
use kube::api::AttachParams;
use kube::{Api, ResourceExt};
use tokio::io::AsyncReadExt;
use understudy_clients::text::chain;

use crate::k8s::call::shortened;
use crate::k8s::pods;

/// The first sync may take long, and writes during it reach the disk in any order. The second sync leaves few of those.
const SYNC: &str = r#"for _ in 1 2; do sync -f "$1" 2>/dev/null || sync; done"#;

/// A container of Nexus, and its data directory, which a script gets as `$1`.
pub(crate) struct Shell<'p> {
    pub(crate) pod: &'p Pod,
    pub(crate) container: &'p Container,
    pub(crate) path: &'p str,
}

impl<'p> Shell<'p> {
    /// The container of Nexus in `pod`, which is known to be one of Nexus. None unless it mounts one of `claims`.
    pub(crate) fn in_pod(pod: &'p Pod, claims: &[&str]) -> Option<Self> {
        let found = claims.iter().filter_map(|claim| pods::container_of(pod, claim));
        let (container, path) = found.min_by_key(|(container, path)| pods::rank(container, path))?;
        Some(Self { pod, container, path })
    }

    /// Writes what the node has cached of the volume to the storage. It does not end while the storage hangs.
    pub(crate) async fn sync(&self, client: &kube::Client) -> Result<(), String> {
        self.run(client, SYNC, &[]).await.map(drop)
    }

    /// Runs `script`, which must succeed and gets `arguments` from `$2` on, and returns its output.
    ///
    /// # Errors
    /// Why that failed.
    pub(crate) async fn run(&self, client: &kube::Client, script: &str, arguments: &[&str]) -> Result<Vec<u8>, String> {
        let script = wrapped(script);
        let command = [&["sh", "-c", &script, "understudy", self.path], arguments].concat();
        let params =
            AttachParams { container: Some(self.container.name.clone()), stdin: false, ..AttachParams::default() };
        let pods: Api<Pod> = Api::namespaced(client.clone(), &self.pod.namespace().unwrap_or_default());
        let started = pods.exec(&self.pod.name_any(), command, &params).await;
        let mut process = started.map_err(|error| shortened(&chain(&error)))?;
        let (mut out, mut err) = (process.stdout().ok_or("no output")?, process.stderr().ok_or("no output")?);
        let status = process.take_status().ok_or("no status")?;
        let (mut written, mut words) = (Vec::new(), Vec::new());
        let (status, ..) = tokio::join!(status, err.read_to_end(&mut words), out.read_to_end(&mut written));
        match status {
            Some(status) if status.status.as_deref() == Some("Success") => Ok(written),
            Some(status) => {
                let words = String::from_utf8_lossy(&words);
                Err(shortened(format!("{} {}", status.message.unwrap_or_default(), words.trim()).trim()))
            }
            None => Err("the connection ended first".into()),
        }
    }
}

/// Wraps `script` so that it prints to standard error ten times a second: an idle connection is closed after a few
/// seconds.
///
/// Java is process 1 of the pod and reaps no orphans, so each process here is waited for by its parent. No signal is sent, and a
/// connection that ends early does not end the shell before its child.
fn wrapped(script: &str) -> String {
    format!(
        "trap '' PIPE\n{{ {script}\n}} &\njob=$!\n\
         while kill -0 $job 2>/dev/null; do sleep 0.1 2>/dev/null || sleep 1; echo >&2; done\nwait $job"
    )
}

#[cfg(test)]
mod tests {
    use std::os::unix::process::CommandExt;
    use std::process::{Command, Stdio};

    use rustix::process::{Pid, test_kill_process_group};

    use super::*;

    #[test]
    fn a_script_ends_with_its_own_status_and_leaves_no_process() {
        for (script, code, output) in [("true", 0, ""), ("echo \"$1\" | cat", 0, "/data\n"), ("exit 3", 3, "")] {
            let mut shell = Command::new("sh");
            shell.args(["-c", &wrapped(script), "understudy", "/data"]).process_group(0);
            let child = shell.stdout(Stdio::piped()).stderr(Stdio::null()).spawn().unwrap();
            let group = Pid::from_child(&child);

            let ended = child.wait_with_output().unwrap();

            assert_eq!((ended.status.code(), &*ended.stdout), (Some(code), output.as_bytes()), "{script}");
            assert!(test_kill_process_group(group).is_err(), "a process of {script} is left");
        }
    }
}
