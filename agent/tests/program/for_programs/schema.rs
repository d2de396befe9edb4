//! Checks a JSON value against the subset of JSON Schema that the OpenAPI document uses.
//!
//! It is stricter than the standard in two ways: a field that the schema does not describe is an error, and so is a keyword that
//! this check does not know.

use serde_json::Value;

const ANNOTATIONS: [&str; 7] = ["description", "default", "format", "minimum", "maximum", "minItems", "maxItems"];

pub fn check(value: &Value, schema: &Value, document: &Value, at: &str) -> Result<(), String> {
    let ensure =
        |holds: bool, keyword: &str| if holds { Ok(()) } else { Err(format!("{at}: {value} breaks {keyword}")) };
    for (keyword, rule) in schema.as_object().into_iter().flatten() {
        let list = || rule.as_array().into_iter().flatten();
        let fields = || value.as_object().into_iter().flatten();
        let items = || value.as_array().into_iter().flatten();
        match keyword.as_str() {
            "$ref" => {
                let target = rule.as_str().and_then(|pointer| document.pointer(pointer.strip_prefix('#')?));
                check(value, target.ok_or(format!("{rule} leads nowhere"))?, document, at)?;
            }
            "type" => ensure(list().chain([rule]).any(|name| has_type(value, name)), keyword)?,
            "const" => ensure(value == rule, keyword)?,
            "enum" => ensure(list().any(|one| one == value), keyword)?,
            "required" => {
                ensure(!value.is_object() || list().all(|name| fields().any(|(key, _)| name == key)), keyword)?
            }
            "oneOf" | "anyOf" => {
                let errors: Vec<String> = list().filter_map(|one| check(value, one, document, at).err()).collect();
                ensure(errors.len() < list().count(), &errors.join("\n"))?;
            }
            "items" => items().try_for_each(|item| check(item, rule, document, at))?,
            "prefixItems" => items().zip(list()).try_for_each(|(item, one)| check(item, one, document, at))?,
            "properties" => {
                for (key, field) in fields() {
                    let described = rule.get(key).ok_or(format!("{at}.{key} is not described"))?;
                    check(field, described, document, &format!("{at}.{key}"))?;
                }
            }
            "additionalProperties" if schema.get("properties").is_some() => {}
            "additionalProperties" => fields().try_for_each(|(_, field)| check(field, rule, document, at))?,
            _ => ensure(ANNOTATIONS.contains(&keyword.as_str()), keyword)?,
        }
    }
    Ok(())
}

fn has_type(value: &Value, name: &Value) -> bool {
    match name.as_str() {
        Some("object") => value.is_object(),
        Some("array") => value.is_array(),
        Some("string") => value.is_string(),
        Some("integer") => value.is_i64() || value.is_u64(),
        Some("boolean") => value.is_boolean(),
        Some("null") => value.is_null(),
        _ => false,
    }
}
