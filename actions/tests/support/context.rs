//! The only place in the tests that lists every field of a step command and of a context.

use std::sync::Arc;

use understudy_actions::{Context, Gatekeeper, ReadContext};
use understudy_config::Pair;
use understudy_core::{RunKind, SiteNames, Step, StepInput};

/// The first attempt of `step` in the run of this name.
pub fn step_input(run: &str, step: Step) -> StepInput {
    StepInput {
        run: run.into(),
        kind: RunKind::Failover,
        step,
        attempt: 1,
        epoch: 1,
        key: format!("{run}/{step}"),
        resumed: false,
        images: vec![],
        points: vec![],
        nonce: None,
        outstanding: Default::default(),
        notes: Default::default(),
        bound: None,
        start_before_ms: None,
        other_storage_up: false,
        silent: Vec::new(),
        accepted_doubts: Vec::new(),
        mappings: Vec::new(),
        is_copy_suspect: false,
        differing_points: Default::default(),
        has_lost_storage: false,
        may_stay_unfenced: false,
    }
}

/// The context of a step that needs no API server and stores nothing.
pub fn context(input: StepInput, pair: impl Into<Arc<Pair>>, gate: Arc<dyn Gatekeeper>) -> Context {
    Context {
        read: ReadContext {
            pair: pair.into(),
            sites: SiteNames { remote: Some("gz".into()), local: Some("sh".into()) },
            primary: None,
            standby: None,
            state: std::env::temp_dir(),
        },
        input: Arc::new(input),
        program: "understudy".into(),
        gate,
    }
}
