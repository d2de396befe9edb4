//! Checks loss and time limits: the gates must be able to open, every write must end within the lease, and every step
//! before it is overdue.

use std::time::Duration;

use understudy_core::WitnessKind;

use super::lint::{Lint, targets};
use crate::{Hook, Key, Nexus, NexusAspect, NodeId, Pair, ProbeKind, RouteTarget, Span, Verify};

/// When a step times out, one call may still be in progress. No call to an API server takes longer than this.
pub(super) const LAST_CALL: Duration = Duration::from_secs(10);

pub(super) fn check(lint: &mut Lint<'_>, pair: &Pair, at: &Key) {
    if pair.purpose().is_failover() {
        check_loss(lint, pair, at);
    }
    check_limits(lint, pair, at);
    check_waits(lint, pair, at);
    check_verify(lint, pair, at);
}

fn check_loss(lint: &mut Lint<'_>, pair: &Pair, at: &Key) {
    let Pair { rpo_max, writeback_window, approval_ttl, hold_down, .. } = pair;
    lint.more_than_zero(&at.key("approval_ttl"), *approval_ttl);
    if rpo_max < writeback_window {
        let message =
            format!("{rpo_max} is less than the write-back window of {writeback_window}, which every copy lacks");
        lint.error(
            &at.key("rpo_max"),
            message,
            format!("write more than {writeback_window} and the age of a snapshot together"),
        );
        return;
    }
    // With a third site the loss is counted until the active site was last Up, else until the promotion.
    let bound_ends = pair.witnesses.iter().any(|witness| witness.kind == WitnessKind::ThirdSite);
    if bound_ends {
        return;
    }
    let decided = Span(hold_down.0 + writeback_window.0);
    if decided > *rpo_max {
        let message = format!(
            "at the end of the hold-down the possible loss is at least {decided}, which is more than {rpo_max}"
        );
        lint.warn(&at.key("rpo_max"), message, "write more, or every failover needs an override");
    }
}

fn check_limits(lint: &mut Lint<'_>, pair: &Pair, at: &Key) {
    let limits = &pair.limits;
    let key = at.key("limits");
    for (name, time) in
        [("promote_overdue", limits.promote_overdue), ("lease", limits.lease), ("lease_margin", limits.lease_margin)]
    {
        lint.more_than_zero(&key.key(name), time);
    }
    let half = Span(limits.lease.0 / 2);
    if limits.lease_margin > half && !half.0.is_zero() {
        let message = format!(
            "a margin of {} is more than half of a lease of {}, so that one late renewal stops every write",
            limits.lease_margin, limits.lease
        );
        lint.error(&key.key("lease_margin"), message, format!("write at most {half}, or a larger limits.lease"));
    }
    if pair.namespace.as_ref() == Some(&limits.lease_namespace) {
        let message = format!(
            "namespace {} may not exist before a failover, and without a lease nothing is written",
            limits.lease_namespace
        );
        lint.warn(
            &key.key("lease_namespace"),
            message,
            format!("write one that always exists at {}, such as the daemon's own", lint.standby()),
        );
    }
    if limits.attempts == 0 {
        lint.error(&key.key("attempts"), "no step would be tried", "write at least 1");
    }
    // Only an API server has Leases.
    if lint.config().clusters.standby.is_some() {
        check_calls(lint, pair, at);
    }
}

/// A step that waits must time out before it becomes overdue. The limit of `deploy` is derived from its own timeout.
fn check_waits(lint: &mut Lint<'_>, pair: &Pair, at: &Key) {
    let overdue = pair.limits.step_overdue;
    if overdue.0 <= LAST_CALL {
        let message = format!("a step that makes a single call may take {}", Span(LAST_CALL));
        lint.error(&at.key("limits").key("step_overdue"), message, format!("write more than {}", Span(LAST_CALL)));
    }
    let most = Span(overdue.0.saturating_sub(LAST_CALL));
    for (key, within) in waits(pair, at) {
        lint.more_than_zero(&key, within);
        if within > most && !most.0.is_zero() {
            let message = format!("the step may take {within} and a last call, and is Stuck after {overdue}");
            lint.error(&key, message, format!("write at most {most}, or a larger limits.step_overdue"));
        }
    }
    if let Some(deploy) = &pair.deploy {
        lint.more_than_zero(&at.key("deploy").key("ready_within"), deploy.ready_within);
    }
}

fn waits(pair: &Pair, at: &Key) -> Vec<(Key, Span)> {
    let fence = pair.fence.within.map(|within| (at.key("fence").key("within"), within));
    let bound = pair.restore.as_ref().map(|restore| (at.key("restore").key("bound_within"), restore.bound_within));
    let verify = Some((at.key("verify").key("within"), pair.verify.within));
    let proof = pair.route_check.as_ref().map(|check| (at.key("route_check").key("within"), check.within));
    [fence, bound, verify, proof].into_iter().flatten().collect()
}

/// A write that is still in progress when the lease expires may overlap with a write of the next holder (S1).
fn check_calls(lint: &mut Lint<'_>, pair: &Pair, at: &Key) {
    let mut calls: Vec<(Key, Span)> = Vec::new();
    if let Some(rbd) = pair.storage.rbd() {
        calls.push((pair.storage.key_of_rbd(&at.key("storage")).key("timeout"), rbd.timeout));
    }
    for (target, at) in targets(pair, at) {
        let timeout = match target {
            RouteTarget::Webhook(webhook) => webhook.call.timeout,
            RouteTarget::DnsUpdate(update) => update.timeout,
            RouteTarget::Switch(switch) => switch.timeout,
        };
        calls.push((at.key("timeout"), timeout));
    }
    for (hook, at) in at.key("fence").key("hooks").each(&pair.fence.hooks) {
        if let Hook::Webhook(webhook) = hook {
            calls.push((at.key("webhook").key("timeout"), webhook.timeout));
        }
    }
    let margin = pair.limits.lease_margin;
    for (key, timeout) in calls {
        if timeout > margin {
            let message = format!("a write may take {timeout}, and the lease may end {margin} after it was sent");
            lint.error(&key, message, format!("write at most {margin}, or a larger limits.lease_margin"));
        }
    }
}

fn check_verify(lint: &mut Lint<'_>, pair: &Pair, at: &Key) {
    let Verify { repositories, artifacts, http, valid, .. } = &pair.verify;
    let verify = at.key("verify");
    lint.more_than_zero(&verify.key("valid"), *valid);
    for (artifact, at) in verify.key("artifacts").each(artifacts) {
        let whole = |(repository, path): (&str, &str)| !repository.is_empty() && !path.is_empty();
        if !artifact.path.split_once('/').is_some_and(whole) {
            lint.error(
                &at.key("path"),
                format!("{:?} is not the path of an artifact", artifact.path),
                "write REPOSITORY/PATH",
            );
        }
        if artifact.sha256.len() != 64 || !artifact.sha256.bytes().all(|b| b.is_ascii_hexdigit()) {
            let message = format!("{:?} is not a SHA-256", artifact.sha256);
            lint.error(&at.key("sha256"), message, "write the 64 hexadecimal digits that sha256sum prints");
        }
    }
    if let Some(http) = http {
        super::webhook::check_url(lint, &http.url, &verify.key("http").key("url"));
    }
    let Some(nexus) = pair.nexus.as_ref().filter(|_| pair.purpose().is_failover()) else {
        if !artifacts.is_empty() || !repositories.is_empty() {
            let message = "repositories and artifacts need nexus in the pair";
            lint.error(&verify, message, "add nexus to the pair, or verify by http");
        } else if http.is_none() {
            lint.error(&verify, "verify has nothing to check", "add http, or nexus to the pair");
        }
        return;
    };
    check_nexus(lint, pair, nexus, at);
}

fn check_nexus(lint: &mut Lint<'_>, pair: &Pair, nexus: &Nexus, at: &Key) {
    if nexus.credentials.is_none() {
        let message = "verify uploads an artifact and has no login";
        lint.error(&at.key("nexus").key("credentials"), message, "add user and password");
    }
    if nexus.node_id == Some(NodeId::AnyOf(Vec::new())) {
        let message = "no node is listed, so that every Nexus counts as another one";
        lint.error(&at.key("nexus").key("node_id"), message, "write the nodeId of each, or remove the key");
    }
    // A different Nexus would have neither the login nor the canary repository.
    let writes_canaries = pair.probes.iter().any(|probe| matches!(probe.kind, ProbeKind::Nexus(NexusAspect::Canary)));
    if nexus.node_id.is_none() && !writes_canaries {
        let message = "another Nexus that answers at this address would be taken for yours";
        let node = nexus.primary.url.join("service/rest/v1/system/node").map_or_else(|_| String::new(), String::from);
        lint.warn(
            &at.key("nexus").key("node_id"),
            message,
            format!("write the nodeId that `curl -u USER {node}` prints"),
        );
    }
}
