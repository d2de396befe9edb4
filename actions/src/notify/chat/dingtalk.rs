//! Custom robots of DingTalk. A notice is a card with a button, or Markdown if it has no link.

use serde_json::{Value, json};
use understudy_clients::clock::since_1970;
use url::Url;

use crate::hook::webhook::signature;
use crate::notify::answers::{MINUTE, ResponseFormat};
use crate::notify::chat::api::ChatApi;
use crate::notify::message::Message;
use crate::notify::text::{for_markdown, heading, label, link, message};

pub const API: ChatApi = ChatApi {
    body,
    sign: Some(sign),
    response_format: ResponseFormat::Code(&["errcode"]),
    // DingTalk blocks a robot for ten minutes if it exceeds this.
    rate_limits: &[(20, MINUTE)],
};

fn body(words: &Message) -> Value {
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

/// The signature goes into the URL. It signs the time in milliseconds and the secret, with the secret as the key.
fn sign(secret: &str, url: &mut Url, _: &mut Value) {
    let time = since_1970().as_millis().to_string();
    let signature = signature(secret, &format!("{time}\n{secret}"));
    url.query_pairs_mut().append_pair("timestamp", &time).append_pair("sign", &signature);
}
