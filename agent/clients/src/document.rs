//! Finds a value in a JSON or XML answer by a pointer.
//!
//! XML is read as if it were JSON, so that one kind of pointer serves both. Start reading at [`select`].

use quick_xml::events::{BytesStart, Event};
use quick_xml::{Reader, escape};
use serde_json::{Map, Value};

/// The key of the text of an element that also has attributes or children.
const TEXT: &str = "#text";

/// Deeper XML is not read: dropping its tree would use the stack for each level.
const MAX_DEPTH: usize = 64;

const BYTE_ORDER_MARK: &[u8] = "\u{feff}".as_bytes();

/// The answer as JSON; `None` if it is not JSON.
#[must_use]
pub fn json(body: &[u8]) -> Option<Value> {
    serde_json::from_slice(body.strip_prefix(BYTE_ORDER_MARK).unwrap_or(body)).ok()
}

/// The answer as XML; `None` if it is not XML.
///
/// An element becomes a map of its attributes and children, by their names without a namespace. Children of the same name become a
/// list, and an element that has only text becomes that text. The declared encoding is ignored: Namecheap declares UTF-16, and
/// sends UTF-8.
#[must_use]
pub fn xml(body: &[u8]) -> Option<Value> {
    let text = String::from_utf8_lossy(body.strip_prefix(BYTE_ORDER_MARK).unwrap_or(body));
    let mut reader = Reader::from_str(&text);
    reader.config_mut().expand_empty_elements = true;
    let mut open = vec![Element::default()];
    loop {
        match reader.read_event().ok()? {
            Event::Start(_) if open.len() > MAX_DEPTH => return None,
            Event::Start(start) => open.push(Element::of(&start)?),
            Event::End(_) => {
                let closed = open.pop()?;
                open.last_mut()?.add(closed.name.clone(), closed.into_value());
            }
            Event::Text(text) => open.last_mut()?.text += &text,
            Event::CData(text) => open.last_mut()?.text += &text,
            Event::GeneralRef(name) => open.last_mut()?.text += &escape::unescape(&format!("&{};", &*name)).ok()?,
            Event::Eof => {
                return open
                    .pop()
                    .filter(|root| open.is_empty() && root.fields.len() == 1)
                    .map(|root| root.fields.into());
            }
            Event::Empty(_) | Event::Comment(_) | Event::Decl(_) | Event::PI(_) | Event::DocType(_) => {}
        }
    }
}

#[derive(Default)]
struct Element {
    name: String,
    fields: Map<String, Value>,
    text: String,
}

impl Element {
    fn of(start: &BytesStart<'_>) -> Option<Self> {
        let mut element = Self { name: start.local_name().as_ref().to_owned(), ..Self::default() };
        // The check for repeated attributes takes quadratic time.
        for attribute in start.attributes().with_checks(false) {
            let attribute = attribute.ok()?;
            if attribute.key.as_namespace_binding().is_none() {
                let value = escape::unescape(&attribute.value).ok()?.into_owned();
                element.add(attribute.key.local_name().as_ref().to_owned(), value.into());
            }
        }
        Some(element)
    }

    fn add(&mut self, name: String, value: Value) {
        match self.fields.get_mut(&name) {
            Some(Value::Array(items)) => items.push(value),
            Some(first) => *first = Value::Array(vec![first.take(), value]),
            None => drop(self.fields.insert(name, value)),
        }
    }

    fn into_value(mut self) -> Value {
        let text = self.text.trim();
        if self.fields.is_empty() {
            return text.into();
        }
        if !text.is_empty() {
            self.fields.insert(TEXT.into(), text.into());
        }
        self.fields.into()
    }
}

/// Follows a JSON pointer, in which `KEY=TEXT,KEY=TEXT` in place of an index names the only item with those fields.
///
/// XML does not show whether a single element is a list, so a value that is no list counts as its own only item.
#[must_use]
pub fn select<'v>(document: &'v Value, pointer: &str) -> Option<&'v Value> {
    let step = |value: &'v Value, segment: &str| {
        let items = value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice);
        value.pointer(&format!("/{segment}")).or_else(|| match segment {
            "0" => items.first().filter(|item| !item.is_null()),
            _ if segment.contains('=') => {
                let mut found = items.iter().filter(|item| segment.split(',').all(|field| has(item, field)));
                found.next().filter(|_| found.next().is_none())
            }
            _ => None,
        })
    };
    let found = document.pointer(pointer).or_else(|| pointer.strip_prefix('/')?.split('/').try_fold(document, step))?;
    Some(found.get(TEXT).unwrap_or(found))
}

fn has(item: &Value, field: &str) -> bool {
    let Some((key, wanted)) = field.split_once('=') else { return false };
    item.get(key).is_some_and(|value| as_text(value) == wanted.replace("~1", "/").replace("~0", "~"))
}

/// A string without its quotes, and any other value as JSON.
#[must_use]
pub fn as_text(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}

/// Whether two JSON values are equal. A number equals itself in any spelling, such as 1 and 1.0.
#[must_use]
pub fn are_equal(one: &Value, other: &Value) -> bool {
    one == other || one.is_f64() != other.is_f64() && one.is_number() && one.as_f64() == other.as_f64()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    const HOSTS: &str = r#"<?xml version="1.0" encoding="utf-16"?>
        <a:Answer xmlns:a="urn:x" Status="OK">
          <Note lang="en">R&amp;D &#65;<![CDATA[ <b> ]]></Note>
          <Hosts><host Name="www" Address="10.0.0.1"/><host Name="nexus" Address="10.2.0.20"/></Hosts>
          <Mail><host Name="mx" Address="10.0.0.2"/></Mail>
        </a:Answer>"#;

    #[test]
    fn a_pointer_finds_attributes_texts_and_items_of_xml() {
        let document = xml(format!("\u{feff}{HOSTS}").as_bytes()).unwrap();

        for (pointer, expected) in [
            ("/Answer/Status", Some("OK")),
            ("/Answer/Note", Some("R&D A <b>")),
            ("/Answer/Hosts/host/Name=nexus/Address", Some("10.2.0.20")),
            ("/Answer/Hosts/host/0/Name", Some("www")),
            ("/Answer/Mail/host/Name=mx/Address", Some("10.0.0.2")),
            ("/Answer/Mail/host/0/Address", Some("10.0.0.2")),
            ("/Answer/Mail/host/Name=nexus/Address", None),
            ("/Answer/Mail/host/1", None),
        ] {
            assert_eq!(select(&document, pointer).and_then(Value::as_str), expected, "{pointer}");
        }
    }

    #[test]
    fn what_is_not_one_complete_element_is_no_xml() {
        let deep = "<a>".repeat(100_000) + &"</a>".repeat(100_000);
        let entity = r#"<!DOCTYPE a [<!ENTITY x "y">]><a>&x;</a>"#;

        for text in ["", "good 10.2.0.20", "{}", "<a>", "<a></b>", "</a>", "<a/><b/>", entity, &deep] {
            assert_eq!(xml(text.as_bytes()), None, "{text:.40}");
        }
    }

    #[test]
    fn an_item_is_named_by_fields_of_any_type_unless_several_have_them() {
        let document = json!([{ "id": 7, "path": "a/b", "type": "A" }, { "id": 8, "type": "A" }]);

        assert_eq!(select(&document, "/id=7,path=a~1b/type"), Some(&json!("A")));
        assert_eq!(select(&document, "/type=A/id"), None);
    }
}
