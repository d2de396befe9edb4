//! `repair --wait`: follows a repair until the copy is equal again.

use std::time::Duration;

use anyhow::anyhow;
use tokio::time::{Instant, sleep};
use understudy_core::{CopyState, PairName};

use super::client::{self, Endpoint};
use super::outcome::{Exit, Failure, progress};
use crate::i18n::size;

/// Time between two requests to the daemon.
const POLL: Duration = Duration::from_millis(500);

/// After the next snapshot has arrived, its comparison may be this long in coming.
const COMPARED_WITHIN: Duration = Duration::from_secs(600);

/// Prints what changes until all of the copy is compared and equal.
///
/// # Errors
/// If the repair fails, more differences are found, or one stays although the mirror had time to copy it.
pub async fn until_equal(daemon: &Endpoint, pair: &PairName, json: bool) -> Result<(), Failure> {
    let failed = |why: String| Err(Failure::new(Exit::Failed, anyhow!(why)));
    let mut shown = String::new();
    let mut since = Instant::now();
    let mut least_differing = u64::MAX;
    loop {
        let pairs = client::status(daemon).await?.view.pairs;
        let seen = pairs.into_iter().find(|known| known.name == pair.as_str());
        let Some((targets, copy)) = seen.and_then(|seen| Some((seen.targets, seen.copy?))) else {
            return failed(format!("this site no longer stands by for {pair}"));
        };
        if let Some(why) = copy.repair_problem {
            return failed(format!("the repair has failed: {why}"));
        }
        if matches!(copy.state, CopyState::Equal | CopyState::Off) {
            progress(json, "no difference is left\n");
            return Ok(());
        }
        least_differing = least_differing.min(copy.differing_bytes);
        if copy.differing_bytes > least_differing && !copy.repairing {
            return failed(format!("more differences were found: run `understudy repair {pair}` again"));
        }
        let line = match (copy.repairing, copy.state) {
            (true, _) => "writing\n".to_owned(),
            (false, CopyState::Differs) => {
                format!("written; waiting until {} have been copied and compared\n", size(copy.differing_bytes))
            }
            (false, _) => format!("repaired so far; {} are still to be compared\n", size(copy.unchecked_bytes)),
        };
        if line != shown {
            progress(json, &line);
            (shown, since) = (line, Instant::now());
        }
        let limit = Duration::from_millis(targets.rpo_max_ms.unwrap_or(0)) + COMPARED_WITHIN;
        if !copy.repairing && since.elapsed() > limit {
            return failed(format!("the copy is still not equal: see `understudy status {pair}`"));
        }
        sleep(POLL).await;
    }
}
