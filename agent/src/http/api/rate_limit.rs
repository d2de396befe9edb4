//! Limits how often refused requests are journaled, so that an unknown caller cannot fill the disk.

use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

/// One refusal of a kind is journaled in this time, so that nobody can fill the disk with them.
const EVERY: Duration = Duration::from_secs(10);

/// The refusals of one kind: forged tokens, or commands that a role does not allow.
#[derive(Default)]
pub struct RateLimiter(Mutex<Window>);

#[derive(Default)]
struct Window {
    journaled: Option<Instant>,
    left_out: u32,
}

impl RateLimiter {
    /// What the record of this refusal adds about those that were not journaled, maybe nothing; none if it is not journaled either.
    pub fn next(&self, now: Instant) -> Option<String> {
        let mut ration = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if ration.journaled.is_some_and(|last| now.duration_since(last) < EVERY) {
            ration.left_out = ration.left_out.saturating_add(1);
            return None;
        }
        ration.journaled = Some(now);
        Some(match std::mem::take(&mut ration.left_out) {
            0 => String::new(),
            left_out => format!("; {left_out} more since the last such record are in the log alone"),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn those_that_are_not_journaled_are_counted_in_the_next_record() {
        let (forged, begin) = (RateLimiter::default(), Instant::now());
        let at = |seconds| forged.next(begin + Duration::from_secs(seconds));

        assert_eq!(at(0).as_deref(), Some(""));
        assert_eq!([at(1), at(9)], [None, None]);
        assert_eq!(at(10).as_deref(), Some("; 2 more since the last such record are in the log alone"));
        assert_eq!(at(20).as_deref(), Some(""));
    }
}
