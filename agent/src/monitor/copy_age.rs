//! Reads the age of the copy for storage without `rbd`. It gives the possible loss (S8).
//!
//! It reports like a mirror probe with one image. A copy that advances is a sign of life; an unknown or growing age never counts as
//! Down (S4). Start reading at [`CopyAge`].

use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use tokio::time::Instant;
use understudy_actions::{ReadContext, TemplateVars, storage};
use understudy_config::AgeSource;
use understudy_core::{CopyTime, MirrorFacts, Observation, Reading, Reason};
use understudy_probes::{Late, Periodic, ProbeResult, clock};

/// How much of an error is shown.
const SHOWN_CHARS: usize = 200;

/// Reads the copy's age.
pub struct CopyAge {
    ctx: ReadContext,
    words: TemplateVars,
    timeout: Duration,
    time: Mutex<CopyTime>,
}

impl CopyAge {
    /// For the pair, if its storage reports an age.
    #[must_use]
    pub fn of(ctx: ReadContext, site: &str) -> Option<Self> {
        let pair = &ctx.pair;
        let timeout = pair.storage.copy_age()?.timeout();
        let message = format!("how old is the copy of {} at {site}?", pair.name);
        let words = TemplateVars {
            pair: pair.name.clone(),
            site: site.into(),
            event: "look".into(),
            message,
            ..TemplateVars::default()
        };
        Some(Self { ctx, words, timeout, time: Mutex::default() })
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
        let source = self.ctx.pair.storage.copy_age().expect("`of` has checked that");
        let seen = storage::copy_age(&self.ctx, source, &self.words).await;
        let latency_ms = u32::try_from(began.elapsed().as_millis()).unwrap_or(u32::MAX);
        match seen {
            Ok(facts) => ProbeResult {
                mirror: Some(if let AgeSource::Hook(_) = source { self.steady(facts, started_ms) } else { facts }),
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
        let hook = serde_json::json!({ "command": { "command": ["age"] } });
        let pair = serde_json::json!({
            "name": "nexus", "probes": [], "site_down_when": { "at_least": 1, "of": [] }, "rpo_max": "1m",
            "storage": { "hooks": { "status": hook, "promote": hook, "age": hook } }, "verify": {}, "route": [],
        });
        let pair = std::sync::Arc::new(serde_json::from_value(pair).unwrap());
        CopyAge::of(ReadContext::new(pair, understudy_core::SiteNames::default()), "sh").unwrap()
    }

    #[tokio::test]
    async fn an_age_that_can_not_be_read_accuses_nobody() {
        let look = age().measure().await;

        assert_eq!(look.observation.reading, Reading::Unknown(Reason::Unmapped));
        assert!(look.mirror.is_none());
        assert!(look.observation.detail.is_some_and(|why| why.contains("hook age") || why.contains("\"age\"")));
    }
}
