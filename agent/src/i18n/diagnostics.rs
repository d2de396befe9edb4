//! What steps, probes, checks and the core have reported, in the reader's language.
//!
//! [`understudy_words::catalogue`] has the translations. The words of other programs stay as they are, marked as quotations.

use maud::{Markup, html};
use understudy_words::catalogue::{Part, in_chinese, translate};
use understudy_words::text::one_line;

use super::language::Language;

impl Language {
    /// A reported text, without markup.
    pub(crate) fn reported(self, text: &str) -> String {
        match self {
            Language::English => text.to_owned(),
            Language::Chinese => in_chinese(text),
        }
    }
}

/// A message on one line, with what stands between backticks as code.
pub fn with_code(text: &str) -> Markup {
    marked(&one_line(text))
}

fn marked(text: &str) -> Markup {
    html! { @for (n, part) in text.split('`').enumerate() { @if n % 2 == 1 { code { (part) } } @else { (part) } } }
}

/// A reported text. A translation has the English original as its tooltip, since logs and the runbook quote that.
pub fn diagnostic(text: &str, language: Language) -> Markup {
    let text = one_line(text);
    if language == Language::English || text.is_empty() {
        return with_code(&text);
    }
    html! {
        span title=(text) {
            @for part in translate(&text) {
                @match part {
                    Part::Translated(text) => { (marked(&text)) }
                    Part::Quoted(text) => { samp lang="en" { (text) } }
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn our_words_are_translated_and_those_of_others_are_quoted() {
        let text = "failed to read the images: <pump> 3 has no\npower";

        assert_eq!(
            diagnostic(text, Language::Chinese).into_string(),
            "<span title=\"failed to read the images: &lt;pump&gt; 3 has no\\npower\">未能读取镜像：\
             <samp lang=\"en\">&lt;pump&gt; 3 has no\\npower</samp></span>"
        );
        assert_eq!(diagnostic("no <pod> yet", Language::English).into_string(), "no &lt;pod&gt; yet");
    }
}
