//! The properties that every parser of external input must have, for any input.
//!
//! In: one input and its world, which is the kind of source (`ceph`, `journal`, …). A violated property panics. The
//! fuzz targets (`tests/fuzz`) and the smoke test on stable (`tests/quick/parsers.rs`) call the same function. The
//! properties: no panic, a result in bounded time and of bounded length, the same result twice, and no value that the
//! input does not contain. `strict` defines the last one for each parser. Start reading at [`check_parsers`].

pub mod mutate;
mod strict;

use std::time::{Duration, Instant};

pub use understudy_config::fuzzing::Boundary;

/// Longer inputs are skipped: every parser has its own known limit.
pub const LONGEST: usize = 64 * 1024;

/// For an input of [`LONGEST`] bytes, in a build without optimisations on a busy machine.
const TIMEOUT: Duration = Duration::from_secs(5);

/// The longest error message, in characters. It goes into logs, alerts and the journal.
const MAX_REFUSAL: usize = 4000;

/// Every parser of the product.
pub fn all() -> impl Iterator<Item = &'static Boundary> {
    let [config, clients] = [understudy_config::fuzzing::ALL, understudy_clients::fuzzing::ALL];
    let probes = understudy_probes::fuzzing::ALL;
    let [actions, agent] = [understudy_actions::fuzzing::ALL, understudy_agent::boundary::ALL];
    [config, clients, probes, actions, agent].into_iter().flatten()
}

/// The worlds, each once, in order.
#[must_use]
pub fn worlds() -> Vec<&'static str> {
    let mut worlds: Vec<&str> = all().map(|boundary| boundary.world).collect();
    worlds.sort_unstable();
    worlds.dedup();
    worlds
}

/// How often an input was accepted and refused.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Counts {
    /// Accepted inputs.
    pub taken: u64,
    /// Refused inputs.
    pub refused: u64,
}

/// Feeds `bytes` to every parser of `world`.
///
/// # Panics
/// If a property is violated. The message names the parser and shows the input.
pub fn check_parsers(world: &str, bytes: &[u8]) -> Counts {
    let bytes = &bytes[..bytes.len().min(LONGEST)];
    let mut counts = Counts::default();
    for boundary in all().filter(|boundary| boundary.world == world) {
        let of_this = one(boundary, bytes);
        counts.taken += of_this.taken;
        counts.refused += of_this.refused;
    }
    counts
}

/// Feeds `bytes` to one parser.
///
/// # Panics
/// As [`check_parsers`].
pub fn one(boundary: &Boundary, bytes: &[u8]) -> Counts {
    let Boundary { world, name, read } = boundary;
    let broken = |promise: &str| {
        let shown: String = String::from_utf8_lossy(bytes).chars().take(2000).collect();
        panic!("{world}: {name}: {promise}, fed with {} bytes: {shown:?}", bytes.len())
    };
    let began = Instant::now();
    let said = read(bytes);
    if began.elapsed() > TIMEOUT {
        broken(&format!("it takes {:?}", began.elapsed()));
    }
    if said != read(bytes) {
        broken("it answers otherwise the second time");
    }
    match said {
        Ok(value) => {
            if let Err(why) = strict::may_be(world, name, bytes, &value) {
                broken(&format!("it takes for a value what is none ({why}): {value:.500}"));
            }
            Counts { taken: 1, refused: 0 }
        }
        Err(why) => {
            if why.chars().count() > MAX_REFUSAL {
                broken(&format!("its refusal has {} characters: {why:.500}", why.chars().count()));
            }
            Counts { taken: 0, refused: 1 }
        }
    }
}
