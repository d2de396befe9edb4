//! Daemons with the same settings that share their state at B's API server.

use std::path::{Path, PathBuf};
use std::process::Stdio;

use anyhow::{Context as _, bail, ensure};
use k8s_openapi::api::core::v1::Secret;
use rustix::process::{Pid, Signal, kill_process};
use serde_json::{Value, json};
use tokio::process::{Child, Command};
use understudy_agent::journal::Entry;
use understudy_clients::kubernetes::{Timeouts, client};
use understudy_config::Cluster;
use understudy_core::{Ending, Record, RequestId, Role, Step, StepResult};
use understudy_fakes::kube::access::Rule;
use understudy_fakes::notify::Delivery;
use understudy_fakes::side::Side;

use super::{RUN, SOON, WORD};
use crate::follow::Follower;
use crate::rehearse::console::Console;
use crate::rehearse::driver::{ARTIFACT, PAYLOAD, Rehearsal};
use crate::rehearse::moment::{self, After, Moment};
use crate::rehearse::table::Table;
use crate::rehearse::testbed::TestbedOptions;

/// Where the Secrets of the replicas are, and their label.
const NAMESPACE: &str = "default";
const LABEL: &str = "understudy/replicas";

/// A daemon with a state directory of its own.
struct Replica {
    name: &'static str,
    testbed: PathBuf,
    process: Child,
    journal: Follower,
}

fn understudy(testbed: &Path, name: &str, program: &[String]) -> anyhow::Result<Command> {
    let mut command = Command::new(std::env::current_exe()?);
    let key = testbed.join("secrets/exports");
    command.args(program).env("UNDERSTUDY_REPLICA_NAME", name).env("UNDERSTUDY__STATE__FILE", testbed.join(name));
    command.env("UNDERSTUDY__HIGH_AVAILABILITY", format!("{{ encryption_key: 'file:{}' }}", key.display()));
    command.stdin(Stdio::null()).kill_on_drop(true);
    Ok(command)
}

impl Replica {
    /// - `killed_after`: the label of a record, after which it kills itself.
    fn start(rehearsal: &Rehearsal, name: &'static str, killed_after: Option<&str>) -> anyhow::Result<Self> {
        Self::start_with(rehearsal, name, killed_after, &rehearsal.testbed.settings())
    }

    /// - `pairs`: the names in its settings. All but that of the rehearsal are only watched.
    fn start_for(rehearsal: &Rehearsal, name: &'static str, pairs: &[&str]) -> anyhow::Result<Self> {
        Self::start_with(rehearsal, name, None, &Self::write_settings(rehearsal, name, pairs)?)
    }

    fn write_settings(rehearsal: &Rehearsal, name: &str, pairs: &[&str]) -> anyhow::Result<PathBuf> {
        let testbed = &rehearsal.testbed;
        let text = std::fs::read_to_string(testbed.settings())?;
        let (head, nexus) = text.split_once("\npairs:\n").context("the settings have no pairs")?;
        let neutral = testbed.neutral.address();
        let entry = |pair: &&str| match *pair == testbed.world.plan.name {
            true => nexus.to_owned(),
            false => {
                format!("  - {{ name: {pair}, url: 'http://{neutral}/', notify: [{{ command: [/bin/true] }}] }}\n")
            }
        };
        let settings = testbed.directory.join(format!("{name}.yaml"));
        std::fs::write(&settings, format!("{head}\npairs:\n{}", pairs.iter().map(entry).collect::<String>()))?;
        Ok(settings)
    }

    fn start_with(
        rehearsal: &Rehearsal,
        name: &'static str,
        killed_after: Option<&str>,
        settings: &Path,
    ) -> anyhow::Result<Self> {
        let testbed = rehearsal.testbed.directory.clone();
        let program = killed_after.map_or(vec!["understudy".into()], |label| {
            moment::words(&Moment { after: After::Record, label: label.into(), nth: 1 }, &testbed)
        });
        let log = std::fs::File::create(testbed.join(format!("{name}.log")))?;
        let mut command = understudy(&testbed, name, &program)?;
        command.args(["run", "--config"]).arg(settings).stdout(log.try_clone()?).stderr(log);
        rehearsal.say(&format!("replica {name} starts"));
        let journal = Follower::new(testbed.join(name), Console::new(true));
        Ok(Self { name, process: command.spawn()?, testbed, journal })
    }

    /// Waits for a record, its own or a copy.
    async fn until(&mut self, what: &str, wanted: impl Fn(&Record) -> bool) -> anyhow::Result<Record> {
        Ok(self.until_entry(what, |entry| wanted(entry.record.original())).await?.record.original().clone())
    }

    async fn until_entry(&mut self, what: &str, wanted: impl Fn(&Entry) -> bool) -> anyhow::Result<Entry> {
        let ended = || self.process.try_wait().ok().flatten();
        let found = self.journal.until(what, RUN, ended, wanted).await;
        found.with_context(|| {
            std::fs::read_to_string(self.testbed.join(format!("{}.log", self.name))).unwrap_or_default()
        })
    }

    async fn follows(&mut self, leader: &str) -> anyhow::Result<()> {
        let follows = |r: &Record| matches!(r, Record::Following { leader: Some(name), .. } if name == leader);
        let since = self.until_entry("it follows", |entry| follows(&entry.record)).await?.seq;
        let is_copy = |entry: &Entry| matches!(entry.record, Record::Copied { .. }) && entry.seq > since;
        self.until_entry("it has copied from the leader", is_copy).await.map(drop)
    }

    async fn leads_after(&mut self, predecessor: &str) -> anyhow::Result<()> {
        let is_it =
            |r: &Record| matches!(r, Record::Elected { predecessor: Some(one), .. } if one.replica == predecessor);
        self.until("it leads", is_it).await.map(drop)
    }

    /// Waits until it knows the reason of a pause, from a record or from a whole state.
    async fn knows_pause(&mut self, reason: &str) -> anyhow::Result<()> {
        let has_it = |r: &Record| match r {
            Record::Paused { pause, .. } => pause.reason == reason,
            Record::Adopted { state, .. } => state.pause.as_ref().is_some_and(|pause| pause.reason == reason),
            _ => false,
        };
        self.until("it knows the pause", has_it).await.map(drop)
    }

    async fn stop(mut self) -> anyhow::Result<()> {
        self.signal(Signal::TERM)?;
        Ok(self.process.wait().await.map(drop)?)
    }

    async fn request(&mut self) -> anyhow::Result<RequestId> {
        match self.until("approval is requested", |r| matches!(r, Record::Requested { .. })).await? {
            Record::Requested { request } => Ok(request.id),
            other => bail!("not a request: {other:?}"),
        }
    }

    /// On a busy machine a late reading withdraws a request. The next one is approved then.
    async fn approve(&mut self) -> anyhow::Result<()> {
        let mut seen = 0;
        loop {
            let is_next = |entry: &Entry| entry.seq > seen && super::asked(&entry.record);
            let Entry { seq, record, .. } = self.until_entry("approval is requested", is_next).await?;
            let Record::Requested { request } = record else { bail!("not a request") };
            if self.command(&["approve", request.id.as_str(), "--accept-unfenced", WORD]).await.is_ok() {
                return Ok(());
            }
            seen = seq;
        }
    }

    async fn succeeds(&mut self) -> anyhow::Result<()> {
        let end = self.until("the run ends", |r| matches!(r, Record::RunEnded { .. } | Record::Stuck { .. })).await?;
        ensure!(matches!(end, Record::RunEnded { ending: Ending::Succeeded, .. }), "{end:?}");
        Ok(())
    }

    /// Runs the command line at this replica, and returns its output.
    async fn command(&self, words: &[&str]) -> anyhow::Result<String> {
        let mut command = understudy(&self.testbed, self.name, &["understudy".into()])?;
        let output = command.args(words).arg("--config").arg(self.testbed.join("understudy.yaml")).output().await?;
        let (stdout, stderr) = (String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
        ensure!(output.status.success(), "`understudy {}` at {}: {stdout}{stderr}", words.join(" "), self.name);
        Ok(stdout.into_owned())
    }

    async fn status(&self) -> anyhow::Result<Value> {
        Ok(serde_json::from_str(&self.command(&["status", "--json"]).await?)?)
    }

    async fn verify_journal(&self) -> anyhow::Result<()> {
        let state = self.testbed.join(self.name).display().to_string();
        self.command(&["journal", "verify", &state]).await?;
        self.command(&["replay", &state]).await.map(drop)
    }

    fn signal(&self, signal: Signal) -> anyhow::Result<()> {
        let pid = self.process.id().and_then(|pid| Pid::from_raw(pid.try_into().ok()?));
        Ok(kill_process(pid.context("it has ended")?, signal)?)
    }

    /// Its machine is gone, with its directory.
    async fn lose(mut self, rehearsal: &Rehearsal) -> anyhow::Result<()> {
        rehearsal.say(&format!("replica {} is lost with its directory", self.name));
        self.process.kill().await?;
        Ok(std::fs::remove_dir_all(self.testbed.join(self.name))?)
    }

    fn count(&self, wanted: impl Fn(&Record) -> bool) -> usize {
        self.journal.entries().iter().filter(|entry| wanted(&entry.record)).count()
    }
}

/// A single daemon has a recovery point. It is restarted with `high_availability`, as the replica `state`.
async fn upgraded(
    directory: PathBuf,
    console: Console,
    hold_down: &'static str,
) -> anyhow::Result<(Rehearsal, Replica)> {
    let options = TestbedOptions { takeover: "clone", captures: true, hold_down, ..TestbedOptions::default() };
    let mut rehearsal = Rehearsal::begin(&directory, &options, console).await?;
    rehearsal.until("a recovery point is complete at west", SOON, |r| matches!(r, Record::PointArrived { .. })).await?;
    rehearsal.until("the objects are exported", SOON, |r| matches!(r, Record::Exported { .. })).await?;
    rehearsal.signal_daemon(Signal::TERM)?;
    rehearsal.daemon_ends().await;
    let mut first = Replica::start(&rehearsal, "state", None)?;
    first.until("it leads", |r| matches!(r, Record::Elected { predecessor: None, .. })).await?;
    stored_by(&rehearsal, &rehearsal.testbed.world.plan.name).await?;
    Ok((rehearsal, first))
}

async fn b_serves(rehearsal: &Rehearsal) -> anyhow::Result<()> {
    ensure!(rehearsal.download(ARTIFACT).await? == PAYLOAD, "other bytes came back");
    rehearsal.route_is_at(Side::B).await
}

pub async fn leader_lost(directory: PathBuf, console: Console) -> anyhow::Result<Table> {
    let (mut rehearsal, first) = upgraded(directory, console, "8s").await?;
    let mut second = Replica::start(&rehearsal, "second", Some("Intent verify"))?;
    second.follows("state").await?;
    second.until("it finds A healthy", super::verdict(understudy_core::Verdict::Up)).await?;

    rehearsal.kill_a().await;
    second.until("its hold-down begins", |r| matches!(r, Record::HoldDownBegan { .. })).await?;
    first.lose(&rehearsal).await?;
    second.leads_after("state").await?;
    let request = second.request().await?;
    ensure!(second.count(|r| matches!(r, Record::HoldDownBegan { .. })) == 1, "the hold-down began again");

    let mut third = Replica::start(&rehearsal, "third", None)?;
    third.follows("second").await?;
    third.command(&["approve", request.as_str(), "--accept-unfenced", WORD]).await?;
    second.process.wait().await?;
    second.lose(&rehearsal).await?;
    third.leads_after("second").await?;
    third.succeeds().await?;

    b_serves(&rehearsal).await?;
    let is_repeated = |r: &Record| matches!(r, Record::Intent { step: Step::Clone | Step::Start | Step::Check, .. });
    ensure!(third.count(is_repeated) == 0, "a step that was done was started again");
    let report = third.command(&["report"]).await?;
    for told in ["SiteDown", request.as_str(), "approved", "of replica second", "release", "route"] {
        ensure!(report.contains(told), "the report lacks {told:?}:\n{report}");
    }
    third.verify_journal().await?;
    Ok(Table::of(&[], None))
}

pub async fn new_machine(directory: PathBuf, console: Console) -> anyhow::Result<Table> {
    let (mut rehearsal, first) = upgraded(directory, console, "3s").await?;
    let pair = rehearsal.testbed.world.plan.name.clone();
    let answer = first.command(&["pause", &pair, "--reason", "the rack is moved"]).await?;
    ensure!(!answer.contains("not stored"), "{answer}");
    let secrets = rehearsal.testbed.world.b.kube.objects().into_iter().filter(|object| object["kind"] == "Secret");
    for secret in secrets {
        let stored = data_encoding::BASE64.decode(secret["data"]["sealed"].as_str().unwrap_or_default().as_bytes())?;
        ensure!(stored.starts_with(b"understudy-sealed-1"), "{} is not encrypted", secret["metadata"]["name"]);
    }

    rehearsal.kill_a().await;
    first.lose(&rehearsal).await?;
    let mut new = Replica::start(&rehearsal, "new", None)?;
    new.leads_after("state").await?;
    let status = new.status().await?;
    let known = &status["view"]["pairs"][0];
    ensure!(known["pause"]["reason"] == "the rack is moved" && status["replica"]["role"] == "leader", "{status}");
    new.command(&["resume", &pair]).await?;
    let request = new.request().await?;
    new.command(&["approve", request.as_str(), "--accept-unfenced", WORD]).await?;
    new.succeeds().await?;

    b_serves(&rehearsal).await?;
    let report = new.command(&["report"]).await?;
    ensure!(report.contains("  clone started"), "the report lacks the preparation: {report}");
    let is_cloned =
        |r: &Record| matches!(r, Record::Outcome { step: Step::Clone, result: StepResult::Done { .. }, .. });
    let uses_exports =
        |r: &Record| matches!(r, Record::Noted { key, value, .. } if key == "exports" && !value.ends_with("files"));
    ensure!(
        new.count(is_cloned) == 1 && new.count(uses_exports) > 0,
        "it did not clone, or not with the exported objects"
    );
    new.verify_journal().await?;
    Ok(Table::of(&[], None))
}

pub async fn leader_hangs(directory: PathBuf, console: Console) -> anyhow::Result<Table> {
    let (rehearsal, mut first) = upgraded(directory, console, "3s").await?;
    let pair = rehearsal.testbed.world.plan.name.clone();
    let mut second = Replica::start(&rehearsal, "second", None)?;
    second.follows("state").await?;

    first.signal(Signal::STOP)?;
    second.leads_after("state").await?;
    first.signal(Signal::CONT)?;
    first.follows("second").await?;
    first.command(&["pause", &pair, "--reason", "sent to the follower"]).await?;
    for replica in [&first, &second] {
        let status = replica.status().await?;
        ensure!(status["view"]["pairs"][0]["pause"]["reason"] == "sent to the follower", "{status}");
        ensure!(status["replica"]["leader"] == "second", "{status}");
    }

    second.signal(Signal::TERM)?;
    first.leads_after("second").await?;
    second.process.wait().await?;
    first.verify_journal().await?;
    second.verify_journal().await?;
    Ok(Table::of(&[], None))
}

pub async fn disk_hangs(directory: PathBuf, console: Console) -> anyhow::Result<Table> {
    let (mut rehearsal, _first) = upgraded(directory, console, "3s").await?;
    let mut second = Replica::start(&rehearsal, "second", None)?;
    second.follows("state").await?;

    hang_at(&rehearsal.testbed.directory.join("state/disk-probe"))?;
    second.leads_after("state").await?;

    let is_reported = |notice: &Delivery| notice.body.to_string().contains("or the daemon itself hangs");
    tokio::time::timeout(SOON, rehearsal.testbed.world.notify.wait_for(is_reported)).await.context("no alert")?;
    rehearsal.kill_a().await;
    second.request().await?;
    let elections = second
        .count(|record| matches!(record, Record::Elected { predecessor: Some(from), .. } if from.replica == "state"));
    ensure!(elections == 1, "the second replica was elected {elections} times");
    Ok(Table::of(&[], None))
}

pub async fn loop_hangs(directory: PathBuf, console: Console) -> anyhow::Result<Table> {
    let (rehearsal, first) = upgraded(directory, console, "3s").await?;
    let mut second = Replica::start(&rehearsal, "second", None)?;
    second.follows("state").await?;
    second.command(&["pause", &rehearsal.testbed.world.plan.name, "--reason", "it has caught up"]).await?;

    // The event loop writes this file when it is elected.
    hang_at(&rehearsal.testbed.directory.join("second/replica"))?;
    first.stop().await?;
    let lease = format!("understudy.leader.{}", rehearsal.testbed.world.plan.name);
    let is_held = |lease: Option<&Value>| {
        lease.and_then(|lease| lease["spec"]["holderIdentity"].as_str()).is_some_and(|name| name.starts_with("second/"))
    };
    tokio::time::timeout(SOON, rehearsal.testbed.world.b.kube.until("Lease", NAMESPACE, &lease, is_held)).await?;

    Replica::start(&rehearsal, "third", None)?.leads_after("state").await?;
    Ok(Table::of(&[], None))
}

/// Replaces a file by a pipe that nobody reads: whoever writes to it waits forever.
fn hang_at(file: &Path) -> anyhow::Result<()> {
    let pipe = file.with_extension("pipe");
    rustix::fs::mkfifoat(rustix::fs::CWD, &pipe, rustix::fs::Mode::RUSR | rustix::fs::Mode::WUSR)?;
    Ok(std::fs::rename(pipe, file)?)
}

/// The daemon has stopped, and its account may not store the state.
async fn without_rights(directory: PathBuf, console: Console) -> anyhow::Result<Rehearsal> {
    let mut rehearsal = Rehearsal::begin(&directory, &TestbedOptions::default(), console).await?;
    rehearsal.signal_daemon(Signal::TERM)?;
    rehearsal.daemon_ends().await;
    // The rights of an earlier release: no list and no update of Secrets.
    let kube = &rehearsal.testbed.world.b.kube;
    let core = "namespaces configmaps persistentvolumes persistentvolumeclaims pods pods/log events services";
    let groups = ["apps", "coordination.k8s.io", "operator.alaudadevops.io", "storage.k8s.io"];
    let rules = [("*", &[""][..], core), ("*", &groups, "*"), ("get create patch", &[""], "secrets")];
    let token = kube.add_user("earlier", rules.map(|(verbs, groups, of)| Rule::new(verbs, groups, of, "")).into());
    std::fs::write(rehearsal.testbed.directory.join("kubeconfig-b"), kube.kubeconfig_of(&token))?;
    Ok(rehearsal)
}

pub async fn rights_missing(directory: PathBuf, console: Console) -> anyhow::Result<Table> {
    let mut rehearsal = without_rights(directory, console).await?;
    let mut only = Replica::start(&rehearsal, "state", None)?;

    let is_reported = |r: &Record| matches!(r, Record::Alerted { alert, .. } if alert.cause.contains("of Secrets"));
    only.until("the missing rights are reported", is_reported).await?;
    let preflight = only.command(&["preflight"]).await.unwrap_or_else(|error| error.to_string());
    ensure!(preflight.contains("another daemon could not continue"), "{preflight}");
    rehearsal.kill_a().await;
    let request = only.request().await?;
    only.command(&["approve", request.as_str(), "--accept-unfenced", WORD]).await?;
    only.succeeds().await?;

    b_serves(&rehearsal).await?;
    Ok(Table::of(&[], None))
}

pub async fn pairs_changed(directory: PathBuf, console: Console) -> anyhow::Result<Table> {
    let (rehearsal, first) = upgraded(directory, console, "3s").await?;
    let nexus = &rehearsal.testbed.world.plan.name;
    first.command(&["pause", nexus, "--reason", "before the change"]).await?;

    let mut added = Replica::start_for(&rehearsal, "added", &["zone", nexus])?;
    added.follows("state").await?;
    added.command(&["pause", nexus, "--reason", "through the follower"]).await?;
    first.stop().await?;
    added.leads_after("state").await?;
    stored_by(&rehearsal, "zone").await?;
    let mut removed = Replica::start_for(&rehearsal, "removed", &[nexus])?;
    removed.follows("added").await?;
    added.stop().await?;
    removed.leads_after("added").await?;
    stored_by(&rehearsal, nexus).await?;

    // The leader has released the Lease that it needed for the change.
    let mut split = Replica::start_for(&rehearsal, "split", &["zone"])?;
    split.leads_after("added").await?;
    removed.knows_pause("through the follower").await?;
    removed.verify_journal().await?;
    Ok(Table::of(&[], None))
}

pub async fn pair_added(directory: PathBuf, console: Console) -> anyhow::Result<Table> {
    let (rehearsal, first) = upgraded(directory, console, "3s").await?;
    let nexus = &rehearsal.testbed.world.plan.name;
    first.stop().await?;
    let mut leader = Replica::start_for(&rehearsal, "leader", &[nexus])?;
    leader.leads_after("state").await?;
    let mut follower = Replica::start_for(&rehearsal, "follower", &[nexus])?;
    follower.follows("leader").await?;

    Replica::write_settings(&rehearsal, "leader", &["alpha", nexus])?;
    leader.command(&["reload"]).await?;
    leader.command(&["silence", "alpha", "--for", "1h", "--reason", "new"]).await?;
    Replica::write_settings(&rehearsal, "follower", &["alpha", nexus])?;
    follower.command(&["reload"]).await?;

    let is_silenced = |r: &Record| matches!(r, Record::Silenced { .. });
    leader.until("the new pair takes a command", is_silenced).await?;
    follower.until("it has copied the new pair", is_silenced).await?;
    let is_elected = |r: &Record| matches!(r, Record::Elected { pair, .. } if pair.as_str() == nexus);
    ensure!(leader.count(is_elected) == 1, "the reload has interrupted the leader");
    leader.verify_journal().await?;
    leader.stop().await?;
    let continues = |r: &Record| matches!(r, Record::Elected { state, .. } if state.silence.is_some());
    follower.until("it leads the new pair", continues).await?;
    follower.verify_journal().await?;
    Ok(Table::of(&[], None))
}

pub async fn pairs_split(directory: PathBuf, console: Console) -> anyhow::Result<Table> {
    let (rehearsal, first) = upgraded(directory, console, "3s").await?;
    let nexus = &rehearsal.testbed.world.plan.name;
    first.stop().await?;
    let mut both = Replica::start_for(&rehearsal, "both", &["alpha", nexus])?;
    both.leads_after("state").await?;
    stored_by(&rehearsal, "alpha").await?;

    // Neither its first pair nor its first by name is that of the leader.
    let mut moved = Replica::start_for(&rehearsal, "moved", &["beta", nexus])?;
    moved.follows("both").await?;
    ensure!(moved.count(|r| matches!(r, Record::Elected { .. })) == 0, "both have led");
    moved.stop().await?;
    both.stop().await?;
    let mut rest = Replica::start_for(&rehearsal, "rest", &["alpha"])?;
    rest.until("it leads", |r| matches!(r, Record::Elected { .. })).await?;

    let mut apart = Replica::start_for(&rehearsal, "apart", &[nexus])?;
    apart.leads_after("both").await?;
    Ok(Table::of(&[], None))
}

pub async fn pairs_reordered(directory: PathBuf, console: Console) -> anyhow::Result<Table> {
    let rehearsal = without_rights(directory, console).await?;
    let nexus = &rehearsal.testbed.world.plan.name;
    let mut first = Replica::start_for(&rehearsal, "first", &[nexus, "alpha"])?;
    first.until("it leads", |r| matches!(r, Record::Elected { .. })).await?;

    let mut second = Replica::start_for(&rehearsal, "second", &["alpha", nexus])?;

    let is_decided = |r: &Record| matches!(r, Record::Elected { .. } | Record::Following { leader: Some(_), .. });
    let role = second.until("it knows its role", is_decided).await?;
    ensure!(matches!(role, Record::Following { .. }), "both lead");
    Ok(Table::of(&[], None))
}

pub async fn namespaces_differ(directory: PathBuf, console: Console) -> anyhow::Result<Table> {
    let (rehearsal, first) = upgraded(directory, console, "3s").await?;
    let (nexus, settings) = (&rehearsal.testbed.world.plan.name, rehearsal.testbed.settings());
    first.stop().await?;
    let namespace = json!({ "apiVersion": "v1", "kind": "Namespace", "metadata": { "name": "other" } });
    restore(&rehearsal, &[namespace])?;
    let text = std::fs::read_to_string(&settings)?.replace("limits: { ", "limits: { lease_namespace: other, ");
    std::fs::write(&settings, text)?;

    // The pair that is only watched names the namespace that has the state.
    let mut new = Replica::start_for(&rehearsal, "new", &[nexus, "alpha"])?;

    new.leads_after("state").await?;
    Replica::start_for(&rehearsal, "second", &["alpha", nexus])?.follows("new").await?;
    Ok(Table::of(&[], None))
}

pub async fn earlier_secrets(directory: PathBuf, console: Console) -> anyhow::Result<Table> {
    let mut rehearsal =
        Rehearsal::begin(&directory, &TestbedOptions { takeover: "clone", ..Default::default() }, console).await?;
    rehearsal.kill_daemon().await?;
    let secrets: Vec<Value> = serde_json::from_str(include_str!("../../../../agent/tests/format-1/secrets.json"))?;
    restore(&rehearsal, &secrets)?;

    let mut new = Replica::start_for(&rehearsal, "new", &["alpha", &rehearsal.testbed.world.plan.name])?;

    let has_run = |entry: &Entry| matches!(&entry.record, Record::Elected { state, .. } if state.open_run().is_some());
    new.until_entry("it continues the stored run", has_run).await?;
    stored_by(&rehearsal, "alpha").await?;
    Ok(Table::of(&[], None))
}

pub async fn label_removed(directory: PathBuf, console: Console) -> anyhow::Result<Table> {
    let (rehearsal, first) = upgraded(directory, console, "3s").await?;
    first.command(&["pause", &rehearsal.testbed.world.plan.name, "--reason", "it must not be lost"]).await?;
    first.stop().await?;
    let mut backup = back_up(&rehearsal);
    backup.iter_mut().for_each(|secret| secret["metadata"]["labels"] = json!({}));
    delete_secrets(&rehearsal).await?;
    restore(&rehearsal, &backup)?;

    let mut new = Replica::start(&rehearsal, "new", None)?;

    new.knows_pause("it must not be lost").await?;
    new.leads_after("state").await?;
    Ok(Table::of(&[], None))
}

pub async fn state_restored(directory: PathBuf, console: Console) -> anyhow::Result<Table> {
    let (mut rehearsal, mut first) = upgraded(directory, console, "8s").await?;
    let mut second = Replica::start(&rehearsal, "second", None)?;
    second.follows("state").await?;
    // A recovery point that arrived during the run would count as a sign of life.
    second.until("a recovery point has arrived", |r| matches!(r, Record::PointArrived { .. })).await?;
    rehearsal.kill_a().await;
    second.request().await?;
    let backup = back_up(&rehearsal);
    first.approve().await?;
    first.succeeds().await?;
    let has_moved = |r: &Record| matches!(r, Record::RoleChanged { role: Role::AtLocal, .. });
    second.until("it knows that west is active", has_moved).await?;

    let replaced = tokio::time::timeout(SOON, each_restore_is_replaced(&rehearsal, &backup));
    replaced.await.context("the leader does not replace restored Secrets by itself")??;
    second.stop().await?;
    first.stop().await?;
    restore(&rehearsal, &backup)?;
    let pod = rehearsal.testbed.directory.join(format!("second/pods/{}.json", rehearsal.testbed.world.plan.name));
    let newer = std::fs::read_to_string(&pod)? + "\n\n";
    std::fs::write(&pod, &newer)?;
    let mut second = Replica::start(&rehearsal, "second", None)?;
    second.leads_after("state").await?;
    let status = second.status().await?;
    ensure!(status["view"]["pairs"][0]["role"] == json!(Role::AtLocal), "{status}");
    ensure!(std::fs::read_to_string(&pod)? == newer, "an older file has replaced a newer one");
    let is_reported = |r: &Record| matches!(r, Record::Alerted { alert, .. } if alert.cause.contains("was older"));
    second.until("the old state is reported", is_reported).await?;
    second.verify_journal().await?;

    second.stop().await?;
    delete_secrets(&rehearsal).await?;
    let mut empty = Replica::start(&rehearsal, "empty", None)?;
    empty.until("it leads", |r| matches!(r, Record::Elected { .. })).await?;
    let mut second = Replica::start(&rehearsal, "second", None)?;
    tokio::time::timeout(RUN, second.process.wait()).await.context("it has accepted an empty state")??;
    let log = std::fs::read_to_string(rehearsal.testbed.directory.join("second.log"))?;
    ensure!(log.contains("that replica empty does not know"), "{log}");
    b_serves(&rehearsal).await?;
    Ok(Table::of(&[], None))
}

/// Restores `backup`, and waits until the leader has stored its own state again.
///
/// The leader's next routine write would also replace the backup. So this is repeated more often than the leader writes for other reasons.
async fn each_restore_is_replaced(rehearsal: &Rehearsal, backup: &[Value]) -> anyhow::Result<()> {
    const RESTORES: usize = 20;
    for _ in 0..RESTORES {
        restore(rehearsal, backup)?;
        for old in backup {
            let name = old["metadata"]["name"].as_str().unwrap_or_default();
            until_secret(rehearsal, name, |secret| secret["data"] != old["data"]).await?;
        }
    }
    Ok(())
}

/// Waits until the state of the rehearsal's pair has the label of `group`.
async fn stored_by(rehearsal: &Rehearsal, group: &str) -> anyhow::Result<()> {
    let name = format!("understudy.state.{}", rehearsal.testbed.world.plan.name);
    until_secret(rehearsal, &name, |secret| secret["metadata"]["labels"][LABEL] == group).await
}

async fn until_secret(rehearsal: &Rehearsal, name: &str, wanted: impl Fn(&Value) -> bool) -> anyhow::Result<()> {
    let stored = rehearsal.testbed.world.b.kube.until("Secret", NAMESPACE, name, |secret| secret.is_some_and(&wanted));
    tokio::time::timeout(SOON, stored).await.with_context(|| format!("{name} was not stored again"))
}

/// The Secrets of the replicas, as a backup has them.
fn back_up(rehearsal: &Rehearsal) -> Vec<Value> {
    let objects = rehearsal.testbed.world.b.kube.objects().into_iter();
    let copy = |secret: Value| {
        let [name, labels] = ["name", "labels"].map(|key| &secret["metadata"][key]);
        let metadata = json!({ "name": name, "namespace": NAMESPACE, "labels": labels });
        json!({ "apiVersion": "v1", "kind": "Secret", "metadata": metadata, "data": secret["data"] })
    };
    objects.filter(|object| object["metadata"]["labels"][LABEL].is_string()).map(copy).collect()
}

fn restore(rehearsal: &Rehearsal, backup: &[Value]) -> anyhow::Result<()> {
    for secret in backup {
        rehearsal.testbed.world.b.kube.put(secret).map_err(|refusal| anyhow::anyhow!(refusal.message))?;
    }
    Ok(())
}

async fn delete_secrets(rehearsal: &Rehearsal) -> anyhow::Result<()> {
    let cluster = Cluster::Kubeconfig(rehearsal.testbed.directory.join("kubeconfig-b"));
    let secrets = kube::Api::<Secret>::namespaced(client(&cluster, Timeouts::default()).await?, NAMESPACE);
    for secret in back_up(rehearsal) {
        secrets.delete(secret["metadata"]["name"].as_str().unwrap_or_default(), &Default::default()).await?;
    }
    Ok(())
}
