//! Builds the request of a webhook from its settings: URL, headers and body, signed as in Standard Webhooks.
//!
//! Start reading at [`Request::of`].

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use hmac::{Hmac, KeyInit, Mac};
use http::header::{AUTHORIZATION, CONTENT_TYPE, HeaderName};
use http::{HeaderMap, HeaderValue, Method};
use secrecy::{ExposeSecret, SecretString};
use serde_json::{Value, json};
use sha2::Sha256;
use understudy_clients::clock::{self, since_1970};
use understudy_clients::document::as_text;
use understudy_config::template::UnknownVariable;
use understudy_config::{SecretError, Webhook};
use url::Url;

use crate::TemplateVars;
use crate::hook::template::{Filler, Place};

pub(super) const JSON: &str = "application/json";
const FORM: &str = "application/x-www-form-urlencoded";
const TEXT: &str = "text/plain; charset=utf-8";
const EVENT: &str = "application/cloudevents+json";

/// Which setting cannot be sent.
#[derive(Debug, thiserror::Error)]
pub(super) enum BadCall {
    #[error("{0:?} is no HTTP method")]
    Method(String),
    #[error(transparent)]
    Variable(#[from] UnknownVariable),
    #[error("with its variables, the URL would lead to another server or path")]
    Url,
    #[error("header {0:?} or its value is not valid")]
    Header(String),
    #[error(transparent)]
    Secret(#[from] SecretError),
    #[error("the signing secret begins with whsec_ and is not base64 after it")]
    SigningSecret,
    #[error("expect_text is not a regular expression")]
    Pattern,
}

/// A body and its content type.
pub(super) type Body = (String, &'static str);

/// A request with its secrets, so it has no `Debug`.
pub(super) struct Request {
    pub(super) url: Url,
    pub(super) method: Method,
    pub(super) headers: HeaderMap,
    pub(super) body: String,
}

impl Request {
    /// - `unconfigured`: the body if the settings have none.
    pub(super) fn of(hook: &Webhook, filler: &Filler<'_>, unconfigured: Option<Body>) -> Result<Self, BadCall> {
        let method = Method::from_bytes(hook.method.as_bytes()).map_err(|_| BadCall::Method(hook.method.clone()))?;
        let (body, kind) = body_of(hook, filler)?.or(unconfigured).unzip();
        let mut headers = HeaderMap::from_iter(kind.map(|kind| (CONTENT_TYPE, HeaderValue::from_static(kind))));
        headers.extend(configured(hook, filler)?);
        Ok(Self { url: url_of(hook, filler)?, method, headers, body: body.unwrap_or_default() })
    }

    /// Adds the headers by which a receiver recognizes a duplicate, and the signature if there is a `secret`.
    pub(super) fn identified(mut self, hook: &Webhook, id: &str) -> Result<Self, BadCall> {
        let timestamp = since_1970().as_secs().to_string();
        let signature =
            hook.secret.as_ref().map(|secret| sign(&secret.read()?, id, &timestamp, &self.body)).transpose()?;
        let headers = [("webhook-id", id), ("idempotency-key", id), ("webhook-timestamp", &timestamp)];
        for (name, value) in headers.into_iter().chain(signature.as_deref().map(|value| ("webhook-signature", value))) {
            self.headers.insert(name, header_value(name, value)?);
        }
        Ok(self)
    }
}

fn url_of(hook: &Webhook, filler: &Filler<'_>) -> Result<Url, BadCall> {
    let (written, template) = (hook.url.read()?, hook.url.template()?);
    if !template.expose_secret().contains("{{") {
        return Ok(written);
    }
    let text = filler.text(template.expose_secret(), Place::Url)?;
    // A URL has no way to write these segments.
    let climbs = text.split('?').next().unwrap_or_default().split('/').any(|segment| matches!(segment, "." | ".."));
    text.parse::<Url>().ok().filter(|url| url.origin() == written.origin() && !climbs).ok_or(BadCall::Url)
}

fn body_of(hook: &Webhook, filler: &Filler<'_>) -> Result<Option<Body>, BadCall> {
    if let Some(body) = &hook.body {
        return Ok(Some((filler.json(body)?.to_string(), JSON)));
    }
    if let Some(fields) = &hook.form {
        let mut form = url::form_urlencoded::Serializer::new(String::new());
        for (name, values) in fields {
            for value in values.as_array().map_or(std::slice::from_ref(values), Vec::as_slice) {
                let value = if value.is_null() { String::new() } else { as_text(&filler.json(value)?) };
                form.append_pair(&filler.text(name, Place::Plain)?, &value);
            }
        }
        return Ok(Some((form.finish(), FORM)));
    }
    let Some(text) = &hook.text else { return Ok(None) };
    let named = hook.headers.iter().find(|(name, _)| name.eq_ignore_ascii_case(CONTENT_TYPE.as_str()));
    Ok(Some((filler.text(text, Place::of_body(named.map_or(TEXT, |(_, kind)| kind)))?, TEXT)))
}

/// The body of a webhook whose settings have none. A GET has no body.
pub(super) fn standard_event(hook: &Webhook, vars: &TemplateVars, data: Value) -> Option<Body> {
    hook.sends_event().then(|| (event(vars, data).to_string(), EVENT))
}

/// A CloudEvent in structured mode (CloudEvents 1.0).
fn event(vars: &TemplateVars, data: Value) -> Value {
    let mut event = json!({
        "specversion": "1.0",
        "id": vars.key,
        "source": format!("/understudy/{}", vars.site),
        "type": format!("understudy.{}.v1", vars.event),
        "time": clock::timestamp().to_string(),
        "datacontenttype": "application/json",
        "data": data,
    });
    // It must not be empty, as in a message about the daemon itself.
    if !vars.pair.is_empty() {
        event["subject"] = json!(vars.pair);
    }
    event
}

fn configured(hook: &Webhook, filler: &Filler<'_>) -> Result<HeaderMap, BadCall> {
    let mut headers = HeaderMap::new();
    let mut set = |name: &str, value: &str, is_secret| {
        let mut value = header_value(name, value)?;
        value.set_sensitive(is_secret);
        headers.insert(header_name(name)?, value);
        Ok::<_, BadCall>(())
    };
    for (name, value) in &hook.headers {
        set(name, &filler.text(value, Place::Header)?, is_login(name))?;
    }
    if let (Some(user), Some(password)) = (&hook.user, &hook.password) {
        let login = STANDARD.encode(format!("{user}:{}", password.read()?.expose_secret()));
        set(AUTHORIZATION.as_str(), &format!("Basic {login}"), true)?;
    }
    for (name, secret) in &hook.secret_headers {
        set(name, secret.read()?.expose_secret(), true)?;
    }
    Ok(headers)
}

/// Whether a header that is configured as plain text is still a login, which must not get into the journal.
fn is_login(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    ["authorization", "cookie", "token", "secret", "password", "api-key", "apikey"]
        .iter()
        .any(|word| name.contains(word))
}

fn header_name(name: &str) -> Result<HeaderName, BadCall> {
    HeaderName::from_bytes(name.as_bytes()).map_err(|_| BadCall::Header(name.into()))
}

fn header_value(name: &str, value: &str) -> Result<HeaderValue, BadCall> {
    // `from_str` accepts only ASCII. The value may be a secret, so only the name is reported.
    HeaderValue::from_bytes(value.as_bytes()).map_err(|_| BadCall::Header(name.into()))
}

/// `v1,BASE64` of HMAC-SHA256 over `ID.TIMESTAMP.BODY`, one for each way to read the secret.
///
/// # Source
/// Standard Webhooks, "Signature scheme": receivers accept any of several signatures. Its reference libraries read a secret without
/// `whsec_` as base64, too; others take its own bytes.
pub(super) fn sign(secret: &SecretString, id: &str, timestamp: &str, body: &str) -> Result<String, BadCall> {
    let text = secret.expose_secret();
    let keys = match (text.strip_prefix("whsec_"), STANDARD.decode(text)) {
        (Some(encoded), _) => vec![STANDARD.decode(encoded).map_err(|_| BadCall::SigningSecret)?],
        (None, Ok(decoded)) => vec![text.as_bytes().to_vec(), decoded],
        (None, Err(_)) => vec![text.as_bytes().to_vec()],
    };
    let signed = keys.iter().map(|key| format!("v1,{}", signature(key, &format!("{id}.{timestamp}.{body}"))));
    Ok(signed.collect::<Vec<_>>().join(" "))
}

/// HMAC-SHA256 of `text`, in base64.
pub(crate) fn signature(key: impl AsRef<[u8]>, text: &str) -> String {
    let mut code = Hmac::<Sha256>::new_from_slice(key.as_ref()).expect("a key may have any length");
    code.update(text.as_bytes());
    STANDARD.encode(code.finalize().into_bytes())
}
