//! The hold-down: continuous, witnessed time between the first quorum that is Down and the verdict `SiteDown` (S5).

use super::effects::Effects;
use super::facts::Facts;
use super::quorum::{Assessment, round_ms};
use super::watch::Hold;
use crate::model::{PageKind, Record, Role, Site, Verdict, millis};

/// The minimum number of rounds of the slowest quorum probe in a hold-down, regardless of the configuration (S5).
pub const MIN_ROUNDS: u32 = 3;

impl Facts<'_> {
    /// Whether it has lasted long enough, and no sign of life vetoes.
    pub(super) fn hold_is_complete(&self, seen: &Assessment) -> bool {
        let (rules, now) = (self.rules, self.now);
        let vetoed = seen.life_ms.is_some_and(|at| now.since(at) < rules.veto_within);
        self.watch.hold.is_some_and(|hold| {
            now.since(hold.since.boot_ms) >= rules.hold_down && hold.rounds >= MIN_ROUNDS && !vetoed
        })
    }
}

/// Begins, continues or breaks the hold-down. Returns whether a round was closed.
pub(super) fn advance_hold(pair: &mut Effects<'_>, seen: &Assessment) -> bool {
    let Some(mut hold) = pair.watch.hold else {
        begin_hold(pair, seen);
        return false;
    };
    if let Some(cause) = breaks_hold(pair, hold, seen) {
        if hold.alive {
            // The next outage is a separate one, even if the site did not fully recover in between (L3).
            pair.alarms_mut().forget_pages(|kind| kind == PageKind::SiteDown);
            pair.alarms_mut().forget_gates();
        }
        pair.watch_mut().hold = None;
        pair.journal(Record::HoldDownBroken { pair: pair.name(), cause });
        return false;
    }
    if pair.now.boot_ms < hold.next_round_ms {
        return false;
    }
    hold.rounds = hold.rounds.saturating_add(1);
    hold.next_round_ms = pair.now.boot_ms + round_ms(pair.rules);
    pair.watch_mut().hold = Some(hold);
    // Further rounds are not journaled once the verdict is `SiteDown`.
    if pair.watch.verdict != Verdict::SiteDown {
        let held_ms = millis(pair.now.since(hold.since.boot_ms));
        pair.journal(Record::Round { pair: pair.name(), number: hold.rounds, held_ms });
    }
    true
}

fn begin_hold(pair: &mut Effects<'_>, seen: &Assessment) {
    let may_begin = seen.quorum_down && !seen.flapping && !pair.self_check_fails();
    if may_begin && pair.durable.role.active_site() == Site::Remote {
        let next_round_ms = pair.now.boot_ms + round_ms(pair.rules);
        pair.watch_mut().hold = Some(Hold { since: pair.now, rounds: 0, next_round_ms, alive: false });
        let first_ms = pair.watch.inputs.first_held_ms.filter(|at_ms| seen.life_ms < Some(*at_ms));
        pair.alert_inputs_mut().first_held_ms = first_ms.or(Some(pair.now.boot_ms));
        pair.journal(Record::HoldDownBegan { pair: pair.name() });
    }
}

/// Why the hold-down ends, if it does. Anything that breaks the quorum ends it.
fn breaks_hold(pair: &Facts<'_>, hold: Hold, seen: &Assessment) -> Option<String> {
    if let Some(failure) = pair.self_check_failure() {
        Some(format!("self-check failed: {failure}"))
    } else if pair.durable.role == Role::AtLocal {
        Some(format!("{} is the active site now", pair.this_site()))
    } else if hold.alive {
        let (what, _) = pair.watch.seen.life_source(pair.rules)?;
        Some(format!("{what} shows that {} is up", pair.site(Site::Remote)))
    } else if seen.flapping {
        Some("a signal is flapping".into())
    } else if !seen.quorum_down {
        Some("the quorum is no longer Down, or cannot be witnessed".into())
    } else {
        None
    }
}
