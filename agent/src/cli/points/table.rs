//! The output of `points`. Start reading at [`page`].

use jiff::Zoned;
use serde_json::{Value, json};
use understudy_core::{HistoryView, KeptSnapshot, PairView, PointView, signed};
use understudy_words::text::Page;

use super::time::{age, local_time};
use crate::i18n::Language::English;
use crate::i18n::size;

/// The points, oldest first, then their space, then the kept snapshots.
pub fn page(pair: &PairView, now: &Zoned) -> Page {
    let mut page = Page::default();
    let when = |ms| [local_time(ms, now.time_zone()), age(ms, now)];
    if let Some(history) = &pair.history {
        let mut rows =
            vec![["time", "age", "compared", "drilled", "pinned", "changed", "name"].map(String::from).into()];
        rows.extend(history.points.iter().map(|listed| {
            let chosen = (history.chosen == Some(listed.point)).then(|| "<- a failover uses this one".to_owned());
            let cells = when(listed.point.taken_ms).into_iter().chain(English.point_cells(listed));
            cells.chain([listed.point.to_string()]).chain(chosen).collect::<Vec<_>>()
        }));
        page.table("", &rows);
        page.line("");
        English.space_of_points(pair, history).iter().for_each(|line| page.line(line));
    } else {
        page.line(English.why_no_points(pair));
    }
    let row = |kept: &KeptSnapshot| {
        let [time, age] = when(signed(kept.taken_s.saturating_mul(1000)));
        vec![time, age, size(kept.size_mib.saturating_mul(1 << 20)), kept.to_string()]
    };
    let rows: Vec<_> = kept(pair).map(row).collect();
    if !rows.is_empty() {
        page.line("");
        page.line("Snapshots that a return has kept:");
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
        "chosen": history.and_then(|history| history.chosen),
        "changed_bytes": history.and_then(HistoryView::changed_bytes),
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
