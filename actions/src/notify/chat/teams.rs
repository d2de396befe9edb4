//! Webhooks of the Workflows app in Microsoft Teams. A notice is a message with one adaptive card.

use serde_json::{Value, json};

use crate::notify::answers::{ResponseFormat, SECOND};
use crate::notify::chat::api::ChatApi;
use crate::notify::message::Message;
use crate::notify::text::{heading, label, link, message};

pub const API: ChatApi =
    ChatApi { body, sign: None, response_format: ResponseFormat::Status, rate_limits: &[(4, SECOND)] };

fn body(words: &Message) -> Value {
    // Text in this block is not parsed as Markdown.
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
