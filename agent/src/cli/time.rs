//! Reads a time as people type it, in English or Chinese. Start reading at [`latest_ms`].

use jiff::civil::{Date, Time};
use jiff::fmt::temporal::DateTimeParser;
use jiff::tz::TimeZone;
use jiff::{Span, ZonedDateTime};
use understudy_words::text::duration;

/// Why a text names no time in the past.
#[derive(Debug, PartialEq, Eq)]
pub enum BadTime {
    Unreadable,
    Future,
}

/// The last millisecond of the time that `text` names, since the Unix epoch.
///
/// A time stands for its whole second, so that the printed time of a point selects that point. A date stands for its whole day.
pub fn latest_ms(text: &str, now: &ZonedDateTime) -> Result<i64, BadTime> {
    let text = normalized(text, now);
    let (first, last) = on_calendar(&text, now, false).or_else(|| ago(&text, now)).ok_or(BadTime::Unreadable)?;
    if first > now.timestamp().as_millisecond() { Err(BadTime::Future) } else { Ok(last) }
}

/// The time that `text` names, since the Unix epoch. A time of day stands for the next one.
pub fn next_ms(text: &str, now: &ZonedDateTime) -> Option<i64> {
    on_calendar(&normalized(text, now), now, true).map(|(first, _)| first)
}

/// `text` with English words and the punctuation of ISO 8601.
fn normalized(text: &str, now: &ZonedDateTime) -> String {
    const WORDS: [(&str, &str); 19] = [
        ("今天", " today "),
        ("今早", " today 上午"),
        ("今晚", " today 晚上"),
        ("昨天", " yesterday "),
        ("昨晚", " yesterday 晚上"),
        ("前天", " ereyesterday "),
        ("明天", " tomorrow "),
        ("凌晨", " am"),
        ("早上", " 上午"),
        ("下午", " pm"),
        ("之前", ""),
        ("前", ""),
        ("年", "-"),
        ("月", "-"),
        ("/", "-"),
        ("日", " "),
        ("号", " "),
        ("点半", ":30"),
        ("秒", ""),
    ];
    const UNITS: [(&str, &str); 9] = [
        ("个半小时", "h30m"),
        ("半小时", "30m"),
        ("个小时", "h"),
        ("小时", "h"),
        ("分钟", "m"),
        ("分", "m"),
        ("秒", "s"),
        ("天", "d"),
        ("之", ""),
    ];
    let replaced =
        |text, words: &[(&str, &str)]| words.iter().fold(text, |text: String, (from, to)| text.replace(from, to));
    // Full-width forms.
    let narrow =
        |c: char| char::from_u32(u32::from(c).wrapping_sub(0xfee0)).filter(char::is_ascii_graphic).unwrap_or(c);
    let mut text = text.trim().chars().map(narrow).collect::<String>().to_ascii_lowercase();
    // CST means another zone in Chicago than in Shanghai, so only the abbreviation of our own zone is read.
    if let Some(rest) =
        text.strip_suffix(&now.strftime(" %Z").to_string().to_ascii_lowercase()).filter(|_| !now.offset().is_zero())
    {
        text = format!("{rest} {}", now.strftime("%:z"));
    }
    let text = with_digits(&text);
    // 分 is a unit in a length of time, and a separator in a time of day.
    let length = replaced(text.trim_end_matches('前').to_owned(), &UNITS);
    if length.is_ascii() && !length.contains(':') {
        return length;
    }
    replaced(text, &WORDS).replace(['点', '时', '分'], ":").trim().to_owned()
}

/// Converts the Chinese numbers below 100.
fn with_digits(text: &str) -> String {
    let digit =
        |c: char| "零一二三四五六七八九".chars().zip('0'..).find(|(word, _)| *word == c).map(|(_, digit)| digit);
    let all: Vec<char> = text.replace('两', "二").chars().collect();
    let is_digit = |at: Option<usize>| at.and_then(|at| digit(*all.get(at)?)).is_some();
    let convert = |(at, c): (usize, &char)| match (c, is_digit(at.checked_sub(1)), is_digit(Some(at + 1))) {
        ('十', has_tens, has_ones) => [if has_tens { "" } else { "1" }, if has_ones { "" } else { "0" }].concat(),
        _ => digit(*c).unwrap_or(*c).to_string(),
    };
    all.iter().enumerate().map(convert).collect()
}

/// How long ago that was.
pub fn age(wall_ms: i64, now: &ZonedDateTime) -> String {
    duration(u64::try_from(now.timestamp().as_millisecond().saturating_sub(wall_ms)).unwrap_or(0))
}

/// The first and the last millisecond of a day, a time of day, or both.
fn on_calendar(text: &str, now: &ZonedDateTime, looks_ahead: bool) -> Option<(i64, i64)> {
    let (text, zone) = split_zone(text)?;
    let now = zone.map_or_else(|| now.clone(), |zone| now.with_time_zone(zone));
    let text = if text.starts_with(|c: char| c.is_ascii_digit()) { text.replacen('t', " ", 1) } else { text.into() };
    let ms = |day: Date, time| Some(now.time_zone().to_timestamp(day.to_datetime(time)).ok()?.as_millisecond());
    let day = |word: &str| match word {
        "today" => Some(now.date()),
        "yesterday" => now.date().yesterday().ok(),
        "ereyesterday" => now.date().yesterday().ok()?.yesterday().ok(),
        "tomorrow" => now.date().tomorrow().ok(),
        _ => date(word, &now, looks_ahead),
    };
    let half = ["am", "pm", "上午", "中午", "晚上"].into_iter().find(|half| text.contains(half));
    let text = half.map_or(text.clone(), |half| text.replacen(half, " ", 1));
    let first = match text.split_whitespace().collect::<Vec<_>>()[..] {
        [date, time] | [date, "at", time] => ms(day(date)?, time_of_day(time, half)?)?,
        [time] if time.contains(':') || half.is_some() => {
            let time = time_of_day(time, half)?;
            let other = if looks_ahead { "tomorrow" } else { "yesterday" };
            ms(day(if (time > now.time()) == looks_ahead { "today" } else { other })?, time)?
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

/// Without a year it is the last such day, or the next one.
fn date(text: &str, now: &ZonedDateTime, looks_ahead: bool) -> Option<Date> {
    match text.split('-').collect::<Vec<_>>()[..] {
        [year, month, day] if year.len() == 4 => {
            Date::new(year.parse().ok()?, month.parse().ok()?, day.parse().ok()?).ok()
        }
        [month, day] => {
            let in_year = |year| Date::new(year, month.parse().ok()?, day.parse().ok()?).ok();
            let fits = |date: &Date| if looks_ahead { *date >= now.date() } else { *date <= now.date() };
            in_year(now.year()).filter(fits).or_else(|| in_year(now.year() + if looks_ahead { 1 } else { -1 }))
        }
        _ => text.parse().ok(),
    }
}

/// - `half`: the part of the day. An hour that may belong to another day, such as 12 at night, is refused.
fn time_of_day(text: &str, half: Option<&str>) -> Option<Time> {
    let (hour, rest) = text.split_once(':').or(half.map(|_| (text, "")))?;
    let hour = match (hour.parse::<u8>().ok()?, half) {
        (hour @ 1..12, Some("pm")) | (hour @ 1..3, Some("中午")) | (hour @ 5..12, Some("晚上")) => hour + 12,
        (12, Some("am")) => 0,
        (hour, None | Some("pm")) | (hour @ ..12, Some("am" | "上午")) => hour,
        (hour @ 11..15, Some("中午")) | (hour @ 17.., Some("晚上")) => hour,
        _ => return None,
    };
    let rest: Vec<_> = rest.trim_end_matches(':').split(':').map(|part| format!("{part:0>2}")).collect();
    format!("{hour:02}:{}", rest.join(":")).parse().ok()
}

fn ago(text: &str, now: &ZonedDateTime) -> Option<(i64, i64)> {
    // The library would read the mistake 25:00:00 as 25 hours.
    let span: Span = text.parse().ok().filter(|_| !text.contains([':', '+']))?;
    let ms = now.checked_sub(span.abs()).ok()?.timestamp().as_millisecond();
    Some((ms, ms))
}

#[cfg(test)]
mod tests {
    use jiff::Timestamp;
    use understudy_words::people::local_time;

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
            ("2026/12/28 15:00", "2026-12-28T15:00:00.999+08"),
            ("12-28 15：00", "2026-12-28T15:00:00.999+08"),
            ("12-30 15:00", "2025-12-30T15:00:00.999+08"),
            ("2026年1月2日 15时30分5秒", "2026-01-02T15:30:05.999+08"),
            ("12月28日下午3点半", "2026-12-28T15:30:00.999+08"),
            ("今天 9:00", "2026-12-29T09:00:00.999+08"),
            ("前天上午9点", "2026-12-27T09:00:00.999+08"),
            ("昨天", "2026-12-28T23:59:59.999+08"),
            ("3:00pm", "2026-12-28T15:00:00.999+08"),
            ("2026-12-28 15:00:00 CST", "2026-12-28T15:00:00.999+08"),
            ("２小时前", "2026-12-29T08:30+08"),
            ("90分钟前", "2026-12-29T09:00+08"),
            ("10分前", "2026-12-29T10:20+08"),
            ("1小时30分前", "2026-12-29T09:00+08"),
            ("两小时之前", "2026-12-29T08:30+08"),
            ("二十五分钟前", "2026-12-29T10:05+08"),
            ("昨天下午三点", "2026-12-28T15:00:00.999+08"),
            ("昨天中午12点", "2026-12-28T12:00:00.999+08"),
            ("昨晚十一点半", "2026-12-28T23:30:00.999+08"),
            ("今早7点", "2026-12-29T07:00:00.999+08"),
        ] {
            let expected = expected.parse::<Timestamp>().unwrap().as_millisecond();

            assert_eq!(latest_ms(typed, &now()), Ok(expected), "{typed}");
        }
    }

    #[test]
    fn mistakes_and_the_future_are_refused() {
        for typed in [
            "",
            "14",
            "25:00:00",
            "2026-02-30",
            "noon",
            "in 2h",
            "+2h",
            "14:05 +99",
            "14:05 EST",
            "上午15点",
            "昨晚12点",
            "昨晚1点",
        ] {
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

    #[test]
    fn a_planned_time_is_the_next_one_and_may_be_a_printed_one() {
        for typed in ["9:00", "明天 9点", "12-30 09:00", "2026-12-30 09:00:00 +08:00", "2026-12-30T01:00Z"] {
            let expected = "2026-12-30T09:00+08".parse::<Timestamp>().unwrap().as_millisecond();
            assert_eq!(next_ms(typed, &now()), Some(expected), "{typed}");
        }
    }

    fn now() -> ZonedDateTime {
        "2026-12-29T10:30+08".parse::<Timestamp>().unwrap().to_zoned_datetime(TimeZone::posix("CST-8").unwrap())
    }
}
