//! `config/switch.yaml`: two addresses and a route.

use std::net::IpAddr;
use std::path::PathBuf;

use anyhow::{Context as _, bail, ensure};
use http::StatusCode;
use understudy_core::{Record, Role};

use crate::fake::dns::Zone;
use crate::fake::effects::Ledger;
use crate::fake::port::{Port, loopback};
use crate::fake::web;
use crate::rehearse::console::Console;
use crate::rehearse::short::Short;
use crate::rehearse::table::Table;

const FILE: &str = include_str!("../../../../config/switch.yaml");
const NAME: &str = "nexus.example.net.";

pub async fn switch(directory: PathBuf, console: Console) -> anyhow::Result<Table> {
    let answers = || web::handler(web::service(|_| async { web::empty(StatusCode::OK) }));
    let (gz, sh) = (Port::open(loopback(), answers()).await?, Port::open(loopback(), answers()).await?);
    let IpAddr::V4(address) = gz.address().ip() else { bail!("loopback addresses are of IPv4") };
    let zone = Zone::start(loopback(), "example.net.", NAME, address, 1, Ledger::default()).await?;
    let key = write_key(&directory, &zone.key().text())?;
    let places = [
        ("https://nexus.example.net", "http://nexus.example.net".to_owned()),
        ("10.1.0.20", gz.address().to_string()),
        ("10.2.0.20", sh.address().to_string()),
        ("10.2.0.53", format!("'{}'", zone.address())),
        ("tsig: file:secrets/tsig", format!("key_name: {}, tsig: 'file:{}', ttl: 1s", zone.key().name, key.display())),
    ];
    // The file sets a probe every 5 s and an approval request after 45 s.
    let probe = |port: &Port| {
        format!("[{{ name: web, http: {{ url: 'http://{}/' }}, period: 500ms, timeout: 450ms }}]", port.address())
    };
    let (of_gz, of_sh) = (probe(&gz), probe(&sh).replace("web", "web-sh"));
    let quick = [
        ("UNDERSTUDY__PAIRS__0__PROBES", of_gz.as_str()),
        ("UNDERSTUDY__PAIRS__0__STANDBY_PROBES", of_sh.as_str()),
        ("UNDERSTUDY__PAIRS__0__HOLD_DOWN", "1500ms"),
    ];
    let mut short = Short::begin(&directory, FILE, &places, &quick, console).await?;

    sh.kill().await;
    short.until_notified("The standby sh would not serve").await?;
    let found = short.run_cli(&["preflight"]).await.err().context("preflight passes without a standby")?;
    ensure!(found.to_string().contains("sh would not serve: the connection is refused"), "{found}");
    sh.restart().await?;
    short.until_notified("resolved: The standby sh").await?;

    short.mark_fault("the service at gz dies");
    gz.kill().await;
    let asked = short.until("an operator is asked", |record| matches!(record, Record::Requested { .. })).await?;
    let Record::Requested { request } = asked else { bail!("not a question") };
    routes_to(&zone, &gz).await.context("before anybody has said yes")?;
    short.run_cli(&["approve", request.id.as_str()]).await?;
    short.until("sh is active", |r| matches!(r, Record::RoleChanged { role: Role::AtLocal, .. })).await?;
    routes_to(&zone, &sh).await?;

    gz.restart().await?;
    short.until_notified("routes it back").await?;
    short.run_cli(&["return", "nexus-example-net", "--reason", "gz is repaired"]).await?;
    short.until("gz is active again", |r| matches!(r, Record::RoleChanged { role: Role::AtRemote, .. })).await?;
    routes_to(&zone, &gz).await?;
    short.verify_journal().await?;
    Ok(short.table())
}

fn write_key(directory: &std::path::Path, text: &str) -> anyhow::Result<PathBuf> {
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
