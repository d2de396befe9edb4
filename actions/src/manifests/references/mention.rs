//! Finds what an object of any kind refers to. A key says the kind, as in `services` or `ingressClassName`, and its value the name.
//!
//! A mention is a guess until such an object is found. Pure. Start reading at [`mentions`].

use serde_json::Value;

use crate::manifests::manifest::Manifest;

/// Keys that do not end with the kind that they refer to: those of Gateway API, Istio, Kong and Traefik.
const KEYS: [(&str, &str); 6] = [
    ("backend", "service"),
    ("destination", "service"),
    ("parent", "gateway"),
    ("credential", "secret"),
    ("plugin", "kongplugin"),
    ("option", "tlsoption"),
];

/// A place in an object that may name another one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Mention {
    /// Its key or kind, reduced by [`word`].
    word: String,
    /// `None` for that of the object which has it.
    pub namespace: Option<String>,
    pub name: String,
}

impl Mention {
    /// Whether it may name an object of this kind.
    pub fn is_of_kind(&self, kind: &str) -> bool {
        self.word.ends_with(kind.to_lowercase().trim_end_matches('s'))
    }

    /// Whether it names `other`, from an object in `namespace`.
    pub fn names(&self, namespace: &str, other: &Manifest) -> bool {
        let is_there = other.namespace().is_none_or(|own| own == self.namespace.as_deref().unwrap_or(namespace));
        self.name == other.name && is_there && self.is_of_kind(&other.kind)
    }
}

/// The mentions in the `spec` and the annotations of `object`, but not below `enabled: false`.
pub fn mentions(object: &Value) -> Vec<Mention> {
    let mut found = Vec::new();
    walk("", &object["spec"], &mut found);
    walk("", &object["metadata"]["annotations"], &mut found);
    found
}

pub(super) fn walk(key: &str, value: &Value, found: &mut Vec<Mention>) {
    match value {
        Value::Object(fields) if value["enabled"] != false => {
            if let Some(name) = value[if key == "destination" { "host" } else { "name" }].as_str() {
                add(value["kind"].as_str().unwrap_or(key), value["namespace"].as_str(), name, found);
            }
            fields.iter().for_each(|(key, field)| walk(key, field, found));
        }
        Value::Array(items) => items.iter().for_each(|item| walk(key, item, found)),
        Value::String(text) => text.split(',').for_each(|part| add(key, None, part.trim(), found)),
        _ => {}
    }
}

fn add(key: &str, namespace: Option<&str>, text: &str, found: &mut Vec<Mention>) {
    // An annotation may have the URL of a Service, such as that of a login.
    let url = text.split_once("://").map(|(_, rest)| rest).filter(|rest| key.contains('/') && rest.contains(".svc"));
    let word = if url.is_some() { "service".into() } else { word(key) };
    let places = if let Some(both) = text.strip_suffix("@kubernetescrd") {
        // Traefik joins the namespace and the name with a dash, which both may contain.
        both.match_indices('-').map(|(at, _)| (Some(&both[..at]), &both[at + 1..])).collect()
    } else if word == "service" {
        let mut host = url.unwrap_or(text).split([':', '/']).next().unwrap_or_default().split('.');
        let name = host.next().unwrap_or_default();
        vec![(host.next().or(namespace), name)]
    } else {
        vec![text.split_once('/').map_or((namespace, text), |(namespace, name)| (Some(namespace), name))]
    };
    let valid = places.into_iter().filter(|(namespace, name)| is_name(name) && namespace.is_none_or(is_name));
    found.extend(valid.map(|(namespace, name)| Mention {
        word: word.clone(),
        namespace: namespace.map(str::to_owned),
        name: name.to_owned(),
    }));
}

/// `secret` for `secretName`, `secretRefs` and `example.org/secret`.
fn word(key: &str) -> String {
    let letters = key.rsplit('/').next().unwrap_or_default().replace(['-', '_', '.'], "").to_lowercase();
    let word = ["s", "name", "ref", "s"].iter().fold(letters.as_str(), |word, end| word.trim_end_matches(end));
    KEYS.iter().find(|(key, _)| *key == word).map_or(word, |(_, kind)| kind).to_owned()
}

/// Whether an object can have this name. It becomes part of a URL.
fn is_name(text: &str) -> bool {
    let is_plain = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit();
    text.len() <= 253 && text.starts_with(is_plain) && text.chars().all(|c| is_plain(c) || c == '-' || c == '.')
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::testing::yaml;

    #[test]
    fn controllers_name_objects_in_many_ways() {
        for (spec, kind, expected) in [
            ("{ to: { kind: Service, name: web } }", "Service", "web"),
            ("{ routes: [{ kind: Rule, services: [{ name: web }] }] }", "Service", "web"),
            ("{ route: [{ destination: { host: web.tools.svc.cluster.local } }] }", "Service", "tools/web"),
            ("{ service: 'web:8081', url: 'http://other.tools.svc' }", "Service", "web"),
            ("{ example.org/auth-url: 'http://login.auth.svc:4180/check' }", "Service", "auth/login"),
            ("{ parentRefs: [{ name: main, namespace: edge }] }", "Gateway", "edge/main"),
            ("{ ingressClassName: nginx }", "IngressClass", "nginx"),
            ("{ kubernetes.io/ingress.class: nginx }", "IngressClass", "nginx"),
            ("{ enabled: false, ingressClassName: nginx }", "IngressClass", ""),
            ("{ cert-manager.io/cluster-issuer: corp }", "ClusterIssuer", "corp"),
            ("{ example.org/router.middlewares: 'a-b-c@kubernetescrd, d@file' }", "Middleware", "a/b-c a-b/c"),
            ("{ example.org/auth-secret: '../Not a name' }", "Secret", ""),
        ] {
            let found = mentions(&json!({ "spec": yaml::<Value>(spec) }));

            let shown =
                |one: &Mention| one.namespace.as_ref().map_or(one.name.clone(), |own| format!("{own}/{}", one.name));
            let names: Vec<String> = found.iter().filter(|one| one.is_of_kind(kind)).map(shown).collect();
            assert_eq!(names.join(" "), expected, "{spec}");
        }
    }
}
