//! How often each source checked each invariant, and which mutants were caught.
//!
//! In: the [`Account`] that each [`Source`] stores in the cache ([`keep`]), the mutants' patches, and the verdicts of
//! `tests/run mutants`. Out: [`Proof`], the table of invariants and sources, and its gaps: a source that was not run or
//! ran on another core, an invariant that it never checked, a mutant that was not caught. Start reading at
//! [`Proof::collect`].

use std::collections::BTreeMap;
use std::fmt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{SystemTime, UNIX_EPOCH};

use anyhow::Context as _;
use serde::{Deserialize, Serialize};
use understudy_checker::Invariant;

use crate::small::Scope;

mod mutants;

pub use mutants::Mutant;

/// A kind of test that checks invariants.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Source {
    /// Cases in the simulated world.
    Simulation,
    /// Every small world.
    SmallWorlds,
    /// The daemon killed at each record and each effect.
    CrashTest,
    /// Journals of failovers on real parts.
    RealJournals,
}

impl Source {
    /// Every source, in the order of the columns.
    pub const ALL: [Source; 4] = [Source::Simulation, Source::SmallWorlds, Source::CrashTest, Source::RealJournals];

    fn title(self) -> &'static str {
        match self {
            Source::Simulation => "simulation",
            Source::SmallWorlds => "small worlds",
            Source::CrashTest => "crash test",
            Source::RealJournals => "real journals",
        }
    }

    fn folder(self) -> &'static str {
        match self {
            Source::Simulation => "simulation",
            Source::SmallWorlds => "small-worlds",
            Source::CrashTest => "crash-test",
            Source::RealJournals => "real-journals",
        }
    }

    /// Whether it must check every invariant. The others cover only one kind of failover.
    fn judges_all(self) -> bool {
        matches!(self, Source::Simulation | Source::SmallWorlds)
    }

    /// The required accounts. If none is named, any account is enough.
    #[must_use]
    pub fn demands(self) -> Vec<String> {
        match self {
            Source::Simulation => vec![LONG_RUN.into()],
            Source::SmallWorlds => Scope::searched().iter().map(Scope::account).collect(),
            Source::CrashTest => vec!["killed-everywhere".into()],
            Source::RealJournals => vec![],
        }
    }

    /// The command that produces the account `name`.
    fn command(self, name: &str) -> String {
        match self {
            Source::Simulation if name == LONG_RUN => {
                let long = format!("--stories {LONG_RUN_STORIES} --account {LONG_RUN}");
                format!("cargo run --release --bin simulate -- {long}")
            }
            Source::Simulation => "tests/run simulate".into(),
            Source::SmallWorlds => "tests/run worlds".into(),
            Source::CrashTest => "cargo run --release --bin rehearse -- killed-everywhere".into(),
            Source::RealJournals => "tests/run failovers".into(),
        }
    }
}

/// The name of the account of the long simulation run.
pub const LONG_RUN: &str = "ten-million";

/// The number of cases in the long run.
pub const LONG_RUN_STORIES: u64 = 10_000_000;

/// How often each invariant was checked, by its name.
pub type Judged = BTreeMap<String, u64>;

/// What a program was built from. It is read at the start, because the tree may change during the run.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Built {
    /// The commit, as far as git can tell.
    pub commit: String,
    /// The core and the checker.
    #[serde(default)]
    pub about: String,
}

impl Built {
    /// From the tree as it is now.
    #[must_use]
    pub fn now() -> Self {
        Self { commit: commit(), about: digest(None) }
    }
}

/// What one run of a source has checked.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Account {
    /// What was run, in words.
    pub what: String,
    /// What it was built from.
    #[serde(flatten)]
    pub built: Built,
    /// When it was over, in seconds since the Unix epoch.
    pub at: u64,
    /// The counts.
    pub judged: Judged,
    /// What was violated, if anything was.
    pub broken: Option<String>,
}

impl Account {
    /// The account of a run that is over now.
    #[must_use]
    pub fn now(built: Built, what: String, judged: Judged, broken: Option<String>) -> Self {
        Self { what, built, at: seconds(), judged, broken }
    }
}

/// Where accounts are kept: in the cache that `tests/run` uses.
#[must_use]
pub fn place() -> PathBuf {
    let home = || PathBuf::from(std::env::var_os("HOME").unwrap_or_default()).join(".cache");
    std::env::var_os("XDG_CACHE_HOME").map_or_else(home, PathBuf::from).join("understudy").join("proof")
}

/// Keeps `account` in `place`; a later one of the same source and name replaces it.
///
/// # Errors
/// If it cannot be written.
pub fn keep(place: &Path, source: Source, name: &str, account: &Account) -> anyhow::Result<()> {
    let folder = place.join(source.folder());
    let (file, unnamed) = (folder.join(format!("{name}.json")), folder.join(format!("{name}.new")));
    std::fs::create_dir_all(&folder)
        .and_then(|()| std::fs::write(&unnamed, serde_json::to_vec_pretty(account)?))
        .and_then(|()| std::fs::rename(&unnamed, &file))
        .with_context(|| format!("failed to keep the account {}", file.display()))
}

/// Removes every account of `source` in `place`, before a run that recreates them.
///
/// # Errors
/// If they cannot be removed.
pub fn forget(place: &Path, source: Source) -> anyhow::Result<()> {
    let folder = place.join(source.folder());
    match std::fs::remove_dir_all(&folder) {
        Err(error) if error.kind() != std::io::ErrorKind::NotFound => {
            Err(error).with_context(|| format!("failed to forget the accounts in {}", folder.display()))
        }
        _ => Ok(()),
    }
}

/// The counts in the answer of `understudy journal verify --json`.
///
/// # Errors
/// If there are none in it.
pub fn judged_in(answer: &str) -> anyhow::Result<Judged> {
    #[derive(Deserialize)]
    struct Verified {
        judged: Judged,
    }
    // The command's standard error may follow.
    let verified = serde_json::Deserializer::from_str(answer).into_iter::<Verified>().next();
    let verified = verified.context("`journal verify --json` answers nothing")?;
    Ok(verified.context("`journal verify --json` answers without counts")?.judged)
}

/// Adds counts to others.
pub fn add(to: &mut Judged, more: &Judged) {
    more.iter().for_each(|(name, n)| *to.entry(name.clone()).or_default() += n);
}

/// The counts of a simulation's checks ("checker S1", "world S1: writes within the lease") by the invariant they are about.
#[must_use]
pub fn by_invariant(checks: &Judged) -> Judged {
    let mut judged = Judged::new();
    for (check, n) in checks {
        let about = check.split([' ', ':']).find(|word| Invariant::ALL.iter().any(|known| known.to_string() == *word));
        about.into_iter().for_each(|name| *judged.entry(name.to_owned()).or_default() += n);
    }
    judged
}

/// Everything that was kept.
#[derive(Debug)]
pub struct Proof {
    accounts: BTreeMap<Source, BTreeMap<String, Account>>,
    mutants: Vec<Mutant>,
}

impl Proof {
    /// Joins the accounts in `place`, the patches in `patches` and the verdicts in the file `verdicts`.
    ///
    /// # Errors
    /// If one of them cannot be read; what was never written is not an error.
    pub fn collect(place: &Path, patches: &Path, verdicts: &Path) -> anyhow::Result<Self> {
        let accounts =
            Source::ALL.into_iter().map(|source| anyhow::Ok((source, accounts_in(&place.join(source.folder()))?)));
        Ok(Self { accounts: accounts.collect::<anyhow::Result<_>>()?, mutants: mutants::collect(patches, verdicts)? })
    }

    /// What is missing for the proof to be complete.
    #[must_use]
    pub fn lacks(&self) -> Vec<String> {
        let (mut lacks, now) = (Vec::new(), digest(None));
        for (source, accounts) in &self.accounts {
            let title = source.title();
            let demanded = source.demands();
            if accounts.is_empty() && demanded.is_empty() {
                lacks.push(format!("{title} was not run: `{}`", source.command("")));
            }
            let missing = demanded.iter().filter(|name| !accounts.contains_key(*name));
            lacks.extend(missing.map(|name| format!("{title} {name} was not run: `{}`", source.command(name))));
            let broken = accounts.iter().filter_map(|(name, account)| Some((name, account.broken.as_ref()?)));
            lacks.extend(broken.map(|(name, what)| format!("{title} {name}: {what}")));
            let of_old = accounts.iter().filter(|(_, account)| account.built.about != now);
            lacks.extend(
                of_old.map(|(name, _)| format!("{title} {name} judged another core: `{}`", source.command(name))),
            );
        }
        for (source, _) in self.accounts.iter().filter(|(source, accounts)| source.judges_all() && !accounts.is_empty())
        {
            let never = Invariant::ALL.into_iter().filter(|one| self.count(*source, *one) == 0);
            lacks.extend(never.map(|one| format!("{one} was never judged in {}: {}", source.title(), one.promise())));
        }
        let bare = Invariant::ALL.into_iter().filter(|one| !self.mutants.iter().any(|mutant| mutant.is_about(*one)));
        lacks.extend(bare.map(|one| format!("{one} has no mutant")));
        lacks.extend(self.mutants.iter().filter_map(Mutant::lacks));
        lacks
    }

    fn count(&self, source: Source, invariant: Invariant) -> u64 {
        let accounts = self.accounts.get(&source).into_iter().flat_map(BTreeMap::values);
        accounts.filter_map(|account| account.judged.get(&invariant.to_string())).sum()
    }

    fn row(&self, invariant: Invariant) -> String {
        let counts = Source::ALL.map(|source| match self.count(source, invariant) {
            0 => "never".to_owned(),
            n => n.to_string(),
        });
        let mutants = self.mutants.iter().filter(|mutant| mutant.is_about(invariant));
        let caught = mutants.clone().filter(|mutant| mutant.is_caught()).count();
        format!("| {invariant} | {} | {caught} of {} |", counts.join(" | "), mutants.count())
    }
}

/// Tables in Markdown.
impl fmt::Display for Proof {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let titles = Source::ALL.map(Source::title).join(" | ");
        writeln!(f, "| judged how often | {titles} | mutants caught |\n|---|---|---|---|---|---|")?;
        Invariant::ALL.into_iter().try_for_each(|invariant| writeln!(f, "{}", self.row(invariant)))?;
        writeln!(f, "\n| source | what was run | commit | hours ago |\n|---|---|---|---|")?;
        for (source, accounts) in &self.accounts {
            for (name, account) in accounts {
                let hours = seconds().saturating_sub(account.at) / 3600;
                let (title, what, commit) = (source.title(), &account.what, &account.built.commit);
                writeln!(f, "| {title}, {name} | {what} | {commit} | {hours} |")?;
            }
        }
        writeln!(
            f,
            "\n| mutant | guards | verdict | test | seed | violated in simulation |\n|---|---|---|---|---|---|"
        )?;
        self.mutants.iter().try_for_each(|mutant| writeln!(f, "{mutant}"))
    }
}

fn accounts_in(folder: &Path) -> anyhow::Result<BTreeMap<String, Account>> {
    let mut accounts = BTreeMap::new();
    let entries = match std::fs::read_dir(folder) {
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => return Ok(accounts),
        entries => entries.with_context(|| format!("failed to list {}", folder.display()))?,
    };
    for entry in entries {
        let path = entry?.path();
        if path.extension().is_none_or(|ending| ending != "json") {
            continue;
        }
        let read = || anyhow::Ok(serde_json::from_slice::<Account>(&std::fs::read(&path)?)?);
        let account = read().with_context(|| format!("failed to read the account {}", path.display()))?;
        let name = path.file_stem().unwrap_or_default().to_string_lossy().into_owned();
        accounts.insert(name, account);
    }
    Ok(accounts)
}

fn seconds() -> u64 {
    SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |since| since.as_secs())
}

/// A digest of the mutant `patch` and the code that it changes, or, without a patch, of the core and the checker.
fn digest(patch: Option<&Path>) -> String {
    // This module is also built in the package tests/mutants/simulate, which is deeper in the tree.
    let above = Path::new(env!("CARGO_MANIFEST_DIR")).ancestors().map(|folder| folder.join("tests/mutants/digest.sh"));
    let said = Command::new("sh").args(above.filter(|script| script.is_file()).take(1)).args(patch).output();
    said.map(|said| String::from_utf8_lossy(&said.stdout).trim().to_owned()).unwrap_or_default()
}

fn commit() -> String {
    let asked = Command::new("git")
        .args(["describe", "--always", "--dirty", "--exclude=*"])
        .current_dir(env!("CARGO_MANIFEST_DIR"))
        .output();
    match asked {
        Ok(said) if said.status.success() => String::from_utf8_lossy(&said.stdout).trim().to_owned(),
        _ => "unknown".into(),
    }
}
