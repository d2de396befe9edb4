//! Step `verify`: checks that the right Nexus runs with the right data. No traffic is routed to the standby site before
//! it succeeds.
//!
//! In: the standby site's own address and what must be there. Out: the step is done when Nexus takes writes, is the
//! configured node, accepts the login, has the repositories, returns known artifacts byte for byte, and has taken a
//! random artifact that later proves which site answers. A status code proves nothing: a Nexus whose blobs are lost
//! serves 200 with a length and no body. Start reading at [`run`].

mod canary;
mod published;
mod service;

use std::time::Duration;

use futures::FutureExt;
use futures::future::BoxFuture;
use tokio::time::{Instant, timeout, timeout_at};
use understudy_clients::nexus::{
    AT_LIMIT, Again, Downloaded, NamedChecks, NexusApi, NexusError, ReadOnly, SystemCheck, Writable, paths,
};
use understudy_clients::text::{brief, chain};
use understudy_config::Nexus;
use understudy_core::Finding;

use self::service::answer;
use crate::context::poller::Poller;
use crate::k8s::pods;
use crate::k8s::watch::LAST_READ;
use crate::nexus::nonce::{self, Nonce};
use crate::nexus::{api_of, last_write, log};
use crate::{Context, Failed, Gatekeeper, ReadContext, StepDone, StepError};

/// How often a missing artifact or answer is requested.
const FEW_TIMES: u32 = 4;

/// The limit of a known artifact's length.
const LONGEST_ARTIFACT: u64 = 64 * 1024 * 1024 * 1024;

/// A file that a proxy repository has in its cache is found within this.
const CACHED_WITHIN: Duration = Duration::from_secs(2);

/// The results so far.
#[derive(Debug, Default)]
struct Summary {
    /// As text, for the report.
    said: Vec<String>,
    /// How many parts of the replicated data were checked and found correct.
    items: usize,
    /// How many of them identify this Nexus: known artifacts and canaries.
    own: usize,
    /// The node's id is to be compared, and the login may not see it.
    is_unseen: bool,
    /// Repositories whose files are left out: Nexus cannot fetch them yet.
    unreachable: Vec<String>,
}

impl Summary {
    /// Takes the results that were added since the last call.
    fn take_new(&mut self) -> String {
        std::mem::take(&mut self.said).join("; ")
    }
}

/// The checks of one Nexus. Each request is repeated while that makes sense and there is time.
struct Checks<'a> {
    ctx: &'a ReadContext,
    /// Shows progress; none outside a run.
    gate: Option<&'a dyn Gatekeeper>,
    nexus: &'a Nexus,
    api: &'a NexusApi,
    deadline: Instant,
}

/// Checks Nexus at the standby site until all checks pass or the time is over. Safe to repeat: it uploads one artifact
/// for each run.
///
/// # Errors
/// [`StepError::Permanent`] if something is wrong that waiting does not fix, or if there was nothing to check.
pub async fn run(ctx: &Context) -> Result<StepDone, StepError> {
    let within = ctx.pair.verify.within.0;
    let deadline = Instant::now() + within;
    let error = match timeout_at(deadline, whole(ctx, deadline)).await {
        Ok(Ok(done)) => {
            // With a partly damaged database most requests still succeed, perhaps all of these.
            let damage = timeout(LAST_READ, trouble(ctx, log::Nexus::Serves)).await.ok().flatten();
            return damage.map_or(Ok(done), |what| Err(StepError::permanent(what)));
        }
        Ok(Err(error @ (StepError::NoLease(_) | StepError::NotNoted(_)))) => return Err(error),
        Ok(Err(error)) => error,
        Err(_elapsed) => StepError::transient(format!("verify did not end within {within:?}")),
    };
    match timeout_at(deadline + LAST_READ, trouble(ctx, log::Nexus::Fails)).await.ok().flatten() {
        Some(what) => Err(StepError::permanent(what).because(error)),
        None => Err(error),
    }
}

/// The fault in Nexus' log, if it runs in a pod.
async fn trouble(ctx: &Context, nexus: log::Nexus) -> Option<String> {
    let (client, namespace) = (ctx.standby.as_ref()?, ctx.pair.namespace.as_deref()?);
    log::trouble(ctx.standby_site(), client, namespace, &pods::list(client, namespace).await.ok()?, nexus).await
}

async fn whole(ctx: &Context, deadline: Instant) -> Result<StepDone, StepError> {
    let mut summary = Summary::default();
    // If no data moves, none is compared and no login is needed.
    let api = match ctx.pair.nexus.as_ref().filter(|_| ctx.pair.purpose().is_failover()) {
        Some(nexus) => Some((nexus, open(nexus, deadline).await?)),
        None => None,
    };
    let checks = api.as_ref().map(|(nexus, api)| Checks { ctx, gate: Some(&*ctx.gate), nexus, api, deadline });
    if let Some(checks) = &checks {
        if ctx.input.kind.serves_from_clone() {
            published::wait(ctx, checks.api, deadline).await?;
        }
        checks.identity(&mut summary).await?;
        checks.data(ctx, &mut summary).await?;
    }
    if let Some(http) = &ctx.pair.verify.http {
        summary.said.push(answer(ctx, http, deadline).await?);
        summary.items += 1;
    }
    if summary.items == 0 {
        return Err(StepError::permanent(
            "no data was checked: name `repositories` or `artifacts` (or `http`) under verify, or let a canary be written",
        ));
    }
    // Last, so that it is uploaded only to a Nexus that passed all checks.
    let finding = match &checks {
        Some(checks) => checks.plant(ctx, &mut summary).await?,
        None => Finding::Nothing,
    };
    Ok(StepDone::finding(summary.take_new(), finding))
}

/// Checks a Nexus that takes no writes yet: everything but what would change it.
///
/// # Errors
/// [`StepError::Permanent`] if it is another one, or lacks data.
pub(crate) async fn observe(
    ctx: &Context,
    nexus: &Nexus,
    api: &NexusApi,
    deadline: Instant,
) -> Result<String, StepError> {
    let (checks, mut summary) = (Checks { ctx, gate: Some(&*ctx.gate), nexus, api, deadline }, Summary::default());
    checks.version(&mut summary).await?;
    checks.login(&mut summary).await?;
    if !ctx.pair.verify.artifacts.is_empty() {
        // A Nexus that is read-only or isolated fails for whatever a proxy repository would have to fetch or refresh.
        let repositories = checks.ask(|| api.repositories().boxed()).await?;
        summary.unreachable = repositories.into_iter().filter(|one| one.is_fetching()).map(|one| one.name).collect();
    }
    checks.data(ctx, &mut summary).await?;
    Ok(summary.take_new())
}

/// Compares the active Nexus with the settings, part by part. Changes nothing.
pub(crate) async fn settings(
    ctx: &ReadContext,
    nexus: &Nexus,
    api: &NexusApi,
    deadline: Instant,
) -> Vec<(&'static str, Result<String, StepError>)> {
    let (checks, mut summary) = (Checks { ctx, gate: None, nexus, api, deadline }, Summary::default());
    let known = async {
        checks.version(&mut summary).await?;
        checks.login(&mut summary).await
    };
    if let Err(error) = known.await {
        return vec![("nexus login", Err(error))];
    }
    let mut parts = vec![("nexus login", checks.may_freeze().await.and(Ok(summary.take_new())))];
    let mut expected = ctx.pair.verify.repositories.clone();
    if api.has_login() && !expected.contains(&nexus.canary_repository) {
        expected.push(nexus.canary_repository.clone());
    }
    parts.push(("nexus repositories", checks.repositories(&expected, &mut summary).await.and(Ok(summary.take_new()))));
    if !ctx.pair.verify.artifacts.is_empty() {
        parts.push(("nexus artifacts", checks.artifacts(&mut summary).await.and(Ok(summary.take_new()))));
    }
    parts
}

async fn open(nexus: &Nexus, deadline: Instant) -> Result<NexusApi, StepError> {
    let api = api_of(&nexus.standby, nexus).await?;
    Ok(api.with_downloads_within(deadline.saturating_duration_since(Instant::now())))
}

/// The folder of the pair's canaries and nonces in the canary repository.
fn folder(ctx: &ReadContext) -> String {
    format!("understudy/{}/", ctx.pair.name)
}

impl Checks<'_> {
    fn progress(&self, text: String) {
        if let Some(gate) = self.gate {
            gate.progress(text);
        }
    }

    /// It serves requests, takes writes, is healthy, accepts the login, and is the configured node.
    async fn identity(&self, summary: &mut Summary) -> Result<(), StepError> {
        self.version(summary).await?;
        self.until_writable().await?;
        self.login(summary).await?;
        if self.api.has_login() { self.until_healthy(summary).await } else { Ok(()) }
    }

    async fn version(&self, summary: &mut Summary) -> Result<(), StepError> {
        let version = self.ask(|| self.api.version().boxed()).await?;
        summary.said.push(version.map_or("Nexus behind a proxy".into(), |version| format!("Nexus {version}")));
        Ok(())
    }

    async fn login(&self, summary: &mut Summary) -> Result<(), StepError> {
        if !self.api.has_login() {
            if self.nexus.node_id.is_some() {
                return Err(StepError::permanent("`node_id` cannot be compared without `credentials`"));
            }
            summary.said.push("no credentials, so login, node id and system checks were not verified".into());
            return Ok(());
        }
        let node = self.ask(|| self.api.node().boxed()).await?;
        summary.said.push(match (&self.nexus.node_id, node) {
            (Some(expected), Some(found)) if !expected.includes(&found) => {
                return Err(StepError::permanent(format!(
                    "the Nexus at {} is node {found}, not {expected}: it does not run on the data of {}; check its volume",
                    self.ctx.standby_site(),
                    self.ctx.active_site()
                )));
            }
            (Some(_), None) => {
                summary.is_unseen = true;
                "login, which may not see the node's id (nexus:*)".into()
            }
            (_, Some(found)) => format!("login, node {found}"),
            (None, None) => "login".into(),
        });
        Ok(())
    }

    /// Checks that it has the data, and that it is the right Nexus, by its node id or by content that only it has.
    async fn data(&self, ctx: &Context, summary: &mut Summary) -> Result<(), StepError> {
        self.repositories(&self.ctx.pair.verify.repositories, summary).await?;
        self.artifacts(summary).await?;
        self.canaries(ctx, summary).await?;
        self.last_write(ctx, summary).await?;
        if summary.is_unseen && summary.own == 0 {
            return Err(StepError::permanent(
                "the login may not see the node's id, and there is neither a known artifact nor a canary to identify it by: name one under \
                 verify.artifacts, or give the login a role with nexus:*",
            ));
        }
        Ok(())
    }

    async fn repositories(&self, expected: &[String], summary: &mut Summary) -> Result<(), StepError> {
        if expected.is_empty() {
            return Ok(());
        }
        let found = self.ask(|| self.api.repositories().boxed()).await?;
        let has = |name: &&String| found.iter().any(|repository| repository.name == **name);
        let missing: Vec<&String> = expected.iter().filter(|name| !has(name)).collect();
        if !missing.is_empty() {
            return Err(StepError::permanent(format!(
                "the Nexus at {} has no repository {}",
                self.ctx.standby_site(),
                list(&missing)
            )));
        }
        summary.items += expected.len();
        summary.said.push(format!("{} repositories", expected.len()));
        Ok(())
    }

    async fn artifacts(&self, summary: &mut Summary) -> Result<(), StepError> {
        let (mut expected, mut bytes) = (Vec::new(), 0);
        for artifact in &self.ctx.pair.verify.artifacts {
            let repository = artifact.path.split('/').next().unwrap_or_default();
            let may_be_fetched = summary.unreachable.iter().any(|name| name == repository);
            if may_be_fetched
                && !matches!(timeout(CACHED_WITHIN, self.api.known(&artifact.path)).await, Ok(Ok(Some(_))))
            {
                summary.said.push(format!("{} is left to `verify`: Nexus would have to fetch it", artifact.path));
            } else {
                expected.push(artifact);
            }
        }
        for (number, artifact) in expected.iter().enumerate() {
            self.progress(format!("artifact {} of {}: {}", number + 1, expected.len(), artifact.path));
            let found = self.ask(|| self.download(&artifact.path).boxed()).await?;
            if !found.sha256.eq_ignore_ascii_case(&artifact.sha256) {
                return Err(StepError::permanent(format!(
                    "artifact {} came back with {} bytes and sha256 {}, not {}",
                    artifact.path, found.bytes, found.sha256, artifact.sha256
                )));
            }
            bytes += found.bytes;
        }
        if !expected.is_empty() {
            summary.items += expected.len();
            summary.own += expected.len();
            summary.said.push(format!("{} artifacts intact ({bytes} bytes)", expected.len()));
        }
        Ok(())
    }

    /// The settings may name a file as Nexus lists it, or as its URL does.
    async fn download(&self, path: &str) -> Result<Downloaded, NexusError> {
        match (self.api.download(path, LONGEST_ARTIFACT).await, paths::decoded(path)) {
            (Err(NexusError::Said { status, .. }), Some(name)) if status.is_client_error() => {
                self.api.download(&name, LONGEST_ARTIFACT).await
            }
            (found, _) => found,
        }
    }

    /// The newest canary that was replicated completely; its age is compared with the reported loss.
    async fn canaries(&self, ctx: &Context, summary: &mut Summary) -> Result<(), StepError> {
        let folder = folder(self.ctx);
        let listed = match self.api.assets(&self.nexus.canary_repository, &folder).await {
            Ok(listed) => listed,
            // Without the repository, or the right to list it, there are no canaries to check.
            Err(error @ (NexusError::Said { .. } | NexusError::WantsLogin { .. })) => {
                summary.said.push(format!("no canaries: {error}"));
                return Ok(());
            }
            Err(_passing) => self.ask(|| self.api.assets(&self.nexus.canary_repository, &folder).boxed()).await?,
        };
        let survivor = canary::newest_intact(self.api, &self.nexus.canary_repository, listed).await;
        canary::refuse_old_data(&survivor, ctx)?;
        summary.items += usize::from(survivor.newest.is_some());
        summary.own += usize::from(survivor.newest.is_some());
        summary.said.push(canary::describe(&survivor, ctx));
        Ok(())
    }

    /// After a planned move, the file that was uploaded just before the fence.
    async fn last_write(&self, ctx: &Context, summary: &mut Summary) -> Result<(), StepError> {
        let Some(nonce) = last_write::noted(&ctx.input)? else { return Ok(()) };
        let missing = || {
            StepError::permanent(format!(
                "Nexus at {} lacks {}, which was uploaded to {} just before its fence, so it lacks other uploads too",
                self.ctx.standby_site(),
                nonce.path,
                self.ctx.active_site()
            ))
        };
        match self.ask(|| self.api.content(&nonce.path).boxed()).await {
            Ok(content) if content == nonce.content => {}
            Ok(_) => return Err(missing()),
            Err(error @ StepError::Permanent { .. }) => return Err(missing().because(error)),
            Err(error) => return Err(error),
        }
        summary.items += 1;
        summary.own += 1;
        summary.said.push("the last upload before the fence is intact".into());
        Ok(())
    }

    /// A takeover on a clone makes the old Nexus read-only, and the new one, too, until it is needed.
    async fn may_freeze(&self) -> Result<(), StepError> {
        if !self.ctx.uses_clone() || self.ask(|| self.api.node().boxed()).await?.is_some() {
            return Ok(());
        }
        if self.ask(|| self.api.read_only().boxed()).await? == ReadOnly::Absent {
            return Ok(());
        }
        let user = self.nexus.credentials.as_ref().map_or("nobody", |login| login.user.as_str());
        Err(StepError::permanent(format!(
            "{user} may not make Nexus read-only, which `takeover: clone` needs: give it the role nx-admin"
        )))
    }

    /// Uploads the nonce artifact of this run and reads it back. The path is noted first, so that there is only one for
    /// each run. A Nexus at the limit of its licence takes none, which is no reason to leave users without it.
    async fn plant(&self, ctx: &Context, summary: &mut Summary) -> Result<Finding, StepError> {
        let nonce = match Nonce::noted(&ctx.input)? {
            Some(nonce) => nonce,
            None => {
                let nonce = Nonce::new(&format!("{}/{}", self.nexus.canary_repository, folder(self.ctx)));
                ctx.gate.note(nonce::NOTE, nonce.note()?).await?;
                nonce
            }
        };
        // An earlier attempt may have uploaded it. In doubt it is uploaded again, which is harmless.
        if !matches!(self.api.content(&nonce.path).await, Ok(content) if content == nonce.content) {
            if !self.upload(ctx, &nonce).await? {
                ctx.gate.note(nonce::REFUSED, AT_LIMIT.into()).await?;
                summary.said.push(AT_LIMIT.into());
                return Ok(Finding::Nothing);
            }
            let content = self.ask(|| self.api.content(&nonce.path).boxed()).await?;
            if content != nonce.content {
                return Err(StepError::permanent(format!("{} came back with different content", nonce.path)));
            }
        }
        summary.said.push(format!("nonce {}", nonce.path));
        Ok(Finding::Nonce(nonce.path))
    }

    /// Returns whether the licence of Nexus allowed it.
    async fn upload(&self, ctx: &Context, nonce: &Nonce) -> Result<bool, StepError> {
        let left = ctx.gate.permit().await?.time_or("the lease leaves no time for the upload")?;
        let what = format!("failed to upload {}", nonce.path);
        let Err(error) = self.api.upload(&nonce.path, nonce.content.clone(), left).await else { return Ok(true) };
        Err(match error {
            NexusError::AtLimit { .. } => return Ok(false),
            NexusError::Http(error) => error.of_write(what),
            NexusError::Said { status: http::StatusCode::NOT_FOUND, .. } => StepError::permanent(format!(
                "{what}: there is no repository {0} at {1}; create a raw hosted repository {0} (at {2} too, so that it is copied)",
                self.nexus.canary_repository,
                self.ctx.standby_site(),
                self.ctx.active_site()
            )),
            error if error.again() == Again::Never => StepError::permanent(what).because(error),
            error => StepError::unknown(what).because(error),
        })
    }

    async fn ask<'a, T>(&self, question: impl Fn() -> BoxFuture<'a, Result<T, NexusError>>) -> Result<T, StepError> {
        let mut poller = Poller::until(self.deadline);
        let mut few = FEW_TIMES;
        loop {
            let error = match question().await {
                Ok(found) => return Ok(found),
                Err(error) => error,
            };
            few -= u32::from(error.again() == Again::FewTimes);
            let what = format!("the check of Nexus at {} failed", self.ctx.standby_site());
            if error.again() == Again::Never || few == 0 {
                return Err(StepError::permanent(what).because(error));
            }
            self.progress(chain(&error));
            if !poller.next().await {
                return Err(StepError::transient(what).because(error));
            }
        }
    }

    async fn until_writable(&self) -> Result<(), StepError> {
        let mut poller = Poller::until(self.deadline);
        loop {
            match self.ask(|| self.api.writable().boxed()).await? {
                Writable::Yes => return Ok(()),
                Writable::Frozen { reason } => return Err(frozen(self.ctx, self.nexus, &reason)),
                Writable::NotNow => self.progress("Nexus takes no writes yet".into()),
            }
            if !poller.next().await {
                return Err(StepError::transient(format!(
                    "Nexus at {} takes no writes, and no freeze is set",
                    self.ctx.standby_site()
                )));
            }
        }
    }

    /// Waits until the configured checks are healthy. A required check that this Nexus lacks is named.
    async fn until_healthy(&self, summary: &mut Summary) -> Result<(), StepError> {
        let mut poller = Poller::until(self.deadline);
        loop {
            let Some(checks) = self.ask(|| self.api.checks().boxed()).await? else {
                summary.said.push("the login may not see the checks (nexus:metrics:read)".into());
                return Ok(());
            };
            let named = NamedChecks::of(self.nexus);
            let ill: Vec<String> = named.among(&checks).filter_map(|(name, check)| complaint(name, check)).collect();
            if ill.is_empty() {
                summary.said.push(format!("{} checks healthy", named.among(&checks).count()));
                summary.said.extend(named.missing(&checks));
                return Ok(());
            }
            let trouble = format!("Nexus at {} is unhealthy: {}", self.ctx.standby_site(), ill.join(", "));
            self.progress(trouble.clone());
            if !poller.next().await {
                return Err(StepError::transient(trouble));
            }
        }
    }
}

fn complaint(name: &str, check: &SystemCheck) -> Option<String> {
    let message = check.message.as_deref().unwrap_or("no message");
    (!check.healthy).then(|| format!("{name} ({})", brief(message)))
}

fn list(names: &[&String]) -> String {
    names.iter().map(|name| name.as_str()).collect::<Vec<_>>().join(", ")
}

fn frozen(ctx: &ReadContext, nexus: &Nexus, reason: &str) -> StepError {
    let user = nexus.credentials.as_ref().map_or("ADMIN", |credentials| credentials.user.as_str());
    let url = nexus.standby.url.as_str().trim_end_matches('/');
    let reason = if reason.is_empty() { String::new() } else { format!(" ({reason})") };
    StepError::permanent(format!(
        "the read-only state of {} was replicated: Nexus at {} is read-only{reason}; release it with \
         `curl -u {user} -X POST {url}/service/rest/v1/read-only/release` (not force-release, which leaves the marker), then retry",
        ctx.active_site(),
        ctx.standby_site()
    ))
}

#[cfg(test)]
mod tests;
