//! Reads the value of a target that a webhook switches. Start reading at [`value_of`].

use regex::Regex;
use understudy_clients::document;
use understudy_clients::http::shown_call;
use understudy_config::{ReadBack, Webhook};

use super::limit;
use crate::hook::webhook::answer::text_of;
use crate::hook::webhook::{self, WebhookError};
use crate::{StepError, TemplateVars};

/// The current value of the route.
///
/// - `request`: that of `read`.
pub(super) async fn value_of(request: &Webhook, read: &ReadBack, vars: &TemplateVars) -> Result<String, StepError> {
    if let Some(left) = limit::left(request) {
        return Err(StepError::transient(limit::describe(request, left)));
    }
    let body = webhook::ask(request, vars).await.map_err(|error| {
        limit::note(request, &error);
        match &error {
            // Only a refused login is certain to come again. `reply` begins with the status.
            WebhookError::Refused { reply, .. } if reply.starts_with("401") || reply.starts_with("403") => {
                error.of_read(failed(request))
            }
            WebhookError::Refused { .. } | WebhookError::Conflict { .. } => {
                StepError::transient(failed(request)).because(error)
            }
            _ => error.of_read(failed(request)),
        }
    })?;
    value_in(&body, read, request)
}

/// The value in the body of an answer.
pub(crate) fn value_in(body: &[u8], read: &ReadBack, request: &Webhook) -> Result<String, StepError> {
    let text = text_of(body);
    if let Some(pattern) = &read.pattern {
        let pattern = Regex::new(pattern).map_err(|error| StepError::permanent(failed(request)).because(error))?;
        let found = pattern.captures(&text).and_then(|found| found.iter().skip(1).flatten().next().or(found.get(0)));
        // The answer is not quoted: a list of records may hold their tokens.
        let missing = || StepError::permanent(format!("{}: its answer does not match `pattern`", failed(request)));
        return found.map(|value| value.as_str().to_owned()).ok_or_else(missing);
    }
    let Some(pointer) = &read.pointer else { return Ok(text) };
    // The error page of a gateway may be XML, too.
    let is_wanted = |root: &serde_json::Value| pointer.split('/').nth(1).is_some_and(|name| root.get(name).is_some());
    let Some(answer) = document::json(body).or_else(|| document::xml(body).filter(is_wanted)) else {
        let quote = webhook::excerpt(request, &text);
        return Err(StepError::transient(format!(
            "{}: its answer is neither JSON nor XML with {pointer}: {quote}",
            failed(request)
        )));
    };
    match document::select(&answer, pointer) {
        Some(value) => Ok(document::as_text(value)),
        None => Err(StepError::permanent(format!("{}: its answer has no {pointer}", failed(request)))),
    }
}

fn failed(request: &Webhook) -> String {
    format!("failed to read the route at {}", shown_call(&request.url))
}
