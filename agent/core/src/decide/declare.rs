//! The command `declare`: an operator says which site is active. It ends any state, and deletes nothing (X9).
//!
//! Start reading at [`declare`].

use std::collections::BTreeMap;

use super::advice::after_restore;
use crate::detect::PairContext;
use crate::model::{
    Consent, DataEffect, Now, Phase, Record, Refusal, Role, Run, RunId, RunKind, Site, Step, StepStatus, VolumeState,
    Writers, Writes, note,
};
use crate::run::RunState;

/// Makes the site with the name `site` the active one.
pub(super) fn declare(
    memory: &mut RunState,
    pair: &mut PairContext<'_>,
    site: &str,
    consent: Consent,
) -> Result<String, Refusal> {
    let names = &pair.rules.sites;
    let Some(site) = names.named(site) else {
        let local = names.argument(Site::Local);
        let remote = names.argument(Site::Remote);
        return Err(Refusal::new(format!("the pair has no site {site:?}: write {local} or {remote}")));
    };
    let open_run = pair.durable.open_run();
    if open_run.is_some_and(|run| run.running().any(|(step, ..)| step == Step::Promote)) {
        return Err(Refusal::new("a promote is under way and cannot be called back: wait until it ends or is stuck"));
    }
    let is_return_undone =
        site == Site::Local && pair.durable.role == Role::AtLocal && open_run.is_some_and(is_unswitched);
    let is_swap_undone = open_run.is_some_and(|run| needs_roll_back(pair, run, site));
    if (is_return_undone || is_swap_undone) && open_run.is_some_and(is_switching) {
        return Err(Refusal::new(
            "the route is being switched just now: repeat the command when that attempt has ended",
        ));
    }
    let why = format!("{} has declared {} active", consent.by, names.argument(site));
    let active = names.argument(site);
    if is_swap_undone {
        cancel_run(memory, pair, &why);
        return Ok(format!(
            "{active} stays the active site: the run is cancelled, and its step `roll-back` starts Nexus there again. `understudy status` shows whether that step waits for you"
        ));
    }
    if site == Site::Remote && open_run.is_some_and(|run| run.kind == RunKind::Restart && run.stuck().next().is_none())
    {
        return Ok(format!("{active} stays the active site: the open run starts Nexus there again"));
    }
    let mut left_to_do = left_to_do(pair, site);
    let unused_clone = clone_here(pair).filter(|_| site == Site::Remote);
    let role = if site == Site::Local { Role::AtLocal } else { Role::AtRemote };
    if !is_return_undone {
        pair.overrule_run(memory, &consent.by, why.clone());
    }
    pair.void_request("an operator has declared the active site");
    // The alert about the old site ends with this command, and the one about the standby must follow it.
    let both_write = |(_, writers): (_, Writers)| [writers.local, writers.remote] == [Writes::Accepted; 2];
    if site == Site::Remote && pair.watch.fence.reading.is_some_and(both_write) {
        pair.know_two_writers();
    }
    let keeps_clone = unused_clone.is_some();
    pair.journal(Record::Declared { pair: pair.name(), role: role.clone(), consent, unused_clone });
    pair.journal(Record::RoleChanged { pair: pair.name(), role, epoch: pair.durable.epoch });
    pair.watch.hold = None;
    pair.watch.alarms.forget();
    pair.watch.alarms.routed_to = None;
    pair.watch.alarms.elsewhere = None;
    let other = names.argument(site.other());
    if is_return_undone {
        cancel_run(memory, pair, &why);
        return Ok(format!(
            "{active} stays the active site: the return is cancelled, {other} is fenced, and {active} takes uploads again"
        ));
    }
    if keeps_clone {
        left_to_do
            .push(format!("The next drill or failover deletes Nexus and its claim at {other}, and keeps the image"));
        left_to_do.push(format!(
            "During an outage the deletion may begin at once. Uploads that only {other} has are not copied"
        ));
    }
    left_to_do.insert(0, format!("{active} is the active site. This command has changed nothing at either site"));
    Ok(left_to_do.join(". "))
}

/// What an operator must do at the sites so that `site` serves, and what the open run leaves undone.
fn left_to_do(pair: &PairContext<'_>, site: Site) -> Vec<String> {
    let active = pair.rules.sites.argument(site);
    let other = pair.rules.sites.argument(site.other());
    let open_run = pair.durable.open_run();
    let is_between = |first, last| {
        open_run.is_some_and(|run| run.entry(last).is_some() && run.was_begun(first) && !run.is_done(last))
    };
    let is_marked = pair.sites().is_some_and(|sites| matches!(sites.at(site).volume, VolumeState::Overwritten { .. }));
    if let Some(run) = open_run.filter(|run| run.was_begun(Step::ShutDown) && site == Site::Remote) {
        return vec![after_restore(pair, run)];
    }
    if is_marked || site == Site::Remote && is_between(Step::Preserve, Step::HandOver) {
        return vec![format!(
            "Do not start Nexus at {active}, and do not stop the one at {other}: a return or a restore has partly overwritten its image. See \
             docs/on-call.md, \"An image that is partly overwritten\""
        )];
    }
    let mut left = Vec::new();
    if is_between(Step::Quiesce, Step::MirrorBack) {
        left.push("The run may have stopped or blocklisted rbd-mirror at this site: start it again".to_owned());
    }
    if is_between(Step::Demote, Step::RollBack) {
        left.push(format!(
            "The run may have demoted images: they must be primary at {active} before Nexus starts there"
        ));
    }
    let Some(sites) = pair.sites() else { return left };
    if sites.at(site).nexus != Writes::Accepted {
        left.push(format!("Nexus at {active} takes no writes: start it, or end its read-only mode"));
    }
    if sites.route.site() == Some(site.other()) {
        left.push(format!("The route points to {other}: switch it to {active}"));
    }
    if sites.can_serve(site.other()) == Some(true) {
        left.push(format!("Nexus at {other} takes writes: make it read-only, or stop it"));
    }
    left
}

/// The run that has made the clone at this site, if there may be one. A run removes what is left before it makes its own, and the
/// last reading may be older than that.
fn clone_here(pair: &PairContext<'_>) -> Option<RunId> {
    let durable = &*pair.durable;
    // The end of a run makes the volume unknown, until the next reading.
    let is_unread = pair.is_move_abandoned() && durable.volumes.local == VolumeState::Unknown;
    let begun = durable.run.as_ref().filter(|run| (!run.has_ended() || is_unread) && run.was_begun(Step::Clone));
    let maker = begun.filter(|run| run.has_own_clone());
    let removed = maker.and_then(|run| named_by(&run.notes, note::LEFTOVER));
    let left = named_by(&durable.leftover, "");
    let is_reading_newest = pair.sites_since_last_run().is_some() || maker.is_none() && left.is_none();
    let stayed = pair.stayed_clone_in_outage().filter(|_| is_reading_newest);
    let found = stayed.or(durable.volumes.local.as_clone().map(|clone| &clone.run));
    let given_up = pair.watch.sites.newest.as_ref().and_then(|(_, sites)| sites.stayed.as_ref());
    found
        .filter(|run| Some(*run) != removed.as_ref())
        .or(maker.map(|run| &run.id))
        .or(left.as_ref().filter(|run| begun.is_some() || given_up == Some(run)))
        .or(begun.map(|run| &run.id))
        .cloned()
}

/// The run that has made the clone that `notes` name behind `prefix`.
fn named_by(notes: &BTreeMap<String, String>, prefix: &str) -> Option<RunId> {
    let named = |step| notes.get(&format!("{prefix}{}", note::MADE_BY.key_of(step)));
    named(Step::Survey).or_else(|| named(Step::Clone)).map(|run| run.as_str().into())
}

/// Whether `run` is a move by promote that has begun to stop Nexus at `site`, and nobody has undone that by hand. Without the step
/// `roll-back` the images may stay demoted.
fn needs_roll_back(pair: &PairContext<'_>, run: &Run, site: Site) -> bool {
    let read_ms = pair.watch.sites.newest.as_ref().map(|(at_ms, _)| *at_ms);
    let is_read_since = |stopped: Now| stopped.boot_id != pair.now.boot_id || read_ms > Some(stopped.boot_ms);
    // Nexus can also work on a demoted image (X11).
    let is_promoted = if site == Site::Local { pair.is_sole_primary() } else { !pair.may_be_demoted() };
    let serves_again = run.done_at(Step::Stop).is_some_and(is_read_since)
        && (!run.was_begun(Step::Demote) || is_promoted && run.stuck().next().is_some())
        && pair.sites().is_some_and(|sites| sites.can_serve(site) == Some(true));
    run.kind.swaps_roles()
        && run.plan().destination == Some(site.other())
        && run.was_begun(Step::Stop)
        && routes(run).all(|status| !status.is_over())
        && (run.kind.is_return() || !run.is_past_no_return())
        && !serves_again
}

/// Whether `run` is a return from a clone that goes on, and has not switched any target of the route.
pub(super) fn is_unswitched(run: &Run) -> bool {
    run.plan().data == DataEffect::CopyBack
        && run.entry(Step::CopyBack).is_some()
        && run.phase == Phase::Forward
        && routes(run).all(|status| !status.is_over())
}

/// Whether an attempt to switch the route is under way.
pub(super) fn is_switching(run: &Run) -> bool {
    routes(run).any(|status| matches!(status, StepStatus::Running { .. }))
}

fn routes(run: &Run) -> impl Iterator<Item = &StepStatus> {
    run.steps.iter().filter(|entry| matches!(entry.step, Step::Route(_))).map(|entry| &entry.status)
}

/// Undoes the open run. It may be a return that has tried to switch the route in vain.
pub(super) fn cancel_run(memory: &mut RunState, pair: &mut PairContext<'_>, why: &str) {
    if let Some(run) = pair.durable.open_run().filter(|run| run.is_past_no_return()) {
        pair.journal(Record::RouteNotSwitched { pair: pair.name(), run: run.id.clone() });
    }
    memory.stop(pair, why);
}
