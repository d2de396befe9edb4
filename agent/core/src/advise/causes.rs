//! The remedy for each known cause of an outage. No failover is offered that would copy the cause (L7).

use super::advice::Advice;
use super::commands::{self, force_in_outage};
use crate::model::{
    Act, Cause, CheckFault, MountFault, PodFault, PodReading, Question, Site, Situation, Until, VolumeState, Writes,
};

/// The remedy for the Nexus that serves at this site, unless a run of ours may have stopped it or made it read-only.
pub(super) fn fault_here(situation: &Situation<'_>) -> Option<Advice> {
    fault_at(situation, Site::Local)
}

/// The same for the Nexus that serves at `site`.
pub(super) fn fault_at(situation: &Situation<'_>, site: Site) -> Option<Advice> {
    let is_fault =
        situation.intent.serving == site && !matches!(situation.health.cause, Some(Cause::NoPod | Cause::ReadOnlyMode));
    remedy(situation).filter(|_| is_fault)
}

/// For a Nexus at this site that should take writes, and does not.
pub(super) fn start_here(situation: &Situation<'_>) -> Advice {
    fault_here(situation).unwrap_or_else(|| {
        let here = situation.name(Site::Local);
        let text = format!("Start Nexus at {here}, or end its read-only mode: it takes no writes");
        Advice::by_hand(Act::StartNexus { site: Site::Local }, text)
    })
}

/// None if the cause is unknown, or the rows about moves know better.
pub(super) fn remedy(situation: &Situation<'_>) -> Option<Advice> {
    let (cause, site) = (situation.health.cause?, situation.intent.serving);
    let (name, restart) = (situation.name(site), restart(situation));
    let advice = match cause {
        Cause::OtherNexus => other_nexus(situation),
        Cause::VolumeFull(claim) => {
            let enlarge = claim.how_to_make_room(name, situation.health.reading.and_then(|one| one.canary_space));
            let text = format!(
                "{enlarge}. Then look here again: Nexus may need a restart. A failover would copy the full volume"
            );
            Advice::by_hand(Act::EnlargeVolume { site }, text)
        }
        Cause::VolumeWasFull | Cause::DatabaseClosed => Advice::by_hand(
            Act::RestartNexus { site },
            format!("{restart}. Nexus does not recover from that by itself"),
        ),
        Cause::ReadOnlyFileSystem => {
            let text = format!("{restart}. If it stays read-only, see docs/repairs.md, \"A damaged file system\"");
            Advice::by_hand(Act::RestartNexus { site }, text)
        }
        Cause::UnwritableStore(directory) => {
            let text = format!(
                "Give {directory} and the directories below it back to the user that runs Nexus, with write permission. A failover \
                 would copy the wrong permissions"
            );
            Advice::by_hand(Act::RepairBlobStore { site }, text)
        }
        Cause::Hangs => {
            let text = format!("{restart}. If its pod does not end, the storage or the node hangs");
            or_fail_over(situation, Act::RestartNexus { site }, text)
        }
        Cause::DatabaseDamaged => go_back(situation),
        Cause::OutOfHeap => {
            let text = format!(
                "Raise -Xmx or -XX:MaxDirectMemorySize, and the memory limit. {restart}. A failover would copy these settings"
            );
            Advice::by_hand(Act::RaiseMemory { site }, text)
        }
        // It may be a fence.
        Cause::ReadOnlyMode if situation.left.can_restart || situation.at(site.other()).nexus == Writes::Accepted => {
            return None;
        }
        Cause::ReadOnlyMode => {
            let text = "End the read-only mode as an administrator of Nexus: `POST /service/rest/v1/read-only/release`. A failover would \
                        copy that mode. Wait instead while a backup, a roll-back or a move by the other daemon needs it. After a restore, \
                        disable the clean-up tasks first";
            Advice::by_hand(Act::EndReadOnly { site }, text)
        }
        Cause::Pod(fault) => return Some(of_pod(situation, fault)),
        Cause::NoPod => {
            let text = format!("Find out who has deleted Nexus at {name} or scaled it down, and start it again");
            or_fail_over(situation, Act::RepairService { site }, text)
        }
        Cause::Ingress => {
            let text = format!(
                "Check the ingress controller, the Ingress and the Service at {name}, and the network up to them"
            );
            or_fail_over(situation, Act::RepairIngress { site }, text)
        }
    };
    Some(advice.named(cause.to_string()))
}

/// Users are still served.
pub(super) fn enlarge_in_time(situation: &Situation<'_>) -> Option<Advice> {
    let (reading, site) = (situation.health.reading?, situation.intent.serving);
    let text = reading.claim.as_ref()?.how_to_make_room(situation.name(site), reading.canary_space);
    let is_waiting = situation.intent.is_paused && situation.intent.is_running();
    (!is_waiting).then(|| Advice::by_hand(Act::EnlargeVolume { site }, text))
}

fn of_pod(situation: &Situation<'_>, fault: &PodFault) -> Advice {
    let site = situation.intent.serving;
    let (repair, restart) = (Act::RepairService { site }, restart(situation));
    match fault {
        PodFault::Restarting => Advice::wait(Until::NexusStarts, "Wait until Nexus has started").named("restarting"),
        PodFault::OutOfMemory { container, limit } => {
            // A StatefulSet does not replace a pod that is not ready.
            let text = match limit {
                Some(limit) => format!(
                    "Raise the memory limit of container {container} above {limit}, where Nexus is defined. {restart}. A failover may \
                     copy that limit"
                ),
                None => format!("Its node lacks memory: raise the memory request of container {container}. {restart}"),
            };
            Advice::by_hand(Act::RaiseMemory { site }, text).named("memory")
        }
        PodFault::Crashes { container, .. } => {
            let log = kubectl(situation, |pod| format!("logs {pod} -c {container} --previous"));
            let text = format!(
                "Fix the error that `{log}` shows, or undo the last change of Nexus. {restart}. A failover would copy its data and its \
                 settings"
            );
            Advice::by_hand(repair, text).named("crashes")
        }
        PodFault::KilledByProbe { probe, .. } => {
            let text = format!(
                "Give Nexus more time: raise failureThreshold of its {probe} probe, where Nexus is defined. {restart}. A large Nexus \
                 needs several minutes to start. A failover would copy that probe"
            );
            Advice::by_hand(Act::RelaxProbe { site }, text).named("probe")
        }
        PodFault::NotMounted { kind: MountFault::Damaged, .. } => go_back(situation).named("file system"),
        PodFault::NotMounted { kind, .. } => {
            let text = match kind {
                MountFault::InUse => {
                    "End the pod that still uses the volume on another node: `kubectl get volumeattachments` names that node. If the \
                     node is powered off, give it the taint node.kubernetes.io/out-of-service instead"
                }
                MountFault::Damaged | MountFault::Other => {
                    "Repair what the event names, and check the pods of the CSI driver on the node of Nexus. Kubernetes then mounts the \
                     volume by itself"
                }
            };
            or_fail_over(situation, Act::RepairMount { site }, text.into()).named("mount")
        }
        PodFault::NotCreated { .. } => {
            let describe = kubectl(situation, |pod| format!("describe pod {pod}"));
            let text = format!("Repair what `{describe}` names. Kubernetes then starts the pod by itself");
            or_fail_over(situation, repair, text).named("not created")
        }
        PodFault::NotEnding => {
            let text = "Check the node of Nexus, its link to Ceph, and the finalizers of the pod. A pod does not end while its volume hangs";
            or_fail_over(situation, repair, text.into()).named("ending")
        }
        PodFault::NodeLost { node } => {
            let text = format!(
                "Bring node {node} back. Or power it off, and then run `kubectl taint node {node} \
                 node.kubernetes.io/out-of-service=nodeshutdown:NoExecute`, so that Nexus starts on another node. Both keep the data on \
                 the volume. Never taint a node that still runs: two Nexus could write to the volume"
            );
            or_fail_over(situation, Act::ReleaseNode { site }, text).named("node")
        }
        PodFault::NoImage { is_wrong: true, .. } => {
            let text = format!(
                "Correct the name of the image, or push the image. {restart}. There is no such image, and a failover would copy its name"
            );
            Advice::by_hand(repair, text).named("image")
        }
        PodFault::NoImage { is_wrong: false, .. } => {
            let text = "Check the registry and the pull secret. The image must not come from this Nexus itself";
            or_fail_over(situation, repair, text.into()).named("registry")
        }
        PodFault::Unschedulable { .. } => {
            let text = "Add or free a node, or correct what the pod asks for";
            or_fail_over(situation, repair, text.into()).named("unschedulable")
        }
    }
}

fn restart(situation: &Situation<'_>) -> String {
    let site = situation.name(situation.intent.serving);
    match situation.health.reading.and_then(|reading| reading.pod.as_ref()) {
        Some(_) => format!("Restart Nexus at {site}: `{}`", kubectl(situation, |pod| format!("delete pod {pod}"))),
        None => format!("Restart Nexus at {site} by deleting its pod"),
    }
}

/// A command about the pod of Nexus. `arguments` gets the name of that pod.
fn kubectl(situation: &Situation<'_>, arguments: impl FnOnce(&str) -> String) -> String {
    let pod = situation.health.reading.and_then(|reading| reading.pod.as_ref());
    let (namespace, name) = pod.map_or(("NAMESPACE", "POD"), |PodReading { namespace, name, .. }| (namespace, name));
    format!("kubectl -n {namespace} {}", arguments(name))
}

/// For a cause that lies in the site. If it lies in the pod after all, the preflight checks find it at the standby too.
pub(super) fn or_fail_over(situation: &Situation<'_>, act: Act, text: String) -> Advice {
    let may_lie_in_pod = matches!(situation.health.cause, Some(Cause::Pod(fault)) if !matches!(fault, PodFault::NodeLost { .. } | PodFault::NotEnding));
    let is_copied = may_lie_in_pod && situation.failover.faults.contains(&CheckFault::PodRefused);
    let is_stuck = matches!(situation.question, Some(Question::Stuck(_)));
    if situation.intent.serving == Site::Local || is_copied || is_stuck {
        return Advice::by_hand(act, text);
    }
    let force = force_in_outage(situation);
    let text = format!("{text}. If that takes too long, fail over: `{}`", force.command);
    Advice::choose(act, force, commands::with_loss(situation, text))
}

/// The copy still exists. `data.rs` has the row for a deleted one.
fn other_nexus(situation: &Situation<'_>) -> Advice {
    let site = situation.intent.serving;
    if situation.health.is_on_own_volume {
        let advice = go_back(situation);
        let text = format!(
            "First look whether Nexus has its artifacts. If it has, run `understudy init --renew`, and restore nothing. If not: {}",
            advice.text
        );
        return Advice { text, ..advice };
    }
    let text = format!(
        "Stop that Nexus, and bind its PVC at {} to the old volume again. Uploads to the empty Nexus stay on its own volume",
        situation.name(site)
    );
    or_fail_over(situation, Act::RecoverVolume, text)
}

/// The mirror has copied the damage.
fn go_back(situation: &Situation<'_>) -> Advice {
    let can_restore = situation.intent.serving == Site::Remote && *situation.remote.volume == VolumeState::Mirrored;
    match situation.health.restore.clone().filter(|_| can_restore) {
        Some(restore) => {
            let text = format!(
                "Run `{}`. It tries the last recovery point from before the outage, and goes back to it. That undoes all later uploads. \
                 A failover would copy the damage. See docs/on-call.md, \"Nexus is ruined but its site is up\"",
                restore.command
            );
            Advice::choose(Act::RepairData, restore, text).see(commands::read(situation, "points"))
        }
        None => {
            let text = "Go back to a recovery point or a backup from before the damage, which a failover would copy. See docs/on-call.md, \
                        \"Nexus is ruined but its site is up\"";
            Advice::by_hand(Act::RestoreData, text)
        }
    }
}
