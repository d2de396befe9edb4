//! The result of a probe, before its time is added.
//!
//! In: results of sockets and programs. Out: a [`Measurement`], which [`Probe::measure`](crate::Probe::measure) completes to a
//! [`ProbeResult`](crate::ProbeResult).

pub(crate) mod program;

use std::future::Future;
use std::time::Duration;

use tokio::time;
use understudy_clients::text::brief;
use understudy_core::{MirrorFacts, Reading, Reason};

/// The result of a probe, without its time.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Measurement {
    pub(crate) reading: Reading,
    /// A short text for the operator, without secrets.
    pub(crate) detail: Option<Box<str>>,
    /// The mirrored images, if the probe reads them.
    pub(crate) mirror: Option<MirrorFacts>,
    /// How far the other clock may be from ours, in milliseconds, if the answer contained a time.
    pub(crate) clock_error_ms: Option<u64>,
    /// For a probe that warns: what will fail soon, if anything.
    pub(crate) warning: Option<Option<String>>,
}

impl Measurement {
    pub(crate) fn up() -> Self {
        Self { reading: Reading::Up, detail: None, mirror: None, clock_error_ms: None, warning: None }
    }

    /// A reading with a detail for the operator.
    pub(crate) fn of(reading: Reading, detail: impl AsRef<str>) -> Self {
        Self { reading, detail: Some(brief(detail.as_ref()).into()), ..Self::up() }
    }

    /// For a mapped cause that proves a fault of the target.
    pub(crate) fn down(reason: Reason, detail: impl AsRef<str>) -> Self {
        Self::of(Reading::Down(reason), detail)
    }

    pub(crate) fn unknown(reason: Reason, detail: impl AsRef<str>) -> Self {
        Self::of(Reading::Unknown(reason), detail)
    }

    /// The images were read. The core knows the previous ones, and determines whether the primary is up.
    pub(crate) fn of_mirror(facts: MirrorFacts) -> Self {
        Self { reading: Reading::Unknown(Reason::NoAdvance), mirror: Some(facts), ..Self::up() }
    }
}

/// A target that does not answer within the total timeout is down. The answer is checked before the time, so that it
/// is not lost if both arrive together.
pub(crate) async fn answered(within: Duration, look: impl Future<Output = Measurement>) -> Measurement {
    time::timeout(within, look).await.unwrap_or_else(|_elapsed| no_answer(within))
}

pub(crate) fn no_answer(within: Duration) -> Measurement {
    Measurement::down(Reason::TimedOut, format!("no answer within {within:?}"))
}
