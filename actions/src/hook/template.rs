//! Fills the variables of a webhook's body: `{{pair}}`, `{{epoch}}` and the like, in any text of any JSON.
//!
//! In: a JSON value of the settings, and the current [`TemplateVars`]. Out: the value to send. An unknown variable is an
//! error, so that `understudy check`, which uses the same list, finds a typing error before the receiver does. Start
//! reading at [`fill`].

use std::collections::BTreeMap;

use secrecy::{ExposeSecret, SecretString};
use serde_json::Value;
use understudy_core::{Step, StepInput};

use crate::context::read::NO_RUN;
use crate::{Context, ReadContext};

/// Every variable that a body may use.
pub use understudy_config::BODY_VARIABLES as VARIABLES;

/// The secrets that a body may use as `{{secret:NAME}}`, by their names.
pub type Secrets = BTreeMap<String, SecretString>;

/// The prefix of a variable that names a secret.
const SECRET: &str = "secret:";

/// A body uses a variable that does not exist, or does not close one.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{{{{{name}}}}} is not a variable of a body; there are: {}", VARIABLES.join(", "))]
pub struct UnknownVariable {
    /// The text between the braces.
    pub name: String,
}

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

/// `value` with every variable in its texts replaced; field names are not changed.
///
/// # Errors
/// [`UnknownVariable`], which names it.
pub fn fill(value: &Value, words: &TemplateVars, secrets: &Secrets) -> Result<Value, UnknownVariable> {
    Ok(match value {
        Value::String(text) => Value::String(fill_text(text, words, secrets)?),
        Value::Array(items) => {
            Value::Array(items.iter().map(|item| fill(item, words, secrets)).collect::<Result<_, _>>()?)
        }
        Value::Object(fields) => {
            let filled = fields.iter().map(|(name, field)| Ok((name.clone(), fill(field, words, secrets)?)));
            Value::Object(filled.collect::<Result<_, _>>()?)
        }
        Value::Null | Value::Bool(_) | Value::Number(_) => value.clone(),
    })
}

fn unknown(name: &str) -> UnknownVariable {
    UnknownVariable { name: name.to_owned() }
}

/// Replaced text is not searched again: a message may contain `{{` itself.
fn fill_text(text: &str, words: &TemplateVars, secrets: &Secrets) -> Result<String, UnknownVariable> {
    let mut filled = String::with_capacity(text.len());
    let mut rest = text;
    while let Some((before, after)) = rest.split_once("{{") {
        filled.push_str(before);
        let (variable, behind) = after.split_once("}}").ok_or_else(|| unknown(after))?;
        let variable = variable.trim();
        let value = match variable.strip_prefix(SECRET) {
            Some(name) => secrets.get(name).map(ExposeSecret::expose_secret),
            None => words.get(variable),
        };
        filled.push_str(value.ok_or_else(|| unknown(variable))?);
        rest = behind;
    }
    filled.push_str(rest);
    Ok(filled)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn every_variable_is_replaced_in_every_text_at_any_depth() {
        let all = VARIABLES.map(|variable| format!("{{{{{variable}}}}}")).join(" ");

        let filled = fill(&json!({ "a": [{ "b": all }], "n": 7, "t": true, "z": null }), &words(), &none());

        let expected = json!({ "a": [{ "b": "P S R T E K V M B N" }], "n": 7, "t": true, "z": null });
        assert_eq!(filled, Ok(expected));
    }

    #[test]
    fn an_unknown_variable_is_an_error_that_lists_the_known_ones() {
        let error = fill(&json!(["{{ pair }}", "{{pears}}"]), &words(), &none()).unwrap_err();

        assert_eq!(
            error.to_string(),
            "{{pears}} is not a variable of a body; there are: pair, site, run, step, epoch, key, event, message, before, to"
        );
    }

    #[test]
    fn a_variable_that_is_not_closed_is_an_error() {
        assert_eq!(fill(&json!("x {{pair"), &words(), &none()), Err(unknown("pair")));
    }

    #[test]
    fn what_was_filled_in_is_not_filled_again() {
        let words = TemplateVars { message: "{{key}}".into(), ..words() };

        assert_eq!(fill(&json!("{{message}}"), &words, &none()), Ok(json!("{{key}}")));
    }

    #[test]
    fn a_secret_is_filled_in_by_its_name_and_no_other_text_can_ask_for_it() {
        let secrets = Secrets::from([("key".to_owned(), "k3y".into())]);
        let words = TemplateVars { message: "{{secret:key}}".into(), ..words() };

        assert_eq!(fill(&json!("{{secret:key}} {{message}}"), &words, &secrets), Ok(json!("k3y {{secret:key}}")));
        assert_eq!(fill(&json!("{{secret:other}}"), &words, &secrets), Err(unknown("secret:other")));
    }

    fn none() -> Secrets {
        Secrets::new()
    }

    fn words() -> TemplateVars {
        let [pair, site, run, step, epoch, key, event, message, before, to] =
            ["P", "S", "R", "T", "E", "K", "V", "M", "B", "N"].map(String::from);
        TemplateVars { pair, site, run, step, epoch, key, event, message, before, to, link: String::new() }
    }
}
