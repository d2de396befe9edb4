//! A context without a run, which never permits a write.

use std::path::PathBuf;
use std::sync::Arc;

use understudy_config::{Pair, Takeover};
use understudy_core::{RunKind, SiteNames, Step, StepOrder};

use crate::{Context, Gatekeeper, Later, Permit, StepError};

/// The name under which objects are tried.
const RUN: &str = "preflight";

/// What the proofs of a pair work with.
#[must_use]
pub fn context(
    pair: Arc<Pair>,
    sites: SiteNames,
    primary: Option<kube::Client>,
    standby: Option<kube::Client>,
) -> Context {
    let images = pair.storage.rbd().iter().flat_map(|rbd| &rbd.images).map(|image| image.as_str().into()).collect();
    let kind = if pair.takeover == Takeover::Clone { RunKind::Takeover } else { RunKind::Failover };
    let order = StepOrder {
        run: RUN.into(),
        kind,
        step: Step::Recheck,
        attempt: 1,
        epoch: 0,
        key: String::new(),
        resumed: false,
        images,
        points: Vec::new(),
        nonce: None,
        notes: std::collections::BTreeMap::new(),
        bound: None,
        start_before_ms: None,
        other_storage_up: true,
    };
    let (state, program) = (PathBuf::new(), PathBuf::new());
    Context { order: Arc::new(order), pair, sites, primary, standby, state, program, gate: Arc::new(Looker) }
}

/// Looks, and writes nothing.
struct Looker;

impl Gatekeeper for Looker {
    fn permit(&self) -> Later<'_, Result<Permit, StepError>> {
        Box::pin(async { Err(StepError::NoLease("a proof changes nothing".into())) })
    }

    fn note<'a>(&'a self, _key: &'a str, _value: String) -> Later<'a, Result<(), StepError>> {
        Box::pin(async { Err(StepError::NotNoted("a proof changes nothing".into())) })
    }

    fn progress(&self, _text: String) {}
}
