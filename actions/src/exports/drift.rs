//! What differs between two exports. It names the keys of a Secret and never shows a value.
//!
//! Pure. Start reading at [`between`].

use std::collections::BTreeSet;

use serde_json::Value;

use super::store::Export;
use crate::manifests::compare::data_of;
use crate::manifests::manifest::Manifest;
use crate::manifests::related;

/// What has changed from `before` to `now`, a line for each object.
pub(super) fn between(before: &Export, now: &Export) -> Vec<String> {
    let all = |export: &Export| -> Vec<Manifest> { export.objects.iter().chain(&export.workload).cloned().collect() };
    let (before, now) = (all(before), all(now));
    let same = |one: &Manifest, other: &Manifest| (&one.kind, &one.name) == (&other.kind, &other.name);
    let mut found = Vec::new();
    for object in &now {
        let Manifest { kind, name, .. } = object;
        match before.iter().find(|known| same(known, object)) {
            None => found.push(format!("{kind} {name} is new")),
            Some(known) => {
                let what = of_objects(kind, &known.object, &object.object);
                found.extend((!what.is_empty()).then(|| format!("{kind} {name}: {}", what.join(", "))));
            }
        }
    }
    let gone = before.iter().filter(|known| !now.iter().any(|object| same(known, object)));
    found.extend(gone.map(|Manifest { kind, name, .. }| format!("{kind} {name} is gone")));
    found
}

fn of_objects(kind: &str, before: &Value, now: &Value) -> Vec<String> {
    let mut found = Vec::new();
    if matches!(kind, "Secret" | "ConfigMap") {
        let (before, now) = (data_of(before), data_of(now));
        let keys: BTreeSet<&String> = before.keys().chain(now.keys()).collect();
        found.extend(keys.into_iter().filter_map(|key| match (before.get(key), now.get(key)) {
            (None, _) => Some(format!("key {key} is new")),
            (_, None) => Some(format!("key {key} is gone")),
            (one, other) => (one != other).then(|| format!("key {key} has another value")),
        }));
    } else {
        fields("spec", &before["spec"], &now["spec"], &mut found);
    }
    // They configure an Ingress or a load balancer.
    let is_related = related::KINDS.iter().any(|(_, related)| *related == kind);
    if is_related && before["metadata"]["annotations"] != now["metadata"]["annotations"] {
        found.push("it has other annotations".into());
    }
    fields("imagePullSecrets", &before["imagePullSecrets"], &now["imagePullSecrets"], &mut found);
    if before["metadata"]["labels"] != now["metadata"]["labels"] {
        found.push("it has other labels".into());
    }
    found
}

/// The fields that differ, with their values where these are short.
pub(crate) fn fields(path: &str, before: &Value, now: &Value, found: &mut Vec<String>) {
    match (before, now) {
        (Value::Object(old), Value::Object(new)) => {
            let keys: std::collections::BTreeSet<&String> = old.keys().chain(new.keys()).collect();
            keys.into_iter().for_each(|key| fields(&format!("{path}.{key}"), &before[key], &now[key], found));
        }
        (before, now) if before != now => {
            let short = |value: &Value| match value {
                Value::Null => "nothing".to_owned(),
                Value::Object(_) | Value::Array(_) => "a list or map".to_owned(),
                other => other.to_string().chars().take(60).collect(),
            };
            // The start-up options of Nexus may contain a password.
            let secret = ["password", "secret", "token"].iter().any(|word| path.to_lowercase().contains(word));
            found.push(if secret {
                format!("{path} has another value")
            } else {
                format!("{path}: {} → {}", short(before), short(now))
            });
        }
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn secret(data: Value) -> Export {
        let object = json!({ "apiVersion": "v1", "kind": "Secret", "metadata": { "name": "root" }, "data": data });
        let (file, version, kind, name) = (String::new(), "v1".into(), "Secret".into(), "root".into());
        Export { objects: vec![Manifest { file, api_version: version, kind, name, object }], workload: Vec::new() }
    }

    #[test]
    fn of_a_secret_only_the_keys_are_named() {
        let before = secret(json!({ "password": "b2xk", "same": "c2FtZQ==", "old": "b2xk" }));
        let now = secret(json!({ "password": "bmV3", "same": "c2FtZQ==", "extra": "bmV3" }));

        let found = between(&before, &now);

        assert_eq!(found, ["Secret root: key extra is new, key old is gone, key password has another value"]);
        assert_eq!(between(&Export::default(), &now), ["Secret root is new"]);
        assert_eq!(between(&now, &Export::default()), ["Secret root is gone"]);
        assert_eq!(between(&now, &now), Vec::<String>::new());
    }

    #[test]
    fn fields_are_named_and_what_may_be_secret_is_not_shown() {
        let mut found = Vec::new();
        let (before, now) = (
            json!({ "a": 1, "rootPassword": "x", "same": 2 }),
            json!({ "a": [1], "rootPassword": "y", "same": 2, "new": "z" }),
        );

        fields("spec", &before, &now, &mut found);

        assert_eq!(
            found,
            ["spec.a: 1 → a list or map", "spec.new: nothing → \"z\"", "spec.rootPassword has another value"]
        );
    }
}
