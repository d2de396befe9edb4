//! The operator does what `next:` shows, until the pair is as well protected as it can be. Start reading at [`Play::follow_next`].

use std::time::Duration;

use anyhow::{Context as _, anyhow};
use tokio::time::sleep;
use understudy_core::{Concern, PairView, ProtectionState};
use understudy_fakes::side::Side;
use understudy_fakes::site::World;

use super::machine::{now, simulated};
use super::play::{Play, SECOND, is_idle, say};

/// How long the operator types `next:`.
const SETTLED_WITHIN: Duration = Duration::from_secs(900);

/// The commands in `next:` that only read.
const READING: [&str; 4] = ["status", "why", "report", "preflight"];

impl Play<'_> {
    /// Types `next:`. If that has changed nothing since `before`, follows the advice, and counts that.
    async fn do_next(&self, pair: &PairView, host: usize, before: Option<&PairView>) {
        let protection = &pair.protection;
        let changes = |line: &&str| line.split(' ').nth(1).is_some_and(|verb| !READING.contains(&verb));
        if let Some(next) = protection.next.as_deref().filter(changes) {
            say(&format!("=== next: {next}"));
            self.note(next);
            self.enter(next, pair, host).await;
            return;
        }
        let is_same = |before: &PairView| {
            let (was, is) = (&before.protection, protection);
            (was.state, &was.advice, &was.next) == (is.state, &is.advice, &is.next)
        };
        let abandoned = protection.reasons.iter().find(|one| matches!(one, Concern::RunAbandoned { .. }));
        let reason = abandoned.filter(|_| protection.state == ProtectionState::Down).or(protection.reasons.first());
        let Some(reason) = reason.filter(|_| before.is_some_and(is_same)) else { return };
        let quoted = protection.advice.iter().flat_map(|advice| advice.split('`'));
        let says = |words: &str| serde_json::json!((protection, &pair.alerts)).to_string().contains(words);
        let (sites, has_lost_state) = (self.sites, self.judge.borrow().has_lost_state);
        let has_acted = match (reason, quoted.filter(|line| line.starts_with("understudy ")).find(changes)) {
            (Concern::StandbyWritable, _) => sites.delete_nexus(sites.routed().other()),
            (Concern::RunAbandoned { .. } | Concern::OldSiteWritable, Some(line)) if says("so add `--accept-loss") => {
                self.enter(&format!("{line} --accept-loss unknown"), pair, host).await
            }
            // With its journal, the daemon must do that itself.
            (Concern::LossOverTarget { .. }, _) if has_lost_state && says("nothing is copied: promote it there") => {
                sites.promote_at_gz().await
            }
            (_, Some(line)) if says("the mirror overwrites its data") => match sites.is_demoted(Side::A) {
                true => sites.delete_nexus(Side::A),
                false => self.enter(line, pair, host).await,
            },
            (Concern::RunAbandoned { .. } | Concern::DrillFailed { .. } | Concern::OldSiteWritable, Some(line)) => {
                self.enter(line, pair, host).await
            }
            (Concern::Outage, Some(line)) if says("If `rbd info` shows") => {
                let World { ceph, plan, .. } = sites.world();
                ceph.inspect(Side::A, &plan.image(), |image| image.primary()) != Some(true)
                    && self.enter(line, pair, host).await
            }
            (Concern::Outage, Some(line))
                if line.contains(" --force ") && !sites.world().a.kube.has("PersistentVolume") =>
            {
                self.enter(&format!("{line} --accept-loss unknown"), pair, host).await
            }
            (Concern::Outage, _) if says("Stop Nexus at sh") => sites.delete_nexus(Side::B),
            (Concern::OldSiteWritable, _) if says("Point the route back to sh: the image") => {
                sites.world().balancer.switch_by_hand(Side::B.name());
                true
            }
            (Concern::Outage, _)
                if says("Point the route back to gz: sh has no Nexus") || says("works at gz: switch the route") =>
            {
                sites.world().balancer.switch_by_hand(Side::A.name());
                true
            }
            (Concern::Outage, _) if says("Point the route back to") => {
                sites.act("point the route back", None).await.is_ok_and(|has| has)
            }
            (Concern::ProbesNotUp | Concern::Outage, _) if says("`understudy reload`") => {
                self.enter("understudy reload", pair, host).await
            }
            (Concern::Outage, _) if says("isolates Nexus, publish it") && sites.world().b.kube.has("NetworkPolicy") => {
                sites.publish();
                true
            }
            // The daemon does not know what a forgotten run has stopped or made.
            (Concern::Outage, _) if has_lost_state && (says("Repair it there") || says("repair it there")) => {
                sites.repair(if protection.outage.iter().any(|one| one.site == "sh") { Side::B } else { Side::A })
            }
            (Concern::OnClone | Concern::NotReplicated, _) if has_lost_state && says("end its read-only mode") => {
                sites.repair(Side::B)
            }
            (Concern::NotReady { .. }, _) if has_lost_state && says("delete it and its NetworkPolicy") => {
                let is_left = |object: &serde_json::Value| {
                    object["kind"] == "PersistentVolumeClaim" || object["kind"] == "NetworkPolicy"
                };
                !sites.world().b.kube.delete_all(is_left).is_empty()
            }
            _ => false,
        };
        if has_acted {
            let what = format!("advice for {}", serde_json::json!(reason)["reason"].as_str().unwrap_or_default());
            say(&format!("=== {what}"));
            self.count(&what);
        }
    }

    /// Types `next:` until users are served, and the pair is as well protected as this daemon can make it.
    pub(super) async fn follow_next(&self) -> anyhow::Result<PairView> {
        let (limit, mut last, mut settled) = (now() + SETTLED_WITHIN, None, 0);
        while now() < limit {
            sleep(10 * SECOND).await;
            let Some((pair, host)) = self.operator.status().await else { continue };
            let protection = &pair.protection;
            say(&format!("status: {}", serde_json::json!(protection)));
            let is_served = is_idle(&pair) && self.sites.serves(self.sites.routed()).await;
            if is_served || pair.alerts.iter().any(|alert| alert.cause.contains("holds another one than `credentials`"))
            {
                // The runbook asks for that after a doubt about the login, and so does a step that it stops.
                self.sites.set_password(self.sites.routed());
            }
            // Only the daemon at the other site can go on from there.
            let is_peers_turn = |reason: &Concern| matches!(reason, Concern::NotReplicated | Concern::JudgedByPeer);
            let is_done = match protection.state {
                // The loss of a copy that stands still reaches its limit only later.
                ProtectionState::Protected => !self.sites.is_demoted(self.sites.routed()),
                ProtectionState::Down => false,
                ProtectionState::TwoWriters if !self.sites.serves(self.sites.routed().other()).await => {
                    protection.advice.iter().any(|advice| advice.contains("`understudy reprotect"))
                }
                _ if !self.sites.is_switch && self.sites.serves(self.sites.routed().other()).await => false,
                _ => self.sites.lacks("power on") || protection.reasons.iter().any(is_peers_turn),
            };
            let lands_at = simulated().write_lands_at;
            let has_landed = now() > lands_at;
            settled = if is_served && is_done && has_landed { settled + 1 } else { 0 };
            if settled == 2 {
                return Ok(pair);
            }
            if !is_served || !is_done {
                self.do_next(&pair, host, last.as_ref()).await;
            }
            last = Some(pair);
        }
        let protection = last.context("dead end: no daemon answers")?.protection;
        let is_served = self.sites.serves(self.sites.routed()).await;
        Err(anyhow!("{}: {}", if is_served { "not protected" } else { "dead end" }, serde_json::json!(protection)))
    }
}
