//! Runs the recheck steps. The core checks the remote site, the standby, the witness and itself again before anything
//! is written (S2).

use super::fence::is_stopped_without_storage;
use super::recheck::{Rechecked, gates_in_run, probes_of_force, rechecked};
use super::results::end_step;
use super::state::RunState;
use crate::detect::{Effects, Facts, Signal};
use crate::model::{Finding, ProbePolicy, RecheckReading, Record, Site, StepResult};

impl RunState {
    /// Evaluates the running recheck.
    pub(super) fn evaluate_recheck(&mut self, pair: &mut Effects<'_>) {
        let Some(run) = pair.durable.open_run() else { return };
        let Some((step, attempt, since)) = run.running().find(|(step, ..)| step.is_recheck()) else { return };
        let asked_ms = run.recheck_since_ms.unwrap_or(since.boot_ms);
        match rechecked(pair, run, step, asked_ms) {
            Rechecked::NotYet => {}
            Rechecked::Good => {
                let gates = gates_in_run(pair, run);
                pair.journal(Record::Gates { pair: pair.name(), at: step, gates });
                let (detail, finding) = what_was_rechecked(pair);
                end_step(pair, step, attempt, StepResult::Done { detail, finding }, None);
            }
            Rechecked::Stop(why) => self.stop(pair, &format!("{step}: {why}")),
        }
    }
}

fn what_was_rechecked(pair: &Facts<'_>) -> (String, Finding) {
    let forced = pair.durable.open_run().filter(|run| run.authority.is_forced());
    match forced.map(|run| probes_of_force(pair, run)) {
        None => {
            let readings = pair.watch.seen.quorum(pair.rules).map(reading_of).collect();
            ("quorum Down in new readings; no sign of life".into(), Finding::Rechecked(readings))
        }
        Some(Some(probes)) => {
            let site = pair.site(Site::Remote);
            let detail = match forced.is_some_and(|run| is_stopped_without_storage(pair, run)) {
                true => format!("verdict skipped by force; gates open; Nexus at {site} does not serve"),
                false => format!("verdict skipped by force; gates open; {site} does not answer"),
            };
            (detail, Finding::Rechecked(probes.map(reading_of).collect()))
        }
        Some(None) => ("skipped by force; gates open".into(), Finding::Nothing),
    }
}

fn reading_of((probe, signal): (&ProbePolicy, &Signal)) -> RecheckReading {
    RecheckReading {
        probe: probe.name.clone(),
        reading: signal.last,
        started_ms: signal.last_started_ms,
        latency_ms: signal.latency_ms,
    }
}
