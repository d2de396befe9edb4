//! Reads a time in the past as people type it. Start reading at [`latest_ms`].

use jiff::civil::{Date, Time};
use jiff::fmt::temporal::DateTimeParser;
use jiff::tz::TimeZone;
use jiff::{Span, Timestamp, Zoned};
use understudy_words::text::{date_time, duration};

/// Why a text names no time in the past.
#[derive(Debug, PartialEq, Eq)]
pub enum BadTime {
    Unreadable,
    Future,
}

/// The last millisecond of the time that `text` names, since the Unix epoch.
///
/// A time stands for its whole second, so that [`local_time`] of a point selects that point. A date stands for its whole day.
pub fn latest_ms(text: &str, now: &Zoned) -> Result<i64, BadTime> {
    let text = text.trim().to_ascii_lowercase();
    let (first, last) = on_calendar(&text, now).or_else(|| ago(&text, now)).ok_or(BadTime::Unreadable)?;
    if first > now.timestamp().as_millisecond() { Err(BadTime::Future) } else { Ok(last) }
}

/// Date and time in `zone`, with the offset: an hour is repeated when summer time ends.
pub fn local_time(wall_ms: i64, zone: &TimeZone) -> String {
    match Timestamp::from_millisecond(wall_ms).map(|time| time.to_zoned(zone.clone())) {
        Ok(time) if !time.offset().is_zero() => time.strftime("%Y-%m-%d %H:%M:%S %:z").to_string(),
        _ => date_time(wall_ms),
    }
}

/// How long ago that was.
pub fn age(wall_ms: i64, now: &Zoned) -> String {
    duration(u64::try_from(now.timestamp().as_millisecond().saturating_sub(wall_ms)).unwrap_or(0))
}

/// The first and the last millisecond of a day, a time of day, or both.
fn on_calendar(text: &str, now: &Zoned) -> Option<(i64, i64)> {
    let (text, zone) = split_zone(text)?;
    let now = zone.map_or_else(|| now.clone(), |zone| now.with_time_zone(zone));
    let text = if text.starts_with(|c: char| c.is_ascii_digit()) { text.replacen('t', " ", 1) } else { text.into() };
    let ms = |day: Date, time| Some(now.time_zone().to_timestamp(day.to_datetime(time)).ok()?.as_millisecond());
    let day = |word: &str| match word {
        "today" => Some(now.date()),
        "yesterday" => now.date().yesterday().ok(),
        _ => word.parse().ok(),
    };
    let first = match text.split_whitespace().collect::<Vec<_>>()[..] {
        [date, time] | [date, "at", time] => ms(day(date)?, time_of_day(time)?)?,
        [time] if time.contains(':') => {
            let time = time_of_day(time)?;
            ms(day(if time <= now.time() { "today" } else { "yesterday" })?, time)?
        }
        [date] => {
            let day = day(date)?;
            return Some((ms(day, Time::MIN)?, ms(day.tomorrow().ok()?, Time::MIN)? - 1));
        }
        _ => return None,
    };
    Some((first, if text.contains('.') { first } else { first + 999 }))
}

fn split_zone(text: &str) -> Option<(&str, Option<TimeZone>)> {
    if let Some(rest) = text.strip_suffix("utc").or_else(|| text.strip_suffix('z')) {
        return Some((rest, Some(TimeZone::UTC)));
    }
    match text.rfind(['+', '-']).map(|sign| text.split_at(sign)).filter(|(rest, _)| rest.contains(':')) {
        Some((rest, offset)) => Some((rest, Some(DateTimeParser::new().parse_time_zone(offset).ok()?))),
        None => Some((text, None)),
    }
}

fn time_of_day(text: &str) -> Option<Time> {
    let (hour, rest) = text.split_once(':')?;
    format!("{hour:0>2}:{rest}").parse().ok()
}

fn ago(text: &str, now: &Zoned) -> Option<(i64, i64)> {
    // The library would read the mistake 25:00:00 as 25 hours.
    let span: Span = text.parse().ok().filter(|_| !text.contains([':', '+']))?;
    let ms = now.checked_sub(span.abs()).ok()?.timestamp().as_millisecond();
    Some((ms, ms))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_are_read_as_people_type_them() {
        for (typed, expected) in [
            ("9:05", "2026-12-29T09:05:00.999+08"),
            ("10:30", "2026-12-29T10:30:00.999+08"),
            ("14:05:30", "2026-12-28T14:05:30.999+08"),
            ("today 9:05", "2026-12-29T09:05:00.999+08"),
            ("Yesterday at 9:05", "2026-12-28T09:05:00.999+08"),
            ("yesterday", "2026-12-28T23:59:59.999+08"),
            ("2026-12-27", "2026-12-27T23:59:59.999+08"),
            ("2026-12-29", "2026-12-29T23:59:59.999+08"),
            ("2026-12-27 14:05", "2026-12-27T14:05:00.999+08"),
            ("2026-12-27T14:05:30", "2026-12-27T14:05:30.999+08"),
            ("2026-12-27T14:05:30.120Z", "2026-12-27T14:05:30.120Z"),
            ("2026-12-27 14:05:30 UTC", "2026-12-27T14:05:30.999Z"),
            ("2026-12-27T14:05-05:00", "2026-12-27T14:05:00.999-05"),
            ("3:00 UTC", "2026-12-28T03:00:00.999Z"),
            ("2h", "2026-12-29T08:30+08"),
            ("2 h ago", "2026-12-29T08:30+08"),
            ("2 hours ago", "2026-12-29T08:30+08"),
            ("90 minutes ago", "2026-12-29T09:00+08"),
            ("1h30m", "2026-12-29T09:00+08"),
            ("3d", "2026-12-26T10:30+08"),
        ] {
            let expected = expected.parse::<Timestamp>().unwrap().as_millisecond();

            assert_eq!(latest_ms(typed, &now()), Ok(expected), "{typed}");
        }
    }

    #[test]
    fn mistakes_and_the_future_are_refused() {
        for typed in ["", "14", "25:00:00", "2026-02-30", "noon", "in 2h", "+2h", "14:05 +99", "昨天"] {
            assert_eq!(latest_ms(typed, &now()), Err(BadTime::Unreadable), "{typed}");
        }
        for typed in ["today 10:31", "2026-12-30", "2026-12-29 03:00 UTC"] {
            assert_eq!(latest_ms(typed, &now()), Err(BadTime::Future), "{typed}");
        }
    }

    #[test]
    fn a_printed_time_is_read_as_its_own_second_even_in_the_repeated_hour() {
        let zone = TimeZone::posix("CET-1CEST,M3.5.0,M10.5.0/3").unwrap();
        for time in ["2026-10-25T00:30:00.250Z", "2026-10-25T01:30:00.250Z"] {
            let ms = time.parse::<Timestamp>().unwrap().as_millisecond();

            assert_eq!(latest_ms(&local_time(ms, &zone), &now().with_time_zone(zone.clone())), Ok(ms + 749));
        }
    }

    fn now() -> Zoned {
        "2026-12-29T10:30+08:00[+08:00]".parse().unwrap()
    }
}
