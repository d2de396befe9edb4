//! The services that alerts and events can go to.
//!
//! Anyone who knows the URL of a chat room can post there, so the settings refer to it like any secret. Start reading
//! at [`Notify`].

use std::path::PathBuf;

use schemars::JsonSchema;
use serde::ser::SerializeMap;
use serde::{Deserialize, Serialize, Serializer};
use url::Url;

use super::{Alertmanager, ChatService, CommandHook, Webhook, defaults};
use crate::SecretRef;

/// The service of a receiver: one key of these.
#[derive(Debug, Clone, PartialEq)]
pub enum Notify {
    /// An HTTP call.
    Webhook(Box<Webhook>),
    /// An Alertmanager.
    Alertmanager(Box<Alertmanager>),
    /// A chat room.
    Chat(ChatService, ChatRoom),
    /// A service of PagerDuty.
    Pagerduty(Pagerduty),
    /// A program that gets the message on standard input, such as `sendmail`.
    Command(Program),
}

impl Notify {
    /// Its key in the settings.
    #[must_use]
    pub fn key(&self) -> &'static str {
        match self {
            Notify::Webhook(_) => "webhook",
            Notify::Alertmanager(_) => "alertmanager",
            Notify::Chat(service, _) => service.key(),
            Notify::Pagerduty(_) => "pagerduty",
            Notify::Command(_) => "command",
        }
    }
}

impl Serialize for Notify {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let (mut map, key) = (serializer.serialize_map(Some(1))?, self.key());
        match self {
            Notify::Webhook(hook) => map.serialize_entry(key, hook),
            Notify::Alertmanager(cluster) => map.serialize_entry(key, cluster),
            Notify::Chat(_, room) => map.serialize_entry(key, room),
            Notify::Pagerduty(service) => map.serialize_entry(key, service),
            Notify::Command(program) => map.serialize_entry(key, program),
        }?;
        map.end()
    }
}

/// A chat room: its URL alone, or a map with more keys.
#[derive(Debug, Clone, PartialEq, Deserialize, Serialize, JsonSchema)]
#[serde(from = "WrittenChatRoom", into = "WrittenChatRoom")]
#[schemars(with = "WrittenChatRoom")]
pub struct ChatRoom {
    /// Its address, which is a secret.
    pub url: SecretRef,
    /// The secret that signs each message, if the room requires one.
    pub secret: Option<SecretRef>,
    /// PEM file with the roots to trust instead of the system's.
    pub ca: Option<PathBuf>,
    /// The HTTP proxy to use.
    pub proxy: Option<Url>,
}

#[derive(Deserialize, Serialize, JsonSchema)]
#[serde(
    untagged,
    expecting = "the address of a chat room is a secret: write file:PATH, env:NAME, or { url: file:PATH } with secret, ca or proxy"
)]
enum WrittenChatRoom {
    Url(SecretRef),
    More(ChatRoomKeys),
}

#[derive(Deserialize, Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct ChatRoomKeys {
    /// Its address.
    url: SecretRef,
    /// Signs each message: the signing secret of a bot of Feishu or DingTalk.
    #[serde(default)]
    secret: Option<SecretRef>,
    /// PEM file with the roots to trust instead of the system's.
    #[serde(default)]
    ca: Option<PathBuf>,
    /// The HTTP proxy to use.
    #[serde(default)]
    proxy: Option<Url>,
}

impl From<WrittenChatRoom> for ChatRoom {
    fn from(written: WrittenChatRoom) -> Self {
        match written {
            WrittenChatRoom::Url(url) => Self { url, secret: None, ca: None, proxy: None },
            WrittenChatRoom::More(ChatRoomKeys { url, secret, ca, proxy }) => Self { url, secret, ca, proxy },
        }
    }
}

impl From<ChatRoom> for WrittenChatRoom {
    fn from(ChatRoom { url, secret, ca, proxy }: ChatRoom) -> Self {
        if secret.is_none() && ca.is_none() && proxy.is_none() {
            return WrittenChatRoom::Url(url);
        }
        WrittenChatRoom::More(ChatRoomKeys { url, secret, ca, proxy })
    }
}

/// A PagerDuty service: its integration key alone, or a map with more keys.
#[derive(Debug, Clone, PartialEq, Deserialize, Serialize, JsonSchema)]
#[serde(from = "WrittenPagerduty", into = "WrittenPagerduty")]
#[schemars(with = "WrittenPagerduty")]
pub struct Pagerduty {
    /// The integration key of its Events API v2.
    pub key: SecretRef,
    /// Where events go.
    pub url: Url,
    /// PEM file with the roots to trust instead of the system's.
    pub ca: Option<PathBuf>,
    /// The HTTP proxy to use.
    pub proxy: Option<Url>,
}

#[derive(Deserialize, Serialize, JsonSchema)]
#[serde(
    untagged,
    expecting = "the integration key is a secret: write file:PATH, env:NAME, or { key: file:PATH } with url, ca or proxy"
)]
enum WrittenPagerduty {
    Key(SecretRef),
    More(PagerdutyKeys),
}

#[derive(Deserialize, Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct PagerdutyKeys {
    /// The integration key of its Events API v2.
    key: SecretRef,
    /// Where events go; in the EU `https://events.eu.pagerduty.com/v2/enqueue`.
    #[serde(default = "defaults::pagerduty")]
    url: Url,
    /// PEM file with the roots to trust instead of the system's.
    #[serde(default)]
    ca: Option<PathBuf>,
    /// The HTTP proxy to use.
    #[serde(default)]
    proxy: Option<Url>,
}

impl From<WrittenPagerduty> for Pagerduty {
    fn from(written: WrittenPagerduty) -> Self {
        match written {
            WrittenPagerduty::Key(key) => Self { key, url: defaults::pagerduty(), ca: None, proxy: None },
            WrittenPagerduty::More(PagerdutyKeys { key, url, ca, proxy }) => Self { key, url, ca, proxy },
        }
    }
}

impl From<Pagerduty> for WrittenPagerduty {
    fn from(Pagerduty { key, url, ca, proxy }: Pagerduty) -> Self {
        if url == defaults::pagerduty() && ca.is_none() && proxy.is_none() {
            return WrittenPagerduty::Key(key);
        }
        WrittenPagerduty::More(PagerdutyKeys { key, url, ca, proxy })
    }
}

/// A program: a list with its arguments, or a map that also has a timeout.
#[derive(Debug, Clone, PartialEq, Deserialize, Serialize, JsonSchema)]
#[serde(from = "WrittenProgram", into = "WrittenProgram")]
#[schemars(with = "WrittenProgram")]
pub struct Program(pub CommandHook);

#[derive(Deserialize, Serialize, JsonSchema)]
#[serde(untagged, expecting = "write the program and its arguments: [sendmail, on-call@example.org]")]
enum WrittenProgram {
    Words(Vec<String>),
    More(CommandHook),
}

impl From<WrittenProgram> for Program {
    fn from(written: WrittenProgram) -> Self {
        Self(match written {
            WrittenProgram::Words(command) => CommandHook { command, timeout: defaults::hook() },
            WrittenProgram::More(hook) => hook,
        })
    }
}

impl From<Program> for WrittenProgram {
    fn from(Program(hook): Program) -> Self {
        if hook.timeout == defaults::hook() { WrittenProgram::Words(hook.command) } else { WrittenProgram::More(hook) }
    }
}
