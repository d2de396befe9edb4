//! Rewrites the natural spellings of a setting into its one full spelling, before anything else reads the file.
//!
//! Only what cannot mean anything else is rewritten. Every other value stays, and is refused at its own key. Start reading at
//! [`normalize`].

use std::ops::RangeInclusive;

use super::merged::NOT_OURS;
use crate::yaml::tree::{Entry, Node, Scalar, Tree};

/// The maps that may be written as the value of their main key: the name of the map, and that key.
pub(crate) const MAIN_KEYS: [(&str, &str); 6] =
    [("heartbeat", "url"), ("http", "url"), ("nexus", "url"), ("read", "url"), ("tcp", "address"), ("webhook", "url")];

/// The lists that may be written as their only item.
pub(crate) const LISTS: [&str; 5] = ["expect_json", "notify", "redirects_to", "route", "self_checks"];

/// Rewrites the whole file. Returns whether anything has changed.
pub(crate) fn normalize(file: &mut Tree) -> bool {
    below(file, "")
}

/// - `name`: the key of `tree`, or of the list that it is an item of.
fn below(tree: &mut Tree, name: &str) -> bool {
    match &mut tree.node {
        Node::Scalar(_) => name == "pairs" && is_url(tree) && wrap_in_map(tree, "url"),
        Node::List(items) => items.iter_mut().fold(false, |changed, item| below(item, name) | changed),
        Node::Map(entries) => entries.iter_mut().fold(false, |changed, entry| entry_of(name, entry) | changed),
    }
}

fn entry_of(map: &str, Entry { key, value, .. }: &mut Entry) -> bool {
    let is_request = matches!(map, "http" | "pairs" | "webhook" | "read");
    let changed = match (key.as_str(), &value.node) {
        ("expect", _) if is_request && map != "read" => status_codes(value),
        ("method", Node::Scalar(Scalar::Text(method))) if is_request && *method != method.to_uppercase() => {
            value.node = Node::Scalar(Scalar::Text(method.to_uppercase()));
            true
        }
        ("headers", _) if is_request => header_values(value),
        // The names below these keys are the user's.
        (key, _)
            if NOT_OURS.contains(&key) || matches!(key, "labels" | "secrets" | "secret_headers" | "sites" | "with") =>
        {
            return false;
        }
        ("expect_json", _) if map == "webhook" => false,
        ("redirects_to", Node::Scalar(Scalar::Text(_))) => wrap_in_list(value),
        (key, Node::Map(entries)) if LISTS.contains(&key) && !entries.is_empty() => wrap_in_list(value),
        // Of a probe, `nexus` names an aspect.
        ("nexus", _) if map != "pairs" || !is_url(value) => false,
        (key, Node::Scalar(Scalar::Text(_))) if let Some((_, main)) = MAIN_KEYS.iter().find(|(of, _)| *of == key) => {
            wrap_in_map(value, main)
        }
        _ => false,
    };
    changed | (key != "headers" && below(value, key))
}

fn is_url(tree: &Tree) -> bool {
    tree.text().is_some_and(|text| text.starts_with("http://") || text.starts_with("https://"))
}

fn wrap_in_map(tree: &mut Tree, key: &str) -> bool {
    tree.node = Node::Map(vec![Entry { key: key.to_owned(), at: tree.at, value: tree.clone() }]);
    true
}

fn wrap_in_list(tree: &mut Tree) -> bool {
    tree.node = Node::List(vec![tree.clone()]);
    true
}

/// A header is a text, also where it looks like a number.
fn header_values(headers: &mut Tree) -> bool {
    let Node::Map(entries) = &mut headers.node else { return false };
    let mut changed = false;
    for node in entries.iter_mut().map(|entry| &mut entry.value.node) {
        // Other numbers may be spelled differently than they are printed, such as 1.10.
        if let Node::Scalar(value @ (Scalar::Bool(_) | Scalar::Unsigned(_))) = node {
            (*value, changed) = (Scalar::Text(value.to_string()), true);
        }
    }
    changed
}

/// `200`, `'200'`, `2xx` and `200-299`, alone or in a list, become a list of numbers.
fn status_codes(tree: &mut Tree) -> bool {
    let items = match &tree.node {
        Node::Scalar(Scalar::Unsigned(_) | Scalar::Text(_)) => vec![tree.clone()],
        Node::List(items) if items.iter().any(|item| item.text().is_some()) => items.clone(),
        _ => return false,
    };
    let codes = |item: Tree| match item.text().and_then(range) {
        Some(codes) => codes.map(|code| Tree { at: item.at, node: Node::Scalar(Scalar::Unsigned(code)) }).collect(),
        None => vec![item],
    };
    tree.node = Node::List(items.into_iter().flat_map(codes).collect());
    true
}

fn range(text: &str) -> Option<RangeInclusive<u64>> {
    let code = |text: &str| text.trim().parse().ok().filter(|code| (100..600).contains(code));
    let (first, last) = match (text.to_ascii_lowercase().strip_suffix("xx"), text.split_once('-')) {
        (Some(class), _) => (code(&format!("{class}00"))?, code(&format!("{class}99"))?),
        (None, Some((first, last))) => (code(first)?, code(last)?),
        (None, None) => (code(text)?, code(text)?),
    };
    (first <= last).then_some(first..=last)
}
