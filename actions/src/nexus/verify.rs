//! Checks that a Nexus is the right one, and has the right data.
//!
//! It must be the configured node, accept the login, have the repositories, and return known artifacts byte for byte. A status code
//! proves nothing: a Nexus whose blobs are lost serves 200 with a length and no body. What is wrong with a Nexus that runs is a
//! doubt, unless its data is damaged (L6). Start reading at [`App::verify`].

mod artifacts;
mod canary;
mod checks;
mod published;
mod summary;

use std::time::Duration;

use futures::FutureExt;
use tokio::time::Instant;
use understudy_clients::nexus::{AT_LIMIT, Again, NamedChecks, NexusError, ReadOnly, Writable};
use understudy_clients::text::brief;
use understudy_core::note::POINT;
use understudy_core::{Doubt, Finding, RecoveryPoint, Step};

use self::artifacts::Faults;
use self::checks::Checks;
pub(crate) use self::summary::Summary;
use self::summary::name;
use crate::context::poller::Poller;
use crate::nexus::expected::Expected;
use crate::nexus::nonce::{NONCE, Nonce, REFUSED};
use crate::nexus::{App, last_write};
use crate::{Context, Failed, Gatekeeper, ReadContext, StepError};

/// The name of the preflight check that production has `verify.repositories`.
pub(crate) const REPOSITORIES_CHECK: &str = "nexus repositories";
/// The same for the login.
pub(crate) const LOGIN_CHECK: &str = "nexus login";
/// The same for `verify.artifacts`.
pub(crate) const ARTIFACTS_CHECK: &str = "nexus artifacts";

/// How long a check ahead repeats a request. It asks a Nexus that serves users, and not one that is starting.
const ASKED_AHEAD_FOR: Duration = Duration::from_secs(5);

impl App<'_> {
    /// Checks a Nexus that is about to serve users: it must also take writes and be healthy. Adds the results to `summary`.
    ///
    /// # Errors
    /// [`StepError::Damaged`] if artifacts are damaged, and [`StepError::Permanent`] if a planned move has lost uploads.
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
        if let Some(reason) = checks.until_writable(summary).await? {
            let Checks { site, source, .. } = checks;
            let text = format!(
                "the read-only state of {source} was replicated: Nexus at {site} is read-only{reason}. Accepting this ends that state"
            );
            if summary.doubt(Doubt::READ_ONLY.into(), text) && !summary.has_doubts() {
                self.release(ctx).await?;
                // That may have restarted Nexus.
                self.checks(Some(&*ctx.gate), deadline).until_writable(summary).await?;
            }
        }
        checks.data(ctx, summary).await?;
        if summary.is_locked_out || !self.api.has_login() {
            return Ok(());
        }
        let healthy = checks.until_healthy(summary).await;
        summary.doubt_failure("checks", healthy)
    }

    /// Uploads the random artifact that later proves which site answers.
    pub(crate) async fn plant_nonce(
        &self,
        ctx: &Context,
        summary: &mut Summary,
        deadline: Instant,
    ) -> Result<Finding, StepError> {
        if summary.is_locked_out {
            self.warn_of_password(ctx).await?;
            return ctx.note(REFUSED, &"the login is refused".into()).await.map(|()| Finding::Nothing);
        }
        self.renew_password(ctx).await?;
        if last_write::repositories_instead(ctx)?.is_some() {
            return ctx.note(REFUSED, &"its repository was removed".into()).await.map(|()| Finding::Nothing);
        }
        match self.checks(Some(&*ctx.gate), deadline).plant(ctx, summary).await {
            Err(error @ StepError::Permanent { .. }) => {
                if summary.doubt(Doubt::UPLOAD.into(), error.with_causes()) {
                    ctx.note(REFUSED, &error.with_causes()).await?;
                }
                Ok(Finding::Nothing)
            }
            planted => planted,
        }
    }

    /// Adds the doubt that [`App::plant_nonce`] would add later for a missing repository, so that an operator gets all doubts at once.
    pub(crate) async fn foresee_upload(&self, ctx: &Context, summary: &mut Summary) -> Result<(), StepError> {
        let is_tried =
            self.api.has_login() && !summary.is_locked_out && last_write::repositories_instead(ctx)?.is_none();
        let name = &self.settings.canary_repository;
        if is_tried
            && !summary.is_accepted(Doubt::UPLOAD)
            && self.api.repositories().await.is_ok_and(|found| found.iter().all(|repository| repository.name != *name))
        {
            let site = self.site.name();
            let text =
                format!("Nexus at {site} has no repository {name}, so no upload can prove that users reach {site}");
            summary.doubt(Doubt::UPLOAD.into(), text);
        }
        Ok(())
    }

    /// Checks a Nexus that takes no writes yet: everything but what would change it.
    ///
    /// # Errors
    /// As [`App::verify`].
    pub(crate) async fn check_prepared(&self, ctx: &Context, deadline: Instant) -> Result<Summary, StepError> {
        let checks = self.checks(Some(&*ctx.gate), deadline);
        let mut summary = Summary::of(ctx);
        checks.identity(&mut summary).await?;
        if !summary.is_locked_out && !ctx.pair.verify.artifacts.is_empty() {
            // A Nexus that is read-only or isolated fails for whatever a proxy repository would have to fetch or refresh.
            let repositories = self.api.repositories().await.unwrap_or_default();
            summary.unreachable =
                repositories.into_iter().filter(|one| one.is_fetching()).map(|one| one.name).collect();
        }
        checks.data(ctx, &mut summary).await?;
        Ok(summary)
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
            return vec![(LOGIN_CHECK, Err(error))];
        }
        let mut parts = vec![(LOGIN_CHECK, checks.may_freeze().await.and(Ok(summary.take_new())))];
        let mut expected = ctx.pair.verify.repositories.clone();
        if api.has_login() && !expected.contains(&nexus.canary_repository) {
            expected.push(nexus.canary_repository.clone());
        }
        let fix = |error| match error {
            StepError::Permanent { what, source: None, .. } => {
                StepError::permanent(format!("{what}: create it, or remove it from verify.repositories"))
            }
            error => error,
        };
        let repositories = checks.repositories(&expected, &mut summary).await.map_err(fix);
        parts.push((REPOSITORIES_CHECK, repositories.and(Ok(summary.take_new()))));
        if !ctx.pair.verify.artifacts.is_empty() {
            parts.push((
                ARTIFACTS_CHECK,
                checks.configured_artifacts(&|_| true, &mut summary).await.and(Ok(summary.take_new())),
            ));
        }
        parts
    }

    /// Fails unless it has what [`App::verify`] expects of a copy of its data. Changes nothing.
    pub(crate) async fn check_expected(&self) -> Result<(), StepError> {
        let (checks, mut summary) = (self.checks(None, Instant::now() + ASKED_AHEAD_FOR), Summary::default());
        let (verify, expected) = (&checks.ctx.pair.verify, Expected::load(checks.ctx));
        let is_expected = |name: &str| !expected.was_lost(name, None);
        checks.login(&mut summary).await?;
        let repositories: Vec<String> = verify.repositories.iter().filter(|name| is_expected(name)).cloned().collect();
        checks.repositories(&repositories, &mut summary).await?;
        checks.configured_artifacts(&is_expected, &mut summary).await
    }

    /// Fails unless the login may make it read-only. Changes nothing.
    pub(crate) async fn check_may_freeze(&self) -> Result<(), StepError> {
        self.checks(None, Instant::now() + ASKED_AHEAD_FOR).may_freeze().await
    }

    fn checks<'a>(&'a self, gate: Option<&'a dyn Gatekeeper>, deadline: Instant) -> Checks<'a> {
        let ctx = self.site.ctx;
        let source = if self.site.is_local { ctx.active_site() } else { ctx.standby_site() };
        Checks { ctx, site: self.site.name(), source, gate, nexus: self.settings, api: &self.api, deadline }
    }
}

/// The folder of the pair's canaries and nonces in the canary repository.
fn folder(ctx: &ReadContext) -> String {
    format!("understudy/{}/", ctx.pair.name)
}

impl Checks<'_> {
    /// It serves requests, accepts the login, and is the configured node.
    async fn identity(&self, summary: &mut Summary) -> Result<(), StepError> {
        self.version(summary).await?;
        match self.login(summary).await {
            Err(error) if is_refused_login(&error) => {
                summary.is_locked_out = true;
                let user = self.nexus.credentials.as_ref().map_or("", |login| login.user.as_str());
                let text = format!(
                    "Nexus at {} refuses each known password of {user}, so its data cannot be checked. Its data may be from \
                     before or after a change of the password",
                    self.site
                );
                summary.doubt(Doubt::LOGIN.into(), text);
                Ok(())
            }
            checked => summary.doubt_failure("node", checked),
        }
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
        if self.api.uses_earlier_password() {
            summary.results.push("with an earlier password".into());
        }
        Ok(())
    }

    /// Checks that it has the data, and that it is the right Nexus, by its node id or by content that only it has.
    async fn data(&self, ctx: &Context, summary: &mut Summary) -> Result<(), StepError> {
        self.last_write(ctx, summary).await?;
        if summary.is_locked_out {
            return Ok(());
        }
        self.expected(ctx, summary).await?;
        let canaries = self.canaries(ctx, summary).await;
        summary.doubt_failure("canaries", canaries)?;
        if summary.is_unseen && summary.own == 0 {
            let text = "the login may not see the node's id, and there is neither a known artifact nor a canary to identify it by";
            summary.doubt("identity".into(), text.into());
        }
        Ok(())
    }

    /// Checks for what production had when the snapshot was taken.
    async fn expected(&self, ctx: &Context, summary: &mut Summary) -> Result<(), StepError> {
        let Checks { site, source, .. } = self;
        let verify = &ctx.pair.verify;
        let expected = Expected::load(ctx);
        let point_ms = time_of_data(ctx)?;
        let configured = verify.repositories.iter().chain(verify.artifacts.iter().map(|one| &one.path));
        let lost: Vec<&String> = configured.filter(|name| expected.was_lost(name, point_ms)).collect();
        if !lost.is_empty() {
            summary.results.push(format!("not expected, because {source} had lost it: {}", list(&lost)));
        }
        let repositories: Vec<String> =
            verify.repositories.iter().filter(|name| !lost.contains(name)).cloned().collect();
        let found = self.repositories(&repositories, summary).await;
        summary.doubt_failure("repositories", found)?;

        let mut damaged = Faults::default();
        let configured = verify.artifacts.iter().filter(|one| !lost.contains(&&one.path));
        let configured = configured.map(|one| (one.path.as_str(), one.sha256.as_str())).collect();
        let doubted = self.artifacts("artifacts", configured, &mut damaged, summary).await?;
        if let Some(faults) = doubted.describe() {
            summary.doubt(doubted.name("artifacts"), format!("of verify.artifacts at {site}, {faults}"));
        }
        // Once a clone is released, its tasks may delete artifacts.
        if let Some(point_ms) = point_ms.filter(|_| ctx.input.step == Step::Check || !ctx.has_noted(Step::Clone, POINT))
        {
            let sample =
                expected.sample_at(ctx, point_ms).map(|one| (one.path.as_str(), one.sha256.as_str())).collect();
            let doubted = self.artifacts("sampled artifacts", sample, &mut damaged, summary).await?;
            if let Some(faults) = doubted.describe() {
                summary.doubt(
                    doubted.name("sample"),
                    format!("of the artifacts that {source} had at that time, {faults}"),
                );
            }
        }
        self.refuse_damaged(ctx, &damaged, summary).await
    }

    /// Fails unless the active Nexus serves each artifact of the settings that is expected.
    async fn configured_artifacts(
        &self,
        is_expected: &(dyn Fn(&str) -> bool + Sync),
        summary: &mut Summary,
    ) -> Result<(), StepError> {
        let mut damaged = Faults::default();
        let configured = self.ctx.pair.verify.artifacts.iter().map(|one| (one.path.as_str(), one.sha256.as_str()));
        let configured = configured.filter(|(path, _)| is_expected(path)).collect();
        let doubted = self.artifacts("artifacts", configured, &mut damaged, summary).await?;
        let Some(faults) = doubted.describe().or_else(|| damaged.describe()) else { return Ok(()) };
        Err(StepError::permanent(format!(
            "at {}, {faults}: remove it from verify.artifacts. The daemon checks a sample of its own",
            self.site
        )))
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
        if let Some(warning) = canary::unexplained_gap(&survivor, ctx) {
            ctx.warn(Some("canaries"), warning).await?;
        }
        summary.results.push(canary::describe(&survivor));
        Ok(())
    }

    /// After a planned move, the file that was uploaded just before the fence.
    async fn last_write(&self, ctx: &Context, summary: &mut Summary) -> Result<(), StepError> {
        if let Some(names) = last_write::repositories_instead(ctx)? {
            let found = self.repositories(&names, summary).await;
            return summary.doubt_failure("repositories", found);
        }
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
                summary.results.push(ctx.warn(Some("limit"), AT_LIMIT.into()).await?);
                ctx.note(REFUSED, &AT_LIMIT.into()).await?;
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

    /// Returns why it is read-only, if waiting does not end that.
    async fn until_writable(&self, summary: &Summary) -> Result<Option<String>, StepError> {
        let mut poller = Poller::until(self.deadline);
        loop {
            if summary.is_locked_out {
                return Ok((!self.ask(|| self.api.takes_writes().boxed()).await?).then(String::new));
            }
            match self.ask(|| self.api.writable().boxed()).await? {
                Writable::Yes => return Ok(None),
                Writable::Frozen { reason } if reason.is_empty() => return Ok(Some(reason)),
                Writable::Frozen { reason } => return Ok(Some(format!(" ({reason})"))),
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

    /// Waits until the configured checks are healthy, for half of the time that is left. A required check that this Nexus lacks is
    /// named.
    async fn until_healthy(&self, summary: &mut Summary) -> Result<(), StepError> {
        let mut poller = Poller::within(self.deadline.saturating_duration_since(Instant::now()) / 2);
        loop {
            let Some(checks) = self.ask(|| self.api.checks().boxed()).await? else {
                summary.results.push("the login may not see the checks (nexus:metrics:read)".into());
                return Ok(());
            };
            let named = NamedChecks::of(self.nexus);
            let unhealthy = || named.among(&checks).filter(|(_, check)| !check.healthy);
            if unhealthy().next().is_none() {
                summary.results.push(format!("{} checks healthy", named.among(&checks).count()));
                summary.results.extend(named.missing(&checks));
                return Ok(());
            }
            let doubt = name("checks", &unhealthy().flat_map(|(name, _)| [name, "\n"]).collect::<String>());
            let complaints = unhealthy()
                .map(|(name, check)| format!("{name} ({})", brief(check.message.as_deref().unwrap_or("no message"))));
            let problem = format!("Nexus at {} is unhealthy: {}", self.site, complaints.collect::<Vec<_>>().join(", "));
            self.progress(problem.clone());
            if summary.is_accepted(&doubt) || !poller.next().await {
                summary.doubt(doubt, problem);
                return Ok(());
            }
        }
    }
}

/// When the snapshot was taken that Nexus runs on, if it is one of the active site.
fn time_of_data(ctx: &Context) -> Result<Option<i64>, StepError> {
    if ctx.input.kind.is_return() {
        return Ok(None);
    }
    Ok(match ctx.noted_by(Step::Clone, POINT)? {
        Some(snapshot) => RecoveryPoint::named(&snapshot).map(|point| point.taken_ms),
        None => ctx.input.points.iter().map(|point| point.source_time_ms).min().flatten(),
    })
}

/// Whether `error` is that of a request whose login was refused.
fn is_refused_login(error: &StepError) -> bool {
    let cause = std::error::Error::source(error).and_then(|cause| cause.downcast_ref());
    cause.is_some_and(NexusError::is_refused_login)
}

fn list(names: &[&String]) -> String {
    names.iter().map(|name| name.as_str()).collect::<Vec<_>>().join(", ")
}

#[cfg(test)]
mod tests;
