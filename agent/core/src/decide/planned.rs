//! Planned runs, such as a drill or a switchover: started by a command, now or at a scheduled time.
//!
//! Start reading at [`refuse_run`].

use std::time::Duration;

use super::drills::lacks_point_to_drill;
use super::gates::refuse_if_closed;
use super::no_copy::why_no_return;
use super::recovery_points::refuse_unlisted;
use super::start::{begin, last_run};
use crate::detect::{Effects, Facts};
use crate::model::{
    Accepted, Actor, Authority, Consent, GateState, KeptSnapshot, PageKind, Phase, PlannedSwitchover, Purpose, Reading,
    Record, RecoveryPoint, Refusal, Role, Routed, Run, RunKind, Site, Step, Verdict, VolumeState, Writes, millis, note,
    signed,
};

/// How long a scheduled switchover waits for an obstacle to clear.
const OBSTACLE_WAIT: Duration = Duration::from_secs(60);

/// How late a scheduled switchover may start, for example after a restart or another run.
const LATE: Duration = Duration::from_secs(600);

/// The longest time that any step may wait.
const MAX_INSPECTION: Duration = Duration::from_secs(24 * 3600);

const CANNOT_DEMOTE: &str = "a planned move by promote needs RBD images, restore, deploy, clusters.primary, and the Ceph of the other \
                              site (`ceph` under sites, or fence.demote). Without them `failover --force` moves the service, and loses \
                              the last uploads";

/// Starts a drill, a switchover or a reprotect while the other site is active, or a return or a stay after the service has moved here.
/// [`refuse_run`] has allowed it.
///
/// - `notes`: the operator's arguments, for the steps of the run.
pub(super) fn start_run(
    pair: &mut Effects<'_>,
    requested: RunKind,
    Consent { by, reason }: Consent,
    notes: Vec<(String, String)>,
) -> Accepted {
    let kind = effective_kind(pair, requested);
    begin(pair, kind, Authority::Commanded { by: Actor::operator(&by), reason }, notes);
    let run = last_run(pair.durable);
    Accepted { text: format!("run {run} begins"), run: Some(run) }
}

/// Refuses unless a run of this kind may start now.
pub(super) fn refuse_run(pair: &Facts<'_>, requested: RunKind) -> Result<(), Refusal> {
    let kind = effective_kind(pair, requested);
    let refuse = |why: String| Err(Refusal::new(why));
    let rerouted = pair.rules.plan.purpose == Purpose::Route && pair.durable.role == Role::AtLocal;
    let is_routed_away = pair.durable.role == Role::AtRemote && pair.watch.alarms.routed_to == Some(Site::Remote);
    let may_be_cloned = pair.rules.plan.takes_points() && pair.durable.may_run_on_a_clone() && !is_routed_away;
    let local = pair.site(Site::Local).to_owned();
    let cloned = may_be_cloned || rerouted;
    if kind.is_switchover() {
        refuse_switchover(pair, kind)?;
    }
    // Both overwrite the image that a repair writes to.
    if pair.watch.comparing.repairing && (kind.is_restore() || kind.is_return()) {
        return refuse("a repair is under way".into());
    }
    refuse_by_sites(pair, kind)?;
    // The journal may lack the promotion.
    let is_promoted =
        pair.rules.plan.holds_hourly && pair.sites().is_some_and(|sites| sites.local.volume == VolumeState::Mirrored);
    match kind {
        RunKind::Switchover | RunKind::SwitchoverByPromote if pair.watch.verdict != Verdict::Up => {
            let remote = pair.site(Site::Remote);
            let verdict = pair.watch.verdict;
            return refuse(format!("{remote} must be up for it, and the verdict is {verdict}: see `understudy why`"));
        }
        RunKind::Inspect if pair.durable.role != Role::AtRemote || !pair.rules.plan.takes_points() => {
            return refuse(format!("a snapshot can be opened only while {local} stands by with `takeover: clone`"));
        }
        RunKind::Drill if pair.durable.role != Role::AtRemote => {
            return refuse(format!("{local} is active: there is nothing to drill until the service has returned"));
        }
        RunKind::Drill if pair.rules.plan.drill_schedule().is_none() => {
            return refuse(format!(
                "the pair takes over by a promotion, so a drill needs a full copy of its images at {local}: set \
                 `clone: {{ drill_on_copy: true }}` and reload"
            ));
        }
        RunKind::Drill if lacks_point_to_drill(pair) => {
            let why = pair.watch.points.problem.as_deref().unwrap_or("none was taken since the daemon was started");
            return refuse(format!("there is no recovery point at {local} yet: {why}"));
        }
        RunKind::Inspect | RunKind::Restore if pair.durable.history.is_clone_refused => {
            return refuse(format!("no second Nexus may be started at {local}: `understudy preflight` says why"));
        }
        RunKind::Drill | RunKind::Inspect if pair.watch.hold.is_some() => {
            return refuse("an outage is suspected just now".into());
        }
        RunKind::Reprotect if pair.durable.role != Role::AtRemote => {
            let remote = pair.site(Site::Remote);
            return refuse(format!("{local} is active: run the command at {remote}, which will become the standby"));
        }
        RunKind::ReturnByPromote if !pair.rules.plan.demotes => return refuse(CANNOT_DEMOTE.into()),
        RunKind::Return | RunKind::Stay if !cloned && pair.durable.runs_on_a_clone() => {
            return refuse(
                "the settings lack `takeover: clone`, with which the service has moved: add it, and reload".into(),
            );
        }
        RunKind::Return | RunKind::Stay if !cloned || is_promoted => {
            return refuse(format!("the service does not run on a clone at {local}"));
        }
        RunKind::Return if let Some(why) = why_no_return(pair) => {
            return refuse(format!("{why}: `understudy stay {}` keeps the service at {local}", pair.rules.name));
        }
        _ if kind.is_return() && is_old_site_down(pair) => {
            return refuse(format!("{} does not answer: repeat the command once it is up", pair.site(Site::Remote)));
        }
        _ => {}
    }
    if let Some(run) = pair
        .durable
        .open_run()
        .filter(|run| run.kind == RunKind::Inspect && run.phase == Phase::Forward && !run.is_recovery())
    {
        return refuse(format!("an inspection is open: `understudy abandon {} --reason done` closes it", run.id));
    }
    refuse_beside(pair.run_in_the_way())?;
    let mut gates: Vec<GateState> = vec![pair.mode_gate(false), pair.pause_gate(), pair.lease_gate()];
    if kind.is_switchover() {
        gates.push(pair.readiness_gate(false));
    }
    refuse_if_closed(&gates)
}

fn refuse_beside(open: Option<&Run>) -> Result<(), Refusal> {
    open.map_or(Ok(()), |run| Err(Refusal::new(format!("run {} is open: wait until it has ended", run.id))))
}

/// Refuses a run that the last reading of the sites contradicts. Its steps read the sites again (X9).
fn refuse_by_sites(pair: &Facts<'_>, kind: RunKind) -> Result<(), Refusal> {
    let needs_copy = kind.is_switchover() || kind.is_drill();
    let needs_names = kind.is_switchover() || kind.is_isolated() || kind == RunKind::Restore;
    let missing = pair.missing_copy().map(|copy| &copy.image);
    let missing = missing.map(|name| format!("{} has no copy of {name}", pair.site(Site::Local)));
    let obstacle = pair.why_unprotected().or(missing).filter(|_| needs_copy);
    if let Some(why) = obstacle.or_else(|| pair.why_clone_is_in_the_way().filter(|_| needs_names)) {
        return Err(Refusal::new(why));
    }
    if let Some(why) = pair.why_copy_is_suspect().filter(|_| kind.is_switchover()) {
        return Err(Refusal::new(why));
    }
    let is_pinned = |point: &&RecoveryPoint| pair.durable.history.pinned.contains(point);
    if let Some(point) = pair
        .held_only()
        .iter()
        .find(is_pinned)
        .filter(|_| kind.swaps_roles() && kind.is_switchover() && pair.rules.plan.holds_hourly)
    {
        return Err(Refusal::new(format!(
            "a promotion may release the pinned {point}, which is only held: unpin it first"
        )));
    }
    // Its steps would find that only after they have stopped Nexus.
    let stops_nexus = kind.is_switchover() || kind.is_restore();
    if let Some(mapping) = pair.durable.clients.second_mapping().filter(|_| stops_nexus) {
        return Err(Refusal::new(format!(
            "the client {} may still write to {}: see docs/on-call.md, \"A client still has the image\"",
            mapping.address, mapping.image
        )));
    }
    let is_routed_there = pair.sites().is_some_and(|sites| sites.route == Routed::There);
    if kind.continues_on_clone()
        && is_routed_there
        && !pair.durable.is_declared_against_route(Site::Local)
        && pair.durable.may_run_on_a_clone()
    {
        let there = pair.site(Site::Remote);
        return Err(Refusal::new(format!(
            "the route points to {there}, so users may work there, and not on the clone. If the clone has the data that counts, run \
             `{}` first; otherwise `{}`",
            pair.declare_command(Site::Local),
            pair.declare_command(Site::Remote)
        )));
    }
    Ok(())
}

/// The kind of run that an operator asks for, with or without `--promote`.
pub(super) fn switchover(promote: bool) -> RunKind {
    if promote { RunKind::SwitchoverByPromote } else { RunKind::Switchover }
}

/// Refuses `inspect`.
///
/// - `recover`: the path whose lost files are to be copied back, as it was typed.
pub(super) fn refuse_inspection(
    pair: &Facts<'_>,
    snapshot: &str,
    for_ms: u64,
    recover: Option<&str>,
) -> Result<(), Refusal> {
    let snapshot = without_image(snapshot);
    if let Some(point) = RecoveryPoint::named(snapshot) {
        refuse_unlisted(pair, point)?;
    } else if KeptSnapshot::named(snapshot).is_none() {
        return Err(Refusal::new(format!(
            "{snapshot:?} is neither a recovery point nor a snapshot that a return has kept: `understudy points` lists both"
        )));
    }
    if for_ms > millis(MAX_INSPECTION) {
        return Err(Refusal::new("a snapshot stays open for 24 hours at most"));
    }
    if recover.map(repository_path).is_some_and(|path| path.is_empty() || path.contains(char::is_control)) {
        return Err(Refusal::new("name a repository, or a path in one, such as maven-releases/com/example"));
    }
    refuse_run(pair, RunKind::Inspect)
}

/// Opens a recovery point, or a snapshot that a return has kept.
///
/// - `recover`: the path whose lost files are copied back, and whether that is a dry run.
pub(super) fn inspect(
    pair: &mut Effects<'_>,
    consent: Consent,
    snapshot: &str,
    for_ms: u64,
    recover: Option<(String, bool)>,
) -> Accepted {
    let waits = note::WAITS.entry(Step::Hold, &for_ms.div_ceil(1000));
    let mut notes = vec![note::SNAPSHOT.entry(Step::Clone, &without_image(snapshot).into()), waits];
    if let Some((typed, is_dry_run)) = recover {
        notes.push(note::RECOVER.entry(Step::Hold, &repository_path(&typed).into()));
        notes.extend(is_dry_run.then(|| note::DRY_RUN.entry(Step::Hold, &true)));
    }
    start_run(pair, RunKind::Inspect, consent, notes)
}

/// The name of a snapshot that may be typed as `IMAGE@NAME`.
fn without_image(snapshot: &str) -> &str {
    snapshot.rsplit('@').next().unwrap_or(snapshot)
}

/// `REPOSITORY/PATH` from what was typed. The error of a build has the whole URL.
fn repository_path(typed: &str) -> &str {
    let of_url = typed.split_once("://").map(|(_, rest)| rest.split_once("/repository/").unwrap_or_default().1);
    of_url.unwrap_or(typed).trim().trim_matches('/')
}

/// The kind of run to use. A pair without clones moves by promotion, and a return uses the method of the last move.
fn effective_kind(pair: &Facts<'_>, requested: RunKind) -> RunKind {
    let swapped = pair.durable.run.as_ref().is_some_and(|run| run.kind.swaps_roles());
    match requested {
        RunKind::Switchover if pair.rules.plan.clone.is_none() => RunKind::SwitchoverByPromote,
        RunKind::Return if swapped && pair.durable.role == Role::AtLocal => RunKind::ReturnByPromote,
        _ => requested,
    }
}

/// Refuses to schedule a switchover for `at_wall_ms`.
pub(super) fn refuse_plan(pair: &Facts<'_>, at_wall_ms: i64, promote: bool) -> Result<(), Refusal> {
    if at_wall_ms <= pair.now.wall_ms {
        return Err(Refusal::new("that time is over: leave `--at` out to begin now"));
    }
    refuse_switchover(pair, effective_kind(pair, switchover(promote)))?;
    refuse_if_closed(&[pair.mode_gate(false)])
}

/// Schedules a switchover.
pub(super) fn plan(pair: &mut Effects<'_>, plan: PlannedSwitchover, why: String) -> String {
    let minutes = plan.at_wall_ms.saturating_sub(pair.now.wall_ms) / 60_000;
    pair.journal(Record::SwitchoverPlanned { pair: pair.name(), plan: Some(plan), why });
    format!("planned: it begins in {} h {} min, if both sites are healthy then", minutes / 60, minutes % 60)
}

/// Refuses a switchover for reasons that do not depend on its time.
fn refuse_switchover(pair: &Facts<'_>, kind: RunKind) -> Result<(), Refusal> {
    match &pair.durable.role {
        Role::AtRemote => {}
        Role::AtLocal => return Err(Refusal::new(format!("{} is active already", pair.site(Site::Local)))),
        Role::Moving { run } => return Err(Refusal::new(format!("the move of run {run} is not finished"))),
    }
    if !kind.swaps_roles() {
        return Ok(());
    }
    if !pair.rules.plan.demotes {
        return Err(Refusal::new(CANNOT_DEMOTE));
    }
    // Later snapshots do not restore an object that an interrupted copy has skipped (X5).
    match pair.durable.interrupted.marks().next() {
        Some((image, _)) => Err(Refusal::new(format!(
            "the copy of {image} was interrupted and may lack an object: see docs/on-call.md, \"A copy in doubt\""
        ))),
        None => Ok(()),
    }
}

/// Starts a scheduled switchover that is due, or reports why it cannot start. Called on every tick.
pub(crate) fn begin_planned(pair: &mut Effects<'_>) {
    let Some(planned) = pair.durable.planned.clone().filter(|plan| plan.at_wall_ms <= pair.now.wall_ms) else {
        return;
    };
    let waited_ms = pair.now.wall_ms.saturating_sub(planned.at_wall_ms);
    let late = waited_ms > signed(millis(LATE));
    if !late && pair.durable.open_run().is_some_and(|run| !run.is_preparing()) {
        return;
    }
    let kind = switchover(planned.promote);
    let allowed = match late {
        true => Err(Refusal::new("its time was more than 10 minutes ago")),
        false => refuse_run(pair, kind).and_then(|()| refuse_beside(pair.durable.open_run())),
    };
    match allowed {
        // The start of the run also clears the schedule, so a crash cannot lose one of the two.
        Ok(()) => drop(start_run(pair, kind, Consent { by: planned.by, reason: "as planned".into() }, Vec::new())),
        // Right after a restart, the daemon does not know the state of the sites yet.
        Err(_) if waited_ms < signed(millis(OBSTACLE_WAIT)) => {}
        Err(refusal) => {
            pair.journal(Record::SwitchoverPlanned { pair: pair.name(), plan: None, why: refusal.why.clone() });
            let message = format!("The planned switchover did not begin: {}. Run the command again", refusal.why);
            pair.page(PageKind::Warning, message);
        }
    }
}

/// Probes need several readings to rise, so one success, or an answer to the standing fence, counts too.
fn is_old_site_down(pair: &Facts<'_>) -> bool {
    let old_site = &pair.durable.old_site;
    let has_answered = matches!(old_site.writes, Writes::Accepted | Writes::Refused) || old_site.writable_for_ms > 0;
    let mut probes = pair.failure_histories(Site::Remote, |domain| pair.matters_at_standby(domain));
    let are_down = pair.old_site_probes().map(Reading::is_down).reduce(|all, one| all && one) == Some(true);
    are_down && !has_answered && probes.all(|one| one.worked.0 == 0)
}
