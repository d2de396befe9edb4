//! The JSON Schema of the file, from the same types that read it.

use schemars::Schema;
use serde_json::{Value, json};

use crate::Config;
use crate::load::expand::watch_only::FAILOVER_KEYS;

/// The schema of the whole file, for editors and for `understudy schema`.
///
/// # Panics
/// Never: a test generates it.
#[must_use]
pub fn schema() -> Schema {
    let mut schema = schemars::schema_for!(Config).to_value();
    // With `sites` these keys are derived; without it they are required.
    let mut full = follows(&mut schema, "", &["site", "mode", "state", "self_checks"]);
    let mut pair = follows(
        &mut schema,
        "/$defs/Pair",
        &["name", "probes", "site_down_when", "rpo_max", "storage", "verify", "route"],
    );
    pair["properties"]["nexus"] = follows(&mut schema, "/$defs/Nexus", &["primary", "standby", "public"]);
    let update = follows(&mut schema, "/$defs/DnsUpdate", &["name", "to", "from", "key_name"]);
    pair["properties"]["route"] = json!({ "items": { "properties": { "dns_update": update } } });
    // A pair that is only monitored needs none of them.
    let moved = json!({ "anyOf": FAILOVER_KEYS.map(|key| json!({ "required": [key] })) });
    full["properties"] = json!({ "pairs": { "items": { "if": moved, "then": pair } } });
    let some_moved = json!({ "properties": { "pairs": { "contains": moved } } });
    schema["if"] = json!({ "allOf": [{ "not": { "required": ["sites"] } }, some_moved] });
    schema["then"] = full;
    Schema::try_from(schema).expect("it was one")
}

/// Removes `keys` from the required keys of the schema at `pointer`, and returns a schema that requires them.
fn follows(schema: &mut Value, pointer: &str, keys: &[&str]) -> Value {
    let required = schema.pointer_mut(pointer).and_then(|schema| schema["required"].as_array_mut());
    let required = required.expect("the type has required keys");
    let before = required.len();
    required.retain(|key| !keys.iter().any(|follows| key == follows));
    assert_eq!(before - required.len(), keys.len(), "each key is required without sites");
    json!({ "required": keys })
}
