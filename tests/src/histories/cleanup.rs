//! A clean-up policy that deletes too much, and the rule that its files stay once an operator has gone back for them.

use anyhow::ensure;
use understudy_clients::clock;
use understudy_core::{Ending, Phase, Run, RunKind};
use understudy_fakes::volume::{Artifact, Cleanup, EXPIRED};

use super::operator::Operator;

/// A point can be pinned before the task runs.
const DUE_IN_S: i64 = 50;

const FILES: usize = 3;

impl Operator<'_> {
    pub(super) async fn set_policy(&self) -> bool {
        let side = self.sites.routed();
        let serves = self.sites.serves(side).await;
        if serves {
            self.sites.world().site(side).nexus.volume().write(|content| {
                let file = |n| (format!("{EXPIRED}{n}"), Artifact::new(format!("file {n}").into(), "text/plain"));
                content.artifacts.extend((0..FILES).map(file));
                content.cleanup = Some(Cleanup {
                    is_enabled: true,
                    due_s: clock::timestamp().as_second() + DUE_IN_S,
                    last_run_s: None,
                });
            });
        }
        serves
    }

    /// Returns whether the last run was to bring them back, and has not said that it could not.
    pub(super) async fn expect_expired_files(&self) -> anyhow::Result<bool> {
        let has_promised = |run: &Run| {
            matches!(run.phase, Phase::Ended { ending: Ending::Succeeded, .. })
                && run.named_point().is_some()
                && (run.kind != RunKind::Inspect || run.is_recovery())
                && run.accepted_doubts.is_empty()
                && !run.warnings().any(|one| one.contains("may have deleted"))
        };
        let Some(run) = self.status().await.and_then(|(pair, _)| pair.run).filter(has_promised) else {
            return Ok(false);
        };
        let content = self.sites.world().site(self.sites.routed()).nexus.volume().content();
        let found = content.artifacts.keys().filter(|path| path.starts_with(EXPIRED)).count();
        ensure!(found == FILES, "deleted again: {} has succeeded, and users get {found} of {FILES} files", run.id);
        let is_disabled = content.cleanup.is_some_and(|task| !task.is_enabled);
        ensure!(is_disabled != run.is_recovery(), "deleted again: after {}, the task is {:?}", run.id, content.cleanup);
        ensure!(run.follow_ups().next().is_some(), "deleted again: {} says nothing of the clean-up", run.id);
        Ok(true)
    }
}
