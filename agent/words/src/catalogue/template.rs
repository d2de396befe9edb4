//! A `format!` template, and an entry of the catalogue.

/// A template, split at its arguments.
#[derive(Debug)]
pub struct Template {
    /// The text around the arguments: one more than there are arguments.
    pub literals: Vec<String>,
    /// The name of each argument. `{}` is named by its position, from 0.
    pub names: Vec<String>,
    /// Whether each argument is formatted with `{:?}`.
    debug: Vec<bool>,
}

impl Template {
    /// Splits `text`. A brace that does not enclose an argument is text, so this also reads a plain string.
    #[must_use]
    pub fn new(text: &str) -> Self {
        let mut template = Self { literals: Vec::new(), names: Vec::new(), debug: Vec::new() };
        let (mut rest, mut literal, mut position) = (text, String::new(), 0);
        while let Some(next) = rest.chars().next() {
            if rest.starts_with("{{") || rest.starts_with("}}") {
                literal.push(next);
                rest = &rest[2..];
            } else if let Some((argument, after)) = rest.strip_prefix('{').and_then(|rest| rest.split_once('}'))
                && !argument.contains(' ')
            {
                let (name, format) = argument.split_once(':').unwrap_or((argument, ""));
                template.names.push(if name.is_empty() { position.to_string() } else { name.to_owned() });
                template.debug.push(format.ends_with('?'));
                template.literals.push(std::mem::take(&mut literal));
                position += usize::from(name.is_empty());
                rest = after;
            } else {
                literal.push(next);
                rest = &rest[next.len_utf8()..];
            }
        }
        template.literals.push(literal);
        template
    }
}

/// What an argument may contain.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Slot {
    /// A value: formatted with `{:?}`, or inside a command.
    Value,
    /// The words of a person or of another program.
    Quotation,
    /// Any message: it follows a colon, or stands on its own between punctuation.
    Clause,
    /// A name or a phrase within a sentence.
    Phrase,
}

/// Arguments with these names are never translated.
const QUOTATIONS: [&str; 3] = ["reason", "says", "last_words"];

/// A key and its translation.
#[derive(Debug)]
pub(super) struct Entry {
    pub key: Template,
    pub chinese: Template,
    pub slots: Vec<Slot>,
    /// The number of words in the key. The fewer it has, the more likely it is to match foreign text by chance.
    pub words: usize,
    /// The number of characters in the key, without spaces and arguments.
    pub length: usize,
}

impl Entry {
    pub fn new(key: &str, chinese: &str) -> Self {
        let key = Template::new(key);
        let text = key.literals.join(" ");
        Self {
            slots: (0..key.names.len()).map(|n| slot(&key, n)).collect(),
            words: text.split(' ').filter(|word| word.contains(char::is_alphanumeric)).count(),
            length: text.chars().filter(|c| *c != ' ').count(),
            chinese: Template::new(chinese),
            key,
        }
    }

    /// Whether `text` has all literals of the key.
    pub fn may_occur_in(&self, text: &str) -> bool {
        self.key.literals.iter().all(|literal| text.contains(literal.as_str()))
    }
}

fn slot(key: &Template, n: usize) -> Slot {
    let (before, after) = (&key.literals[n], &key.literals[n + 1]);
    let is_first = n == 0 && before.is_empty();
    let in_command = key.literals[..=n].concat().matches('`').count() % 2 == 1;
    if key.debug[n] || in_command {
        Slot::Value
    } else if !is_first && QUOTATIONS.contains(&key.names[n].as_str()) {
        Slot::Quotation
    } else if [": ", "; ", ". ", "? ", "(", "because "].iter().any(|end| before.ends_with(end))
        || is_first && (after.starts_with([';', '.']) || after.starts_with(" Next:"))
    {
        Slot::Clause
    } else {
        Slot::Phrase
    }
}
