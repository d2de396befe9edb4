//! Adds the work of other people to a random history. Start reading at [`add`].
//!
//! It has its own dice, so a change here leaves the other lines of each seed as they are.

use understudy_model::sim::rng::Rng;

use super::{BACKUP_MODE, History, JOB_ENDS, JOB_HAS_RUN, JOB_STARTS, LOST_FOR_GOOD, OTHER_WORK, When};

pub(super) fn add(history: &mut History, seed: u64) {
    let mut rng = Rng::new(seed, 2);
    if history.has("switch") {
        return;
    }
    for _ in 0..rng.pick(&[0, 0, 1, 1, 2]) {
        let lines = &mut history.lines;
        // A line that waits for a step or a request must stay right behind the line that causes it.
        let is_free = |n: &usize| {
            let follows_loss = *n > 0 && lines[n - 1].1 == LOST_FOR_GOOD;
            !follows_loss
                && lines.get(*n).is_none_or(|(when, _)| matches!(when, When::AfterSeconds(_) | When::Protected))
        };
        let places: Vec<usize> = (0..=lines.len()).filter(is_free).collect();
        if places.is_empty() {
            return;
        }
        let place = if rng.chance(40) { places[0] } else { rng.pick(&places) };
        let acts = episode(&mut rng);
        let timed: Vec<_> = acts.into_iter().map(|act| (When::AfterSeconds(rng.pick(&[3, 20, 45])), act)).collect();
        lines.splice(place..place, timed);
    }
}

fn episode(rng: &mut Rng) -> Vec<&'static str> {
    match rng.below(10) {
        0 => vec![JOB_HAS_RUN],
        1 => vec![JOB_STARTS],
        2 => vec!["scale to 0", JOB_STARTS, JOB_ENDS, "scale to 1"],
        3 => vec![BACKUP_MODE.0, BACKUP_MODE.1],
        _ => vec![rng.pick(&OTHER_WORK)],
    }
}
