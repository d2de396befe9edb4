//! Reports the verdict on a watch-only service as a `page` event. Its recovery is reported when the alert ends.
//!
//! Start reading at [`PairContext::report_watched`].

use super::context::PairContext;
use crate::model::{PageKind, Purpose, Site, Verdict};

impl PairContext<'_> {
    /// Whether the pair is only monitored, and has nothing to move.
    pub fn is_only_watched(&self) -> bool {
        self.rules.plan.purpose == Purpose::Watch
    }

    /// Reports the first verdict of an outage.
    pub(super) fn report_watched(&mut self, to: Verdict) {
        let kind = match to {
            Verdict::SiteDown => PageKind::SiteDown,
            Verdict::ServiceDown => PageKind::ServiceDown,
            Verdict::StorageDown => PageKind::StorageDown,
            Verdict::Up | Verdict::Suspect | Verdict::Blind => return,
        };
        if self.watch.alarms.down_since.is_some() {
            return;
        }
        self.watch.alarms.down_since = Some(self.watch.hold.map_or(self.now, |hold| hold.since));
        let down = self.watch.seen.voters(self.rules, Site::Remote).filter(|(_, signal)| !signal.state.is_up());
        let named: Vec<String> = down.map(|(probe, signal)| format!("{} is {}", probe.name, signal.state)).collect();
        let message = format!("{} is down: {}", self.site(Site::Remote), named.join(", "));
        self.page(kind, message);
    }
}
