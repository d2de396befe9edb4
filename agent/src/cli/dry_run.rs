//! `return --dry-run`: reads both sites as the step `survey` does, without the daemon.

use std::sync::Arc;

use understudy_actions::exports::{in_use, may_read};
use understudy_actions::failback;
use understudy_config::Loaded;
use understudy_words::text::Page;

use super::outcome::{Exit, Failure, Outcome, print};
use super::preflight::chosen;
use crate::monitor::probes::Clients;

/// Prints what a return of `name` would do, or fails with what stands against it.
pub async fn of_return(loaded: &Loaded, name: &str, json: bool) -> Outcome {
    let (config, policy) = (&loaded.config, loaded.policy());
    may_read(&config.state.file).map_err(|fault| Failure::new(Exit::Failed, fault))?;
    let clients = Clients::of(&config.clusters).await?;
    for (n, pair) in chosen(config, Some(name))? {
        eprintln!("{name}: reading what has changed at both sites; nothing is changed");
        let pair = in_use(&Arc::new(pair.clone()), &config.state.file).pair;
        let ctx = clients.context(pair, &policy.pairs[n].sites, &config.state.file);
        let lines = Box::pin(failback::preview(ctx, |text| eprintln!("{name}: {text}"))).await;
        let mut page = Page::default();
        for line in lines.map_err(|error| Failure::new(Exit::Refused, anyhow::anyhow!(error.with_causes())))? {
            page.line(line);
        }
        let plan = serde_json::json!({ "pair": name, "plan": page.lines().collect::<Vec<_>>() });
        print(json, &plan, |_| page.into())?;
    }
    Ok(Exit::Done)
}
