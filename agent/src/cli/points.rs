//! The recovery points in the command line: the list, the point that an operator names, and the wait for a pin.
//!
//! Start reading at [`list`] and [`resolve`].

mod table;

use std::time::Duration;

use anyhow::{Context as _, anyhow};
use jiff::tz::TimeZone;
use jiff::{Timestamp, ZonedDateTime};
use tokio::time::{Instant, sleep};
use understudy_core::{KeptSnapshot, PIN_NOW_WITHIN, PairView, RecoveryPoint};
use understudy_words::people::local_time;

use self::table::points;
use super::client::Endpoint;
use super::outcome::{Exit, Failure, Outcome, print_untranslated, progress};
use super::reader::language;
use super::status::{fetch, named_or_only};
use super::time::{BadTime, age, latest_ms};
use super::typed::snapshot_name;

/// Time between two requests to the daemon.
const POLL: Duration = Duration::from_millis(500);

/// A pin is written with the next recovery point, and the one before it may still wait for the mirror.
const PINNED_WITHIN: Duration = Duration::from_secs(180);

/// `points`.
pub async fn list(daemon: &Endpoint, pair: Option<String>, json: bool) -> Outcome {
    let (pair, now) = read(daemon, &named_or_only(daemon, pair).await?).await?;
    print_untranslated(json, &table::json(&pair), |_| table::page(&pair, &now, language()).into())
}

/// Replaces `typed` by the name of the point that it means, and prints which that is. The daemon judges a snapshot's own name.
///
/// # Errors
/// If `typed` is unreadable, or there is no point of that time.
pub async fn resolve(daemon: &Endpoint, pair: Option<String>, typed: &mut String, json: bool) -> Result<(), Failure> {
    if KeptSnapshot::named(snapshot_name(typed)).is_some() {
        return Ok(());
    }
    let name = named_or_only(daemon, pair).await?;
    let (pair, now) = read(daemon, &name).await.map_err(|failure| {
        let both = format!("{name} {typed}");
        match (failure.exit, latest_ms(&both, &ZonedDateTime::now())) {
            (Exit::Usage, Ok(_)) => Failure::usage(format!("put a time of several words in quotes: {both:?}")),
            _ => failure,
        }
    })?;
    let point = choose(&pair, typed, &now)?;
    if points(&pair).iter().any(|listed| listed.point == point) {
        let time = local_time(point.taken_ms, now.time_zone());
        progress(json, &format!("recovery point of {time}, {} ago: {point}\n", age(point.taken_ms, &now)));
    }
    *typed = point.to_string();
    Ok(())
}

fn choose(pair: &PairView, typed: &str, now: &ZonedDateTime) -> Result<RecoveryPoint, Failure> {
    let by_number = || points(pair).iter().map(|listed| listed.point).find(|point| point.taken_ms.to_string() == typed);
    if let Some(point) = RecoveryPoint::named(snapshot_name(typed)).or_else(by_number) {
        return Ok(point);
    }
    let list = format!("`understudy points {}` lists them", pair.name);
    let time = |ms| local_time(ms, now.time_zone());
    let latest = match if ["newest", "latest", "now", "最新", "现在"].contains(&typed) {
        Ok(i64::MAX)
    } else {
        latest_ms(typed, now)
    } {
        Ok(latest) => latest,
        Err(BadTime::Unreadable) => {
            return Err(Failure::usage(format!(
                "{typed:?} is neither a time nor the name of a recovery point: write 14:05, \"yesterday 14:05\", \
                 \"2026-12-28 14:05\", \"3h ago\" or newest. {list}"
            )));
        }
        Err(BadTime::Future) => {
            let now = time(now.timestamp().as_millisecond());
            return Err(Failure::usage(format!(
                "{typed:?} is in the future: it is now {now}. Name an earlier time, or newest"
            )));
        }
    };
    let Some(oldest) = points(pair).first() else {
        return Err(Failure::new(Exit::Refused, anyhow!(language().why_no_points(pair))));
    };
    points(pair).iter().map(|listed| listed.point).rfind(|point| point.taken_ms <= latest).ok_or_else(|| {
        Failure::usage(format!(
            "there is no recovery point at or before {}: the oldest is of \"{}\". Name that time or a later one; {list}",
            time(latest),
            time(oldest.point.taken_ms)
        ))
    })
}

/// Waits until the status shows that `point` is `pinned`, or no longer so.
///
/// # Errors
/// If the point is gone before it was pinned, or the change is not confirmed in time.
pub async fn until_pinned(
    daemon: &Endpoint,
    name: &str,
    point: RecoveryPoint,
    pinned: bool,
    json: bool,
) -> Result<(), Failure> {
    let began = Instant::now();
    loop {
        let (pair, _) = read(daemon, name).await?;
        if let Some(result) = pin_result(&pair, point, pinned, began.elapsed()) {
            progress(json, &format!("{}\n", result.map_err(|why| anyhow!(why))?));
            return Ok(());
        }
        sleep(POLL).await;
    }
}

/// Waits until a point that was taken after `asked_ms` is pinned.
///
/// # Errors
/// If none is in time.
pub async fn until_new_pin(daemon: &Endpoint, name: &str, asked_ms: i64, json: bool) -> Result<RecoveryPoint, Failure> {
    let (began, mut shown) = (Instant::now(), None);
    while began.elapsed() < PIN_NOW_WITHIN {
        let (pair, now) = read(daemon, name).await?;
        let is_new = |point: &RecoveryPoint| (asked_ms..=now.timestamp().as_millisecond()).contains(&point.taken_ms);
        if let Some(listed) = points(&pair).iter().find(|listed| listed.pinned && is_new(&listed.point)) {
            return until_pinned(daemon, name, listed.point, true, json).await.map(|()| listed.point);
        }
        if let Some(why) = pair.point_problem.filter(|why| shown.as_ref() != Some(why)) {
            progress(json, &format!("still waiting: {}\n", shown.insert(why)));
        }
        sleep(POLL).await;
    }
    let minutes = PIN_NOW_WITHIN.as_secs() / 60;
    Err(anyhow!(
        "no new point was pinned within {minutes} minutes: see `understudy status {name}`, and repeat the command"
    )
    .into())
}

/// None while the wait goes on.
fn pin_result(pair: &PairView, point: RecoveryPoint, pinned: bool, waited: Duration) -> Option<Result<String, String>> {
    let name = &pair.name;
    // An empty list means that the images were not read.
    let is_gone = !points(pair).is_empty();
    match (points(pair).iter().find(|listed| listed.point == point).map(|listed| listed.pinned), pinned) {
        (Some(true), true) => Some(Ok(format!("{point} is pinned until `understudy unpin {name} {point}`"))),
        (Some(false), false) => Some(Ok(format!("{point} is not pinned, and expires like any other point"))),
        (None, false) if is_gone => Some(Ok(format!("{point} is not pinned, and has expired"))),
        (None, true) if is_gone => {
            Some(Err(format!("{point} has expired before it was pinned: `understudy points {name}` lists the others")))
        }
        _ if waited < PINNED_WITHIN => None,
        _ => Some(Err(format!(
            "the change was not confirmed within {} minutes: {}. See `understudy points {name}`, and repeat the command",
            PINNED_WITHIN.as_secs() / 60,
            pair.point_problem.as_deref().unwrap_or("it is written with the next recovery point")
        ))),
    }
}

/// The pair, and the time by the clock that names its points, in the zone of this machine.
async fn read(daemon: &Endpoint, pair: &str) -> Result<(PairView, ZonedDateTime), Failure> {
    let mut view = fetch(daemon, Some(pair)).await?.view;
    let now = Timestamp::from_millisecond(view.now.wall_ms).context("failed to read the daemon's time")?;
    Ok((view.pairs.remove(0), now.to_zoned_datetime(TimeZone::system())))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::samples::{view, with_history};

    #[test]
    fn a_time_selects_the_newest_point_at_or_before_it() {
        let pair = with_history();
        for (typed, index) in [
            ("newest", 2),
            ("2023-11-15 05:13:20 +08:00", 1),
            ("5:13:19", 0),
            ("30m ago", 1),
            ("rbd/a@understudy-point-1699992800500", 0),
        ] {
            assert_eq!(choose(&pair, typed, &now()).unwrap(), points(&pair)[index].point, "{typed}");
        }
    }

    #[test]
    fn a_time_without_a_point_is_refused_with_its_remedy() {
        for (pair, typed, exit, expected) in [
            (with_history(), "3h", Exit::Usage, "the oldest is of \"2023-11-15 04:13:20 +08:00\""),
            (with_history(), "today 7:00", Exit::Usage, "it is now 2023-11-15 06:13:21 +08:00"),
            (with_history(), "noon", Exit::Usage, "write 14:05"),
            (view().pairs.remove(0), "newest", Exit::Refused, "No recovery point is complete"),
        ] {
            let failure = choose(&pair, typed, &now()).unwrap_err();

            assert_eq!(failure.exit, exit, "{typed}");
            assert!(failure.error.to_string().contains(expected), "{}", failure.error);
        }
    }

    #[test]
    fn a_pin_is_awaited_until_it_shows_or_cannot_come() {
        let pair = PairView { point_problem: Some("gz is slow".into()), ..with_history() };
        let (pinned, unpinned, gone) = (points(&pair)[0].point, points(&pair)[1].point, RecoveryPoint { taken_ms: 1 });
        let at_once = |pair, point, pin| pin_result(pair, point, pin, Duration::ZERO).map(|result| result.is_ok());

        assert_eq!([pinned, unpinned, gone].map(|point| at_once(&pair, point, true)), [Some(true), None, Some(false)]);
        assert_eq!([pinned, unpinned, gone].map(|point| at_once(&pair, point, false)), [None, Some(true), Some(true)]);
        assert!(pin_result(&pair, unpinned, true, PINNED_WITHIN).unwrap().unwrap_err().contains("gz is slow"));
        let unread = view().pairs.remove(0);
        assert_eq!(at_once(&unread, pinned, false), None);
    }

    fn now() -> ZonedDateTime {
        "2023-11-15T06:13:21+08:00[+08:00]".parse().unwrap()
    }
}
