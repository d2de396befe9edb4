//! An operator, who reads `status` and types commands through the daemon's API. Start reading at [`Operator::enter`].

use std::cell::RefCell;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context as _, anyhow, ensure};
use http::{Method, Request};
use hyper_util::rt::TokioIo;
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::net::UnixStream;
use tokio::time::timeout;
use understudy_agent::parse_commands;
use understudy_core::{OperatorCommand, PairView, Site, StepStatus, View};
use understudy_fakes::side::Side;
use understudy_fakes::web;

use super::machine::{Host, now};
use super::sites::Sites;

pub struct Operator<'a> {
    pub hosts: &'a RefCell<Vec<Host>>,
    pub sites: &'a Sites,
}

#[derive(Deserialize)]
struct Status {
    view: View,
    replica: Option<Value>,
}

impl Operator<'_> {
    /// The pair, and the number of the host that has described it: the leader, if one answers.
    pub async fn status(&self) -> Option<(PairView, usize)> {
        self.status_of(0).await
    }

    /// The same for the pair at this position in the settings.
    pub async fn status_of(&self, pair: usize) -> Option<(PairView, usize)> {
        let count = self.hosts.borrow().iter().filter(|host| !host.is_peer()).count();
        for host in 0..count {
            let Ok(body) = self.ask(host, Method::GET, "/v1/status", String::new()).await else { continue };
            let Status { view, replica } = serde_json::from_slice(&body).expect("the status can be read");
            if replica.is_none_or(|replica| replica["role"] == "leader") {
                return Some((view.pairs.into_iter().nth(pair)?, host));
            }
        }
        None
    }

    /// The pair as the daemon at gz describes it, which is on `host`.
    pub async fn status_at_gz(&self, host: usize) -> Option<PairView> {
        let body = self.ask(host, Method::GET, "/v1/status", String::new()).await.ok()?;
        serde_json::from_slice::<Status>(&body).expect("the status can be read").view.pairs.pop()
    }

    /// Types a line, in which words in capitals stand for what `pair` shows. Returns the command if it was accepted.
    pub async fn enter(&self, line: &str, pair: &PairView, host: usize) -> anyhow::Result<Option<OperatorCommand>> {
        if line == "understudy reload" {
            return self.ask(host, Method::POST, "/v1/reload", "{}".into()).await.map(|_| None);
        }
        let line = match line {
            "understudy approve REQUEST" => pair.request.as_ref().context("there is no request")?.approve_command(),
            _ => line.split(' ').map(|word| self.filled(word, pair)).collect::<anyhow::Result<Vec<_>>>()?.join(" "),
        };
        let parsed = parse_commands(line.trim_start_matches("understudy "), &[pair.name.as_str().into()]);
        let (_, command) = parsed.unwrap_or_else(|error| panic!("`{line}` cannot be typed: {error}")).remove(0);
        self.ask(host, Method::POST, "/v1/orders", json!({ "pair": pair.name, "order": command }).to_string()).await?;
        Ok(Some(command))
    }

    fn filled(&self, word: &str, pair: &PairView) -> anyhow::Result<String> {
        let (plan, run) = (&self.sites.world().plan, pair.run.as_ref());
        let mut points = pair.history.iter().flat_map(|history| &history.points).map(|one| one.point.to_string());
        let is_stuck = |status: &StepStatus| matches!(status, StepStatus::Stuck { .. });
        let found = match word {
            "PAIR" => Some(pair.name.clone()),
            "IMAGE" => Some(format!("{}/{}", plan.pool, plan.image())),
            "REQUEST" => pair.request.as_ref().map(|request| request.id.to_string()),
            "RUN" => run.map(|run| run.id.to_string()),
            "STUCK-STEP" => {
                run.and_then(|run| run.steps.iter().find(|one| is_stuck(&one.status))).map(|one| one.step.to_string())
            }
            "PINNED-POINT" => {
                pair.history.iter().flat_map(|all| &all.points).find(|one| one.pinned).map(|one| one.point.to_string())
            }
            "OLDEST-POINT" => points.next(),
            "OLDER-POINT" => points.rev().take(2).last(),
            "NEWEST-POINT" => points.next_back(),
            // An operator's word outranks the route, also a wrong one.
            "ROUTED-SITE" if self.sites.lacks("point the route back") => None,
            "ROUTED-SITE" => {
                let site = if self.sites.routed() == Side::A { Site::Remote } else { Site::Local };
                Some(pair.sites.name(site, pair.role.active_site()).to_owned())
            }
            word => Some(word.to_owned()),
        };
        found.with_context(|| format!("there is no {word}"))
    }

    async fn ask(&self, host: usize, method: Method, path: &str, body: String) -> anyhow::Result<bytes::Bytes> {
        let socket: PathBuf = {
            let host = &self.hosts.borrow()[host];
            ensure!(host.down_until.max(host.frozen_until) <= now(), "the daemon does not run");
            host.state.join("understudy.sock")
        };
        let exchange = async {
            let (mut sender, connection) =
                hyper::client::conn::http1::handshake(TokioIo::new(UnixStream::connect(socket).await?)).await?;
            tokio::spawn(connection);
            let request = Request::builder().method(method).uri(path).header("host", "understudy");
            let (head, body) = sender.send_request(request.body(web::full(body))?).await?.into_parts();
            let body = web::collect(body).await?;
            ensure!(head.status.is_success(), "{}", String::from_utf8_lossy(&body));
            Ok(body)
        };
        timeout(Duration::from_secs(25), exchange).await.map_err(|_| anyhow!("the daemon does not answer"))?
    }
}
