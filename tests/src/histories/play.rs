//! Plays one history: a Protected pair, its lines, and then an operator who types only `next:`. Start reading at [`play`].

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use anyhow::{Context as _, bail, ensure};
use serde::{Deserialize, Serialize};
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;
use understudy_agent::Watcher;
use understudy_agent::replay::replay;
use understudy_clients::clock::wall_ms;
use understudy_core::{Act, Next, OperatorCommand, PairView, Phase, ProtectionState, Record, RunKind, Step};
use understudy_fakes::side::Side;

use super::history::{
    ACCIDENTS, CURES, History, JOB_ENDS, JOB_HAS_RUN, JOB_STARTS, LOST_FOR_GOOD, MOVES, NEED_FILES, PARTIAL_FAULTS,
    PEER_MOVES, REMOVALS, SET_POLICY, START_PEER, TIME_PASSES, When, is_other_work, lasting_faults,
};
use super::judge::{CLOCK_ERROR, Judge, NOTICED_WITHIN, check_journal};
use super::machine::{CallFault, Host, drive, now, simulated};
use super::operator::Operator;
use super::sites::{NEIGHBOUR, Sites};

pub(super) const SECOND: Duration = Duration::from_secs(1);

/// How long a line waits for its moment.
const MOMENT_WITHIN: Duration = Duration::from_secs(90);

/// The operator comes so long after a partial fault. The daemon has noticed it by then, and the judge has read `status`.
const OPERATOR_COMES: Duration = Duration::from_secs(120);

/// For how many seconds users work at sh before Ceph, the node or the account at gz is repaired.
const REPAIRED_AFTER_S: u64 = 60;

/// After a jump of the clocks, the self-check recovers and a point arrives within this time.
const POINT_WITHIN: Duration = Duration::from_secs(60);

/// Longer than any history takes.
const ENDS_WITHIN: Duration = Duration::from_secs(7200);

#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Played {
    /// The broken rule, a colon, and the details.
    pub fault: Option<String>,
    /// How often each act has had an effect, and each kind of run has ended in each way.
    pub counts: BTreeMap<String, u64>,
    pub simulated_s: u64,
    /// The acts and the commands of `next:`, with their times on the wall clock.
    pub acts: Vec<(i64, String)>,
}

pub(super) struct Play<'a> {
    pub operator: Operator<'a>,
    pub sites: &'a Sites,
    pub judge: RefCell<Judge>,
    /// The records that the judge has not read yet.
    records: Arc<Mutex<Vec<Record>>>,
    /// The steps that have begun since the last line.
    begun: Arc<Mutex<Vec<Step>>>,
    /// The records since the pair was first Protected.
    journal: RefCell<Vec<serde_json::Value>>,
    /// No operator follows `next:` before this time.
    operator_comes_at: Cell<Duration>,
    pub(super) played: &'a RefCell<Played>,
}

/// Prints the acts and the journal. Once in each process.
pub fn play(history: &History, directory: &Path) -> Played {
    let (hosts, played) = (RefCell::default(), RefCell::default());
    let (ended, at) = drive(&hosts, async {
        let playing = async {
            let sites = &Sites::up(directory, history).await.context("not set up")?;
            let (operator, played) = (Operator { hosts: &hosts, sites }, &played);
            let (records, begun, judge, journal, operator_comes_at) = Default::default();
            let play = Play { operator, sites, judge, records, begun, journal, operator_comes_at, played };
            play.start_daemons(history)?;
            tokio::select! {
                biased;
                fault = play.watch() => fault,
                ended = play.lines(history) => ended,
            }
        };
        (playing.await, now())
    });
    Played { fault: ended.err().map(|error| format!("{error:#}")), simulated_s: at.as_secs(), ..played.take() }
}

impl Play<'_> {
    fn start_daemons(&self, history: &History) -> anyhow::Result<()> {
        for n in 0..1 + u32::from(history.has("replicas")) {
            let state = self.sites.testbed.directory.join(if n == 0 { "state" } else { "state-1" });
            let settings = state.with_extension("yaml");
            std::fs::write(&settings, serde_json::to_string_pretty(&self.sites.settings(history, &state)?)?)?;
            let (records, begun) = (self.records.clone(), self.begun.clone());
            let watcher = Watcher::new(move |record| {
                // The second pair is judged by the sites, and by its `status`.
                if record.pair().is_some_and(|pair| pair.as_str() == NEIGHBOUR) {
                    return;
                }
                if let Record::Intent { step, .. } = record {
                    simulated().has_promoted |= *step == Step::Promote;
                    begun.lock().expect("no panic while held").push(*step);
                }
                if !matches!(record, Record::Copied { .. } | Record::PolicyLoaded { .. }) {
                    say(&format!("  {n} {}", serde_json::json!(record)));
                }
                records.lock().expect("no panic while held").push(record.clone());
            });
            let (down_until, frozen_until, stop) = (now() + n * SECOND, Duration::ZERO, CancellationToken::new());
            let host = Host { settings, state, watcher, down_until, frozen_until, stop, ahead_s: 0, failure: None };
            self.operator.hosts.borrow_mut().push(host);
        }
        Ok(())
    }

    pub(super) fn count(&self, what: &str) {
        *self.played.borrow_mut().counts.entry(what.to_owned()).or_default() += 1;
    }

    pub(super) fn note(&self, act: &str) {
        self.played.borrow_mut().acts.push((wall_ms(), act.to_owned()));
    }

    /// Users and the judge. Returns only with a fault.
    async fn watch(&self) -> anyhow::Result<()> {
        let mut served_at_sh_s = 0;
        for second in 0..ENDS_WITHIN.as_secs() {
            sleep(SECOND).await;
            if second % 3 == 0 {
                self.sites.run_csi_addons();
            }
            let status = if second % 15 == 0 { self.operator.status().await } else { None };
            let serving = self.look(status.as_ref().map(|(pair, _)| pair)).await?;
            let (routed, mut judge) = (self.sites.routed(), self.judge.borrow_mut());
            served_at_sh_s = if routed == Side::B && serving[routed.index()] { served_at_sh_s + 1 } else { 0 };
            if served_at_sh_s >= REPAIRED_AFTER_S && (self.sites.end_hang() || self.sites.create_account()) {
                say("=== gz is repaired");
            }
            // Users were sent to gz by mistake while sh is active. Like late uploads, theirs count once a return has searched.
            let is_misrouted = routed == Side::A
                && self.played.borrow().counts.contains_key("point the route to the other site")
                && serving[Side::B.index()];
            if second % 7 == 0 && serving[routed.index()] && !self.sites.is_switch {
                judge.uploads.upload(routed, &self.sites.world().site(routed).nexus.volume(), is_misrouted);
            }
            // Clients with an old address.
            if second % 2 == 0 && routed == Side::B && serving[Side::A.index()] && !self.sites.is_switch {
                judge.uploads.upload(Side::A, &self.sites.world().a.nexus.volume(), true);
            }
        }
        bail!("hung: an act has not ended")
    }

    /// Has the judge look at the sites. Returns whether each takes uploads.
    async fn look(&self, status: Option<&PairView>) -> anyhow::Result<[bool; 2]> {
        self.read_records();
        let serving = [self.sites.serves(Side::A).await, self.sites.serves(Side::B).await];
        let neighbour_serves = match &self.sites.neighbour {
            Some(neighbour) => neighbour.nexus[Side::A.index()].takes_uploads().await,
            None => false,
        };
        let hosts = self.operator.hosts.borrow();
        if let Some(failure) = hosts.iter().find_map(|host| host.failure.as_ref()) {
            bail!("daemon ended: {failure}");
        }
        let is_watching = hosts.iter().all(|host| host.down_until.max(host.frozen_until) <= now());
        self.judge.borrow_mut().watch(self.sites, serving, neighbour_serves, status, is_watching)?;
        Ok(serving)
    }

    fn read_records(&self) {
        let mut judge = self.judge.borrow_mut();
        for record in self.records.lock().expect("no panic while held").drain(..) {
            if let (Record::RunEnded { ending, .. }, Some(run)) = (&record, &judge.run) {
                self.count(&format!(
                    "run {:?} {}",
                    run.kind,
                    serde_json::json!(ending)["ending"].as_str().unwrap_or_default()
                ));
            }
            self.journal.borrow_mut().push(serde_json::json!(record));
            judge.read(&record, self.sites, self.operator.hosts);
        }
    }

    async fn lines(&self, history: &History) -> anyhow::Result<()> {
        self.follow_next().await.context("not set up")?;
        let directory = &self.sites.testbed.directory;
        copy_state(&directory.join("state"), &directory.join("old-state"))?;
        self.read_records();
        self.journal.take();
        self.played.borrow_mut().acts.clear();
        for (when, act) in &history.lines {
            if *when == When::Protected && !self.settle(history, false).await? {
                return Ok(());
            }
            self.until(*when).await;
            self.begun.lock().expect("no panic while held").clear();
            self.act(act).await?;
            if (*when, *act) == (When::Protected, LOST_FOR_GOOD) {
                self.count("outage of a Protected pair");
                self.await_failover().await?;
            }
        }
        let is_lost = history.lines.last().is_some_and(|(_, act)| *act == LOST_FOR_GOOD)
            && self.sites.routed() == Side::A
            && self.sites.has_data_at_standby();
        self.settle(history, is_lost).await?;
        // Those that have replaced a rehearsal. A replay doubles the work of the core.
        if !history.expectations.is_empty() {
            let differences = replay(&directory.join("state"), None)?.differences;
            ensure!(differences.is_empty(), "broken journal: a replay decides otherwise: {differences:?}");
        }
        history.expectations.iter().try_for_each(|expectation| expectation.check(&self.journal.borrow()))
    }

    /// Ends the faults that end by themselves, lets the operator follow `next:`, and judges the result. Returns whether it is Protected.
    ///
    /// - `is_lost`: whether gz stays without power.
    async fn settle(&self, history: &History, is_lost: bool) -> anyhow::Result<bool> {
        simulated().call_fault = None;
        let ends: Vec<_> = self.sites.faults.borrow().iter().copied().collect();
        for end in ends.into_iter().filter(|end| !is_lost || *end != "power on") {
            self.act(end).await?;
        }
        sleep(self.operator_comes_at.get().saturating_sub(now())).await;
        self.judge.borrow_mut().may_neighbour_move = is_lost && self.sites.neighbour.is_some();
        let mut pair = self.follow_next().await?;
        self.await_moved_neighbour().await?;
        // A copy of a full volume serves for a moment.
        if self.sites.is_nearly_full() {
            sleep(OPERATOR_COMES).await;
            pair = self.follow_next().await?;
        }
        let is_served = self.sites.is_served().await && !self.sites.is_nearly_full();
        ensure!(is_served, "dead end: `next:` is done, and not every name serves: {:?}", pair.protection);
        let world = self.sites.world();
        if let Some(wrong) =
            self.judge.borrow().uploads.wrong(&world.site(self.sites.routed()).nexus.volume().content())
        {
            bail!("lost upload: {wrong}");
        }
        self.read_records();
        self.operator.hosts.borrow().iter().try_for_each(|host| check_journal(&host.state))?;
        let reports = self.judge.borrow_mut().check_figures(&self.operator.hosts.borrow()[0].state)?;
        (0..reports).for_each(|_| self.count("checked report"));
        self.judge.borrow().check_secret(self.sites)?;
        self.count(&format!("end {:?}", pair.protection.state));
        let is_protected = pair.protection.state == ProtectionState::Protected;
        if is_protected && !self.sites.is_switch {
            self.judge.borrow().check_protected(world, &pair)?;
            if history.has("older-points") {
                self.judge.borrow().retention.check(&pair)?;
            }
            self.await_protected_neighbour().await?;
        }
        Ok(is_protected)
    }

    /// Both sites work, so the second pair is Protected too, without a command. It shares the operator of Nexus, and its upgrades.
    async fn await_protected_neighbour(&self) -> anyhow::Result<()> {
        let (limit, mut longer) = (now() + 2 * NOTICED_WITHIN, Duration::ZERO);
        while self.sites.neighbour.is_some() {
            let protection = self.operator.status_of(1).await.map(|(pair, _)| pair.protection);
            if protection.as_ref().is_some_and(|protection| protection.state == ProtectionState::Protected) {
                break;
            }
            if let Some(Next::ByHand { act: Act::UpgradeNexus { .. }, .. }) = protection.as_ref().map(|one| &one.action)
            {
                self.sites.upgrade_operator(Side::B);
                self.sites.confirm_operator(Side::B, NEIGHBOUR);
                // The daemon repeats a failed preflight after this time.
                longer = 300 * SECOND;
            }
            ensure!(now() < limit + longer, "disturbed neighbour: it is not Protected: {protection:?}");
            sleep(10 * SECOND).await;
        }
        Ok(())
    }

    pub(super) async fn until(&self, when: When) {
        let limit = now() + MOMENT_WITHIN;
        let is_reached = |pair: &PairView| match when {
            When::Asked => pair.request.is_some(),
            _ => is_idle(pair),
        };
        match when {
            When::AfterSeconds(seconds) => sleep(Duration::from_secs(seconds)).await,
            When::Protected => {}
            When::InStep(step, ms) => {
                let (has_begun, began) = (|| self.begun.lock().expect("no panic while held").contains(&step), now());
                let may_come = || now() < began + 3 * SECOND || now() < limit && self.judge.borrow().run.is_some();
                while !has_begun() && may_come() {
                    sleep(Duration::from_millis(50)).await;
                }
                sleep(Duration::from_millis(ms)).await;
            }
            When::Asked | When::Idle => {
                while now() < limit {
                    sleep(4 * SECOND).await;
                    if self.operator.status().await.is_some_and(|(pair, _)| is_reached(&pair)) {
                        break;
                    }
                }
            }
        }
    }

    async fn act(&self, act: &'static str) -> anyhow::Result<()> {
        self.read_records();
        self.note(act);
        let sites = self.sites;
        let is_end = lasting_faults().any(|(_, end)| end == act);
        let has_effect = match act {
            _ if is_end && !sites.faults.borrow_mut().remove(act) => false,
            LOST_FOR_GOOD => return Box::pin(self.act("power off")).await,
            _ if act.starts_with("understudy ") => match self.operator.status().await {
                Some((pair, host)) => self.enter(act, &pair, host).await,
                None => false,
            },
            SET_POLICY => self.operator.set_policy().await,
            NEED_FILES if !self.played.borrow().counts.contains_key(SET_POLICY) => false,
            NEED_FILES => self.operator.expect_expired_files().await?,
            PEER_MOVES => self.switch_over_from_gz().await.map(|()| true)?,
            START_PEER => self.start_peer().map(|()| true)?,
            "users delete a file" | "clean up" => self.act_as_user(act).await,
            _ if let Some((_, hours)) = TIME_PASSES.iter().find(|(name, _)| *name == act) => self.skip(*hours).await,
            _ if self.act_on_daemon(act).await? => true,
            _ => {
                // The act may end a state that has lasted for less than a second.
                self.look(None).await?;
                let run = self.judge.borrow().run.as_ref().map(|run| run.kind);
                let is_partial = PARTIAL_FAULTS.contains(&act);
                if is_partial
                    || MOVES.contains(&act)
                    || ["delete Nexus and its claim", "delete the volume", "power off"].contains(&act)
                {
                    // The judge may look before the act has ended.
                    self.judge.borrow_mut().disturbed_at = now();
                }
                let has_effect = match act {
                    _ if is_partial => sites.break_part(act, run.is_none_or(RunKind::is_isolated)).await,
                    _ if is_other_work(act) => sites.do_other_work(act, run.is_none_or(RunKind::is_isolated)).await,
                    _ if CURES.contains(&act) => sites.cure(act),
                    _ => sites.act(act, run).await?,
                };
                if has_effect && (is_partial || REMOVALS.contains(&act) || act == "upgrade the operator") {
                    self.operator_comes_at.set(now() + OPERATOR_COMES);
                }
                if has_effect && act == "renew the Secret" {
                    self.judge.borrow_mut().renewed_secret(sites.routed());
                }
                let takes_points = ACCIDENTS.contains(&act)
                    || MOVES.contains(&act)
                    || act.starts_with("pool at")
                    || act.contains("empty Nexus");
                self.judge.borrow_mut().retention.may_lack_points |= has_effect && takes_points;
                if has_effect && (act == "new password" || act == REMOVALS[1] || act == REMOVALS[3]) {
                    self.judge.borrow_mut().changed_password();
                }
                if has_effect && act == "publish the clone by hand" {
                    self.judge.borrow_mut().published_by_hand();
                }
                // A Job is no excuse for an outage.
                if has_effect && ![JOB_HAS_RUN, JOB_STARTS, JOB_ENDS].contains(&act) {
                    let mut judge = self.judge.borrow_mut();
                    judge.disturbed_at = now();
                    judge.peace.note_act(act == "restart Nexus");
                }
                has_effect
            }
        };
        say(&format!("=== {act}{}", if has_effect { "" } else { " (no effect)" }));
        if has_effect {
            sites.faults.borrow_mut().extend(lasting_faults().filter(|(fault, _)| *fault == act).map(|(_, end)| end));
            self.count(act);
        }
        Ok(())
    }

    /// Lets hours pass at no cost: the wall clocks of all machines jump. Returns whether they have.
    async fn skip(&self, hours: u64) -> bool {
        // The timers do not jump, so no fault and no run could last that long.
        let is_at_rest = self.sites.faults.borrow().is_empty() && self.judge.borrow().run.is_none();
        if !is_at_rest || !self.sites.is_served().await {
            return false;
        }
        let at = now();
        simulated().jumps.push((at, Duration::from_secs(hours * 3600)));
        sleep(POINT_WITHIN).await;
        true
    }

    async fn act_as_user(&self, act: &str) -> bool {
        let side = self.sites.routed();
        if self.sites.is_switch || !self.sites.serves(side).await {
            return false;
        }
        let (volume, uploads) = (self.sites.world().site(side).nexus.volume(), &mut self.judge.borrow_mut().uploads);
        uploads.delete(side, &volume, if act == "clean up" { 20 } else { 1 });
        true
    }

    /// Returns whether `act` concerns the daemon. With replicas it hits the leader.
    async fn act_on_daemon(&self, act: &str) -> anyhow::Result<bool> {
        let concerns_one = act.ends_with("the daemon") || act.ends_with("state");
        let leader = if concerns_one { self.operator.status().await.map_or(0, |(_, host)| host) } else { 0 };
        let state = {
            let mut hosts = self.operator.hosts.borrow_mut();
            let error = i64::try_from(CLOCK_ERROR.as_secs())?;
            match act {
                "slow call" => simulated().call_fault = Some(CallFault::Slow),
                "slow write" => simulated().call_fault = Some(CallFault::SlowWrite),
                "lost call" => simulated().call_fault = Some(CallFault::Lost),
                "clock jumps ahead" => hosts.iter_mut().for_each(|host| host.ahead_s = error),
                "clock jumps back" => hosts.iter_mut().for_each(|host| host.ahead_s = -error),
                "clock is right" => hosts.iter_mut().for_each(|host| host.ahead_s = 0),
                "restart the daemon" => hosts[leader].stop.cancel(),
                "freeze the daemon" => hosts[leader].frozen_until = now() + 45 * SECOND,
                _ if concerns_one => hosts[leader].down_until = now() + 5 * SECOND,
                _ => return Ok(false),
            }
            hosts[leader].state.clone()
        };
        self.judge.borrow_mut().had_wrong_clock |= act.starts_with("clock");
        if act.ends_with("state") {
            self.judge.borrow_mut().lose_state();
            sleep(SECOND).await;
            if state.exists() {
                // A promote outlives the daemon, and may add a file while the folder is deleted.
                std::fs::rename(&state, state.with_extension(format!("lost-{}", now().as_millis())))?;
            }
            if act == "restore old state" && leader == 0 {
                copy_state(&state.with_file_name("old-state"), &state)?;
            }
        }
        Ok(true)
    }

    /// Returns whether the daemon has accepted it.
    pub(super) async fn enter(&self, line: &str, pair: &PairView, host: usize) -> bool {
        // The end of an earlier run must not use up the consent of this command.
        self.read_records();
        match self.operator.enter(line, pair, host).await {
            Ok(Some(command)) => {
                // "Done by hand" must be true.
                if let OperatorCommand::Skip { step: Step::Route(n), .. } = command {
                    self.sites.switch_target_by_hand(n.into(), self.sites.site_of_target(n.into()).other());
                }
                self.judge.borrow_mut().accepted(&command, pair, self.sites.routed());
            }
            Ok(None) => {}
            Err(refusal) => {
                say(&format!("    refused: {refusal:#}"));
                return false;
            }
        }
        true
    }
}

pub(super) fn say(text: &str) {
    println!("{:7.2} {text}", now().as_secs_f64());
}

pub(super) fn is_idle(pair: &PairView) -> bool {
    pair.run.as_ref().is_none_or(|run| matches!(run.phase, Phase::Ended { .. }))
}

/// As a backup would: without the socket.
fn copy_state(from: &Path, to: &Path) -> std::io::Result<()> {
    std::fs::create_dir(to)?;
    std::fs::set_permissions(to, from.metadata()?.permissions())?;
    for entry in std::fs::read_dir(from)? {
        let (path, kind) = entry.and_then(|entry| Ok((entry.path(), entry.file_type()?)))?;
        let copy = to.join(path.file_name().unwrap_or_default());
        if kind.is_dir() {
            copy_state(&path, &copy)?;
        } else if kind.is_file() {
            std::fs::copy(&path, &copy)?;
            std::fs::File::open(&copy)?.set_modified(path.metadata()?.modified()?)?;
        }
    }
    Ok(())
}
