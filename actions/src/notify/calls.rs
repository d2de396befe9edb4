//! Builds and sends the HTTP calls that deliver a notice.
//!
//! The calls are built again for each attempt, because secret URLs may be rotated and signatures expire. Start reading
//! at [`Call::all`].

use std::collections::BTreeMap;
use std::time::Duration;

use secrecy::ExposeSecret;
use serde_json::Value;
use understudy_clients::clock;
use understudy_clients::http::shown_call;
use understudy_config::{Alertmanager, ChatRoom, ChatService, Notify, Pager, PagerService, Webhook};
use url::Url;

use super::answers::{Rejection, ResponseFormat, asks_for_fewer};
use super::message::Message;
use super::{alertmanager, chat, pager};
use crate::hook::webhook::{self, WebhookError};

/// The path of Alertmanager's alerts API.
const ALERTS: &str = "/api/v2/alerts";

/// The limit of one attempt, whatever the receiver's own timeout is.
const TRY_WITHIN: Duration = Duration::from_secs(15);

/// One call.
pub struct Call {
    hook: Webhook,
    /// The body; `None` to use the webhook's configured one.
    body: Option<Value>,
    response_format: ResponseFormat,
}

impl Call {
    /// The calls that deliver `words` to `to`, in order.
    ///
    /// # Errors
    /// [`WebhookError::Unusable`] if a secret cannot be read or is no address.
    pub fn all(to: &Notify, words: &Message) -> Result<Vec<Self>, WebhookError> {
        Ok(match to {
            Notify::Webhook(hook) => {
                let is_configured = !hook.expect.is_empty() || hook.judges_body();
                let response_format = if is_configured { ResponseFormat::Configured } else { ResponseFormat::Status };
                vec![Self { hook: (**hook).clone(), body: None, response_format }]
            }
            Notify::Alertmanager(to) => vec![to_alertmanager(to, words)],
            Notify::Chat(service, room) => vec![to_room(*service, room, words)?],
            Notify::Pager(service, account) => to_pager(*service, account, words)?,
            Notify::Command(_) => Vec::new(),
        })
    }

    /// Sends the call, and returns the start of the response. If it cannot be sent directly and the settings have no
    /// proxy, `proxy` is tried.
    ///
    /// # Errors
    /// [`WebhookError`].
    pub async fn make(mut self, words: &Message, proxy: impl Fn(&Url) -> Option<Url>) -> Result<String, WebhookError> {
        match (self.send(words).await, self.hook.url.read().ok().and_then(|url| proxy(&url))) {
            (Err(error), Some(proxy)) if error.nothing_was_sent() && self.hook.proxy.is_none() => {
                self.hook.proxy = Some(proxy);
                self.send(words).await
            }
            (told, _) => told,
        }
    }

    async fn send(&self, words: &Message) -> Result<String, WebhookError> {
        let answer = match &self.body {
            Some(body) => webhook::post(&self.hook, &words.key, body, TRY_WITHIN).await,
            None => webhook::observe(&self.hook, words, words.data.clone(), TRY_WITHIN).await,
        };
        let answer = answer.map_err(|error| match error {
            WebhookError::Refused { target, reply } if asks_for_fewer(&reply) => {
                WebhookError::NotNow { target, reply, after: None }
            }
            error => error,
        })?;
        let answer = String::from_utf8_lossy(&answer);
        let target = shown_call(&self.hook.url);
        let reply = webhook::excerpt(&self.hook, &answer);
        match self.response_format.interpret(&answer) {
            Ok(()) => Ok(reply),
            Err(Rejection::TooMany) => Err(WebhookError::NotNow { target, reply, after: None }),
            Err(Rejection::Failure) => Err(WebhookError::Refused { target, reply }),
            Err(Rejection::Foreign) => Err(WebhookError::Unexpected { target, reply }),
            Err(Rejection::WebPage) => {
                let or = if self.body.is_none() { ", or set `expect: [200]` if that is its answer" } else { "" };
                let reply = format!("it answers with a web page: check the address{or}: {reply}");
                Err(WebhookError::Refused { target, reply })
            }
        }
    }
}

fn to_alertmanager(to: &Alertmanager, words: &Message) -> Call {
    let keys = &to.0;
    let mut url = to.url().clone();
    // Users may also write the full API URL, as they do for `curl`.
    url.set_path(&format!("{}{ALERTS}", url.path().trim_end_matches('/').trim_end_matches(ALERTS)));
    let hook = Webhook {
        user: keys.user.clone(),
        password: keys.password.clone(),
        headers: keys.headers.clone(),
        secret_headers: keys.secret_headers.clone(),
        // Listed so that it is masked if a response repeats it.
        secrets: keys.password.iter().map(|password| ("password".to_owned(), password.clone())).collect(),
        ca: keys.ca.clone(),
        proxy: keys.proxy.clone(),
        ..Webhook::to(url.into())
    };
    Call {
        hook,
        body: Some(alertmanager::alerts(to, words, clock::timestamp())),
        response_format: ResponseFormat::Status,
    }
}

/// The address of a chat room.
///
/// # Errors
/// [`WebhookError::Unusable`], which names the place of the secret and never the secret.
pub fn address(name: &str, room: &ChatRoom) -> Result<Url, WebhookError> {
    let text = room.url.read().map_err(|source| unusable(name, source))?;
    let no_url = || format!("secret {} is not a URL: put the full address there that the chat service shows", room.url);
    text.expose_secret().parse().map_err(|_| unusable(name, no_url()))
}

fn unusable(name: &str, source: impl Into<Box<dyn std::error::Error + Send + Sync>>) -> WebhookError {
    WebhookError::Unusable { target: name.to_owned(), source: source.into() }
}

fn to_room(service: ChatService, room: &ChatRoom, words: &Message) -> Result<Call, WebhookError> {
    let api = chat::api(service);
    let mut url = address(service.key(), room)?;
    let mut body = (api.body)(words);
    if let (Some(sign), Some(secret)) = (api.sign, &room.secret) {
        let secret = secret.read().map_err(|source| unusable(service.key(), source))?;
        sign(secret.expose_secret(), &mut url, &mut body);
    }
    let hook = Webhook { ca: room.ca.clone(), proxy: room.proxy.clone(), ..Webhook::to(url.into()) };
    Ok(Call { hook, body: Some(body), response_format: api.response_format })
}

fn to_pager(service: PagerService, account: &Pager, words: &Message) -> Result<Vec<Call>, WebhookError> {
    let key = account.key.read().map_err(|source| unusable(service.key(), source))?;
    let post = Webhook {
        ca: account.ca.clone(),
        proxy: account.proxy.clone(),
        // Listed so that it is masked if a response repeats it.
        secrets: BTreeMap::from([("key".to_owned(), account.key.clone())]),
        ..Webhook::to(account.url.clone().into())
    };
    let calls = (pager::api(service).calls)(words, key.expose_secret(), &post);
    let call = |(hook, body)| Call { hook, body: Some(body), response_format: ResponseFormat::Status };
    Ok(calls.into_iter().map(call).collect())
}
