//! The output of `points`. Start reading at [`page`].

use jiff::ZonedDateTime;
use serde_json::{Value, json};
use understudy_core::{HistoryView, KeptSnapshot, PairView, PointView, signed};
use understudy_words::people::local_time;
use understudy_words::text::Page;

use crate::i18n::{Language, size};

/// The points, oldest first, then their space, then the kept snapshots.
pub fn page(pair: &PairView, now: &ZonedDateTime, language: Language) -> Page {
    let mut page = Page::default();
    let when = |ms| {
        [
            local_time(ms, now.time_zone()),
            language.length(u64::try_from(now.timestamp().as_millisecond() - ms).unwrap_or(0)),
        ]
    };
    if let Some(history) = &pair.history {
        let mut rows = vec![language.columns_of_points().split('|').map(String::from).collect()];
        rows.extend(history.points.iter().map(|listed| {
            let chosen = (history.chosen == Some(listed.point)).then(|| format!("<- {}", language.point_chosen()));
            let cells = when(listed.point.taken_ms).into_iter().chain(language.point_cells(listed));
            let held = listed.held_only.then(|| language.point_held_only().to_owned());
            cells.chain([listed.point.to_string()]).chain(held).chain(chosen).collect::<Vec<_>>()
        }));
        page.table("", &rows);
        page.line("");
        language.pins(history).for_each(|line| page.line(line));
        language.space_of_points(pair, history).iter().for_each(|line| page.line(line));
    } else {
        page.line(language.why_no_points(pair));
    }
    let row = |kept: &KeptSnapshot| {
        let [time, age] = when(signed(kept.taken_s.saturating_mul(1000)));
        vec![time, age, size(kept.size_mib.saturating_mul(1 << 20)), kept.to_string()]
    };
    let rows: Vec<_> = kept(pair).map(row).collect();
    if !rows.is_empty() {
        page.line("");
        page.line(format!("{}:", language.kept_snapshots()));
        page.table("", &rows);
    }
    page
}

/// The same for a program. Each point has the fields of the status, and its name.
pub fn json(pair: &PairView) -> Value {
    let history = pair.history.as_ref();
    let named = |mut fields: Value, name: String| {
        fields["name"] = name.into();
        fields
    };
    json!({
        "pair": pair.name,
        "points": points(pair).iter().map(|listed| named(json!(listed), listed.point.to_string())).collect::<Vec<_>>(),
        "pins": history.iter().flat_map(|history| &history.pins).collect::<Vec<_>>(),
        "chosen": history.and_then(|history| history.chosen),
        "changed_bytes": history.and_then(HistoryView::changed_bytes),
        "held_bytes": history.and_then(|history| history.held_bytes),
        "pools": history.iter().flat_map(|history| &history.pools).collect::<Vec<_>>(),
        "kept": kept(pair).map(|kept| named(json!(kept), kept.to_string())).collect::<Vec<_>>(),
    })
}

/// The points of `pair`, oldest first.
pub fn points(pair: &PairView) -> &[PointView] {
    pair.history.as_ref().map_or(&[], |history| &history.points)
}

fn kept(pair: &PairView) -> impl Iterator<Item = &KeptSnapshot> {
    pair.mirror.iter().flat_map(|mirror| &mirror.images).flat_map(|image| &image.kept)
}

#[cfg(test)]
mod tests {
    use understudy_core::{DrillState, DrillStatus, Role};

    use super::*;
    use crate::samples::{drill_status, view, with_history};

    #[test]
    fn the_table_has_each_point_the_space_and_the_kept_snapshots() {
        assert_eq!(
            &*page(&with_history(), &now(), Language::English),
            "\
time                        age         compared  drilled  pinned  changed  name
2023-11-15 04:13:20 +08:00  2 h 00 min  equal     yes      yes     300 MiB  understudy-point-1699992800500
2023-11-15 05:13:20 +08:00  1 h 00 min  DIFFERS   -        -       12 MiB   understudy-point-1699996400500  <- a failover uses this one
2023-11-15 06:12:20 +08:00  1 min 00 s  -         -        -       -        understudy-point-1699999940500

The older points take about 312 MiB at each site.
The pool at gz has 50 GiB of 100 GiB free.
The pool at sh has 10 GiB of 100 GiB free.
That is less than 15 %, so the oldest unpinned points are removed.

Snapshots that a return or a restore has kept:
2023-11-14 06:13:20 +08:00  1 d 00 h  12 MiB  understudy-kept-1699913600-12MiB
"
        );
    }

    #[test]
    fn a_program_gets_the_names_that_the_commands_take() {
        let json = json(&with_history());

        assert_eq!(json["points"][0]["name"], "understudy-point-1699992800500");
        assert_eq!(json["kept"][0]["name"], "understudy-kept-1699913600-12MiB");
        assert_eq!(json["chosen"], json["points"][1]["point"]);
    }

    #[test]
    fn without_points_it_says_why() {
        let pair = view().pairs.remove(0);
        let promotes = Some(DrillStatus { on_copy: true, ..drill_status(DrillState::Passed) });
        for (pair, expected) in [
            (PairView { role: Role::AtLocal, ..pair.clone() }, "sh does not stand by"),
            (PairView { drill_status: promotes, ..pair.clone() }, "only with `takeover: clone`"),
            (pair, "No recovery point is complete at sh yet"),
        ] {
            assert!(page(&pair, &now(), Language::English).contains(expected), "{expected}");
        }
    }

    fn now() -> ZonedDateTime {
        "2023-11-15T06:13:21+08:00[+08:00]".parse().unwrap()
    }
}
