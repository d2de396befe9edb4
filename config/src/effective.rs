//! Prints the effective settings as a valid settings file, with the origin of each value.
//!
//! In: [`Loaded`] settings. Out: the text of `understudy check --explain`.

use std::collections::BTreeSet;
use std::fmt::Write;

use crate::Loaded;
use crate::check::is_secret_header;
use crate::load::expand::watch_only::unused_keys;
use crate::load::merged::{Origin, one_line};
use crate::yaml::tree::{Key, Node, Scalar, Tree};
use crate::yaml::{escaped, is_escaped};

const HEAD: &str = "\
# All settings that are in force; the comment behind a value says where it comes from.
# Secrets are shown as references only. URLs and bodies are shown whole: remove tokens from them before you share this.
";

/// The column of comments, if the line is short enough.
const COMMENTS: usize = 56;

impl Loaded {
    /// All settings in the full form, as YAML with the origin of each value.
    #[must_use]
    pub fn effective(&self) -> String {
        let json = escaped(serde_json::to_string(&self.config).expect("settings have text keys"));
        let tree = Tree::read(&json).expect("JSON is YAML");
        let mut page = Page { loaded: self, unused: unused_keys(&self.config), text: HEAD.to_owned() };
        page.map(&tree, &Key::root(), "", "");
        page.text
    }
}

struct Page<'a> {
    loaded: &'a Loaded,
    unused: BTreeSet<Key>,
    text: String,
}

impl Page<'_> {
    /// - `first`: the prefix of the first key; `indent` is that of the others.
    fn map(&mut self, tree: &Tree, key: &Key, first: &str, indent: &str) {
        let Node::Map(entries) = &tree.node else { return };
        let mut before = first;
        for entry in entries {
            let key = key.key(&entry.key);
            // Omit empty values that the user did not write.
            if is_nothing(&entry.value) && self.loaded.written.get(&key).is_none() {
                continue;
            }
            if self.unused.contains(&key) && !self.is_in_the_file(&key) {
                continue;
            }
            self.value(&entry.value, &key, &format!("{before}{}:", scalar(&Scalar::Text(entry.key.clone()))), indent);
            before = indent;
        }
    }

    /// - `before`: the line so far.
    fn value(&mut self, tree: &Tree, key: &Key, before: &str, indent: &str) {
        let deeper = format!("{indent}  ");
        match &tree.node {
            Node::Map(entries) if !entries.is_empty() => {
                self.line(before, None);
                self.map(tree, key, &deeper, &deeper);
            }
            Node::List(items) if items.iter().any(|item| matches!(&item.node, Node::Map(map) if !map.is_empty())) => {
                self.line(before, None);
                for (n, item) in items.iter().enumerate() {
                    let (key, dash) = (key.item(n), format!("{deeper}- "));
                    match &item.node {
                        Node::Map(entries) if !entries.is_empty() => {
                            self.map(item, &key, &dash, &format!("{deeper}  "));
                        }
                        _ => self.line(&format!("{dash}{}", one_line(item)), Some(&key)),
                    }
                }
            }
            Node::List(items) => {
                let words: Vec<String> = items
                    .iter()
                    .map(|item| match &item.node {
                        Node::Scalar(value) => scalar(value),
                        Node::List(_) | Node::Map(_) => one_line(item),
                    })
                    .collect();
                self.line(&format!("{before} [{}]", words.join(", ")), Some(key));
            }
            Node::Map(_) => self.line(&format!("{before} {{}}"), Some(key)),
            Node::Scalar(value) => {
                let shown = without_secret(key, value).unwrap_or_else(|| scalar(value));
                self.line(&format!("{before} {shown}"), Some(key));
            }
        }
    }

    /// A line, with the origin of `key` if there is one.
    fn line(&mut self, line: &str, key: Option<&Key>) {
        let written = match key {
            Some(key) => writeln!(self.text, "{line:COMMENTS$} # {}", self.origin(key)),
            None => writeln!(self.text, "{line}"),
        };
        written.expect("a text takes everything");
    }

    fn is_in_the_file(&self, key: &Key) -> bool {
        let written = &self.loaded.written;
        written.get(key).is_some() && written.origin(key).is_none()
    }

    fn origin(&self, key: &Key) -> String {
        let Loaded { written, .. } = self.loaded;
        if written.get(key).is_none() {
            return "default".to_owned();
        }
        if let Some(name) = written.given_by(key) {
            return name.to_owned();
        }
        match written.origin(key) {
            Some(Origin::Default) => "default".to_owned(),
            Some(_) => format!("from {}", written.written_at(key)),
            None => {
                let file = self.loaded.file();
                let name = file.rsplit('/').next().unwrap_or(file);
                format!("{name}:{}", self.loaded.place(key).line)
            }
        }
    }
}

fn is_nothing(tree: &Tree) -> bool {
    match &tree.node {
        Node::Scalar(value) => *value == Scalar::Nothing,
        Node::List(items) => items.is_empty(),
        Node::Map(entries) => entries.iter().all(|entry| is_nothing(&entry.value)),
    }
}

/// Replaces a value that contains a secret in clear text. `understudy check` reports such a value as an error.
fn without_secret(key: &Key, value: &Scalar) -> Option<String> {
    let Scalar::Text(text) = value else { return None };
    let in_headers = key.parent().is_some_and(|around| around.name() == Some("headers"));
    if in_headers && key.name().is_some_and(is_secret_header) {
        return Some("hidden".to_owned());
    }
    let mut url = url::Url::parse(text).ok().filter(|url| !url.username().is_empty() || url.password().is_some())?;
    url.set_username("hidden").and_then(|()| url.set_password(None)).ok()?;
    Some(scalar(&Scalar::Text(url.into())))
}

/// Quotes a text only if YAML would read it as something else.
fn scalar(value: &Scalar) -> String {
    let Scalar::Text(text) = value else { return value.to_string() };
    let is_plain = text.bytes().all(|b| b.is_ascii_alphanumeric() || b"_./-:= ".contains(&b))
        && !text.contains(": ")
        && !text.starts_with([' ', ':', '='])
        && !text.starts_with("- ")
        && !text.ends_with([' ', ':', '-'])
        && Tree::read(text).is_ok_and(|read| read.text() == Some(text));
    if is_plain {
        text.clone()
    } else if text.contains(is_escaped) {
        value.to_string()
    } else {
        format!("'{}'", text.replace('\'', "''"))
    }
}
