//! The services that alerts and events can go to.
//!
//! Anyone who knows the URL of a chat room can post there, so the settings refer to it like any secret. Start reading
//! at [`Notify`].

use std::path::PathBuf;

use schemars::JsonSchema;
use serde::ser::SerializeMap;
use serde::{Deserialize, Serialize, Serializer};
use url::Url;

use super::{Alertmanager, ChatService, CommandHook, PagerService, Webhook, defaults};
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
    /// A paging service.
    Pager(PagerService, Pager),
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
            Notify::Pager(service, _) => service.key(),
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
            Notify::Pager(service, pager) => map.serialize_entry(key, &WrittenPager::of(*service, pager.clone())),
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

/// An account at a paging service.
#[derive(Debug, Clone, PartialEq)]
pub struct Pager {
    /// The integration key.
    pub key: SecretRef,
    /// Where events go.
    pub url: Url,
    /// PEM file with the roots to trust instead of the system's.
    pub ca: Option<PathBuf>,
    /// The HTTP proxy to use.
    pub proxy: Option<Url>,
}

/// An account at a paging service: its integration key alone, or a map with more keys.
#[derive(Deserialize, Serialize, JsonSchema)]
#[serde(
    untagged,
    expecting = "the integration key is a secret: write file:PATH, env:NAME, or { key: file:PATH } with url, ca or proxy"
)]
pub(super) enum WrittenPager {
    Key(SecretRef),
    More(PagerKeys),
}

#[derive(Deserialize, Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct PagerKeys {
    /// The integration key.
    key: SecretRef,
    /// Where events go, if not to the service's usual URL.
    #[serde(default)]
    url: Option<Url>,
    /// PEM file with the roots to trust instead of the system's.
    #[serde(default)]
    ca: Option<PathBuf>,
    /// The HTTP proxy to use.
    #[serde(default)]
    proxy: Option<Url>,
}

impl WrittenPager {
    fn of(service: PagerService, Pager { key, url, ca, proxy }: Pager) -> Self {
        if url == service.url() && ca.is_none() && proxy.is_none() {
            return Self::Key(key);
        }
        Self::More(PagerKeys { key, url: Some(url), ca, proxy })
    }

    pub(super) fn at(self, service: PagerService) -> Notify {
        let PagerKeys { key, url, ca, proxy } = match self {
            Self::Key(key) => PagerKeys { key, url: None, ca: None, proxy: None },
            Self::More(keys) => keys,
        };
        Notify::Pager(service, Pager { key, url: url.unwrap_or_else(|| service.url()), ca, proxy })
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
