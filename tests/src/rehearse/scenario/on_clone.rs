//! Takeovers on a clone.

use std::path::PathBuf;

use anyhow::ensure;
use understudy_core::{Question, Record, Role, Step, StepResult, Writes};

use super::{RUN, SOON, WORD, b_serves};
use crate::fake::side::Side;
use crate::rehearse::console::Show;
use crate::rehearse::driver::{ARTIFACT, PAYLOAD, Play};
use crate::rehearse::table::Table;
use crate::rehearse::testbed::Wishes;

/// What a user uploads while B serves.
const LATER: &str = "raw/rehearsal/later.bin";

fn has_ended(step: Step) -> impl Fn(&Record) -> bool {
    move |record| matches!(record, Record::Outcome { step: ended, result: StepResult::Done { .. }, .. } if *ended == step)
}

/// A serves, and what the user has uploaded is in a recovery point at B.
async fn with_a_point(directory: PathBuf, show: Show) -> anyhow::Result<Play> {
    let mut play = Play::begin(&directory, &Wishes { takeover: "clone", ..Wishes::default() }, show).await?;
    play.until("a recovery point is complete at B", SOON, |r| matches!(r, Record::PointArrived { .. })).await?;
    Ok(play)
}

/// A dies, and Nexus serves on a clone as soon as a human has said yes.
async fn taken_over(play: &mut Play) -> anyhow::Result<()> {
    play.kill_a().await;
    let request = play.question(Question::Failover, SOON).await?;
    play.until("Nexus is ready at B", SOON, has_ended(Step::Check)).await?;
    play.human(&["approve", request.id.as_str(), "--accept-unfenced", WORD]).await?;
    ensure!(play.run_ends(RUN).await?, "the run did not succeed");
    b_serves(play).await
}

pub async fn ready_before_the_yes(directory: PathBuf, show: Show) -> anyhow::Result<Table> {
    let mut play = with_a_point(directory, show).await?;

    taken_over(&mut play).await?;

    ensure!(!play.has(|r| matches!(r, Record::Intent { step: Step::Promote, .. })), "an image was promoted");
    let objects = play.stage.world.b.kube.objects();
    let volume = objects.iter().find(|object| object["kind"] == "PersistentVolume").map(|volume| &volume["spec"]);
    let is_ordinary = |spec: &serde_json::Value| {
        spec["csi"]["volumeAttributes"]["staticVolume"].is_null() && spec["persistentVolumeReclaimPolicy"] == "Retain"
    };
    ensure!(volume.is_some_and(is_ordinary), "the volume is not a retained one of the provisioner: {volume:?}");
    Ok(play.table())
}

pub async fn there_and_back(directory: PathBuf, show: Show) -> anyhow::Result<Table> {
    let mut play = with_a_point(directory, show).await?;
    taken_over(&mut play).await?;
    play.upload(LATER, PAYLOAD).await?;

    play.say("power is back at A");
    play.stage.world.a.restart().await?;
    play.until("A is fenced again", SOON, |r| matches!(r, Record::OldSiteRead { writes: Writes::Refused, .. })).await?;
    let pair = play.stage.world.plan.name.clone();
    let (code, said) = play.command(&["return", &pair, "--dry-run"]).await?;
    ensure!(code == 0 && said.contains("have changed") && said.contains("uploads are refused"), "{said}");
    play.human(&["return", &pair, "--reason", "A is repaired", "--wait"]).await?;

    play.until("A is active", SOON, |r| matches!(r, Record::RoleChanged { role: Role::AtRemote, .. })).await?;
    play.route_is_at(Side::A).await?;
    let (_, status) = play.command(&["status"]).await?;
    ensure!(status.contains("understudy inspect"), "status names no kept snapshot: {status}");
    for artifact in [ARTIFACT, LATER] {
        ensure!(play.download(artifact).await? == PAYLOAD, "{artifact} did not come back whole");
    }
    nothing_is_left(&play)?;
    play.verify_journal().await?;
    Ok(play.table())
}

pub async fn false_alarm(directory: PathBuf, show: Show) -> anyhow::Result<Table> {
    let mut play = with_a_point(directory, show).await?;

    play.hurt_now("A hangs, and goes on a while later");
    play.stage.world.a.freeze();
    play.until("Nexus is ready at B", SOON, has_ended(Step::Check)).await?;
    play.stage.world.a.thaw();

    play.until("what was prepared is taken away", SOON, has_ended(Step::Discard)).await?;
    play.until("the run has ended", SOON, |r| matches!(r, Record::RunEnded { .. })).await?;
    ensure!(play.download(ARTIFACT).await? == PAYLOAD, "other bytes came back");
    play.route_is_at(Side::A).await?;
    nothing_is_left(&play)?;
    play.verify_journal().await?;
    Ok(play.table())
}

pub async fn drill(directory: PathBuf, show: Show) -> anyhow::Result<Table> {
    let mut play = with_a_point(directory, show).await?;

    let pair = play.stage.world.plan.name.clone();
    play.human(&["drill", &pair, "--wait"]).await?;

    play.route_is_at(Side::A).await?;
    nothing_is_left(&play)?;
    play.verify_journal().await?;
    Ok(play.table())
}

/// No object at B bears the mark of a run, but the namespace, in which others may have something by now.
fn nothing_is_left(play: &Play) -> anyhow::Result<()> {
    let objects = play.stage.world.b.kube.objects();
    let is_ours = |object: &&serde_json::Value| !object["metadata"]["annotations"]["understudy/run"].is_null();
    let ours = objects.iter().filter(|object| object["kind"] != "Namespace").filter(is_ours);
    let left: Vec<String> = ours.map(|object| format!("{} {}", object["kind"], object["metadata"]["name"])).collect();
    ensure!(left.is_empty(), "left at B: {left:?}");
    let images = play.stage.world.ceph.image_names(Side::B);
    ensure!(images == [play.stage.world.plan.image()], "images at B: {images:?}");
    Ok(())
}
