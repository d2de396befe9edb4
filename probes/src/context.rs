//! What a probe needs to know while it is created.

pub(crate) mod shared;

use std::time::Duration;

use understudy_config::{Config, Pair};
use understudy_core::Site;

use crate::ProbeError;

/// A probe's timing, its pair, and the rest of the settings.
pub(crate) struct ProbeContext<'a> {
    pub(crate) name: &'a str,
    pub(crate) pair: Option<(&'a Pair, Site)>,
    pub(crate) config: &'a Config,
    pub(crate) period: Duration,
    pub(crate) connect_within: Duration,
}

impl<'a> ProbeContext<'a> {
    /// The pair; a self-check has none.
    pub(crate) fn pair(&self, kind: &'static str) -> Result<(&'a Pair, Site), ProbeError> {
        self.pair.ok_or_else(|| ProbeError::Setting {
            what: kind,
            why: format!("{:?} needs a pair; a self-check can use kubernetes, ceph, http, tcp, dns or exec", self.name),
        })
    }
}
