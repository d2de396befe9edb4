//! Text for people: pages made of lines, times and durations.
//!
//! Much of the text comes from others: a reason, a detail of a probe, the answer of a server. A [`Page`] takes text by the line, and
//! whatever is in a text stays on its line. Start reading at [`Page`].

use std::borrow::Cow;
use std::fmt::Write as _;
use std::io::Write as _;

use understudy_core::{COPY, ImagePoint, Now, Phase, Run};
use unicode_width::UnicodeWidthStr as _;

use crate::people::{for_people, zone};

/// Milliseconds since the Unix epoch, as date and time in UTC, which is how they are stored. [`for_people`] converts them.
pub fn date_time(wall_ms: i64) -> String {
    match jiff::Timestamp::from_millisecond(wall_ms) {
        Ok(time) => time.strftime("%Y-%m-%d %H:%M:%S UTC").to_string(),
        Err(_) => format!("{wall_ms} ms after 1970"),
    }
}

/// Milliseconds since the Unix epoch, as time of day in the zone that people read.
pub fn time_of_day(wall_ms: i64) -> String {
    let time = jiff::Timestamp::from_millisecond(wall_ms).unwrap_or_default().to_zoned_datetime(zone());
    time.strftime(if time.offset().is_zero() { "%H:%M:%S%.3f UTC" } else { "%H:%M:%S%.3f %:z" }).to_string()
}

/// What a promotion would leave of an image, or has left.
pub fn data_words(point: &ImagePoint) -> String {
    if point.image.as_str() == COPY {
        return copy_words(point.source_time_ms);
    }
    let taken = point.source_time_ms.map_or("at an unknown time".into(), |ms| format!("at {}", date_time(ms)));
    let which = match (point.snapshot, point.source_time_ms) {
        (Some(id), _) => format!("snapshot {id}, taken {taken}"),
        (None, Some(_)) => format!("recovery point, taken {taken}"),
        (None, None) => "no known snapshot".into(),
    };
    let note = if point.mid_sync { " (the last complete one: a newer one is being copied)" } else { "" };
    format!("{}: {which}{note}", point.image)
}

/// The copy of storage by hooks: its time is known, but no snapshot.
pub fn copy_words(as_of_ms: Option<i64>) -> String {
    as_of_ms.map_or("copy of an unknown time".into(), |ms| format!("copy as of {}", date_time(ms)))
}

/// That none of the `known` pairs has this name.
pub fn no_such_pair<'a>(name: &str, known: impl Iterator<Item = &'a str>) -> String {
    format!("no pair is called {name:?}: choose one of {}", known.collect::<Vec<_>>().join(", "))
}

/// A length of time, with as much detail as its size deserves.
pub fn duration(ms: u64) -> String {
    let seconds = ms / 1000;
    match seconds {
        0 => format!("{ms} ms"),
        1..60 => format!("{}.{} s", seconds, ms % 1000 / 100),
        60..3600 => format!("{} min {:02} s", seconds / 60, seconds % 60),
        3600..86_400 => format!("{} h {:02} min", seconds / 3600, seconds % 3600 / 60),
        _ => format!("{} d {:02} h", seconds / 86_400, seconds % 86_400 / 3600),
    }
}

/// `ms`, rounded up to what [`duration`] shows, and to a second. A bound must not be rounded down.
pub fn rounded_up(ms: u64) -> u64 {
    let unit = match ms {
        0..3_600_000 => 1000,
        3_600_000..86_400_000 => 60_000,
        _ => 3_600_000,
    };
    ms.div_ceil(unit).saturating_mul(unit)
}

/// The time from `from` to `to`, in milliseconds: by the clock that suspend and clock steps do not change, within one boot.
pub fn between(from: Now, to: Now) -> u64 {
    to.ms_after(from)
}

/// When a run has ended, if it has.
pub fn ended_at(run: &Run) -> Option<Now> {
    match run.phase {
        Phase::Ended { at, .. } => Some(at),
        Phase::Forward | Phase::RollingBack { .. } => None,
    }
}

/// Text made of whole lines. There is no other way to add to it, so that text of others cannot pass for a line of ours.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Page(String);

impl Page {
    /// Adds one line, whatever `text` holds.
    pub fn line(&mut self, text: impl AsRef<str>) {
        self.0.push_str(&one_line(&for_people(text.as_ref())));
        self.0.push('\n');
    }

    /// Adds a line for each of `rows`, with their columns aligned, each behind `indent`; the last column is left as it is.
    pub fn table(&mut self, indent: &str, rows: &[Vec<String>]) {
        let rows: Vec<Vec<_>> =
            rows.iter().map(|row| row.iter().map(|cell| for_people(&one_line(cell))).collect()).collect();
        let columns = rows.iter().map(Vec::len).max().unwrap_or(0);
        let width = |column: usize| rows.iter().filter_map(|row| row.get(column)).map(|c| c.width()).max();
        let widths: Vec<usize> = (0..columns).map(|column| width(column).unwrap_or(0)).collect();
        for row in &rows {
            let mut line = indent.to_owned();
            for (cell, width) in row.iter().zip(&widths) {
                let _ = write!(line, "{}  ", padded(cell, *width));
            }
            self.0.push_str(line.trim_end());
            self.0.push('\n');
        }
    }

    /// Adds the lines of another page.
    pub fn add(&mut self, page: &Page) {
        self.0.push_str(&page.0);
    }
}

impl std::ops::Deref for Page {
    type Target = str;

    fn deref(&self) -> &str {
        &self.0
    }
}

impl From<Page> for String {
    fn from(page: Page) -> String {
        page.0
    }
}

/// `text` with spaces up to `width` columns. A Chinese character takes two.
pub fn padded(text: &str, width: usize) -> String {
    text.to_owned() + &" ".repeat(width.saturating_sub(text.width()))
}

/// The parts of `line` that two or more spaces separate, each with its column. The dash of a list belongs to none.
pub fn cells(line: &str) -> Vec<(usize, &str)> {
    let mut found = Vec::new();
    let mut rest = line.trim_start();
    rest = rest.strip_prefix("- ").unwrap_or(rest);
    while !rest.is_empty() {
        let (cell, after) = rest.split_once("  ").unwrap_or((rest, ""));
        found.push((line[..line.len() - rest.len()].width(), cell.trim_end()));
        rest = after.trim_start();
    }
    found
}

/// A bar of `width` characters, filled as far as `done` of `whole`.
pub fn bar(done: u64, whole: u64, width: usize) -> String {
    let filled = match whole {
        0 => 0,
        whole => usize::try_from(done.min(whole) * width as u64 / whole).unwrap_or(width),
    };
    format!("[{}{}]", "#".repeat(filled), ".".repeat(width - filled))
}

/// `text` on one line: characters that break a line, control a terminal or change the reading direction are shown as numbers.
pub fn one_line(text: &str) -> Cow<'_, str> {
    shown(text, is_hidden)
}

/// The same for text of several lines that is our own.
pub fn printable(text: &str) -> Cow<'_, str> {
    shown(text, |c| c != '\n' && is_hidden(c))
}

/// Hidden characters are written as JSON writes them.
fn shown(text: &str, hidden: impl Fn(char) -> bool) -> Cow<'_, str> {
    if !text.contains(&hidden) {
        return Cow::Borrowed(text);
    }
    let mut shown = String::with_capacity(text.len() + 8);
    for c in text.chars() {
        match c {
            c if !hidden(c) => shown.push(c),
            '\n' => shown.push_str("\\n"),
            '\r' => shown.push_str("\\r"),
            '\t' => shown.push_str("\\t"),
            c => {
                let _ = write!(shown, "\\u{:04x}", u32::from(c));
            }
        }
    }
    Cow::Owned(shown)
}

/// Whether `c` is no part of a legible text: control characters, separators of lines, and what Unicode calls `Bidi_Control`. The
/// joiners within emoji and within words of some languages are none of these.
fn is_hidden(c: char) -> bool {
    c.is_control()
        || matches!(c, '\u{2028}' | '\u{2029}')
        || matches!(c, '\u{61c}' | '\u{200e}' | '\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

/// Prints `text`, in which only line breaks have an effect. A closed pipe is no error.
pub fn print_text(text: &str) {
    print(&printable(&for_people(text)));
}

/// Prints one line, whatever `text` holds.
pub fn print_line(text: &str) {
    print(&format!("{}\n", one_line(&for_people(text))));
}

/// Prints JSON on lines of its own, as it is: a program reads it.
pub fn print_json_line(json: &str) {
    print(&format!("{json}\n"));
}

/// Clears the terminal and prints `text` on it.
pub fn redraw(text: &str) {
    print(&format!("\u{1b}[2J\u{1b}[H{}", printable(text)));
}

fn print(text: &str) {
    let mut out = std::io::stdout().lock();
    if let Err(error) = out.write_all(text.as_bytes()).and_then(|()| out.flush())
        && error.kind() != std::io::ErrorKind::BrokenPipe
    {
        eprintln!("understudy: failed to print: {error}");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_length_of_time_is_told_in_its_own_unit() {
        let told = [0, 999, 61_500, 3_660_000, 90_000_000].map(duration);

        assert_eq!(told, ["0 ms", "999 ms", "1 min 01 s", "1 h 01 min", "1 d 01 h"]);
    }

    #[test]
    fn times_are_utc() {
        assert_eq!(date_time(1_700_000_000_123), "2023-11-14 22:13:20 UTC");
        assert_eq!(time_of_day(1_700_000_000_123), "22:13:20.123 UTC");
    }

    #[test]
    fn times_of_two_boots_are_compared_by_the_wall_clock() {
        let before = Now { boot_ms: 900_000, wall_ms: 1000, boot_id: 1 };
        let after = Now { boot_ms: 5, wall_ms: 3500, boot_id: 2 };

        assert_eq!(between(before, after), 2500);
        assert_eq!(between(before, Now { boot_ms: 900_100, wall_ms: 0, boot_id: 1 }), 100);
    }

    #[test]
    fn columns_are_aligned_and_no_line_ends_in_blanks() {
        let rows = [vec!["a".to_owned(), "b".to_owned()], vec!["long".to_owned(), String::new()]];

        let mut page = Page::default();
        page.table("  ", &rows);

        assert_eq!(&*page, "  a     b\n  long\n");
    }

    #[test]
    fn a_bar_is_never_longer_than_its_width() {
        assert_eq!(
            [bar(0, 10, 4), bar(5, 10, 4), bar(20, 10, 4), bar(1, 0, 4)],
            ["[....]", "[##..]", "[####]", "[....]"]
        );
    }

    /// What somebody may say to pass for more than one line, and how it is shown.
    const FORGED: [(&str, &str); 7] = [
        ("power is off\nrun nexus-1 ended", r"power is off\nrun nexus-1 ended"),
        ("a\r\nb\tc", r"a\r\nb\tc"),
        ("a\u{1b}[2Jb", r"a\u001b[2Jb"),
        ("a\u{85}b\u{2028}c\u{2029}", r"a\u0085b\u2028c\u2029"),
        ("a\u{202e}b\u{202c}", r"a\u202eb\u202c"),
        ("a\u{2066}b\u{2069}", r"a\u2066b\u2069"),
        ("a\u{200e}b\u{200f}c\u{61c}", r"a\u200eb\u200fc\u061c"),
    ];

    #[test]
    fn whatever_stands_in_a_text_stays_on_its_line_and_is_seen() {
        for (said, shown) in FORGED {
            let mut page = Page::default();
            page.line(said);
            page.table("", &[vec![said.to_owned()]]);

            assert_eq!(&*page, format!("{shown}\n{shown}\n"));
        }
    }

    #[test]
    fn legible_text_of_any_language_is_left_as_it_is() {
        for text in [
            "机房断电，已确认",
            "déjà vu, Größe, e\u{301}",
            "مركز البيانات",
            "חדר השרתים",
            "می\u{200c}خواهم",
            "👩\u{200d}🚒 ❤\u{fe0f}",
        ] {
            assert_eq!(one_line(text), text);
        }
    }

    #[test]
    fn of_text_that_is_our_own_only_the_line_breaks_have_an_effect() {
        assert_eq!(printable("a\nb\u{1b}[2J\r\u{202e}\n"), "a\nb\\u001b[2J\\r\\u202e\n");
    }
}
