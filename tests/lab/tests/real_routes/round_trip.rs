//! The test that every kind of route must pass: to the standby site and back, with a second writer, a lost response and
//! an interrupted step.
//!
//! Start reading at [`RoundTrip::play`].

use std::net::SocketAddr;
use std::sync::{Arc, Mutex};

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Notify;
use understudy_actions::preflight;
use understudy_actions::{Context, route, run};
use understudy_config::Severity;
use understudy_core::{Failure, RunKind, Site, Step};

use crate::steps::{Gate, context_of, detail, failed};

/// What happens to the answer to the next write.
#[derive(Clone, Copy, PartialEq)]
enum Fault {
    /// The connection is closed instead.
    Cut,
    /// It never arrives.
    Held,
}

/// A TCP relay in front of a server.
#[derive(Clone)]
pub struct Relay {
    pub address: SocketAddr,
    fault: Arc<Mutex<Option<Fault>>>,
    /// The server has answered a write, and the answer is held.
    pub holds: Arc<Notify>,
}

impl Relay {
    /// - `is_write`: whether these bytes of a client begin a write.
    pub async fn to(server: SocketAddr, is_write: fn(&[u8]) -> bool) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let relay = Self { address: listener.local_addr().unwrap(), fault: Arc::default(), holds: Arc::default() };
        let shared = relay.clone();
        tokio::spawn(async move {
            while let Ok((client, _)) = listener.accept().await {
                tokio::spawn(shared.clone().carry(client, server, is_write));
            }
        });
        relay
    }

    async fn carry(
        self,
        mut client: TcpStream,
        server: SocketAddr,
        is_write: fn(&[u8]) -> bool,
    ) -> std::io::Result<()> {
        let mut server = TcpStream::connect(server).await?;
        let (mut up, mut down, mut fault) = (vec![0; 1 << 16], vec![0; 1 << 16], None);
        loop {
            tokio::select! {
                read = client.read(&mut up) => match &up[..read?] {
                    [] => return Ok(()),
                    bytes => {
                        fault = fault.or_else(|| self.fault.lock().unwrap().take_if(|_| is_write(bytes)));
                        server.write_all(bytes).await?;
                    }
                },
                read = server.read(&mut down) => match (&down[..read?], fault) {
                    ([], _) | (_, Some(Fault::Cut)) => return Ok(()),
                    (_, Some(Fault::Held)) => {
                        self.holds.notify_one();
                        return client.read_to_end(&mut Vec::new()).await.map(drop);
                    }
                    (bytes, None) => client.write_all(bytes).await?,
                },
            }
        }
    }

    pub fn hold_the_next_write(&self) {
        *self.fault.lock().unwrap() = Some(Fault::Held);
    }

    fn at_the_write(&self, fault: Fault) -> Arc<Gate> {
        let armed = self.fault.clone();
        Gate::before_the_write(move || *armed.lock().unwrap() = Some(fault))
    }
}

/// For [`Relay::to`].
pub fn is_http_write(bytes: &[u8]) -> bool {
    bytes.starts_with(b"POST ") || bytes.starts_with(b"PATCH ")
}

/// One target, and access to it that does not depend on understudy.
pub struct RoundTrip<'a> {
    /// They reach the server through `relay`.
    pub settings: &'a str,
    pub relay: &'a Relay,
    pub cluster: Option<kube::Client>,
    /// The values that mean the active site, the standby site, and neither.
    pub values: [&'static str; 3],
    pub get: &'a dyn Fn() -> String,
    pub set: Arc<dyn Fn(&str) + Send + Sync>,
    /// Whether a change between the read and the write is kept.
    pub compares: bool,
}

impl RoundTrip<'_> {
    /// Begins and ends at the active site.
    pub async fn play(&self) {
        let [active, standby, other] = self.values;
        let tried = preflight::all(&self.context(RunKind::Failover, Arc::default(), &Gate::default())).await;
        let route = tried.iter().find(|result| result.key == "route-0").unwrap();
        assert!(route.severity == Severity::Ok, "{route:?}");
        self.is_at(active, Some(Site::Remote)).await;

        for (kind, from, to, site) in
            [(RunKind::Failover, active, standby, Site::Local), (RunKind::Return, standby, active, Site::Remote)]
        {
            let attempt = async |gate, earlier: &Gate| run(self.context(kind, gate, earlier)).await;
            let finds_it_done = async |earlier: &Gate| {
                let gate = Arc::<Gate>::default();
                let said = detail(attempt(gate.clone(), earlier).await);
                assert!(said.contains("already") && gate.permits() == 0, "{kind:?}: {said}");
                self.is_at(to, Some(site)).await;
                (self.set)(from);
            };

            let set = self.set.clone();
            let overtaken = Gate::before_the_write(move || set(other));
            let first = attempt(overtaken.clone(), &Gate::default()).await;
            if self.compares {
                assert_ne!(failed(first).0, Failure::Permanent, "{kind:?}");
                let (failure, message) = failed(attempt(Arc::default(), &overtaken).await);
                assert!(failure == Failure::Permanent && message.contains("which is neither"), "{kind:?}: {message}");
                self.is_at(other, None).await;
            } else {
                self.is_at(to, Some(site)).await;
            }
            (self.set)(from);

            let lost = self.relay.at_the_write(Fault::Cut);
            let (failure, message) = failed(attempt(lost.clone(), &Gate::default()).await);
            assert_eq!(failure, Failure::Unknown, "{kind:?}: {message}");
            finds_it_done(&lost).await;

            // A killed daemon leaves only the notes of a step.
            let (killed, nothing) = (self.relay.at_the_write(Fault::Held), Gate::default());
            tokio::select! {
                ended = attempt(killed.clone(), &nothing) => panic!("{kind:?} ended without its answer: {ended:?}"),
                () = self.relay.holds.notified() => {}
            }
            finds_it_done(&killed).await;

            assert!(detail(attempt(Arc::default(), &nothing).await).ends_with(" now"), "{kind:?}");
            self.is_at(to, Some(site)).await;
        }
    }

    /// - `earlier`: the gate of the attempt before, with its notes.
    pub fn context(&self, kind: RunKind, gate: Arc<Gate>, earlier: &Gate) -> Context {
        let mut ctx = context_of(Step::Route(0), self.settings, gate).with(|read| read.standby = self.cluster.clone());
        let input = Arc::get_mut(&mut ctx.input).unwrap();
        input.kind = kind;
        input.notes.extend(earlier.notes().into_iter().map(|(key, value)| (format!("route-0/{key}"), value)));
        // Only the route is tried.
        Arc::get_mut(&mut ctx.pair).unwrap().storage = understudy_config::Storage::None;
        ctx
    }

    /// Asserts that the server has `value`, and that the daemon reads it as `site`.
    async fn is_at(&self, value: &str, site: Option<Site>) {
        let seen = route::current::now(&self.context(RunKind::Failover, Arc::default(), &Gate::default())).await;
        assert_eq!(((self.get)().as_str(), seen.leads), (value, site));
    }
}

/// What `preflight` says of the route of `ctx`, a line for each result.
pub async fn preflight(mut ctx: Context) -> String {
    Arc::make_mut(&mut ctx.pair).storage = understudy_config::Storage::None;
    preflight::all(&ctx)
        .await
        .iter()
        .map(|result| format!("{}: {:?}({:?})\n", result.key, result.severity, result.message))
        .collect()
}
