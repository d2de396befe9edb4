//! Recovers the keys and arguments of a text, and renders them in Chinese.
//!
//! Arguments may be messages themselves, so a text can often be read in several ways. The reading whose keys cover most of the text
//! wins. Start reading at [`Parser::best`].

use std::collections::{BTreeSet, HashMap};
use std::ops::Range;
use std::rc::Rc;

use super::template::{Entry, Slot};

/// Texts contain the output of other programs, so the search is limited. What is left then is quoted.
const MAX_STEPS: usize = 100_000;
const MAX_DEPTH: usize = 48;

/// The score for each character of a key. It outweighs the small deductions that decide between equal readings.
const PER_CHARACTER: usize = 8;

/// A part of a translated text.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Part {
    /// Chinese, with names and numbers.
    Translated(String),
    /// Unchanged words of a person or of another program.
    Quoted(String),
}

pub(super) fn translate(text: &str, entries: &[Entry]) -> Vec<Part> {
    let entries: Vec<&Entry> = entries.iter().filter(|entry| entry.may_occur_in(text)).collect();
    let mut parser =
        Parser { text, entries: &entries, joints: joints(text, &entries), known: HashMap::new(), steps: 0, depth: 0 };
    let mut parts = Vec::new();
    render(&parser.best(0..text.len()), Slot::Clause, &mut parts);
    parts
}

/// Where two arguments with nothing between them may meet: one of them is a fragment, such as `, and …`.
fn joints(text: &str, entries: &[&Entry]) -> BTreeSet<usize> {
    let firsts = || entries.iter().map(|entry| (entry.key.literals[0].as_str(), entry.slots.is_empty()));
    let suffixes =
        firsts().map(|(first, _)| first).filter(|first| first.starts_with(' ')).chain([", ", "; ", ": ", ". "]);
    let prefixes = firsts().filter(|(first, is_whole)| *is_whole && first.ends_with(' ')).map(|(first, _)| first);
    let starts = suffixes.flat_map(|suffix| text.match_indices(suffix)).map(|(at, _)| at);
    starts.chain(prefixes.flat_map(|prefix| text.match_indices(prefix)).map(|(at, prefix)| at + prefix.len())).collect()
}

/// One way to read a span of the text.
struct Reading<'a> {
    text: &'a str,
    /// The key and its arguments; `None` if the text is not a message.
    message: Option<(&'a Entry, Vec<Rc<Reading<'a>>>)>,
    score: usize,
    ends_quoted: bool,
}

impl<'a> Reading<'a> {
    fn unchanged(text: &'a str, ends_quoted: bool) -> Rc<Self> {
        Rc::new(Self { text, message: None, score: 0, ends_quoted })
    }
}

struct Parser<'a> {
    text: &'a str,
    entries: &'a [&'a Entry],
    joints: BTreeSet<usize>,
    known: HashMap<Range<usize>, Rc<Reading<'a>>>,
    steps: usize,
    depth: usize,
}

impl<'a> Parser<'a> {
    /// The reading of `span` with the highest score.
    fn best(&mut self, span: Range<usize>) -> Rc<Reading<'a>> {
        if let Some(known) = self.known.get(&span) {
            return known.clone();
        }
        let text = &self.text[span.clone()];
        let mut best = Reading::unchanged(text, !is_name(text));
        if self.depth < MAX_DEPTH {
            self.depth += 1;
            for entry in self.entries {
                let literals = &entry.key.literals;
                if text.starts_with(&literals[0]) && literals.last().is_some_and(|last| text.ends_with(last)) {
                    self.arguments(entry, &span, span.start + literals[0].len(), &mut Vec::new(), &mut best);
                }
            }
            self.depth -= 1;
        }
        self.known.insert(span, best.clone());
        best
    }

    /// Tries each end of the argument that starts at `at`, after those that were `found`.
    fn arguments(
        &mut self,
        entry: &'a Entry,
        span: &Range<usize>,
        at: usize,
        found: &mut Vec<Range<usize>>,
        best: &mut Rc<Reading<'a>>,
    ) {
        if self.steps > MAX_STEPS {
            return;
        }
        let Some(after) = entry.key.literals.get(found.len() + 1) else {
            let reading = (at == span.end).then(|| self.message(entry, span, found)).flatten();
            if let Some(reading) = reading.filter(|reading| reading.score > best.score) {
                *best = Rc::new(reading);
            }
            return;
        };
        let rest = &self.text[at..span.end];
        let lengths: Vec<usize> = if found.len() + 1 == entry.slots.len() {
            rest.strip_suffix(after.as_str()).map(str::len).into_iter().collect()
        } else if after.is_empty() {
            self.joints.range(at..span.end).map(|joint| joint - at).chain([0, rest.len()]).collect()
        } else {
            let ends = rest.match_indices(after.as_str()).map(|(length, _)| length);
            ends.take_while(|length| after != " " || !has_clauses(&rest[..=*length])).collect()
        };
        for length in lengths {
            self.steps += 1;
            if self.steps > MAX_STEPS {
                return;
            }
            found.push(at..at + length);
            self.arguments(entry, span, at + length + after.len(), found, best);
            found.pop();
        }
    }

    /// The reading of `span` as `entry` with these arguments, if they fit.
    fn message(&mut self, entry: &'a Entry, span: &Range<usize>, found: &[Range<usize>]) -> Option<Reading<'a>> {
        let (text, names) = (self.text, &entry.key.names);
        let value = |n: usize| &text[found[n].clone()];
        let differs = |n: usize| (0..n).any(|earlier| names[earlier] == names[n] && value(earlier) != value(n));
        let is_balanced = |text: &str| text.matches('(').count() == text.matches(')').count();
        let splits_brackets = is_balanced(&text[span.clone()]) && !(0..found.len()).map(value).all(is_balanced);
        if found.contains(span) || splits_brackets || (0..found.len()).any(differs) {
            return None;
        }
        let mut arguments = Vec::new();
        for (n, range) in found.iter().enumerate() {
            arguments.push(self.argument(entry, n, range.clone())?);
        }
        let nested: usize = arguments.iter().map(|argument| argument.score).sum();
        // Punctuation alone makes no message. Of two readings with the same words, the one with fewer keys wins, and then the one
        // whose phrases are short.
        let own = if entry.words == 0 { 0 } else { entry.length * PER_CHARACTER };
        let is_long = |n: usize| has_clauses(value(n)) || arguments[n].message.is_none() && value(n).contains(' ');
        let run_on = (0..found.len()).filter(|n| entry.words > 0 && entry.slots[*n] == Slot::Phrase && is_long(*n));
        let score = (own + nested).checked_sub(1 + 2 * run_on.count())?;
        let ends_quoted = entry.key.literals.last().is_some_and(String::is_empty)
            && arguments.last().is_some_and(|last| last.ends_quoted);
        Some(Reading { text: &text[span.clone()], message: Some((entry, arguments)), score, ends_quoted })
    }

    /// The reading of the argument `n` of `entry`, if `span` may stand there.
    fn argument(&mut self, entry: &Entry, n: usize, span: Range<usize>) -> Option<Rc<Reading<'a>>> {
        let (text, before) = (&self.text[span.clone()], &entry.key.literals[n]);
        let is_first = n == 0 && before.is_empty();
        let is_attached = !is_first && !before.ends_with(' ');
        if text.is_empty() {
            return (is_attached || before.ends_with(": ")).then(|| Reading::unchanged(text, false));
        }
        let is_fragment = text.starts_with([' ', ',', ';', ':']) || text.starts_with(". ");
        if is_fragment && !is_attached {
            return None;
        }
        match entry.slots[n] {
            Slot::Value => {
                let is_string = text.starts_with('"') && text.ends_with('"');
                let in_command = before.ends_with('`');
                (is_string || in_command || is_name(text)).then(|| Reading::unchanged(text, false))
            }
            Slot::Quotation if text.starts_with([',', ';']) => None,
            Slot::Quotation => {
                // Its first sentence outweighs any key that it happens to contain. Later ones may be ours again.
                let own = ["; ", ". "].iter().filter_map(|end| text.find(end)).min().unwrap_or(text.len());
                Some(Rc::new(Reading { text, message: None, score: own * (PER_CHARACTER + 1), ends_quoted: true }))
            }
            Slot::Clause => Some(self.best(span)),
            Slot::Phrase => {
                let reading = self.best(span);
                let is_last = n + 1 == entry.slots.len() && entry.key.literals[n + 1].is_empty();
                // A key of one word, such as `{} at {}`, must not take foreign text apart.
                let is_distinct = entry.words > 1;
                let fits = match reading.message {
                    None if is_fragment || text.ends_with([' ', ',', ';', ':']) => false,
                    None => !reading.ends_quoted || is_distinct && !has_clauses(text),
                    Some(_) if entry.words == 0 => !reading.ends_quoted || is_last,
                    Some(_) if is_fragment => true,
                    Some(_) if is_distinct => is_last || !(reading.ends_quoted && has_clauses(text)),
                    Some(_) => !(reading.ends_quoted || has_clauses(text)),
                };
                fits.then_some(reading)
            }
        }
    }
}

fn has_clauses(text: &str) -> bool {
    [": ", "; ", ". "].iter().any(|mark| text.contains(mark))
}

/// Whether `text` is a name, a number, a kind with a name (`Secret nexus`), or a list of those.
fn is_name(text: &str) -> bool {
    let is_word = |word: &str| word.len() > 1 && word.bytes().all(|byte| byte.is_ascii_lowercase());
    let is_one = |item: &str| match item.split_once(' ') {
        None => true,
        Some((kind, name)) if !name.contains(' ') && kind.starts_with(char::is_uppercase) => true,
        Some(_) => !item.split(' ').any(is_word),
    };
    !has_clauses(text) && text.split(", ").all(is_one)
}

fn render(reading: &Reading<'_>, slot: Slot, parts: &mut Vec<Part>) {
    let Some((entry, arguments)) = &reading.message else {
        let text = match reading.text.strip_prefix(": ").filter(|_| slot == Slot::Quotation) {
            Some(rest) => {
                push(parts, "：");
                rest
            }
            None => reading.text,
        };
        let is_quoted =
            reading.ends_quoted || slot == Slot::Clause && text.contains(' ') && text.contains(char::is_lowercase);
        if is_quoted && !text.is_empty() {
            parts.push(Part::Quoted(text.to_owned()));
        } else {
            push(parts, text);
        }
        return;
    };
    for (n, literal) in entry.chinese.literals.iter().enumerate() {
        push(parts, literal);
        let name = entry.chinese.names.get(n);
        if let Some(at) = entry.key.names.iter().position(|known| Some(known) == name) {
            render(&arguments[at], entry.slots[at], parts);
        }
    }
}

/// Appends `text`. Templates have a space around an argument, which is dropped between two Chinese characters.
fn push(parts: &mut Vec<Part>, text: &str) {
    let is_chinese = |c: char| c >= '\u{3000}';
    match parts.last_mut() {
        _ if text.is_empty() => {}
        Some(Part::Translated(last))
            if last.trim_end().ends_with(is_chinese) && text.trim_start().starts_with(is_chinese) =>
        {
            last.truncate(last.trim_end().len());
            last.push_str(text.trim_start());
        }
        Some(Part::Translated(last)) => last.push_str(text),
        _ => parts.push(Part::Translated(text.to_owned())),
    }
}
