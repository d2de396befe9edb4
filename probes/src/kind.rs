//! The interface of a kind of probe that has its own file in `kinds/`.

use futures::future::BoxFuture;
use understudy_config::{KindLook, ProbeKind};

use crate::ProbeError;
use crate::context::Place;
use crate::context::shared::Shared;
use crate::measurement::Sight;

/// A kind of probe.
pub(crate) struct Kind {
    /// What the settings need to know about it.
    pub(crate) settings: ProbeKind,
    /// Creates a probe from its settings.
    pub(crate) make: fn(&KindLook, &Place<'_>, &mut Shared) -> Made,
}

/// A probe that was made, or why its settings can not be used.
pub(crate) type Made = Result<Box<dyn Looks>, ProbeError>;

/// A probe of such a kind.
pub(crate) trait Looks: Send + Sync {
    /// Runs once. It is cancelled after the probe's time-out.
    fn look(&self) -> BoxFuture<'_, Sight>;
}
