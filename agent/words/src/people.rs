//! Converts stored text for a reader: times get one time zone, and users of this machine their names.
//!
//! The journal and JSON have times in UTC and users as numbers, also inside of sentences. Start reading at [`for_people`].

use std::sync::OnceLock;

use jiff::civil::DateTime;
use jiff::tz::TimeZone;
use jiff::{Timestamp, ZonedDateTime};

static ZONE: OnceLock<TimeZone> = OnceLock::new();

/// From now on this process shows times in the zone of its machine, or in that of the variable `TZ`.
pub fn use_zone_of_machine() {
    ZONE.get_or_init(TimeZone::system);
}

/// The zone in which this process shows times.
pub fn zone() -> TimeZone {
    ZONE.get().cloned().unwrap_or(TimeZone::UTC)
}

/// `text` as people read it.
pub fn for_people(text: &str) -> String {
    for_people_in(text, &zone())
}

/// The same for readers with a zone of their own.
pub fn for_people_in(text: &str, zone: &TimeZone) -> String {
    with_names(&with_zone(text, zone))
}

/// Date and time in `zone`. It has the offset, because an hour is repeated when summer time ends.
pub fn local_time(wall_ms: i64, zone: &TimeZone) -> String {
    written(&Timestamp::from_millisecond(wall_ms).unwrap_or_default().to_zoned_datetime(zone.clone()))
}

fn written(time: &ZonedDateTime) -> String {
    time.strftime(if time.offset().is_zero() { "%Y-%m-%d %H:%M:%S UTC" } else { "%Y-%m-%d %H:%M:%S %:z" }).to_string()
}

fn with_zone(text: &str, zone: &TimeZone) -> String {
    let converted = |piece: &str| {
        let (before, time) = piece.split_at_checked(piece.len().checked_sub("2026-12-29 14:05:30 UTC".len())?)?;
        let time = DateTime::strptime("%Y-%m-%d %H:%M:%S UTC", time).ok()?.to_zoned_datetime(TimeZone::UTC).ok()?;
        Some([before, &written(&time.with_time_zone(zone.clone()))].concat())
    };
    text.split_inclusive(" UTC").map(|piece| converted(piece).unwrap_or_else(|| piece.to_owned())).collect()
}

/// `uid 1000 (maria)` becomes `maria`, and `uid 0` becomes `root`.
fn with_names(text: &str) -> String {
    let mut pieces = text.split("uid ");
    let mut named = pieces.next().unwrap_or_default().to_owned();
    for piece in pieces {
        let rest = piece.trim_start_matches(|c: char| c.is_ascii_digit());
        let number = &piece[..piece.len() - rest.len()];
        let login =
            rest.strip_prefix(" (").and_then(|rest| rest.split_once(')')).filter(|(name, _)| !name.contains(' '));
        let parts = match (number, login) {
            _ if number.is_empty() || named.ends_with(|c: char| c.is_ascii_alphanumeric()) => ["uid ", piece],
            (_, Some((name, rest))) => [name, rest],
            ("0", None) => ["root", rest],
            _ => ["uid ", piece],
        };
        named.extend(parts);
    }
    named
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_and_users_are_converted_inside_of_sentences_and_nothing_else_is() {
        let china = TimeZone::posix("CST-8").unwrap();
        for (stored, shown) in [
            (
                "of 2026-12-29 23:05:30 UTC, 2026-12-29 01:00:00 UTC.",
                "of 2026-12-30 07:05:30 +08:00, 2026-12-29 09:00:00 +08:00.",
            ),
            ("开始于2026-12-29 23:05:30 UTC", "开始于2026-12-30 07:05:30 +08:00"),
            ("a month in UTC, 机房断电机房断电机房断电 UTC", "a month in UTC, 机房断电机房断电机房断电 UTC"),
            ("abandoned by uid 0: done", "abandoned by root: done"),
            ("uid 0 (maria) approved; uid 7 (li), uid 8, uuid 0, uid 01", "maria approved; li, uid 8, uuid 0, uid 01"),
        ] {
            assert_eq!(for_people_in(stored, &china), shown);
        }
    }
}
