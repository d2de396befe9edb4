//! Entry points for fuzzing: every parser of untrusted input in this crate, one function for each.
//!
//! `tests/fuzz` and `tests/quick/parsers.rs` call them with random input; the product calls the parsers directly.
//! The crates clients, probes, actions and agent have the same kind of list. Start reading at [`ALL`].

use std::fmt::{Debug, Display};
use std::path::Path;
use std::sync::LazyLock;

use crate::host::kubeconfig::Kubeconfig;
use crate::{Config, Loaded, check_settings};

/// The parsed value as text, or why the input was refused.
pub type Read = Result<String, String>;

/// One parser of untrusted input.
#[derive(Debug, Clone, Copy)]
pub struct Boundary {
    /// The source of the input. Seeds and fuzz targets have these names.
    pub world: &'static str,
    /// What is parsed.
    pub name: &'static str,
    /// The parser.
    pub read: fn(&[u8]) -> Read,
}

impl Boundary {
    /// Creates an entry.
    #[must_use]
    pub const fn new(world: &'static str, name: &'static str, read: fn(&[u8]) -> Read) -> Self {
        Self { world, name, read }
    }
}

/// The parsers of this crate.
pub const ALL: &[Boundary] = &[
    Boundary::new("config", "settings", settings),
    Boundary::new("config", "variables", variables),
    Boundary::new("kubeconfig", "kubeconfig", kubeconfig),
];

/// The separator in an input that has several documents.
pub const BETWEEN: &[u8] = b"\n--8<--\n";

/// Splits an input into `N` documents. Missing ones are empty.
#[must_use]
pub fn parts<const N: usize>(bytes: &[u8]) -> [&[u8]; N] {
    let mut rest = bytes;
    std::array::from_fn(|_| {
        let end = rest.windows(BETWEEN.len()).position(|window| window == BETWEEN);
        let part = &rest[..end.unwrap_or(rest.len())];
        rest = end.map_or(&[], |end| &rest[end + BETWEEN.len()..]);
        part
    })
}

/// A result of any parser as a [`Read`].
///
/// # Errors
/// The parser's error, as text.
pub fn outcome(result: Result<impl Debug, impl Display>) -> Read {
    result.map(|value| format!("{value:?}")).map_err(|error| error.to_string())
}

/// The settings of `config/example.yaml`, for parsers that need some.
///
/// # Panics
/// Never: a test of this crate reads the example.
pub fn example() -> &'static Loaded {
    static EXAMPLE: LazyLock<Loaded> = LazyLock::new(|| {
        let text = include_str!("../example.yaml");
        Config::from_text("example.yaml", text, []).expect("a test of this crate reads it")
    });
    &EXAMPLE
}

fn settings(bytes: &[u8]) -> Read {
    let text = utf8(bytes)?;
    let mut loaded = Config::from_text("fuzz.yaml", text, []).map_err(|error| error.to_string())?;
    // The lint would open the kubeconfigs that the bytes name.
    loaded.config.clusters = crate::Clusters::default();
    let findings = check_settings(&loaded);
    Ok(format!("{} {:?} {findings:?}", loaded.digest, loaded.policy()))
}

/// Applies lines of the form `NAME=VALUE` to the example.
fn variables(bytes: &[u8]) -> Read {
    let lines = utf8(bytes)?.lines().filter_map(|line| line.split_once('='));
    let variables = lines.map(|(name, value)| (name.into(), value.into()));
    let loaded = Config::from_text("example.yaml", include_str!("../example.yaml"), variables);
    outcome(loaded.map(|loaded| (loaded.digest, loaded.sources)))
}

fn kubeconfig(bytes: &[u8]) -> Read {
    outcome(Kubeconfig::of_text(Path::new("/nonexistent/kubeconfig"), utf8(bytes)?))
}

fn utf8(bytes: &[u8]) -> Result<&str, String> {
    std::str::from_utf8(bytes).map_err(|error| error.to_string())
}
