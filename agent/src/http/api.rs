//! The HTTP API: on a Unix socket in the state directory for this machine, on TCP for others.
//!
//! In: requests, the event loop's handle, the journal's files. Out: JSON, and pages for a browser. Nothing here changes anything but by an
//! command that the core decides on.
//!
//! | path | Unix socket | TCP with TLS | plain TCP | says |
//! |---|---|---|---|---|
//! | `GET /live`, `GET /ready` | everybody | everybody | everybody | 204 or 503, no content |
//! | `GET /metrics` | everybody | if `listen.metrics` | if `listen.metrics` | OpenMetrics text |
//! | `GET /v1/witness/PAIR?nonce=N` | if `witness` | if `witness` | if `witness` | what this place sees, signed |
//! | `GET /v1/status` | everybody | viewer | - | [`Status`](crate::http::bodies::Status) |
//! | `GET /v1/pairs/PAIR/why` | everybody | viewer | - | [`PairView`](understudy_core::PairView) |
//! | `GET /v1/runs?pair=P` | everybody | viewer | - | [`history`](crate::store::history) |
//! | `GET /v1/runs/RUN` | everybody | viewer | - | [`Run`](understudy_core::Run) |
//! | `GET /v1/runs/RUN/report` | everybody | viewer | - | [`Report`](crate::store::report::Report) |
//! | `GET /v1/report?period=P` | everybody | viewer | - | [`PeriodReport`](crate::store::period::PeriodReport) |
//! | `GET /v1/openapi.json` | everybody | viewer | - | the description of `/v1` |
//! | `GET /v1/journal?after=N&limit=N` | everybody | viewer | - | journal entries |
//! | `POST /v1/orders` | everybody | approver or operator | - | [`CommandBody`](crate::http::bodies::CommandBody) in, `{"answer"}` out |
//! | `GET /`, `/pairs/PAIR`, `/pairs/PAIR/history`, `/runs/RUN`, `/runs/RUN/file` | everybody | viewer | what to set | the [page](crate::http::page) |
//! | `POST /pairs/PAIR/answer` | everybody | approver | - | the web UI's answer to an approval request |
//! | `GET`, `POST /pairs/PAIR/actions/ACTION` | everybody | operator | - | confirms an action, and carries it out |
//! | `GET /questions/…` | - | whoever has the link | what to set | one approval request |
//! | `POST /questions/…` | - | approver, or whoever has the link | - | answers that approval request |
//! | `POST /login`, `/logout` | - | everybody | - | a session for the holder of a token |
//!
//! "Everybody" on the Unix socket are those whom the permissions of the state directory let in. An error is
//! `{"error": TEXT}`; 401 no or wrong token, 403 token of a lesser role, 404 no such thing, 409 refused by the core,
//! 413 too large, 503 the daemon hangs or stops. Start reading at [`Api::bind`].

mod approvals;
pub(crate) mod auth;
mod commands;
mod cookies;
mod days;
mod dry_run;
mod forms;
mod listen;
mod local;
mod login_proxy;
mod openapi;
mod pages;
mod rate_limit;
mod routes;
mod sessions;
mod slots;
mod state;
#[cfg(test)]
mod tests;
mod tls;
mod visitor;
mod witness;

use std::time::Duration;

use anyhow::Context as _;
use futures::future::OptionFuture;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;
use understudy_config::Config;

use listen::Listener;
pub use listen::SOCKET;
pub use routes::openapi;
pub use state::ApiDeps;
use tls::Certificates;

/// How long requests that are under way may take when the daemon stops.
const DRAIN: Duration = Duration::from_secs(3);

/// The API with its sockets open.
pub struct Api {
    local: Listener,
    remote: Option<Listener>,
    settings: state::ApiSettings,
}

impl Api {
    /// Opens the sockets that `config` asks for. The journal's lock must be held: a socket that lies in the state
    /// directory is then of a daemon that is gone.
    ///
    /// # Errors
    /// Names the address, the file or the secret. The daemon does not start then, since nobody could answer its approval requests.
    pub async fn bind(config: &Config) -> anyhow::Result<Self> {
        let local = Listener::local(&config.state.file)?;
        let Some(listen) = &config.listen else {
            return Ok(Self { local, remote: None, settings: state::ApiSettings::of(config) });
        };
        for secret in listen.tokens.iter().map(|token| &token.token).chain(listen.witness.iter().map(|w| &w.secret)) {
            secret.read().context("listen")?;
        }
        let certificates = listen.tls.as_ref().map(Certificates::load).transpose()?;
        let remote = Listener::remote(listen.address, certificates).await?;
        Ok(Self { local, remote: Some(remote), settings: state::ApiSettings::of(config) })
    }

    /// Where TCP is listened on; the port that the system chose if the settings say 0.
    #[must_use]
    pub fn address(&self) -> Option<std::net::SocketAddr> {
        self.remote.as_ref().and_then(Listener::address)
    }

    /// Serves until `stop`; requests that are under way then may end within a limit.
    pub async fn serve(self, deps: ApiDeps, stop: CancellationToken) {
        let Self { local, remote, settings } = self;
        let tasks = TaskTracker::new();
        let state = state::State::new(deps, settings);
        // The listeners run in this task, so that whoever waits for it notices their failure.
        let local = local.serve(state.clone(), tasks.clone(), stop.clone());
        let remote = OptionFuture::from(remote.map(|remote| remote.serve(state, tasks.clone(), stop.clone())));
        tokio::join!(local, remote);
        tasks.close();
        if tokio::time::timeout(DRAIN, tasks.wait()).await.is_err() {
            tracing::warn!("requests were still under way when the daemon stopped");
        }
    }
}
