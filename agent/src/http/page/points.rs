//! The recovery points of a pair, the newest first. They are used on the command line.

use maud::{Markup, html};
use understudy_core::{Now, PairView};
use understudy_words::text::{date_time, one_line};

use crate::i18n::Language;

/// None without recovery points.
pub fn points(pair: &PairView, now: Now, language: Language) -> Option<Markup> {
    let history = pair.history.as_ref()?;
    let columns =
        [language.compared_column(), language.drilled_column(), language.pinned_column(), language.changed_column()];
    let images = pair.mirror.iter().flat_map(|mirror| &mirror.images);
    let kept: Vec<_> = images.flat_map(|image| &image.kept).collect();
    Some(html! {
        div.card {
            details #recovery-points {
                summary { (language.recovery_points()) (language.colon()) (language.history_words(history, now.wall_ms)) }
                div.wide {
                    table.events {
                        thead { tr { th { (language.recovery_point()) } @for column in columns { th { (column) } } } }
                        tbody {
                            @for listed in history.points.iter().rev() {
                                tr {
                                    td.number {
                                        (date_time(listed.point.taken_ms))
                                        div.soft.small { (listed.point) }
                                        @if listed.held_only { span.badge { (language.point_held_only()) } }
                                        @if history.chosen == Some(listed.point) { span.badge.warn { (language.point_chosen()) } }
                                    }
                                    @for cell in language.point_cells(listed) { td.number { (cell) } }
                                }
                            }
                        }
                    }
                }
                @for pin in language.pins(history) { p.small { (one_line(&pin)) } }
                p.soft.small { (one_line(&language.space_of_points(pair, history).join(" "))) }
                @if !kept.is_empty() {
                    p.small { (language.kept_snapshots()) (language.colon()) @for one in &kept { code { (one) } " " } }
                }
            }
        }
    })
}
