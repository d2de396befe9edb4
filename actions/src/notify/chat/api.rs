//! What the file of a chat service must define.

use std::time::Duration;

use serde_json::Value;
use url::Url;

use crate::notify::answers::ResponseFormat;
use crate::notify::message::Message;

/// How a chat service is called.
pub struct ChatApi {
    /// The JSON body for a notice. Text must be escaped in every field that the service interprets as markup.
    pub body: fn(&Message) -> Value,
    /// Adds a signature to the URL or the body, given the room's secret.
    pub sign: Option<fn(&str, &mut Url, &mut Value)>,
    /// How the response reports success.
    pub response_format: ResponseFormat,
    /// At most this many calls within each of these periods.
    pub rate_limits: &'static [(usize, Duration)],
}
