//! `config/watchdog.yaml`: a URL and a receiver.

use std::path::PathBuf;

use anyhow::ensure;
use http::StatusCode;
use understudy_fakes::port::{Port, loopback};
use understudy_fakes::web;

use crate::rehearse::console::Console;
use crate::rehearse::short::Short;
use crate::rehearse::table::Table;

const FILE: &str = include_str!("../../../../config/watchdog.yaml");
pub async fn watchdog(directory: PathBuf, console: Console) -> anyhow::Result<Table> {
    let answers = || web::handler(web::service(|_| async { web::empty(StatusCode::OK) }));
    let (nexus, other) = (Port::open(loopback(), answers()).await?, Port::open(loopback(), answers()).await?);
    let places = [
        ("https://nexus.example.net", format!("http://{}", nexus.address())),
        ("https://www.example.net/", format!("http://{}/", other.address())),
    ];
    // The file sets a probe every 5 s and an alert after 45 s.
    let probe =
        format!("[{{ name: web, http: {{ url: 'http://{}' }}, period: 500ms, timeout: 450ms }}]", nexus.address());
    let quick = [("UNDERSTUDY__PAIRS__0__PROBES", probe.as_str()), ("UNDERSTUDY__PAIRS__0__HOLD_DOWN", "1500ms")];
    let mut short = Short::begin(&directory, FILE, &places, &quick, console).await?;

    short.mark_fault("Nexus dies");
    nexus.kill().await;
    short.until_notified(" is down: the connection is refused").await?;
    let status = short.run_cli(&["status"]).await?;
    for word in ["failover", "gate", "loss", "standby"] {
        ensure!(!status.contains(word), "{word:?} is shown, and nothing can be moved:\n{status}");
    }

    nexus.restart().await?;
    short.until_notified("resolved: ").await?;

    let reported = short.pager.summaries();
    ensure!(reported.len() == 2, "more was reported than the outage and its end: {reported:?}");
    Ok(short.table())
}
