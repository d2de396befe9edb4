//! Reads YAML strictly: the parser's options and limits.

pub(crate) mod explain;
pub(crate) mod text;
pub(crate) mod tree;

/// The limit for keys, values, lists and maps in one file. 3,000 pairs with every setting of the example have a
/// million.
pub(crate) const MAX_NODES: usize = 2_000_000;

/// The limit for nodes that aliases repeat: a hundred for each of 3,000 pairs.
pub(crate) const MAX_REPEATED: usize = 300_000;

/// Escapes the characters that JSON allows in a string and YAML does not.
pub(crate) fn escaped(json: String) -> String {
    if !json.contains(is_escaped) {
        return json;
    }
    json.chars().map(|c| if is_escaped(c) { format!("\\u{:04x}", u32::from(c)) } else { c.to_string() }).collect()
}

pub(crate) fn is_escaped(c: char) -> bool {
    c.is_control() || matches!(c, '\u{fffe}' | '\u{ffff}')
}

/// Stricter than YAML: `yes` is not a boolean, `12` is not a string, and an unknown tag is an error.
pub(crate) fn options() -> serde_saphyr::Options {
    serde_saphyr::options! {
        strict_booleans: true,
        no_schema: true,
        reject_unsupported_tags: true,
        with_snippet: false,
        alias_limits: serde_saphyr::alias_limits! { max_total_replayed_events: MAX_REPEATED },
        // Each level uses stack space. Settings have 9 levels, and the body of a webhook adds some.
        budget: serde_saphyr::budget! {
            max_depth: 32,
            max_nodes: MAX_NODES,
            max_events: 2 * MAX_NODES,
            // One anchor may serve every pair. What its aliases repeat is limited above.
            enforce_alias_anchor_ratio: false,
            max_merge_keys: MAX_NODES,
        },
    }
}
