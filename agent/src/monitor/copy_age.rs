//! Runs the `age` hook of storage that is promoted by hooks. The age of the copy gives the possible loss (S8).
//!
//! It reports like a mirror probe with one image. A copy that advances is a sign of life; an unknown or growing age never counts as
//! Down (S4). Start reading at [`CopyAge`].

use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use tokio::time::Instant;
use understudy_actions::{TemplateVars, storage};
use understudy_config::{Hook, Pair};
use understudy_core::{CopyTime, MirrorFacts, Observation, Reading, Reason};
use understudy_probes::{Late, Periodic, ProbeResult, clock};

/// How much of an error is shown.
const SHOWN_CHARS: usize = 200;

/// Reads the copy's age.
pub struct CopyAge {
    hook: Hook,
    words: TemplateVars,
    timeout: Duration,
    time: Mutex<CopyTime>,
}

impl CopyAge {
    /// For the pair, if its storage has such a hook.
    #[must_use]
    pub fn of(pair: &Pair, site: &str) -> Option<Self> {
        let hook = pair.storage.copy_age()?;
        let message = format!("how old is the copy of {} at {site}?", pair.name);
        let words = TemplateVars {
            pair: pair.name.clone(),
            site: site.into(),
            event: "look".into(),
            message,
            ..TemplateVars::default()
        };
        Some(Self { hook: hook.clone(), words, timeout: hook.timeout(), time: Mutex::default() })
    }

    /// The facts without the jitter of rounded ages.
    fn steady(&self, mut facts: MirrorFacts, at_ms: u64) -> MirrorFacts {
        let mut time = self.time.lock().unwrap_or_else(PoisonError::into_inner);
        for image in &mut facts.images {
            let Some(as_of_ms) = image.source_time_ms else { continue };
            let steady = time.read(at_ms, as_of_ms);
            (image.source_time_ms, image.newest_complete) = (Some(steady), u64::try_from(steady).ok());
        }
        facts
    }
}

impl Periodic for CopyAge {
    type Seen = ProbeResult;

    async fn measure(&self) -> ProbeResult {
        let (started_ms, began) = (clock::now().boot_ms, Instant::now());
        let seen = storage::copy_age(&self.hook, &self.words).await;
        let latency_ms = u32::try_from(began.elapsed().as_millis()).unwrap_or(u32::MAX);
        match seen {
            Ok(facts) => ProbeResult {
                mirror: Some(self.steady(facts, started_ms)),
                ..unknown(Reason::NoAdvance, "", started_ms, latency_ms)
            },
            Err(error) => unknown(Reason::Unmapped, &error.with_causes(), started_ms, latency_ms),
        }
    }

    fn timeout(&self) -> Duration {
        self.timeout
    }

    fn late(&self, Late { started_ms, latency_ms, detail }: Late) -> ProbeResult {
        unknown(Reason::Late, &detail, started_ms, latency_ms)
    }
}

fn unknown(reason: Reason, why: &str, started_ms: u64, latency_ms: u32) -> ProbeResult {
    let why: String = why.chars().take(SHOWN_CHARS).collect();
    let detail = (!why.is_empty()).then(|| why.into_boxed_str());
    let observation = Observation { reading: Reading::Unknown(reason), started_ms, latency_ms, detail };
    ProbeResult { observation, mirror: None, clock_error_ms: None, warning: None }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn age() -> CopyAge {
        let hook: Hook = serde_json::from_value(serde_json::json!({ "command": { "command": ["age"] } })).unwrap();
        let timeout = hook.timeout();
        CopyAge { hook, words: TemplateVars::default(), timeout, time: Mutex::default() }
    }

    #[tokio::test]
    async fn an_age_that_can_not_be_read_accuses_nobody() {
        let look = age().measure().await;

        assert_eq!(look.observation.reading, Reading::Unknown(Reason::Unmapped));
        assert!(look.mirror.is_none());
        assert!(look.observation.detail.is_some_and(|why| why.contains("hook age") || why.contains("\"age\"")));
    }
}
