//! Tells the user of `init` what the daemon will do by itself once it is started.
//!
//! It reads the settings file, because `init` keeps a file that was edited. Start reading at [`effects`].

use understudy_core::{DrillSchedule, Mode, PairPolicy, Site};
use understudy_words::text::duration;

/// A line for each thing that the daemon does to `pair`.
pub fn effects(pair: &PairPolicy) -> Vec<String> {
    let [active, standby] = [Site::Remote, Site::Local].map(|site| pair.sites.name(site, Site::Remote));
    let mut lines =
        vec![format!("at {active}: probes Nexus all the time, and uploads a small file to its canary repository")];
    let clone = pair.plan.clone.as_ref().filter(|_| pair.mode != Mode::Observe);
    if let Some(clone) = clone {
        let every = length(clone.every);
        lines.push(format!(
            "at {active}: every {every}, runs `sync` in the pod of Nexus and takes a snapshot of its volume"
        ));
        if clone.prepare {
            lines.push(format!(
                "at {standby}: starts an isolated, read-only Nexus on a clone when an outage is suspected"
            ));
        }
    }
    if pair.plan.takes_points() && pair.mode != Mode::Observe {
        let hourly =
            format!("at {active}: every hour, runs `sync` in the pod of Nexus and takes a snapshot of its volume");
        lines.extend(pair.plan.holds_hourly.then_some(hourly));
        lines.push(format!(
            "at {standby}: holds those snapshots by empty clones, so that they outlive a deleted volume"
        ));
    }
    if let Some(when) = pair.plan.drill_schedule().filter(|_| pair.mode != Mode::Observe).and_then(drills) {
        lines.push(match clone {
            Some(_) => format!("at {standby}: starts such a Nexus for a drill, {when}"),
            None => format!(
                "at {standby}: copies a new snapshot of each volume in full, and starts an isolated Nexus on it for a drill, {when}"
            ),
        });
    }
    if let Some(compare) = pair.plan.compare.filter(|_| pair.mode != Mode::Observe) {
        let within = length(compare.within);
        lines.push(format!("at both sites: compares the volume with its copy by checksums, all of it every {within}"));
    }
    lines.push(match pair.mode {
        Mode::Observe => "in an outage: only pages (mode: observe)".into(),
        Mode::Confirm => "in an outage: asks you, and moves nothing without your approval (mode: confirm)".into(),
        Mode::Auto => "in an outage: fails over by itself if a witness agrees (mode: auto)".into(),
    });
    lines
}

/// When the first drill happens, and how it is followed.
pub fn first_drill(pair: &PairPolicy) -> String {
    let drill = format!("understudy drill {} --wait", pair.name);
    match pair.plan.drill_schedule() {
        None => "This pair takes over by a promotion, and has no drills. `understudy status` says so.".into(),
        Some(_) if pair.mode == Mode::Observe => {
            format!("Only a drill proves that a takeover works. Set `mode: confirm`, then run:\n  {drill}")
        }
        Some(DrillSchedule { every: Some(_), triggers }) if !triggers.defer_first => {
            "The first drill begins as soon as the daemon is ready for it. Follow it with:\n  understudy status --watch"
                .into()
        }
        Some(_) if pair.plan.clone.is_none() => {
            format!("Only a drill proves that a takeover works. Once the daemon runs, run:\n  {drill}")
        }
        Some(_) => format!(
            "Only a drill proves that a takeover works. Once `understudy status` shows a recovery point, run:\n  {drill}"
        ),
    }
}

fn drills(schedule: DrillSchedule) -> Option<String> {
    let every = schedule.every.map(|every| format!("every {}", length(every)));
    let changed = schedule.triggers.on_change.then(|| "after the exported objects change".to_owned());
    Some(every.into_iter().chain(changed).collect::<Vec<_>>().join(" and ")).filter(|when| !when.is_empty())
}

fn length(span: std::time::Duration) -> String {
    match span.as_secs() {
        60 => "minute".into(),
        604_800 => "week".into(),
        seconds => duration(seconds.saturating_mul(1000)),
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use understudy_core::{ClonePolicy, DrillPolicy};

    use super::*;

    fn pair(mode: Mode, defer_first: bool) -> PairPolicy {
        let mut pair = crate::samples::policy().pairs.remove(0);
        let drills = DrillPolicy { defer_first, on_change: true, retry: None };
        let (every, week) = (Duration::from_secs(60), Duration::from_secs(604_800));
        (pair.mode, pair.plan.clone) =
            (mode, Some(ClonePolicy { every, prepare: true, drill_every: Some(week), drills }));
        pair
    }

    #[test]
    fn sync_snapshots_and_drills_are_announced_only_where_they_happen() {
        let text = effects(&pair(Mode::Confirm, true)).join("\n");

        for part in ["every minute, runs `sync`", "a snapshot", "every week and after the exported", "mode: confirm"] {
            assert!(text.contains(part), "{part} is not in\n{text}");
        }
        assert!(!effects(&pair(Mode::Observe, true)).join("\n").contains("snapshot"));
    }

    #[test]
    fn the_first_drill_is_announced_or_its_command_is_named() {
        assert!(first_drill(&pair(Mode::Confirm, false)).contains("The first drill begins"));
        assert!(first_drill(&pair(Mode::Confirm, true)).ends_with("understudy drill nexus --wait"));
        assert!(first_drill(&pair(Mode::Observe, false)).contains("Set `mode: confirm`"));
    }
}
