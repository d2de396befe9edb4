//! How long steps are expected to take, for the page and for reports. No decision rests on it. Start reading at [`left_ms`].

use understudy_core::{Drill, Now, Phase, Run, Step, TypicalTime};

/// In milliseconds; none = it depends on the amount of data. The start of Nexus is that of the pair's last drill, if there was one.
pub fn step_ms(step: Step, run: &Run, drill: Option<Drill>) -> Option<u64> {
    let start = drill.map_or(50_000, |drill| drill.ready_after_ms);
    match step.spec().typical {
        // It runs beside the steps that users wait for.
        _ if step == Step::Replicate && !run.is_over(Step::Route(0)) => Some(0),
        TypicalTime::Seconds(seconds) => Some(seconds * 1000),
        TypicalTime::AfterStart(seconds) => Some(start + seconds * 1000),
        TypicalTime::Unknown => None,
    }
}

/// Until the run ends. None if nobody can tell: it waits for somebody, is taken back, or a step takes more than twice its time.
pub fn left_ms(run: &Run, drill: Option<Drill>, now: Now) -> Option<u64> {
    if run.phase != Phase::Forward || run.is_preparing() || run.stuck().next().is_some() {
        return None;
    }
    run.running().next()?;
    let open = run.steps.iter().filter(|entry| !entry.status.is_over());
    open.map(|entry| {
        let (whole, spent) = (step_ms(entry.step, run, drill)?, run.step_ms(entry.step, now).unwrap_or(0));
        (spent <= 2 * whole).then(|| whole.saturating_sub(spent))
    })
    .sum()
}

#[cfg(test)]
mod tests {
    use understudy_core::{StepEntry, StepStatus};

    use super::*;
    use crate::samples::{at, run};

    #[test]
    fn the_time_left_follows_the_last_drill_and_is_not_named_when_it_is_far_exceeded() {
        let entry = |step, began, status| StepEntry {
            fault: None,
            step,
            began,
            status,
            unsure: None,
            unended: false,
            data_fault: None,
        };
        let starting = entry(Step::Deploy, Some(at(0)), StepStatus::Running { attempt: 1, since: at(0) });
        let run = Run { steps: vec![starting, entry(Step::Verify, None, StepStatus::Pending)], ..run() };
        let drill = Some(Drill { at_wall_ms: 0, ready_after_ms: 200_000 });

        assert_eq!(left_ms(&run, None, at(10_000)), Some(42_000));
        assert_eq!(left_ms(&run, drill, at(120_000)), Some(82_000));
        assert_eq!(left_ms(&run, None, at(120_000)), None);
    }
}
