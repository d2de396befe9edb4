//! The settings tree, merged from the file, the environment and the expanded short form, with the origin of each value.
//!
//! [`MergedSettings::read`] deserializes the result, or a part of it.

use std::collections::BTreeMap;
use std::fmt::{Arguments, Write};
use std::path::{Path, PathBuf};

use serde::de::DeserializeOwned;

use crate::yaml::tree::{Key, Node, Position, Scalar, Tree};
use crate::yaml::{explain, options};

/// Settings with their origins.
#[derive(Debug, Clone)]
pub(crate) struct MergedSettings {
    tree: Tree,
    /// The origin of each value that is not taken from the file as it is.
    origins: BTreeMap<Key, Origin>,
    is_changed: bool,
}

/// Where a setting comes from, if not from the file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Origin {
    /// Set by this variable or command-line argument.
    Given(String),
    /// Derived from this key.
    Follows(Key),
    /// A default.
    Default,
}

/// What is wrong with a setting.
#[derive(Debug)]
pub(crate) struct SettingError {
    pub(crate) key: Key,
    pub(crate) at: Position,
    pub(crate) message: String,
    /// How many characters after the place may be shown.
    pub(crate) shown: usize,
}

impl MergedSettings {
    pub(crate) fn new(tree: Tree) -> Self {
        Self { tree, origins: BTreeMap::new(), is_changed: false }
    }

    /// Whether anything was added to the file's content, or overridden.
    pub(crate) fn is_changed(&self) -> bool {
        self.is_changed
    }

    pub(crate) fn tree(&self) -> &Tree {
        &self.tree
    }

    pub(crate) fn get(&self, key: &Key) -> Option<&Tree> {
        self.tree.get(key)
    }

    pub(crate) fn text(&self, key: &Key) -> Option<&str> {
        self.get(key)?.text()
    }

    /// Overrides the value at `key`. For a map, only the keys in `value` are overridden.
    pub(crate) fn lay_over(&mut self, key: &Key, value: Tree, given_by: &str) {
        match (self.get(key).map(|known| &known.node), value.node) {
            (Some(Node::Map(_)), Node::Map(entries)) => {
                entries.into_iter().for_each(|entry| self.lay_over(&key.key(&entry.key), entry.value, given_by));
            }
            (_, node) => self.set(key, node, Origin::Given(given_by.to_owned())),
        }
    }

    /// Adds `value` at `key`, unless that key is set or one of its parents is not a map.
    pub(crate) fn add(&mut self, key: &Key, value: impl Into<Node>, origin: Origin) {
        if self.get(key).is_none() && self.has_room(key) {
            self.set(key, value.into(), origin);
        }
    }

    /// The same for each value in a map, so that writing one key drops none of the others.
    pub(crate) fn add_each(&mut self, key: &Key, value: serde_json::Value, origin: &Origin) {
        match value {
            serde_json::Value::Object(fields) if self.get(key).is_some() => {
                fields.into_iter().for_each(|(name, value)| self.add_each(&key.key(&name), value, origin));
            }
            value => self.add(key, value, origin.clone()),
        }
    }

    /// Adds an item to the list at `key`, unless it has one of that name.
    pub(crate) fn push_named(&mut self, key: &Key, item: serde_json::Value, origin: Origin) {
        let count = self.get(key).map_or(0, Tree::len);
        if (0..count).all(|n| self.text(&key.item(n).key("name")) != item["name"].as_str()) {
            self.set(&key.item(count), item.into(), origin);
        }
    }

    /// Records a more precise origin for a part of an added value.
    pub(crate) fn attribute(&mut self, key: &Key, origin: Origin) {
        self.origins.insert(key.clone(), origin);
    }

    /// Replaces the derived value at `key` by the one at `source`, if there is one, with the position of each of its parts.
    pub(crate) fn take_from(&mut self, key: &Key, source: &Key) {
        let Some(value) = self.get(source).cloned() else { return };
        let at = self.tree.place(source);
        self.tree.graft(key, value, at);
        self.origins.insert(key.clone(), Origin::Follows(source.clone()));
    }

    /// Copies the value at `source` to `key`, unless `key` is set.
    pub(crate) fn copy(&mut self, key: &Key, source: &Key) {
        if let Some(value) = self.get(source).cloned() {
            self.add(key, value.node, Origin::Follows(source.clone()));
        }
    }

    /// Makes `key` equal to `source`.
    ///
    /// # Errors
    /// If `key` is set to a different value.
    pub(crate) fn same(&mut self, key: &Key, source: &Key) -> Result<(), SettingError> {
        match (self.get(key), self.get(source)) {
            (Some(known), Some(value)) if known != value => {
                Err(self.wrong(key, format!("{key} and {source} contradict each other: remove {key}")))
            }
            _ => {
                self.copy(key, source);
                Ok(())
            }
        }
    }

    /// Replaces the value at `key` by a normalized one with the same meaning.
    pub(crate) fn correct(&mut self, key: &Key, value: Node) {
        let at = self.tree.place(key);
        self.tree.set(key, value, at);
        self.is_changed = true;
    }

    /// Lets `change` rewrite the tree without changing its meaning. It returns whether it has.
    pub(crate) fn rewrite(&mut self, change: impl FnOnce(&mut Tree) -> bool) {
        self.is_changed |= change(&mut self.tree);
    }

    /// Resolves every relative path against the directory of `file`, and returns that directory.
    pub(crate) fn resolve_paths_beside(&mut self, file: &Path) -> PathBuf {
        let directory = directory_of(file);
        resolve(&mut self.tree, "", &mut |path| directory.join(path));
        self.is_changed = true;
        directory
    }

    /// The same for the full form. Its paths once began at the working directory, so one that exists there stays there.
    pub(crate) fn resolve_paths_of_full_form(&mut self, file: &Path) {
        let directory = directory_of(file);
        resolve(&mut self.tree, "", &mut |path| {
            self.is_changed |= path.is_relative();
            std::path::absolute(path)
                .ok()
                .filter(|here| path.is_relative() && here.exists())
                .unwrap_or_else(|| directory.join(path))
        });
    }

    fn has_room(&self, key: &Key) -> bool {
        let Some(around) = key.parent() else { return false };
        match self.get(&around) {
            Some(tree) => matches!(tree.node, Node::Map(_)),
            None => self.has_room(&around),
        }
    }

    fn set(&mut self, key: &Key, value: Node, origin: Origin) {
        let at = match &origin {
            Origin::Follows(source) => self.tree.place(source),
            Origin::Given(_) | Origin::Default => self.tree.place(key),
        };
        self.tree.set(key, value, at);
        self.origins.insert(key.clone(), origin);
        self.is_changed = true;
    }

    /// The key that the user wrote and `key` is derived from. That is where an error must be fixed.
    pub(crate) fn written_at<'a>(&'a self, key: &'a Key) -> &'a Key {
        match self.origin(key) {
            Some(Origin::Follows(source)) => self.written_at(source),
            Some(Origin::Given(_) | Origin::Default) | None => key,
        }
    }

    /// The origin of `key`, unless it is written in the file.
    pub(crate) fn origin(&self, key: &Key) -> Option<&Origin> {
        self.origins.get(key).or_else(|| self.origin(&key.parent()?))
    }

    /// The variable that `key` ultimately comes from.
    pub(crate) fn given_by(&self, key: &Key) -> Option<&str> {
        match self.origin(key)? {
            Origin::Given(name) => Some(name),
            Origin::Follows(source) => self.given_by(source),
            Origin::Default => None,
        }
    }

    pub(crate) fn wrong(&self, key: &Key, message: impl Into<String>) -> SettingError {
        let name = self.get(key).and_then(|_| key.name());
        let shown = name.map_or(0, |name| name.chars().count());
        SettingError { key: key.clone(), at: self.tree.place(key), message: message.into(), shown }
    }

    /// Deserializes the value at `key`.
    ///
    /// # Errors
    /// The error, and the key that causes it.
    pub(crate) fn read<T: DeserializeOwned>(&self, key: &Key) -> Result<T, SettingError> {
        let Some(tree) = self.get(key) else { return Err(self.wrong(key, format!("{key} is missing: add it"))) };
        // The parser's errors name a line. With one value on each line, that identifies the key.
        serde_saphyr::from_str_with_options(&in_lines(tree), options()).map_err(|error| {
            let explain::Fault { at, message, shown } = explain::Fault::of(&error);
            let (key, at) = at_line(tree, key, at.map_or(1, |at| at.line));
            SettingError { key, at, message, shown }
        })
    }
}

/// The keys whose values are paths.
const PATHS: [&str; 9] = ["bundle", "ca", "certificate", "config", "file", "key", "keyring", "kubeconfig", "manifest"];

/// The keys whose content belongs to other programs, and has no paths to resolve.
pub(crate) const NOT_OURS: [&str; 12] = [
    "body",
    "contains",
    "equals",
    "expect_text",
    "form",
    "headers",
    "image_registry",
    "not_contains",
    "patch",
    "pattern",
    "private",
    "text",
];

fn directory_of(file: &Path) -> PathBuf {
    std::path::absolute(file).ok().and_then(|file| Some(file.parent()?.to_owned())).unwrap_or_default()
}

fn resolve(tree: &mut Tree, key: &str, to: &mut dyn FnMut(&Path) -> PathBuf) {
    match &mut tree.node {
        Node::Scalar(Scalar::Text(text)) => match text.strip_prefix("file:") {
            Some(path) => *text = format!("file:{}", to(Path::new(path)).display()),
            // A secret may also be a reference to a variable.
            None if PATHS.contains(&key) && !text.starts_with("env:") => {
                *text = to(Path::new(text)).display().to_string()
            }
            None => {}
        },
        Node::Scalar(_) => {}
        Node::List(items) => items.iter_mut().for_each(|item| resolve(item, "", to)),
        Node::Map(entries) => entries
            .iter_mut()
            .filter(|entry| !NOT_OURS.contains(&entry.key.as_str()))
            .for_each(|entry| resolve(&mut entry.value, &entry.key, to)),
    }
}

/// `tree` as JSON, with each key and each value on its own line.
fn in_lines(tree: &Tree) -> String {
    let mut text = String::new();
    lines(tree, &Key::root(), "", &mut |line, _, _| writeln!(text, "{line}").expect("a text takes everything"));
    text
}

/// `tree` on one line.
pub(crate) fn one_line(tree: &Tree) -> String {
    in_lines(tree).replace(":\n", ": ").replace('\n', "")
}

/// The key on line `wanted` (from 1) of the output of [`in_lines`], and its position in the file.
fn at_line(tree: &Tree, key: &Key, wanted: u64) -> (Key, Position) {
    let (mut number, mut found) = (0, (key.clone(), tree.at));
    lines(tree, key, "", &mut |_, key, at| {
        number += 1;
        if number == wanted {
            found = (key.clone(), at);
        }
    });
    found
}

/// Calls `line` for each line of [`in_lines`], with its key and that key's position.
fn lines(tree: &Tree, key: &Key, before: &str, line: &mut impl FnMut(Arguments<'_>, &Key, Position)) {
    let comma = |n| if n == 0 { "" } else { "," };
    match &tree.node {
        Node::Scalar(scalar) => line(format_args!("{before}{scalar}"), key, tree.at),
        Node::List(items) => {
            line(format_args!("{before}["), key, tree.at);
            items.iter().enumerate().for_each(|(n, item)| lines(item, &key.item(n), comma(n), line));
            line(format_args!("]"), key, tree.at);
        }
        Node::Map(entries) => {
            line(format_args!("{before}{{"), key, tree.at);
            for (n, entry) in entries.iter().enumerate() {
                let key = key.key(&entry.key);
                line(format_args!("{}{}:", comma(n), Scalar::Text(entry.key.clone())), &key, entry.at);
                lines(&entry.value, &key, "", line);
            }
            line(format_args!("}}"), key, tree.at);
        }
    }
}
