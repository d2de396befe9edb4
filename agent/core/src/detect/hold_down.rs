//! The hold-down: continuous, witnessed time between the first quorum that is Down and the verdict `SiteDown` (S5).

use super::context::PairContext;
use super::quorum::{Assessment, round_ms};
use super::watch::Hold;
use crate::model::{PageKind, Record, Role, Site, Verdict, millis};

/// The minimum number of rounds of the slowest quorum probe in a hold-down, regardless of the configuration (S5).
pub const MIN_ROUNDS: u32 = 3;

impl PairContext<'_> {
    /// Begins, continues or breaks the hold-down. Returns whether a round was closed.
    pub(super) fn advance_hold(&mut self, seen: &Assessment) -> bool {
        let Some(mut hold) = self.watch.hold else {
            self.begin_hold(seen);
            return false;
        };
        if let Some(cause) = self.breaks_hold(hold, seen) {
            if hold.alive {
                // The next outage is a separate one, even if the site did not fully recover in between (L3).
                self.watch.alarms.forget_pages(|kind| kind == PageKind::SiteDown);
                self.watch.alarms.forget_gates();
            }
            self.watch.hold = None;
            self.journal(Record::HoldDownBroken { pair: self.name(), cause });
            return false;
        }
        if self.now.boot_ms < hold.next_round_ms {
            return false;
        }
        hold.rounds = hold.rounds.saturating_add(1);
        hold.next_round_ms = self.now.boot_ms + round_ms(self.rules);
        self.watch.hold = Some(hold);
        // Further rounds are not journaled once the verdict is `SiteDown`.
        if self.watch.verdict != Verdict::SiteDown {
            let held_ms = millis(self.now.since(hold.since.boot_ms));
            self.journal(Record::Round { pair: self.name(), number: hold.rounds, held_ms });
        }
        true
    }

    fn begin_hold(&mut self, seen: &Assessment) {
        let may_begin = seen.quorum_down && !seen.flapping && !self.self_check_fails();
        if may_begin && self.durable.role.active_site() == Site::Remote {
            let next_round_ms = self.now.boot_ms + round_ms(self.rules);
            self.watch.hold = Some(Hold { since: self.now, rounds: 0, next_round_ms, alive: false });
            let first_ms = self.watch.inputs.first_held_ms.filter(|at_ms| seen.life_ms < Some(*at_ms));
            self.watch.inputs.first_held_ms = first_ms.or(Some(self.now.boot_ms));
            self.journal(Record::HoldDownBegan { pair: self.name() });
        }
    }

    /// Why the hold-down ends, if it does. Anything that breaks the quorum ends it.
    fn breaks_hold(&self, hold: Hold, seen: &Assessment) -> Option<String> {
        if let Some(failure) = self.self_check_failure() {
            Some(format!("self-check failed: {failure}"))
        } else if self.durable.role == Role::AtLocal {
            Some(format!("{} is the active site now", self.this_site()))
        } else if hold.alive {
            let (what, _) = self.watch.seen.life_source(self.rules)?;
            Some(format!("{what} shows that {} is up", self.site(Site::Remote)))
        } else if seen.flapping {
            Some("a signal is flapping".into())
        } else if !seen.quorum_down {
            Some("the quorum is no longer Down, or cannot be witnessed".into())
        } else {
            None
        }
    }

    /// Whether it has lasted long enough, and no sign of life vetoes.
    pub(super) fn hold_is_complete(&self, seen: &Assessment) -> bool {
        let (rules, now) = (self.rules, self.now);
        let vetoed = seen.life_ms.is_some_and(|at| now.since(at) < rules.veto_within);
        self.watch.hold.is_some_and(|hold| {
            now.since(hold.since.boot_ms) >= rules.hold_down && hold.rounds >= MIN_ROUNDS && !vetoed
        })
    }
}
