//! The scenarios of `rehearse` that a kept history plays.

use std::path::PathBuf;

use anyhow::bail;
use understudy_agent::journal::read_all;

use super::play_apart;
use crate::rehearse::console::Console;
use crate::rehearse::scenario::Scenario;
use crate::rehearse::table::Table;
use crate::roles::INSTALLED;

macro_rules! scenarios {
    ($($name:literal, $file:literal, $states:literal;)*) => {
        /// They follow the scenarios in real time.
        pub const ALL: &[Scenario] = &[$(Scenario {
            name: $name,
            states: $states,
            run: |directory, console| Box::pin(play(include_str!(concat!("../../histories/kept/", $file, ".txt")), directory, console)),
        }),*];
    };
}

scenarios! {
    "false-alarm", "false-alarm", "A comes back before the approval: the clone and its objects are removed";
    "drill", "drill", "a drill shows that B would serve, and leaves nothing";
    "denied", "denied", "an operator denies the request: nothing is written, and it is not repeated in this outage";
    "promotion-cancelled", "promotion-cancelled", "a promotion is cancelled after it has made its claim: a takeover on a clone still works";
    "returns-before-promote", "returns-before-promote", "A recovers before the promote: the run is cancelled, and mirroring resumes";
    "published-by-hand", "published-while-the-daemon-hangs", "the daemon hangs, and the prepared Nexus is published by hand: the daemon keeps it, fences A, and `return` works";
    "old-state", "old-state-after-a-takeover", "after a takeover the daemon starts on a backup from before the outage: the same";
    "wrong-route", "wrong-route", "the route of a healthy pair is pointed to the standby: an outage, and no change of roles";
}

/// Plays the history, and then prints its acts and its journal.
async fn play(text: &str, directory: PathBuf, console: Console) -> anyhow::Result<Table> {
    console.say("this scenario runs in simulated time; site A is gz, and site B is sh");
    if std::env::var_os(INSTALLED).is_some() {
        eprintln!(
            "rehearse: only the built-in daemon can run in simulated time, so this scenario does not test {INSTALLED}"
        );
    }
    let (history, place) = (text.parse()?, directory.clone());
    let (played, _) = tokio::task::spawn_blocking(move || play_apart(&history, Some(&place))).await??;
    let mut entries = if played.acts.is_empty() { Vec::new() } else { read_all(&directory.join("state"))? };
    let first_ms = played.acts.first().map(|(wall_ms, _)| *wall_ms);
    let at = |wall_ms: i64| console.at_ms(wall_ms - first_ms.unwrap_or(wall_ms));
    entries.retain(|entry| Some(entry.at.wall_ms) >= first_ms);
    let mut acts = played.acts.iter().peekable();
    for entry in &entries {
        while let Some((wall_ms, act)) = acts.next_if(|(wall_ms, _)| *wall_ms <= entry.at.wall_ms) {
            at(*wall_ms).event(act);
        }
        at(entry.at.wall_ms).record(entry);
    }
    if let Some(fault) = played.fault {
        bail!(fault);
    }
    Ok(Table::of(&entries, first_ms))
}
