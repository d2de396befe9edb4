//! Group robots of WeCom. A notice is plain text, in which the client makes URLs clickable.

use serde_json::{Value, json};

use crate::notify::answers::{MINUTE, ResponseFormat};
use crate::notify::chat::api::ChatApi;
use crate::notify::message::Message;
use crate::notify::text::{cut_bytes, heading, label, link, message};

pub const API: ChatApi =
    ChatApi { body, sign: None, response_format: ResponseFormat::Code(&["errcode"]), rate_limits: &[(20, MINUTE)] };

/// The longest text that a robot accepts.
const MAX_BYTES: usize = 2048;

fn body(words: &Message) -> Value {
    let (title, link) = (heading(words), link(words).map(|link| format!("\n{}: {link}", label(words))));
    let link = link.unwrap_or_default();
    let left = MAX_BYTES.saturating_sub(title.len() + 1 + link.len());
    json!({ "msgtype": "text", "text": { "content": format!("{title}\n{}{link}", cut_bytes(&message(words), left)) } })
}
