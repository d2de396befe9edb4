//! `uninstall`: adds what only the daemon's state shows to the plan of [`Removal`], prints that, and carries it out.

use std::collections::BTreeSet;
use std::path::Path;

use anyhow::{Context as _, anyhow};
use understudy_config::{Config, Loaded, Pair, Span};
use understudy_core::{DurablePair, PairName, Record};
use understudy_setup::ask::Prompter;
use understudy_setup::title_of;
use understudy_setup::uninstall::{Plan, Removal, Unfinished};
use understudy_words::text::one_line;

use super::arguments::Uninstall;
use super::client::{self, Endpoint};
use super::init::{DEFAULT_DIRECTORY, accesses};
use super::outcome::{Exit, Failure, Outcome, print_json, progress, remark};
use super::preflight::{chosen, follow_images};
use super::typed::only_pair;
use crate::http::api::SOCKET;
use crate::replica::{Checkpoint, STATE, secret_store};
use crate::store::journal::{self, Routine};

/// - `settings`: the file that was `loaded`. Without it, or with `--nexus`, only what an unfinished `init` has made is removed.
pub async fn uninstall(wanted: Uninstall, mut loaded: Option<Loaded>, settings: &Path, json: bool) -> Outcome {
    let line = |text: &str| progress(json, &format!("{}\n", one_line(text)));
    let Uninstall { pair, logins, nexus, url, address, ca, apply, discard } = wanted;
    let prompter = Prompter::new(json);
    let installed = match loaded.as_mut().filter(|_| nexus.is_none()) {
        Some(loaded) => {
            follow_images(loaded)?;
            Some((loaded.config.clone(), pair_of(&loaded.config, pair)?.clone()))
        }
        None => None,
    };
    let (sites, login) = accesses(logins, &address, &prompter)?;
    let removal = match &installed {
        Some((config, pair)) => {
            let mut named = [&config.site].into_iter().chain(&config.other_site);
            if let Some(site) = named.find(|name| sites.iter().all(|site| site.name != **name)) {
                return Err(Failure::usage(format!(
                    "the settings have the site {site}: name it with --active or --standby"
                )));
            }
            remark(&format!("{}: reading both sites", pair.name));
            let directory = settings.parent().unwrap_or(Path::new(""));
            Box::pin(Removal::open((config, pair, directory), &sites, login)).await?.map_err(refused)?
        }
        None => {
            if nexus.is_none() {
                remark(&format!("{} does not exist: looking for what an unfinished init has made", settings.display()));
            }
            let pairs = loaded.iter().flat_map(|loaded| &loaded.config.pairs);
            let pairs = pairs.map(|pair| (pair.name.clone(), title_of(pair))).collect();
            let wanted = Unfinished { nexus, url, ca, directory: DEFAULT_DIRECTORY.into(), pairs };
            Box::pin(Removal::open_unfinished(&wanted, &sites, login, &prompter)).await?
        }
    };
    let of_state = async || match &installed {
        Some((config, pair)) => of_daemon(config, pair, &removal).await,
        None => Ok(BTreeSet::new()),
    };
    let complete = async |plan: &mut Plan| {
        plan.obstacles.extend(of_state().await?);
        plan.needs_consent.retain(|name, _| !discard.contains(name));
        Ok(())
    };
    let name = removal.pair();
    let mut plan = Box::pin(removal.survey()).await?;
    // A daemon that was stopped during a write has not released it.
    if plan.is_leased && of_state().await?.is_empty() {
        remark(&format!("{name}: waiting {} for its lease to expire", Span(removal.lease())));
        tokio::time::sleep(removal.lease()).await;
        plan = Box::pin(removal.survey()).await?;
    }
    complete(&mut plan).await?;
    show(&plan, &line);
    if let Some(why) = plan.refusal() {
        return Err(refused(why));
    }
    let mut left = plan.lines();
    if apply && !left.is_empty() {
        line("");
        plan = Box::pin(removal.apply(&plan, &complete, &line)).await?.map_err(refused)?;
        left = Box::pin(removal.survey()).await?.left_over();
    }
    line("");
    line(&match (left.is_empty(), apply) {
        (true, _) if !plan.unread.is_empty() => {
            "Nothing else is left to remove. Repeat the command for what could not be read.".into()
        }
        (true, _) if installed.is_none() => {
            "Nothing that init has made is left at the sites. You can delete the files that it has written.".into()
        }
        (true, _) => format!(
            "Nothing of {name} is left to remove. Take it out of the settings of both sites, or remove the package."
        ),
        (false, false) => "This was a dry run. To make these changes, add --apply.".into(),
        (false, true) => format!("Repeat the command, because this is left: {}", left.join("; ")),
    });
    if json {
        print_json(&serde_json::json!({
            "pair": name, "plan": plan.lines(), "stays": plan.stays, "unread": plan.unread, "left": left,
        }))?;
    }
    Ok(if apply && !(left.is_empty() && plan.unread.is_empty()) { Exit::NotWell } else { Exit::Done })
}

fn refused(why: String) -> Failure {
    Failure::new(Exit::Refused, anyhow!(why))
}

/// The pair of this name, or the only one.
fn pair_of(config: &Config, name: Option<String>) -> Result<&Pair, Failure> {
    let only = || only_pair(config.pairs.iter().map(|pair| pair.name.as_str()));
    let name = name.map_or_else(only, Ok).map_err(Failure::usage)?;
    let (_, pair) = chosen(config, Some(&name))?[0];
    if pair.deploy.is_none() {
        return Err(Failure::usage(format!(
            "{name} deploys no Nexus, so init has made nothing for it: take it out of the settings"
        )));
    }
    Ok(pair)
}

fn show(plan: &Plan, line: &dyn Fn(&str)) {
    let lists = [
        ("The changes, in their order:", &plan.lines()),
        ("This stays:", &plan.stays),
        ("This could not be read, and stays if it exists:", &plan.unread),
    ];
    for (title, items) in lists {
        if !items.is_empty() {
            line(title);
            items.iter().for_each(|item| line(&format!("  - {item}")));
        }
    }
}

/// A daemon that still has the pair, and a run that is open by the journal or by the state that either site stores.
async fn of_daemon(config: &Config, pair: &Pair, removal: &Removal) -> anyhow::Result<BTreeSet<String>> {
    let (name, directory) = (&pair.name, &config.state.file);
    let mut states = vec![journaled(directory, &name.as_str().into())?];
    for client in removal.clients() {
        let Some(secrets) = secret_store(config, Some(&client)).await else { continue };
        let Some(stored) = secrets.get(&format!("{STATE}{name}")).await? else { continue };
        // That of an earlier installation has another key. The sites still show a clone or a promotion.
        states.extend(secrets.open(&stored).and_then(|content| Checkpoint::parse(&content)).map(|found| found.state));
    }
    let runs = states.iter().filter_map(DurablePair::open_run);
    let mut obstacles: BTreeSet<String> =
        runs.map(|run| format!("run {} is open: let the daemon finish it, or abandon it", run.id)).collect();
    let socket = directory.join(SOCKET);
    if tokio::net::UnixStream::connect(&socket).await.is_ok() {
        let status = client::status(&Endpoint::Socket(socket)).await.ok();
        if status.is_none_or(|status| status.view.pairs.iter().any(|pair| pair.name == name.as_str())) {
            obstacles
                .insert(format!("the daemon on this machine has {name}: run `systemctl disable --now understudy`"));
        }
    }
    Ok(obstacles)
}

fn journaled(directory: &Path, pair: &PairName) -> anyhow::Result<DurablePair> {
    let mut state = DurablePair::default();
    if directory.exists() {
        let read = journal::read_some_from(directory, 0, &Routine::Nowhere, |entry| {
            match &mut entry.record {
                Record::Snapshot { pairs } => state = pairs.remove(pair).unwrap_or_default(),
                record if record.pair() == Some(pair) => state.apply(record, entry.at),
                _ => {}
            }
            false
        });
        read.context("it is unknown whether a run is open")?;
    }
    Ok(state)
}
