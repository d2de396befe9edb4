//! Raises the limit of open files.
//!
//! While a site is silent, each of its probes holds a socket until its timeout. With thousands of probes that exceeds the usual soft
//! limit of 1,024.

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

/// Enough for ten thousand probes. Programs that we start have the same limit, and some close each of them one by one.
const ENOUGH: u64 = 65_536;

/// Raises the limit as far as the system allows, up to [`ENOUGH`]. A higher limit stays.
pub fn allow_enough() {
    let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
    let wanted = ENOUGH.min(maximum.unwrap_or(ENOUGH));
    if current.is_none_or(|current| current >= wanted) {
        return;
    }
    if let Err(error) = setrlimit(Resource::Nofile, Rlimit { current: Some(wanted), maximum }) {
        tracing::warn!("the limit on open files stays at {}: {error}", current.unwrap_or_default());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn as_many_as_the_system_allows_may_be_open() {
        allow_enough();

        let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
        assert!(current.is_none_or(|current| current >= ENOUGH.min(maximum.unwrap_or(ENOUGH))), "{current:?}");
    }
}
