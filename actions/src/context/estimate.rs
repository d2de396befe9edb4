//! Estimates how long the rest of some work will take, at the rate so far, and formats amounts of data.

use tokio::time::Instant;

/// The rate of one attempt. Work that earlier attempts have done does not count.
pub(crate) struct Estimate {
    began: Instant,
    done_before: u64,
}

impl Estimate {
    /// Starts now, when `done` units of the work are done.
    pub(crate) fn since(done: u64) -> Self {
        Self { began: Instant::now(), done_before: done }
    }

    /// The end of a message about progress. Empty until there is a rate.
    pub(crate) fn time_left(&self, done: u64, all: u64) -> String {
        let spent = u128::from(self.began.elapsed().as_secs()) * u128::from(all.saturating_sub(done));
        match spent.checked_div(done.saturating_sub(self.done_before).into()) {
            None => String::new(),
            Some(..60) => ", less than a minute left".into(),
            Some(seconds) => format!(", about {} min left", seconds.div_ceil(60)),
        }
    }
}

/// Formats a number of bytes in MiB or GiB.
pub(crate) fn size(bytes: u64) -> String {
    let (unit, name) = if bytes < 1 << 30 { (1 << 20, "MiB") } else { (1 << 30, "GiB") };
    let tenths = bytes.saturating_mul(10).div_ceil(unit);
    format!("{}.{} {name}", tenths / 10, tenths % 10)
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn only_the_work_of_this_attempt_gives_the_rate() {
        const TIB: u64 = 1 << 40;
        let estimate = Estimate::since(100 * TIB);
        assert_eq!(estimate.time_left(100 * TIB, 400 * TIB), "");

        tokio::time::advance(Duration::from_secs(100_000)).await;

        assert_eq!(estimate.time_left(200 * TIB, 400 * TIB), ", about 3334 min left");
        assert_eq!(estimate.time_left(400 * TIB - 1, 400 * TIB), ", less than a minute left");
    }
}
