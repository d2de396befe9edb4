//! The result of one probe, with its time.

use understudy_core::{MirrorFacts, Observation, Reason};

use crate::measurement::Measurement;
use crate::schedule::Late;

/// The result of one probe.
#[derive(Debug, Clone, PartialEq)]
pub struct ProbeResult {
    /// The reading, when the probe started, and how long it took.
    pub observation: Observation,
    /// The mirrored images, if the probe reads them and could read all. Then the core determines from them whether the
    /// active site is up, and ignores the reading of `observation`.
    pub mirror: Option<MirrorFacts>,
    /// The greatest possible difference between the clocks of the active site and of this machine, in milliseconds, if
    /// the answer contained a time.
    pub clock_error_ms: Option<u64>,
    /// For a probe that warns: what works now but will fail soon, if anything.
    pub warning: Option<Option<String>>,
}

impl ProbeResult {
    pub(crate) fn late(late: &Late) -> Self {
        Self::of(Measurement::unknown(Reason::Late, &late.detail), late.started_ms, late.latency_ms)
    }

    pub(crate) fn of(measurement: Measurement, started_ms: u64, latency_ms: u32) -> Self {
        let Measurement { reading, detail, mirror, clock_error_ms, warning } = measurement;
        ProbeResult {
            observation: Observation { reading, started_ms, latency_ms, detail },
            mirror,
            clock_error_ms,
            warning,
        }
    }
}
