//! `preflight`: tries everything that a failover needs, without the daemon.

use std::sync::Arc;

use anyhow::Context as _;
use understudy_actions::exports::{in_use, may_read};
use understudy_actions::images_in_use;
use understudy_actions::proofs::{self, Found, Proof};
use understudy_clients::text::chain;
use understudy_config::{Config, Key, Loaded, Pair, Severity};
use understudy_core::{ProbeFault, Purpose, Reading, Reason, Site, SiteNames};
use understudy_probes::{Probe, Shared};
use understudy_words::text::{Page, no_such_pair, say};

use super::outcome::{Exit, Failure, Outcome, print_json};
use crate::monitor::probes::Clients;
use crate::monitor::readiness::files::flaws;

/// Tries the pairs, prints what came of it, worst first, and fails if something is broken.
pub async fn preflight(loaded: &Loaded, pair: Option<&str>, json: bool) -> Outcome {
    let (config, policy) = (&loaded.config, loaded.policy());
    may_read(&config.state.file).map_err(|fault| Failure::new(Exit::Failed, fault))?;
    let pairs = chosen(config, pair)?;
    let (clients, unusable) = match Clients::of(&config.clusters).await {
        Ok(clients) => (clients, None),
        Err(error) => (Clients { primary: None, standby: None }, Some(format!("{error:#}"))),
    };
    let mut all = Vec::new();
    for (n, pair) in pairs {
        if !json {
            let what = if pair.purpose() == Purpose::Watch { "who is told" } else { "what a failover needs" };
            eprintln!("{}: trying {what}; nothing is changed", pair.name);
        }
        let mut proofs = of_pair(config, pair, &policy.pairs[n].sites, &clients).await;
        proofs.extend(unusable.iter().map(|why| Proof { name: "clusters".into(), found: Found::Broken(why.clone()) }));
        all.push((pair, proofs));
    }
    let is_broken = all.iter().flat_map(|(_, proofs)| proofs).any(|proof| matches!(proof.found, Found::Broken(_)));
    if json {
        let pairs = all.into_iter().map(|(pair, proofs)| serde_json::json!({ "pair": pair.name, "proofs": proofs }));
        print_json(&pairs.collect::<Vec<_>>())?;
    } else {
        all.iter().for_each(|(pair, proofs)| say(&page(&pair.name, proofs)));
    }
    Ok(if is_broken { Exit::NotWell } else { Exit::Done })
}

/// Gives the pairs the images that they have got by `understudy reprotect`.
pub(super) fn follow_images(loaded: &mut Loaded) -> anyhow::Result<()> {
    let followed = images_in_use::follow(&mut loaded.config);
    followed.context("failed to read which images the pairs use: run this as the daemon's user")
}

/// The pair of this name, or all, with their places.
pub(super) fn chosen<'c>(config: &'c Config, name: Option<&str>) -> Result<Vec<(usize, &'c Pair)>, Failure> {
    let all = config.pairs.iter().enumerate();
    let chosen: Vec<(usize, &Pair)> = all.filter(|(_, pair)| name.is_none_or(|name| name == pair.name)).collect();
    if chosen.is_empty() {
        let known = config.pairs.iter().map(|pair| pair.name.as_str());
        return Err(Failure::usage(no_such_pair(name.unwrap_or_default(), known)));
    }
    Ok(chosen)
}

async fn of_pair(config: &Config, pair: &Pair, sites: &SiteNames, clients: &Clients) -> Vec<Proof> {
    let pair = in_use(&Arc::new(pair.clone()), &config.state.file).pair;
    let files = flaws(&pair, &Key::root(), std::env::var_os("PATH").as_deref());
    let files = files.into_iter().map(|flaw| {
        let found = if flaw.severity == Severity::Error { Found::Broken } else { Found::Warning };
        Proof { name: flaw.key.to_string(), found: found(flaw.fault.to_string()) }
    });
    let mut proofs: Vec<Proof> = files.collect();
    if proofs.is_empty() && pair.purpose() != Purpose::Watch {
        proofs.push(Proof { name: "files".into(), found: Found::Proven("all can be read and used".into()) });
    }
    if pair.deploy.is_some() && config.clusters.standby.is_none() {
        let why = "the settings name no API server of the standby site: add it".into();
        proofs.push(Proof { name: "clusters.standby".into(), found: Found::Broken(why) });
    }
    proofs.extend(serves(config, &pair, sites).await);
    let ctx = clients.context(pair, sites, &config.state.file);
    proofs.extend(Box::pin(proofs::all(&ctx)).await);
    proofs
}

/// Probes what must serve already: a standby that only a route leads to, or the service that is only watched.
async fn serves(config: &Config, pair: &Pair, sites: &SiteNames) -> Vec<Proof> {
    let (settings, site, what) = match pair.purpose() {
        Purpose::Route => {
            (&pair.standby_probes, Site::Local, format!("{} would not serve", sites.name(Site::Local, Site::Remote)))
        }
        Purpose::Watch => (&pair.probes, Site::Remote, "the daemon would report an outage".to_owned()),
        Purpose::Failover => return Vec::new(),
    };
    let (mut shared, mut proofs) = (Shared::new(), Vec::new());
    for setting in settings {
        let seen = match Probe::of_pair(setting, pair, site, config, &mut shared).await {
            Ok(probe) => Ok(Box::pin(probe.look()).await.observation),
            Err(error) => Err(chain(&error)),
        };
        let found = match seen.map(|seen| (seen.reading, seen.detail)) {
            Ok((Reading::Unknown(Reason::NoVote), _)) => continue,
            Ok((Reading::Up, _)) => Found::Proven("it answers as it should".into()),
            Ok((Reading::Down(reason) | Reading::Unknown(reason), detail)) => {
                let why = format!("{what}: {}", ProbeFault { probe: setting.name.clone(), reason, detail });
                // That a watched service is down does not keep the daemon from doing its work.
                if site == Site::Local { Found::Broken(why) } else { Found::Warning(why) }
            }
            Err(why) => Found::Broken(why),
        };
        proofs.push(Proof { name: format!("probe {}", setting.name), found });
    }
    proofs
}

fn page(pair: &str, proofs: &[Proof]) -> Page {
    let rows = |state: &str, of: fn(&Found) -> Option<&String>| -> Vec<Vec<String>> {
        let row = |proof: &Proof| Some(vec![state.to_owned(), proof.name.clone(), of(&proof.found)?.clone()]);
        proofs.iter().filter_map(row).collect()
    };
    let broken = rows("BROKEN", |found| if let Found::Broken(why) = found { Some(why) } else { None });
    let warned = rows("warning", |found| if let Found::Warning(why) = found { Some(why) } else { None });
    let untried = rows("not tried", |found| if let Found::Untried(why) = found { Some(why) } else { None });
    let proven = rows("ok", |found| if let Found::Proven(detail) = found { Some(detail) } else { None });
    let mut page = Page::default();
    let counts = [(&broken, "broken"), (&warned, "warnings"), (&untried, "not tried"), (&proven, "ok")];
    page.line(format!("{pair}: {}", counts.map(|(rows, state)| format!("{} {state}", rows.len())).join(", ")));
    page.table("  ", &[broken, warned, untried, proven].concat());
    page
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_broken_stands_first() {
        let proof = |name: &str, found| Proof { name: name.into(), found };
        let proofs = [
            proof("storage", Found::Proven("fine".into())),
            proof("route-0", Found::Untried("nothing reads it back".into())),
            proof("lease", Found::Broken("403 Forbidden: no\nright".into())),
        ];

        let text = page("nexus", &proofs).to_string();

        let lines: Vec<&str> = text.lines().collect();
        assert_eq!(lines[0], "nexus: 1 broken, 0 warnings, 1 not tried, 1 ok");
        assert!(lines[1].contains("BROKEN") && lines[1].contains("lease") && lines[1].contains("403"), "{text}");
        assert_eq!(lines.len(), 4, "{text}");
    }
}
