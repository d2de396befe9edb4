//! A receiver: its service, what it is sent, and in which language. Start reading at [`Receiver`].

use jiff::tz::{Offset, TimeZone};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use understudy_core::AlertSeverity;

use super::notify::WrittenPager;
use super::{Alertmanager, AlertmanagerKeys, ChatRoom, ChatService, Notify, PagerService, Program, Urls, Webhook};

/// A receiver of alerts and events.
#[derive(Debug, Clone, PartialEq, Deserialize, Serialize, JsonSchema)]
#[serde(try_from = "WrittenReceiver")]
#[schemars(with = "WrittenReceiver")]
pub struct Receiver {
    /// The service that gets the notices.
    #[serde(flatten)]
    pub to: Notify,
    /// What it is sent, and how.
    #[serde(flatten)]
    pub options: ReceiverOptions,
}

/// What a receiver is sent, and how.
#[derive(Debug, Clone, PartialEq, Default, Serialize)]
pub struct ReceiverOptions {
    /// The lowest severity that is sent.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub severity: Option<AlertSeverity>,
    /// Only these events.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub events: Option<Vec<EventName>>,
    /// The language of messages for people.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub language: Option<NoticeLanguage>,
    /// The time zone of those messages.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub time_zone: Option<String>,
}

/// A kind of event.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, Serialize, JsonSchema, strum::IntoStaticStr)]
#[serde(rename_all = "kebab-case")]
#[strum(serialize_all = "kebab-case")]
pub enum EventName {
    /// An alert has opened.
    Page,
    /// An alert is resolved.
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
    /// Its name in the settings.
    pub fn as_str(self) -> &'static str {
        self.into()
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

impl ReceiverOptions {
    /// The zone of `time_zone`, that of this machine if it is left out; `None` if this machine does not know it.
    pub fn zone(&self) -> Option<TimeZone> {
        let Some(name) = &self.time_zone else { return Some(TimeZone::system()) };
        let offset = || jiff::fmt::strtime::parse("%:z", name).ok()?.offset().map(Offset::to_time_zone);
        offset().or_else(|| TimeZone::get(name).ok())
    }
}

impl Receiver {
    /// The receivers of `list`, one for each server, with their positions in it.
    pub fn numbered(list: &[Self]) -> Vec<(usize, Self)> {
        list.iter().enumerate().flat_map(|(n, one)| one.each_server().into_iter().map(move |one| (n, one))).collect()
    }

    /// One receiver for each server: every member of an Alertmanager cluster is updated separately.
    pub fn each_server(&self) -> Vec<Receiver> {
        let Notify::Alertmanager(cluster) = &self.to else { return vec![self.clone()] };
        let member = |url: &url::Url| {
            let keys = AlertmanagerKeys { url: Urls(vec![url.clone()]), ..cluster.0.clone() };
            Receiver { to: Notify::Alertmanager(Box::new(Alertmanager(keys))), options: self.options.clone() }
        };
        cluster.0.url.0.iter().map(member).collect()
    }
}

/// The keys of all services.
fn services() -> Vec<&'static str> {
    let chats = ChatService::ALL.iter().map(|service| service.key());
    let pagers = PagerService::ALL.iter().map(|service| service.key());
    ["webhook", "alertmanager"].into_iter().chain(chats).chain(pagers).chain(["command"]).collect()
}

/// The schema's rule that exactly one service is set.
fn one_service() -> Vec<serde_json::Value> {
    services().into_iter().map(|service| serde_json::json!({ "required": [service] })).collect()
}

macro_rules! written_receiver {
    (
        chat { $($(#[$doc:meta])* $variant:ident: $key:ident $facts:tt;)* }
        pager { $($(#[$pager_doc:meta])* $pager:ident: $pager_key:ident $pager_facts:tt;)* }
    ) => {
        /// A receiver of alerts and events: one service, and what it is sent.
        #[derive(Deserialize, JsonSchema)]
        #[serde(deny_unknown_fields)]
        #[schemars(extend("oneOf" = one_service()))]
        struct WrittenReceiver {
            /// An HTTP call.
            #[serde(default)]
            webhook: Option<Box<Webhook>>,
            /// An Alertmanager.
            #[serde(default)]
            alertmanager: Option<Box<Alertmanager>>,
            $(
                $(#[$doc])*
                #[serde(default)]
                $key: Option<ChatRoom>,
            )*
            $(
                $(#[$pager_doc])*
                #[serde(default)]
                $pager_key: Option<WrittenPager>,
            )*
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
            /// The language of chat messages and e-mail; `en` if left out.
            #[serde(default)]
            language: Option<NoticeLanguage>,
            /// Their time zone, such as `Asia/Shanghai` or `'+08:00'`; that of the daemon if left out.
            #[serde(default)]
            time_zone: Option<String>,
        }

        impl WrittenReceiver {
            /// Takes out every service that is set.
            fn take_services(&mut self) -> Vec<Notify> {
                let all = [
                    self.webhook.take().map(Notify::Webhook),
                    self.alertmanager.take().map(Notify::Alertmanager),
                    $(self.$key.take().map(|room| Notify::Chat(ChatService::$variant, room)),)*
                    $(self.$pager_key.take().map(|pager| pager.at(PagerService::$pager)),)*
                    self.command.take().map(Notify::Command),
                ];
                all.into_iter().flatten().collect()
            }
        }
    };
}
crate::services!(written_receiver);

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

    fn try_from(mut written: WrittenReceiver) -> Result<Self, String> {
        let mut found = written.take_services().into_iter();
        let WrittenReceiver { severity, events, language, time_zone, .. } = written;
        match (found.next(), found.next()) {
            (Some(to), None) => Ok(Self { to, options: ReceiverOptions { severity, events, language, time_zone } }),
            (Some(_), Some(_)) => {
                Err("this receiver names several services: give each its own item in the list".into())
            }
            (None, _) => Err(format!("this receiver names no service: write one key of {}", services().join(", "))),
        }
    }
}
