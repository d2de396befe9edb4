//! The runbook and the rare repairs as one page, so that they can be read on the phone that shows the alert.

use maud::{PreEscaped, html};
use pulldown_cmark::{Event, Options, Parser, Tag, TagEnd};

use super::frame::{Page, Reader};
use crate::i18n::Language;

const ENGLISH: &str =
    concat!(include_str!("../../../../docs/on-call.md"), "\n#", include_str!("../../../../docs/repairs.md"));
const CHINESE: &str = concat!(
    include_str!("../../../../docs/zh-CN/on-call.md"),
    "\n#",
    include_str!("../../../../docs/zh-CN/repairs.md")
);

/// The page.
#[must_use]
pub fn runbook(reader: &Reader) -> String {
    let language = reader.language;
    let text = if language == Language::English { ENGLISH } else { CHINESE };
    let parts = vec![("runbook".to_owned(), html! { div.card.runbook { (PreEscaped(to_html(text))) } })];
    Page { of: None, title: language.runbook(), path: "/runbook", announcement: None, parts }.render(reader)
}

/// Headings get the anchors that the Markdown links to. A link to another document becomes its text and that path.
fn to_html(markdown: &str) -> String {
    let with_anchor = |line: &str| match line.strip_prefix("## ").or_else(|| line.strip_prefix("### ")) {
        Some(title) => format!("{line} {{#{}}}\n", title.to_lowercase().replace(' ', "-")),
        None => format!("{line}\n"),
    };
    let markdown = markdown.replace("](repairs.md#", "](#").replace("](on-call.md#", "](#");
    let markdown: String = markdown.lines().map(with_anchor).collect();
    let mut outside = None;
    let events = Parser::new_ext(&markdown, Options::ENABLE_TABLES | Options::ENABLE_HEADING_ATTRIBUTES);
    let events = events.filter_map(|event| match event {
        Event::Start(Tag::Link { dest_url, .. }) if !dest_url.starts_with('#') => {
            outside = Some(format!(" ({dest_url})"));
            None
        }
        Event::End(TagEnd::Link) => Some(outside.take().map_or(event, |path| Event::Text(path.into()))),
        _ => Some(event),
    });
    let mut html = String::new();
    pulldown_cmark::html::push_html(&mut html, events);
    html
}

#[cfg(test)]
mod tests {
    use understudy_core::AlertKind;

    use super::*;

    #[test]
    fn each_alert_has_its_section_in_both_languages_and_no_link_leaves_the_page() {
        for html in [ENGLISH, CHINESE].map(to_html) {
            let missing: Vec<_> =
                AlertKind::ALL.iter().filter(|kind| !html.contains(&format!("id=\"{kind}\""))).collect();

            assert!(missing.is_empty(), "{missing:?}");
            assert_eq!(html.matches("href=\"").count(), html.matches("href=\"#").count());
            assert!(!html.contains("(repairs.md#"));
        }
    }
}
