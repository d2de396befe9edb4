//! Custom bots of Feishu and Lark. A notice is a card.

use serde_json::{Value, json};
use understudy_clients::clock::since_1970;
use url::Url;

use crate::hook::webhook::signature;
use crate::notify::answers::{MINUTE, ResponseFormat, SECOND};
use crate::notify::chat::api::ChatApi;
use crate::notify::message::Message;
use crate::notify::text::{heading, label, link, message};

pub const API: ChatApi = ChatApi {
    body,
    sign: Some(sign),
    // Older versions use the second field.
    response_format: ResponseFormat::Code(&["code", "StatusCode"]),
    rate_limits: &[(5, SECOND), (100, MINUTE)],
};

fn body(words: &Message) -> Value {
    let plain = |text: &str| json!({ "tag": "plain_text", "content": text });
    let open = |link| {
        let button = json!({ "tag": "button", "type": "primary", "text": plain(label(words)), "url": link });
        json!({ "tag": "action", "actions": [button] })
    };
    let elements = [json!({ "tag": "div", "text": plain(&message(words)) })].into_iter().chain(link(words).map(open));
    let colour = if matches!(words.event.as_str(), "page" | "request") { "red" } else { "blue" };
    json!({
        "msg_type": "interactive",
        "card": {
            "config": { "wide_screen_mode": true },
            "header": { "title": plain(&heading(words)), "template": colour },
            "elements": elements.collect::<Vec<_>>(),
        },
    })
}

/// The signature goes into the body. It signs the empty string, with the time in seconds and the secret as the key.
fn sign(secret: &str, _: &mut Url, body: &mut Value) {
    let time = since_1970().as_secs().to_string();
    body["sign"] = json!(signature(format!("{time}\n{secret}"), ""));
    body["timestamp"] = json!(time);
}
