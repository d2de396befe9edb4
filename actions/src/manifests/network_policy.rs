//! What a NetworkPolicy means for a pod. Pure. Start reading at [`opens`].

use std::collections::BTreeMap;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::LabelSelector;
use kube::core::{Selector, SelectorExt};
use serde_json::{Value, json};

pub(crate) const POLICY: (&str, &str) = ("networking.k8s.io/v1", "NetworkPolicy");

pub(crate) const DIRECTIONS: [&str; 2] = ["Ingress", "Egress"];

/// Whether a policy with `spec` allows a pod with `labels` any traffic in one of the [`DIRECTIONS`]; `None` if it does not apply.
pub(crate) fn opens(spec: &Value, labels: &BTreeMap<String, String>, direction: &str) -> Option<bool> {
    let has_rule = spec[direction.to_lowercase()].as_array().is_some_and(|rules| !rules.is_empty());
    let by_default = has_rule || direction == "Ingress";
    let applies = spec["policyTypes"].as_array().map_or(by_default, |types| types.contains(&json!(direction)));
    (applies && selects(&spec["podSelector"], labels)).then_some(has_rule)
}

/// A selector that cannot be read counts as one that selects.
pub(crate) fn selects(selector: &Value, labels: &BTreeMap<String, String>) -> bool {
    let selector = serde_json::from_value::<LabelSelector>(selector.clone()).ok();
    selector.and_then(|selector| Selector::try_from(selector).ok()).is_none_or(|selector| selector.matches(labels))
}
