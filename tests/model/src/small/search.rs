//! The search itself: breadth first, so that the first case found is the shortest.

use std::collections::{BTreeMap, HashMap};
use std::fmt::Write as _;

use understudy_checker::{Counts, Invariant, Violation};

use super::moves::Move;
use super::scope::Scope;
use super::world::World;

/// What a search has found.
#[derive(Debug)]
pub struct Found {
    /// What was searched.
    pub scope: Scope,
    /// Distinct states.
    pub states: usize,
    /// Moves that were made, those that lead to a known state included.
    pub transitions: u64,
    /// The depth that was searched in full.
    pub depth: u32,
    /// Whether there was nothing left to make a move from.
    pub exhausted: bool,
    /// Whether the search ended because of its limit.
    pub cut: bool,
    /// How often each invariant was checked.
    pub judged: Counts,
    /// How often each move was made, by its name.
    pub moves: BTreeMap<String, u64>,
    /// The shortest case that breaks an invariant.
    pub broken: Option<(Violation, Vec<Move>)>,
}

/// Visits every state of `scope` within its depth, or until `limit` states are known.
#[must_use]
pub fn search(scope: &Scope, limit: usize) -> Found {
    let first = World::new(scope);
    let mut known: HashMap<u128, Option<(u128, Move)>> = HashMap::from([(first.digest(), None)]);
    let mut found = Found {
        scope: scope.clone(),
        states: 1,
        transitions: 0,
        depth: 0,
        exhausted: false,
        cut: false,
        judged: Invariant::ALL.into_iter().map(|invariant| (invariant, 0)).collect(),
        moves: BTreeMap::new(),
        broken: first.violation.clone().map(|violation| (violation, vec![])),
    };
    let mut edge = vec![(first.digest(), first)];
    while found.broken.is_none() && found.depth < scope.depth {
        let mut next = Vec::new();
        for (digest, world) in edge {
            if known.len() >= limit {
                found.cut = true;
                found.states = known.len();
                return found;
            }
            for (one, after) in successors(&world, scope) {
                found.transitions += 1;
                *found.moves.entry(name_of(one)).or_default() += 1;
                for (invariant, count) in after.judged() {
                    *found.judged.entry(invariant).or_default() += count;
                }
                if let Some(violation) = after.violation.clone() {
                    found.broken = Some((violation, path_to(&known, digest, one)));
                    found.states = known.len();
                    return found;
                }
                let reached = after.digest();
                known.entry(reached).or_insert_with(|| {
                    next.push((reached, after.forgetting()));
                    Some((digest, one))
                });
            }
        }
        edge = next;
        found.depth += 1;
        if edge.is_empty() {
            found.exhausted = true;
            break;
        }
    }
    found.states = known.len();
    found
}

/// Every move from `world`, and each of them with the daemon dying at each of its records.
fn successors(world: &World, scope: &Scope) -> Vec<(Move, World)> {
    let mut all = Vec::new();
    for one in world.moves(scope) {
        let after = world.after(scope, one);
        let records = u8::try_from(after.records.len()).unwrap_or(u8::MAX);
        all.push((one, after.clone()));
        // The crash counts as one more fault.
        if !after.may_die(scope) {
            continue;
        }
        for written in 0..records {
            let dying = Move { crashes_after: Some(written), ..one };
            all.push((dying, world.after(scope, dying)));
        }
    }
    all
}

fn path_to(known: &HashMap<u128, Option<(u128, Move)>>, mut digest: u128, last: Move) -> Vec<Move> {
    let mut moves = vec![last];
    while let Some(Some((before, one))) = known.get(&digest) {
        moves.push(*one);
        digest = *before;
    }
    moves.reverse();
    moves
}

/// The name of a move, without what it happens to.
fn name_of(one: Move) -> String {
    let name = format!("{:?}", one.act).to_lowercase();
    let name = name.split(['(', ' ']).next().unwrap_or_default().to_owned();
    match (one.act, one.crashes_after) {
        (_, Some(_)) => "killed between two records".into(),
        (super::moves::Act::Second(condition), None) => format!("{condition:?}").to_lowercase(),
        (_, None) => name,
    }
}

/// A case as text: each move with the records that it journaled.
#[must_use]
pub fn describe(scope: &Scope, moves: &[Move]) -> String {
    let mut world = World::new(scope);
    let mut text = String::new();
    for one in moves {
        world = world.after(scope, *one);
        let _ = writeln!(text, "{one:?}");
        for (at, record) in &world.records {
            let _ = writeln!(text, "    {} ms {record:?}", at.boot_ms - super::digest::START.boot_ms);
        }
    }
    text
}

impl Found {
    /// How it ended, in words.
    #[must_use]
    pub fn end(&self) -> String {
        match &self.broken {
            Some((violation, _)) => format!("BROKEN: {violation}"),
            None if self.cut => format!("CUT OFF after depth {}", self.depth),
            None if self.exhausted => "nothing left to try".into(),
            None => "every state within the depth".into(),
        }
    }

    /// Whether every state within the scope was visited without a violation.
    #[must_use]
    pub fn is_exhaustive(&self) -> bool {
        self.broken.is_none() && !self.cut
    }
}

/// The invariants that none of them has checked.
#[must_use]
pub fn unjudged(found: &[Found]) -> Vec<Invariant> {
    Invariant::ALL.into_iter().filter(|invariant| times(found, *invariant) == 0).collect()
}

fn times(found: &[Found], invariant: Invariant) -> u64 {
    found.iter().filter_map(|one| one.judged.get(&invariant)).sum()
}

/// The head of the table of searches.
pub const HEAD: &str = "| scope | things that go wrong | depth | seconds of waiting | states | transitions | |";

/// What was found, as a table: the first one is that of `docs/internals/verification.md`.
#[must_use]
pub fn table(found: &[Found]) -> String {
    let mut text = format!("{HEAD}\n|---|---|---|---|---|---|---|\n");
    for one in found {
        let Scope { faults, depth, patience, .. } = one.scope;
        let (words, states, transitions) =
            (one.scope.words(), by_thousands(one.states as u64), by_thousands(one.transitions));
        let _ =
            writeln!(text, "| {words} | {faults} | {depth} | {patience} | {states} | {transitions} | {} |", one.end());
    }
    text.push_str("\n| invariant | judged |\n|---|---|\n");
    for invariant in Invariant::ALL {
        let judged = match times(found, invariant) {
            0 => "never".to_owned(),
            n => by_thousands(n),
        };
        let _ = writeln!(text, "| {invariant} | {judged} |");
    }
    text
}

/// `1234567` as `1,234,567`.
fn by_thousands(n: u64) -> String {
    if n < 1000 { n.to_string() } else { format!("{},{:03}", by_thousands(n / 1000), n % 1000) }
}
