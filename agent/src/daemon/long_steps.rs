//! Keeps a step that copies data from becoming overdue, for as long as it makes progress.
//!
//! The core does not see progress. So it is noted in the journal as a wait, which extends the limit of the step.

use std::convert::Infallible;
use std::time::Duration;

use tokio::time::{Instant, sleep};
use understudy_actions::Gatekeeper;
use understudy_core::note::WAITS;

/// Far below the day that the core allows without progress. A shorter step writes no record.
const EVERY: Duration = Duration::from_secs(3600);

/// Notes how long the step has run, after each hour in which the text of its `progress` has changed.
pub(super) async fn note_progress(gate: &dyn Gatekeeper, progress: impl Fn() -> Option<String>) -> Infallible {
    let (began, note) = (Instant::now(), WAITS.about("progress"));
    let mut noted = None;
    loop {
        sleep(EVERY).await;
        let shown = progress();
        if shown != noted && gate.note(note.key(), note.encode(&began.elapsed().as_secs())).await.is_ok() {
            noted = shown;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Mutex;

    use futures::future::BoxFuture;
    use tokio::time::timeout;
    use understudy_actions::{Permit, StepError};

    use super::*;

    #[derive(Default)]
    struct Notes(Mutex<Vec<String>>);

    impl Gatekeeper for Notes {
        fn permit(&self) -> BoxFuture<'_, Result<Permit, StepError>> {
            unreachable!("nothing is written at a site")
        }

        fn note<'a>(&'a self, key: &'a str, value: String) -> BoxFuture<'a, Result<(), StepError>> {
            self.0.lock().unwrap().push(format!("{key}={value}"));
            Box::pin(async { Ok(()) })
        }

        fn progress(&self, _: String) {}
    }

    #[tokio::test(start_paused = true)]
    async fn only_hours_with_progress_extend_the_limit() {
        let (notes, began) = (Notes::default(), Instant::now());
        let stalls_after_two_hours = || Some(format!("{} GiB", (began.elapsed().as_secs() / 3600).min(2)));

        let _ = timeout(30 * EVERY, note_progress(&notes, stalls_after_two_hours)).await;

        assert_eq!(*notes.0.lock().unwrap(), ["waits-progress=3600", "waits-progress=7200"]);
    }
}
