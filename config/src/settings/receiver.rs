//! A receiver: its service, what it is sent, and in which language. Start reading at [`Receiver`].

use std::fmt;

use jiff::tz::{Offset, TimeZone};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use understudy_core::AlertSeverity;

use super::{Alertmanager, AlertmanagerKeys, Notify, Pagerduty, Program, Room, Urls, Webhook};

/// Who gets alerts and events.
#[derive(Clone, PartialEq, Deserialize, Serialize, JsonSchema)]
#[serde(try_from = "WrittenReceiver")]
#[schemars(with = "WrittenReceiver")]
pub struct Receiver {
    /// Its service.
    #[serde(flatten)]
    pub to: Notify,
    /// What it is sent, and how.
    #[serde(flatten)]
    pub wishes: Wishes,
}

/// What a receiver is sent, and how.
#[derive(Debug, Clone, PartialEq, Default, Serialize)]
pub struct Wishes {
    /// Nothing of a lower severity.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub severity: Option<AlertSeverity>,
    /// Only these events.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub events: Option<Vec<EventName>>,
    /// The language of messages for people.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub language: Option<NoticeLanguage>,
    /// The zone of the times in them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub time_zone: Option<String>,
}

/// A kind of event.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum EventName {
    /// An alert has opened.
    Page,
    /// An alert is over.
    Recovered,
    /// An approval is requested.
    Request,
    /// The request is withdrawn.
    RequestVoid,
    /// The request is answered.
    RequestAnswered,
    /// The verdict has changed.
    Verdict,
    /// A run has started.
    RunStarted,
    /// A run has ended.
    RunEnded,
}

impl EventName {
    /// As it is written.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            EventName::Page => "page",
            EventName::Recovered => "recovered",
            EventName::Request => "request",
            EventName::RequestVoid => "request-void",
            EventName::RequestAnswered => "request-answered",
            EventName::Verdict => "verdict",
            EventName::RunStarted => "run-started",
            EventName::RunEnded => "run-ended",
        }
    }
}

/// The language of messages for people.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum NoticeLanguage {
    /// English.
    En,
    /// Simplified Chinese.
    #[serde(alias = "zh-CN", alias = "zh_CN")]
    Zh,
}

impl Wishes {
    /// The zone of `time_zone`, UTC if that is left out; none if this machine does not know it.
    #[must_use]
    pub fn zone(&self) -> Option<TimeZone> {
        let Some(name) = &self.time_zone else { return Some(TimeZone::UTC) };
        let offset = || jiff::fmt::strtime::parse("%:z", name).ok()?.offset().map(Offset::to_time_zone);
        offset().or_else(|| TimeZone::get(name).ok())
    }
}

impl Receiver {
    /// One receiver for each server: the members of an Alertmanager's cluster are kept up to date one by one.
    #[must_use]
    pub fn each_server(&self) -> Vec<Receiver> {
        let Notify::Alertmanager(cluster) = &self.to else { return vec![self.clone()] };
        let member = |url: &url::Url| {
            let keys = AlertmanagerKeys { url: Urls(vec![url.clone()]), ..cluster.0.clone() };
            Receiver { to: Notify::Alertmanager(Box::new(Alertmanager(keys))), wishes: self.wishes.clone() }
        };
        cluster.0.url.0.iter().map(member).collect()
    }
}

/// Without wishes it keeps the digest that it had when there were none.
impl fmt::Debug for Receiver {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.wishes == Wishes::default() { self.to.fmt(f) } else { (&self.to, &self.wishes).fmt(f) }
    }
}

const SERVICES: [&str; 9] =
    ["webhook", "alertmanager", "slack", "teams", "feishu", "dingtalk", "wecom", "pagerduty", "command"];

/// Who gets alerts and events: one service, and what it is sent.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(extend("oneOf" = SERVICES.map(|service| serde_json::json!({ "required": [service] }))))]
struct WrittenReceiver {
    /// An HTTP call.
    #[serde(default)]
    webhook: Option<Box<Webhook>>,
    /// An Alertmanager.
    #[serde(default)]
    alertmanager: Option<Box<Alertmanager>>,
    /// An incoming webhook of Slack, Mattermost or Rocket.Chat.
    #[serde(default)]
    slack: Option<Room>,
    /// A webhook of Microsoft Teams, made with its app Workflows.
    #[serde(default)]
    teams: Option<Room>,
    /// A custom bot of Feishu or Lark.
    #[serde(default)]
    feishu: Option<Room>,
    /// A custom robot of DingTalk.
    #[serde(default)]
    dingtalk: Option<Room>,
    /// A group robot of WeCom.
    #[serde(default)]
    wecom: Option<Room>,
    /// A service of PagerDuty.
    #[serde(default)]
    pagerduty: Option<Pagerduty>,
    /// A program that gets the message on standard input, such as `sendmail`.
    #[serde(default)]
    command: Option<Program>,
    /// Nothing of a lower severity is sent; progress is `info`.
    #[serde(default)]
    #[schemars(with = "Option<SeverityName>")]
    severity: Option<AlertSeverity>,
    /// Only these events are sent.
    #[serde(default)]
    events: Option<Vec<EventName>>,
    /// Of chat messages and e-mail; `en` if left out.
    #[serde(default)]
    language: Option<NoticeLanguage>,
    /// Of the times in them, such as `Asia/Shanghai` or `'+08:00'`; UTC if left out.
    #[serde(default)]
    time_zone: Option<String>,
}

#[derive(JsonSchema)]
#[serde(rename_all = "snake_case")]
#[expect(dead_code, reason = "only its schema is used")]
enum SeverityName {
    Info,
    Warning,
    Critical,
}

impl TryFrom<WrittenReceiver> for Receiver {
    type Error = String;

    fn try_from(written: WrittenReceiver) -> Result<Self, String> {
        let WrittenReceiver { severity, events, language, time_zone, .. } = written;
        let services = [
            written.webhook.map(Notify::Webhook),
            written.alertmanager.map(Notify::Alertmanager),
            written.slack.map(Notify::Slack),
            written.teams.map(Notify::Teams),
            written.feishu.map(Notify::Feishu),
            written.dingtalk.map(Notify::Dingtalk),
            written.wecom.map(Notify::Wecom),
            written.pagerduty.map(Notify::Pagerduty),
            written.command.map(Notify::Command),
        ];
        let mut services = services.into_iter().flatten();
        match (services.next(), services.next()) {
            (Some(to), None) => Ok(Self { to, wishes: Wishes { severity, events, language, time_zone } }),
            (Some(_), Some(_)) => {
                Err("this receiver names several services: give each its own item in the list".into())
            }
            (None, _) => Err(format!("this receiver names no service: write one key of {}", SERVICES.join(", "))),
        }
    }
}
