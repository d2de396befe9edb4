//! Measures API latency under load from many clients, and event loop pauses during a reload.
//!
//! In: the real daemon in its own process, queried as users do. Out: the slowest answer. Start at [`rows`].

use std::net::SocketAddr;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context as _, ensure};
use rustix::process::{Pid, Signal, kill_process};
use rustls::pki_types::ServerName;
use rustls::{ClientConfig, RootCertStore};
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use tokio::net::{TcpStream, UnixStream};
use tokio::process::{Child, Command};
use tokio::task::{JoinSet, spawn_blocking};
use tokio::time::{sleep, timeout};
use tokio_rustls::TlsConnector;

use super::Row;
use super::daemon::{Settings, Target};
use super::serve::Servers;

/// Idle clients per listener: more than it has connection slots.
const IDLE: usize = 300;
const BUSY: usize = 200;
/// The number of requests (the slowest counts), and the time after which no more are sent.
const ANSWERS: usize = 30;
const ASKED_FOR: Duration = Duration::from_secs(20);
/// A request without an answer after this time counts as failed.
const NO_ANSWER: Duration = Duration::from_secs(60);
/// From process start to the first readings.
const START: Duration = Duration::from_secs(120);
/// The delay before a client reconnects or sends its next request.
const COMES_BACK: Duration = Duration::from_millis(100);
const ASKS_AGAIN: Duration = Duration::from_millis(500);
/// Time for the work that follows a reload.
const AFTERWARDS: Duration = Duration::from_secs(3);

/// The slowest approval under load, against the mean one without. One that waited behind each client would take longer.
const APPROVAL_LIMIT: f64 = 80.0;
/// The share of a reload for which the event loop may stand still. The rest must happen beside it.
const PAUSE_LIMIT: f64 = 0.07;
const RELOADED_PAIRS: usize = 2000;

/// The other clients of the listener.
#[derive(Debug, Clone, Copy)]
enum Load {
    /// Connected, and asks nothing.
    Idle,
    /// Asks for the status twice a second, as `status --watch` does.
    Busy,
}

/// The latency of an approval under load, and the longest pause of the event loop in a reload.
pub async fn rows() -> Vec<Row> {
    let mut rows = Vec::new();
    for (what, crowd) in [
        ("an approval beside 300 idle clients, slowest", Load::Idle),
        ("an approval beside 200 busy clients, slowest", Load::Busy),
    ] {
        rows.push(beside(what, crowd).await.unwrap_or_else(|error| Row::failed(what, &error)));
    }
    let what = "reload with 2,000 pairs, longest pause";
    rows.push(reload(what, RELOADED_PAIRS).await.unwrap_or_else(|error| Row::failed(what, &error)));
    rows
}

async fn beside(what: &'static str, crowd: Load) -> anyhow::Result<Row> {
    let daemon = Daemon::start(1).await?;
    let alone = (waits(&daemon.remote()?, APPROVAL).await?.mean, "× the mean without load");
    let (mut slowest, mut reported) = (Duration::ZERO, Vec::new());
    for (name, endpoint) in [("TLS", daemon.remote()?), ("socket", daemon.local())] {
        let _crowd = gather(&endpoint, crowd).await;
        let approval = waits(&endpoint, APPROVAL).await?.slowest;
        let live = waits(&endpoint, LIVE).await?.slowest;
        slowest = slowest.max(approval);
        reported.push(format!("{name}: approval {approval:.0?}, `/live` {live:.0?}"));
    }
    let note = format!("of {ANSWERS} each; {}", reported.join("; "));
    Ok(Row::against(what, slowest, alone, APPROVAL_LIMIT).with_note(&note))
}

/// In `observe` there is no request, so the approval is refused. The refusal is decided, journaled and flushed like an
/// approval.
const APPROVAL: &str = r#"{"pair":"pair-0","order":{"order":"approve","request":"pair-0-1"}}"#;
/// No body.
const LIVE: &str = "";

struct Waits {
    mean: Duration,
    slowest: Duration,
}

/// The times of several answers. Uses its own thread, so that the load does not delay the client.
async fn waits(endpoint: &Endpoint, body: &'static str) -> anyhow::Result<Waits> {
    let endpoint = endpoint.clone();
    let asking = spawn_blocking(move || {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        runtime.block_on(async {
            let (began, mut slowest, mut count) = (Instant::now(), Duration::ZERO, 0);
            for _ in 0..ANSWERS {
                let asked = Instant::now();
                let answer = match body {
                    LIVE => timeout(NO_ANSWER, endpoint.ask("GET /live", "", "")).await,
                    command => timeout(NO_ANSWER, endpoint.ask("POST /v1/orders", "answer", command)).await,
                };
                let answer = answer.context("no answer")??;
                let expected = if body == LIVE { "HTTP/1.1 204" } else { "HTTP/1.1 409" };
                ensure!(answer.starts_with(expected), "{answer:.200}");
                (slowest, count) = (slowest.max(asked.elapsed()), count + 1);
                if began.elapsed() > ASKED_FOR {
                    break;
                }
            }
            Ok(Waits { mean: began.elapsed() / count, slowest })
        })
    });
    asking.await?
}

/// Starts the clients. They stop when the result is dropped.
async fn gather(endpoint: &Endpoint, crowd: Load) -> JoinSet<()> {
    let mut clients = JoinSet::new();
    let size = match crowd {
        Load::Idle => IDLE,
        Load::Busy => BUSY,
    };
    for _ in 0..size {
        let endpoint = endpoint.clone();
        clients.spawn(async move {
            loop {
                // A rejected client reconnects.
                let _ = match crowd {
                    Load::Busy => endpoint.ask("GET /v1/status", "look", "").await.map(drop),
                    _ => endpoint.stay_connected().await,
                };
                sleep(if matches!(crowd, Load::Busy) { ASKS_AGAIN } else { COMES_BACK }).await;
            }
        });
    }
    sleep(Duration::from_secs(1)).await;
    clients
}

async fn reload(what: &'static str, pairs: usize) -> anyhow::Result<Row> {
    let daemon = Daemon::start(pairs).await?;
    let endpoint = daemon.local();
    // Every probe has run.
    sleep(Duration::from_secs(6)).await;
    let (done, mut stop) = tokio::sync::oneshot::channel::<()>();
    let pauses = spawn_blocking(move || {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        runtime.block_on(async {
            let (mut longest, mut hung) = (Duration::ZERO, 0);
            while stop.try_recv() == Err(tokio::sync::oneshot::error::TryRecvError::Empty) {
                let asked = Instant::now();
                let answer = timeout(NO_ANSWER, endpoint.ask("GET /live", "", "")).await??;
                longest = longest.max(asked.elapsed());
                hung += u32::from(!answer.starts_with("HTTP/1.1 204"));
            }
            anyhow::Ok((longest, hung))
        })
    });
    let lost = || daemon.log().matches("a reading is lost").count();
    let lost_before = lost();
    let took = daemon.reload().await?;
    sleep(AFTERWARDS).await;
    ensure!(done.send(()).is_ok(), "/live was not answered to the end");
    let (longest, hung) = pauses.await??;
    let lost = lost() - lost_before;
    let note = format!("slowest answer of `/live`, asked again and again; {hung} said 503; {lost} readings were lost");
    Ok(Row::against(what, longest, (took, "× the whole reload"), PAUSE_LIMIT).with_note(&note))
}

/// The real daemon with an API on TLS, in a process of its own; killed when dropped.
pub(super) struct Daemon {
    directory: tempfile::TempDir,
    process: Child,
    _servers: [Servers; 2],
}

impl Daemon {
    pub(super) async fn start(pairs: usize) -> anyhow::Result<Self> {
        let directory = tempfile::tempdir()?;
        let (site, neutral) = (Servers::start("127.0.0.1", 10).await?, Servers::start("127.0.9.9", 1).await?);
        let at = |n: usize| site.addresses[n % site.addresses.len()];
        let probes = |n| vec![Target::by_default(at(n), "service"), Target::by_default(at(n + 1), "control_plane")];
        let settings = Settings {
            state: directory.path().join("state"),
            neutral: neutral.addresses[0],
            pairs: (0..pairs).map(probes).collect(),
        };
        // The cost of a handshake depends on the curve.
        let signing_key = rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?;
        let cert = rcgen::CertificateParams::new(["localhost".to_owned()])?.self_signed(&signing_key)?;
        let made = rcgen::CertifiedKey { cert, signing_key };
        for (name, content) in [
            ("tls.crt", made.cert.pem()),
            ("tls.key", made.signing_key.serialize_pem()),
            ("look", "look".into()),
            ("answer", "answer".into()),
        ] {
            std::fs::write(directory.path().join(name), content)?;
            std::fs::set_permissions(directory.path().join(name), PermissionsExt::from_mode(0o600))?;
        }
        let path = directory.path().join("understudy.yaml");
        let listen = LISTEN.replace("DIR", &directory.path().display().to_string());
        std::fs::write(&path, settings.text() + &listen)?;
        let log = std::fs::File::create(directory.path().join("log"))?;
        let process = Command::new(std::env::current_exe()?)
            .args(["understudy", "run", "--config"])
            .arg(path)
            .stdin(Stdio::null())
            .stdout(log.try_clone()?)
            .stderr(log)
            .kill_on_drop(true)
            .spawn()?;
        let daemon = Self { directory, process, _servers: [site, neutral] };
        let end = Instant::now() + START;
        let is_ready = async || {
            let answer = daemon.local().ask("GET /ready", "", "").await;
            answer.is_ok_and(|answer| answer.starts_with("HTTP/1.1 204"))
        };
        while !is_ready().await {
            ensure!(Instant::now() < end, "not ready after {START:?}\n{}", daemon.log());
            sleep(Duration::from_millis(50)).await;
        }
        Ok(daemon)
    }

    fn log(&self) -> String {
        std::fs::read_to_string(self.directory.path().join("log")).unwrap_or_default()
    }

    fn local(&self) -> Endpoint {
        Endpoint::Local(self.directory.path().join("state/understudy.sock"))
    }

    /// The daemon listens on an ephemeral port, which it logs.
    pub(super) fn remote(&self) -> anyhow::Result<Endpoint> {
        let log = self.log();
        let line = log.lines().find(|line| line.contains("the API listens")).context("it does not listen")?;
        let plain = line.replace("\u{1b}[0m", "").replace("\u{1b}[2m", "").replace("\u{1b}[3m", "");
        let address = plain.split("address=").nth(1).and_then(|rest| rest.split_whitespace().next());
        let connector = trusting(&self.directory.path().join("tls.crt"))?;
        Ok(Endpoint::Remote(address.with_context(|| format!("no address in {plain:?}"))?.parse()?, connector))
    }

    /// Changes a threshold of every pair and reloads; how long it takes until the new settings are in force.
    async fn reload(&self) -> anyhow::Result<Duration> {
        let path = self.directory.path().join("understudy.yaml");
        let text = std::fs::read_to_string(&path)?.replace("rpo_max: 20m", "rpo_max: 21m");
        std::fs::write(&path, text)?;
        let id = self.process.id().and_then(|id| Pid::from_raw(i32::try_from(id).ok()?));
        let began = Instant::now();
        kill_process(id.context("the daemon has ended")?, Signal::HUP)?;
        while !self.log().contains("configuration reloaded") {
            ensure!(began.elapsed() < START, "not reloaded after {START:?}\n{}", self.log());
            sleep(Duration::from_millis(20)).await;
        }
        Ok(began.elapsed())
    }
}

const LISTEN: &str = "listen:
  address: 127.0.0.1:0
  tls: { certificate: DIR/tls.crt, key: DIR/tls.key }
  tokens:
    - { subject: vera, role: viewer, token: 'file:DIR/look' }
    - { subject: annie, role: approver, token: 'file:DIR/answer' }
";

/// An address of the daemon's API.
#[derive(Clone)]
pub(super) enum Endpoint {
    Local(PathBuf),
    Remote(SocketAddr, TlsConnector),
}

impl Endpoint {
    /// Sends one request on a new connection and returns the complete answer.
    pub(super) async fn ask(&self, what: &str, token: &str, body: &str) -> anyhow::Result<String> {
        let request = format!(
            "{what} HTTP/1.1\r\nhost: localhost\r\nauthorization: Bearer {token}\r\ncontent-length: {}\r\n\r\n{body}",
            body.len()
        );
        match self {
            Self::Local(path) => speak(UnixStream::connect(path).await?, &request).await,
            Self::Remote(address, connector) => {
                let stream = TcpStream::connect(address).await?;
                speak(connector.connect(ServerName::try_from("localhost")?, stream).await?, &request).await
            }
        }
    }

    /// Connects and stays idle until the daemon closes the connection.
    async fn stay_connected(&self) -> anyhow::Result<()> {
        let mut nothing = [0; 1];
        match self {
            Self::Local(path) => UnixStream::connect(path).await?.read(&mut nothing).await?,
            Self::Remote(address, _) => TcpStream::connect(address).await?.read(&mut nothing).await?,
        };
        Ok(())
    }
}

async fn speak(mut stream: impl AsyncRead + AsyncWrite + Unpin, request: &str) -> anyhow::Result<String> {
    stream.write_all(request.as_bytes()).await?;
    stream.flush().await?;
    let mut answer = Vec::new();
    stream.read_to_end(&mut answer).await?;
    Ok(String::from_utf8(answer)?)
}

fn trusting(certificate: &Path) -> anyhow::Result<TlsConnector> {
    use rustls::pki_types::CertificateDer;
    use rustls::pki_types::pem::PemObject as _;

    let mut roots = RootCertStore::empty();
    roots.add(CertificateDer::from_pem_file(certificate).context("the certificate cannot be read")?)?;
    let provider = understudy_clients::tls::provider();
    let builder = ClientConfig::builder_with_provider(provider).with_safe_default_protocol_versions()?;
    Ok(TlsConnector::from(Arc::new(builder.with_root_certificates(roots).with_no_client_auth())))
}
