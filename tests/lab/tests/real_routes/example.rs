//! The examples of `docs/routes.md`, with the addresses and paths of the test.

use std::sync::Arc;

use understudy_core::{Step, StepResult};

use crate::steps::{Gate, step};

pub const MANUAL: &str =
    concat!(include_str!("../../../../docs/routes.md"), include_str!("../../../../docs/reference/routes.md"));

/// The settings under `heading`, with the replacements of `instead`.
pub fn settings(heading: &str, instead: &[(&str, &str)]) -> String {
    let section = MANUAL.split("\n## ").find(|section| section.lines().next() == Some(heading));
    let section = section.unwrap_or_else(|| panic!("docs/routes.md has no section {heading}"));
    let block = section.split("```yaml\n").nth(1).and_then(|rest| rest.split("```").next());
    put(block.unwrap_or_else(|| panic!("{heading} has no settings")), instead)
}

/// `text` with the replacements of `instead`, each of which must occur.
pub fn put(text: &str, instead: &[(&str, &str)]) -> String {
    instead.iter().fold(text.to_owned(), |text, (written, real)| {
        assert!(text.contains(written), "the example has no {written} any more:\n{text}");
        text.replace(written, real)
    })
}

/// Runs the switch of these settings.
pub async fn switch(settings: &str, gate: Arc<Gate>) -> StepResult {
    step(Step::Route(0), settings, gate).await
}

/// Runs the proof of these settings; other tests check the nonce.
pub async fn prove(settings: &str) -> StepResult {
    let settings = settings.replace("route_check:\n", "route_check:\n  nonce_through_public: false\n  within: 20s\n");
    step(Step::RouteCheck, &settings, Arc::default()).await
}
