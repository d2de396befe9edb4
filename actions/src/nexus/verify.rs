//! Checks that a Nexus is the right one, and has the right data.
//!
//! It must be the configured node, accept the login, have the repositories, and return known artifacts byte for byte. A status code
//! proves nothing: a Nexus whose blobs are lost serves 200 with a length and no body. Start reading at [`App::verify`].

mod canary;
mod published;

use std::time::Duration;

use futures::FutureExt;
use futures::future::BoxFuture;
use tokio::time::{Instant, timeout};
use understudy_clients::nexus::{
    AT_LIMIT, Again, Downloaded, NamedChecks, NexusApi, NexusError, ReadOnly, SystemCheck, Writable, paths,
};
use understudy_clients::text::{brief, chain};
use understudy_config::{Nexus, Place};
use understudy_core::Finding;

use crate::context::poller::Poller;
use crate::nexus::nonce::{NONCE, Nonce, REFUSED};
use crate::nexus::{App, last_write};
use crate::{Context, Failed, Gatekeeper, ReadContext, StepError};

/// How often a missing artifact or answer is requested.
const MAX_REQUESTS: u32 = 4;

/// The limit of a known artifact's length.
const MAX_ARTIFACT_BYTES: u64 = 64 * 1024 * 1024 * 1024;

/// A file that a proxy repository has in its cache is found within this.
const CACHED_WITHIN: Duration = Duration::from_secs(2);

/// The results so far.
#[derive(Debug, Default)]
pub(crate) struct Summary {
    /// As text, for the report.
    pub(crate) results: Vec<String>,
    /// How many parts of the replicated data were checked and found correct.
    pub(crate) items: usize,
    /// How many of them identify this Nexus: known artifacts and canaries.
    own: usize,
    /// The node's id is to be compared, and the login may not see it.
    is_unseen: bool,
    /// Repositories whose files are left out: Nexus cannot fetch them yet.
    unreachable: Vec<String>,
}

impl Summary {
    /// Takes the results that were added since the last call.
    pub(crate) fn take_new(&mut self) -> String {
        std::mem::take(&mut self.results).join("; ")
    }
}

/// The checks of one Nexus. Each request is repeated while that makes sense and there is time.
struct Checks<'a> {
    ctx: &'a ReadContext,
    /// The name of its site, and that of the site whose data it must have.
    site: &'a str,
    source: &'a str,
    /// Shows progress; none outside a run.
    gate: Option<&'a dyn Gatekeeper>,
    nexus: &'a Nexus,
    address: &'a Place,
    api: &'a NexusApi,
    deadline: Instant,
}

impl App<'_> {
    /// Checks a Nexus that is about to serve users: it must also take writes and be healthy. Adds the results to `summary`.
    ///
    /// # Errors
    /// [`StepError::Permanent`] if something is wrong that waiting does not fix.
    pub(crate) async fn verify(
        &self,
        ctx: &Context,
        summary: &mut Summary,
        deadline: Instant,
    ) -> Result<(), StepError> {
        if ctx.input.kind.serves_from_clone() {
            published::wait(ctx, &self.api, deadline).await?;
        }
        let checks = self.checks(Some(&*ctx.gate), deadline);
        checks.identity(summary).await?;
        checks.data(ctx, summary).await
    }

    /// Uploads the random artifact that later proves which site answers.
    pub(crate) async fn plant_nonce(
        &self,
        ctx: &Context,
        summary: &mut Summary,
        deadline: Instant,
    ) -> Result<Finding, StepError> {
        self.checks(Some(&*ctx.gate), deadline).plant(ctx, summary).await
    }

    /// Checks a Nexus that takes no writes yet: everything but what would change it.
    ///
    /// # Errors
    /// [`StepError::Permanent`] if it is another one, or lacks data.
    pub(crate) async fn check_prepared(&self, ctx: &Context, deadline: Instant) -> Result<String, StepError> {
        let checks = self.checks(Some(&*ctx.gate), deadline);
        let mut summary = Summary::default();
        checks.version(&mut summary).await?;
        checks.login(&mut summary).await?;
        if !ctx.pair.verify.artifacts.is_empty() {
            // A Nexus that is read-only or isolated fails for whatever a proxy repository would have to fetch or refresh.
            let repositories = checks.ask(|| self.api.repositories().boxed()).await?;
            summary.unreachable =
                repositories.into_iter().filter(|one| one.is_fetching()).map(|one| one.name).collect();
        }
        checks.data(ctx, &mut summary).await?;
        Ok(summary.take_new())
    }

    /// Compares the active Nexus with the settings, part by part. Changes nothing.
    pub(crate) async fn check_settings(&self, deadline: Instant) -> Vec<(&'static str, Result<String, StepError>)> {
        let checks = self.checks(None, deadline);
        let Checks { ctx, nexus, api, .. } = checks;
        let mut summary = Summary::default();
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
        parts.push((
            "nexus repositories",
            checks.repositories(&expected, &mut summary).await.and(Ok(summary.take_new())),
        ));
        if !ctx.pair.verify.artifacts.is_empty() {
            parts.push(("nexus artifacts", checks.artifacts(&mut summary).await.and(Ok(summary.take_new()))));
        }
        parts
    }

    fn checks<'a>(&'a self, gate: Option<&'a dyn Gatekeeper>, deadline: Instant) -> Checks<'a> {
        let ctx = self.site.ctx;
        let source = if self.site.is_local { ctx.active_site() } else { ctx.standby_site() };
        Checks {
            ctx,
            site: self.site.name(),
            source,
            gate,
            nexus: self.settings,
            address: self.site.address(self.settings),
            api: &self.api,
            deadline,
        }
    }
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
        summary.results.push(version.map_or("Nexus behind a proxy".into(), |version| format!("Nexus {version}")));
        Ok(())
    }

    async fn login(&self, summary: &mut Summary) -> Result<(), StepError> {
        if !self.api.has_login() {
            if self.nexus.node_id.is_some() {
                return Err(StepError::permanent("`node_id` cannot be compared without `credentials`"));
            }
            summary.results.push("no credentials, so login, node id and system checks were not verified".into());
            return Ok(());
        }
        let node = self.ask(|| self.api.node().boxed()).await?;
        summary.results.push(match (&self.nexus.node_id, node) {
            (Some(expected), Some(found)) if !expected.includes(&found) => {
                return Err(StepError::permanent(format!(
                    "the Nexus at {} is node {found}, not {expected}: it does not run on the data of {}; check its volume",
                    self.site,
                    self.source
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
                self.site,
                list(&missing)
            )));
        }
        summary.items += expected.len();
        summary.results.push(format!("{} repositories", expected.len()));
        Ok(())
    }

    async fn artifacts(&self, summary: &mut Summary) -> Result<(), StepError> {
        let mut expected = Vec::new();
        let mut bytes = 0;
        for artifact in &self.ctx.pair.verify.artifacts {
            let repository = artifact.path.split('/').next().unwrap_or_default();
            let may_be_fetched = summary.unreachable.iter().any(|name| name == repository);
            if may_be_fetched
                && !matches!(timeout(CACHED_WITHIN, self.api.known(&artifact.path)).await, Ok(Ok(Some(_))))
            {
                summary.results.push(format!("{} is left to `verify`: Nexus would have to fetch it", artifact.path));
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
            summary.results.push(format!("{} artifacts intact ({bytes} bytes)", expected.len()));
        }
        Ok(())
    }

    /// The settings may name a file as Nexus lists it, or as its URL does.
    async fn download(&self, path: &str) -> Result<Downloaded, NexusError> {
        match (self.api.download(path, MAX_ARTIFACT_BYTES).await, paths::decoded(path)) {
            (Err(NexusError::Status { status, .. }), Some(name)) if status.is_client_error() => {
                self.api.download(&name, MAX_ARTIFACT_BYTES).await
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
            Err(error @ (NexusError::Status { .. } | NexusError::WantsLogin { .. })) => {
                summary.results.push(format!("no canaries: {error}"));
                return Ok(());
            }
            Err(_passing) => self.ask(|| self.api.assets(&self.nexus.canary_repository, &folder).boxed()).await?,
        };
        let Some(listed) = listed else {
            // Nothing then shows that the data is as new as the recovery point.
            let warning = "no canaries: their repository has too many other files to list";
            summary.results.push(ctx.warn(Some("canaries"), warning.into()).await?);
            return Ok(());
        };
        let survivor = canary::newest_intact(self.api, &self.nexus.canary_repository, listed).await;
        canary::refuse_old_data(&survivor, ctx)?;
        summary.items += usize::from(survivor.newest.is_some());
        summary.own += usize::from(survivor.newest.is_some());
        summary.results.push(canary::describe(&survivor, ctx));
        Ok(())
    }

    /// After a planned move, the file that was uploaded just before the fence.
    async fn last_write(&self, ctx: &Context, summary: &mut Summary) -> Result<(), StepError> {
        let Some(nonce) = last_write::noted(ctx)? else { return Ok(()) };
        let missing = || {
            StepError::permanent(format!(
                "Nexus at {} lacks {}, which was uploaded to {} just before its fence, so it lacks other uploads too",
                self.site, nonce.path, self.source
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
        summary.results.push("the last upload before the fence is intact".into());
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
        let nonce = match ctx.noted(NONCE)? {
            Some(nonce) => nonce,
            None => {
                let nonce = Nonce::new(&format!("{}/{}", self.nexus.canary_repository, folder(self.ctx)));
                ctx.note(NONCE, &nonce).await?;
                nonce
            }
        };
        // An earlier attempt may have uploaded it. In doubt it is uploaded again, which is harmless.
        if !matches!(self.api.content(&nonce.path).await, Ok(content) if content == nonce.content) {
            if !self.upload(ctx, &nonce).await? {
                ctx.note(REFUSED, &AT_LIMIT.into()).await?;
                summary.results.push(AT_LIMIT.into());
                return Ok(Finding::Nothing);
            }
            let content = self.ask(|| self.api.content(&nonce.path).boxed()).await?;
            if content != nonce.content {
                return Err(StepError::permanent(format!("{} came back with different content", nonce.path)));
            }
        }
        summary.results.push(format!("nonce {}", nonce.path));
        Ok(Finding::Nonce(nonce.path))
    }

    /// Returns whether the licence of Nexus allowed it.
    async fn upload(&self, ctx: &Context, nonce: &Nonce) -> Result<bool, StepError> {
        let permit = ctx.gate.permit().await?;
        let what = format!("failed to upload {}", nonce.path);
        let Err(error) = self.api.upload(&nonce.path, nonce.content.clone(), permit).await else { return Ok(true) };
        Err(match error {
            NexusError::NoPermit(expired) => expired.into(),
            NexusError::AtLimit { .. } => return Ok(false),
            NexusError::Http(error) => error.of_write(what),
            NexusError::Status { status: http::StatusCode::NOT_FOUND, .. } => StepError::permanent(format!(
                "{what}: there is no repository {0} at {1}; create a raw hosted repository {0} (at {2} too, so that it is copied)",
                self.nexus.canary_repository, self.site, self.source
            )),
            error if error.again() == Again::Never => StepError::permanent(what).because(error),
            error => StepError::unknown(what).because(error),
        })
    }

    async fn ask<'a, T>(&self, question: impl Fn() -> BoxFuture<'a, Result<T, NexusError>>) -> Result<T, StepError> {
        let mut poller = Poller::until(self.deadline);
        let mut few = MAX_REQUESTS;
        loop {
            let error = match question().await {
                Ok(found) => return Ok(found),
                Err(error) => error,
            };
            few -= u32::from(error.again() == Again::FewTimes);
            let what = format!("the check of Nexus at {} failed", self.site);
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
                Writable::Frozen { reason } => return Err(frozen(self, &reason)),
                Writable::NotNow => self.progress("Nexus takes no writes yet".into()),
            }
            if !poller.next().await {
                return Err(StepError::transient(format!(
                    "Nexus at {} takes no writes, and no freeze is set",
                    self.site
                )));
            }
        }
    }

    /// Waits until the configured checks are healthy. A required check that this Nexus lacks is named.
    async fn until_healthy(&self, summary: &mut Summary) -> Result<(), StepError> {
        let mut poller = Poller::until(self.deadline);
        loop {
            let Some(checks) = self.ask(|| self.api.checks().boxed()).await? else {
                summary.results.push("the login may not see the checks (nexus:metrics:read)".into());
                return Ok(());
            };
            let named = NamedChecks::of(self.nexus);
            let unhealthy: Vec<String> =
                named.among(&checks).filter_map(|(name, check)| complaint(name, check)).collect();
            if unhealthy.is_empty() {
                summary.results.push(format!("{} checks healthy", named.among(&checks).count()));
                summary.results.extend(named.missing(&checks));
                return Ok(());
            }
            let problem = format!("Nexus at {} is unhealthy: {}", self.site, unhealthy.join(", "));
            self.progress(problem.clone());
            if !poller.next().await {
                return Err(StepError::transient(problem));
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

fn frozen(Checks { nexus, site, source, address, .. }: &Checks<'_>, reason: &str) -> StepError {
    let user = nexus.credentials.as_ref().map_or("ADMIN", |credentials| credentials.user.as_str());
    let url = address.url.as_str().trim_end_matches('/');
    let reason = if reason.is_empty() { String::new() } else { format!(" ({reason})") };
    StepError::permanent(format!(
        "the read-only state of {} was replicated: Nexus at {} is read-only{reason}; release it with \
         `curl -u {user} -X POST {url}/service/rest/v1/read-only/release` (not force-release, which leaves the marker), then retry",
        source, site
    ))
}

#[cfg(test)]
mod tests;
