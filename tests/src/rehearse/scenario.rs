//! The scenarios. Each states what must happen, and fails if it does not.

mod approval;
mod exports;
mod killed;
mod no_failover;
mod on_clone;
mod planned;
mod run_faults;
mod switch;
mod versions;
mod watchdog;

use std::future::Future;
use std::path::PathBuf;
use std::pin::Pin;
use std::time::Duration;

use anyhow::ensure;
use understudy_core::{Question, Record, Role, Verdict};

use crate::fake::side::Side;
use crate::rehearse::console::Console;
use crate::rehearse::driver::{ARTIFACT, PAYLOAD, Rehearsal};
use crate::rehearse::table::Table;

/// A running scenario.
pub type ScenarioFuture = Pin<Box<dyn Future<Output = anyhow::Result<Table>> + Send>>;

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
    "ready-before-the-yes", on_clone::ready_before_approval, "A dies whole; Nexus runs at B on a clone before anybody is asked; with the yes it serves";
    "there-and-back", on_clone::there_and_back, "the same, and once A is back what was uploaded at B is carried there, and users are led back";
    "false-alarm", on_clone::false_alarm, "A comes back before anybody has said yes: the clone and all that belongs to it are gone";
    "clone-killed-everywhere", killed::clone_killed_everywhere, "the daemon is killed after each record and each effect of a takeover on a clone: the same end each time";
    "drill", on_clone::drill, "a drill shows that B would serve, and leaves nothing";
    "nexus-3.91", versions::takeover_on_3_91, "a takeover of a Nexus without read-only mode, behind a proxy that hides its name; `return` is refused before any effect, and `stay` works";
    "each-version", versions::switchover_of_each, "a switchover on a clone with Nexus 3.71, 3.76, 3.81 and 3.91, also behind proxies: no upload is lost";
    "nexus-3.91-cancelled", versions::cancelled_on_3_91, "a switchover has stopped a Nexus without read-only mode, and the clone fails its check: A is started again, with every upload";
    "switchover", planned::there_and_back, "both sites are up; the service moves by promote and returns, with every upload and without force";
    "switchover-fails", planned::fails, "the last copy stalls, the promote is refused, Nexus at B does not start: A serves again by itself, unless two sites could then write";
    "switchover-killed-everywhere", killed::switchover_killed_everywhere, "the daemon is killed after each record and each effect of a switchover by promote: the same end each time";
    "site-down", approval::site_down, "A dies whole; a human confirms; the artifact comes back through the same public name, from B";
    "exports-follow", exports::exports_follow, "a Secret changes at A; the daemon exports it by itself; A dies whole, and B gets the new value";
    "site-down-auto", approval::site_down_auto, "A dies whole; a third-site witness says so too; `auto` needs no human";
    "no-witness", approval::no_witness, "`auto` without a witness asks a human and does nothing by itself";
    "denied", approval::denied, "a human says no: nothing is written, and it is not asked again in this outage";
    "expired", approval::expired, "nobody answers: the question expires, is asked anew, and the old one is refused";
    "service-down", no_failover::service_down, "Nexus dies, its site lives: a page, never a forced promote";
    "flapping", no_failover::flapping, "A comes and goes: Suspect, no question, no failover; a hold-down does not even begin; when it rests it counts as alive, and its real death is seen";
    "we-are-cut-off", no_failover::we_are_cut_off, "our own link is dead: Blind, no question";
    "frozen-api", no_failover::frozen_api, "A's API server hangs, the rest lives: Suspect, nothing is done";
    "frozen-agent", no_failover::frozen_agent, "the daemon is stopped for 5 s: it doubts itself, accuses nobody, and still sees a real death";
    "stale-mirror", approval::stale_mirror, "the copy is too old: a plain yes is refused; the commands that the notices name, for the loss and for the fence, are taken as they stand";
    "promote-hangs", run_faults::promote_hangs, "the promote hangs: Stuck and a page, neither killed nor repeated, not by a retry nor by a new daemon, the route untouched; it goes on when the promote ends";
    "returns-before-promote", run_faults::returns_before_promote, "A lives again before the promote: the plan stops, the mirror comes back";
    "mid-sync", run_faults::mid_sync, "A dies in the middle of a sync: the older generation comes back, as the bound had named";
    "route-refused", run_faults::route_refused, "the route hook says no: the failover has failed, by its page, exit codes and report; a retry brings it to its end";
    "answer-lost", run_faults::answer_lost, "what the route hook and the DNS update do lands, their answers do not: resolved by reading, one effect each";
    "old-primary-returns", run_faults::old_primary_returns, "A returns after the failover: an alert, and it is made read-only; the route never switches back";
    "watchdog", watchdog::watchdog, "config/watchdog.yaml: a web service dies and comes back; a page, a word, and nothing else";
    "switch", switch::switch, "config/switch.yaml: a site dies, a human says yes, the name leads to the other one; and back again";
    "killed-everywhere", killed::killed_everywhere, "the daemon is killed after every single record: every run ends in the same state, with the same effects; within 3 min on a machine that does nothing else";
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
    let request = rehearsal.question(Question::Failover, SOON).await?;
    rehearsal.run_cli(&["approve", request.id.as_str(), "--accept-unfenced", WORD]).await
}

/// B is active and the artifact comes back through the public name.
async fn b_serves(rehearsal: &mut Rehearsal) -> anyhow::Result<()> {
    rehearsal.until("B is active", SOON, |r| matches!(r, Record::RoleChanged { role: Role::AtLocal, .. })).await?;
    let back = rehearsal.download(ARTIFACT).await?;
    ensure!(back == PAYLOAD, "other bytes came back");
    rehearsal.say(&format!("user: {ARTIFACT} came back whole through the same public name, from B"));
    rehearsal.route_is_at(Side::B).await?;
    rehearsal.say("the load balancer and the name's DNS record lead to B, and to B alone");
    rehearsal.verify_journal().await
}
