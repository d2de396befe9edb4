//! The JSON Schema of the file, from the same types that read it.

use schemars::Schema;
use serde_json::{Value, json};

use crate::Config;
use crate::load::expand::watch_only::FAILOVER_KEYS;
use crate::load::spellings::{LISTS, MAIN_KEYS};

/// The schema of the whole file in its full spelling.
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

/// The same with the natural spellings of `load/spellings.rs`, for editors and for `understudy schema`.
///
/// # Panics
/// Never: a test generates it.
#[must_use]
pub fn schema_with_spellings() -> Schema {
    let mut schema = schema().to_value();
    allow_spellings(&mut schema);
    let definitions = schema["$defs"].as_object_mut().into_iter().flatten();
    definitions.for_each(|(_, definition)| allow_spellings(definition));
    Schema::try_from(schema).expect("it was one")
}

fn allow_spellings(definition: &mut Value) {
    let or = |full: &mut Value, other: Value| {
        let description = full.get("description").cloned().unwrap_or_else(|| json!(""));
        *full = json!({ "description": description, "anyOf": [full.take(), other] });
    };
    let text = json!({ "type": "string" });
    let mut maps = vec![definition];
    while let Some(map) = maps.pop().and_then(Value::as_object_mut) {
        for (keyword, value) in map {
            match keyword.as_str() {
                "oneOf" => maps.extend(value.as_array_mut().into_iter().flatten()),
                "properties" => {
                    let is_request = value.get("method").is_some();
                    for (key, full) in value.as_object_mut().into_iter().flatten() {
                        match key.as_str() {
                            "expect" if full["items"]["type"] == "integer" => {
                                let code = json!({ "type": ["integer", "string"] });
                                or(full, json!({ "anyOf": [code, { "type": "array", "items": code }] }));
                            }
                            "headers" if is_request => {
                                full["additionalProperties"] = json!({ "type": ["string", "integer", "boolean"] });
                            }
                            "pairs" => or(&mut full["items"], text.clone()),
                            key if LISTS.contains(&key) && full["type"] == "array" => or(full, full["items"].clone()),
                            key if MAIN_KEYS.iter().any(|(of, _)| *of == key) => or(full, text.clone()),
                            _ => {}
                        }
                    }
                }
                _ => {}
            }
        }
    }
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
