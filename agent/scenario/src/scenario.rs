//! A scenario that can be played: every name and every word is resolved.
//!
//! In: a [`Document`] of a [`File`]. Out: a [`Scenario`], or what is wrong with the file, with its line and the fix.

use std::path::Path;
use std::time::Duration;

use understudy_config::{Config, Document, Key, Problem};
use understudy_core::{ImageName, OperatorCommand, PairId, PairName, Policy, Site, Step};

use crate::expect::{self, Check};
use crate::file::{Entry, Expect, File, Mirror, Words};
use crate::rules;
use crate::values::{self, DaemonFault, ScriptedReading, ScriptedResult, WitnessAnswer};

/// How long everything is healthy before 0s, at least, if the file does not say.
const HEALTHY: Duration = Duration::from_secs(120);
/// Longer scenarios are refused.
const LONGEST: Duration = Duration::from_secs(7 * 24 * 3600);

/// Parses an operator's command like the command line does. A command that names no pair applies to all given pairs.
pub type ParseCommand = fn(&str, &[PairName]) -> Result<Vec<(PairName, OperatorCommand)>, String>;

/// A scenario that can be played.
#[derive(Debug, Clone)]
pub struct Scenario {
    /// The file's name without its extension.
    pub name: String,
    /// The file.
    pub file: String,
    /// The rules at the beginning.
    pub policy: Policy,
    /// How long everything is healthy before 0s.
    pub healthy_before: Duration,
    /// What happens and what is expected, in order.
    pub moments: Vec<Moment>,
    /// What must never hold.
    pub never: Vec<Expectation>,
    /// When it is over.
    pub until: Duration,
}

/// One moment.
#[derive(Debug, Clone)]
pub struct Moment {
    /// When.
    pub at: Duration,
    /// What happens.
    pub changes: Vec<Change>,
    /// The operator commands at this time.
    pub commands: Vec<CommandEntry>,
    /// What must hold after that.
    pub expect: Option<Expectation>,
}

/// A group of expectations in the file.
#[derive(Debug, Clone)]
pub struct Expectation {
    /// Their line.
    pub line: u64,
    /// The index of the pair.
    pub pair: usize,
    /// The expectations.
    pub checks: Vec<Check>,
}

/// An operator's command.
#[derive(Debug, Clone)]
pub struct CommandEntry {
    /// Its line.
    pub line: u64,
    /// For which pair.
    pub pair: PairId,
    /// By whom.
    pub by: String,
    /// The command.
    pub command: OperatorCommand,
    /// What the refusal must contain; none = the command must be accepted.
    pub refused: Option<String>,
}

/// Who holds the lease at the standby site.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Lease {
    /// This daemon, as soon as it asks.
    Ours,
    /// No holder, or the lease cannot be read.
    Lost,
    /// Another daemon.
    Of(String),
}

/// Something that changes.
#[derive(Debug, Clone)]
pub enum Change {
    /// What a probe sees.
    Probe {
        /// The pair.
        pair: usize,
        /// Its index in the policy.
        probe: usize,
        /// One for each reading; the list repeats.
        readings: Vec<ScriptedReading>,
    },
    /// What a self-check sees.
    SelfCheck {
        /// Its index in the policy.
        check: usize,
        /// One for each reading; the list repeats.
        readings: Vec<ScriptedReading>,
    },
    /// What a witness says.
    Witness {
        /// The pair.
        pair: usize,
        /// Its index in the policy.
        witness: usize,
        /// One for each answer; the list repeats.
        says: Vec<WitnessAnswer>,
    },
    /// What arrives at the standby site.
    Mirror {
        /// The pair.
        pair: usize,
        /// The image's index in the policy; none = every image.
        image: Option<usize>,
        /// How it changes.
        mirror: Mirror,
    },
    /// The result of comparing the clocks, in milliseconds; none = they cannot be compared.
    ClockError {
        /// The pair.
        pair: usize,
        /// The greatest difference.
        error_ms: Option<u64>,
    },
    /// The wall clock jumps by this many milliseconds.
    WallClock(i64),
    /// Something happens to the daemon.
    Daemon(DaemonFault),
    /// The configuration is reloaded.
    Reload(Box<Policy>),
    /// The lease changes hands.
    Lease {
        /// The pair.
        pair: usize,
        /// Who holds it.
        lease: Lease,
    },
    /// Whether the standby site is ready.
    Missing {
        /// The pair.
        pair: usize,
        /// What it lacks.
        missing: Vec<String>,
    },
    /// The results of a step.
    Step {
        /// The pair.
        pair: usize,
        /// The step.
        step: Step,
        /// One for each attempt; the last one repeats.
        results: Vec<ScriptedResult>,
    },
}

impl Scenario {
    /// Builds a scenario from the contents of `path`.
    ///
    /// # Errors
    /// What is wrong, with its line and the fix.
    pub fn of(path: &Path, read: &Document<File>, parse_command: ParseCommand) -> Result<Self, Problem> {
        let wrong = |key: &str, message: &str| Err(read.problem(&Key::root().key(key), message));
        let base = policy_of(path, read)?;
        let policy = changed(read, &Key::root().key("policy"), base, &read.content.policy)?;
        if policy.pairs.is_empty() {
            return wrong("pairs", "no pair: name at least one");
        }
        let mut reader = Reader { read, parse_command, policy: policy.clone(), moments: vec![] };
        for (n, entry) in read.content.timeline.iter().enumerate() {
            reader.entry(&Key::root().key("timeline").item(n), entry)?;
        }
        let never_at = Key::root().key("never");
        let never = read.content.never.iter().enumerate();
        let never = never.map(|(n, expect)| reader.wanted(&never_at.item(n), 0, expect)).collect::<Result<_, _>>()?;
        let last = reader.moments.last().map_or(Duration::ZERO, |moment| moment.at);
        let until = read.content.until.map_or(last, |span| span.0);
        if until < last {
            return wrong("until", "the scenario ends before its last entry: write a later time");
        }
        if until > LONGEST {
            return wrong("until", "a scenario can have at most 7 days: write a shorter time");
        }
        Ok(Self {
            name: path.file_stem().map(|name| name.to_string_lossy().into_owned()).unwrap_or_default(),
            file: path.display().to_string(),
            healthy_before: healthy_before(&policy, read.content.healthy_before.map(|span| span.0)),
            policy,
            moments: reader.moments,
            never,
            until,
        })
    }
}

fn policy_of(path: &Path, read: &Document<File>) -> Result<Policy, Problem> {
    let (config_at, pairs_at) = (Key::root().key("config"), Key::root().key("pairs"));
    let Some(config) = &read.content.config else {
        let one = vec!["nexus".to_owned()];
        return Ok(rules::sample(read.content.pairs.as_ref().unwrap_or(&one)));
    };
    if read.content.pairs.is_some() {
        return Err(read.problem(&pairs_at, "`config` has pairs of its own: remove one of the two keys"));
    }
    let place = path.parent().unwrap_or(Path::new(".")).join(config);
    match Config::load(&place) {
        Ok(loaded) => Ok(loaded.policy()),
        Err(error) => {
            let error = anyhow::Error::from(error);
            Err(read.problem(&config_at, format!("failed to load this configuration: {error:#}")))
        }
    }
}

fn changed(read: &Document<File>, at: &Key, policy: Policy, by: &super::file::Rules) -> Result<Policy, Problem> {
    rules::changed(policy, by).map_err(|(key, message)| read.problem(&at.key(key), message))
}

/// Long enough for every probe to be Up and every snapshot to be known.
fn healthy_before(policy: &Policy, written: Option<Duration>) -> Duration {
    let slowest = policy.pairs.iter().flat_map(|pair| pair.probes.iter().map(|probe| probe.period)).max();
    written.unwrap_or_else(|| HEALTHY.max(6 * slowest.unwrap_or_default()))
}

struct Reader<'a> {
    read: &'a Document<File>,
    parse_command: ParseCommand,
    /// The policy in force at the entry that is being read.
    policy: Policy,
    moments: Vec<Moment>,
}

impl Reader<'_> {
    fn entry(&mut self, at: &Key, entry: &Entry) -> Result<(), Problem> {
        let time = entry.at.0;
        if self.moments.last().is_some_and(|before| time < before.at) {
            return Err(self
                .read
                .problem(&at.key("at"), "this time is before that of the entry above: put the entries in order"));
        }
        let mut changes = Vec::new();
        if let Some(by) = &entry.reload {
            self.policy = changed(self.read, &at.key("reload"), self.policy.clone(), by)?;
            self.policy.config_digest = format!("scenario, reloaded at {}", entry.at);
            changes.push(Change::Reload(Box::new(self.policy.clone())));
        }
        // Changes apply to all of these pairs, expectations to the first.
        let pairs = match &entry.pair {
            None => (0..self.policy.pairs.len()).collect(),
            Some(name) => vec![self.pair_named(&at.key("pair"), name)?],
        };
        for (name, words) in &entry.see {
            self.see(&at.key("see").key(name), &pairs, name, words, &mut changes)?;
        }
        for pair in &pairs {
            self.change_pair(at, *pair, entry, &mut changes)?;
        }
        let problem = |key: &str, message: String| self.read.problem(&at.key(key), message);
        if let Some(jump) = &entry.wall_clock {
            changes.push(Change::WallClock(values::jump(jump).map_err(|m| problem("wall_clock", m))?));
        }
        if let Some(fault) = &entry.daemon {
            changes.push(Change::Daemon(values::parse_daemon_fault(fault).map_err(|m| problem("daemon", m))?));
        }
        let commands = self.commands(at, entry)?;
        let expect =
            entry.expect.as_ref().map(|expect| self.wanted(&at.key("expect"), pairs[0], expect)).transpose()?;
        if changes.is_empty() && commands.is_empty() && expect.is_none() {
            return Err(problem("at", "this entry is empty: write a change, an `order` or an expectation".into()));
        }
        self.moments.push(Moment { at: time, changes, commands, expect });
        Ok(())
    }

    fn pair_named(&self, at: &Key, name: &str) -> Result<usize, Problem> {
        self.place_of(at, "pair", name, self.policy.pairs.iter().map(|pair| pair.name.as_str()).collect())
    }

    /// The index of `name` among the `known` names of a kind.
    fn place_of(&self, at: &Key, kind: &str, name: &str, known: Vec<&str>) -> Result<usize, Problem> {
        let none = || self.read.problem(at, format!("no {kind} is called {name:?}: write one of {}", known.join(", ")));
        known.iter().position(|known| *known == name).ok_or_else(none)
    }

    fn see(
        &self,
        at: &Key,
        pairs: &[usize],
        name: &str,
        words: &Words,
        changes: &mut Vec<Change>,
    ) -> Result<(), Problem> {
        let before = changes.len();
        let problem = |message: String| self.read.problem(at, message);
        let readings = || values::each(&words.0, values::parse_reading).map_err(problem);
        for (check, rule) in self.policy.self_checks.iter().enumerate() {
            if name == "self" || rule.name == name {
                changes.push(Change::SelfCheck { check, readings: readings()? });
            }
        }
        for &pair in pairs {
            let rules = &self.policy.pairs[pair];
            for (probe, rule) in rules.probes.iter().enumerate() {
                let (letter, site) = match rule.site {
                    Site::Remote => ("a", &rules.sites.remote),
                    Site::Local => ("b", &rules.sites.local),
                };
                if rule.name == name || (rule.votes && (letter == name || site.as_deref() == Some(name))) {
                    let readings = readings()?;
                    if !rule.votes
                        && !readings
                            .iter()
                            .all(|scripted| matches!(scripted, ScriptedReading::Up(_) | ScriptedReading::Silent))
                    {
                        let fix = "write up or silent here, and what arrives under `mirror`";
                        return Err(problem(format!("{name} is a mirror probe, which never says Down: {fix}")));
                    }
                    changes.push(Change::Probe { pair, probe, readings });
                }
            }
            for (witness, rule) in rules.witnesses.iter().enumerate() {
                if name == "witnesses" || rule.name == name {
                    let says = values::each(&words.0, values::parse_witness_answer).map_err(problem)?;
                    changes.push(Change::Witness { pair, witness, says });
                }
            }
        }
        if changes.len() > before { Ok(()) } else { Err(problem(self.unknown(pairs, name))) }
    }

    fn unknown(&self, pairs: &[usize], name: &str) -> String {
        let mut known: Vec<&str> = self.policy.self_checks.iter().map(|check| check.name.as_str()).collect();
        for pair in pairs.iter().take(1) {
            let rules = &self.policy.pairs[*pair];
            known.extend(rules.probes.iter().map(|probe| probe.name.as_str()));
            known.extend(rules.witnesses.iter().map(|witness| witness.name.as_str()));
            known.extend([&rules.sites.remote, &rules.sites.local].into_iter().flatten().map(String::as_str));
        }
        known.extend(["a", "b", "self", "witnesses"]);
        format!("no probe, self-check, witness or site is called {name:?}: write one of {}", known.join(", "))
    }

    fn change_pair(&self, at: &Key, pair: usize, entry: &Entry, changes: &mut Vec<Change>) -> Result<(), Problem> {
        let rules = &self.policy.pairs[pair];
        if let Some(mirror) = &entry.mirror {
            let (at, known) = (at.key("mirror").key("image"), || rules.images.iter().map(ImageName::as_str).collect());
            let image = mirror.image.as_ref().map(|name| self.place_of(&at, "image", name, known())).transpose()?;
            changes.push(Change::Mirror { pair, image, mirror: mirror.clone() });
        }
        if let Some(text) = &entry.clock_error {
            let error_ms = match text.as_str() {
                "never" => None,
                span => {
                    let problem = |message| self.read.problem(&at.key("clock_error"), message);
                    Some(understudy_core::millis(values::span(span).map_err(problem)?))
                }
            };
            changes.push(Change::ClockError { pair, error_ms });
        }
        if let Some(holder) = &entry.lease {
            let lease = match holder.as_str() {
                "ours" => Lease::Ours,
                "lost" => Lease::Lost,
                other => Lease::Of(other.to_owned()),
            };
            changes.push(Change::Lease { pair, lease });
        }
        if let Some(missing) = &entry.missing {
            changes.push(Change::Missing { pair, missing: missing.clone() });
        }
        for (name, words) in &entry.steps {
            changes.push(self.step(&at.key("steps").key(name), pair, name, words)?);
        }
        Ok(())
    }

    fn step(&self, at: &Key, pair: usize, name: &str, words: &Words) -> Result<Change, Problem> {
        let problem = |message: String| self.read.problem(at, message);
        let step: Step =
            name.parse().map_err(|_| problem(format!("no step is called {name:?}: {}", self.steps(pair))))?;
        if step.is_recheck() {
            return Err(problem(format!("{name} depends on what the probes see: write that under `see`")));
        }
        let results = values::each(&words.0, values::parse_step_result).map_err(problem)?;
        for result in &results {
            let of_a_fence = matches!(result, ScriptedResult::Fence { .. });
            if of_a_fence != (step == Step::Fence) && (of_a_fence || matches!(result, ScriptedResult::Done(_))) {
                let message = "write `confirmed` or `not confirmed` for the fence, and `done` for other steps";
                return Err(problem(message.into()));
            }
        }
        Ok(Change::Step { pair, step, results })
    }

    fn steps(&self, pair: usize) -> String {
        let steps = understudy_core::possible_steps(&self.policy.pairs[pair].plan);
        let names: Vec<String> = steps.iter().filter(|step| !step.is_recheck()).map(ToString::to_string).collect();
        format!("write one of {}", names.join(", "))
    }

    fn commands(&self, at: &Key, entry: &Entry) -> Result<Vec<CommandEntry>, Problem> {
        let Some(text) = &entry.order else {
            return match (&entry.by, &entry.refused) {
                (None, None) => Ok(vec![]),
                _ => Err(self.read.problem(at, "`by` and `refused` need an `order`: add one, or remove them")),
            };
        };
        let at = at.key("order");
        let all: Vec<_> = self.policy.pairs.iter().map(|pair| pair.name.clone()).collect();
        let commands = (self.parse_command)(text, &all).map_err(|message| self.read.problem(&at, message))?;
        let line = self.read.place(&at).line;
        let by = entry.by.clone().unwrap_or_else(|| "somebody".into());
        let entries = commands.into_iter().map(|(pair, command)| {
            let number = self.pair_named(&at, pair.as_str())?;
            let pair = PairId(u32::try_from(number).unwrap_or(u32::MAX));
            Ok(CommandEntry { line, pair, by: by.clone(), command, refused: entry.refused.clone() })
        });
        entries.collect()
    }

    fn wanted(&self, at: &Key, pair: usize, expect: &Expect) -> Result<Expectation, Problem> {
        let checks = expect::checks(expect, &self.policy.pairs[pair])
            .map_err(|(key, message)| self.read.problem(&at.key(key), message))?;
        if checks.is_empty() {
            return Err(self.read.problem(at, "no expectation here: write at least one, or remove the key"));
        }
        Ok(Expectation { line: self.read.place(at).line, pair, checks })
    }
}
