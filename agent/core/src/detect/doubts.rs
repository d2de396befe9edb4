//! The doubts that are known before a failover starts, so that one command can accept them all (L6).
//!
//! Start reading at [`Facts::known_doubts`].

use super::facts::Facts;
use crate::model::{Doubt, Problem, Site};

impl Facts<'_> {
    /// The doubts that a failover would wait for. The check of a prepared Nexus knows them best.
    pub fn known_doubts(&self) -> Vec<Doubt> {
        match self.prepared_run() {
            Some(run) if run.ready_at().is_some() || !run.doubts.is_empty() => run.doubts.clone(),
            Some(_) | None => self.expected_doubts(),
        }
    }

    /// The doubts of the prepared Nexus that nobody has accepted.
    pub fn prepared_doubts(&self) -> &[Doubt] {
        self.prepared_run().map_or(&[], |run| &run.doubts)
    }

    /// The doubts that follow from what the active Nexus has last shown, because its copy has the same users, repositories and mode.
    pub fn expected_doubts(&self) -> Vec<Doubt> {
        if !self.rules.plan.purpose.is_failover() || self.durable.moving_run().is_some() {
            return Vec::new();
        }
        let (here, there) = (self.site(Site::Local), self.site(Site::Remote));
        let subject = |problem| self.durable.alert(problem).map(|alert| &alert.state);
        let login = subject(Problem::RefusedLogin).map(|user| {
            let text = format!(
                "Nexus at {there} has refused the daemon's user {user}, so the data at {here} may stay unchecked"
            );
            Doubt { name: Doubt::LOGIN.into(), text }
        });
        let upload = subject(Problem::MissingRepository).map(|repository| {
            let text = format!(
                "Nexus at {there} had no repository {repository}, so no upload may prove that users reach {here}"
            );
            Doubt { name: Doubt::UPLOAD.into(), text }
        });
        // A prepared Nexus is read-only anyway, and the takeover ends that mode.
        let was_read_only = self.watch.health.was_read_only && self.watch.health.site == Some(Site::Remote);
        let read_only = (was_read_only && self.run_kind().is_failover()).then(|| {
            let text = format!(
                "Nexus at {there} was read-only, and its copy probably is too. Accepting this ends that state at {here}"
            );
            Doubt { name: Doubt::READ_ONLY.into(), text }
        });
        [login, upload, read_only].into_iter().flatten().collect()
    }
}
