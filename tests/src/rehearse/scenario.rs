//! The scenarios. Each states what must happen, and fails if it does not.

mod ahead;
mod approval;
mod by_hand;
mod exports;
mod killed;
mod manual;
mod no_failover;
mod on_clone;
mod planned;
mod replicas;
mod restore;
mod run_faults;
mod served;
mod switch;
mod versions;
mod watchdog;

use std::future::Future;
use std::path::PathBuf;
use std::pin::Pin;
use std::time::Duration;

use anyhow::ensure;
use understudy_core::{Record, RequestKind, Role, Verdict};
use understudy_fakes::side::Side;

use crate::rehearse::console::Console;
use crate::rehearse::driver::{ARTIFACT, PAYLOAD, Rehearsal};
use crate::rehearse::table::Table;

/// A running scenario.
pub type ScenarioFuture = Pin<Box<dyn Future<Output = anyhow::Result<Table>>>>;

/// One scenario.
pub struct Scenario {
    /// Its name on the command line.
    pub name: &'static str,
    /// What must happen, in a sentence.
    pub states: &'static str,
    /// Runs it in a directory.
    pub run: fn(PathBuf, Console) -> ScenarioFuture,
}

macro_rules! scenarios {
    ($($name:literal, $run:path, $states:literal;)*) => {
        /// Every scenario; the first is the default.
        pub const ALL: &[Scenario] = &[$(Scenario {
            name: $name,
            states: $states,
            run: |directory, console| Box::pin($run(directory, console)),
        }),*];
    };
}

scenarios! {
    "failover", on_clone::ready_before_approval, "east goes down; Nexus starts on a clone at west, and serves after the approval";
    "there-and-back", on_clone::there_and_back, "the same, and once east is back the uploads at west are copied there, although rbd-mirror passes two snapshots over, and the route is switched back";
    "manual", manual::walkthrough, "the outage, the return and the restore of docs/practice.md, typed as written, print what it shows";
    "follow-next", manual::follow_next, "a damaged copy, a cut link and a stuck step: the commands that `status` offers lead back to Protected";
    "clone-killed-everywhere", killed::clone_killed_everywhere, "the daemon is killed after each record and each effect of a takeover on a clone: the same end each time";
    "drill-on-copy", on_clone::drill_on_copy, "a pair that promotes is drilled on a full copy; east goes down in the next drill, and west is promoted";
    "damaged-copy", on_clone::damaged_copy, "rbd-mirror skips an object: the comparison finds it, a drill uses the proven point, and `repair` ends it";
    "restore", restore::and_undo, "an artifact is deleted; `restore` takes east back to a pinned point, and a second one undoes that";
    "restore-disturbed", restore::disturbed, "Nexus is started by hand on an image that is being overwritten: the run stops, and a retry or a new restore ends at the point";
    "restore-without-mirror", restore::without_mirror, "rbd-mirror is down while the image is partly overwritten: a restore finishes it";
    "doubted", served::doubted, "the copy lacks an expected artifact: Nexus keeps running, `next:` accepts that doubt, and the report says who did";
    "password-changed", served::password_changed, "the recovery point has an older password, or one that the daemon never had: `next:` leads to uploads at west";
    "restore-killed-everywhere", killed::restore_killed_everywhere, "the daemon is killed after each record and each effect of a restore: the same end each time";
    "claim-moved", by_hand::claim_moved, "production's claim is bound to another image: Unprotected, and neither a drill nor a switchover starts";
    "image-overwritten", by_hand::image_overwritten, "production's image has the mark of an unfinished return: Unprotected";
    "failback-by-hand", by_hand::failback, "users are sent back to east by hand, and the route cannot be read: east is not fenced, and `declare` leads back to Protected";
    "return-stuck", by_hand::return_stuck, "a return cannot switch the route, and users upload at west again: `retry` refuses, `declare` cancels it, and the next return loses nothing";
    "moves-disturbed", by_hand::moves_disturbed, "a fence is ended in a switchover, and a mark or the route is changed in a return: each move is cancelled, and no upload is lost";
    "repository-removed", ahead::repository_removed, "the repository of the canaries is removed: a return is refused before it changes east, and one that has overwritten east succeeds";
    "checked-ahead", ahead::other_obstacles, "rbd-mirror is down, or the route points to neither site: a switchover or a return is refused before it stops anything";
    "nexus-3.91", versions::takeover_on_3_91, "a takeover of a Nexus without read-only mode, behind a proxy that hides its name; `return` is refused before any effect, and `stay` works";
    "each-version", versions::switchover_of_each, "a switchover on a clone with Nexus 3.71, 3.76, 3.81 and 3.91, also behind proxies: no upload is lost";
    "nexus-3.91-cancelled", versions::cancelled_on_3_91, "a switchover has stopped a Nexus without read-only mode, and the clone fails its check: east is started again, with every upload";
    "switchover", planned::there_and_back, "both sites are up; the service moves by promote and returns, with every upload and without force";
    "switchover-fails", planned::fails, "the last copy stalls, the promote is refused, Nexus at west does not start: east serves again by itself, unless two sites could then write";
    "switchover-killed-everywhere", killed::switchover_killed_everywhere, "the daemon is killed after each record and each effect of a switchover by promote: the same end each time";
    "site-down", approval::site_down, "east goes down; an operator approves; the artifact comes back through the same public name, from west";
    "exports-follow", exports::exports_follow, "a Secret changes at east; the daemon exports it by itself; east goes down, and west gets the new value";
    "site-down-auto", approval::site_down_auto, "east goes down; a third-site witness confirms it; `auto` needs no approval";
    "no-witness", approval::no_witness, "`auto` without a witness requests approval and does nothing by itself";
    "expired", approval::expired, "nobody answers: the request expires, a new one is made, and an approval of the old one is refused";
    "service-down", no_failover::service_down, "Nexus is down and its site is up: an alert, never a forced promote";
    "flapping", no_failover::flapping, "east flaps: Suspect, no request, no hold-down; once it is stable it counts as up, and a real outage is detected";
    "we-are-cut-off", no_failover::we_are_cut_off, "our own link is down: Blind, no request";
    "frozen-api", no_failover::frozen_api, "east's API server hangs, the rest is up: Suspect, nothing is done";
    "frozen-agent", no_failover::frozen_agent, "the daemon is stopped for 5 s: its self-check fails, failover is suspended, and a later outage is still detected";
    "stale-mirror", approval::stale_mirror, "the copy is too old: a plain approval is refused; the command in the notification accepts the loss and the fence, and needs no second approval";
    "promote-hangs", run_faults::promote_hangs, "the promote hangs: Stuck and an alert; neither a retry nor a new daemon kills or repeats it, and the route is unchanged; the run continues when the promote ends";
    "mid-sync", run_faults::mid_sync, "east goes down during a sync: west gets the older generation, within the reported bound";
    "route-refused", run_faults::route_refused, "the route hook refuses: alert, exit codes and report show a failed failover; a retry completes it";
    "answer-lost", run_faults::answer_lost, "the route hook and the DNS update take effect, but their answers are lost: resolved by reading, one effect each";
    "old-primary-returns", run_faults::old_primary_returns, "east returns after the failover: an alert, and it is made read-only; the route never switches back";
    "leader-lost", replicas::leader_lost, "two replicas: the leader is lost with its directory during the hold-down, and the next one during the run; a third finishes it";
    "new-machine", replicas::new_machine, "east and the daemon's machine are lost together; a new daemon knows the pause, asks, and takes over on a clone";
    "leader-hangs", replicas::leader_hangs, "the leader hangs and the other replica takes over; the first follows, forwards a command, and leads again when the other stops";
    "leader-disk-hangs", replicas::disk_hangs, "the leader's disk hangs: it alerts and stops renewing its Lease, and the other replica reports the outage";
    "leader-loop-hangs", replicas::loop_hangs, "only the event loop of a new leader hangs: another replica takes over";
    "pair-added", replicas::pair_added, "a reload adds a watched URL: the leader stays elected, and the follower continues from its state";
    "pairs-changed", replicas::pairs_changed, "replicas with empty directories and another first pair follow the leader, and continue from its state";
    "pairs-reordered", replicas::pairs_reordered, "two replicas list their pairs in another order, and have no stored state: only one leads";
    "pairs-split", replicas::pairs_split, "a pair moves to another daemon, which follows the old one only while that has the pair";
    "namespaces-differ", replicas::namespaces_differ, "the pairs name different namespaces: in any order, replicas use the one that has the state";
    "earlier-secrets", replicas::earlier_secrets, "a new daemon with another first pair continues the open run that an earlier release has stored";
    "label-removed", replicas::label_removed, "the stored state has lost its label: a new daemon reads it, and does not overwrite it";
    "state-restored", replicas::state_restored, "after a takeover the stored state is put back, and then replaced by an empty one: no replica forgets the takeover";
    "state-refused", replicas::rights_missing, "the daemon may not store its state: an alert and a line of `preflight`, and the failover works";
    "watchdog", watchdog::watchdog, "config/watchdog.yaml: a web service goes down and recovers; one alert, its resolution, and nothing else";
    "switch", switch::switch, "config/switch.yaml: a site goes down, an operator approves, the name points to the other site; and back again";
    "side-by-side", switch::side_by_side, "two daemons without a cluster: their alerts have the same labels, and two approvals switch the name once";
    "killed-everywhere", killed::killed_everywhere, "the daemon is killed after every single record: every run ends in the same state, with the same effects";
}

const SOON: Duration = Duration::from_secs(25);
const RUN: Duration = Duration::from_secs(45);
/// The reason that an operator gives to accept that A is not fenced.
const WORD: &str = "the power company confirms the outage";

/// The verdict became this.
fn verdict(wanted: Verdict) -> impl Fn(&Record) -> bool {
    move |r| matches!(r, Record::Verdict { to, .. } if *to == wanted)
}

/// A run was begun.
fn run_started(r: &Record) -> bool {
    matches!(r, Record::RunStarted { .. })
}

/// Approval was requested.
fn asked(r: &Record) -> bool {
    matches!(r, Record::Requested { .. })
}

/// Kills site A and approves the failover.
async fn kill_and_approve(rehearsal: &mut Rehearsal) -> anyhow::Result<()> {
    rehearsal.kill_a().await;
    rehearsal.until("the verdict is SiteDown", SOON, verdict(Verdict::SiteDown)).await?;
    let request = rehearsal.approval_request(RequestKind::Failover, SOON).await?;
    rehearsal.run_cli(&["approve", request.id.as_str(), "--accept-unfenced", WORD]).await
}

/// B is active and the artifact comes back through the public name.
async fn b_serves(rehearsal: &mut Rehearsal) -> anyhow::Result<()> {
    rehearsal.until("west is active", SOON, |r| matches!(r, Record::RoleChanged { role: Role::AtLocal, .. })).await?;
    let back = rehearsal.download(ARTIFACT).await?;
    ensure!(back == PAYLOAD, "other bytes came back");
    rehearsal.say(&format!("user: {ARTIFACT} came back intact through the same public name, from west"));
    rehearsal.route_is_at(Side::B).await?;
    rehearsal.say("both targets, the load balancer and the DNS record, point to west");
    rehearsal.verify_journal().await
}
