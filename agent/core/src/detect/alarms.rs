//! Remembers what was reported during the current outage, so that each thing is reported once.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::model::{Gate, Now, PageKind, Site};

/// What was reported. A restart resets it, so that a crash between a record and its page cannot lose the page.
#[derive(Debug, Clone, PartialEq, Default, Serialize, Deserialize)]
pub(crate) struct Alarms {
    /// What was paged.
    paged: Vec<PageKind>,
    /// The gates that were reported as blocking a failover.
    #[serde(rename = "told_gates", default)]
    reported_gates: Vec<Gate>,
    /// The active site, when the route was last seen to point to it.
    #[serde(rename = "led", default)]
    pub routed_to: Option<Site>,
    /// Since when the route has pointed to a site that is not the active one.
    #[serde(default)]
    pub elsewhere: ConditionTimer,
    /// What was reported of a return of the remote site.
    #[serde(default)]
    pub returned: Returned,
}

/// When a condition began, and whether it was reported; none = it does not hold.
pub(crate) type ConditionTimer = Option<(Now, bool)>;

/// What was reported of a remote site that serves although the service has moved away.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub(crate) struct Returned {
    /// Its Nexus was reported as serving, and has not stopped since.
    pub serving: bool,
    /// When an image was last seen primary at both sites, in milliseconds of `Now::boot_ms`; none once that has ended.
    pub both_ms: Option<u64>,
}

impl Alarms {
    /// Whether this is the first page of its kind during this outage. Marks it as sent.
    pub fn is_new(&mut self, kind: PageKind) -> bool {
        let new = !self.paged.contains(&kind);
        if new {
            self.paged.push(kind);
        }
        new
    }

    /// Like `is_new`, for a gate that blocks a failover.
    pub fn is_new_gate(&mut self, gate: Gate) -> bool {
        let new = !self.reported_gates.contains(&gate);
        if new {
            self.reported_gates.push(gate);
        }
        new
    }

    /// The outage is over, so everything may be reported again.
    pub fn forget(&mut self) {
        self.paged.clear();
        self.reported_gates.clear();
    }

    /// A gate that closes from now on is reported again.
    pub fn forget_gates(&mut self) {
        self.reported_gates.clear();
    }

    /// Pages whose cause is over may be sent again.
    pub fn forget_pages(&mut self, over: impl Fn(PageKind) -> bool) {
        self.paged.retain(|kind| !over(*kind));
    }

    /// The active site has changed.
    pub fn forget_return(&mut self) {
        self.returned = Returned::default();
    }
}

/// Returns how long a condition has lasted, exactly once: as soon as it has lasted for `limit`.
pub(crate) fn due(timer: &mut ConditionTimer, now: Now, limit: Duration) -> Option<Duration> {
    let (since, reported) = timer.get_or_insert((now, false));
    let lasted = now.since(since.boot_ms);
    if *reported || lasted < limit {
        return None;
    }
    *reported = true;
    Some(lasted)
}
