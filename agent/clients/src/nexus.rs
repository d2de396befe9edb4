//! The parts of Nexus Repository's REST API that we use.
//!
//! In: an address of Nexus ([`Place`]) and the login. Out: its reports about itself, its lists, and complete artifacts
//! with their digests. A successful answer is recognized by its content. Any other answer counts only if its `Server`
//! header names Nexus, or if a Nexus without that header is found at the address right then: the page of a load
//! balancer or of a stopping web server does not count. Downloads are digested while they are received, and need no
//! memory. Start reading at [`NexusApi`].

pub mod assets;
pub mod canaries;
mod checks;
pub mod copy;
pub mod fuzzing;
pub mod known;
pub mod logins;
pub mod maven;
mod outside;
pub mod paths;
mod refusal;
pub mod stores;
pub mod tasks;

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

use bytes::Bytes;
use data_encoding::HEXLOWER;
use http::header::{CONTENT_TYPE, DATE, ETAG, LAST_MODIFIED, SERVER, WWW_AUTHENTICATE};
use http::{HeaderMap, Method, StatusCode};
use reqwest::RequestBuilder;
use secrecy::{ExposeSecret, SecretString};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use sha1::Sha1;
use sha2::{Digest, Sha256};
use understudy_config::{Credentials, Place, SecretError};

use crate::http::{Answer, Endpoint, HttpError, MAX_ANSWER, Reach, time_in};
use crate::permit::{Expired, Permit};
use crate::text::brief;

pub use self::checks::{NamedChecks, SystemCheck};
pub use self::refusal::{AT_LIMIT, NO_EULA, causes_of_refused_upload, is_at_limit, lacks_eula};

/// Limit of a small request. Healthy answers take up to 40 ms; with a hung disk there is none.
const CALL_WITHIN: Duration = Duration::from_secs(10);

/// Enough for a list of some thousand repositories or assets, each of less than 2 KiB.
pub const MAX_LIST: usize = 8 * 1024 * 1024;

/// For a file that is read into memory. A `maven-metadata.xml` of this size has 200,000 versions.
const MAX_CONTENT: usize = 8 * 1024 * 1024;

/// This many bytes of a download are kept, in case it is an error message.
const MAX_REFUSAL: usize = 4096;

const PAUSED: &str = ": the password was refused, and logins pause for up to 35 minutes so that the user is not locked. Correct \
                      `credentials`, or run `understudy reload` to try now";

/// Every Nexus answers it, without a login. It does not check the disk.
pub const STATUS: &str = "service/rest/v1/status";
/// 503 while it takes no writes.
pub const WRITABLE: &str = "service/rest/v1/status/writable";
/// The system checks by name: a map of [`SystemCheck`].
pub const CHECKS: &str = "service/rest/v1/status/check";
/// The identity of the node: a [`Node`]. A copy of a Nexus has the same one.
pub const NODE: &str = "service/rest/v1/system/node";
/// A list of [`Repository`]. It needs the database, also without a login.
pub const REPOSITORIES: &str = "service/rest/v1/repositories";
/// The endpoint that the web UI polls. No documented endpoint reports the edition and the database type.
const UI_STATE: &str = "service/extdirect/poll/rapture_State_get";

/// Which server responded, according to the `Server` header.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Responder {
    Nexus,
    /// The web server of a Nexus that is stopping.
    Jetty,
    /// Another service, or a proxy that hides the header.
    Other,
}

impl Responder {
    pub fn of(server: &str) -> Self {
        match server {
            server if server.starts_with(NAME) => Responder::Nexus,
            server if server.starts_with("Jetty(") => Responder::Jetty,
            _ => Responder::Other,
        }
    }
}

/// Why a request to Nexus failed.
#[derive(Debug, thiserror::Error)]
pub enum NexusError {
    #[error(transparent)]
    NoPermit(#[from] Expired),
    #[error(transparent)]
    Http(#[from] HttpError),
    /// Another service responds: a proxy in front of a Nexus that is not up yet, or something else at its address.
    #[error("{what}: {status} from {server}, which does not call itself a Nexus")]
    NotNexus { what: String, status: StatusCode, server: String },
    /// Nexus answers with an error.
    #[error("{what}: {status}{reply}")]
    Status { what: String, status: StatusCode, reply: String },
    /// The licence allows no more components.
    #[error("{what}: {AT_LIMIT}")]
    AtLimit { what: String },
    /// The login is refused. The password is in Nexus' own data, which was replicated from the other site.
    #[error(
        "{what}: the password of {user:?} is wrong (401): the data of this Nexus holds another one than `credentials`"
    )]
    WrongPassword { what: String, user: String },
    #[error("{what}: it wants a login (401): write `credentials`")]
    WantsLogin { what: String },
    /// The answer does not match the API.
    #[error("{what}: the answer cannot be read: {why}")]
    Garbled { what: String, why: String },
    /// The body of an artifact ended early: Nexus serves 200 and a length for content that its disk has lost.
    #[error("{what}: it came back with {received} bytes and then ended early: its content is lost")]
    Broken { what: String, received: u64 },
}

/// Whether a retry makes sense.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Again {
    /// Until the deadline: Nexus may be starting.
    WhileStarting,
    /// A few times: something is missing that should exist.
    FewTimes,
    Never,
}

impl NexusError {
    /// Whether Nexus has refused the login. Newer releases answer 429 after a few wrong passwords.
    pub fn is_refused_login(&self) -> bool {
        self.refusal().is_some()
    }

    fn refusal(&self) -> Option<StatusCode> {
        match self {
            Self::WrongPassword { .. } => Some(StatusCode::UNAUTHORIZED),
            Self::Status { status, .. } => Some(*status).filter(|status| matches!(status.as_u16(), 401 | 429)),
            _ => None,
        }
    }

    pub fn again(&self) -> Again {
        match self {
            NexusError::Http(HttpError::Unusable { .. } | HttpError::TooLong { .. }) => Again::Never,
            NexusError::Http(_) | NexusError::NotNexus { .. } | NexusError::NoPermit(_) => Again::WhileStarting,
            NexusError::Status { status, .. } if status.is_server_error() => Again::WhileStarting,
            NexusError::Status { status: StatusCode::NOT_FOUND, .. }
            | NexusError::Garbled { .. }
            | NexusError::Broken { .. } => Again::FewTimes,
            NexusError::Status { .. }
            | NexusError::AtLimit { .. }
            | NexusError::WrongPassword { .. }
            | NexusError::WantsLogin { .. } => Again::Never,
        }
    }
}

/// One address of a Nexus.
pub struct NexusApi {
    place: Place,
    endpoint: Endpoint,
    /// The same endpoint with a longer timeout.
    downloads: Endpoint,
    /// The user, and the passwords to try: that of the settings first.
    login: Option<(String, Vec<SecretString>)>,
    /// The position of the password in use.
    password: AtomicUsize,
    /// Whether the address has given an answer that only Nexus gives.
    recognized: AtomicBool,
    /// The address and the login of the settings.
    key: logins::Login,
    /// Whether it lets a refused login rest.
    is_routine: bool,
}

/// Whether Nexus reports that it takes writes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Writable {
    Yes,
    /// An operator made it read-only. This state is in its data, so a copy is read-only too.
    Frozen {
        reason: String,
    },
    /// A task made it read-only, or it gives no reason. This is temporary.
    NotNow,
}

/// The state of its read-only mode.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ReadOnly {
    /// This Nexus has no read-only mode; it was removed in 3.91.
    Absent,
    Off,
    /// By an operator, or by a marker in its data.
    Frozen {
        reason: String,
    },
    /// By one of its tasks, for a while.
    ByTask,
}

/// What Nexus reports about its installation. Each is none if it does not say.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Installation {
    /// `OSS`, `COMMUNITY`, `PRO` or `CORE`.
    pub edition: Option<String>,
    pub uses_postgresql: Option<bool>,
}

/// A file that was downloaded completely.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Downloaded {
    pub bytes: u64,
    /// Hexadecimal.
    pub sha256: String,
    /// Hexadecimal. Nexus stores it with each blob.
    pub sha1: String,
}

/// The size and the digests of a file, while it is received.
#[derive(Default)]
struct Digests {
    bytes: u64,
    sha256: Sha256,
    sha1: Sha1,
}

impl Digests {
    fn update(&mut self, chunk: &[u8]) {
        self.bytes += chunk.len() as u64;
        self.sha256.update(chunk);
        self.sha1.update(chunk);
    }

    fn finish(self) -> Downloaded {
        let Self { bytes, sha256, sha1 } = self;
        Downloaded { bytes, sha256: HEXLOWER.encode(&sha256.finalize()), sha1: HEXLOWER.encode(&sha1.finalize()) }
    }
}

#[derive(Debug, Deserialize)]
struct Freeze {
    frozen: bool,
    #[serde(default, rename = "systemInitiated")]
    system_initiated: bool,
    #[serde(default, rename = "summaryReason")]
    summary_reason: Option<String>,
}

/// A repository, as listed.
#[derive(Debug, Deserialize)]
pub struct Repository {
    pub name: String,
    #[serde(default)]
    pub format: String,
    /// `hosted`, `proxy` or `group`.
    #[serde(default, rename = "type")]
    pub sort: String,
}

impl Repository {
    /// Whether Nexus may fetch its files from elsewhere.
    pub fn is_fetching(&self) -> bool {
        matches!(self.sort.as_str(), "proxy" | "group")
    }
}

/// Where Nexus keeps its files, as listed.
#[derive(Debug, Deserialize)]
pub struct BlobStore {
    pub name: String,
    /// `File`, `Group`, `S3` and others.
    #[serde(rename = "type")]
    pub sort: String,
}

impl BlobStore {
    /// Whether it is in a cloud service.
    pub fn is_remote(&self) -> bool {
        !matches!(self.sort.as_str(), "File" | "Group")
    }
}

/// Metadata of the file at a path.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FileInfo {
    /// Hexadecimal, if Nexus reports it.
    pub sha1: Option<String>,
    pub last_modified: Option<jiff::Timestamp>,
}

/// Which node it is.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Node {
    /// The id of the Nexus node.
    pub node_id: String,
}

impl NexusApi {
    /// Reads the password and prepares calls of `place`. Nothing is sent.
    pub async fn open(place: &Place, credentials: Option<&Credentials>) -> Result<Self, OpenError> {
        let login =
            credentials.map(|c| Ok::<_, SecretError>((c.user.clone(), vec![c.password.read()?]))).transpose()?;
        let endpoint = Endpoint::open(Reach::from(place), CALL_WITHIN)?;
        let (password, recognized) = Default::default();
        let secret = login.as_ref().map(|(user, passwords)| (user, passwords[0].expose_secret()));
        let key = Sha256::digest(format!("{} {:?} {secret:?}", place.url, place.connect_to)).into();
        Ok(Self {
            place: place.clone(),
            downloads: endpoint.clone(),
            endpoint,
            login,
            password,
            recognized,
            key,
            is_routine: false,
        })
    }

    /// For a check that is repeated: after a refusal, it asks for no list [for a while](logins).
    pub fn for_routine(self) -> Self {
        Self { is_routine: true, ..self }
    }

    /// The same address, as everybody sees it.
    pub fn without_login(&self) -> Self {
        let (endpoint, downloads) = (self.endpoint.clone(), self.downloads.clone());
        let (password, recognized, key) = Default::default();
        Self {
            place: self.place.clone(),
            endpoint,
            downloads,
            login: None,
            password,
            recognized,
            key,
            is_routine: false,
        }
    }

    /// Tries each of `earlier` once if the password is refused. Older data holds older passwords.
    pub fn with_earlier_passwords(mut self, earlier: Vec<SecretString>) -> Self {
        if let Some((_, passwords)) = &mut self.login {
            passwords.extend(earlier);
        }
        self
    }

    /// Whether the password of the settings was refused, and an earlier one is in use.
    pub fn uses_earlier_password(&self) -> bool {
        self.password.load(Ordering::Relaxed) > 0
    }

    /// Gives the user the password of the settings, and uses it from then on.
    pub async fn renew_password(&self, permit: Permit) -> Result<(), NexusError> {
        let Some((user, passwords)) = &self.login else { return Ok(()) };
        let left = permit.time_or("the lease leaves no time for a write")?;
        let path = format!("service/rest/v1/security/users/{}/change-password", paths::encoded(user));
        let request = self.request(Method::PUT, &path, &[]).header(CONTENT_TYPE, "text/plain");
        let request = request.body(passwords[0].expose_secret().to_owned());
        let answer = self.endpoint.clone().at_most(left).call(request, MAX_ANSWER).await?;
        // The body of a refusal may repeat the password.
        self.check_status("the change of the password", answer.status, &answer.headers, &[]).await?;
        self.password.store(0, Ordering::Relaxed);
        logins::note(self.key, None);
        Ok(())
    }

    /// Whether there is a login.
    pub fn has_login(&self) -> bool {
        self.login.is_some()
    }

    /// For the copy of many files, each `within` this time. A new connection through a port forward costs more than a small file.
    pub fn for_many_files(self, within: Duration) -> Result<Self, HttpError> {
        let endpoint = Endpoint::with_keep_alive(Reach::from(&self.place), CALL_WITHIN)?;
        Ok(Self { downloads: endpoint.clone().within(within), endpoint, ..self })
    }

    /// Sets the time limit of a download, and of a page of files.
    pub fn with_downloads_within(self, within: Duration) -> Self {
        Self { downloads: self.downloads.within(within), ..self }
    }

    /// The version of its web layer, such as `3.71.0-06 (OSS)`; `None` if a proxy hides it. It does not check the disk.
    pub async fn version(&self) -> Result<Option<String>, NexusError> {
        let answer = self.bodiless("status", STATUS).await?;
        Ok(server(&answer.headers).strip_prefix(NAME).map(str::to_owned))
    }

    /// Its edition and database, also if the `Server` header is hidden.
    pub async fn installation(&self) -> Result<Installation, NexusError> {
        let version = self.version().await?;
        let in_header = version.as_deref().and_then(|version| version.split_once('(')?.1.strip_suffix(')'));
        // The web UI may be disabled, or blocked by a proxy.
        let state: serde_json::Value = self.list("state", UI_STATE, &[]).await.unwrap_or_default();
        let value = |key: &str| &state["data"]["data"][key]["value"];
        Ok(Installation {
            edition: in_header.or(value("status")["edition"].as_str()).map(brief),
            uses_postgresql: value("datastore.isPostgresql").as_bool(),
        })
    }

    /// The time at its site, in whole seconds.
    pub async fn date(&self) -> Result<Option<jiff::Timestamp>, NexusError> {
        Ok(time_in(&self.bodiless("status", STATUS).await?.headers, DATE))
    }

    /// Whether it takes writes. This needs no login.
    pub async fn takes_writes(&self) -> Result<bool, NexusError> {
        Ok(unless(StatusCode::SERVICE_UNAVAILABLE, self.bodiless("status/writable", WRITABLE).await)?.is_some())
    }

    /// The same, and why not.
    pub async fn writable(&self) -> Result<Writable, NexusError> {
        if self.takes_writes().await? {
            return Ok(Writable::Yes);
        }
        Ok(match self.read_only().await? {
            ReadOnly::Frozen { reason } => Writable::Frozen { reason },
            ReadOnly::Absent | ReadOnly::Off | ReadOnly::ByTask => Writable::NotNow,
        })
    }

    /// Whether it has a read-only mode, and is in it.
    pub async fn read_only(&self) -> Result<ReadOnly, NexusError> {
        let state = self.list("read-only", "service/rest/v1/read-only", &[]).await;
        Ok(match unless(StatusCode::NOT_FOUND, state)? {
            None => ReadOnly::Absent,
            Some(Freeze { frozen: false, .. }) => ReadOnly::Off,
            Some(Freeze { system_initiated: true, .. }) => ReadOnly::ByTask,
            Some(Freeze { summary_reason, .. }) => {
                ReadOnly::Frozen { reason: brief(&summary_reason.unwrap_or_default()) }
            }
        })
    }

    /// The node's id; `None` if the login may not read it. A wrong password is an error.
    pub async fn node(&self) -> Result<Option<String>, NexusError> {
        let node: Option<Node> = unless(StatusCode::FORBIDDEN, self.list("login", NODE, &[]).await)?;
        Ok(node.map(|node| node.node_id))
    }

    /// The system checks by name; `None` if the login may not read them.
    pub async fn checks(&self) -> Result<Option<std::collections::BTreeMap<String, SystemCheck>>, NexusError> {
        unless(StatusCode::FORBIDDEN, self.list("status/check", CHECKS, &[]).await)
    }

    /// Whether the login may write to the raw `repository`. This is tested by deleting a file that does not exist.
    pub async fn may_write(&self, repository: &str) -> Result<bool, NexusError> {
        let request = self.of_artifact(Method::DELETE, &format!("{repository}/understudy/no-such-file"));
        let deleted = unless(StatusCode::NOT_FOUND, self.call("a deletion", request, MAX_ANSWER).await);
        Ok(unless(StatusCode::FORBIDDEN, deleted)?.is_some())
    }

    pub async fn repositories(&self) -> Result<Vec<Repository>, NexusError> {
        self.list("repositories", REPOSITORIES, &[]).await
    }

    /// Metadata of the file at `REPOSITORY/PATH`, if it exists.
    pub async fn known(&self, artifact: &str) -> Result<Option<FileInfo>, NexusError> {
        let answer = self.call(artifact, self.of_artifact(Method::HEAD, artifact), MAX_ANSWER).await;
        let Some(answer) = unless(StatusCode::NOT_FOUND, answer)? else { return Ok(None) };
        Ok(Some(FileInfo { sha1: sha1_in(&answer.headers), last_modified: time_in(&answer.headers, LAST_MODIFIED) }))
    }

    /// Downloads `REPOSITORY/PATH` completely, at most `limit` bytes, and computes its digests.
    pub async fn download(&self, artifact: &str, limit: u64) -> Result<Downloaded, NexusError> {
        let mut digests = Digests::default();
        let mut beginning = Vec::new();
        let request = self.of_artifact(Method::GET, artifact);
        let take = |chunk: &[u8]| {
            digests.update(chunk);
            beginning.extend(chunk.iter().take(MAX_REFUSAL - beginning.len()));
            digests.bytes <= limit
        };
        let head = self.downloads.stream(request, take).await.map_err(|error| broken(error, artifact))?;
        let is_whole = head.whole;
        self.checked(artifact, head.with(beginning.into())).await?;
        if !is_whole {
            return Err(NexusError::Garbled { what: artifact.into(), why: format!("it is longer than {limit} bytes") });
        }
        Ok(digests.finish())
    }

    /// The content of the small file `REPOSITORY/PATH`.
    pub async fn content(&self, artifact: &str) -> Result<Bytes, NexusError> {
        let request = self.of_artifact(Method::GET, artifact);
        let answer = self.endpoint.call(request, MAX_CONTENT).await.map_err(|error| broken(error, artifact))?;
        Ok(self.checked(artifact, answer).await?.body)
    }

    /// Uploads a file to `REPOSITORY/PATH`.
    pub async fn upload(&self, artifact: &str, content: String, permit: Permit) -> Result<(), NexusError> {
        self.put(
            self.endpoint.clone().at_most(permit.time_or("the lease leaves no time for the upload")?),
            artifact,
            content.into(),
        )
        .await
    }

    /// - `endpoint`: this Nexus' endpoint, with the timeout for the upload.
    async fn put(&self, endpoint: Endpoint, artifact: &str, body: reqwest::Body) -> Result<(), NexusError> {
        // Sent as a form, anything over 200,000 bytes fails with status 500.
        let request = self.of_artifact(Method::PUT, artifact).header(CONTENT_TYPE, "application/octet-stream");
        match self.checked(artifact, endpoint.call(request.body(body), MAX_ANSWER).await?).await {
            Err(NexusError::Status { what, status, reply }) if reply.is_empty() => {
                let reply = causes_of_refused_upload(status).map_or(reply, |causes| format!(" ({causes})"));
                Err(NexusError::Status { what, status, reply })
            }
            answer => answer.map(drop),
        }
    }

    /// Makes it read-only: it serves downloads, and refuses uploads also after a restart. Safe to repeat.
    pub async fn freeze(&self, permit: Permit) -> Result<(), NexusError> {
        self.post_command("read-only/freeze", permit).await
    }

    /// Ends the read-only mode. Safe to repeat.
    pub async fn release(&self, permit: Permit) -> Result<(), NexusError> {
        self.post_command("read-only/release", permit).await
    }

    /// Sends a command. Nexus responds with 404 if there is nothing to do or it has no read-only mode;
    /// [`Self::read_only`] shows which.
    async fn post_command(&self, what: &str, permit: Permit) -> Result<(), NexusError> {
        let left = permit.time_or("the lease leaves no time for a write")?;
        let endpoint = self.endpoint.clone().at_most(left);
        let request = || self.request(Method::POST, &format!("service/rest/v1/{what}"), &[]);
        unless(StatusCode::NOT_FOUND, self.with_each_password(what, &endpoint, request, MAX_ANSWER).await).map(drop)
    }

    /// Repeats a request with the next password while Nexus refuses the one in use.
    async fn with_each_password(
        &self,
        what: &str,
        endpoint: &Endpoint,
        request: impl Fn() -> RequestBuilder,
        limit: usize,
    ) -> Result<Answer, NexusError> {
        let known = self.login.as_ref().map_or(0, |(_, passwords)| passwords.len());
        loop {
            let next = self.password.load(Ordering::Relaxed) + 1;
            match self.checked(what, endpoint.call(request(), limit).await?).await {
                Err(NexusError::WrongPassword { .. }) if next < known => {
                    self.password.fetch_max(next, Ordering::Relaxed);
                }
                answer => return answer,
            }
        }
    }

    /// A request that Nexus answers with a status and no body. A response with a body comes from another service.
    async fn bodiless(&self, what: &str, path: &str) -> Result<Answer, NexusError> {
        // Without the login: a wrong password is refused even here, and must not look like an outage of Nexus.
        let answer = match self.call(what, self.endpoint.request_below(Method::GET, path, &[]), MAX_ANSWER).await {
            Err(NexusError::WrongPassword { what, .. }) => return Err(NexusError::WantsLogin { what }),
            answer => answer?,
        };
        match names_nexus(&answer.headers) || answer.body.is_empty() {
            true => Ok(answer),
            false => Err(self.not_nexus(what, answer.status, &answer.headers)),
        }
    }

    async fn list<T: DeserializeOwned>(&self, what: &str, path: &str, query: &[(&str, &str)]) -> Result<T, NexusError> {
        self.json(what, &self.endpoint, || self.request(Method::GET, path, query)).await
    }

    async fn json<T: DeserializeOwned>(
        &self,
        what: &str,
        endpoint: &Endpoint,
        request: impl Fn() -> RequestBuilder,
    ) -> Result<T, NexusError> {
        if let Some(status) = logins::paused(&self.key).filter(|_| self.is_routine) {
            return Err(NexusError::Status { what: self.located(what), status, reply: PAUSED.into() });
        }
        let answer = self.with_each_password(what, endpoint, request, MAX_LIST).await;
        match answer.as_ref().map_err(NexusError::refusal) {
            Ok(_) if !self.uses_earlier_password() => logins::note(self.key, None),
            Err(Some(status)) if self.is_routine => logins::note(self.key, Some(status)),
            Ok(_) | Err(_) => {}
        }
        let answer = answer?;
        understood(what, &answer.body).map_err(|error| match names_nexus(&answer.headers) {
            true => error,
            false => self.not_nexus(what, answer.status, &answer.headers),
        })
    }

    async fn call(&self, what: &str, request: RequestBuilder, limit: usize) -> Result<Answer, NexusError> {
        self.checked(what, self.endpoint.call(request, limit).await?).await
    }

    /// A request of `REPOSITORY/PATH`.
    fn of_artifact(&self, method: Method, artifact: &str) -> RequestBuilder {
        self.request(method, &format!("repository/{}", paths::encoded(artifact)), &[])
    }

    /// A request with the login.
    fn request(&self, method: Method, path: &str, query: &[(&str, &str)]) -> RequestBuilder {
        let request = self.endpoint.request_below(method, path, query);
        match &self.login {
            Some((user, passwords)) => {
                request.basic_auth(user, Some(passwords[self.password.load(Ordering::Relaxed)].expose_secret()))
            }
            None => request,
        }
    }

    async fn checked(&self, what: &str, answer: Answer) -> Result<Answer, NexusError> {
        self.check_status(what, answer.status, &answer.headers, &answer.body).await.map(|()| answer)
    }

    async fn check_status(
        &self,
        what: &str,
        status: StatusCode,
        headers: &HeaderMap,
        body: &[u8],
    ) -> Result<(), NexusError> {
        if status.is_success() {
            return Ok(());
        }
        if !names_nexus(headers) && !asks_for_nexus_login(headers) && !self.is_hidden(status, headers).await {
            return Err(self.not_nexus(what, status, headers));
        }
        let what = self.located(what);
        Err(match (status, &self.login) {
            (StatusCode::UNAUTHORIZED, Some((user, _))) => NexusError::WrongPassword { what, user: user.clone() },
            (StatusCode::UNAUTHORIZED, None) => NexusError::WantsLogin { what },
            (status, _) if is_at_limit(status, body) => NexusError::AtLimit { what },
            (status, _) => NexusError::Status { what, status, reply: refusal::in_words(status, body) },
        })
    }

    /// Whether an error response without Nexus' name in `Server` still came from Nexus. That is so if `status` succeeds
    /// at this address now, with the same header. A proxy without its backend fails `status` too.
    async fn is_hidden(&self, status: StatusCode, headers: &HeaderMap) -> bool {
        if matches!(status, StatusCode::BAD_GATEWAY | StatusCode::GATEWAY_TIMEOUT) {
            return false;
        }
        let now = self.endpoint.call(self.endpoint.request_below(Method::GET, STATUS, &[]), MAX_ANSWER).await;
        let is_up =
            |now: Answer| now.status.is_success() && now.body.is_empty() && server(&now.headers) == server(headers);
        if !now.is_ok_and(is_up) {
            return false;
        }
        // Many other services also return an empty 200.
        if !self.recognized.load(Ordering::Relaxed) {
            let listed = self.endpoint.call(self.request(Method::GET, REPOSITORIES, &[]), MAX_LIST).await;
            let is_list =
                |list: &Answer| list.status.is_success() && understood::<Vec<Repository>>("", &list.body).is_ok();
            let is_nexus = listed.is_ok_and(|list| is_list(&list) || asks_for_nexus_login(&list.headers));
            self.recognized.store(is_nexus, Ordering::Relaxed);
        }
        self.recognized.load(Ordering::Relaxed)
    }

    fn not_nexus(&self, what: &str, status: StatusCode, headers: &HeaderMap) -> NexusError {
        let server = match server(headers) {
            "" => "an unnamed server".into(),
            server => brief(server),
        };
        NexusError::NotNexus { what: self.located(what), status, server }
    }

    fn located(&self, what: &str) -> String {
        format!("{what} at {}", self.endpoint.target())
    }
}

/// `None` if Nexus itself answered with `expected`, which is no error then.
fn unless<T>(expected: StatusCode, result: Result<T, NexusError>) -> Result<Option<T>, NexusError> {
    match result {
        Err(NexusError::Status { status, .. }) if status == expected => Ok(None),
        result => result.map(Some),
    }
}

fn understood<T: DeserializeOwned>(what: &str, body: &[u8]) -> Result<T, NexusError> {
    let garbled = |why: String| NexusError::Garbled { what: what.into(), why: brief(&why) };
    // For unused keys serde_json skips the bytes without checking them.
    let text = std::str::from_utf8(body).map_err(|error| garbled(error.to_string()))?;
    serde_json::from_str(text).map_err(|error| garbled(error.to_string()))
}

/// Why no request is possible.
#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    #[error(transparent)]
    Secret(#[from] SecretError),
    #[error(transparent)]
    Http(#[from] HttpError),
}

fn broken(error: HttpError, artifact: &str) -> NexusError {
    match error {
        HttpError::Cut { received, .. } => NexusError::Broken { what: artifact.into(), received },
        error => error.into(),
    }
}

/// The SHA-1 that the database has for a file, from the answer to a request of it.
fn sha1_in(headers: &HeaderMap) -> Option<String> {
    let tag = headers.get(ETAG)?.to_str().ok()?.trim_matches('"');
    (tag.len() == 40 && tag.bytes().all(|byte| byte.is_ascii_hexdigit())).then(|| tag.to_owned())
}

/// What the `Server` header of a Nexus begins with.
const NAME: &str = "Nexus/";

fn names_nexus(headers: &HeaderMap) -> bool {
    Responder::of(server(headers)) == Responder::Nexus
}

fn server(headers: &HeaderMap) -> &str {
    headers.get(SERVER).and_then(|value| value.to_str().ok()).unwrap_or_default()
}

/// Whether a 401 names the realm of Nexus.
fn asks_for_nexus_login(headers: &HeaderMap) -> bool {
    headers
        .get(WWW_AUTHENTICATE)
        .and_then(|value| value.to_str().ok())
        .is_some_and(|realm| realm.contains("Sonatype Nexus"))
}
