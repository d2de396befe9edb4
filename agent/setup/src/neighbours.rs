//! The pairs that the settings in a directory have already. `init` for another Nexus adds its pair, and leaves every other line as it is.
//!
//! Pure. Start reading at [`Neighbours::of`].

use std::net::IpAddr;

use anyhow::{Context as _, Result};
use serde_json::Value;

use crate::pod::items;

/// Where a pair stands among others.
#[derive(Debug, Clone, Default)]
pub struct Neighbours {
    /// The namespaces of the other pairs that fail over; empty if there are none.
    pub namespaces: Vec<String>,
    /// The name of the pair, if that of its resource is taken.
    pub name: Option<String>,
    /// What the names of its password, CA and key end with.
    pub suffix: String,
    sites: Value,
}

impl Neighbours {
    /// - `settings`: the text of the existing file.
    /// - `resource`: `NAMESPACE/NAME` of the Nexus that is set up.
    pub fn of(settings: &str, resource: &str) -> Self {
        let all = parsed(settings);
        let (own, others): (Vec<&Value>, Vec<_>) =
            items(&all["pairs"]).partition(|pair| pair["nexus"]["resource"] == resource);
        let namespaces: Vec<String> = others.iter().filter_map(|pair| Some(split(pair)?.0.to_owned())).collect();
        if namespaces.is_empty() {
            return Self::default();
        }
        let usual = resource.rsplit('/').next().unwrap_or_default();
        let is_taken =
            others.iter().any(|pair| pair["name"].as_str().or(split(pair).map(|(_, name)| name)) == Some(usual));
        let name = own.first().and_then(|pair| pair["name"].as_str()).map(str::to_owned);
        let name = name.or(is_taken.then(|| resource.replace('/', "-")));
        let is_first = own.iter().any(|pair| pair["nexus"]["password"] == "file:secrets/nexus");
        let suffix = if is_first { String::new() } else { format!("-{}", name.as_deref().unwrap_or(usual)) };
        Self { namespaces, name, suffix, sites: all["sites"].clone() }
    }

    /// Whether the file names another address for the Nexus of `site`.
    pub fn has_other_address(&self, site: &str, address: IpAddr) -> bool {
        !self.namespaces.is_empty() && self.sites[site]["nexus"] != address.to_string()
    }
}

fn parsed(settings: &str) -> Value {
    serde_saphyr::from_str(settings.trim_start_matches('\u{feff}')).unwrap_or_default()
}

fn split(pair: &Value) -> Option<(&str, &str)> {
    pair["nexus"]["resource"].as_str()?.split_once('/')
}

/// The position of the pair of `resource` in `settings`.
pub fn position(settings: &str, resource: &str) -> Option<usize> {
    items(&parsed(settings)["pairs"]).position(|pair| pair["nexus"]["resource"] == resource)
}

/// `settings` with `pair` in place of the pair of `resource`, or after the last one.
///
/// - `pair`: an item of a list, indented by two spaces.
///
/// # Errors
/// If the pairs are not written as a list of lines.
pub fn with_pair(settings: &str, resource: &str, pair: &str) -> Result<String> {
    let rest = |text: &str| {
        let mut all = parsed(text);
        all.get_mut("pairs")?.as_array_mut()?.retain(|pair| pair["nexus"]["resource"] != resource);
        Some(all)
    };
    let changed = spliced(settings, position(settings, resource), pair);
    let changed = changed.filter(|changed| position(changed, resource).is_some() && rest(changed) == rest(settings));
    changed.with_context(|| format!("the pair cannot be added to this form of `pairs`. Add it by hand:\n{pair}"))
}

fn spliced(settings: &str, replaced: Option<usize>, pair: &str) -> Option<String> {
    let mut lines: Vec<String> = settings.lines().map(str::to_owned).collect();
    let first = lines.iter().position(|line| line.starts_with("pairs:"))? + 1;
    let is_inside = |n: &usize| lines[*n].starts_with([' ', '-']);
    let block = (first..lines.len()).take_while(|n| is_inside(n) || lines[*n].is_empty() || lines[*n].starts_with('#'));
    let end = block.filter(is_inside).last()? + 1;
    let indent = " ".repeat(lines[first..end].iter().find(|line| line.trim_start().starts_with('-'))?.find('-')?);
    let starts: Vec<usize> =
        (first..end).filter(|n| lines[*n].starts_with(&format!("{indent}-"))).chain([end]).collect();
    let range = match replaced {
        Some(n) => *starts.get(n)?..*starts.get(n + 1)?,
        None => end..end,
    };
    lines.splice(range, pair.lines().map(|line| line.replacen("  ", &indent, 1)));
    let newline = if settings.contains("\r\n") { "\r\n" } else { "\n" };
    Some(lines.join(newline) + newline)
}
