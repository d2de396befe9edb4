//! `capture`: compares the exported objects with the active site, and renews them.
//!
//! Where the daemon exports them by itself, this does one of its rounds at once, or lists the versions; the user's files stay as they are.
//! Elsewhere it renews these files. Start reading at [`capture`].

use std::path::Path;
use std::sync::Arc;

use jiff::Timestamp;
use serde_json::{Value, json};
use understudy_actions::ReadContext;
use understudy_actions::capture::{changes, renew};
use understudy_actions::exports::{self, ExportRound, Validation, Version, may_read, versions};
use understudy_config::{Loaded, Pair};
use understudy_core::{Role, millis};
use understudy_words::text::{Page, duration};

use super::client::{self, Endpoint};
use super::outcome::{Exit, Failure, Outcome, print};
use super::preflight::{chosen, follow_images};
use crate::monitor::probes::Clients;
use crate::resources::exported::{captures, named, shown};

/// Shows what has changed at the active site since the export, and stores it unless that is not wanted.
pub async fn capture(
    mut loaded: Loaded,
    daemon: &Endpoint,
    pair: Option<&str>,
    dry_run: bool,
    lists: bool,
    json: bool,
) -> Outcome {
    if loaded.config.pairs.iter().any(captures) {
        follow_images(&mut loaded)?;
        may_read(&loaded.config.state.file).map_err(|fault| Failure::new(Exit::Failed, fault))?;
    }
    let (config, policy) = (&loaded.config, loaded.policy());
    let pairs = chosen(config, pair)?;
    let mut page = Page::default();
    if lists {
        pairs.iter().for_each(|(_, pair)| list(&mut page, pair, &config.state.file));
        let all: Vec<Value> = pairs.iter().map(|(_, pair)| as_json(pair, &config.state.file, None)).collect();
        return print(json, &all, |_| page.into());
    }
    let clients = Clients::of(&config.clusters).await.map_err(|error| Failure::new(Exit::Usage, error))?;
    let Some(active) = &clients.primary else {
        return Err(Failure::usage("the settings name no API server of the active site: add it"));
    };
    let (mut exit, mut all) = (Exit::Done, Vec::new());
    for (n, pair) in pairs {
        let (ended, changes) = if captures(pair) {
            let ctx = clients.context(Arc::new(pair.clone()), &policy.pairs[n].sites, &config.state.file);
            stands_by(daemon, &pair.name).await?;
            one_round(&mut page, &ctx, dry_run).await?
        } else {
            of_files(&mut page, pair, active, dry_run).await?
        };
        exit = if exit == Exit::Done { ended } else { exit };
        all.push(as_json(pair, &config.state.file, Some(changes)));
    }
    print(json, &all, |_| page.into())?;
    Ok(exit)
}

/// The exit code for a pair, and what has changed at its active site.
type Compared = Result<(Exit, Vec<String>), Failure>;

fn as_json(pair: &Pair, state: &Path, changes: Option<Vec<String>>) -> Value {
    let version = |version: &Version| {
        let (trial, why) = match &version.trial {
            Validation::Proven { .. } => ("proven", None),
            Validation::Untried => ("untried", None),
            Validation::Refused { why } => ("refused", Some(why)),
        };
        json!({ "taken": version.taken, "trial": trial, "why": why, "changes": version.changes })
    };
    json!({ "pair": pair.name, "changes": changes, "versions": versions(pair, state).iter().map(version).collect::<Vec<_>>() })
}

/// Renews the files that the settings name.
async fn of_files(page: &mut Page, pair: &Pair, active: &kube::Client, dry_run: bool) -> Compared {
    let found = if dry_run { changes(pair, active).await } else { renew(pair, active).await };
    let found = found.map_err(|fault| Failure::new(Exit::Failed, fault))?;
    if found.is_empty() {
        page.line(format!("{}: nothing has changed since the export", pair.name));
    }
    let found: Vec<String> =
        found.iter().map(|change| format!("{}: {}", change.object, change.what.join(", "))).collect();
    for change in &found {
        let verb = if dry_run { "has changed" } else { "renewed" };
        page.line(format!("{}: {verb}: {change}", pair.name));
    }
    Ok((if !found.is_empty() && dry_run { Exit::NotWell } else { Exit::Done }, found))
}

/// Refuses a round while the service is moved, or runs at this site: the other one is not the one to copy then. Without a daemon
/// an operator knows that alone.
async fn stands_by(daemon: &Endpoint, pair: &str) -> Result<(), Failure> {
    let status = match client::status(daemon).await {
        Ok(status) => status,
        Err(Failure { exit: Exit::Unreachable, .. }) => return Ok(()),
        Err(failure) => return Err(failure),
    };
    let Some(pair) = status.view.pairs.iter().find(|known| known.name == pair) else { return Ok(()) };
    if pair.role == Role::AtRemote && pair.run.as_ref().is_none_or(|run| run.has_ended()) {
        return Ok(());
    }
    let message = format!("{}: nothing is exported while a run is open, or this site is the active one", pair.name);
    Err(Failure::new(Exit::Refused, anyhow::anyhow!(message)))
}

async fn one_round(page: &mut Page, ctx: &ReadContext, dry_run: bool) -> Compared {
    let name = &ctx.pair.name;
    if dry_run {
        let changes = exports::changes(ctx).await.map_err(|fault| Failure::new(Exit::Failed, fault))?;
        add_changes(page, name, "has changed", &changes);
        return Ok((if changes.is_empty() { Exit::Done } else { Exit::NotWell }, changes));
    }
    let done = exports::round(ctx).await.map_err(|fault| Failure::new(Exit::Failed, fault))?;
    let ExportRound { changes, versions } = done;
    add_changes(page, name, "exported", &changes);
    page.line(format!("{name}: a failover uses the {}", shown(&ctx.pair, &ctx.state).trim_start_matches("the ")));
    let is_proven = versions.first().is_some_and(|newest| matches!(newest.trial, Validation::Proven { .. }));
    Ok((if is_proven { Exit::Done } else { Exit::NotWell }, changes))
}

fn add_changes(page: &mut Page, pair: &str, verb: &str, changes: &[String]) {
    if changes.is_empty() {
        page.line(format!("{pair}: nothing has changed since the last export"));
    }
    changes.iter().for_each(|change| page.line(format!("{pair}: {verb}: {change}")));
}

fn list(page: &mut Page, pair: &Pair, state: &Path) {
    let all = versions(pair, state);
    page.line(match all.len() {
        0 => format!("{}: no version is stored; a failover uses the files that the settings name", pair.name),
        stored => format!("{}: {stored} versions", pair.name),
    });
    let now = Timestamp::now();
    let row = |version: &Version| {
        let age = now.duration_since(version.taken).unsigned_abs();
        let trial = match &version.trial {
            Validation::Proven { .. } => "proven".to_owned(),
            Validation::Untried => "not tried yet".to_owned(),
            Validation::Refused { why } => format!("NOT USED: {why}"),
        };
        vec![named(version), format!("{} ago", duration(millis(age))), trial, version.changes.join("; ")]
    };
    page.table("  ", &all.iter().map(row).collect::<Vec<_>>());
}
