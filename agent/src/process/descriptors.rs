//! How many files and sockets the daemon may have open at once.
//!
//! While a site with thousands of probes is silent, each of them holds a socket until its time is up, and clients of the API
//! hold some hundred more. A service gets 1,024 by default, although the system lets it ask for more.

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
