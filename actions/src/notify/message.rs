//! What is sent to a receiver, before it has the format of any service.

use std::ops::Deref;

use serde_json::Value;
use understudy_core::Alert;

use crate::TemplateVars;

/// One message.
#[derive(Debug, Clone, Default)]
pub struct Message {
    /// What templates may use. `words.key` is the same for every attempt, so that a receiver can drop duplicates.
    pub words: TemplateVars,
    /// The content of the standard event of a webhook.
    pub data: Value,
    /// The heading in a chat room, and the subject of an e-mail.
    pub title: String,
    /// The text of the link.
    pub link_text: String,
    /// The alerts that it is about, for services that keep them as state.
    pub alerts: Vec<AlertState>,
}

/// The state of an alert, for services that track alerts.
#[derive(Debug, Clone)]
pub struct AlertState {
    /// The pair's name; empty for the daemon.
    pub pair: String,
    /// The alert.
    pub alert: Alert,
    /// Its full text.
    pub text: String,
    /// The link to the web UI; empty if there is none.
    pub link: String,
    /// When it ended, in milliseconds since the Unix epoch; `None` means it is open.
    pub ended_wall_ms: Option<i64>,
}

impl Deref for Message {
    type Target = TemplateVars;

    fn deref(&self) -> &TemplateVars {
        &self.words
    }
}
