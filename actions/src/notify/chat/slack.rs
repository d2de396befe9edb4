//! Incoming webhooks of Slack, and of Mattermost and Rocket.Chat, which accept the same format.

use serde_json::{Value, json};

use crate::notify::answers::{ResponseFormat, SECOND};
use crate::notify::chat::api::ChatApi;
use crate::notify::message::Message;
use crate::notify::text::{for_slack, heading, label, link, message};

pub const API: ChatApi =
    ChatApi { body, sign: None, response_format: ResponseFormat::Status, rate_limits: &[(1, SECOND)] };

fn body(words: &Message) -> Value {
    let link = link(words).map(|link| format!("\n<{}|{}>", for_slack(link), label(words)));
    let text = format!("*{}*\n{}{}", for_slack(&heading(words)), for_slack(&message(words)), link.unwrap_or_default());
    // Otherwise Slack would open each link to show a preview.
    json!({ "text": text, "unfurl_links": false, "unfurl_media": false })
}
