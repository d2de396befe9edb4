//! What the file of a paging service must define.

use std::time::Duration;

use serde_json::Value;
use understudy_config::Webhook;
use understudy_core::{Alert, AlertKind};

use crate::notify::message::Message;

/// An HTTP call and its JSON body.
type Call = (Webhook, Value);

/// How a paging service is called.
pub struct PagerApi {
    /// The calls for a notice, given the integration key and a POST to the service's URL, whose path and headers may be changed.
    pub calls: fn(&Message, &str, &Webhook) -> Vec<Call>,
    /// At most this many calls within each of these periods.
    pub rate_limits: &'static [(usize, Duration)],
}

/// The incident that an alert belongs to, within its pair.
#[must_use]
pub fn incident(alert: &Alert) -> String {
    match (alert.kind, alert.subject.as_str()) {
        (AlertKind::Approval, _) => AlertKind::Outage.to_string(),
        (kind, "") => kind.to_string(),
        (kind, subject) => format!("{kind}/{subject}"),
    }
}
