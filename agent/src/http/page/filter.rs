//! Which pairs the overview shows: those that match a text, only those that need attention, and one page of them.
//!
//! All of it is in the address, so that it works without a script and survives each update of the page.

use maud::{Markup, html};
use understudy_core::PairView;

use super::frame::Reader;

/// More pairs than this go to the next page, so that a phone can load it.
pub const PER_PAGE: usize = 50;
/// A longer text is cut, in characters.
const MAX_TEXT: usize = 100;

/// The query of the overview.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Filter {
    /// Each of its words must be in the name or in the URL.
    text: String,
    only_troubled: bool,
    /// From 0.
    page: usize,
}

impl Filter {
    /// Reads the query of an address. What it does not understand is left out.
    #[must_use]
    pub fn of(query: &str) -> Self {
        let mut filter = Self::default();
        for (key, value) in url::form_urlencoded::parse(query.as_bytes()) {
            match &*key {
                "q" => filter.text = value.trim().chars().take(MAX_TEXT).collect(),
                "show" => filter.only_troubled = value == "problems",
                "page" => filter.page = value.parse::<usize>().unwrap_or(1).saturating_sub(1),
                _ => {}
            }
        }
        filter
    }

    pub(super) fn is_set(&self) -> bool {
        *self != Self::default()
    }

    /// The pairs of its page, and the links to the other pages and choices.
    pub(super) fn apply<'p>(&self, pairs: &[&'p PairView], reader: &Reader) -> (Vec<&'p PairView>, Markup, Markup) {
        let (language, text) = (reader.language, self.text.to_lowercase());
        let matches = |pair: &&PairView| {
            let known = format!("{} {}", pair.name, pair.url.as_deref().unwrap_or_default()).to_lowercase();
            text.split_whitespace().all(|word| known.contains(word))
        };
        let mut found: Vec<&PairView> = pairs.iter().copied().filter(matches).collect();
        let (all, troubled) = (found.len(), found.iter().filter(|pair| is_troubled(pair)).count());
        found.retain(|pair| !self.only_troubled || is_troubled(pair));
        let last = found.len().saturating_sub(1) / PER_PAGE;
        let page = self.page.min(last);
        let choice = |only_troubled: bool, label: String| {
            let link = Self { only_troubled, page: 0, ..self.clone() }.link(reader);
            html! { a.button.first[only_troubled == self.only_troubled] href=(link) { (label) } }
        };
        let choices = html! {
            nav.line { (choice(false, language.show_all(all))) (choice(true, language.show_problems(troubled))) }
            @if found.is_empty() { p.soft { (language.nothing_matches()) } }
        };
        let turn =
            |page: usize, label: &str| html! { a.button href=(Self { page, ..self.clone() }.link(reader)) { (label) } };
        let pages = html! {
            @if last > 0 {
                nav.line {
                    @if page > 0 { (turn(page - 1, language.previous_page())) }
                    span.soft.number { (language.page_of(page + 1, last + 1)) }
                    @if page < last { (turn(page + 1, language.next_page())) }
                }
            }
        };
        (found.into_iter().skip(page * PER_PAGE).take(PER_PAGE).collect(), choices, pages)
    }

    /// The field for the text.
    pub(super) fn form(&self, reader: &Reader) -> Markup {
        let label = reader.language.filter_label();
        html! {
            form #filter-form method="get" action="/" role="search" {
                input type="search" name="q" value=(self.text) maxlength=(MAX_TEXT) placeholder=(label) aria-label=(label);
                @if self.only_troubled { input type="hidden" name="show" value="problems"; }
                @if reader.has_chosen { input type="hidden" name="lang" value=(reader.language.tag()); }
            }
        }
    }

    fn link(&self, reader: &Reader) -> String {
        let mut query = url::form_urlencoded::Serializer::new(String::new());
        query.extend_pairs((!self.text.is_empty()).then_some(("q", &self.text)));
        query.extend_pairs(self.only_troubled.then_some(("show", "problems")));
        query.extend_pairs((self.page > 0).then(|| ("page", (self.page + 1).to_string())));
        query.extend_pairs(reader.has_chosen.then(|| ("lang", reader.language.tag())));
        format!("/?{}", query.finish())
    }
}

/// Whether a pair needs attention.
pub(super) fn is_troubled(pair: &PairView) -> bool {
    !pair.protection.state.is_good() || !pair.alerts.is_empty()
}
