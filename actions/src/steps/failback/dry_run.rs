//! Lets `return --dry-run` execute the step `survey` of a return with every write refused.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

use futures::future::BoxFuture;
use understudy_core::{RunKind, Step, StepInput};

use crate::context::read::NO_RUN;
use crate::{Context, Gatekeeper, Permit, ReadContext, StepError};

pub(super) fn context(read: ReadContext) -> Context {
    let images =
        read.pair.storage.rbd().iter().flat_map(|rbd| &rbd.images).map(|image| image.as_str().into()).collect();
    let input = StepInput {
        run: NO_RUN.into(),
        kind: RunKind::Return,
        step: Step::Survey,
        attempt: 1,
        epoch: 0,
        key: String::new(),
        resumed: false,
        images,
        points: Vec::new(),
        nonce: None,
        notes: BTreeMap::new(),
        bound: None,
        start_before_ms: None,
        other_storage_up: true,
        silent: Vec::new(),
    };
    Context { read, input: Arc::new(input), program: PathBuf::new(), gate: Arc::new(RefuseWrites) }
}

struct RefuseWrites;

impl Gatekeeper for RefuseWrites {
    fn permit(&self) -> BoxFuture<'_, Result<Permit, StepError>> {
        Box::pin(async { Err(StepError::NoLease("a dry run changes nothing".into())) })
    }

    fn note<'a>(&'a self, _key: &'a str, _value: String) -> BoxFuture<'a, Result<(), StepError>> {
        Box::pin(async { Err(StepError::NotNoted("a dry run changes nothing".into())) })
    }

    fn progress(&self, _text: String) {}
}
