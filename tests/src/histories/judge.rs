//! Judges a history by what users and the fake sites have seen. Start reading at [`Judge::watch`].
//!
//! From the daemon it takes only what an operator has: its answers to commands, `status`, and the journal and files of its runs.

mod advice;
mod alerts;
mod asked;
mod loss;
mod neighbour;
mod other_work;
mod peace;
mod report;
mod retention;
mod secret;

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::mem::take;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context as _, anyhow, bail, ensure};
use serde_json::Value;
use understudy_agent::journal::{self, Entry};
use understudy_checker::{Checker, JournalEntry};
use understudy_core::{
    Authority, Concern, Doubt, Ending, LossBound, OperatorCommand, PairView, PointComparison, ProtectionState, Record,
    RecoveryPoint, Role, Run, RunId, RunKind, Step, StepResult,
};
use understudy_fakes::ceph::model::Image;
use understudy_fakes::effects::Kind;
use understudy_fakes::side::Side;
use understudy_fakes::site::World;

use self::alerts::Truth;
use super::history::STORAGE_LINK;
use super::machine::{Host, now, simulated, time_at};
use super::sites::{MOVED_IMAGE, NEIGHBOUR, RPO_MAX, Sites, is_of_job};
use super::uploads::{Consent, Uploads};

/// Probes, readings and the checks of pools take up to this long to notice a change.
pub const NOTICED_WITHIN: Duration = Duration::from_secs(90);

/// The reading of a pool is as old, when a write follows it.
const POOL_READ_EVERY: Duration = Duration::from_secs(15);

/// The period and the timeout of a probe, and the pace of the judge.
const FIRST_PROBE_FAILS: Duration = Duration::from_secs(12);

/// What ends the faults that cannot stop production.
const HARMLESS: [&str; 5] = ["clock is right", "mirror catches up", "route works", "pools are freed", STORAGE_LINK.1];

/// How far a wrong clock is off.
pub const CLOCK_ERROR: Duration = Duration::from_secs(120);

#[derive(Default)]
pub struct Judge {
    pub uploads: Uploads,
    pub retention: retention::Retention,
    pub peace: peace::Peace,
    old_site: loss::OldSite,
    failovers: report::Failovers,
    renewal: Option<secret::Renewal>,
    /// When something was last done to the sites, or a run that may stop Nexus has ended.
    pub disturbed_at: Duration,
    /// Whether a daemon's clock was wrong at some time.
    pub had_wrong_clock: bool,
    /// Whether a daemon has lost its journal, its exports and the passwords that it has known.
    pub has_lost_state: bool,
    /// Whether the second pair may fail over, because gz is lost for good.
    pub may_neighbour_move: bool,
    /// Whether an operator has declared the active site, or has set an image aside. Both keep an image.
    has_kept_image: bool,
    /// Such a run leaves its claim and volume at sh, which the next one uses.
    has_cancelled_promotion: bool,
    /// What the returns since the last successful one have listed as not copied.
    listed: String,
    /// Whether a takeover since then has used an older point than the newest. A return then only lists uploads.
    has_used_older_point: bool,
    /// The open run, as it began.
    pub run: Option<Run>,
    run_began_at: Duration,
    /// Whether a move has begun that no run or `declare` has settled. Its alert covers the mirror.
    is_unsettled: bool,
    /// Whether a return since the last successful one has said that uploads were not searched, and had a reason.
    has_not_searched: bool,
    /// Whether an operator has accepted that in the open run.
    has_accepted_no_search: bool,
    /// When the first of them began that got beyond its search. What gz takes later stays in the kept snapshot, as each return says.
    searched_at: Option<Duration>,
    /// Whether the open run has begun to overwrite the image.
    has_overwritten: bool,
    stop: advice::Stop,
    asked: asked::Asked,
    /// Whether it has made gz the active site.
    has_switched: bool,
    /// How often the password was changed.
    new_passwords: u32,
    password_at: Duration,
    /// Whether a fault began before the daemon could try a new one at gz.
    has_unseen_password: bool,
    /// When the daemon first lost its link to gz. Users may still have been served there.
    cut_off_at: Option<Duration>,
    /// When the daemon was last without its link to gz.
    cut_off_until: Duration,
    /// Since when gz may have writes that sh lacks.
    diverged_at: Option<Duration>,
    /// Since when the last approved failover may lose writes.
    approved_from: Option<Duration>,
    /// Whether users have worked at gz since then, for long enough that the standby has a recovery point of it.
    pub has_newer_point: bool,
    was_served: bool,
    /// When users ceased to be served, for the first time and for the last.
    down_at: Option<[Duration; 2]>,
    /// For how long no probe could see the last of those outages.
    hidden_for: Duration,
    /// When users were last served again.
    served_at: Duration,
    /// When a daemon was last not running.
    unwatched_at: Duration,
    /// When the last run began and the time to recover in its report, until that is checked.
    reported: Option<[Duration; 2]>,
    /// Since when each of these has been true.
    since: BTreeMap<&'static str, Duration>,
    /// The recovery point that was last cloned, or taken by a hand-over.
    point: Option<RecoveryPoint>,
    /// The first rule that a record has broken.
    broken: Option<anyhow::Error>,
    /// How many effects were judged.
    effects: usize,
}

impl Judge {
    /// Takes note of the consent in a command that the daemon has accepted. `pair` is what the operator had read.
    pub fn accepted(&mut self, command: &OperatorCommand, pair: &PairView, routed: Side) {
        self.has_kept_image |=
            matches!(command, OperatorCommand::Declare { .. } | OperatorCommand::Reprotect { set_aside: Some(_), .. });
        let before = |loss| self.before(loss);
        let (is_failover, from, until) = match command {
            OperatorCommand::Approve { .. } => match pair.request.as_ref().map(|request| request.bound) {
                Some(LossBound::AtMost(ms)) => (true, before(Duration::from_millis(ms)), None),
                _ => (true, Duration::ZERO, None),
            },
            // The offered consent has a wide margin, so the loss that was shown beside it counts.
            OperatorCommand::Failover { accept_loss_ms, .. } => match (accept_loss_ms, pair.bound) {
                (None, _) => (true, before(RPO_MAX), None),
                (Some(_), LossBound::AtMost(ms)) => (true, before(Duration::from_millis(ms)), None),
                (Some(_), LossBound::Infinite) => (true, Duration::ZERO, None),
            },
            OperatorCommand::Restore { point, .. } => {
                self.uploads.take_back();
                (false, self.time_of(*point), None)
            }
            OperatorCommand::Return { copy_uploads: true, .. } => return self.uploads.take_back(),
            // It gives up what only the other site has, and says so.
            // Users were never routed to sh, and the approval of the abandoned move has named the loss.
            OperatorCommand::Declare { site, .. } if site == "sh" && routed == Side::A => {
                if self.has_newer_point {
                    return;
                }
                self.uploads.take_back();
                return self.uploads.give_up_site(Side::A, self.approved_from.unwrap_or_else(now));
            }
            OperatorCommand::Declare { .. } => {
                self.uploads.take_back();
                return self.uploads.give_up_site(routed.other(), self.diverged_at.unwrap_or_default());
            }
            // Its advice says that the uploads on a promoted image are not copied.
            OperatorCommand::Reprotect { set_aside: Some(image), .. }
                if pair.mirror.iter().flat_map(|facts| &facts.images).any(|one| one.image == *image && one.primary) =>
            {
                return self.uploads.give_up_site(Side::B, self.diverged_at.unwrap_or_default());
            }
            // It gives up the search for late uploads, and nothing else.
            OperatorCommand::Skip { step: Step::Carry, .. } => return self.has_not_searched = true,
            OperatorCommand::Retry { accept_doubts, .. } => {
                return self.has_accepted_no_search |= accept_doubts.iter().any(|name| name == Doubt::LATE_UPLOADS);
            }
            _ => return,
        };
        self.consent(Consent { is_failover, from, until });
    }

    /// When a loss of this length begins.
    fn before(&self, loss: Duration) -> Duration {
        self.old_site.end_of_loss().saturating_sub(loss + Duration::from_secs(2))
    }

    fn consent(&mut self, consent @ Consent { is_failover, from, .. }: Consent) {
        // A point from before a return may have what an earlier failover had left behind.
        if is_failover && from < self.uploads.home_at {
            self.uploads.take_back();
        }
        self.has_newer_point &= !is_failover;
        self.approved_from = is_failover.then_some(from).or(self.approved_from);
        self.uploads.consents.push(consent);
    }

    /// The daemon at gz is moving the service, so an interruption is planned.
    pub fn moved_by_peer(&mut self) {
        (self.disturbed_at, self.diverged_at) = (now(), None);
    }

    pub fn changed_password(&mut self) {
        (self.new_passwords, self.password_at) = (self.new_passwords + 1, now());
    }

    /// An operator has sent users to the prepared Nexus, and so has accepted the loss of a failover.
    pub fn published_by_hand(&mut self) {
        let from = self.down_at.map_or(Duration::ZERO, |[_, last]| last.saturating_sub(RPO_MAX));
        self.uploads.consents.push(Consent { is_failover: true, from, until: Some(now()) });
        self.diverged_at.get_or_insert(from);
    }

    /// Compares the time to recover in the last report with the time for which users were not served.
    fn check_report(&mut self) -> anyhow::Result<()> {
        let (Some([began_at, reported]), Some([first, last])) = (self.reported.take(), self.down_at) else {
            return Ok(());
        };
        // A cut link looks like an outage, unless it was repaired long before the run and users were served all the time.
        let cut_off_at =
            self.cut_off_at.filter(|_| first < began_at || began_at < self.cut_off_until + 2 * NOTICED_WITHIN);
        let (seen, at_most) = (self.served_at - last, now() - first.min(cut_off_at.unwrap_or(first)).min(began_at));
        // A daemon measures only an outage that it has seen begin, by its own clock, and its journal has that beginning.
        let is_watched = self.unwatched_at + NOTICED_WITHIN / 3 < last && !self.had_wrong_clock && !self.has_lost_state;
        let is_answer = last < began_at && self.served_at > began_at;
        let is_too_short = is_answer && seen > reported + self.hidden_for + FIRST_PROBE_FAILS;
        let is_too_long = reported > at_most + NOTICED_WITHIN;
        ensure!(
            !is_watched || !is_too_short && !is_too_long,
            "false report: it has a time to recover of {reported:?}, and users waited for {seen:?}"
        );
        Ok(())
    }

    /// The earliest time at which it may have been taken.
    fn time_of(&self, point: RecoveryPoint) -> Duration {
        let error = if self.had_wrong_clock { CLOCK_ERROR } else { Duration::ZERO };
        time_at(Duration::from_millis(point.taken_ms.unsigned_abs()).saturating_sub(error))
    }

    /// A takeover releases the point that was named, and a return keeps its clone until sh has a point with all of its data (X8).
    fn check_points(&mut self, record: &Record, sites: &Sites) -> anyhow::Result<()> {
        match record {
            Record::Noted { step: Step::Clone | Step::HandOver, key, value, .. } if key == "point" => {
                self.point = RecoveryPoint::named(value);
            }
            Record::Intent { step: Step::Release, .. }
                if let Some(named) = self.run.as_ref().and_then(Run::named_point) =>
            {
                ensure!(self.point == Some(named), "wrong point: {named} was named, and {:?} is released", self.point);
            }
            Record::Outcome { step: Step::Replicate, result: StepResult::Done { .. }, .. } => {
                let has_it =
                    |copy: &Image| copy.snaps.iter().any(|snap| RecoveryPoint::named(&snap.name) >= self.point);
                let found = sites.world().ceph.inspect(Side::B, &sites.image(), has_it);
                ensure!(found != Some(false), "wrong point: sh has none from after the hand-over");
            }
            _ => {}
        }
        Ok(())
    }

    pub fn lose_state(&mut self) {
        (self.has_lost_state, self.stop) = (true, advice::Stop::default());
        (self.is_unsettled, self.asked) = (false, asked::Asked::default());
        self.failovers.forget();
    }

    /// Follows the runs.
    pub fn read(&mut self, record: &Record, sites: &Sites, hosts: &RefCell<Vec<Host>>) {
        let checked = self.check_points(record, sites);
        let checked = checked.and_then(|()| self.peace.check_record(record));
        let checked = checked.and_then(|()| self.stop.check(record, self.run.as_ref()));
        let checked = checked.and_then(|()| self.asked.check(record, self.run.as_ref()));
        if let Err(fault) = checked.and_then(|()| other_work::check_stop(record, self.run.as_ref(), sites)) {
            self.broken.get_or_insert(fault);
        }
        self.follow_failovers(record, sites);
        match record {
            Record::RunStarted { run, .. } => {
                (self.run, self.run_began_at, self.has_switched) = (Some((**run).clone()), now(), false);
                // The settings of `auto` accept a loss of `rpo_max`.
                if matches!(run.authority, Authority::Automatic { .. }) {
                    self.consent(Consent { is_failover: true, from: self.before(RPO_MAX), until: None });
                }
            }
            Record::RoleChanged { role, .. } => {
                self.is_unsettled = matches!(role, Role::Moving { .. });
                self.has_switched |= *role == Role::AtRemote;
            }
            Record::PointArrived { point, .. } => drop(self.retention.arrived.insert(*point)),
            Record::Intent { step: Step::Release, .. } => {
                self.has_used_older_point |= self.point.as_ref() < self.retention.arrived.last()
                    && self.run.as_ref().is_some_and(|run| run.named_point().is_some());
            }
            Record::Intent { step: Step::Preserve, run, .. } => {
                // The state directory may be lost before the run ends.
                self.read_lists(run, hosts);
                self.searched_at = self.searched_at.or(Some(self.run_began_at));
            }
            Record::Intent { step: Step::Overwrite, .. } => self.has_overwritten = true,
            Record::Noted { step: Step::Carry, value, .. } => {
                // No daemon can search a mixture, a Nexus that a fault keeps down, or one whose user or password it lacks. It keeps
                // the two passwords before the current one, if it has seen them work.
                let may_lack_password =
                    self.has_lost_state || self.new_passwords > 2 - u32::from(self.has_unseen_password);
                let has_reason = value.contains("does not answer") && !sites.faults.borrow().is_empty()
                    || value.contains("each known password") && may_lack_password
                    || value.contains("neither copied nor listed") && sites.lacks_daemon_user_at(Side::A);
                let world = sites.world();
                let is_mixture = world.ceph.inspect(Side::A, &world.plan.image(), is_marked) == Some(true);
                self.has_not_searched |= has_reason && self.has_accepted_no_search
                    || is_mixture && value.contains("has partly overwritten the image");
            }
            // Without the password of the clone's Nexus, a return cannot prove that it is still read-only (X8).
            Record::Noted { step: Step::Discard, value, .. } => {
                self.has_kept_image |=
                    self.password_at > self.run_began_at && value.contains("is kept: nothing proves");
            }
            Record::RunEnded { run, ending, .. } => {
                if let Some(run) = self.run.take_if(|open| open.id == *run) {
                    self.ended(&run, *ending == Ending::Succeeded, sites, hosts);
                }
            }
            _ => {}
        }
    }

    /// Takes the files that `run` has listed as not copied.
    fn read_lists(&mut self, run: &RunId, hosts: &RefCell<Vec<Host>>) {
        let list =
            |host: &Host| std::fs::read_to_string(host.state.join(format!("runs/{run}/only-at-the-old-site.txt")));
        self.listed.extend(hosts.borrow().iter().flat_map(list));
    }

    fn ended(&mut self, run: &Run, has_succeeded: bool, sites: &Sites, hosts: &RefCell<Vec<Host>>) {
        if run.kind.is_isolated() {
            return;
        }
        self.disturbed_at = now();
        self.has_accepted_no_search = false;
        self.has_newer_point &= !has_succeeded;
        let has_moved = sites.routed() == Side::B;
        let has_overwritten = take(&mut self.has_overwritten);
        let was_used = |consent: &Consent| if consent.is_failover { has_moved } else { has_overwritten };
        self.uploads.consents.retain(|consent| consent.until.is_some() || was_used(consent));
        for consent in self.uploads.consents.iter_mut().filter(|consent| consent.until.is_none()) {
            consent.until = Some(now());
            self.diverged_at = self.diverged_at.or(consent.is_failover.then_some(consent.from));
        }
        if has_moved {
            self.diverged_at.get_or_insert(now());
        }
        self.read_lists(&run.id, hosts);
        // An outage ends a return that has switched the route, and an alert says that its clone is kept.
        let is_home = run.kind == RunKind::Return && self.has_switched && !has_moved;
        self.has_kept_image |= is_home && !has_succeeded;
        if !has_succeeded && !is_home {
            self.has_cancelled_promotion |= !run.kind.is_takeover() && run.kind.takes_over();
            return;
        }
        // The wait for a planned move is in its own report, also if an outage follows at once.
        if let Some([_, last]) = self.down_at.as_mut().filter(|_| run.kind.plan().planned && !self.was_served) {
            *last = now();
        }
        let read = |host: &Host| std::fs::read(host.state.join(format!("runs/{}/report.json", run.id))).ok();
        let report = hosts.borrow().iter().find_map(read).and_then(|json| serde_json::from_slice::<Value>(&json).ok());
        let recovery_ms = report.and_then(|report| report["targets"]["recovery_ms"].as_u64());
        self.reported = recovery_ms.map(|ms| [self.run_began_at, Duration::from_millis(ms)]);
        if let Some(point) = run.named_point().filter(|_| run.kind.is_takeover()) {
            self.uploads.give_up(self.time_of(point), &sites.world().b.nexus.volume().content());
        }
        if run.kind.takes_over() && has_moved && !sites.is_switch {
            self.broken = self.broken.take().or(self.check_moved_data(sites).err());
        }
        if let Some(from) = self.diverged_at.take_if(|_| !has_moved) {
            let (listed, is_excused) = (take(&mut self.listed), take(&mut self.has_not_searched));
            let (only_lists, conflicts) = (take(&mut self.has_used_older_point), self.uploads.conflicts());
            let may_be_listed = |path: &str| only_lists || conflicts.iter().any(|conflict| conflict == path);
            if let Some(until) = self.searched_at.take().filter(|_| run.kind == RunKind::Return) {
                self.uploads.carry(from..until, |path| is_excused || listed.contains(path) && may_be_listed(path));
            }
            self.uploads.are_home();
        }
    }

    /// For how long `is_true` has held.
    fn held(&mut self, what: &'static str, is_true: bool) -> Duration {
        if !is_true {
            self.since.remove(what);
        }
        if is_true { now() - *self.since.entry(what).or_insert_with(now) } else { Duration::ZERO }
    }

    /// Is called every second, and before each act at a site.
    ///
    /// - `serving`: whether each site has the users' data, and takes uploads.
    /// - `neighbour_serves`: the same for the second pair at gz.
    /// - `status`: sometimes, what the daemon shows.
    /// - `is_watching`: whether every daemon runs.
    pub fn watch(
        &mut self,
        sites: &Sites,
        serving: [bool; 2],
        neighbour_serves: bool,
        status: Option<&PairView>,
        is_watching: bool,
    ) -> anyhow::Result<()> {
        self.broken.take().map_or(Ok(()), Err)?;
        self.judge_effects(sites.world())?;
        self.check_neighbour(sites, neighbour_serves)?;
        other_work::check_jobs(sites)?;
        self.watch_failover(sites, serving, is_watching);
        self.old_site.watch(sites, serving[Side::A.index()]);
        let is_served = serving[sites.routed().index()] && !sites.is_route_split();
        let unfit = sites.world().ceph.unfit_to_serve(Side::B).filter(|_| serving[Side::B.index()]);
        ensure!(unfit.is_none(), "forbidden: {}, and serves users", unfit.unwrap_or_default());
        let is_at_rest = is_served && sites.routed() == Side::A && self.run.is_none();
        self.watch_exports(is_watching && is_at_rest && sites.faults.borrow().is_empty());
        if sites.faults.borrow().iter().any(|end| !HARMLESS.contains(end))
            || self.run.as_ref().is_some_and(|run| !run.kind.is_isolated())
        {
            self.disturbed_at = now();
        }
        let was_served = std::mem::replace(&mut self.was_served, is_served);
        let has_stopped = was_served && !is_served;
        if has_stopped {
            self.down_at = Some([self.down_at.map_or(now(), |[first, _]| first), now()]);
            self.hidden_for = sites.disk_fault_stays_hidden_for();
        }
        self.served_at = if was_served { self.served_at } else { now() };
        self.unwatched_at = if is_watching { self.unwatched_at } else { now() };
        if is_served {
            self.check_report()?;
        }
        // Both services of a switch run all the time.
        let serving = if sites.is_switch { [false; 2] } else { serving };
        ensure!(
            !has_stopped || now() - self.disturbed_at < NOTICED_WITHIN,
            "stopped: production was stopped without a command"
        );
        let is_linked = !sites.lacks("link on");
        let is_password_new = self.new_passwords == 1 && now() - self.password_at < NOTICED_WITHIN / 3;
        self.has_unseen_password |= is_password_new && (!is_linked || sites.lacks("power on"));
        self.cut_off_at = self.cut_off_at.or((!is_linked).then(now));
        self.cut_off_until = if is_linked { self.cut_off_until } else { now() };
        self.stop.watch(is_watching && is_linked && serving == [true, false]);
        let two_writers = self.held("two writers", is_watching && serving == [true; 2]);
        let two_in_view = self.held("two writers in view", is_watching && is_linked && serving == [true; 2]);
        let is_beside_clone = sites.routed() == Side::A && two_in_view >= NOTICED_WITHIN && !simulated().has_promoted;
        self.has_newer_point |=
            is_beside_clone && !self.has_lost_state && sites.faults.borrow().iter().all(|end| *end == "route works");
        let down = self.held("down", is_watching && !is_served);
        let up =
            self.held("up", is_watching && is_served && sites.faults.borrow().iter().all(|end| *end == STORAGE_LINK.1));
        let no_witness = self.held("no witness", is_watching && sites.is_witness_gone());
        self.peace.watch(sites, is_watching && is_served);
        // Only an upload of a probe or a `sync` shows that Ceph works, and both need the site that the daemon stands by for.
        let is_link_cut =
            sites.lacks(STORAGE_LINK.1) && sites.routed() == Side::A && self.run.is_none() && !self.is_unsettled;
        let link_cut = self.held("storage link is cut", is_link_cut).min(self.peace.length());
        let Some(pair) = status else { return Ok(()) };
        self.peace.check_status(sites, pair, link_cut)?;
        let state = pair.protection.state;
        self.check_alerts(&Truth { down, up, two_writers, two_in_view }, pair, is_watching)?;
        self.check_named_loss(pair)?;
        ensure!(
            no_witness < NOTICED_WITHIN || state != ProtectionState::Protected,
            "false status: Protected in mode auto, and the witness is gone"
        );
        ensure!(
            two_in_view < NOTICED_WITHIN || state == ProtectionState::TwoWriters,
            "two writers: the pair is {state:?}"
        );
        self.check_marks(sites, pair, is_served)?;
        let (ceph, image) = (&sites.world().ceph, sites.world().plan.image());
        let exists = |name: String, time: String| {
            ceph.inspect(Side::B, &image, |copy| copy.snaps.iter().any(|snap| snap.name == name)) == Some(true)
                || ceph.holders(Side::B).iter().any(|holder| holder.contains(&time))
        };
        let oldest = pair.history.as_ref().and_then(|history| history.points.first());
        let is_gone =
            oldest.is_some_and(|one| one.held_only && !exists(one.point.to_string(), one.point.taken_ms.to_string()));
        ensure!(
            self.held("lists a point that is gone", is_gone) < NOTICED_WITHIN,
            "false status: a held point is gone"
        );
        let is_unsaid = state >= ProtectionState::AtRisk
            && !sites.is_switch
            && ceph.inspect(Side::B, &sites.image(), |_| ()).is_none();
        let unsaid = self
            .held("hidden deletion", is_unsaid && !sites.has_other_storage && sites.routed() == Side::A && is_watching);
        ensure!(unsaid < NOTICED_WITHIN / 3, "false status: {state:?}, and sh has no copy");
        // After a change of the role, the route must be read again.
        let is_said = |reason: &Concern| {
            matches!(reason, Concern::Outage | Concern::Interrupted | Concern::ApprovalPending { .. })
        };
        let hidden = self.held("hidden outage", down >= NOTICED_WITHIN && !pair.protection.reasons.iter().any(is_said));
        ensure!(hidden < NOTICED_WITHIN / 3, "false status: {state:?}, and users are not served");
        ensure!(up < 2 * NOTICED_WITHIN || state != ProtectionState::Down, "false status: Down, and users are served");
        Ok(())
    }

    /// The copy at sh has the mark of an overwrite for longer than the image at gz.
    fn check_marks(&mut self, sites: &Sites, pair: &PairView, is_served: bool) -> anyhow::Result<()> {
        let world = sites.world();
        let [at_gz, at_sh] = Side::BOTH.map(|side| world.ceph.inspect(side, &world.plan.image(), is_marked));
        ensure!(
            at_sh != Some(true) || pair.request.as_ref().is_none_or(|one| !one.kind.is_failover()),
            "false status: a promotion of a partly overwritten copy is offered"
        );
        let is_called_overwritten = pair.alerts.iter().any(|alert| alert.cause.contains("has partly overwritten"));
        let is_false = is_called_overwritten && at_gz == Some(false) && is_served;
        ensure!(
            self.held("intact image is called overwritten", is_false) < NOTICED_WITHIN,
            "false status: the intact image at gz is called partly overwritten"
        );
        let is_known =
            at_gz == Some(true) && pair.alerts.iter().any(|alert| alert.cause.contains("partly overwritten"));
        let asks_to_start = pair.alerts.iter().any(|alert| alert.advice.contains("and start it again"));
        ensure!(
            self.held("start on an overwritten image", is_known && asks_to_start) < NOTICED_WITHIN,
            "harmful advice: Nexus is to be started on a partly overwritten image"
        );
        Ok(())
    }

    fn judge_effects(&mut self, world: &World) -> anyhow::Result<()> {
        let is_full = Side::BOTH.map(|side| world.ceph.change(side, |cluster| cluster.free_bytes == 0));
        let full_for = [self.held("gz is full", is_full[0]), self.held("sh is full", is_full[1])];
        for effect in world.ledger.since(self.effects) {
            self.effects += 1;
            let side = if effect.place == Side::A.name() { Side::A } else { Side::B };
            if !self.may_neighbour_move {
                neighbour::check_effect(&effect)?;
            }
            match effect.kind {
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
        let holders = world.ceph.holders(Side::B);
        let listed = pair.history.as_ref().map_or(0, |history| history.points.len());
        ensure!(
            holders.len() <= listed + 1 && (holders.is_empty() == (listed == 0)),
            "left over: {holders:?} hold {listed} points"
        );
        // The daemon deletes no data that it has said it keeps, or that no run in its journal has made (X9).
        if self.has_kept_image || self.has_lost_state {
            return if pair.outstanding.removable_clone().is_some() { Ok(()) } else { check_kept(world) };
        }
        let kinds =
            ["Pod", "Nexus", "StatefulSet", "Deployment", "NetworkPolicy", "PersistentVolumeClaim", "PersistentVolume"];
        // A site whose image was demoted keeps its claim.
        let keeps_claim = !world.ledger.of(Kind::Demote).is_empty() || self.has_cancelled_promotion;
        let kinds = &kinds[..if keeps_claim { 5 } else { 7 }];
        let is_left = |object: &&Value| {
            let is_kept = self.renewal.is_some() && object["metadata"]["annotations"]["understudy/copy-of"].is_string();
            let is_of_run = !is_kept
                && object["kind"] != "Namespace"
                && !object["metadata"]["annotations"]["understudy/run"].is_null();
            kinds.iter().any(|kind| object["kind"] == *kind) && !is_of_job(object) || is_of_run && !keeps_claim
        };
        let left: Vec<_> =
            world.b.kube.objects().iter().filter(is_left).map(|object| object["kind"].to_string()).collect();
        ensure!(left.is_empty(), "left over: {left:?} at sh");
        let is_left = |name: &String| *name != image && name != MOVED_IMAGE && !name.contains(NEIGHBOUR);
        let left: Vec<_> = world.ceph.image_names(Side::B).into_iter().filter(is_left).collect();
        ensure!(left.is_empty(), "left over: {left:?} in the pool at sh");
        Ok(())
    }
}

/// Beside data that is kept, no Nexus stays at sh.
fn check_kept(world: &World) -> anyhow::Result<()> {
    let is_nexus = |object: &&Value| {
        ["Pod", "Nexus", "StatefulSet", "Deployment"].iter().any(|kind| object["kind"] == *kind) && !is_of_job(object)
    };
    let left: Vec<_> =
        world.b.kube.objects().iter().filter(is_nexus).map(|object| object["kind"].to_string()).collect();
    ensure!(left.is_empty(), "left over: {left:?} at sh, which no run will remove");
    Ok(())
}

/// Whether a return or a restore has not finished overwriting it.
fn is_marked(image: &Image) -> bool {
    image.metadata.values().any(|value| value.starts_with("overwriting"))
}

/// Has the checker read the journal in `state`, as `understudy journal verify` does.
pub fn check_journal(state: &Path) -> anyhow::Result<()> {
    let mut checker = Checker::default();
    for Entry { seq, at, record, .. } in journal::read_some(state, |_| true).context("broken journal")? {
        checker.see(&JournalEntry { seq, at, record }).map_err(|violation| anyhow!("broken journal: {violation}"))?;
    }
    Ok(())
}
