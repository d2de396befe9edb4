//! Histories in which production stays healthy, while things happen that look like an outage to the daemon (L8).
//!
//! It has its own dice, so a change here leaves the other seeds as they are. Start reading at [`of_seed`].

use understudy_model::sim::rng::Rng;

use super::{BACKUP_MODE, History, LOST_FOR_GOOD, MOVES, OTHER_STORAGE, OTHER_WORK, REMOVALS, STORAGE_LINK, When};

/// Of a hundred seeds.
const SHARE: u64 = 20;

/// Ordinary days.
const ORDINARY: [&str; 5] =
    ["users delete a file", "restart Nexus", "restart the daemon", "upgrade", "understudy reload"];

/// None if `seed` is not among the peaceful ones. `pair` has the options of that seed.
pub(super) fn of_seed(pair: &History, seed: u64) -> Option<History> {
    let mut rng = Rng::new(seed, 3);
    if pair.has("switch") || !rng.chance(SHARE) {
        return None;
    }
    let mut history = pair.clone();
    let is_other_storage = rng.chance(25);
    if is_other_storage {
        history.options.retain(|option| !["promote", "replicas"].contains(option));
        history.options.push(OTHER_STORAGE);
    }
    for _ in 0..rng.between(1, 3) {
        history.lines.extend(episode(&mut rng));
    }
    let is_moved = rng.chance(35);
    if is_moved {
        let when = if rng.chance(70) { When::Protected } else { When::AfterSeconds(90) };
        history.lines.push((when, rng.pick(&MOVES)));
        for _ in 0..rng.below(3) {
            history.lines.push((When::AfterSeconds(rng.pick(&[20, 45, 90])), rng.pick(&ORDINARY[..3])));
        }
    }
    // No command protects a moved volume on other storage, so the loss that a request names is judged instead.
    if is_moved && is_other_storage {
        history.lines.push((When::AfterSeconds(90), LOST_FOR_GOOD));
    } else if rng.chance(40) {
        history.lines.push((When::Protected, LOST_FOR_GOOD));
    }
    Some(history)
}

fn episode(rng: &mut Rng) -> Vec<(When, &'static str)> {
    let mut acts = match rng.below(10) {
        0..=1 => vec![(3, STORAGE_LINK.0), (90, BACKUP_MODE.0), (45, BACKUP_MODE.1), (45, STORAGE_LINK.1)],
        2..=4 => {
            let beside = if rng.chance(50) { rng.pick(&ORDINARY) } else { rng.pick(&OTHER_WORK) };
            vec![(3, STORAGE_LINK.0), (rng.pick(&[8, 45, 90]), beside), (rng.pick(&[45, 200]), STORAGE_LINK.1)]
        }
        5..=6 => vec![(45, REMOVALS[3]), (90, ORDINARY[0])],
        7 => vec![(20, rng.pick(&OTHER_WORK))],
        _ => vec![(20, rng.pick(&ORDINARY))],
    };
    acts[0].0 += rng.pick(&[0, 20]);
    acts.into_iter().map(|(seconds, act)| (When::AfterSeconds(seconds), act)).collect()
}
