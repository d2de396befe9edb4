//! A notice in the format of each chat service.
//!
//! In: the [`Message`]. Out: the JSON that the service takes. Fields that a service does not interpret hold the text as
//! it is; the others hold it escaped, see [`text`](super::text).

use serde_json::{Value, json};

use super::message::Message;
use super::text::{cut_bytes, for_markdown, for_slack, heading, label, link, message};

/// The longest text of a group robot of WeCom, in bytes.
const WECOM_BYTES: usize = 2048;

/// For an incoming webhook of Slack, and of those that take the same.
pub fn slack(words: &Message) -> Value {
    let link = link(words).map(|link| format!("\n<{}|{}>", for_slack(link), label(words)));
    let text = format!("*{}*\n{}{}", for_slack(&heading(words)), for_slack(&message(words)), link.unwrap_or_default());
    // Slack would open each link to show what is there.
    json!({ "text": text, "unfurl_links": false, "unfurl_media": false })
}

/// For a webhook of the app Workflows in Teams: a message with one adaptive card.
pub fn teams(words: &Message) -> Value {
    // Text in this block is no markdown.
    let block = |text: String, weight: &str| json!({ "type": "RichTextBlock", "inlines": [{ "type": "TextRun", "text": text, "weight": weight }] });
    let open = |link| json!({ "type": "Action.OpenUrl", "title": label(words), "url": link });
    let card = json!({
        "$schema": "http://adaptivecards.io/schemas/adaptive-card.json",
        "type": "AdaptiveCard",
        "version": "1.4",
        "msteams": { "width": "Full" },
        "body": [block(heading(words), "Bolder"), block(message(words), "Default")],
        "actions": link(words).map(open).into_iter().collect::<Vec<_>>(),
    });
    let kind = "application/vnd.microsoft.card.adaptive";
    json!({ "type": "message", "attachments": [{ "contentType": kind, "contentUrl": null, "content": card }] })
}

/// For a custom bot of Feishu: a card. Its signature is added by the caller.
pub fn feishu(words: &Message) -> Value {
    let plain = |text: &str| json!({ "tag": "plain_text", "content": text });
    let open = |link| {
        let button = json!({ "tag": "button", "type": "primary", "text": plain(label(words)), "url": link });
        json!({ "tag": "action", "actions": [button] })
    };
    let elements = [json!({ "tag": "div", "text": plain(&message(words)) })].into_iter().chain(link(words).map(open));
    let colour = if is_urgent(words) { "red" } else { "blue" };
    json!({
        "msg_type": "interactive",
        "card": {
            "config": { "wide_screen_mode": true },
            "header": { "title": plain(&heading(words)), "template": colour },
            "elements": elements.collect::<Vec<_>>(),
        },
    })
}

/// For a custom robot of DingTalk: a card with a button, or markdown where nothing can be opened.
pub fn dingtalk(words: &Message) -> Value {
    let title = heading(words);
    let text = format!("**{}**\n\n{}", for_markdown(&title), for_markdown(&message(words)));
    match link(words) {
        Some(link) => json!({
            "msgtype": "actionCard",
            "actionCard": { "title": title, "text": text, "singleTitle": label(words), "singleURL": link },
        }),
        None => json!({ "msgtype": "markdown", "markdown": { "title": title, "text": text } }),
    }
}

/// For a group robot of WeCom: plain text, in which an address can be opened.
pub fn wecom(words: &Message) -> Value {
    let (title, link) = (heading(words), link(words).map(|link| format!("\n{}: {link}", label(words))));
    let link = link.unwrap_or_default();
    let left = WECOM_BYTES.saturating_sub(title.len() + 1 + link.len());
    json!({ "msgtype": "text", "text": { "content": format!("{title}\n{}{link}", cut_bytes(&message(words), left)) } })
}

fn is_urgent(words: &Message) -> bool {
    matches!(words.event.as_str(), "page" | "request")
}

#[cfg(test)]
mod tests;
