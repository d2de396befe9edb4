//! Planned moves by promote.

use std::path::PathBuf;

use anyhow::ensure;
use tokio::process::Command;
use understudy_core::{Record, Step, StepResult};

use super::{RUN, SOON, b_serves};
use crate::fake::ceph::PromoteFault;
use crate::fake::ceph::model::Image;
use crate::fake::effects::Kind;
use crate::fake::side::Side;
use crate::rehearse::console::Show;
use crate::rehearse::driver::{PAYLOAD, Play};
use crate::rehearse::table::Table;
use crate::rehearse::testbed::Wishes;

/// What users upload right before each move: no snapshot holds it yet.
const LAST: [&str; 2] = ["raw/rehearsal/last-at-a.bin", "raw/rehearsal/last-at-b.bin"];

pub async fn there_and_back(directory: PathBuf, show: Show) -> anyhow::Result<Table> {
    let mut play = Play::begin(&directory, &Wishes::default(), show).await?;
    let pair = play.stage.world.plan.name.clone();

    play.upload(LAST[0], PAYLOAD).await?;
    play.human(&["switchover", &pair, "--wait"]).await?;
    b_serves(&mut play).await?;
    play.upload(LAST[1], PAYLOAD).await?;
    play.human(&["return", &pair, "--wait"]).await?;

    a_serves_alone(&mut play, &LAST).await?;
    play.journal.look()?;
    let (code, report) = play.command(&["report", &play.run_id()?, "--html=zh"]).await?;
    ensure!(code == 0 && report.contains("<html lang=\"zh") && report.ends_with("</html>"), "{report}");
    ensure!(play.pages().is_empty(), "somebody was paged: {:?}", play.pages());
    Ok(play.table())
}

pub async fn fails(directory: PathBuf, show: Show) -> anyhow::Result<Table> {
    let [stalled, refused, unstarted] = [Step::Demote, Step::CleanPromote, Step::Deploy]
        .map(|step| fails_in(directory.join(step.to_string()), step, show));
    let (led, cut) = (led_by_hand(directory.join("led"), show), cut_off(directory.join("cut"), show));
    Ok(tokio::try_join!(stalled, refused, unstarted, led, cut)?.2)
}

/// The Ceph at A stops answering in the middle of a return. A daemon there could take over now, so that an operator must decide.
async fn cut_off(directory: PathBuf, show: Show) -> anyhow::Result<()> {
    let mut play = Play::begin(&directory, &Wishes::default(), show).await?;
    let world = &play.stage.world;
    let (pair, image, ceph) = (world.plan.name.clone(), world.plan.image(), world.ceph.clone());
    play.human(&["switchover", &pair, "--wait"]).await?;
    stall_once_nexus_is_stopped(&play);
    play.human(&["return", &pair]).await?;
    tokio::time::timeout(RUN, ceph.until(Side::B, &image, |image| !image.primary())).await?;

    ceph.freeze(Side::A);
    play.journal.look()?;
    let run = play.run_id()?;
    play.human(&["abandon", &run, "--reason", "A is lost"]).await?;

    play.until("the way back was tried", RUN + SOON, |r| matches!(r, Record::Outcome { step: Step::RollBack, .. }))
        .await?;
    ensure!(ceph.inspect(Side::B, &image, Image::primary) == Some(false), "B was promoted without a look at A");

    let mut promote = Command::new(ceph.programs().join("rbd"));
    promote.arg("-c").arg(ceph.conf(Side::B)).args(["mirror", "image", "promote"]);
    let promoted = promote.arg(format!("{}/{image}", play.stage.world.plan.pool)).output().await?;
    ensure!(promoted.status.success(), "{promoted:?}");
    play.human(&["retry", &run, "roll-back"]).await?;
    play.until("the run has ended", RUN, |r| matches!(r, Record::RunEnded { run: ended, .. } if ended.as_str() == run))
        .await?;
    b_serves(&mut play).await
}

fn stall_once_nexus_is_stopped(play: &Play) {
    let ceph = play.stage.world.ceph.clone();
    play.stage.world.ledger.watch(move |effect| {
        if effect.kind == Kind::Delete {
            ceph.hold_sync(Some(0));
        }
    });
}

/// Nexus at B takes too long for the daemon, and somebody leads users there by hand.
async fn led_by_hand(directory: PathBuf, show: Show) -> anyhow::Result<()> {
    let mut play = Play::begin(&directory, &Wishes::default(), show).await?;
    let pair = play.stage.world.plan.name.clone();
    play.stage.world.b.kill_nexus(&pair, true).await;
    play.human(&["switchover", &pair]).await?;

    play.stage.world.balancer.lead_by_hand(Side::B.name());

    let refuses =
        |r: &Record| matches!(r, Record::Outcome { step: Step::RollBack, result: StepResult::Failed { .. }, .. });
    play.until("the way back is refused", RUN + SOON, refuses).await?;
    ensure!(play.stage.world.b.kube.objects().iter().any(|object| object["kind"] == "Nexus"), "Nexus at B was deleted");
    Ok(())
}

async fn fails_in(directory: PathBuf, failing: Step, show: Show) -> anyhow::Result<Table> {
    let mut play = Play::begin(&directory, &Wishes::default(), show).await?;
    play.upload(LAST[0], PAYLOAD).await?;
    let world = &play.stage.world;
    let (pair, ceph) = (world.plan.name.clone(), world.ceph.clone());
    match failing {
        Step::Demote => stall_once_nexus_is_stopped(&play),
        Step::CleanPromote => ceph.set_promote_fault(PromoteFault::Fail(16)),
        _ => world.b.kill_nexus(&pair, true).await,
    }

    play.human(&["switchover", &pair]).await?;

    let stops =
        |r: &Record| matches!(r, Record::RunStopping { why, .. } if why.starts_with(&format!("{failing} failed")));
    play.until("the run is taken back", RUN + SOON, stops).await?;
    play.stage.world.ceph.set_promote_fault(PromoteFault::None);
    play.until("the run has ended", RUN, |r| matches!(r, Record::RunEnded { .. })).await?;
    a_serves_alone(&mut play, &LAST[..1]).await?;
    Ok(play.table())
}

async fn a_serves_alone(play: &mut Play, uploads: &[&str]) -> anyhow::Result<()> {
    play.route_is_at(Side::A).await?;
    for upload in uploads {
        ensure!(play.download(upload).await? == PAYLOAD, "{upload} did not come back whole");
    }
    play.upload("raw/rehearsal/afterwards.bin", PAYLOAD).await?;
    let world = &play.stage.world;
    let is_a_copy = |image: &Image| !image.primary() && !image.split_brain;
    ensure!(world.ceph.inspect(Side::B, &world.plan.image(), is_a_copy) == Some(true), "B has no copy");
    ensure!(!world.b.kube.objects().iter().any(|object| object["kind"] == "Nexus"), "a Nexus is left at B");
    // The load balancer objects to every way back.
    let mut at_the_sites = world.ledger.all().into_iter().filter(|effect| effect.place != "lb");
    let wrong = at_the_sites.find(|effect| effect.kind == Kind::Objection || effect.detail == "force");
    ensure!(wrong.is_none(), "{wrong:?}");
    play.verify_journal().await
}
