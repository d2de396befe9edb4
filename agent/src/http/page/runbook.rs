//! The runbook and the rare repairs as one page, so that they can be read on the phone that shows the alert, and the pages that
//! they link to.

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

macro_rules! embedded {
    ($($name:literal)*) => { &[$(($name, include_str!(concat!("../../../../docs/", $name, ".md")))),*] };
}

const PAGES: &[(&str, &str)] = embedded! {
    "alerts" "clone" "comparison" "compatibility" "failover" "footprint" "high-availability" "history" "how-it-works" "manual-setup" "operations"
    "security" "storage" "watchdog" "workloads" "internals/safety" "reference/commands" "zh-CN/history"
};

/// The page.
#[must_use]
pub fn runbook(reader: &Reader) -> String {
    let (name, text) =
        if reader.language == Language::English { ("on-call", ENGLISH) } else { ("zh-CN/on-call", CHINESE) };
    page("/runbook", &to_html(name, text, &reader.link("")), reader)
}

/// A page that the runbook links to.
#[must_use]
pub fn manual(name: &str, reader: &Reader) -> Option<String> {
    let (name, text) = PAGES.iter().find(|(known, _)| *known == name)?;
    Some(page(&format!("/runbook/{name}"), &to_html(name, text, &reader.link("")), reader))
}

fn page(path: &str, content: &str, reader: &Reader) -> String {
    let parts = vec![("runbook".to_owned(), html! { div.card.runbook { (PreEscaped(content)) } })];
    Page { of: None, title: reader.language.runbook(), path, announcement: None, parts }.render(reader)
}

/// Where a link of the page `from` leads, if the daemon has that page.
///
/// - `query`: keeps the reader's language.
fn address(from: &str, link: &str, query: &str) -> Option<String> {
    if link.starts_with('#') {
        return Some(link.into());
    }
    let url = url::Url::parse(&format!("file:///docs/{from}.md")).ok()?.join(link).ok()?;
    let anchor = url.fragment().map(|anchor| format!("#{anchor}")).unwrap_or_default();
    match url.path().strip_prefix("/docs/")?.strip_suffix(".md")? {
        "on-call" | "repairs" => Some(format!("/runbook?lang=en{anchor}")),
        "zh-CN/on-call" | "zh-CN/repairs" => Some(format!("/runbook?lang=zh{anchor}")),
        name => PAGES.iter().any(|(known, _)| *known == name).then(|| format!("/runbook/{name}{query}{anchor}")),
    }
}

/// Headings get the anchors that the Markdown links to. A link to a page that is not here becomes its text and that path, and a picture
/// its description.
fn to_html(name: &str, markdown: &str, query: &str) -> String {
    let with_anchor = |line: &str| match line.strip_prefix("## ").or_else(|| line.strip_prefix("### ")) {
        Some(title) => {
            let anchor =
                title.to_lowercase().replace(' ', "-").replace(|c: char| !c.is_alphanumeric() && !"-_".contains(c), "");
            format!("{line} {{#{anchor}}}\n")
        }
        None => format!("{line}\n"),
    };
    let markdown: String = markdown.lines().map(with_anchor).collect();
    let mut outside = None;
    let events = Parser::new_ext(&markdown, Options::ENABLE_TABLES | Options::ENABLE_HEADING_ATTRIBUTES);
    let events = events.filter_map(|event| match event {
        Event::Start(Tag::Link { dest_url, link_type, title, id }) => {
            let address = address(name, &dest_url, query);
            outside = address.is_none().then(|| format!(" ({dest_url})"));
            Some(Event::Start(Tag::Link { dest_url: address?.into(), link_type, title, id }))
        }
        Event::End(TagEnd::Link) => Some(outside.take().map_or(event, |path| Event::Text(path.into()))),
        Event::Start(Tag::Image { .. }) | Event::End(TagEnd::Image) => None,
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
    fn each_alert_has_its_section_in_both_languages_and_each_link_has_its_page() {
        for html in [to_html("on-call", ENGLISH, ""), to_html("zh-CN/on-call", CHINESE, "")] {
            let missing: Vec<_> =
                AlertKind::ALL.iter().filter(|kind| !html.contains(&format!("id=\"{kind}\""))).collect();

            assert!(missing.is_empty(), "{missing:?}");
            assert!(html.contains("href=\"/runbook/failover#a-forced-failover\""));
            assert_eq!(html.split(' ').find(|word| word.starts_with('(') && word.contains(".md")), None);
        }
    }
}
