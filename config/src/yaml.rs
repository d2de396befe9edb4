//! How settings are read as YAML: the rules of the parser, and what it takes at most.

pub(crate) mod explain;
pub(crate) mod text;
pub(crate) mod tree;

/// Keys, values, lists and maps in one file of YAML. 3,000 pairs with every setting and every comment of the example have a million.
pub(crate) const MAX_NODES: usize = 2_000_000;

/// How many of them aliases may repeat: a hundred in each of 3,000 pairs.
pub(crate) const MAX_REPEATED: usize = 300_000;

/// `json` with those characters escaped that JSON allows in a text and YAML does not.
pub(crate) fn escaped(json: String) -> String {
    if !json.contains(is_escaped) {
        return json;
    }
    json.chars().map(|c| if is_escaped(c) { format!("\\u{:04x}", u32::from(c)) } else { c.to_string() }).collect()
}

pub(crate) fn is_escaped(c: char) -> bool {
    c.is_control() || matches!(c, '\u{fffe}' | '\u{ffff}')
}

/// Strict where YAML is lax: `yes` is no truth value, `12` is no text, an unknown tag is an error.
pub(crate) fn options() -> serde_saphyr::Options {
    serde_saphyr::options! {
        strict_booleans: true,
        no_schema: true,
        reject_unsupported_tags: true,
        with_snippet: false,
        alias_limits: serde_saphyr::alias_limits! { max_total_replayed_events: MAX_REPEATED },
        // Each level takes the stack of a thread; settings have 9 of them, the body of a webhook some more.
        budget: serde_saphyr::budget! {
            max_depth: 32,
            max_nodes: MAX_NODES,
            max_events: 2 * MAX_NODES,
            // One anchor may serve every pair: what its aliases repeat is counted above.
            enforce_alias_anchor_ratio: false,
            max_merge_keys: MAX_NODES,
        },
    }
}
