//! Compares the answer of a real component with that of its fake.
//!
//! In: two answers to one request. Out: every difference that could affect a parser: keys, types, numbers of elements,
//! texts. Numbers, generated names and times always differ, so only their types are compared. Start at [`Findings`].

use std::sync::Mutex;

use serde_json::Value;

/// Collects the differences, so that one run reports them all.
#[derive(Debug, Default)]
pub struct Findings(Mutex<Vec<String>>);

impl Findings {
    /// Adds a difference, and shows it.
    pub fn note(&self, difference: String) {
        eprintln!("differs: {difference}");
        self.0.lock().expect("no panic while held").push(difference);
    }

    /// Compares the structure of two JSON answers.
    pub fn shapes(&self, question: &str, real: &Value, fake: &Value) {
        for difference in differences(real, fake) {
            self.note(format!("{question}: {difference}"));
        }
    }

    /// Checks that the fake adds nothing. It may omit fields, which the daemon then does not read.
    pub fn no_inventions(&self, question: &str, real: &Value, fake: &Value) {
        let invented = differences(real, fake).into_iter().filter(|line| !line.contains(ONLY_REAL));
        for difference in invented {
            self.note(format!("{question}: {difference}"));
        }
    }

    /// Compares two texts.
    pub fn texts(&self, question: &str, real: &str, fake: &str) {
        if plain(real) != plain(fake) {
            self.note(format!("{question}: {real:?}, the fake says {fake:?}"));
        }
    }

    /// Compares two values.
    pub fn values<T: PartialEq + std::fmt::Debug>(&self, question: &str, real: &T, fake: &T) {
        if real != fake {
            self.note(format!("{question}: {real:?}, the fake says {fake:?}"));
        }
    }

    /// Ends the test.
    ///
    /// # Panics
    /// If there was any difference.
    pub fn finish(self) {
        let found = self.0.into_inner().expect("no panic while held");
        assert!(found.is_empty(), "{found:#?}");
    }
}

const ONLY_REAL: &str = ": only the real part has it: ";

/// Every place where the structures of two answers differ.
#[must_use]
pub fn differences(real: &Value, fake: &Value) -> Vec<String> {
    let mut found = Vec::new();
    compare("", real, fake, &mut found);
    found
}

fn compare(place: &str, real: &Value, fake: &Value, found: &mut Vec<String>) {
    match (real, fake) {
        (Value::Object(real), Value::Object(fake)) => {
            for (key, value) in real {
                match fake.get(key) {
                    Some(other) => compare(&format!("{place}/{key}"), value, other, found),
                    None => found.push(format!("{place}/{key}{ONLY_REAL}{value}")),
                }
            }
            for (key, value) in fake.iter().filter(|(key, _)| !real.contains_key(*key)) {
                found.push(format!("{place}/{key}: only the fake has it: {value}"));
            }
        }
        (Value::Array(real), Value::Array(fake)) => {
            if real.len() != fake.len() {
                found.push(format!("{place}: {} elements, the fake has {}", real.len(), fake.len()));
            }
            for (at, (one, other)) in real.iter().zip(fake).enumerate() {
                compare(&format!("{place}/{at}"), one, other, found);
            }
        }
        (Value::String(real), Value::String(fake)) => compare_texts(place, real, fake, found),
        (real, fake) if kind(real) == kind(fake) => {}
        (real, fake) => found.push(format!("{place}: {real}, the fake says {fake}")),
    }
}

/// Texts may hold JSON after some words, as the descriptions of `rbd mirror` do.
fn compare_texts(place: &str, real: &str, fake: &str, found: &mut Vec<String>) {
    let (words, json) = split(real);
    let (other_words, other_json) = split(fake);
    match (json, other_json) {
        (Some(json), Some(other)) => {
            if words != other_words {
                found.push(format!("{place}: {words:?}, the fake says {other_words:?}"));
            }
            compare(&format!("{place}/{{}}"), &json, &other, found);
        }
        (None, None) => {}
        _ => found.push(format!("{place}: {real:?}, the fake says {fake:?}")),
    }
}

fn split(text: &str) -> (&str, Option<Value>) {
    let Some(at) = text.find('{') else { return (text, None) };
    serde_json::from_str(&text[at..]).map_or((text, None), |json| (&text[..at], Some(json)))
}

fn kind(value: &Value) -> u8 {
    match value {
        Value::Null => 0,
        Value::Bool(_) => 1,
        Value::Number(_) => 2,
        Value::String(_) => 3,
        Value::Array(_) => 4,
        Value::Object(_) => 5,
    }
}

/// Masks what differs from run to run: every number and every generated name becomes `#`.
#[must_use]
pub fn plain(text: &str) -> String {
    text.split_inclusive(char::is_whitespace)
        .map(|word| if word.contains(|c: char| c.is_ascii_digit()) { masked(word) } else { word.to_owned() })
        .collect()
}

fn masked(word: &str) -> String {
    let core = word.trim_matches(|letter: char| !letter.is_ascii_alphanumeric());
    if uuid::Uuid::try_parse(core).is_ok() {
        return word.replace(core, "UUID");
    }
    let mut text = String::new();
    for letter in word.chars() {
        match letter {
            '0'..='9' if text.ends_with('#') => {}
            '0'..='9' => text.push('#'),
            other => text.push(other),
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn answers_of_one_shape_do_not_differ_whatever_their_numbers_and_names() {
        let real = json!({ "name": "a", "size": 1, "daemons": [{ "up": true }], "text": "syncing, {\"percent\":1}" });
        let fake = json!({ "name": "b", "size": 2, "daemons": [{ "up": false }], "text": "syncing, {\"percent\":9}" });

        assert_eq!(differences(&real, &fake), Vec::<String>::new());
    }

    #[test]
    fn another_key_type_length_or_embedded_key_is_a_difference() {
        let real = json!({ "id": "4", "only": 1, "list": [1], "text": "syncing, {\"percent\":1}", "state": "x {}" });
        let fake = json!({ "id": 4, "more": 1, "list": [], "text": "syncing, {\"per_cent\":1}", "state": "y {}" });

        let found = differences(&real, &fake);

        let places: Vec<&str> = found.iter().map(|line| line.split(':').next().unwrap_or_default()).collect();
        let expected = ["/id", "/list", "/only", "/state", "/text/{}/percent", "/text/{}/per_cent", "/more"];
        assert_eq!(places, expected);
    }

    #[test]
    fn numbers_in_a_text_are_masked() {
        assert_eq!(plain("the UID (7f0c3b6e-7d5b-4d8e-9f43-00000000000a) is"), "the UID (UUID) is");
        assert_eq!(plain("Snapshot ID: 17\n"), "Snapshot ID: #\n");
        assert_eq!(plain("10.0.0.1:0/33 until 2026-11-24T07:29"), "#.#.#.#:#/# until #-#-#T#:#");
    }
}
