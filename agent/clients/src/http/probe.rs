//! What the settings of an HTTP probe ask for: the request, where a redirect may lead, and what the body must be.
//!
//! A probe and the step `verify` use different clients, and both follow these rules. Start reading at [`Request`].

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use http::header::{AUTHORIZATION, CONTENT_TYPE, HOST};
use http::{HeaderMap, HeaderName, HeaderValue, Method, StatusCode};
use regex::Regex;
use secrecy::ExposeSecret;
use serde_json::Value;
use understudy_config::{ExpectJson, HttpProbe, SecretError};
use url::Url;

use super::secrets::Secrets;
use super::shares_login;
use crate::document;
use crate::text::brief;

/// Why the settings of a probe cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum UnusableProbe {
    /// A secret cannot be read.
    #[error(transparent)]
    Secret(#[from] SecretError),
    /// Correct the setting of this name. Its value may be a secret.
    #[error("the setting {0} is not valid")]
    Invalid(String),
}

/// The request of a probe, without its URL.
#[derive(Debug, Clone)]
pub struct Request {
    pub method: Method,
    /// Those with a secret are marked as sensitive.
    pub headers: HeaderMap,
    pub body: Bytes,
}

impl Request {
    /// Reads the secrets of `probe`.
    ///
    /// # Errors
    /// [`UnusableProbe`].
    pub fn of(probe: &HttpProbe) -> Result<Self, UnusableProbe> {
        let mut headers = HeaderMap::new();
        let mut set = |name: &str, value: &str, is_secret| {
            let invalid = || UnusableProbe::Invalid(format!("headers.{name}"));
            // `from_str` accepts only ASCII.
            let mut value = HeaderValue::from_bytes(value.as_bytes()).map_err(|_| invalid())?;
            value.set_sensitive(is_secret);
            headers.insert(HeaderName::try_from(name).map_err(|_| invalid())?, value);
            Ok::<_, UnusableProbe>(())
        };
        let body = probe.body.as_ref().map(document::as_text).unwrap_or_default();
        if !body.is_empty() {
            let is_json = serde_json::from_str(&body).is_ok_and(|body: Value| body.is_object() || body.is_array());
            set(CONTENT_TYPE.as_str(), if is_json { "application/json" } else { "text/plain; charset=utf-8" }, false)?;
        }
        for (name, value) in &probe.headers {
            set(name, value, false)?;
        }
        if let (Some(user), Some(password)) = (&probe.user, &probe.password) {
            let login = STANDARD.encode(format!("{user}:{}", password.read()?.expose_secret()));
            set(AUTHORIZATION.as_str(), &format!("Basic {login}"), true)?;
        }
        for (name, secret) in &probe.secret_headers {
            set(name, secret.read()?.expose_secret(), true)?;
        }
        let method = probe.effective_method().parse().map_err(|_| UnusableProbe::Invalid("method".into()))?;
        Ok(Self { method, headers, body: body.into() })
    }

    /// The request that follows a redirect with `status` to `to`. Secrets and the body stay with the server of `first`.
    #[must_use]
    pub fn redirected(&self, status: StatusCode, first: &Url, to: &Url) -> Self {
        let is_own = shares_login(first, to);
        let repeats = is_own && matches!(status, StatusCode::TEMPORARY_REDIRECT | StatusCode::PERMANENT_REDIRECT);
        let goes_along = |(name, value): &(&HeaderName, &HeaderValue)| {
            (is_own || !value.is_sensitive() && *name != HOST) && (repeats || *name != CONTENT_TYPE)
        };
        Self {
            method: if repeats || self.method == Method::HEAD { self.method.clone() } else { Method::GET },
            headers: self
                .headers
                .iter()
                .filter(goes_along)
                .map(|(name, value)| (name.clone(), value.clone()))
                .collect(),
            body: if repeats { self.body.clone() } else { Bytes::new() },
        }
    }

    /// `text` without the secrets of this request. A service may repeat them in its answer.
    #[must_use]
    pub fn without_secrets(&self, text: String) -> String {
        String::from_utf8_lossy(&Secrets::in_headers(&self.headers).hide(text.into())).into_owned()
    }
}

/// Whether `to` is an address of the service that `probe` asks: its host, with or without `www.`, or one of `redirects_to`.
#[must_use]
pub fn is_own_host(probe: &HttpProbe, to: &Url) -> bool {
    let plain = |host: &str| {
        let host = url::Host::parse(host).map_or_else(|_| host.to_owned(), |host| host.to_string());
        host.trim_end_matches('.').trim_start_matches("www.").to_owned()
    };
    let mut own = probe.url.host_str().into_iter().chain(probe.redirects_to.iter().map(String::as_str));
    to.host_str().is_some_and(|host| own.any(|own| plain(own) == plain(host)))
}

/// What a probe demands of the body of an answer, beyond `contains`.
#[derive(Debug)]
pub struct Demands {
    not_contains: Option<String>,
    pattern: Option<Regex>,
    fields: Vec<ExpectJson>,
}

/// How a body misses the [`Demands`]. Each variant has the words for an operator.
#[derive(Debug, PartialEq, Eq)]
pub enum Miss {
    /// It has something that it must not have.
    Has(String),
    /// It lacks something, which a part of the body that was not read may have.
    Lacks(String),
}

impl Demands {
    /// # Errors
    /// [`UnusableProbe`] if `expect_text` is no regular expression.
    pub fn of(probe: &HttpProbe) -> Result<Self, UnusableProbe> {
        let pattern = probe.expect_text.as_deref().map(Regex::new).transpose();
        let pattern = pattern.map_err(|_| UnusableProbe::Invalid("expect_text".into()))?;
        Ok(Self { not_contains: probe.not_contains.clone(), pattern, fields: probe.expect_json.clone() })
    }

    /// The first demand that the body misses.
    ///
    /// - `texts`: the body in each character set that it may have, UTF-8 first.
    #[must_use]
    pub fn miss(&self, texts: &[impl AsRef<str>]) -> Option<Miss> {
        let mut texts = texts.iter().map(AsRef::as_ref);
        if let Some(word) = self.not_contains.as_deref().filter(|word| texts.clone().any(|text| text.contains(word))) {
            return Some(Miss::Has(format!("the answer contains {:?}", brief(word))));
        }
        if self.pattern.as_ref().is_some_and(|pattern| !texts.clone().any(|text| pattern.is_match(text))) {
            return Some(Miss::Lacks("the answer does not match expect_text".into()));
        }
        self.fields.first()?;
        let Some(answer) = texts.next().and_then(|text| document::json(text.as_bytes())) else {
            return Some(Miss::Lacks("the answer is not JSON".into()));
        };
        self.fields.iter().find_map(|ExpectJson { pointer, equals }| match document::select(&answer, pointer) {
            Some(found) if document::are_equal(found, equals) => None,
            Some(found) => Some(Miss::Has(format!("{pointer} of the answer is {found}, not {equals}"))),
            None => Some(Miss::Lacks(format!("the answer has no {pointer}"))),
        })
    }
}
