//! The operator does what `next:` shows, until the pair is as well protected as it can be. Start reading at [`Play::follow_next`].

use std::time::Duration;

use anyhow::{Context as _, anyhow, ensure};
use serde_json::Value;
use tokio::time::sleep;
use understudy_agent::parse_commands;
use understudy_core::{
    Act, Concern, Gate, Next, Offer, OperatorCommand, PairView, Phase, Problem, ProtectionState, RunKind, Site, Step,
    StepEntry, StepStatus,
};
use understudy_fakes::side::Side;

use super::history::{BACKUP_MODE, LONG_INSPECTION};
use super::machine::{now, simulated};
use super::play::{Play, SECOND, is_idle, say};

/// How long the operator types `next:`.
const SETTLED_WITHIN: Duration = Duration::from_secs(900);

impl Play<'_> {
    /// Runs the command of `next:` at once. An act by hand takes a while, so it is done only if the advice is still that of `before`.
    async fn do_next(&self, pair: &PairView, host: usize, before: Option<&PairView>) {
        let action = &pair.protection.action;
        let has_lasted = before.is_some_and(|before| before.protection.action.act() == action.act());
        match action {
            Next::Run { offer } => self.type_in(offer, pair, host).await,
            Next::ByHand { act, then } if has_lasted => {
                if self.do_by_hand(act, pair, host).await
                    && let Some(offer) = then
                {
                    self.type_in(offer, pair, host).await;
                }
            }
            Next::Choose { act, or } if has_lasted && self.is_command_right(act, or) => {
                self.type_in(or, pair, host).await
            }
            Next::Choose { act, .. } if has_lasted => drop(self.do_by_hand(act, pair, host).await),
            Next::ByHand { .. } | Next::Choose { .. } | Next::Wait { .. } | Next::Nothing => {}
        }
    }

    /// No command gives up the site that has the newest uploads and the only Nexus that works, or copies the fault.
    async fn check_advice(&self, action: &Next) -> anyhow::Result<()> {
        let is_forced = action.offer().is_some_and(|offer| matches!(offer.order, OperatorCommand::Failover { .. }));
        let is_copied = self.sites.is_nearly_full() && self.sites.faults.borrow().is_empty();
        ensure!(!is_forced || !is_copied, "harmful advice: a failover would copy the full volume");
        let is_route_retried =
            |offer: &Offer| matches!(offer.order, OperatorCommand::Retry { step: Some(Step::Route(_)), .. });
        let is_outdated =
            self.judge.borrow().has_newer_point && self.sites.routed() == Side::A && !self.sites.is_route_split();
        ensure!(
            !is_outdated || !action.command().is_some_and(is_route_retried),
            "harmful advice: a retry routes users to a clone that lacks the uploads of a newer recovery point"
        );
        let Some(Offer { command, order: OperatorCommand::Declare { site, .. } }) = action.command() else {
            return Ok(());
        };
        let (declared, newest) =
            (if site == "gz" { Side::A } else { Side::B }, self.judge.borrow().uploads.last_site());
        // The approval of a move to sh has accepted the loss of the last uploads at gz.
        let is_harmful = (declared, newest) == (Side::A, Side::B)
            && self.sites.serves(newest).await
            && !self.sites.serves(declared).await;
        ensure!(!is_harmful, "harmful advice: `{command}` gives up the newest uploads and the only Nexus that works");
        Ok(())
    }

    async fn type_in(&self, Offer { command, order }: &Offer, pair: &PairView, host: usize) {
        say(&format!("=== next: {command}"));
        self.note(command);
        let typed = parse_commands(command.trim_start_matches("understudy "), &[]);
        assert_eq!(typed, Ok(vec![(pair.name.as_str().into(), order.clone())]), "`{command}` is not its order");
        self.enter(command, pair, host).await;
    }

    /// Whether an operator who looks at the sites would take the command of a choice, and not its act.
    fn is_command_right(&self, act: &Act, offer: &Offer) -> bool {
        let has_volume = self.sites.world().a.kube.has("PersistentVolume");
        match act {
            Act::RepairService { .. } | Act::RepairMount { .. } | Act::PromoteImage { .. } => {
                !has_volume && !self.sites.is_switch || self.sites.is_ceph_hung()
            }
            Act::RecoverVolume => self.sites.has_empty_nexus(),
            // The command is either a failover from a new volume without the data, or the protection of one that has it.
            Act::CheckData => matches!(offer.order, OperatorCommand::Failover { .. }) == self.sites.has_empty_nexus(),
            Act::CheckNetwork => self.sites.lacks("power on"),
            // The daemon at gz has ended its move before the operator looks.
            Act::CheckOtherDaemon => true,
            _ => false,
        }
    }

    /// Returns whether it was possible.
    async fn do_by_hand(&self, act: &Act, pair: &PairView, host: usize) -> bool {
        let (sites, side) = (self.sites, |site: &Site| if *site == Site::Local { Side::B } else { Side::A });
        // With its journal, the daemon must itself undo what its runs have stopped, demoted or made.
        let has_lost_state = self.judge.borrow().has_lost_state;
        let has_acted = match act {
            Act::StopNexus { site } => sites.delete_nexus(side(site)),
            Act::SwitchRoute { to, targets } if targets.is_empty() => {
                sites.switch_route_by_hand(side(to));
                true
            }
            Act::SwitchRoute { to, targets } => {
                targets.iter().for_each(|position| sites.switch_target_by_hand(*position, side(to)));
                true
            }
            Act::PublishClone => {
                sites.publish();
                true
            }
            Act::RepairService { site } | Act::StartNexus { site } => has_lost_state && sites.repair(side(site)),
            Act::EnlargeVolume { site } => sites.expand_volume(side(site)),
            Act::RestartNexus { site } => sites.restart_nexus(side(site)),
            Act::RaiseMemory { site } => sites.limit_memory(side(site), "4Gi"),
            Act::RelaxProbe { site } => sites.set_liveness_probe(side(site), 30),
            Act::RepairMount { site } => sites.set_attached_elsewhere(side(site), false),
            Act::RepairBlobStore { site } => sites.set_store_unwritable(side(site), false),
            Act::ReleaseNode { site } => *site == Site::Remote && sites.set_node_lost(false).await,
            // The link is repaired before the operator comes.
            Act::RepairStorageLink => false,
            Act::RepairIngress { site } => sites.world().site(side(site)).nexus.set_ingress_down(false),
            Act::EndReadOnly { site } => {
                let is_not_ours = self.played.borrow().counts.contains_key("an administrator sets the read-only mode")
                    || self.played.borrow().counts.contains_key(BACKUP_MODE.0);
                (has_lost_state || is_not_ours) && sites.world().site(side(site)).nexus.end_read_only_mode()
            }
            Act::UpgradeNexus { site } => sites.upgrade_operator(side(site)),
            Act::OpenGate { gate: Gate::Witness } => sites.start_witness(),
            Act::RepairNode => sites.end_hang() || sites.set_node_lost(false).await,
            Act::PromoteImage { .. } => has_lost_state && sites.promote_at_gz().await,
            // The advice names `init --renew` for a user that is gone.
            Act::CheckData | Act::CorrectPassword if sites.lacks_daemon_user() && names_init(pair) => {
                sites.renew_account(sites.routed());
                self.enter("understudy reload", pair, host).await
            }
            Act::RenewAccount { site } => {
                sites.renew_account(side(site));
                self.enter("understudy reload", pair, host).await
            }
            Act::CorrectPassword => {
                sites.set_password(sites.routed());
                self.enter("understudy reload", pair, host).await
            }
            Act::ReplaceObject { kind, object, .. } | Act::DeleteObject { kind, object, .. } => {
                let is_it = |one: &Value| one["kind"] == **kind && one["metadata"]["name"] == **object;
                !sites.world().b.kube.delete_all(is_it).is_empty()
            }
            Act::FindActiveSite => {
                let site = if self.judge.borrow().uploads.last_site() == Side::A { "gz" } else { "sh" };
                self.enter(&format!("understudy declare PAIR {site} --yes"), pair, host).await
            }
            // `follow_next_at_gz` does that.
            Act::ReprotectOtherSite => false,
            // The failure of the cancelled run names the ingress of the site that it has tried to start.
            Act::RemoveObstacle
                if serde_json::json!(pair.protection).to_string().contains("its ingress controller") =>
            {
                sites.world().site(Side::A).nexus.set_ingress_down(false);
                true
            }
            // The fault that the last run has met has ended. Any other obstacle comes without a command, and stays a dead end.
            Act::FixDrill | Act::RemoveObstacle => true,
            // These need a person who finds a cause or a backup, so a history that asks for one is at a dead end.
            Act::RollBackImage
            | Act::RecoverVolume
            | Act::CheckData
            | Act::CheckOtherDaemon
            | Act::RepairData
            | Act::RestoreData
            | Act::CheckNetwork
            | Act::FixSelfCheck
            | Act::OpenGate { .. } => false,
        };
        if has_acted {
            self.count_by_hand(serde_json::json!(act)["name"].as_str().unwrap_or_default());
        }
        has_acted
    }

    /// Runs the commands that `status` shows in an alert or in the error of a step.
    fn follow_messages(&self, pair: &PairView) {
        self.delete_named_jobs(pair);
        let asks_for_password = |entry: &StepEntry| matches!(&entry.status, StepStatus::Stuck { message, .. } if message.contains("password"));
        if pair.run.iter().filter(|run| !run.has_ended()).flat_map(|run| &run.steps).any(asks_for_password) {
            self.sites.set_password(self.sites.routed());
            self.count_by_hand("set_password");
        }
        // A missing task is no risk for a failover, so only its alert has the remedy.
        if pair.alerts.iter().any(|alert| alert.problem() == Problem::GrowingCanaries) {
            self.sites.renew_account(self.sites.routed());
            self.count_by_hand("renew_account");
        }
    }

    /// Deletes each Job for which `status` shows that command.
    pub(super) fn delete_named_jobs(&self, pair: &PairView) {
        let shown = serde_json::json!(pair).to_string();
        if self.sites.delete_jobs(|job| shown.contains(&format!("delete job {}`", job.name))) {
            self.count_by_hand("delete_job");
        }
    }

    /// Its owner ends it once users are served. In an outage only the daemon or its advice may end it.
    async fn end_long_inspection(&self, pair: &PairView, host: usize) {
        let is_open = pair.run.as_ref().is_some_and(|run| run.kind == RunKind::Inspect && run.phase == Phase::Forward);
        if is_open && self.played.borrow().counts.contains_key(LONG_INSPECTION) && self.sites.is_served().await {
            self.enter("understudy abandon RUN --reason test", pair, host).await;
        }
    }

    fn count_by_hand(&self, name: &str) {
        let what = format!("by hand: {name}");
        say(&format!("=== {what}"));
        self.count(&what);
    }

    /// Types `next:` until users are served, and the pair is as well protected as this daemon can make it.
    pub(super) async fn follow_next(&self) -> anyhow::Result<PairView> {
        let (limit, mut last, mut settled) = (now() + SETTLED_WITHIN, None, 0);
        while now() < limit {
            sleep(10 * SECOND).await;
            self.follow_next_of_neighbour().await;
            let Some((pair, host)) = self.operator.status().await else { continue };
            let protection = &pair.protection;
            say(&format!("status: {}", serde_json::json!(protection)));
            let is_served = is_idle(&pair) && self.sites.is_served().await;
            self.follow_messages(&pair);
            self.end_long_inspection(&pair, host).await;
            let is_peer_asked = protection.action.act() == Some(&Act::ReprotectOtherSite);
            let is_peer_done =
                is_served && !self.sites.lacks("power on") && self.follow_next_at_gz(is_peer_asked).await?;
            let is_done = match protection.state {
                _ if self.sites.lacks_daemon_objects() => false,
                // The loss of a copy that stands still reaches its limit only later.
                ProtectionState::Protected => !self.sites.is_demoted(self.sites.routed()),
                ProtectionState::Down | ProtectionState::TwoWriters => false,
                _ if !self.sites.is_switch && self.sites.serves(self.sites.routed().other()).await => false,
                // A lost site cannot become the standby.
                _ => self.sites.lacks("power on") || is_peer_done && protection.reasons == [Concern::JudgedByPeer],
            };
            let lands_at = simulated().write_lands_at;
            let has_landed = now() > lands_at;
            settled = if is_served && is_done && has_landed { settled + 1 } else { 0 };
            if settled == 2 {
                return Ok(pair);
            }
            if !is_served || !is_done {
                self.check_advice(&protection.action).await?;
                self.do_next(&pair, host, last.as_ref()).await;
            }
            last = Some(pair);
        }
        let protection = last.context("dead end: no daemon answers")?.protection;
        let is_served = self.sites.is_served().await;
        Err(anyhow!("{}: {}", if is_served { "not protected" } else { "dead end" }, serde_json::json!(protection)))
    }
}

fn names_init(pair: &PairView) -> bool {
    serde_json::json!(pair.protection).to_string().contains("init --renew")
}
