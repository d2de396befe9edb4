//! The objects of A, exported by the daemon itself.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::ensure;
use serde_json::json;
use tokio::time::Instant;
use understudy_core::Record;

use super::{RUN, SOON, b_serves, die_and_approve};
use crate::rehearse::console::Show;
use crate::rehearse::driver::Play;
use crate::rehearse::table::Table;
use crate::rehearse::testbed::Wishes;

const SECRET: &str = "nexus-root-password";

pub async fn exports_follow(directory: PathBuf, show: Show) -> anyhow::Result<Table> {
    let mut play = Play::begin(&directory, &Wishes { captures: true, ..Wishes::default() }, show).await?;
    let (pair, namespace) = (play.stage.world.plan.name.clone(), play.stage.world.plan.namespace.clone());
    until_said(&play, &["status"], ", proven").await?;

    play.say("somebody gives Nexus at A a licence");
    let mut secret = play.stage.world.a.kube.object("Secret", &namespace, SECRET).unwrap_or_default();
    secret["data"]["licence"] = json!("bmV3");
    secret["metadata"].as_object_mut().into_iter().for_each(|metadata| {
        metadata.retain(|key, _| ["name", "namespace"].contains(&key.as_str()));
    });
    play.stage.world.a.kube.put(&secret).map_err(|refusal| anyhow::anyhow!(refusal.message))?;
    until_said(&play, &["capture", &pair, "--list"], "key licence is new").await?;
    until_said(&play, &["capture", &pair], "nothing has changed since the last export").await?;
    die_and_approve(&mut play).await?;

    ensure!(play.run_ends(RUN).await?, "the run did not succeed");
    let restored = play.stage.world.b.kube.object("Secret", &namespace, SECRET).unwrap_or_default();
    ensure!(restored["data"]["licence"] == "bmV3", "B has an older Secret");
    ensure!(play.has(|r| matches!(r, Record::Noted { key, .. } if key == "exports")), "the choice was not journaled");
    b_serves(&mut play).await?;
    Ok(play.table())
}

/// Gives a command again and again, until it says what is wanted.
async fn until_said(play: &Play, command: &[&str], wanted: &str) -> anyhow::Result<()> {
    let end = Instant::now() + SOON;
    loop {
        let (_, said) = play.command(command).await?;
        if said.contains(wanted) {
            return Ok(());
        }
        ensure!(Instant::now() < end, "`understudy {}` did not say {wanted:?}: {said}", command.join(" "));
        tokio::time::sleep(Duration::from_millis(300)).await;
    }
}
