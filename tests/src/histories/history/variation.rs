//! Adds to a random history what only some users have, a partial fault, and a last outage. Start reading at [`vary`].
//!
//! It has its own dice, so a change here leaves the other lines of each seed as they are.

use understudy_core::Step;
use understudy_model::sim::rng::Rng;

use super::{
    HOURLY, History, LIFE, LONG_INSPECTION, LOST_FOR_GOOD, NEED_FILES, PARTIAL_FAULTS, PIN_NOW, REMEDIES, SET_POLICY,
    STORAGE_LINK, TIME_PASSES, UNSEEN_CHANGES, When,
};

/// More words of the first line, with their odds.
pub const OPTIONS: [(&str, u64); 4] = [("auto", 12), ("two-targets", 15), ("two-pairs", 10), ("older-points", 15)];

/// Options that change no line. They have their own dice too.
pub const SURROUNDINGS: [(&str, u64); 3] = [("dns", 20), ("ingress", 25), ("blob-search", 50)];

/// `is_away`: whether the service is probably at sh after the last line.
pub(super) fn vary(history: &mut History, seed: u64, is_away: bool) {
    if history.has("switch") {
        return;
    }
    let mut dice = Dice { rng: Rng::new(seed, 1), history };
    let options: Vec<_> = OPTIONS.iter().filter(|(_, odds)| dice.rng.chance(*odds)).map(|one| one.0).collect();
    dice.history.options.extend(options);
    let mut rng = Rng::new(seed, 11);
    dice.history.options.extend(SURROUNDINGS.iter().filter(|(_, odds)| rng.chance(*odds)).map(|one| one.0));
    // It stays the last line.
    let mut loss = dice.history.lines.pop_if(|(_, act)| *act == LOST_FOR_GOOD);
    dice.maintenance();
    if dice.rng.chance(20) {
        // Few histories end with a Protected pair at gz, where most of these faults begin.
        let is_first = dice.rng.chance(40);
        if is_first {
            let ordinary = dice.history.lines.iter().take_while(|(_, act)| is_ordinary(act)).count();
            dice.history.lines.truncate(ordinary);
        }
        let fault = dice.partial_fault(is_away && !is_first);
        if (is_first || !is_away) && !dice.history.has("promote") && Rng::new(seed, 4).chance(40) {
            let before_fault = dice.history.lines.len() - 1;
            dice.history.lines.insert(before_fault, (When::AfterSeconds(45), LONG_INSPECTION));
        }
        if (is_first || !is_away) && Rng::new(seed, 5).chance(20) {
            let before_fault = dice.history.lines.len() - 1;
            dice.history.lines.insert(before_fault, (When::AfterSeconds(20), STORAGE_LINK.0));
            dice.history.lines[before_fault + 1].0 = When::AfterSeconds(90);
            dice.history.lines.push((When::AfterSeconds(120), STORAGE_LINK.1));
        }
        // Sites often fail in stages.
        if ["Ceph hangs", "the node hangs"].contains(&fault) && dice.rng.chance(35) {
            loss = Some((When::AfterSeconds(dice.rng.pick(&[45, 200, 400])), LOST_FOR_GOOD));
        }
    }
    let test = dice.rng.chance(30).then_some((When::Protected, LOST_FOR_GOOD));
    dice.history.lines.extend(loss.or(test));
    if dice.rng.chance(8) {
        dice.clean_up();
    }
}

fn is_ordinary(act: &str) -> bool {
    LIFE.contains(&act) || UNSEEN_CHANGES.contains(&act) || TIME_PASSES.iter().any(|(name, _)| *name == act)
}

struct Dice<'a> {
    rng: Rng,
    history: &'a mut History,
}

impl Dice<'_> {
    fn maintenance(&mut self) {
        let has_operator = !self.history.has("statefulset") && !self.history.has("deployment");
        if self.rng.chance(10) {
            self.insert("renew the Secret");
        }
        if self.rng.chance(12) && has_operator {
            self.insert("upgrade the operator");
        }
        if self.history.has("older-points") {
            if self.history.has("promote") {
                self.require(HOURLY);
            }
            for _ in 0..self.rng.between(2, 6) {
                let (act, _) = self.rng.pick(&TIME_PASSES);
                self.insert(act);
            }
        }
    }

    /// Begins with a clean-up that deletes too much, and a remedy that leaves gz active.
    fn clean_up(&mut self) {
        let remedy = self.rng.pick(&REMEDIES[..3]);
        let mut lines =
            Vec::from([(1, SET_POLICY), (1, PIN_NOW), (130, remedy)].map(|(s, act)| (When::AfterSeconds(s), act)));
        if self.rng.chance(50) {
            let step = if remedy == REMEDIES[0] { Step::Hold } else { Step::StartUp };
            let act = self.rng.pick(&["kill the daemon", "freeze the daemon", "understudy abandon RUN --reason test"]);
            lines.push((When::InStep(step, self.rng.pick(&[0, 1000, 3000, 6000])), act));
        }
        lines.push((When::Idle, NEED_FILES));
        self.history.lines.splice(..0, lines);
    }

    /// Adds one after the last line, and returns it.
    fn partial_fault(&mut self, is_away: bool) -> &'static str {
        let fits = |fault: &&str| match *fault {
            "the volume fills" | "the database closes" | "the memory limit is lowered" | "the ingress dies" => true,
            "the liveness probe is too short" | "the blob store loses its permissions" | "the JVM hangs" => true,
            "one target points back" => is_away,
            _ => !is_away,
        };
        let fault = self.rng.pick(&PARTIAL_FAULTS.into_iter().filter(fits).collect::<Vec<_>>());
        match fault {
            "one target points back" => self.require("two-targets"),
            "the witness ends" => self.require("auto"),
            _ => {}
        }
        self.history.lines.push((When::AfterSeconds(self.rng.pick(&[8, 20, 45])), fault));
        fault
    }

    /// At the beginning, or after the end of a run.
    fn insert(&mut self, act: &'static str) {
        let lines = &mut self.history.lines;
        let places: Vec<usize> = (0..=lines.len()).filter(|n| *n == 0 || lines[n - 1].0 == When::Idle).collect();
        lines.insert(self.rng.pick(&places), (When::AfterSeconds(self.rng.pick(&[1, 8, 20])), act));
    }

    fn require(&mut self, option: &'static str) {
        if !self.history.has(option) {
            self.history.options.push(option);
        }
    }
}
