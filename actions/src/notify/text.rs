//! The texts of chat messages, truncated and escaped as each service requires.
//!
//! Text from probes, steps and operators may contain anything: a link, a mention of the whole room, a tag. It must stay
//! plain text.

use super::message::Message;

/// Enough for every notice of ours, in characters. The smallest limits are 20 KB for a card of Feishu and 28 KB for one of Teams.
const LONGEST: usize = 3000;

/// Appended to a truncated text.
const CUT: &str = "… (cut)";

/// A zero-width space, which breaks markup invisibly.
const BREAK: char = '\u{200b}';

/// What kind of notice it is, and about what.
pub fn heading(message: &Message) -> String {
    cut(&message.title, 120)
}

/// The message, without control characters and not longer than any service takes.
pub fn message(words: &Message) -> String {
    cut(&words.message, LONGEST)
}

/// The text of the link.
pub fn label(message: &Message) -> &str {
    &message.link_text
}

/// The link, if there is one.
pub fn link(words: &Message) -> Option<&str> {
    Some(words.link.as_str()).filter(|link| !link.is_empty())
}

/// `text` with at most `most` characters.
pub fn cut(text: &str, most: usize) -> String {
    let clean = |text: &str| text.chars().map(|c| if c.is_control() && c != '\n' { ' ' } else { c }).collect();
    match text.char_indices().nth(most) {
        None => clean(text),
        Some(_) => {
            let kept: String = text.chars().take(most - CUT.chars().count()).collect();
            format!("{}{CUT}", clean(&kept))
        }
    }
}

/// `text` with at most `most` bytes.
pub fn cut_bytes(text: &str, most: usize) -> String {
    if text.len() <= most {
        return text.to_owned();
    }
    format!("{}{CUT}", &text[..text.floor_char_boundary(most.saturating_sub(CUT.len()))])
}

/// Escapes text for Slack and compatible services. Mattermost and Rocket.Chat also parse Markdown and mentions.
pub fn for_slack(text: &str) -> String {
    without_markup(text).replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;")
}

/// Escapes Markdown, so that it has no link, image, mention or tag, while commands can still be copied.
pub fn for_markdown(text: &str) -> String {
    without_markup(text).replace('<', &format!("<{BREAK}"))
}

fn without_markup(text: &str) -> String {
    let broken = text.replace("](", &format!("]{BREAK}("));
    ["@all", "@channel", "@here", "@everyone"]
        .iter()
        .fold(broken, |text, mention| text.replace(mention, &format!("@{BREAK}{}", &mention[1..])))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_text_that_was_cut_says_so_and_is_as_long_as_it_may_be() {
        assert_eq!(cut("short", 5), "short");
        let (long, bytes) = (cut(&"ä".repeat(50), 20), cut_bytes(&"中".repeat(50), 40));

        assert!(long.ends_with("ä… (cut)") && long.chars().count() == 20, "{long}");
        assert!(bytes.ends_with("中… (cut)") && bytes.len() <= 40, "{bytes}");
        assert_eq!(cut("a\u{1b}[2J\nb", 20), "a [2J\nb");
    }

    #[test]
    fn what_others_have_said_is_no_markup() {
        let text = "<!channel> @all [x](https://elsewhere.example) & `understudy approve nexus-1 --accept-loss 960s`";

        for escaped in [for_slack(text), for_markdown(text)] {
            for markup in ["<!", "@all", "]("] {
                assert!(!escaped.contains(markup), "{escaped}");
            }
            assert!(escaped.contains("`understudy approve nexus-1 --accept-loss 960s`"), "{escaped}");
        }
        assert!(for_slack("a < b & c").contains("a &lt; b &amp; c"));
    }
}
