//! Downloads known artifacts. One that differs from the checksum that Nexus has for it is damaged. One that is missing or was
//! replaced is a doubt. Start reading at [`Checks::artifacts`].

use std::time::Duration;

use tokio::time::timeout;
use understudy_clients::nexus::{Again, Downloaded, NexusError, paths};
use understudy_clients::text::{brief, chain};
use understudy_core::Step;
use understudy_core::note::{BROKEN, BROKEN_BEFORE};

use super::checks::{Checks, MAX_REQUESTS};
use super::summary::{Summary, name};
use crate::context::poller::Poller;
use crate::{Context, StepError};

/// The limit of a known artifact's length.
const MAX_ARTIFACT_BYTES: u64 = 64 * 1024 * 1024 * 1024;

/// A file that a proxy repository has in its cache is found within this.
const CACHED_WITHIN: Duration = Duration::from_secs(2);

/// A message describes this many artifacts, and counts the others.
const MAX_NAMED: usize = 3;

/// Artifacts by their paths, each with what is wrong with it.
#[derive(Default)]
pub(super) struct Faults(Vec<(String, String)>);

impl Faults {
    /// `None` if there are none.
    pub(super) fn describe(&self) -> Option<String> {
        let named = self.0.iter().take(MAX_NAMED).map(|(path, fault)| format!("{} {fault}", brief(path)));
        let more = self.0.get(MAX_NAMED..).filter(|more| !more.is_empty()).map(|more| format!("{} more", more.len()));
        (!self.0.is_empty()).then(|| named.chain(more).collect::<Vec<_>>().join(", "))
    }

    pub(super) fn name(&self, kind: &str) -> String {
        // The first word tells the faults apart. The rest may name an address, which differs between `check` and `verify`.
        let lines =
            self.0.iter().flat_map(|(path, fault)| [path, " ", fault.split(' ').next().unwrap_or_default(), "\n"]);
        name(kind, &lines.collect::<String>())
    }
}

enum Found {
    Intact(u64),
    Doubted(String),
    Damaged(String),
}

impl Checks<'_> {
    /// Downloads each `(path, sha256)`. Returns the doubted ones, and adds the others that fail to `damaged`.
    pub(super) async fn artifacts(
        &self,
        what: &str,
        expected: Vec<(&str, &str)>,
        damaged: &mut Faults,
        summary: &mut Summary,
    ) -> Result<Faults, StepError> {
        let (mut doubted, mut intact, mut bytes) = (Faults::default(), 0, 0);
        for (number, (path, sha256)) in expected.iter().copied().enumerate() {
            let may_be_fetched = summary.unreachable.iter().any(|name| Some(name.as_str()) == path.split('/').next());
            if may_be_fetched && !matches!(timeout(CACHED_WITHIN, self.api.known(path)).await, Ok(Ok(Some(_)))) {
                summary.results.push(format!("{path} is left to `verify`: Nexus would have to fetch it"));
                continue;
            }
            self.progress(format!("artifact {} of {}: {path}", number + 1, expected.len()));
            match self.artifact(path, sha256).await? {
                Found::Intact(length) => (intact, bytes) = (intact + 1, bytes + length),
                Found::Doubted(how) => doubted.0.push((path.to_owned(), how)),
                Found::Damaged(how) => damaged.0.push((path.to_owned(), how)),
            }
        }
        if intact > 0 {
            summary.items += intact;
            summary.own += intact;
            summary.results.push(format!("{intact} {what} intact ({bytes} bytes)"));
        }
        Ok(doubted)
    }

    /// Fails for damaged artifacts. If the same ones were damaged on a newer point, production has lost them, and no older point
    /// is worth its loss: they are a doubt then.
    pub(super) async fn refuse_damaged(
        &self,
        ctx: &Context,
        damaged: &Faults,
        summary: &mut Summary,
    ) -> Result<(), StepError> {
        let Some(faults) = damaged.describe() else { return Ok(()) };
        let name = damaged.name("content");
        // `verify` leaves out the sample, so it finds only a part of what was accepted at `check`.
        let is_known =
            |before: String| before == name || ctx.input.step == Step::Verify && summary.is_accepted(&before);
        if ctx.noted_by(Step::Check, BROKEN_BEFORE)?.is_some_and(is_known) {
            summary.doubt(name, format!("as on the newer recovery point, {faults}"));
            return Ok(());
        }
        let repair = match ctx.input.step {
            Step::Check => ctx.note(BROKEN, &name).await.map(|()| "")?,
            _ => ". Delete those files in Nexus, or upload them again",
        };
        Err(StepError::Damaged(format!("artifacts at {} are damaged: {faults}{repair}", self.site)))
    }

    async fn artifact(&self, path: &str, sha256: &str) -> Result<Found, StepError> {
        let mut poller = Poller::until(self.deadline);
        let mut few = MAX_REQUESTS;
        loop {
            let error = match self.download(path).await {
                Ok((_, file)) if file.sha256.eq_ignore_ascii_case(sha256) => return Ok(Found::Intact(file.bytes)),
                Ok((name, file)) => {
                    let how = format!("came back with {} bytes and sha256 {}, not {sha256}", file.bytes, file.sha256);
                    let own = self.api.known(&name).await.ok().flatten().and_then(|info| info.sha1);
                    let is_damaged = own.is_some_and(|own| !own.eq_ignore_ascii_case(&file.sha1));
                    return Ok(if is_damaged {
                        Found::Damaged(how)
                    } else {
                        Found::Doubted(format!("was replaced: it {how}"))
                    });
                }
                Err(error) => error,
            };
            // Nexus has started, so its own error is about this file.
            few -= u32::from(error.again() == Again::FewTimes || matches!(error, NexusError::Status { .. }));
            match &error {
                NexusError::Status { status: http::StatusCode::NOT_FOUND, .. } => {
                    return Ok(Found::Doubted("is missing (404 Not Found)".into()));
                }
                NexusError::Broken { received, .. } if few == 0 => {
                    return Ok(Found::Damaged(format!(
                        "came back with {received} bytes and then ended early: its content is lost"
                    )));
                }
                _ if few == 0 || error.again() == Again::Never => {
                    return Ok(Found::Doubted(format!("cannot be downloaded ({})", chain(&error))));
                }
                _ => self.progress(chain(&error)),
            }
            if !poller.next().await {
                return Err(StepError::transient(format!("the check of Nexus at {} failed", self.site)).because(error));
            }
        }
    }

    /// The settings may name a file as Nexus lists it, or as its URL does. Returns the name that Nexus knows, too.
    async fn download(&self, path: &str) -> Result<(String, Downloaded), NexusError> {
        match (self.api.download(path, MAX_ARTIFACT_BYTES).await, paths::decoded(path)) {
            (Err(NexusError::Status { status, .. }), Some(name)) if status.is_client_error() => {
                self.api.download(&name, MAX_ARTIFACT_BYTES).await.map(|file| (name, file))
            }
            (found, _) => found.map(|file| (path.to_owned(), file)),
        }
    }
}
