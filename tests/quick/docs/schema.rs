//! Renders a JSON Schema as Markdown: one table for each object type. Start reading at [`Tables::value`].

use std::collections::BTreeMap;

use serde_json::Value;

use super::{anchor, cell};

/// What a table is called.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Heading {
    /// The first key that has this type, such as `pairs.fence`.
    Key,
    /// The name of the type.
    Type,
}

/// Collects a table for each object type that is reached.
pub struct Tables<'a> {
    root: &'a Value,
    heading: Heading,
    /// The heading of each reference that was followed.
    seen: BTreeMap<&'a str, String>,
    /// The text under each heading.
    sections: BTreeMap<String, String>,
}

impl<'a> Tables<'a> {
    pub fn new(root: &'a Value, heading: Heading) -> Self {
        Self { root, heading, seen: BTreeMap::new(), sections: BTreeMap::new() }
    }

    /// Describes the values that `schema` allows at the key `path`, with links to the tables of objects.
    pub fn value(&mut self, schema: &'a Value, path: &str) -> String {
        if let Some(reference) = schema["$ref"].as_str() {
            return self.referenced(reference, path);
        }
        let mut kinds: Vec<String> = Vec::new();
        if let Some(fixed) = schema["const"].as_str() {
            kinds.push(format!("`{fixed}`"));
        } else if schema["enum"].is_array() {
            kinds.extend(list(&schema["enum"]).filter_map(Value::as_str).map(|one| format!("`{one}`")));
        } else if schema["type"].is_null() {
            kinds.extend(variants(schema).map(|one| self.value(one, path)));
        } else {
            let types = list(&schema["type"]).chain([&schema["type"]]).filter_map(Value::as_str);
            kinds.extend(types.map(|name| self.of_type(name, schema, path)));
        }
        if kinds.is_empty() {
            return "any".into();
        }
        kinds.retain(|kind| !kind.is_empty());
        kinds.dedup();
        kinds.join(" or ")
    }

    fn of_type(&mut self, name: &str, schema: &'a Value, path: &str) -> String {
        match name {
            "null" => String::new(),
            "array" => format!("list of {}", self.value(&schema["items"], path)),
            "object" if schema["additionalProperties"].is_object() => {
                format!("map of {}", self.value(&schema["additionalProperties"], &format!("{path}.NAME")))
            }
            "object" if schema["properties"].is_object() => {
                let fields = keys(schema).into_iter().filter(|(_, one, _)| one["const"].is_null());
                let fields = fields.map(|(key, one, _)| {
                    let optional = if is_required(schema, key) { "" } else { ", optional" };
                    format!("`{key}` ({}{optional})", self.value(one, path))
                });
                fields.collect::<Vec<_>>().join(", ")
            }
            other => other.into(),
        }
    }

    fn referenced(&mut self, reference: &'a str, path: &str) -> String {
        let schema = self.root.pointer(&reference[1..]).expect("each reference has a target");
        let name = reference.rsplit('/').next().unwrap_or_default();
        match name {
            "Duration" => return "duration".into(),
            "SecretRef" => return "secret".into(),
            _ if keys(schema).is_empty() => return self.value(schema, path),
            _ => {}
        }
        if !self.seen.contains_key(reference) {
            let heading = match self.heading {
                // All chat services have the same keys.
                Heading::Key if path == "notify.dingtalk" => "notify.CHAT",
                Heading::Key => path,
                Heading::Type => name,
            };
            self.seen.insert(reference, heading.into());
            let text = format!("{}\n\n{}", cell(about(schema)), self.table(schema, path));
            assert!(self.sections.insert(heading.into(), text).is_none(), "two types are called {heading}");
        }
        let heading = &self.seen[reference];
        let mut kinds = vec![format!("[{heading}](#{})", anchor(heading))];
        let words = variants(schema).flat_map(|one| list(&one["enum"]).chain([&one["const"]]));
        kinds.extend(words.filter_map(Value::as_str).map(|word| format!("`{word}`")));
        kinds.join(" or ")
    }

    /// The table of the keys of the object `schema`.
    pub fn table(&mut self, schema: &'a Value, path: &str) -> String {
        let mut text = match (self.heading, variants(schema).find_map(tag)) {
            (Heading::Key, _) => "| key | value | default | meaning |\n|---|---|---|---|\n".to_owned(),
            (Heading::Type, Some((field, _))) => format!("| `{field}` | other fields | meaning |\n|---|---|---|\n"),
            (Heading::Type, None) => "| field | value | meaning |\n|---|---|---|\n".to_owned(),
        };
        for (key, one, meaning) in keys(schema) {
            let value = self.value(one, format!("{path}.{key}").trim_start_matches('.'));
            let default = match &one["default"] {
                _ if self.heading == Heading::Type => String::new(),
                _ if is_required(schema, key) => " required |".into(),
                Value::Null | Value::Object(_) => " |".into(),
                Value::Array(items) if items.is_empty() => " |".into(),
                other => format!(" `{}` |", other.to_string().replace('"', "").replace(',', ", ")),
            };
            text += &format!("| `{key}` | {value} |{default} {} |\n", cell(meaning));
        }
        text
    }

    /// The schema of the key `path`, which passes through lists and maps.
    pub fn at(&self, path: &str) -> &'a Value {
        path.split('.').fold(self.root, |schema, key| {
            self.child(schema, key).unwrap_or_else(|| panic!("the settings have no key {path}"))
        })
    }

    fn child(&self, schema: &'a Value, key: &str) -> Option<&'a Value> {
        if let Some(reference) = schema["$ref"].as_str() {
            return self.child(self.root.pointer(&reference[1..])?, key);
        }
        let own = if key == "NAME" { schema.get("additionalProperties") } else { schema["properties"].get(key) };
        own.or_else(|| variants(schema).chain(schema.get("items")).find_map(|one| self.child(one, key)))
    }

    /// All tables that were reached, ordered by heading.
    pub fn finish(self) -> String {
        self.sections.iter().fold(String::new(), |all, (heading, text)| all + &format!("\n### {heading}\n\n{text}"))
    }
}

/// The description of `schema`.
pub fn about(schema: &Value) -> &str {
    schema["description"].as_str().unwrap_or_default()
}

/// The items of an array; none for any other value.
pub fn list(value: &Value) -> impl Iterator<Item = &Value> {
    value.as_array().into_iter().flatten()
}

fn variants(schema: &Value) -> impl Iterator<Item = &Value> {
    list(&schema["oneOf"]).chain(list(&schema["anyOf"]))
}

/// Name, schema and meaning of each key of an object. The variants of an enum count as keys: one with a tag is named by its value.
fn keys(schema: &Value) -> Vec<(&str, &Value, &str)> {
    let own = schema["properties"].as_object().into_iter().flatten();
    let own = own.map(|(key, one)| (key.as_str(), one, about(one)));
    let of_variants = variants(schema).filter_map(|variant| match tag(variant) {
        Some((_, value)) => Some((value, variant, about(variant))),
        None => variant["properties"].as_object()?.iter().next().map(|(key, one)| (key.as_str(), one, about(variant))),
    });
    own.chain(of_variants).collect()
}

/// The field that identifies a variant of an enum, and its value.
fn tag(variant: &Value) -> Option<(&str, &str)> {
    variant["properties"].as_object()?.iter().find_map(|(name, field)| Some((name.as_str(), field["const"].as_str()?)))
}

fn is_required(schema: &Value, key: &str) -> bool {
    list(&schema["required"]).any(|name| name == key)
}
