//! Fills the variables of a webhook, such as `{{to}}`, each escaped for its place.
//!
//! In: a text or a JSON value of the settings, and the current [`TemplateVars`]. Out: what is sent. Start reading at [`Filler`].

use std::collections::BTreeMap;

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use secrecy::{ExposeSecret, SecretString};
use serde_json::Value;
use understudy_config::template::{self, SECRET, UnknownVariable};
use understudy_core::{Step, StepInput};

use crate::context::read::NO_RUN;
use crate::{Context, ReadContext};

/// The secrets that a webhook may use as `{{secret:NAME}}`, by their names.
pub(crate) type Secrets = BTreeMap<String, SecretString>;

/// All but the unreserved characters of RFC 3986.
const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');

/// The values of the variables.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct TemplateVars {
    /// The pair's name; empty if the notice is about the daemon itself.
    pub pair: String,
    /// The name of the site that the daemon runs at.
    pub site: String,
    /// The run, if there is one.
    pub run: String,
    /// The step, if there is one.
    pub step: String,
    /// The epoch of the run.
    pub epoch: String,
    /// The idempotency key: the same for every attempt and after every restart.
    pub key: String,
    /// What kind of event, such as `step` or `page`.
    pub event: String,
    /// A sentence for the reader.
    pub message: String,
    /// The link to the pair in the web UI; empty in a step, or if the web UI has no public URL.
    pub link: String,
    /// For a route that is read back: its current value.
    pub before: String,
    /// The value to set.
    pub to: String,
}

impl TemplateVars {
    /// The values for a running step.
    #[must_use]
    pub fn of_step(ctx: &Context, message: impl Into<String>) -> Self {
        Self::of(ctx, Some(&ctx.input), message)
    }

    /// The values for a hook that only reads, which is also called outside a run.
    pub(crate) fn of(ctx: &ReadContext, input: Option<&StepInput>, message: impl Into<String>) -> Self {
        Self {
            pair: ctx.pair.name.clone(),
            site: ctx.sites.local.clone().unwrap_or_default(),
            run: input.map_or(NO_RUN, |input| input.run.as_str()).to_owned(),
            step: input.map_or(Step::Recheck, |input| input.step).to_string(),
            epoch: input.map_or(0, |input| input.epoch).to_string(),
            key: input.map(|input| input.key.clone()).unwrap_or_default(),
            event: "step".into(),
            message: message.into(),
            ..Self::default()
        }
    }

    fn get(&self, variable: &str) -> Option<&str> {
        Some(match variable {
            "pair" => &self.pair,
            "site" => &self.site,
            "run" => &self.run,
            "step" => &self.step,
            "epoch" => &self.epoch,
            "key" => &self.key,
            "event" => &self.event,
            "message" => &self.message,
            "link" => &self.link,
            "before" => &self.before,
            "to" => &self.to,
            _ => return None,
        })
    }
}

/// Where a value stands.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Place {
    /// In a text that is escaped as a whole afterwards, or not at all.
    Plain,
    /// In the path or the query of a URL, or in a form.
    Url,
    /// In the value of a header, which is one line.
    Header,
    /// Between the quotes of a JSON string.
    Json,
    /// In the text of an XML element, or between the quotes of an attribute.
    Xml,
    /// In a regular expression.
    Pattern,
}

impl Place {
    /// The forms in which a receiver may repeat a secret.
    pub(crate) const SENT: [Self; 5] = [Self::Url, Self::Json, Self::Xml, Self::Header, Self::Plain];

    /// That of a body with this `content-type`.
    pub(crate) fn of_body(content_type: &str) -> Self {
        let content_type = content_type.split(';').next().unwrap_or_default().trim().to_ascii_lowercase();
        let kinds = [("xml", Self::Xml), ("json", Self::Json), ("x-www-form-urlencoded", Self::Url)];
        kinds.into_iter().find(|(end, _)| content_type.ends_with(end)).map_or(Self::Plain, |(_, place)| place)
    }

    pub(crate) fn escape(self, value: &str) -> String {
        match self {
            Self::Plain => value.to_owned(),
            Self::Url => utf8_percent_encode(value, RESERVED).to_string(),
            Self::Header => value.replace(char::is_control, " "),
            Self::Json => {
                let quoted = Value::from(value).to_string();
                quoted[1..quoted.len() - 1].to_owned()
            }
            Self::Xml => {
                // XML has no way to write the other control characters.
                let value = value.replace(|c: char| c.is_control() && !matches!(c, '\t' | '\n' | '\r'), " ");
                let entities = [("&", "&amp;"), ("<", "&lt;"), (">", "&gt;"), ("\"", "&quot;"), ("'", "&apos;")];
                entities.into_iter().fold(value, |value, (character, entity)| value.replace(character, entity))
            }
            Self::Pattern => regex::escape(value),
        }
    }
}

/// The values for one call.
pub(crate) struct Filler<'a> {
    /// None for a call that the daemon has built itself. Its texts are sent as they are.
    pub(crate) vars: Option<&'a TemplateVars>,
    pub(crate) secrets: Secrets,
}

impl Filler<'_> {
    /// `text` with every variable replaced.
    pub(crate) fn text(&self, text: &str, place: Place) -> Result<String, UnknownVariable> {
        let is_foreign = matches!(place, Place::Url | Place::Header) && template::is_foreign(text);
        let Some(vars) = self.vars.filter(|_| !is_foreign) else { return Ok(text.to_owned()) };
        template::fill(text, |name| {
            let value = match name.strip_prefix(SECRET) {
                Some(name) => self.secrets.get(name).map(ExposeSecret::expose_secret),
                None => vars.get(name),
            };
            value.map(|value| place.escape(value))
        })
    }

    /// `value` with every variable in its keys and strings replaced.
    pub(crate) fn json(&self, value: &Value) -> Result<Value, UnknownVariable> {
        Ok(match value {
            Value::String(text) => Value::String(self.text(text, Place::Plain)?),
            Value::Array(items) => Value::Array(items.iter().map(|item| self.json(item)).collect::<Result<_, _>>()?),
            Value::Object(fields) => {
                let filled = fields.iter().map(|(name, field)| Ok((self.text(name, Place::Plain)?, self.json(field)?)));
                Value::Object(filled.collect::<Result<_, _>>()?)
            }
            Value::Null | Value::Bool(_) | Value::Number(_) => value.clone(),
        })
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn every_variable_is_replaced_in_every_key_and_text_at_any_depth() {
        let all = template::VARIABLES.map(|variable| format!("{{{{{variable}}}}}")).join(" ");

        let filled = filler(&words()).json(&json!({ "a": [{ "{{to}}": all }], "n": 7, "t": true, "z": null }));

        let expected = json!({ "a": [{ "N": "P S R T E K V M B N" }], "n": 7, "t": true, "z": null });
        assert_eq!(filled, Ok(expected));
    }

    #[test]
    fn a_value_is_escaped_for_its_place() {
        let words = TemplateVars { to: "a&b=/\"<.\n".into(), ..words() };

        for (place, expected) in [
            (Place::Plain, "a&b=/\"<.\n"),
            (Place::Url, "a%26b%3D%2F%22%3C.%0A"),
            (Place::Header, "a&b=/\"<. "),
            (Place::Json, "a&b=/\\\"<.\\n"),
            (Place::Xml, "a&amp;b=/&quot;&lt;.\n"),
            (Place::Pattern, "a\\&b=/\"<\\.\n"),
        ] {
            assert_eq!(filler(&words).text("{{to}}", place).unwrap(), expected, "{place:?}");
        }
    }

    #[test]
    fn a_secret_is_filled_in_by_its_name_and_no_other_text_can_ask_for_it() {
        let words = TemplateVars { message: "{{secret:key}}".into(), ..words() };
        let fill = |text| filler(&words).text(text, Place::Plain);

        assert_eq!(fill("{{secret:key}} {{message}}").unwrap(), "k3y {{secret:key}}");
        assert_eq!(fill("{{secret:other}}"), Err(UnknownVariable { name: "secret:other".into() }));
    }

    fn filler(words: &TemplateVars) -> Filler<'_> {
        Filler { vars: Some(words), secrets: Secrets::from([("key".to_owned(), "k3y".into())]) }
    }

    fn words() -> TemplateVars {
        let [pair, site, run, step, epoch, key, event, message, before, to] =
            ["P", "S", "R", "T", "E", "K", "V", "M", "B", "N"].map(String::from);
        TemplateVars { pair, site, run, step, epoch, key, event, message, before, to, link: String::new() }
    }
}
