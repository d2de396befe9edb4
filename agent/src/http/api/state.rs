//! The state that all handlers share, authentication as an extractor, and the error type.
//!
//! Every command from the API or the web UI goes through [`State::command`].

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use axum::Json;
use axum::extract::{self, FromRequestParts};
use axum::http::StatusCode;
use axum::http::header::WWW_AUTHENTICATE;
use axum::http::request::Parts;
use axum::response::{IntoResponse, Response};
use secrecy::{ExposeSecret, SecretString};
use tokio::sync::{Mutex, Semaphore};
use understudy_config::{ApiRole, Config, LoginProxy, Token, WitnessServer};
use understudy_core::{Accepted, OperatorCommand, PairName, PairView, Record, Speaker, View};
use understudy_probes::clock;
use understudy_words::text::no_such_pair;

use super::auth::{AuthError, Caller, Peer, holder, identify, role_for, role_name, token_digest};
use super::days::RecentDays;
use super::dry_run::LastDryRun;
use super::rate_limit::RateLimiter;
use super::sessions::Sessions;
use super::witness;
use crate::daemon::runner::Progress;
use crate::http::bodies::{ErrorBody, Status};
use crate::notices::links::Links;
use crate::resources::handle::{Handle, LoopUnavailable};
use crate::resources::status::TaskStatus;
use crate::store::history::{HistoryItem, history, is_relevant};
use crate::store::journal::{JournalError, Routine, read_some_from};
use crate::store::period::{self, Period, PeriodReport};
use crate::store::report::{self, Report};
use crate::telemetry::metrics::Metrics;

/// A reason is shown whole by `status` and in every notice.
const MAX_REASON_CHARS: usize = 1000;

/// For so long all pages show one and the same state: many viewers cost the event loop no more than one.
const SHARED: Duration = Duration::from_secs(1);
/// How much of a refused command is journaled, in characters.
const SHOWN_COMMAND: usize = 500;

/// What the API needs of the daemon.
pub struct ApiDeps {
    /// The way to the event loop.
    pub handle: Handle,
    /// What is counted.
    pub metrics: Arc<Metrics>,
    /// What tasks post for `status`.
    pub status: Arc<TaskStatus>,
    /// How far running steps are.
    pub progress: Progress,
}

/// What of the configuration the API needs.
pub struct ApiSettings {
    pub site: String,
    pub directory: PathBuf,
    pub tokens: Vec<Token>,
    /// Signs sessions, if other replicas must accept them.
    pub session_key: Option<SecretString>,
    pub login_proxy: Option<LoginProxy>,
    /// Tells links of ours from others; none = the settings name no address for any.
    pub links: Option<Links>,
    /// Whether the holder of a link may answer its approval request without a log-in.
    pub answer_by_link: bool,
    pub metrics: bool,
    pub witness: Option<WitnessServer>,
    /// How this daemon names itself as a witness.
    pub speaker: Speaker,
}

impl ApiSettings {
    pub fn of(config: &Config) -> Self {
        let listen = config.listen.as_ref();
        Self {
            site: config.site.clone(),
            directory: config.state.file.clone(),
            tokens: listen.map(|listen| listen.tokens.clone()).unwrap_or_default(),
            session_key: config.high_availability.as_ref().and_then(|shared| shared.encryption_key.read().ok()),
            login_proxy: listen.and_then(|listen| listen.login_proxy.clone()),
            links: Links::of(config),
            answer_by_link: listen.is_some_and(|listen| listen.answer_by_link),
            metrics: listen.is_some_and(|listen| listen.metrics),
            witness: listen.and_then(|listen| listen.witness.clone()),
            speaker: witness::speaker(config),
        }
    }
}

/// What every request has in common.
pub struct State {
    pub deps: ApiDeps,
    pub settings: ApiSettings,
    /// Some answers read the whole journal: one at a time.
    reading: Arc<Semaphore>,
    /// What the pages show, and since when.
    shown: Mutex<Option<(Instant, Arc<Status>)>>,
    pub sessions: Sessions,
    pub days: RecentDays,
    pub dry_run: LastDryRun,
    forged: RateLimiter,
    links: RateLimiter,
    beyond: RateLimiter,
}

impl State {
    pub fn new(deps: ApiDeps, settings: ApiSettings) -> Arc<Self> {
        let [forged, links, beyond] = std::array::from_fn(|_| RateLimiter::default());
        let reading = Arc::new(Semaphore::new(1));
        let sessions = Sessions::new(settings.session_key.clone());
        let (shown, days, dry_run) = Default::default();
        Arc::new(Self { deps, settings, reading, shown, sessions, days, dry_run, forged, links, beyond })
    }

    /// Who has logged in with this session.
    pub fn session(&self, id: &str) -> Option<Caller> {
        let tokens = &self.settings.tokens;
        let digests = tokens.iter().filter_map(|one| Some(token_digest(one.token.read().ok()?.expose_secret())));
        holder(&self.sessions.token(id, digests, clock::now().wall_ms)?, tokens).ok()
    }

    pub async fn view(&self) -> Result<Arc<View>, ApiError> {
        Ok(self.deps.handle.view().await?)
    }

    /// `pair` with the commands that the core would accept now, for a page that has buttons.
    pub async fn with_allowed(&self, pair: &PairView) -> Result<PairView, ApiError> {
        Ok(PairView { allowed: self.deps.handle.allowed(pair.name.as_str().into()).await?, ..pair.clone() })
    }

    /// What `status` says.
    pub async fn status(&self) -> Result<Status, ApiError> {
        let view = self.view().await?;
        let mut progress = BTreeMap::<PairName, BTreeMap<_, _>>::new();
        for ((pair, step), text) in self.deps.progress.all() {
            let Some(pair) = view.pairs.get(pair.at()) else { continue };
            progress.entry(pair.name.as_str().into()).or_default().insert(step, text);
        }
        let site = self.settings.site.clone();
        let version = env!("CARGO_PKG_VERSION").to_owned();
        let undelivered = self.deps.status.undelivered.all();
        let exports = self.deps.status.exports.all();
        let replica = self.deps.status.replica.get().map(|replica| replica.status());
        Ok(Status { site, version, view: Arc::unwrap_or_clone(view), progress, undelivered, exports, replica })
    }

    /// What the pages show: at most a second old, and never older than the last command.
    pub async fn shown(&self) -> Result<Arc<Status>, ApiError> {
        // Held while the loop is asked: whoever comes meanwhile gets the same answer.
        let mut shown = self.shown.lock().await;
        if let Some((_, status)) = shown.as_ref().filter(|(since, _)| since.elapsed() < SHARED) {
            return Ok(status.clone());
        }
        let status = Arc::new(self.status().await?);
        *shown = Some((Instant::now(), status.clone()));
        Ok(status)
    }

    /// Sends a command in the name of `caller`, if the caller's role allows it; returns the core's answer.
    pub async fn command(
        &self,
        caller: Caller,
        pair: PairName,
        command: OperatorCommand,
    ) -> Result<Accepted, ApiError> {
        let needed = role_for(&command);
        if caller.role < needed {
            return Err(forbid(self, caller, pair, &command, needed).await);
        }
        if let Some(placeholder) = placeholder_in(&command) {
            let why = format!(
                "{placeholder:?} is a placeholder: write the real reason, which the journal and the report keep"
            );
            return Err(ApiError::error(StatusCode::BAD_REQUEST, why));
        }
        let fields = serde_json::json!(command);
        let mut texts =
            fields.as_object().into_iter().flatten().filter_map(|(name, value)| Some((name, value.as_str()?)));
        if let Some((name, _)) = texts.find(|(_, text)| text.chars().count() > MAX_REASON_CHARS) {
            let why = format!("{name} has more than {MAX_REASON_CHARS} characters: shorten it, or name a ticket");
            return Err(ApiError::error(StatusCode::BAD_REQUEST, why));
        }
        let answer = self.deps.handle.command(pair, caller.name, command).await;
        *self.shown.lock().await = None;
        answer?.map_err(|refusal| ApiError::error(StatusCode::CONFLICT, refusal.why))
    }

    /// Runs and approval requests of one pair, or of all.
    pub async fn history(&self, pair: Option<String>) -> Result<Vec<HistoryItem>, ApiError> {
        let relevant = |dir: PathBuf| read_some_from(&dir, 0, &Routine::Nowhere, |entry| is_relevant(&entry.record));
        self.read(move |dir| Ok(history(&relevant(dir)?, pair.as_deref()))).await
    }

    /// The report of a run, if there is such a run.
    pub async fn report(&self, run: String) -> Result<Option<Report>, ApiError> {
        self.read(move |dir| report::read(&dir, Some(&run.into()))).await
    }

    /// The report of a month or a year.
    pub async fn period(&self, period: &str, pair: Option<String>) -> Result<PeriodReport, ApiError> {
        let now_ms = self.view().await?.now.wall_ms;
        let period = Period::parse(period, now_ms).map_err(|why| ApiError::error(StatusCode::BAD_REQUEST, why))?;
        self.read(move |dir| period::read(&dir, &period, pair.as_deref(), now_ms, true)).await
    }

    /// Reads the journal without blocking the runtime.
    pub async fn read<T: Send + 'static>(
        &self,
        read: impl FnOnce(PathBuf) -> Result<T, JournalError> + Send + 'static,
    ) -> Result<T, ApiError> {
        let turn = self.reading.clone().acquire_owned().await.expect("the semaphore is never closed");
        let directory = self.settings.directory.clone();
        let done = tokio::task::spawn_blocking(move || {
            let _turn = turn;
            read(directory)
        });
        match done.await {
            Ok(Ok(read)) => Ok(read),
            Ok(Err(error)) => Err(ApiError::error(StatusCode::INTERNAL_SERVER_ERROR, error.to_string())),
            Err(error) => Err(ApiError::error(StatusCode::INTERNAL_SERVER_ERROR, error.to_string())),
        }
    }
}

pub type SharedState = extract::State<Arc<State>>;

/// An answer other than the one that was asked for.
pub struct ApiError {
    pub status: StatusCode,
    pub why: String,
}

impl ApiError {
    pub fn error(status: StatusCode, why: impl Into<String>) -> Self {
        Self { status, why: why.into() }
    }
}

impl IntoResponse for ApiError {
    fn into_response(self) -> Response {
        let challenge = (self.status == StatusCode::UNAUTHORIZED).then_some([(WWW_AUTHENTICATE, "Bearer")]);
        (self.status, challenge, Json(ErrorBody { error: self.why })).into_response()
    }
}

impl From<LoopUnavailable> for ApiError {
    fn from(unavailable: LoopUnavailable) -> Self {
        ApiError::error(StatusCode::SERVICE_UNAVAILABLE, unavailable.to_string())
    }
}

/// A known caller. Every path of `/v1` except the witness takes one, so that none is open by oversight.
pub struct Authenticated(pub Caller);

impl FromRequestParts<Arc<State>> for Authenticated {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, state: &Arc<State>) -> Result<Self, ApiError> {
        let peer = parts.extensions.get::<Peer>().copied().unwrap_or(Peer::Plain);
        match identify(peer, &parts.headers, &state.settings.tokens) {
            Ok(caller) => Ok(Self(caller)),
            Err(AuthError::NoToken) => {
                Err(ApiError::error(StatusCode::UNAUTHORIZED, "send a token: Authorization: Bearer TOKEN"))
            }
            Err(AuthError::WrongToken) => {
                note_forged(state, peer, parts.uri.path()).await;
                Err(ApiError::error(StatusCode::UNAUTHORIZED, "unknown token"))
            }
            Err(AuthError::NotHere) => Err(ApiError::error(StatusCode::NOT_FOUND, "only served over TLS")),
        }
    }
}

/// Journals that somebody has used an unknown token.
pub async fn note_forged(state: &State, peer: Peer, path: &str) {
    note_unauthenticated(state, peer, path, "unknown token", &state.forged).await;
}

/// Why a link does not hold that somebody has opened.
pub const FORGED_LINK: &str = "forged link";

/// Journals that somebody has opened a link that does not hold.
///
/// - `path`: without its code, which may be that of another link.
pub async fn note_bad_link(state: &State, peer: Peer, path: &str, why: &str) {
    // Old links are opened by mistake, and must not keep a forged one out of the journal.
    let ration = if why == FORGED_LINK { &state.forged } else { &state.links };
    note_unauthenticated(state, peer, path, why, ration).await;
}

async fn note_unauthenticated(state: &State, peer: Peer, path: &str, why: &str, ration: &RateLimiter) {
    let Peer::Remote { address } = peer else { return };
    let by = format!("{why} from {}", address.ip());
    let path: String = path.chars().take(SHOWN_COMMAND).collect();
    tracing::warn!(by, path, "{why}");
    let Some(more) = ration.next(Instant::now()) else { return };
    let Ok(view) = state.deps.handle.view().await else { return };
    // A record belongs to a pair and a token does not: the first pair stands for the daemon.
    let Some(pair) = view.pairs.first().map(|pair| PairName::from(pair.name.as_str())) else { return };
    let why = format!("{why}{more}");
    // The answer is the same whether it could be journaled or not.
    drop(state.deps.handle.note(Record::Refused { pair, by, command: path, why }).await);
}

/// A required reason that is only the placeholder of a help text or of the manual.
fn placeholder_in(command: &OperatorCommand) -> Option<&str> {
    let reasons = match command {
        OperatorCommand::Approve { accept_unfenced, reason, .. } => [accept_unfenced.as_ref(), reason.as_ref()],
        OperatorCommand::Failover { accept_unfenced, reason, .. } => [accept_unfenced.as_ref(), Some(reason)],
        OperatorCommand::Skip { reason, .. }
        | OperatorCommand::Abandon { reason, .. }
        | OperatorCommand::TrustCopy { reason, .. } => [Some(reason), None],
        _ => [None, None],
    };
    let is_placeholder =
        |reason: &&str| ["REASON", "WHY", "…", "..."].contains(&reason.trim().trim_matches(['<', '>']));
    reasons.into_iter().flatten().map(String::as_str).find(is_placeholder)
}

/// The pair of this name.
pub fn pair_of<'a>(view: &'a View, name: &str) -> Result<&'a PairView, ApiError> {
    let unknown = || no_such_pair(name, view.pairs.iter().map(|pair| pair.name.as_str()));
    view.pairs.iter().find(|pair| pair.name == name).ok_or_else(|| ApiError::error(StatusCode::NOT_FOUND, unknown()))
}

async fn forbid(state: &State, caller: Caller, pair: PairName, command: &OperatorCommand, needed: ApiRole) -> ApiError {
    let why = format!(
        "{} has the role {}, but this command needs the role {}",
        caller.name,
        role_name(caller.role),
        role_name(needed)
    );
    let command: String = serde_json::to_string(command).unwrap_or_default().chars().take(SHOWN_COMMAND).collect();
    tracing::warn!(by = caller.name, order = command, "command refused: the caller's role does not allow it");
    // A record of an unknown pair would stay in every snapshot.
    let is_known = match state.view().await {
        Ok(view) => pair_of(&view, pair.as_str()).is_ok(),
        Err(unavailable) => return unavailable,
    };
    if is_known && let Some(more) = state.beyond.next(Instant::now()) {
        let record = Record::Refused { pair, by: caller.name, command, why: format!("{why}{more}") };
        if let Err(unavailable) = state.deps.handle.note(record).await {
            return unavailable.into();
        }
    }
    ApiError::error(StatusCode::FORBIDDEN, why)
}
