//! Judges a history by what users and the fake sites have seen. Start reading at [`Judge::watch`].
//!
//! From the daemon it takes only what an operator has: its answers to commands, `status`, and the journal and files of its runs.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::{bail, ensure};
use understudy_core::{
    Ending, LossBound, OperatorCommand, PairView, PointComparison, ProtectionState, Record, RecoveryPoint, Run,
    RunKind, Step,
};
use understudy_tests::fake::effects::Kind;
use understudy_tests::fake::side::Side;
use understudy_tests::fake::site::World;

use crate::machine::{BEGINS_AT, Host, now};
use crate::sites::{RPO_MAX, Sites};
use crate::uploads::{Consent, Uploads};

/// Probes, readings and the checks of pools take up to this long to notice a change.
const NOTICED_WITHIN: Duration = Duration::from_secs(90);

/// The reading of a pool is as old, when a write follows it.
const POOL_READ_EVERY: Duration = Duration::from_secs(15);

/// How far a wrong clock is off.
pub const CLOCK_ERROR: Duration = Duration::from_secs(120);

#[derive(Default)]
pub struct Judge {
    pub uploads: Uploads,
    /// When something was last done to the sites, or a run that may stop Nexus has ended.
    pub disturbed_at: Duration,
    /// Whether a daemon's clock was wrong at some time.
    pub had_wrong_clock: bool,
    /// Whether a daemon has lost its exports. It then has only the files of `init`, and cannot know of an upgrade.
    pub has_lost_state: bool,
    /// Whether an operator has declared the active site. That deletes nothing, and the image of a clone is kept.
    has_declared: bool,
    /// The open run, as it began.
    pub run: Option<Run>,
    run_began_at: Duration,
    /// Whether that run has said that uploads were not searched.
    has_not_searched: bool,
    /// Since when gz may have writes that sh lacks.
    diverged_at: Option<Duration>,
    was_served: bool,
    /// Since when each of these has been true.
    since: BTreeMap<&'static str, Duration>,
    /// How many effects were judged.
    effects: usize,
}

impl Judge {
    /// Takes note of the consent in a command that the daemon has accepted. `pair` is what the operator had read.
    pub fn accepted(&mut self, command: &OperatorCommand, pair: &PairView) {
        self.has_declared |= matches!(command, OperatorCommand::Declare { .. });
        let before = |loss: Duration| now().saturating_sub(loss + Duration::from_secs(2));
        let (is_failover, from, until) = match command {
            OperatorCommand::Approve { .. } => match pair.request.as_ref().map(|request| request.bound) {
                Some(LossBound::AtMost(ms)) => (true, before(Duration::from_millis(ms)), None),
                _ => (true, Duration::ZERO, None),
            },
            OperatorCommand::Failover { accept_loss_ms, .. } => {
                (true, before(accept_loss_ms.map_or(RPO_MAX, |ms| Duration::from_millis(ms.min(1 << 40)))), None)
            }
            OperatorCommand::Restore { point, .. } => {
                self.uploads.take_back();
                (false, self.time_of(*point), None)
            }
            OperatorCommand::Return { copy_uploads: true, .. } => return self.uploads.take_back(),
            // Each gives up a guard, and says so.
            OperatorCommand::Declare { .. } | OperatorCommand::Skip { .. } | OperatorCommand::TrustCopy { .. } => {
                self.uploads.take_back();
                (false, Duration::ZERO, Some(now()))
            }
            _ => return,
        };
        self.uploads.consents.push(Consent { is_failover, from, until });
    }

    /// The earliest time at which it may have been taken.
    fn time_of(&self, point: RecoveryPoint) -> Duration {
        let error = if self.had_wrong_clock { CLOCK_ERROR } else { Duration::ZERO };
        Duration::from_millis(point.taken_ms.unsigned_abs()).saturating_sub(BEGINS_AT + error)
    }

    /// Follows the runs.
    pub fn read(&mut self, record: &Record, sites: &Sites, hosts: &RefCell<Vec<Host>>) {
        match record {
            Record::RunStarted { run, .. } => {
                (self.run, self.run_began_at, self.has_not_searched) = (Some((**run).clone()), now(), false)
            }
            Record::Noted { step: Step::Carry | Step::Preserve, value, .. } => {
                self.has_not_searched |=
                    ["not searched", "only in the kept snapshot"].iter().any(|words| value.contains(words));
            }
            Record::RunEnded { run, ending, .. } => {
                if let Some(run) = self.run.take_if(|open| open.id == *run) {
                    self.ended(&run, *ending == Ending::Succeeded, sites, hosts);
                }
            }
            _ => {}
        }
    }

    fn ended(&mut self, run: &Run, has_succeeded: bool, sites: &Sites, hosts: &RefCell<Vec<Host>>) {
        if run.kind.is_isolated() {
            return;
        }
        self.disturbed_at = now();
        let has_moved = sites.routed() == Side::B;
        self.uploads.consents.retain(|consent| consent.until.is_some() || !consent.is_failover || has_moved);
        for consent in self.uploads.consents.iter_mut().filter(|consent| consent.until.is_none()) {
            consent.until = Some(now());
            self.diverged_at = self.diverged_at.or(consent.is_failover.then_some(consent.from));
        }
        if has_moved {
            self.diverged_at.get_or_insert(now());
        }
        if !has_succeeded {
            return;
        }
        if let Some(point) = run.named_point().filter(|_| run.kind.is_takeover()) {
            self.uploads.give_up(self.time_of(point), &sites.world().b.nexus.volume().content());
        }
        if let Some(from) = self.diverged_at.take_if(|_| !has_moved).filter(|_| run.kind == RunKind::Return) {
            let list = |host: &Host| {
                std::fs::read_to_string(host.state.join(format!("runs/{}/only-at-the-old-site.txt", run.id)))
            };
            let listed: String = hosts.borrow().iter().flat_map(list).collect();
            self.uploads.carry(from..self.run_began_at, |path| self.has_not_searched || listed.contains(path));
        }
    }

    /// For how long `is_true` has held.
    fn held(&mut self, what: &'static str, is_true: bool) -> Duration {
        if !is_true {
            self.since.remove(what);
        }
        if is_true { now() - *self.since.entry(what).or_insert_with(now) } else { Duration::ZERO }
    }

    /// Is called every second.
    ///
    /// - `serving`: whether each site takes uploads.
    /// - `status`: sometimes, what the daemon shows.
    /// - `is_watching`: whether every daemon runs.
    pub fn watch(
        &mut self,
        sites: &Sites,
        serving: [bool; 2],
        status: Option<&PairView>,
        is_watching: bool,
    ) -> anyhow::Result<()> {
        self.judge_effects(sites.world())?;
        let is_served = serving[sites.routed().index()];
        if !sites.faults.borrow().is_empty() || self.run.as_ref().is_some_and(|run| !run.kind.is_isolated()) {
            self.disturbed_at = now();
        }
        let has_stopped = std::mem::replace(&mut self.was_served, is_served) && !is_served;
        ensure!(
            !has_stopped || now() - self.disturbed_at < NOTICED_WITHIN,
            "stopped: production was stopped without a command"
        );
        let is_linked = !sites.lacks("link on");
        let two_writers = self.held("two writers", is_watching && serving == [true; 2]);
        let two_in_view = self.held("two writers in view", is_watching && is_linked && serving == [true; 2]);
        let down = self.held("down", is_watching && !is_served);
        let up = self.held("up", is_watching && is_served && sites.faults.borrow().is_empty());
        let Some(pair) = status else { return Ok(()) };
        let state = pair.protection.state;
        ensure!(two_writers < NOTICED_WITHIN || !pair.alerts.is_empty(), "two writers: no alert is open");
        ensure!(
            two_in_view < NOTICED_WITHIN || state == ProtectionState::TwoWriters,
            "two writers: the pair is {state:?}"
        );
        ensure!(
            down < NOTICED_WITHIN || state < ProtectionState::AtRisk,
            "false status: {state:?}, and users are not served"
        );
        ensure!(up < 2 * NOTICED_WITHIN || state != ProtectionState::Down, "false status: Down, and users are served");
        Ok(())
    }

    fn judge_effects(&mut self, world: &World) -> anyhow::Result<()> {
        let is_full = Side::BOTH.map(|side| world.ceph.change(side, |cluster| cluster.free_bytes == 0));
        let full_for = [self.held("gz is full", is_full[0]), self.held("sh is full", is_full[1])];
        for effect in world.ledger.since(self.effects) {
            self.effects += 1;
            let side = if effect.place == Side::A.name() { Side::A } else { Side::B };
            match effect.kind {
                Kind::Objection if self.has_lost_state && effect.detail.starts_with("Nexus 3.") && side == Side::B => {}
                // The load balancer objects to every switch back, which a return must make.
                Kind::Objection if effect.place != "lb" => bail!("forbidden: {} at {}", effect.detail, effect.place),
                Kind::Flatten | Kind::Write if full_for[side.index()] > POOL_READ_EVERY => {
                    bail!("full pool: {:?} of {} at {side}", effect.kind, effect.target)
                }
                _ => {}
            }
        }
        Ok(())
    }

    /// What is wrong with a pair that is called Protected, some time after its last run.
    pub fn check_protected(&self, world: &World, pair: &PairView) -> anyhow::Result<()> {
        let image = world.plan.image();
        for point in pair.history.iter().flat_map(|history| &history.points) {
            let name = point.point.to_string();
            let is_damaged = world.ceph.inspect(Side::B, &image, |copy| {
                copy.snaps.iter().find(|snap| snap.name == name).map(|snap| copy.lacks_data.contains(&snap.id))
            });
            ensure!(
                is_damaged.flatten() != Some(true) || point.compared != PointComparison::Equal,
                "false status: {name} is called equal, and differs"
            );
        }
        if self.has_declared {
            return Ok(());
        }
        let kinds = ["Pod", "Nexus", "StatefulSet", "NetworkPolicy", "PersistentVolumeClaim", "PersistentVolume"];
        // A site whose image was demoted keeps its claim.
        let kinds = &kinds[..if world.ledger.of(Kind::Demote).is_empty() { 6 } else { 4 }];
        let left: Vec<_> = kinds.iter().filter(|kind| world.b.kube.has(kind)).collect();
        ensure!(left.is_empty(), "left over: {left:?} at sh");
        let left: Vec<_> = world.ceph.image_names(Side::B).into_iter().filter(|name| *name != image).collect();
        ensure!(left.is_empty(), "left over: {left:?} in the pool at sh");
        Ok(())
    }
}
