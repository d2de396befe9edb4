//! The gates for any write: mode, pause, readiness of the standby site, and lease. They are evaluated before a run and
//! again during it.

use super::facts::Facts;
use crate::model::{Gate, GateAnswer, Mode, Site, millis};

impl Facts<'_> {
    /// - `automatic`: whether the run has no operator's approval.
    pub fn mode_gate<T: GateAnswer>(&self, automatic: bool) -> T {
        let mode = self.rules.mode;
        let open = if automatic { mode == Mode::Auto } else { mode != Mode::Observe };
        let hint = match mode {
            Mode::Observe => "; set `mode: confirm` and reload to leave observe",
            Mode::Confirm if !open => "; approval is required unless `mode: auto` is set",
            Mode::Confirm | Mode::Auto => "",
        };
        T::of(Gate::Mode, open, || format!("{mode}{hint}"))
    }

    pub fn pause_gate<T: GateAnswer>(&self) -> T {
        let pause = self.durable.pause.as_ref();
        T::of(Gate::Pause, pause.is_none(), || {
            pause.map_or_else(
                || "not paused".into(),
                |pause| format!("paused by {} ({}); `understudy resume` ends it", pause.by, pause.reason),
            )
        })
    }

    /// What this daemon could not prove about its settings or the data, if anything. Only an operator may then start a failover (S2).
    pub fn unproven(&self) -> Option<String> {
        let site = self.site(Site::Remote);
        let is_before = |restored_ms| self.point_to_clone().is_some_and(|point| point.taken_ms < restored_ms);
        if self.durable.chosen.is_none()
            && self.durable.restored_wall_ms.is_some_and(is_before)
            && self.run_kind().is_takeover()
        {
            return Some(format!(
                "a failover uses the data from before the restore at {site}: no later recovery point has arrived, or none is proven. `understudy \
                 use-point` chooses another point"
            ));
        }
        (!self.durable.seen_alive).then(|| {
            format!("{site} was never seen healthy: until every probe of it has succeeded once, a mistake in the settings may look like an outage")
        })
    }

    /// - `by_operator`: whether an operator decides, who is shown what is unproven.
    pub fn readiness_gate<T: GateAnswer>(&self, by_operator: bool) -> T {
        if let Some(why) = self.unproven().filter(|_| !by_operator) {
            return T::of(Gate::Readiness, false, || why);
        }
        let missing = self.watch.missing.as_ref();
        T::of(Gate::Readiness, missing.is_some_and(Vec::is_empty), || match missing {
            None => format!("{} was not checked yet", self.site(Site::Local)),
            Some(missing) if missing.is_empty() => format!("{} is ready", self.site(Site::Local)),
            Some(missing) => missing.join("; "),
        })
    }

    pub fn lease_gate<T: GateAnswer>(&self) -> T {
        let now = self.now;
        match (self.watch.lease_until_ms, &self.watch.lease_holder) {
            _ if !self.leads() => T::of(Gate::Lease, true, || "the leading replica holds it".into()),
            (Some(until), _) if self.holds_lease() => {
                T::of(Gate::Lease, true, || format!("ours for {} s", (until - now.boot_ms) / 1000))
            }
            (_, Some(holder)) => T::of(Gate::Lease, false, || format!("held by {holder}, until that daemon ends")),
            _ => T::of(Gate::Lease, false, || {
                format!(
                    "not ours, or about to expire; the API server at {} must accept our lease",
                    self.site(Site::Local)
                )
            }),
        }
    }

    /// Whether we hold the lease, with enough time left for a write.
    pub fn holds_lease(&self) -> bool {
        let margin_ms = millis(self.rules.plan.lease_margin);
        self.watch.lease_until_ms.is_some_and(|until| self.now.boot_ms + margin_ms < until)
    }
}
