//! A YAML document as a tree of values with their positions.
//!
//! Checks take line numbers from it, and overrides from the environment are merged into it. For deserialization, see
//! [`load`](crate::load).

use std::fmt;

use serde::de::{self, Deserialize, Deserializer, MapAccess, SeqAccess, Visitor};
use serde_saphyr::Spanned;

use crate::yaml::{escaped, options};

/// A value and its position.
#[derive(Debug, Clone)]
pub(crate) struct Tree {
    pub(crate) at: Position,
    pub(crate) node: Node,
}

/// Line and column, both from 1.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Position {
    /// The line.
    pub line: u64,
    /// The column.
    pub column: u64,
}

/// A value without its position.
#[derive(Debug, Clone)]
pub(crate) enum Node {
    Scalar(Scalar),
    List(Vec<Tree>),
    Map(Vec<Entry>),
}

#[derive(Debug, Clone, PartialEq)]
pub(crate) enum Scalar {
    Nothing,
    Bool(bool),
    Signed(i64),
    Unsigned(u64),
    Float(f64),
    Text(String),
}

#[derive(Debug, Clone)]
pub(crate) struct Entry {
    pub(crate) key: String,
    pub(crate) at: Position,
    pub(crate) value: Tree,
}

impl From<serde_json::Value> for Node {
    fn from(value: serde_json::Value) -> Self {
        let tree = |value| Tree { at: Position::default(), node: Node::from(value) };
        match value {
            serde_json::Value::Null => Node::Scalar(Scalar::Nothing),
            serde_json::Value::Bool(value) => Node::Scalar(Scalar::Bool(value)),
            serde_json::Value::Number(value) => Node::Scalar(match value.as_u64() {
                Some(value) => Scalar::Unsigned(value),
                None => Scalar::Float(value.as_f64().unwrap_or_default()),
            }),
            serde_json::Value::String(value) => Node::Scalar(Scalar::Text(value)),
            serde_json::Value::Array(items) => Node::List(items.into_iter().map(tree).collect()),
            serde_json::Value::Object(fields) => {
                let entry = |(key, value)| Entry { key, at: Position::default(), value: tree(value) };
                Node::Map(fields.into_iter().map(entry).collect())
            }
        }
    }
}

/// In a form that is both YAML and JSON.
impl fmt::Display for Scalar {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Scalar::Nothing => f.write_str("null"),
            Scalar::Bool(value) => value.fmt(f),
            Scalar::Signed(value) => value.fmt(f),
            Scalar::Unsigned(value) => value.fmt(f),
            Scalar::Float(value) if value.is_nan() => f.write_str(".nan"),
            Scalar::Float(value) if value.is_infinite() => f.write_str(if *value > 0.0 { ".inf" } else { "-.inf" }),
            Scalar::Float(value) => write!(f, "{value:?}"),
            Scalar::Text(value) => f.write_str(&escaped(serde_json::Value::from(value.as_str()).to_string())),
        }
    }
}

/// The position is ignored.
impl PartialEq for Tree {
    fn eq(&self, other: &Self) -> bool {
        match (&self.node, &other.node) {
            (Node::Scalar(one), Node::Scalar(two)) => one == two,
            (Node::List(one), Node::List(two)) => one == two,
            (Node::Map(one), Node::Map(two)) => {
                let same = |entry: &Entry| two.iter().any(|other| other.key == entry.key && other.value == entry.value);
                one.len() == two.len() && one.iter().all(same)
            }
            _ => false,
        }
    }
}

impl Tree {
    /// Reads `text`.
    ///
    /// # Errors
    /// If it is not exactly one YAML document.
    pub(crate) fn read(text: &str) -> Result<Self, serde_saphyr::Error> {
        serde_saphyr::from_str_with_options(text, options())
    }

    /// The position of `key`, or of the nearest enclosing key if it is not written.
    pub(crate) fn place(&self, key: &Key) -> Position {
        let (mut at, mut tree) = (self.at, self);
        for segment in &key.0 {
            let Some(below) = tree.below(segment) else { break };
            (at, tree) = below;
        }
        at
    }

    /// The value at `key`.
    pub(crate) fn get(&self, key: &Key) -> Option<&Tree> {
        key.0.iter().try_fold(self, |tree, segment| Some(tree.below(segment)?.1))
    }

    /// The position and the value of `segment` in this map or list.
    fn below(&self, segment: &Segment) -> Option<(Position, &Tree)> {
        match (segment, &self.node) {
            (Segment::Name(name), Node::Map(entries)) => {
                entries.iter().find(|entry| &entry.key == name).map(|entry| (entry.at, &entry.value))
            }
            (Segment::Number(number), Node::List(items)) => items.get(*number).map(|item| (item.at, item)),
            _ => None,
        }
    }

    /// Sets `key` to `value`, with the position `at`. Missing maps on the way are created; a list grows by one item at most.
    pub(crate) fn set(&mut self, key: &Key, value: Node, at: Position) {
        let mut tree = self;
        for segment in &key.0 {
            tree = match segment {
                Segment::Name(name) => {
                    if !matches!(tree.node, Node::Map(_)) {
                        tree.node = Node::Map(Vec::new());
                    }
                    let Node::Map(entries) = &mut tree.node else { return };
                    let known = entries.iter().position(|entry| &entry.key == name).unwrap_or_else(|| {
                        let value = Tree { at, node: Node::Scalar(Scalar::Nothing) };
                        entries.push(Entry { key: name.clone(), at, value });
                        entries.len() - 1
                    });
                    &mut entries[known].value
                }
                Segment::Number(number) => {
                    let Node::List(items) = &mut tree.node else { return };
                    items.extend((*number == items.len()).then_some(Tree { at, node: Node::Scalar(Scalar::Nothing) }));
                    let Some(item) = items.get_mut(*number) else { return };
                    item
                }
            };
        }
        *tree = Tree::of(value, at);
    }

    /// Replaces the entry `key` of a map. Its name gets the position `at`, and `value` keeps its own positions.
    pub(crate) fn graft(&mut self, key: &Key, value: Tree, at: Position) {
        let Some((Segment::Name(name), above)) = key.0.split_last() else { return };
        let map = above.iter().try_fold(self, |tree, segment| match (segment, &mut tree.node) {
            (Segment::Name(name), Node::Map(entries)) => {
                entries.iter_mut().find(|entry| &entry.key == name).map(|entry| &mut entry.value)
            }
            (Segment::Number(number), Node::List(items)) => items.get_mut(*number),
            _ => None,
        });
        if let Some(Node::Map(entries)) = map.map(|map| &mut map.node)
            && let Some(entry) = entries.iter_mut().find(|entry| &entry.key == name)
        {
            (entry.at, entry.value) = (at, value);
        }
    }

    /// `node`, with the same position for all of its parts.
    pub(crate) fn of(node: Node, at: Position) -> Self {
        let node = match node {
            Node::Scalar(scalar) => Node::Scalar(scalar),
            Node::List(items) => Node::List(items.into_iter().map(|item| Tree::of(item.node, at)).collect()),
            Node::Map(entries) => Node::Map(
                entries.into_iter().map(|entry| Entry { at, value: Tree::of(entry.value.node, at), ..entry }).collect(),
            ),
        };
        Self { at, node }
    }

    /// The value, if it is a string.
    pub(crate) fn text(&self) -> Option<&str> {
        match &self.node {
            Node::Scalar(Scalar::Text(text)) => Some(text),
            _ => None,
        }
    }

    /// The number of items; 0 if the value is not a list.
    pub(crate) fn len(&self) -> usize {
        match &self.node {
            Node::List(items) => items.len(),
            Node::Scalar(_) | Node::Map(_) => 0,
        }
    }
}

impl<'de> Deserialize<'de> for Tree {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let Spanned { value, referenced, .. } = Spanned::<Node>::deserialize(deserializer)?;
        Ok(Self { at: Position::of(referenced), node: value })
    }
}

impl Position {
    pub(crate) fn of(location: serde_saphyr::Location) -> Self {
        Self { line: location.line(), column: location.column() }
    }
}

impl<'de> Deserialize<'de> for Node {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(AnyNode)
    }
}

struct AnyNode;

impl<'de> Visitor<'de> for AnyNode {
    type Value = Node;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("any value")
    }

    fn visit_unit<E: de::Error>(self) -> Result<Node, E> {
        Ok(Node::Scalar(Scalar::Nothing))
    }

    fn visit_bool<E: de::Error>(self, value: bool) -> Result<Node, E> {
        Ok(Node::Scalar(Scalar::Bool(value)))
    }

    fn visit_i64<E: de::Error>(self, value: i64) -> Result<Node, E> {
        Ok(Node::Scalar(Scalar::Signed(value)))
    }

    fn visit_u64<E: de::Error>(self, value: u64) -> Result<Node, E> {
        Ok(Node::Scalar(Scalar::Unsigned(value)))
    }

    fn visit_f64<E: de::Error>(self, value: f64) -> Result<Node, E> {
        Ok(Node::Scalar(Scalar::Float(value)))
    }

    fn visit_str<E: de::Error>(self, value: &str) -> Result<Node, E> {
        Ok(Node::Scalar(Scalar::Text(value.to_owned())))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut access: A) -> Result<Node, A::Error> {
        let mut items = Vec::new();
        while let Some(item) = access.next_element()? {
            items.push(item);
        }
        Ok(Node::List(items))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut access: A) -> Result<Node, A::Error> {
        let mut entries = Vec::new();
        while let Some(key) = access.next_key::<Spanned<String>>()? {
            let at = Position::of(key.referenced);
            entries.push(Entry { key: key.value, at, value: access.next_value()? });
        }
        Ok(Node::Map(entries))
    }
}

/// The path of a setting: `pairs[0].probes[1].timeout`.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Key(Vec<Segment>);

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Segment {
    Name(String),
    Number(usize),
}

impl Key {
    /// The path of the whole file.
    #[must_use]
    pub fn root() -> Self {
        Self::default()
    }

    /// The key `name` below this one.
    #[must_use]
    pub fn key(&self, name: &str) -> Self {
        self.with(Segment::Name(name.to_owned()))
    }

    /// The item `number` of this list.
    #[must_use]
    pub fn item(&self, number: usize) -> Self {
        self.with(Segment::Number(number))
    }

    /// Each of the `items` of this list, with its key.
    pub(crate) fn each<T>(self, items: &[T]) -> impl Iterator<Item = (&T, Key)> {
        items.iter().enumerate().map(move |(number, item)| (item, self.item(number)))
    }

    /// The enclosing key; `None` for the root.
    pub(crate) fn parent(&self) -> Option<Self> {
        let (_, above) = self.0.split_last()?;
        Some(Self(above.to_vec()))
    }

    /// The last segment, unless it is a list index.
    pub(crate) fn name(&self) -> Option<&str> {
        match self.0.last()? {
            Segment::Name(name) => Some(name),
            Segment::Number(_) => None,
        }
    }

    /// Each list in the path, with the index of the item.
    pub(crate) fn items(&self) -> impl Iterator<Item = (Key, usize)> {
        self.0.iter().enumerate().filter_map(|(at, segment)| match segment {
            Segment::Number(number) => Some((Key(self.0[..at].to_vec()), *number)),
            Segment::Name(_) => None,
        })
    }

    fn with(&self, segment: Segment) -> Self {
        let mut longer = self.clone();
        longer.0.push(segment);
        longer
    }
}

impl fmt::Display for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (at, segment) in self.0.iter().enumerate() {
            match segment {
                Segment::Name(name) if at == 0 => f.write_str(name)?,
                Segment::Name(name) => write!(f, ".{name}")?,
                Segment::Number(number) => write!(f, "[{number}]")?,
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEXT: &str = "site: b\npairs:\n  - name: one\n    hold_down: 90s\n  - name: two\n";

    fn line(key: &Key) -> u64 {
        Tree::read(TEXT).unwrap().place(key).line
    }

    #[test]
    fn a_key_is_found_at_its_own_line() {
        let pair = Key::root().key("pairs").item(0);

        assert_eq!(line(&pair.key("hold_down")), 4);
        assert_eq!(line(&Key::root().key("pairs").item(1)), 5);
        assert_eq!(pair.key("hold_down").to_string(), "pairs[0].hold_down");
    }

    #[test]
    fn a_key_that_is_not_written_is_placed_at_what_surrounds_it() {
        let pair = Key::root().key("pairs").item(1);

        assert_eq!(line(&pair.key("hold_down")), 5);
        assert_eq!(line(&Key::root().key("mode")), 1);
    }

    #[test]
    fn lists_are_counted() {
        let tree = Tree::read(TEXT).unwrap();

        assert_eq!(tree.get(&Key::root().key("pairs")).unwrap().len(), 2);
        assert_eq!(tree.get(&Key::root().key("site")).unwrap().len(), 0);
    }
}
