//! `config/switch.yaml`: two addresses and a route.

use std::net::IpAddr;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, bail, ensure};
use http::StatusCode;
use understudy_core::{Record, Request, Role};
use understudy_fakes::dns::Zone;
use understudy_fakes::effects::{Kind, Ledger};
use understudy_fakes::port::{Port, loopback};
use understudy_fakes::web;

use crate::rehearse::console::Console;
use crate::rehearse::request::{until_a_run_succeeds, with_open_request};
use crate::rehearse::short::{Short, TIMEOUT};
use crate::rehearse::table::Table;

const FILE: &str = include_str!("../../../../config/switch.yaml");
const NAME: &str = "nexus.example.net.";

/// Two services, and a name that leads to the first.
struct Sites {
    east: Port,
    west: Port,
    zone: Zone,
    ledger: Ledger,
}

impl Sites {
    async fn start() -> anyhow::Result<Self> {
        let answers = || web::handler(web::service(|_| async { web::empty(StatusCode::OK) }));
        let (east, west) = (Port::open(loopback(), answers()).await?, Port::open(loopback(), answers()).await?);
        let IpAddr::V4(address) = east.address().ip() else { bail!("loopback addresses are of IPv4") };
        let ledger = Ledger::default();
        let zone = Zone::start(loopback(), "example.net.", NAME, address, 1, ledger.clone()).await?;
        Ok(Self { east, west, zone, ledger })
    }

    /// Starts a daemon with the shipped file.
    async fn daemon(&self, directory: &Path, console: Console) -> anyhow::Result<Short> {
        let Self { east, west, zone, .. } = self;
        let key = write_key(directory, &zone.key().text())?;
        let places = [
            ("https://nexus.example.net", "http://nexus.example.net".to_owned()),
            ("10.1.0.20", east.address().to_string()),
            ("10.2.0.20", west.address().to_string()),
            ("10.2.0.53", format!("'{}'", zone.address())),
            (
                "tsig: file:secrets/tsig",
                format!("key_name: {}, tsig: 'file:{}', ttl: 1s", zone.key().name, key.display()),
            ),
        ];
        // The file sets a probe every 5 s and an approval request after 45 s.
        let probe = |port: &Port| {
            format!("[{{ name: web, http: {{ url: 'http://{}/' }}, period: 500ms, timeout: 450ms }}]", port.address())
        };
        let (of_east, of_west) = (probe(east), probe(west).replace("web", "web-west"));
        let quick = [
            ("UNDERSTUDY__PAIRS__0__PROBES", of_east.as_str()),
            ("UNDERSTUDY__PAIRS__0__STANDBY_PROBES", of_west.as_str()),
            ("UNDERSTUDY__PAIRS__0__HOLD_DOWN", "1500ms"),
        ];
        Short::begin(directory, FILE, &places, &quick, console).await
    }
}

/// Both daemons ask, and both are approved.
pub async fn side_by_side(directory: PathBuf, console: Console) -> anyhow::Result<Table> {
    let sites = Sites::start().await?;
    let mut first = sites.daemon(&directory.join("first"), console).await?;
    let mut second = sites.daemon(&directory.join("second"), Console::new(true)).await?;

    first.mark_fault("the service at east dies");
    sites.east.kill().await;
    let mut requests = Vec::new();
    for daemon in [&mut first, &mut second] {
        let asked = daemon.until("an operator is asked", |record| matches!(record, Record::Requested { .. })).await?;
        let Record::Requested { request } = asked else { bail!("not an approval request") };
        daemon.until_notified(" is down").await?;
        daemon.until_notified(request.id.as_str()).await?;
        requests.push(request.id);
    }
    let labels = first.pager.open_labels();
    ensure!(labels == second.pager.open_labels(), "an Alertmanager would not merge them: {labels:?}");
    for (daemon, request) in [&mut first, &mut second].into_iter().zip(requests) {
        daemon.run_cli(&["approve", request.as_str()]).await?;
        daemon.until("west is active", |r| matches!(r, Record::RoleChanged { role: Role::AtLocal, .. })).await?;
        daemon.verify_journal().await?;
    }

    routes_to(&sites.zone, &sites.west).await?;
    let updates = sites.ledger.of(Kind::DnsUpdate);
    ensure!(updates.len() == 1, "the name was not switched exactly once: {updates:?}");
    Ok(first.table())
}

pub async fn switch(directory: PathBuf, console: Console) -> anyhow::Result<Table> {
    let sites = Sites::start().await?;
    let mut short = sites.daemon(&directory, console).await?;
    let Sites { east, west, zone, .. } = sites;

    west.kill().await;
    short.until_notified("The standby west would not serve").await?;
    let found = short.run_cli(&["preflight"]).await.err().context("preflight passes without a standby")?;
    ensure!(found.to_string().contains("west would not serve: the connection is refused"), "{found}");
    west.restart().await?;
    short.until_notified("resolved: The standby west").await?;

    short.mark_fault("the service at east dies");
    east.kill().await;
    short.until("an operator is asked", |record| matches!(record, Record::Requested { .. })).await?;
    let state = directory.join("state");
    let approve = async |request: Request| {
        routes_to(&zone, &east).await.context("before anybody has approved")?;
        short.run_cli(&["approve", request.id.as_str()]).await?;
        until_a_run_succeeds(&state, TIMEOUT).await
    };
    with_open_request(&state, TIMEOUT, approve).await?;
    short.until("west is active", |r| matches!(r, Record::RoleChanged { role: Role::AtLocal, .. })).await?;
    routes_to(&zone, &west).await?;

    east.restart().await?;
    short.until_notified("routes it back").await?;
    short.run_cli(&["return", "nexus-example-net", "--reason", "east is repaired"]).await?;
    short.until("east is active again", |r| matches!(r, Record::RoleChanged { role: Role::AtRemote, .. })).await?;
    routes_to(&zone, &east).await?;
    short.verify_journal().await?;
    Ok(short.table())
}

fn write_key(directory: &Path, text: &str) -> anyhow::Result<PathBuf> {
    use std::os::unix::fs::PermissionsExt;
    std::fs::create_dir_all(directory)?;
    let path = std::fs::canonicalize(directory)?.join("tsig");
    std::fs::write(&path, text)?;
    std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o600))?;
    Ok(path)
}

/// Checks that the name resolves to the address of `site` only.
async fn routes_to(zone: &Zone, site: &Port) -> anyhow::Result<()> {
    let record = zone.records().await.remove(&format!("{NAME} A"));
    let wanted = vec![site.address().ip().to_string()];
    ensure!(record.as_ref() == Some(&wanted), "{NAME} points to {record:?}, not to {wanted:?}");
    Ok(())
}
