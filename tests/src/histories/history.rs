//! A history as text, and how a seed makes one. Start reading at [`History::of_seed`].
//!
//! The first line describes the pair. Each other line is `WHEN: WHAT`, and means something without the others, so any can be removed.

mod other_work;
mod peace;
mod variation;

use std::fmt;
use std::str::FromStr;

use anyhow::{Context as _, bail, ensure};
use understudy_core::{Part, RunKind, Step};
use understudy_model::sim::rng::Rng;

use super::expectation::Expectation;

/// The words of the first line. Without any, one daemon takes a custom resource over on a clone, and Nexus has a read-only mode.
///
/// `deployment` outranks `statefulset`. With `switch` both sites run a service of their own, and the other words are ignored.
pub const OPTIONS: [(&str, u64); 7] = [
    ("promote", 25),
    ("statefulset", 35),
    ("deployment", 25),
    ("no-read-only-mode", 35),
    ("replicas", 20),
    ("no-python", 25),
    ("switch", 6),
];

/// Users, ordinary life and acts by hand. Users also upload and overwrite all the time, and at the old site whenever it lets them.
const LIFE: [&str; 12] = [
    "users delete a file",
    "clean up",
    "upgrade",
    "new password",
    "expand the volume",
    "GitOps syncs",
    "delete Nexus at the old site",
    "scale the old site to 0",
    "end the read-only mode at the old site",
    "publish the clone by hand",
    "damage the copy",
    "understudy reload",
];

/// What takes points or the copy from sh. The first is the most frequent.
pub const ACCIDENTS: [&str; 4] =
    ["delete the volume", "remove the snapshots at gz", "disable the mirror at gz", "resync"];

/// With `promote`, the pair has `clone.hold_hourly`.
const HOURLY: &str = "hourly";

/// Each with what ends it.
const LASTING_FAULTS: [(&str, &str); 12] = [
    ("power off", "power on"),
    ("link off", "link on"),
    ("node loses Ceph", "node is back"),
    ("mirror lags", "mirror catches up"),
    ("route refuses", "route works"),
    ("pool at gz fills", "pools are freed"),
    ("pool at sh fills", "pools are freed"),
    ("clock jumps ahead", "clock is right"),
    ("clock jumps back", "clock is right"),
    ("scale to 0", "scale to 1"),
    ("delete Nexus and its claim", "create the claim again"),
    ("point the route to the other site", "point the route back"),
];

/// They do not end after the last line, but only by their cure.
pub const PARTIAL_FAULTS: [&str; 17] = [
    "Ceph hangs",
    "the node hangs",
    "the volume fills",
    "the database closes",
    "GitOps installs an empty Nexus",
    "GitOps installs an empty Nexus in a new namespace",
    "GitOps installs an empty Nexus beside the old volume",
    "the memory limit is lowered",
    "the ingress dies",
    "an administrator sets the read-only mode",
    "one target points back",
    "the witness ends",
    "the liveness probe is too short",
    "the volume is attached elsewhere",
    "the blob store loses its permissions",
    "the JVM hangs",
    "the node is lost",
];

/// The pair has no `rbd`, and csi-addons promotes its volume. Only peaceful histories have this option.
pub const OTHER_STORAGE: &str = "other-storage";

/// A fault that lasts, and what ends it. Nexus at gz notices nothing.
pub const STORAGE_LINK: (&str, &str) = ("the storage link is cut", "the storage link is repaired");

/// The PVC keeps its name. The second act also deletes the old volume.
pub const MOVES: [&str; 2] = ["the data is moved to a new volume", "the data is moved, and the old volume is deleted"];

/// It stays open until the operator ends it, or until it yields to a failover.
pub const LONG_INSPECTION: &str = "understudy inspect OLDER-POINT --for 8h";

pub const JOB_HAS_RUN: &str = "a backup Job has run";

/// It runs until [`JOB_ENDS`], or until the daemon asks the operator to delete it.
pub const JOB_STARTS: &str = "a backup Job starts";
pub const JOB_ENDS: &str = "the backup Job ends";

/// A fault that lasts, and what ends it.
pub const BACKUP_MODE: (&str, &str) = ("a backup sets the read-only mode", "the backup ends the read-only mode");

/// An administrator removes what `init` has made in Nexus. It is missing until the daemon asks the operator to restore it.
pub const REMOVALS: [&str; 4] = [
    "an administrator removes the canary repository",
    "an administrator removes the daemon's user",
    "an administrator removes the compaction task",
    // It also ends anonymous access, so that nothing shows the daemon the users' artifacts.
    "an audit removes the daemon's user and repository",
];

/// What other people do at the site that serves.
pub const OTHER_WORK: [&str; 9] = [
    JOB_HAS_RUN,
    JOB_STARTS,
    "Nexus has restarted before",
    "an evicted pod is left",
    "the node is drained",
    BACKUP_MODE.0,
    REMOVALS[0],
    REMOVALS[1],
    REMOVALS[2],
];

/// Whether `act` begins or ends some of [`OTHER_WORK`].
pub fn is_other_work(act: &str) -> bool {
    OTHER_WORK.contains(&act) || [JOB_ENDS, BACKUP_MODE.1, REMOVALS[3]].contains(&act)
}

/// Each fault that lasts, with what ends it.
pub fn lasting_faults() -> impl Iterator<Item = (&'static str, &'static str)> {
    LASTING_FAULTS.into_iter().chain([BACKUP_MODE, STORAGE_LINK])
}

/// Apart from the restart, only written histories have these. In a random one, the operator cures only what the daemon advises.
pub const CURES: [&str; 5] =
    ["the hang ends", "restart Nexus", "switch the target again", "the witness starts", "upgrade the other operator"];

/// Only written histories have it.
const FORCE_WITHOUT_CONSENT: &str = "understudy failover --force --reason test";

/// Only written histories have it. In a random one, the operator does that when the daemon at sh asks for it.
pub const START_PEER: &str = "start the daemon at gz";

/// Only written histories have it, while the service stays at sh.
pub const PEER_MOVES: &str = "the daemon at gz switches over";

/// Changes that the resource of Nexus does not show.
const UNSEEN_CHANGES: [&str; 2] = ["upgrade the operator", "renew the Secret"];

/// A clean-up that deletes too much: its beginning, each remedy, and its end.
pub const SET_POLICY: &str = "a clean-up policy is set";
const PIN_NOW: &str = "understudy pin now";
const REMEDIES: [&str; 4] = [
    "understudy inspect PINNED-POINT --recover raw/expired",
    "understudy restore PINNED-POINT --accept-loss 1h",
    "understudy restore PINNED-POINT --accept-loss 1h --no-check",
    "understudy use-point PINNED-POINT",
];
pub const NEED_FILES: &str = "users need the files that it has deleted";

/// The wall clocks of all machines jump by so many hours.
pub const TIME_PASSES: [(&str, u64); 2] = [("an hour passes", 1), ("a day passes", 24)];

const SHORT_FAULTS: [&str; 8] = [
    "slow call",
    "slow write",
    "lost call",
    "kill the daemon",
    "restart the daemon",
    "freeze the daemon",
    "lose the state",
    "restore old state",
];

/// The steps that leave production stopped or half written are disturbed most often, by one of [`INTERRUPTIONS`] or by anything.
const DELICATE: [Step; 5] = [Step::ShutDown, Step::Overwrite, Step::CopyBack, Step::HandOver, Step::Promote];

const INTERRUPTIONS: [&str; 3] = ["power off", "link off", "kill the daemon"];

/// What makes a command possible that is otherwise refused.
const CAUSES: [(&str, &str); 4] = [
    ("damage the copy", "repair"),
    ("damage the copy", "trust-copy"),
    ("understudy pause", "resume"),
    (LATER_SWITCHOVER, "switchover --cancel"),
];

const LATER_SWITCHOVER: &str = "understudy switchover --at 2027-01-05T00:00:00Z";

/// Words in capitals are filled in from `status`.
pub const COMMANDS: [&str; 29] = [
    "understudy approve REQUEST",
    "understudy deny REQUEST --for 1m",
    "understudy deny REQUEST",
    "understudy failover --force --reason test --accept-unfenced test",
    "understudy drill",
    "understudy inspect OLDER-POINT --for 1m",
    "understudy restore OLDER-POINT --accept-loss 1h",
    "understudy restore OLDEST-POINT --accept-loss 1h --no-check",
    "understudy use-point OLDEST-POINT",
    "understudy pin NEWEST-POINT",
    "understudy unpin OLDEST-POINT",
    "understudy return",
    "understudy return --copy-uploads",
    "understudy switchover",
    "understudy switchover --promote",
    LATER_SWITCHOVER,
    "understudy switchover --cancel",
    "understudy stay",
    "understudy reprotect",
    "understudy declare PAIR ROUTED-SITE --yes",
    "understudy retry RUN",
    "understudy skip RUN STUCK-STEP --reason test",
    "understudy abandon RUN --reason test",
    "understudy unblock",
    "understudy repair",
    "understudy trust-copy IMAGE --reason test",
    "understudy pause",
    "understudy resume",
    "understudy silence --for 1m",
];

/// The last line of some histories. Otherwise all faults end after the last line.
pub const LOST_FOR_GOOD: &str = "gz is lost for good";

/// Everything that a line can do.
pub fn all_acts() -> Vec<&'static str> {
    let lasting = LASTING_FAULTS.into_iter().flat_map(<[&str; 2]>::from);
    LIFE.into_iter()
        .chain(lasting)
        .chain(SHORT_FAULTS)
        .chain(ACCIDENTS)
        .chain(PARTIAL_FAULTS)
        .chain(CURES)
        .chain(OTHER_WORK)
        .chain([JOB_ENDS, BACKUP_MODE.1, REMOVALS[3], STORAGE_LINK.0, STORAGE_LINK.1, LONG_INSPECTION])
        .chain(MOVES)
        .chain(UNSEEN_CHANGES)
        .chain(TIME_PASSES.map(|(act, _)| act))
        .chain(COMMANDS)
        .chain(REMEDIES)
        .chain([SET_POLICY, PIN_NOW, NEED_FILES, FORCE_WITHOUT_CONSENT, START_PEER, PEER_MOVES, LOST_FOR_GOOD])
        .collect()
}

/// When a line is played, counted from the line before. If that moment does not come, it is played all the same.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum When {
    AfterSeconds(u64),
    /// So many milliseconds after the step has begun.
    InStep(Step, u64),
    /// Approval is requested.
    Asked,
    /// No run is open.
    Idle,
    /// The faults so far have ended, and `next:` has led to Protected. If it leads elsewhere, the history ends there.
    Protected,
}

#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct History {
    pub options: Vec<&'static str>,
    pub lines: Vec<(When, &'static str)>,
    pub expectations: Vec<Expectation>,
    /// For a known fault of the daemon: the rule that it breaks, and optionally how the details begin.
    pub breaks: Option<String>,
}

impl History {
    pub fn has(&self, option: &str) -> bool {
        self.options.contains(&option)
    }

    /// A few episodes that usually lead somewhere, each disturbed by anything at any moment.
    pub fn of_seed(seed: u64) -> Self {
        let mut dice = Dice::new(seed);
        if dice.history.has("switch") {
            dice.history.options = vec!["switch"];
        }
        if let Some(peaceful) = peace::of_seed(&dice.history, seed) {
            return peaceful;
        }
        for _ in 0..dice.rng.between(2, 4) {
            dice.episode();
        }
        if !dice.is_away && dice.rng.chance(20) {
            let when = dice.soon();
            dice.add(when, LOST_FOR_GOOD);
        }
        dice.accident();
        variation::vary(&mut dice.history, seed, dice.is_away);
        other_work::add(&mut dice.history, seed);
        dice.history
    }

    /// One run with an act in one of its steps, and sometimes a second act. Consecutive seeds go through all such cases.
    pub fn of_case(seed: u64) -> Self {
        let cases = cases();
        // A prime above their number, so that a short range has cases of every kind.
        let (kind, step, act) =
            cases[usize::try_from(seed % cases.len() as u64).unwrap_or_default() * 7919 % cases.len()];
        let mut dice = Dice::new(seed);
        dice.history.options.retain(|option| !["promote", "switch"].contains(option));
        if kind == RunKind::Failover || kind.swaps_roles() {
            dice.history.options.insert(0, "promote");
        }
        dice.start(kind);
        let when = When::InStep(step, dice.rng.pick(&[0, 100, 100, 600, 1500]));
        dice.add(when, act);
        if act != LOST_FOR_GOOD {
            if dice.rng.chance(40) {
                let (when, act) = (When::AfterSeconds(dice.rng.pick(&[1, 3, 8, 20])), dice.anything());
                dice.add(when, act);
            } else if COMMANDS.contains(&act) && dice.rng.chance(50) {
                // An operator who sees no effect repeats the command.
                let when = When::AfterSeconds(dice.rng.pick(&[1, 4, 7, 10, 13]));
                dice.add(when, act);
            }
            dice.add(When::Idle, "users delete a file");
        }
        dice.history
    }

    /// Each history with one line or option less.
    pub fn smaller(&self) -> impl Iterator<Item = Self> {
        fn without<T: Clone>(all: &[T], n: usize) -> Vec<T> {
            [&all[..n], &all[n + 1..]].concat()
        }
        let lines = (0..self.lines.len()).rev().map(|n| Self { lines: without(&self.lines, n), ..self.clone() });
        lines.chain((0..self.options.len()).map(|n| Self { options: without(&self.options, n), ..self.clone() }))
    }
}

/// Each step of each kind of run, with each act that is not simply refused while a run is open.
fn cases() -> Vec<(RunKind, Step, &'static str)> {
    use RunKind::{Failover, Restore, Return, ReturnByPromote, Stay, Switchover, SwitchoverByPromote, Takeover};
    let is_played =
        |command: &&str| ["failover", "declare", "abandon", "pause"].iter().any(|verb| command[11..].starts_with(verb));
    let faults =
        LASTING_FAULTS.into_iter().map(|(fault, _)| fault).chain(SHORT_FAULTS).chain([ACCIDENTS[0], LOST_FOR_GOOD]);
    let acts: Vec<_> = LIFE
        .into_iter()
        .chain(faults)
        .chain([JOB_HAS_RUN, JOB_STARTS])
        .chain(COMMANDS.into_iter().filter(is_played))
        .collect();
    let mut cases = Vec::new();
    for kind in [Takeover, Switchover, Return, Stay, Restore, Failover, SwitchoverByPromote, ReturnByPromote] {
        // The settings have no `route_check`, and a takeover is prepared before its approval.
        let rows = kind.plan().rows.iter().filter(|row| row.step != Step::RouteCheck && row.part != Part::Undo);
        for row in rows.filter(|row| kind != Takeover || row.part != Part::Prepare) {
            cases.extend(acts.iter().map(|act| (kind, row.step, *act)));
        }
    }
    cases
}

struct Dice {
    rng: Rng,
    history: History,
    /// Whether the service has probably moved to sh.
    is_away: bool,
    /// What ends the faults so far.
    lasting: Vec<&'static str>,
}

impl Dice {
    fn new(seed: u64) -> Self {
        let mut rng = Rng::new(seed, 0);
        let options = OPTIONS.iter().filter(|(_, odds)| rng.chance(*odds)).map(|one| one.0).collect();
        Self { rng, history: History { options, ..History::default() }, is_away: false, lasting: Vec::new() }
    }

    /// The shortest way to the start of such a run.
    fn start(&mut self, kind: RunKind) {
        let (soon, later) = (When::AfterSeconds(0), When::AfterSeconds(45));
        match kind {
            RunKind::Takeover | RunKind::Failover => {
                let fault = self.rng.pick(&["power off", "link off"]);
                self.add(soon, fault);
                self.add(When::Asked, COMMANDS[0]);
            }
            RunKind::Switchover | RunKind::SwitchoverByPromote => self.add(soon, "understudy switchover"),
            RunKind::Restore => self.add(later, "understudy restore OLDER-POINT --accept-loss 1h"),
            _ => {
                let first = match kind {
                    RunKind::ReturnByPromote => RunKind::SwitchoverByPromote,
                    _ => self.rng.pick(&[RunKind::Takeover, RunKind::Switchover]),
                };
                self.start(first);
                self.add(When::Idle, "users delete a file");
                self.end_faults(100);
                self.add(later, if kind == RunKind::Stay { "understudy stay" } else { "understudy return" });
            }
        }
    }

    fn add(&mut self, when: When, act: &'static str) {
        self.lasting.retain(|end| *end != act);
        self.lasting.extend(LASTING_FAULTS.iter().filter(|(fault, _)| *fault == act).map(|(_, end)| end));
        self.history.lines.push((when, act));
    }

    fn soon(&mut self) -> When {
        When::AfterSeconds(self.rng.pick(&[0, 1, 3, 8, 20, 45]))
    }

    fn command(&mut self, start: &str) -> &'static str {
        let fitting: Vec<_> = COMMANDS.into_iter().filter(|command| command[11..].starts_with(start)).collect();
        if self.rng.chance(70) { fitting[0] } else { self.rng.pick(&fitting) }
    }

    fn anything(&mut self) -> &'static str {
        match self.rng.below(10) {
            0..=2 => self.rng.pick(&LASTING_FAULTS).0,
            3..=5 => self.rng.pick(&SHORT_FAULTS),
            6 => self.command("abandon"),
            7 => self.rng.pick(&LIFE),
            _ => self.rng.pick(&COMMANDS),
        }
    }

    fn end_faults(&mut self, odds: u64) {
        for end in self.lasting.clone() {
            if self.rng.chance(odds) {
                let when = self.soon();
                self.add(when, end);
            }
        }
    }

    fn episode(&mut self) {
        self.end_faults(85);
        for _ in 0..self.rng.below(3) {
            let act = if self.rng.chance(70) { self.rng.pick(&LIFE) } else { self.anything() };
            let when = self.soon();
            self.add(when, act);
        }
        if self.rng.chance(15) {
            let (cause, start) = self.rng.pick(&CAUSES);
            let command = self.command(start);
            self.add(When::AfterSeconds(0), cause);
            self.add(When::AfterSeconds(45), command);
        }
        let (promotes, switches) = (self.history.has("promote"), self.history.has("switch"));
        let (start, kind) = match (self.is_away, self.rng.below(10)) {
            (true, 0) => ("stay", RunKind::Stay),
            (true, _) => ("return", if promotes { RunKind::ReturnByPromote } else { RunKind::Return }),
            (false, _) if switches => return self.outage(),
            (false, 0..=3) => return self.outage(),
            (false, 4..=5) => ("switchover", if promotes { RunKind::SwitchoverByPromote } else { RunKind::Switchover }),
            (false, _) if promotes => return self.outage(),
            (false, 6..=8) => ("restore", RunKind::Restore),
            (false, _) => (self.rng.pick(&["drill", "inspect"]), RunKind::Drill),
        };
        let command = self.command(start);
        self.add(When::AfterSeconds(20), command);
        self.run(kind);
    }

    fn accident(&mut self) {
        if self.history.has("switch") || !self.rng.chance(30) {
            return;
        }
        if self.history.has("promote") {
            self.history.options.push(HOURLY);
        }
        let act = if self.rng.chance(40) { ACCIDENTS[0] } else { self.rng.pick(&ACCIDENTS) };
        let (when, before) = (self.soon(), self.rng.below(self.history.lines.len() as u64));
        self.history.lines.insert(usize::try_from(before).unwrap_or_default(), (when, act));
    }

    fn outage(&mut self) {
        let (when, fault) = (self.soon(), self.rng.pick(&["power off", "link off"]));
        self.add(when, fault);
        if self.rng.chance(45) {
            let start = self.rng.pick(&["use-point", "use-point", "deny", "failover"]);
            let act = match self.rng.below(10) {
                0..=5 => self.command(start),
                6 => "publish the clone by hand",
                _ => self.anything(),
            };
            self.add(When::Asked, act);
        }
        self.add(When::Asked, COMMANDS[0]);
        self.run(if self.history.has("promote") { RunKind::Failover } else { RunKind::Takeover });
    }

    /// Interrupts a delicate step at once, or after one of its writes has hung. The operator may have given up by then.
    fn interrupt(&mut self, step: Step, mut when: When) {
        if self.rng.chance(45) {
            self.add(When::InStep(step, 0), "slow write");
            if self.rng.chance(25) {
                let abandon = self.command("abandon");
                self.add(When::AfterSeconds(8), abandon);
            }
            when = When::AfterSeconds(self.rng.pick(&[3, 8, 45, 120]));
        }
        let act = self.rng.pick(&INTERRUPTIONS);
        self.add(when, act);
    }

    /// Disturbs a run, and waits for its end.
    fn run(&mut self, kind: RunKind) {
        let rows = kind.plan().rows;
        // Only a step that is stuck can be retried or skipped.
        let is_stuck = rows.iter().any(|row| row.step == Step::Route(0)) && self.rng.chance(6);
        if is_stuck {
            self.add(When::AfterSeconds(0), "route refuses");
        }
        let weight = |n: usize| if DELICATE.contains(&rows[n].step) { 6 } else { 1 };
        let weighted: Vec<usize> = (0..rows.len()).flat_map(|n| vec![n; weight(n)]).collect();
        let mut at: Vec<usize> = (0..self.rng.pick(&[0, 0, 1, 1, 1, 2])).map(|_| self.rng.pick(&weighted)).collect();
        at.sort_unstable();
        for n in at {
            let when = When::InStep(rows[n].step, self.rng.pick(&[0, 0, 200, 600, 1500, 3000]));
            if weight(n) > 1 && self.rng.chance(50) {
                self.interrupt(rows[n].step, when);
                continue;
            }
            let act = self.anything();
            self.add(when, act);
            if self.rng.chance(25) {
                let (when, act) = (self.soon(), self.anything());
                self.add(when, act);
            }
        }
        if is_stuck {
            let start = self.rng.pick(&["retry", "skip"]);
            let command = self.command(start);
            self.add(When::InStep(Step::Route(0), 40_000), "route works");
            self.add(When::AfterSeconds(0), command);
        }
        self.is_away = kind.takes_over() || kind == RunKind::Stay;
        let act = if self.is_away && self.rng.chance(25) { "GitOps syncs" } else { "users delete a file" };
        self.add(When::Idle, act);
    }
}

impl fmt::Display for History {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{}", ["pair:"].iter().chain(&self.options).copied().collect::<Vec<_>>().join(" "))?;
        self.lines.iter().try_for_each(|(when, act)| match when {
            When::AfterSeconds(seconds) => writeln!(f, "after {seconds} s: {act}"),
            When::InStep(step, ms) => writeln!(f, "{ms} ms into {step}: {act}"),
            When::Asked => writeln!(f, "when asked: {act}"),
            When::Idle => writeln!(f, "when idle: {act}"),
            When::Protected => writeln!(f, "when protected: {act}"),
        })?;
        self.breaks.iter().try_for_each(|rule| writeln!(f, "breaks {rule}"))?;
        self.expectations.iter().try_for_each(|expectation| writeln!(f, "{expectation}"))
    }
}

impl FromStr for History {
    type Err = anyhow::Error;

    fn from_str(text: &str) -> anyhow::Result<Self> {
        let mut lines = text.lines().map(str::trim).filter(|line| !line.is_empty() && !line.starts_with('#'));
        let words =
            lines.next().and_then(|line| line.strip_prefix("pair:")).context("the first line is not `pair:`")?;
        let options: Vec<_> = OPTIONS
            .map(|one| one.0)
            .into_iter()
            .chain([HOURLY, OTHER_STORAGE])
            .chain(variation::OPTIONS.map(|one| one.0))
            .chain(variation::SURROUNDINGS.map(|one| one.0))
            .filter(|one| words.split(' ').any(|word| word == *one))
            .collect();
        ensure!(options.len() == words.split_whitespace().count(), "unknown option in{words}");
        let line = |line: &str| {
            let (when, act) = line.split_once(": ").with_context(|| format!("{line:?} is not `WHEN: WHAT`"))?;
            let when = match when.split(' ').collect::<Vec<_>>()[..] {
                ["after", seconds, "s"] => When::AfterSeconds(seconds.parse()?),
                [ms, "ms", "into", step] => When::InStep(step.parse().ok().context("unknown step")?, ms.parse()?),
                ["when", "asked"] => When::Asked,
                ["when", "idle"] => When::Idle,
                ["when", "protected"] => When::Protected,
                _ => bail!("{when:?} is no moment"),
            };
            Ok((when, all_acts().into_iter().find(|one| *one == act).with_context(|| format!("unknown act {act:?}"))?))
        };
        let (breaks, lines): (Vec<_>, Vec<_>) = lines.partition(|line| line.starts_with("breaks "));
        ensure!(breaks.len() <= 1, "only one line may begin with `breaks`: a history ends at its first broken rule");
        let (expectations, lines): (Vec<_>, Vec<_>) = lines.into_iter().partition(|line| line.starts_with("expect "));
        Ok(Self {
            options,
            breaks: breaks.first().map(|line| line["breaks ".len()..].to_owned()),
            lines: lines.into_iter().map(line).collect::<anyhow::Result<_>>()?,
            expectations: expectations.into_iter().map(str::parse).collect::<anyhow::Result<_>>()?,
        })
    }
}
