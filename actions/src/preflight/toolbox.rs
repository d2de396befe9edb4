//! Tries the `kubectl exec` that runs `rbd` and `ceph` in a pod, such as Rook's toolbox. Start reading at [`all`].

use std::time::Duration;

use understudy_clients::process::{self, Answer, Call, Exit, last_words};
use understudy_config::CheckResult;

use crate::ReadContext;

/// Sent through `cat` in the pod.
const SENT: &[u8] = b"understudy\n";

pub(super) async fn all(ctx: &ReadContext) -> Vec<CheckResult> {
    let Some(settings) = ctx.pair.storage.rbd() else { return Vec::new() };
    let (of_rbd, of_ceph) = (prefix(&settings.rbd), prefix(&settings.ceph));
    let mut results = Vec::new();
    if let Some(words) = of_rbd {
        results.push(try_prefix(words, SENT, settings.timeout.0).await);
    }
    match of_ceph {
        // `ceph` reads no input.
        Some(words) if of_ceph != of_rbd => results.push(try_prefix(words, b"", settings.timeout.0).await),
        None if of_rbd.is_some() => {
            results
                .push(CheckResult::warning("rbd runs in a pod, and ceph does not: give both the same prefix".into()));
        }
        Some(_) | None => {}
    }
    if ctx.pair.rbd_to_read_active().as_deref().and_then(prefix).is_some() {
        results.push(CheckResult::warning(format!(
            "Ceph at {} is reached through a pod, so a fault of that API server looks like an outage of Ceph: use a client on this machine",
            ctx.active_site()
        )));
    }
    results.into_iter().map(|result| result.named("toolbox")).collect()
}

/// The words before the program, if it runs in a pod.
fn prefix(command: &[String]) -> Option<&[String]> {
    let exec = command.iter().position(|word| word == "exec")?;
    let is_kubectl = command[..exec].iter().any(|word| matches!(word.rsplit('/').next(), Some("kubectl" | "oc")));
    is_kubectl.then(|| command.iter().position(|word| word == "--").map_or(command, |end| &command[..=end]))
}

async fn try_prefix(prefix: &[String], input: &[u8], within: Duration) -> CheckResult {
    if prefix.last().is_none_or(|word| word != "--") {
        return CheckResult::error("kubectl exec needs -- before the program".into());
    }
    let call = Call { stdin: input.into(), ..Call::new("kubectl exec", [prefix, &["cat".into()]].concat(), within) };
    match process::run(call).await {
        Ok(answer) => judge(&answer, input),
        // The check `storage` fails if this lasts.
        Err(error) => CheckResult::skipped(error.to_string()),
    }
}

fn judge(answer: &Answer, input: &[u8]) -> CheckResult {
    let (stderr, cause) = (String::from_utf8_lossy(&answer.stderr), last_words(&answer.stderr));
    match answer.exit == Exit::SUCCESS {
        true if answer.stdout == input => CheckResult::ok("kubectl exec runs programs in the pod".into()),
        true => CheckResult::warning(
            "programs in the pod get no input, so each reading starts one, and a return cannot write: write exec, -i"
                .into(),
        ),
        false if stderr.contains("forbidden") => CheckResult::error(format!(
            "a right is missing, or a name in the prefix is wrong: {cause}. It needs get on the deployment, get and list on pods, and create on pods/exec (docs/storage.md)"
        )),
        false if stderr.contains("NotFound") => CheckResult::error(format!(
            "{cause}: correct the name and the namespace in the prefix, or install Rook's toolbox"
        )),
        false => CheckResult::warning(format!("kubectl exec has failed: {cause}")),
    }
}

#[cfg(test)]
mod tests {
    use understudy_config::Severity;

    use super::*;

    #[test]
    fn only_kubectl_exec_is_a_prefix() {
        let length = |line: &str| prefix(&Vec::from_iter(line.split(' ').map(String::from))).map(<[_]>::len);

        assert_eq!(length("/usr/bin/kubectl exec -i deploy/tools -- rbd -c x"), Some(5));
        assert_eq!([length("rbd -c x"), length("docker exec tools rbd")], [None, None]);
    }

    #[tokio::test]
    async fn each_fault_of_a_prefix_gets_its_fix() {
        for (script, severity, fix) in [
            ("cat", Severity::Ok, "runs programs"),
            ("cat >/dev/null", Severity::Warning, "write exec, -i"),
            ("echo 'pods is forbidden: cannot list resource pods' >&2; exit 1", Severity::Error, "list on pods"),
            (
                "echo 'Error from server (NotFound): deployments.apps tools not found' >&2; exit 1",
                Severity::Error,
                "correct the name",
            ),
        ] {
            let found =
                try_prefix(&["/bin/sh", "-c", script, "--"].map(String::from), SENT, Duration::from_secs(60)).await;

            assert!(found.severity == severity && found.detail().contains(fix), "{found:?}");
        }
    }
}
