//! Runs the real daemon with Debian's Alertmanager and Prometheus, and checks what the receiver gets (L4).

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use http::StatusCode;
use jiff::{SignedDuration, Timestamp};
use rustix::process::{Pid, Signal, kill_process};
use serde_json::{Value, json};
use tokio::process::{Child, Command};
use understudy_fakes::port::{Port, loopback, unused};
use understudy_fakes::web;
use understudy_tests::directory;

/// The limit for every wait.
const TIMEOUT: Duration = Duration::from_secs(60);
const RESOLVE_TIMEOUT: SignedDuration = SignedDuration::from_secs(3);
const RULES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../deploy/alerts.yaml");

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Alertmanager and Prometheus: tests/run alerts"]
async fn each_alert_fires_once_and_is_resolved_once_across_restarts_of_daemon_and_alertmanager() {
    let serves = || web::handler(web::service(|_| async { web::empty(StatusCode::OK) }));
    let (gz, sh) = (Port::open(loopback(), serves()).await.unwrap(), Port::open(loopback(), serves()).await.unwrap());
    let stack = Stack::prepare(gz.address(), sh.address()).await;
    let (mut alertmanager, mut daemon, _prometheus) = (stack.alertmanager(), stack.daemon(), stack.prometheus());
    stack.until("Prometheus finds gz up", async || stack.finds("understudy_verdict{verdict='Up'} == 1").await).await;

    sh.kill().await;
    stack.until_notified("not_ready", "firing").await;
    gz.kill().await;
    stack.until_notified("outage", "firing").await;
    stack.until_notified("approval", "firing").await;
    stack.until_notified("UnderstudySiteDown", "firing").await;
    stack.outlast_the_timeout().await;
    stack.check_metrics().await;
    stack.check_dashboard().await;

    daemon.kill().await.unwrap();
    stack.until("Prometheus misses the daemon", async || stack.finds("ALERTS{alertname='UnderstudyGone'}").await).await;
    let _daemon = stack.daemon();
    stack.outlast_the_timeout().await;

    // Alertmanager stores its notification log only on a graceful stop. It never stores alerts.
    kill_process(Pid::from_raw(alertmanager.id().unwrap().cast_signed()).unwrap(), Signal::TERM).unwrap();
    alertmanager.wait().await.unwrap();
    let _alertmanager = stack.alertmanager();
    stack.outlast_the_timeout().await;
    assert_eq!((stack.got("outage"), stack.got("not_ready")), (vec!["firing".into()], vec!["firing".into()]));

    gz.restart().await.unwrap();
    stack.until_notified("outage", "resolved").await;
    // The restart has withdrawn the request, and another one was made.
    stack
        .until("the request is over", async || stack.got("approval").last().is_some_and(|got| got == "resolved"))
        .await;
    assert_eq!(stack.got("not_ready"), ["firing"]);
    sh.restart().await.unwrap();
    stack.until_notified("not_ready", "resolved").await;

    let mut got = stack.got.lock().unwrap().clone();
    got.retain(|name, _| !name.starts_with("Understudy") && name != "approval");
    let once = ["firing", "resolved"];
    assert_eq!(json!(got), json!({ "outage": once, "not_ready": once }));
}

#[tokio::test]
#[ignore = "needs promtool: tests/run alerts"]
async fn the_rules_miss_one_of_two_daemons_whether_its_scrape_fails_or_its_target_is_gone() {
    let series = |name: &str, instance: &str, values: &str| json!({ "series": format!("{name}{{job='understudy',instance='{instance}'}}"), "values": values });
    let case = |up: &str, blind: &str, firing: u32| {
        let [gz_up, gz_blind] = [series("up", "gz", "1x80"), series("understudy_blind", "gz", "0x80")];
        let expr = "count(ALERTS{alertname='UnderstudyGone',alertstate='firing'}) or vector(0)";
        json!({
            "interval": "1m",
            "input_series": [gz_up, gz_blind, series("up", "sh", up), series("understudy_blind", "sh", blind)],
            "promql_expr_test": [{ "expr": expr, "eval_time": "70m", "exp_samples": [{ "value": firing }] }],
        })
    };
    let cases = [case("1x80", "0x80", 0), case("1x60 0x20", "0x60 stale", 1), case("1x60 stale", "0x60 stale", 1)];
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, json!({ "rule_files": [RULES], "tests": cases }).to_string()).unwrap();

    promtool(Command::new("promtool").args(["test", "rules"]).arg(file.path())).await;
}

#[tokio::test]
#[ignore = "needs promtool: tests/run alerts"]
async fn a_rule_about_a_pair_fires_once_for_two_replicas() {
    let series = ["0", "1"].map(|replica| {
        let labels = format!("job='understudy',instance='{replica}',pod='understudy-{replica}',pair='nexus'");
        json!({ "series": format!("understudy_steps_stuck{{{labels}}}"), "values": "1x10" })
    });
    let expr = "count(ALERTS{alertname='UnderstudyStuck',pair='nexus'})";
    let test = json!({ "expr": expr, "eval_time": "5m", "exp_samples": [{ "value": 1 }] });
    let case = json!({ "interval": "1m", "input_series": series, "promql_expr_test": [test] });
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, json!({ "rule_files": [RULES], "tests": [case] }).to_string()).unwrap();

    promtool(Command::new("promtool").args(["test", "rules"]).arg(file.path())).await;
}

async fn promtool(command: &mut Command) {
    let output = command.output().await.expect("promtool is installed");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&[output.stdout, output.stderr].concat()));
}

/// The settings of the three programs, and the receiver behind Alertmanager.
struct Stack {
    directory: tempfile::TempDir,
    alertmanager: SocketAddr,
    prometheus: SocketAddr,
    metrics: SocketAddr,
    /// The states that the receiver got, by the kind of an alert or the name of a rule.
    got: Arc<Mutex<BTreeMap<String, Vec<String>>>>,
    _receiver: Port,
}

impl Stack {
    async fn prepare(gz: SocketAddr, sh: SocketAddr) -> Self {
        understudy_clients::tls::install_provider();
        let got = Arc::<Mutex<BTreeMap<String, Vec<String>>>>::default();
        let (receiver, directory) = (receiver(got.clone()).await, directory::temporary().unwrap());
        let [alertmanager, prometheus, metrics] = [(); 3].map(|()| unused().unwrap());
        let write =
            |name: &str, settings: Value| std::fs::write(directory.path().join(name), settings.to_string()).unwrap();
        let probes = |name: &str, at: SocketAddr| json!([{ "name": name, "http": { "url": format!("http://{at}/") }, "period": "500ms", "timeout": "450ms" }]);
        write(
            "understudy.yaml",
            json!({
                "here": "sh",
                "sites": { "gz": { "nexus": gz }, "sh": { "nexus": sh } },
                "state": { "file": directory.path().join("state") },
                "listen": { "address": metrics, "metrics": true },
                "self_checks": [{ "name": "own", "tcp": { "address": receiver.address() }, "period": "500ms", "timeout": "450ms" }],
                "pairs": [{
                    "url": "http://www.example.net/",
                    "probes": probes("web", gz),
                    "standby_probes": probes("web-sh", sh),
                    "hold_down": "1500ms",
                    "route": [{ "switch": { "kind": "program", "with": { "command": ["/bin/sh", "-c", "echo gz"] }, "from": "gz", "to": "sh" } }],
                }],
                "notify": [{ "alertmanager": { "url": format!("http://{alertmanager}"), "repeat": "1s" } }],
            }),
        );
        write(
            "alertmanager.yaml",
            json!({
                "global": { "resolve_timeout": format!("{}s", RESOLVE_TIMEOUT.as_secs()) },
                "route": { "receiver": "r", "group_by": ["..."], "group_wait": "1s", "group_interval": "1s" },
                "receivers": [{ "name": "r", "webhook_configs": [{ "url": format!("http://{}/", receiver.address()) }] }],
            }),
        );
        write(
            "prometheus.yaml",
            json!({
                "global": { "scrape_interval": "1s", "evaluation_interval": "1s" },
                "rule_files": [RULES],
                "alerting": { "alertmanagers": [{ "static_configs": [{ "targets": [alertmanager] }] }] },
                "scrape_configs": [{ "job_name": "understudy", "static_configs": [{ "targets": [metrics] }] }],
            }),
        );
        Self { directory, alertmanager, prometheus, metrics, got, _receiver: receiver }
    }

    fn daemon(&self) -> Child {
        self.spawn(env!("CARGO_BIN_EXE_rehearse"), &["understudy", "run", "--config", "understudy.yaml"])
    }

    fn alertmanager(&self) -> Child {
        let listen = format!("--web.listen-address={}", self.alertmanager);
        let words = ["--config.file=alertmanager.yaml", "--storage.path=sent", "--cluster.listen-address=", &listen];
        self.spawn("prometheus-alertmanager", &words)
    }

    fn prometheus(&self) -> Child {
        let listen = format!("--web.listen-address={}", self.prometheus);
        self.spawn("prometheus", &["--config.file=prometheus.yaml", "--storage.tsdb.path=series", &listen])
    }

    fn spawn(&self, program: impl AsRef<Path>, words: &[&str]) -> Child {
        let log = std::fs::File::options().create(true).append(true).open(self.log()).unwrap();
        let mut command = Command::new(program.as_ref());
        command.args(words).current_dir(&self.directory).stdin(Stdio::null()).kill_on_drop(true);
        command.stdout(log.try_clone().unwrap()).stderr(log).spawn().expect("the program is installed")
    }

    fn log(&self) -> PathBuf {
        self.directory.path().join("log")
    }

    async fn until(&self, what: &str, is_so: impl AsyncFn() -> bool) {
        let mut ticks = tokio::time::interval(Duration::from_millis(100));
        let end = ticks.tick().await + TIMEOUT;
        while !is_so().await {
            let log = || std::fs::read_to_string(self.log()).unwrap();
            assert!(ticks.tick().await < end, "{}\nnever: {what}; the receiver got {:?}", log(), self.got);
        }
    }

    fn got(&self, name: &str) -> Vec<String> {
        self.got.lock().unwrap().get(name).cloned().unwrap_or_default()
    }

    async fn until_notified(&self, name: &str, state: &str) {
        self.until(&format!("{name} is {state}"), async || self.got(name).iter().any(|got| got == state)).await;
    }

    async fn finds(&self, query: &str) -> bool {
        self.query(query).await["data"]["result"][0].is_object()
    }

    async fn query(&self, query: &str) -> Value {
        let url = url::Url::parse_with_params(&format!("http://{}/api/v1/query", self.prometheus), [("query", query)]);
        json_at(url.unwrap().as_str()).await
    }

    /// Prometheus accepts every query of the dashboard, and none has a series for each replica. gz must be down.
    async fn check_dashboard(&self) {
        let dashboard: Value = serde_json::from_str(include_str!("../../deploy/grafana.json")).unwrap();
        for panel in dashboard["panels"].as_array().unwrap() {
            for target in panel["targets"].as_array().unwrap() {
                let answer = self.query(&target["expr"].as_str().unwrap().replace("$pair", ".*")).await;
                let series = answer["data"]["result"].as_array().unwrap_or_else(|| panic!("{target}: {answer}"));
                assert!(series.iter().all(|one| one["metric"]["instance"].is_null()), "{target}: {answer}");
                if panel["title"] == "Protection" {
                    let value = answer["data"]["result"][0]["value"][1].as_str().unwrap();
                    assert_eq!(panel["fieldConfig"]["defaults"]["mappings"][0]["options"][value]["text"], "Down");
                }
            }
        }
    }

    /// Waits until Alertmanager has the daemon's three alerts, each renewed when it would have timed out.
    async fn outlast_the_timeout(&self) {
        let late = Timestamp::now() + RESOLVE_TIMEOUT + SignedDuration::from_secs(1);
        let is_renewed = |alert: &&Value| {
            let updated = alert["updatedAt"].as_str().unwrap().parse::<Timestamp>().unwrap();
            alert["labels"]["alertname"] == "Understudy" && updated > late
        };
        self.until("the alerts outlast resolve_timeout", async || {
            let open = json_at(&format!("http://{}/api/v2/alerts", self.alertmanager)).await;
            open.as_array().is_some_and(|open| open.iter().filter(is_renewed).count() == 3)
        })
        .await;
    }

    async fn check_metrics(&self) {
        let file = self.directory.path().join("metrics");
        std::fs::write(&file, text_at(&format!("http://{}/metrics", self.metrics)).await.unwrap()).unwrap();
        promtool(Command::new("promtool").args(["check", "metrics"]).stdin(std::fs::File::open(file).unwrap())).await;
    }
}

async fn receiver(got: Arc<Mutex<BTreeMap<String, Vec<String>>>>) -> Port {
    let service = web::service(move |request| {
        let got = got.clone();
        async move {
            let group: Value = serde_json::from_slice(&web::collect(request.into_body()).await.unwrap()).unwrap();
            for alert in group["alerts"].as_array().unwrap() {
                let labels = &alert["labels"];
                let name =
                    labels[if labels["alertname"] == "Understudy" { "kind" } else { "alertname" }].as_str().unwrap();
                got.lock().unwrap().entry(name.into()).or_default().push(alert["status"].as_str().unwrap().into());
            }
            web::empty(StatusCode::OK)
        }
    });
    Port::open(loopback(), web::handler(service)).await.unwrap()
}

async fn text_at(url: &str) -> reqwest::Result<String> {
    reqwest::Client::builder().no_proxy().tls_certs_only([]).build()?.get(url).send().await?.text().await
}

/// Null while the server is starting.
async fn json_at(url: &str) -> Value {
    text_at(url).await.ok().and_then(|text| serde_json::from_str(&text).ok()).unwrap_or_default()
}
