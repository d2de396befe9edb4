//! The records that a healthy pair writes each minute. They are nearly all of an old journal, and few readers need them.
//!
//! A reader names its [`Routine`], and gets the other packed segments without those records. That saves hashing and parsing them.

use std::ops::Range;
use std::sync::LazyLock;

use memchr::memmem::Finder;

use super::line::Entry;

const KINDS: [&str; 5] = ["point_begun", "point_arrived", "source_time", "compared", "clock_error"];

/// Where a reader needs the routine records. It may get more of them.
#[derive(Debug, Clone)]
pub enum Routine {
    Everywhere,
    Nowhere,
    /// Among the records with these numbers.
    AtNumbers(Range<u64>),
    /// Between these times of the wall clock.
    AtTimes(Range<i64>),
}

impl Routine {
    /// Whether they are needed from `first` until before `next`. The clock may have been set back between the two.
    pub(super) fn is_needed(&self, first: &Entry, next: &Entry) -> bool {
        let (one, other) = (first.at.wall_ms, next.at.wall_ms);
        match self {
            Self::Everywhere => true,
            Self::Nowhere => false,
            Self::AtNumbers(numbers) => numbers.start < next.seq && first.seq < numbers.end,
            Self::AtTimes(times) => times.start <= one.max(other) && one.min(other) < times.end,
        }
    }
}

/// Whether `line` holds a routine record, or a replica's copy of one. In a text these quotes would be escaped.
pub(super) fn is_routine(line: &str) -> bool {
    const KEY: &str = r#"{"record":""#;
    static FINDER: LazyLock<Finder<'_>> = LazyLock::new(|| Finder::new(KEY));
    let mut kinds = FINDER.find_iter(line.as_bytes()).filter_map(|at| line.get(at + KEY.len()..)?.split('"').next());
    kinds.find(|kind| *kind != "copied").is_some_and(|kind| KINDS.contains(&kind))
}
