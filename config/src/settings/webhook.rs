//! The settings of an HTTP call: of a receiver, of a hook, or of a target of the route.

use std::collections::BTreeMap;
use std::path::PathBuf;

use schemars::JsonSchema;
use secrecy::ExposeSecret;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::{CallUrl, defaults};
use crate::{Key, SecretRef, Span, template};

/// Defines a struct with the keys of a webhook. With serde's `flatten`, errors would lose their line.
macro_rules! with_webhook {
    ($(#[$doc:meta])* $vis:vis struct $name:ident { $($(#[$fdoc:meta])* pub $field:ident: $type:ty,)* }) => {
        $(#[$doc])*
        #[derive(Debug, Clone, PartialEq, Deserialize, Serialize, JsonSchema)]
        #[serde(deny_unknown_fields)]
        $vis struct $name {
            /// The URL to call; `file:PATH` or `env:NAME` if all of it is a secret. `{{pair}}`, `{{site}}`, `{{run}}`,
            /// `{{step}}`, `{{epoch}}`, `{{key}}`, `{{event}}`, `{{message}}`, `{{link}}`, `{{before}}`, `{{to}}` and
            /// `{{secret:NAME}}` are replaced in its path and query, in headers, in the body and in the expected answer.
            pub url: CallUrl,
            /// The HTTP method.
            #[serde(default = "defaults::method")]
            pub method: String,
            /// Additional headers.
            #[serde(default)]
            pub headers: BTreeMap<String, String>,
            /// Headers whose value is a secret, such as `authorization`.
            #[serde(default)]
            pub secret_headers: BTreeMap<String, SecretRef>,
            /// The user for HTTP basic authentication.
            #[serde(default, skip_serializing_if = "Option::is_none")]
            pub user: Option<String>,
            /// That user's password.
            #[serde(default, skip_serializing_if = "Option::is_none")]
            pub password: Option<SecretRef>,
            /// The body as JSON. Without `body`, `form` and `text`, a standard event is sent, except by a GET.
            #[serde(default)]
            #[schemars(with = "Option<serde_json::Map<String, Value>>")]
            pub body: Option<Value>,
            /// The body as the fields of a form. A list repeats its field.
            #[serde(default, skip_serializing_if = "Option::is_none")]
            #[schemars(with = "Option<serde_json::Map<String, Value>>")]
            pub form: Option<BTreeMap<String, Value>>,
            /// The body as a text. Variables are escaped as XML, JSON or a form if the header `content-type` names one of those.
            #[serde(default, skip_serializing_if = "Option::is_none")]
            pub text: Option<String>,
            /// The secrets that may be used as `{{secret:NAME}}`, by their names.
            #[serde(default)]
            pub secrets: BTreeMap<String, SecretRef>,
            /// The signing secret (`whsec_…` or raw).
            #[serde(default)]
            pub secret: Option<SecretRef>,
            /// Status codes that mean success; any 2xx if left out.
            #[serde(default)]
            pub expect: Vec<u16>,
            /// A field of a JSON answer that must have a value.
            #[serde(default)]
            pub expect_json: Option<ExpectJson>,
            /// An element or attribute of an XML answer that must have a value.
            #[serde(default, skip_serializing_if = "Option::is_none")]
            pub expect_xml: Option<ExpectJson>,
            /// A regular expression that must be found in the answer, such as `^(good|nochg)`.
            #[serde(default, skip_serializing_if = "Option::is_none")]
            pub expect_text: Option<String>,
            /// Total timeout.
            #[serde(default = "defaults::call")]
            pub timeout: Span,
            /// PEM file with the roots to trust instead of the system's.
            #[serde(default)]
            pub ca: Option<PathBuf>,
            /// The HTTP proxy to use. Without it the call is direct; only a notice that cannot be delivered directly
            /// tries the proxy of the environment.
            #[serde(default, skip_serializing_if = "Option::is_none")]
            pub proxy: Option<url::Url>,
            $($(#[$fdoc])* pub $field: $type,)*
        }
    };
}

with_webhook! {
    /// An HTTP call, signed as Standard Webhooks prescribe.
    pub struct Webhook {}
}

impl Webhook {
    /// A POST with default settings.
    #[must_use]
    pub fn to(url: CallUrl) -> Self {
        Self {
            url,
            method: defaults::method(),
            headers: BTreeMap::new(),
            secret_headers: BTreeMap::new(),
            user: None,
            password: None,
            body: None,
            form: None,
            text: None,
            secrets: BTreeMap::new(),
            secret: None,
            expect: Vec::new(),
            expect_json: None,
            expect_xml: None,
            expect_text: None,
            timeout: defaults::call(),
            ca: None,
            proxy: None,
        }
    }

    /// Whether its body is the standard event.
    #[must_use]
    pub fn sends_event(&self) -> bool {
        self.body.is_none() && self.form.is_none() && self.text.is_none() && !matches!(&*self.method, "GET" | "HEAD")
    }

    /// Whether the body of the answer decides about success.
    #[must_use]
    pub fn judges_body(&self) -> bool {
        self.expect_json.is_some() || self.expect_xml.is_some() || self.expect_text.is_some()
    }

    /// Each text of the request in which variables are replaced, with its key below `at`. That of the URL may be a secret.
    pub(crate) fn templates(&self, at: &Key) -> Vec<(Key, String)> {
        let mut all = Vec::from_iter(self.url.template().map(|url| (at.key("url"), url.expose_secret().to_owned())));
        all.extend(self.headers.iter().map(|(name, value)| (at.key("headers").key(name), value.clone())));
        all.extend(self.body.iter().flat_map(texts_of).map(|text| (at.key("body"), text)));
        for (name, value) in self.form.iter().flatten() {
            all.extend(texts_of(value).into_iter().chain([name.clone()]).map(|text| (at.key("form").key(name), text)));
        }
        all.extend(self.text.clone().map(|text| (at.key("text"), text)));
        all
    }

    /// Whether the request has a variable that `wanted` accepts.
    pub(crate) fn uses(&self, wanted: impl Fn(&str) -> bool) -> bool {
        let texts = self.templates(&Key::root());
        texts.iter().flat_map(|(_, text)| template::variables(text).unwrap_or_default()).any(|name| wanted(&name))
    }
}

/// The strings and the keys of `value`, at any depth.
pub(crate) fn texts_of(value: &Value) -> Vec<String> {
    match value {
        Value::String(text) => vec![text.clone()],
        Value::Array(items) => items.iter().flat_map(texts_of).collect(),
        Value::Object(fields) => fields.keys().cloned().chain(fields.values().flat_map(texts_of)).collect(),
        Value::Null | Value::Bool(_) | Value::Number(_) => Vec::new(),
    }
}

settings! {
    /// A field of an answer.
    pub struct ExpectJson {
        /// JSON pointer (RFC 6901). In place of an index, `KEY=TEXT,KEY=TEXT` names the only item with those fields.
        pub pointer: String,
        /// The value it must have.
        pub equals: Value,
    }
}

/// A route switched by webhook, and read back.
#[derive(Debug, Clone, PartialEq, Deserialize, Serialize, JsonSchema)]
#[serde(from = "WrittenRouteWebhook")]
#[schemars(with = "WrittenRouteWebhook")]
pub struct RouteWebhook {
    /// The call that switches.
    #[serde(flatten)]
    pub call: Webhook,
    /// The value for the active site.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub from: Option<String>,
    /// The value for the standby site.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub to: Option<String>,
    /// The call that reads the value back.
    pub read: Option<ReadBack>,
}

with_webhook! {
    /// A route switched by webhook, and read back.
    struct WrittenRouteWebhook {
        /// The value for the active site, which a return sends as `{{to}}`; `read.before` if left out.
        #[serde(default)]
        pub from: Option<String>,
        /// The value for the standby site, which a failover sends as `{{to}}`; `read.expect` if left out.
        #[serde(default)]
        pub to: Option<String>,
        /// The call that reads the value back. Without it, only the public name can confirm the switch.
        #[serde(default)]
        pub read: Option<ReadBack>,
    }
}

impl From<WrittenRouteWebhook> for RouteWebhook {
    fn from(written: WrittenRouteWebhook) -> Self {
        let call = Webhook {
            url: written.url,
            method: written.method,
            headers: written.headers,
            secret_headers: written.secret_headers,
            user: written.user,
            password: written.password,
            body: written.body,
            form: written.form,
            text: written.text,
            secrets: written.secrets,
            secret: written.secret,
            expect: written.expect,
            expect_json: written.expect_json,
            expect_xml: written.expect_xml,
            expect_text: written.expect_text,
            timeout: written.timeout,
            ca: written.ca,
            proxy: written.proxy,
        };
        Self { call, from: written.from, to: written.to, read: written.read }
    }
}

impl RouteWebhook {
    /// The value of `{{to}}`.
    #[must_use]
    pub fn new_value(&self) -> Option<&str> {
        self.to.as_deref().or(self.read.as_ref().map(|read| &*read.expect))
    }

    /// The value that means the site which the route leaves.
    #[must_use]
    pub fn old_value(&self) -> Option<&str> {
        self.from.as_deref().or_else(|| self.read.as_ref()?.before.as_deref())
    }

    /// The request of `read`. Only the server that receives the switch also receives its headers and its login.
    #[must_use]
    pub fn read_request(&self) -> Option<Webhook> {
        let own = self.read.as_ref()?.request(&self.call);
        let origin = |url: &CallUrl| url.read().ok().map(|url| url.origin());
        if origin(&own.url) != origin(&self.call.url) {
            return Some(own);
        }
        let Webhook { mut headers, secret_headers, user, password, .. } = self.call.clone();
        let has_body = own.body.is_some() || own.form.is_some() || own.text.is_some();
        headers.retain(|name, _| {
            let is_replaced = own.headers.keys().any(|other| other.eq_ignore_ascii_case(name));
            !(is_replaced || has_body && name.eq_ignore_ascii_case("content-type"))
        });
        headers.extend(own.headers.clone());
        Some(Webhook { headers, secret_headers, user, password, ..own })
    }

    /// Exchanges the values of the two sites.
    pub(super) fn reverse(&mut self) -> Result<(), &'static str> {
        if let Some(read) = &mut self.read {
            let Some(before) = &mut read.before else {
                return Err("read.before is missing: write the value that means the site to return to");
            };
            if self.from.is_none() && self.to.as_ref().is_some_and(|to| *to != read.expect) {
                return Err("from is missing: write the value that means the site to return to");
            }
            std::mem::swap(before, &mut read.expect);
        } else if (self.from.is_none() || self.to.is_none()) && !self.call.uses(|name| name == "site") {
            return Err("it has no value for the site to return to: add from and to, or read");
        }
        std::mem::swap(&mut self.from, &mut self.to);
        // A secret URL that cannot be read now is reported by the call.
        let names_site = self.call.uses(|name| matches!(name, "to" | "site")) || self.call.url.template().is_err();
        match names_site || self.call.sends_event() {
            true => Ok(()),
            false => Err("its request always names the same site: write {{to}} there"),
        }
    }
}

settings! {
    /// A call that reads a value.
    pub struct ReadBack {
        /// The URL to ask; `file:PATH` or `env:NAME` if all of it is a secret. On the server of the switch, the request has
        /// the headers and the login of the switch.
        pub url: CallUrl,
        /// The HTTP method; POST with a body, and GET without one, if left out.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        pub method: Option<String>,
        /// Additional headers.
        #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
        pub headers: BTreeMap<String, String>,
        /// The body as JSON.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        #[schemars(with = "Option<serde_json::Map<String, Value>>")]
        pub body: Option<Value>,
        /// The body as the fields of a form.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        #[schemars(with = "Option<serde_json::Map<String, Value>>")]
        pub form: Option<BTreeMap<String, Value>>,
        /// The body as a text.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        pub text: Option<String>,
        /// JSON pointer (RFC 6901) into a JSON or XML answer. In place of an index, `KEY=TEXT,KEY=TEXT` names the only item
        /// with those fields. Without `pointer` and `pattern`, the whole answer is the value.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        pub pointer: Option<String>,
        /// A regular expression that finds the value in the answer: its first group, or else all that it matches.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        pub pattern: Option<String>,
        /// The value for the standby site; `to` if left out.
        #[schemars(default)]
        pub expect: String,
        /// The value for the active site; `from` if left out. A value other than this or `expect` stops the step.
        #[serde(default)]
        pub before: Option<String>,
    }
}

impl ReadBack {
    /// Its request, with the secrets and the way to the server of `switch`, but none of its headers.
    pub(crate) fn request(&self, switch: &Webhook) -> Webhook {
        let has_body = self.body.is_some() || self.form.is_some() || self.text.is_some();
        Webhook {
            method: self.method.clone().unwrap_or_else(|| if has_body { "POST" } else { "GET" }.into()),
            headers: self.headers.clone(),
            body: self.body.clone(),
            form: self.form.clone(),
            text: self.text.clone(),
            secrets: switch.secrets.clone(),
            timeout: switch.timeout,
            ca: switch.ca.clone(),
            proxy: switch.proxy.clone(),
            ..Webhook::to(self.url.clone())
        }
    }
}
