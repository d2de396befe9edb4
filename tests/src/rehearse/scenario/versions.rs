//! Other versions of Nexus than 3.71, and proxies that hide its name.

use std::path::PathBuf;

use anyhow::ensure;
use understudy_core::{FenceOutcome, Question, Record, Step, StepResult};

use super::{RUN, SOON, WORD, b_serves};
use crate::fake::nexus::{Header, Version};
use crate::fake::side::Side;
use crate::rehearse::console::Show;
use crate::rehearse::driver::{PAYLOAD, Play};
use crate::rehearse::table::Table;
use crate::rehearse::testbed::Wishes;

/// What a user uploads right before a move: no recovery point holds it yet.
const LAST: &str = "raw/rehearsal/last.bin";

pub async fn takeover_on_3_91(directory: PathBuf, show: Show) -> anyhow::Result<Table> {
    let mut play = with_a_point(directory, Version::V3_91, Header::Dropped, show).await?;

    play.kill_a().await;
    let request = play.question(Question::Failover, SOON).await?;
    play.until("the clone is checked", SOON, says(Step::Check, "only its isolation")).await?;
    play.human(&["approve", request.id.as_str(), "--accept-unfenced", WORD]).await?;
    ensure!(play.run_ends(RUN).await?, "the run did not succeed");
    b_serves(&mut play).await?;
    let table = play.table();

    play.upload(LAST, PAYLOAD).await?;
    play.stage.world.a.restart().await?;
    let is_fenced = |r: &Record| matches!(r, Record::RefenceEnded { outcome: FenceOutcome::Confirmed { .. }, .. });
    play.until("A is fenced again", SOON, is_fenced).await?;
    ensure!(!play.stage.world.a.nexus.is_running().await, "Nexus at A still runs");
    let pair = play.stage.world.plan.name.clone();
    play.human(&["return", &pair, "--reason", "A is repaired", "--wait"]).await?;
    play.route_is_at(Side::A).await?;
    ensure!(play.download(LAST).await? == PAYLOAD, "{LAST} did not come back");
    ensure!(!play.stage.world.b.nexus.is_running().await, "Nexus at B still runs");
    Ok(table)
}

pub async fn switchover_of_each(directory: PathBuf, show: Show) -> anyhow::Result<Table> {
    // One after the other: four daemons with these short timers suspect themselves on a busy machine.
    let one = |version: Version, header| switchover(directory.join(format!("{version:?}")), version, header, show);
    one(Version::V3_71, Header::Replaced).await?;
    one(Version::V3_76, Header::Shown).await?;
    one(Version::V3_81, Header::Dropped).await?;
    one(Version::V3_91, Header::Replaced).await
}

async fn switchover(directory: PathBuf, version: Version, header: Header, show: Show) -> anyhow::Result<Table> {
    let mut play = with_a_point(directory, version, header, show).await?;
    let pair = play.stage.world.plan.name.clone();

    play.upload(LAST, PAYLOAD).await?;
    play.human(&["switchover", &pair, "--wait"]).await?;

    b_serves(&mut play).await?;
    ensure!(play.download(LAST).await? == PAYLOAD, "{version:?}: the last upload is lost");
    let fence = if version.has_read_only_mode() { "is read-only" } else { "no volume attached" };
    ensure!(play.has(says(Step::Fence, fence)), "{version:?}: the fence did not report {fence:?}");
    ensure!(play.stage.world.a.nexus.is_running().await == version.has_read_only_mode(), "{version:?}: Nexus at A");
    play.upload("raw/rehearsal/at-b.bin", PAYLOAD).await?;
    ensure!(play.pages().is_empty(), "{version:?}: somebody was paged: {:?}", play.pages());
    Ok(play.table())
}

pub async fn cancelled_on_3_91(directory: PathBuf, show: Show) -> anyhow::Result<Table> {
    let mut play = with_a_point(directory, Version::V3_91, Header::Replaced, show).await?;
    let pair = play.stage.world.plan.name.clone();
    play.stage.world.b.nexus.move_blobs("/mnt/shared");

    play.upload(LAST, PAYLOAD).await?;
    play.human(&["switchover", &pair]).await?;

    play.until("Nexus at A is started again", RUN + SOON, says(Step::Unfence, "takes writes again")).await?;
    play.until("the run has ended", RUN, |r| matches!(r, Record::RunEnded { .. })).await?;
    ensure!(play.has(says(Step::Fence, "no volume attached")), "Nexus at A was never stopped");
    play.route_is_at(Side::A).await?;
    ensure!(play.download(LAST).await? == PAYLOAD, "the last upload is lost");
    play.upload("raw/rehearsal/afterwards.bin", PAYLOAD).await?;
    play.verify_journal().await?;
    Ok(play.table())
}

/// Both sites have this Nexus, and a recovery point of it is complete at B.
async fn with_a_point(directory: PathBuf, version: Version, header: Header, show: Show) -> anyhow::Result<Play> {
    let mut play = Play::begin(&directory, &Wishes { takeover: "clone", ..Wishes::default() }, show).await?;
    for side in [Side::A, Side::B] {
        play.stage.world.site(side).nexus.play(version, header);
    }
    play.journal.look()?;
    let before = play.journal.newest();
    play.until_entry("a recovery point is complete at B", SOON, |entry| {
        entry.seq > before && matches!(entry.record, Record::PointArrived { .. })
    })
    .await?;
    Ok(play)
}

/// The step is done, and its result has these words.
fn says(step: Step, words: &'static str) -> impl Fn(&Record) -> bool {
    move |record| {
        matches!(record, Record::Outcome { step: ended, result: StepResult::Done { detail, .. }, .. }
            if *ended == step && detail.contains(words))
    }
}
