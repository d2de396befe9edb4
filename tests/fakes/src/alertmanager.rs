//! A fake Alertmanager, as senders see it.
//!
//! In: lists of alerts, unsigned. Out: the summary of each alert that begins, changes or ends, in the order of arrival, and a way to wait for one. Start at
//! [`Alertmanager`].

use std::collections::BTreeMap;
use std::io;
use std::sync::{Arc, Mutex};

use http::{Method, StatusCode};
use jiff::Timestamp;
use serde_json::Value;
use tokio::sync::watch;

use super::port::{Port, loopback};
use super::web;

/// Where it takes alerts.
const ALERTS: &str = "/api/v2/alerts";

/// Accepts alerts and stores their summaries.
pub struct Alertmanager {
    port: Port,
    inbox: Arc<Inbox>,
}

#[derive(Default)]
struct Inbox {
    /// Summaries by labels.
    open: Mutex<BTreeMap<String, String>>,
    summaries: Mutex<Vec<String>>,
    count: watch::Sender<usize>,
}

impl Inbox {
    /// Labels identify an alert. An unchanged repeat is ignored.
    fn take(&self, alert: &Value) {
        let (mut open, labels) = (self.open.lock().expect("no panic while held"), alert["labels"].to_string());
        let summary = alert["annotations"]["summary"].as_str().unwrap_or_default().to_owned();
        let ends = alert["endsAt"].as_str().and_then(|time| time.parse::<Timestamp>().ok());
        let news = if ends.is_some_and(|ends| ends <= Timestamp::now()) {
            open.remove(&labels).map(|_| format!("resolved: {summary}"))
        } else {
            (open.insert(labels, summary.clone()).as_ref() != Some(&summary)).then_some(summary)
        };
        self.summaries.lock().expect("no panic while held").extend(news);
    }
}

impl Alertmanager {
    pub async fn start() -> io::Result<Self> {
        let inbox = Arc::<Inbox>::default();
        let taking = inbox.clone();
        let service = web::service(move |request| {
            let inbox = taking.clone();
            async move {
                if request.method() != Method::POST || request.uri().path() != ALERTS {
                    return web::empty(StatusCode::NOT_FOUND);
                }
                let body = web::collect(request.into_body()).await.unwrap_or_default();
                let Ok(Value::Array(alerts)) = serde_json::from_slice(&body) else {
                    return web::empty(StatusCode::BAD_REQUEST);
                };
                alerts.iter().for_each(|alert| inbox.take(alert));
                inbox.count.send_modify(|count| *count += 1);
                web::empty(StatusCode::OK)
            }
        });
        Ok(Self { port: Port::open(loopback(), web::handler(service)).await?, inbox })
    }

    /// The labels of each open alert.
    #[must_use]
    pub fn open_labels(&self) -> Vec<String> {
        self.inbox.open.lock().expect("no panic while held").keys().cloned().collect()
    }

    /// Its address, as settings name it.
    #[must_use]
    pub fn url(&self) -> String {
        format!("http://{}", self.port.address())
    }

    /// The summaries so far, oldest first.
    #[must_use]
    pub fn summaries(&self) -> Vec<String> {
        self.inbox.summaries.lock().expect("no panic while held").clone()
    }

    /// Waits for an alert that contains this text; earlier alerts count too.
    pub async fn wait_for(&self, words: &str) -> String {
        let mut count = self.inbox.count.subscribe();
        loop {
            if let Some(found) = self.summaries().into_iter().find(|summary| summary.contains(words)) {
                return found;
            }
            // The sender lives as long as self.
            let _ = count.changed().await;
        }
    }
}
