//! The HTTP calls that tell a receiver of a notice, and what its answer means.
//!
//! In: a receiver of the settings and a notice. Out: calls that are ready. They are made anew for each attempt: addresses are secrets
//! that may be replaced, and signatures hold for a short time. Start reading at [`Call::all`].

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use secrecy::{ExposeSecret, SecretString};
use serde_json::{Value, json};
use understudy_clients::http::shown;
use understudy_config::{Notify, Pagerduty, Room, SecretError, Webhook};
use url::Url;

use super::{bodies, pagerduty};
use crate::Words;
use crate::clock::since_1970;
use crate::webhook::{self, WebhookError, signature};

/// Where an Alertmanager takes alerts, below its address.
const ALERTS: &str = "/api/v2/alerts";

/// Longer than any chat service needs, and as long as a webhook without a timeout of its own.
const WITHIN: Duration = Duration::from_secs(10);

/// One attempt, whatever the receiver's own timeout.
pub(super) const TRY_WITHIN: Duration = Duration::from_secs(15);

/// Codes by which DingTalk, WeCom and Feishu ask for fewer messages.
const TOO_MANY: [i64; 4] = [130_101, 410_100, 45_009, 11_232];

/// One call.
pub struct Call {
    hook: Webhook,
    /// What is sent; none = what the settings of the webhook say.
    body: Option<Value>,
    /// Fields of the answer, one of which must be 0; none = its status counts alone.
    codes: &'static [&'static str],
}

impl Call {
    /// Those that tell `to`, in their order. There may be none: not every notice concerns PagerDuty.
    ///
    /// # Errors
    /// [`WebhookError::Unusable`] if a secret can not be read or is no address.
    pub fn all(to: &Notify, words: &Words, data: &Value) -> Result<Vec<Self>, WebhookError> {
        Ok(match to {
            Notify::Webhook(hook) => vec![Self { hook: (**hook).clone(), body: None, codes: &[] }],
            Notify::Alertmanager(url) => {
                let mut url = url.clone();
                url.set_path(&format!("{}{ALERTS}", url.path().trim_end_matches('/')));
                vec![Self { hook: post_to(url), body: Some(bodies::alertmanager(words)), codes: &[] }]
            }
            Notify::Slack(room) => vec![Self::to_room("slack", room, bodies::slack(words), &[])?],
            Notify::Teams(room) => vec![Self::to_room("teams", room, bodies::teams(words), &[])?],
            Notify::Wecom(room) => vec![Self::to_room("wecom", room, bodies::wecom(words), &["errcode"])?],
            Notify::Dingtalk(room) => vec![to_dingtalk(room, words)?],
            Notify::Feishu(room) => vec![to_feishu(room, words)?],
            Notify::Pagerduty(service) => to_pagerduty(service, words, data)?,
            Notify::Command(_) => Vec::new(),
        })
    }

    fn to_room(name: &str, room: &Room, body: Value, codes: &'static [&'static str]) -> Result<Self, WebhookError> {
        let hook = Webhook { ca: room.ca.clone(), proxy: room.proxy.clone(), ..post_to(address(name, room)?) };
        Ok(Self { hook, body: Some(body), codes })
    }

    /// Makes the call; by `proxy` if it can not be made directly and the settings name no other way. Returns the beginning
    /// of the answer.
    ///
    /// # Errors
    /// [`WebhookError`].
    pub async fn make(
        mut self,
        words: &Words,
        data: &Value,
        proxy: impl Fn(&Url) -> Option<Url>,
    ) -> Result<String, WebhookError> {
        match (self.send(words, data).await, proxy(&self.hook.url)) {
            (Err(error), Some(proxy)) if error.nothing_was_sent() && self.hook.proxy.is_none() => {
                self.hook.proxy = Some(proxy);
                self.send(words, data).await
            }
            (told, _) => told,
        }
    }

    async fn send(&self, words: &Words, data: &Value) -> Result<String, WebhookError> {
        let answer = match &self.body {
            Some(body) => webhook::post(&self.hook, &words.key, body, TRY_WITHIN).await?,
            None => webhook::call(&self.hook, words, data.clone(), TRY_WITHIN).await?,
        };
        self.judge(&answer)?;
        Ok(webhook::excerpt(&self.hook, &String::from_utf8_lossy(&answer)))
    }

    /// Chat services say 200 whatever became of the message, and the rest in the body.
    fn judge(&self, answer: &Bytes) -> Result<(), WebhookError> {
        if self.codes.is_empty() {
            return Ok(());
        }
        let said = serde_json::from_slice::<Value>(answer).unwrap_or_default();
        let code = self.codes.iter().find_map(|field| said[field].as_i64());
        let (target, excerpt) = (shown(&self.hook.url), webhook::excerpt(&self.hook, &String::from_utf8_lossy(answer)));
        match code {
            Some(0) => Ok(()),
            Some(code) if TOO_MANY.contains(&code) => Err(WebhookError::NotNow { target, said: excerpt, after: None }),
            Some(_) => Err(WebhookError::Refused { target, said: excerpt }),
            None => Err(WebhookError::Unexpected { target, said: excerpt }),
        }
    }
}

/// The address of a chat room.
///
/// # Errors
/// [`WebhookError::Unusable`], which names the place of the secret and never the secret.
pub fn address(name: &str, room: &Room) -> Result<Url, WebhookError> {
    let text = room.url.read().map_err(|source| unusable(name, source))?;
    let no_url = || format!("secret {} is no URL: put the whole address there that the chat service shows", room.url);
    text.expose_secret().parse().map_err(|_| unusable(name, no_url()))
}

fn unusable(name: &str, source: impl Into<Box<dyn std::error::Error + Send + Sync>>) -> WebhookError {
    WebhookError::Unusable { target: name.to_owned(), source: source.into() }
}

/// A call without any settings of its own.
fn post_to(url: Url) -> Webhook {
    Webhook {
        url,
        method: "POST".into(),
        headers: BTreeMap::new(),
        secret_headers: BTreeMap::new(),
        body: None,
        secrets: BTreeMap::new(),
        secret: None,
        expect: Vec::new(),
        expect_json: None,
        timeout: understudy_config::Span(WITHIN),
        ca: None,
        proxy: None,
    }
}

/// The signature stands in the address: of the time in milliseconds and the secret, with the secret as key.
fn to_dingtalk(room: &Room, words: &Words) -> Result<Call, WebhookError> {
    let mut call = Call::to_room("dingtalk", room, bodies::dingtalk(words), &["errcode"])?;
    if let Some(secret) = secret_of("dingtalk", room)? {
        let time = since_1970().as_millis().to_string();
        let signature = signature(secret.expose_secret(), &format!("{time}\n{}", secret.expose_secret()));
        call.hook.url.query_pairs_mut().append_pair("timestamp", &time).append_pair("sign", &signature);
    }
    Ok(call)
}

/// The signature stands in the body: of nothing, with the time in seconds and the secret as key.
fn to_feishu(room: &Room, words: &Words) -> Result<Call, WebhookError> {
    let mut body = bodies::feishu(words);
    if let Some(secret) = secret_of("feishu", room)? {
        let time = since_1970().as_secs().to_string();
        body["sign"] = json!(signature(format!("{time}\n{}", secret.expose_secret()), ""));
        body["timestamp"] = json!(time);
    }
    // Older versions said it in the second field.
    Call::to_room("feishu", room, body, &["code", "StatusCode"])
}

fn to_pagerduty(service: &Pagerduty, words: &Words, data: &Value) -> Result<Vec<Call>, WebhookError> {
    let key = service.key.read().map_err(|source| unusable("pagerduty", source))?;
    let hook = Webhook {
        ca: service.ca.clone(),
        proxy: service.proxy.clone(),
        // So that it is hidden where an answer repeats it.
        secrets: BTreeMap::from([("key".to_owned(), service.key.clone())]),
        ..post_to(service.url.clone())
    };
    let events = pagerduty::events(words, data, key.expose_secret());
    Ok(events.into_iter().map(|event| Call { hook: hook.clone(), body: Some(event), codes: &[] }).collect())
}

fn secret_of(name: &str, room: &Room) -> Result<Option<SecretString>, WebhookError> {
    let read = room.secret.as_ref().map(understudy_config::SecretRef::read).transpose();
    read.map_err(|source: SecretError| unusable(name, source))
}
