//! The variables of a webhook, such as `{{to}}`. `check` and the call itself both read them here, so that they agree.

/// Every variable that a webhook may use; a notice also has `link`.
pub const VARIABLES: [&str; 10] = ["pair", "site", "run", "step", "epoch", "key", "event", "message", "before", "to"];

/// The prefix of a variable that names one of the webhook's `secrets`.
pub const SECRET: &str = "secret:";

/// A text uses a variable that does not exist, or does not close one.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{{{{{name}}}}} is not a variable; there are: {}", VARIABLES.join(", "))]
pub struct UnknownVariable {
    /// The text between the braces.
    pub name: String,
}

/// `text` with each variable replaced by its `value`. A value is not searched again, because it may contain `{{` itself.
///
/// # Errors
/// [`UnknownVariable`] for the first variable that has no value, or is not closed.
pub fn fill(text: &str, mut value: impl FnMut(&str) -> Option<String>) -> Result<String, UnknownVariable> {
    let unknown = |name: &str| UnknownVariable { name: name.to_owned() };
    let mut filled = String::with_capacity(text.len());
    let mut rest = text;
    while let Some((before, after)) = rest.split_once("{{") {
        filled.push_str(before);
        // What follows an unclosed variable may be a secret.
        let word = || after.trim_start().split(|c: char| !c.is_alphanumeric()).next().unwrap_or_default();
        let (name, behind) = after.split_once("}}").ok_or_else(|| unknown(word()))?;
        filled.push_str(&value(name.trim()).ok_or_else(|| unknown(name.trim()))?);
        rest = behind;
    }
    filled.push_str(rest);
    Ok(filled)
}

/// The names of the variables in `text`.
///
/// # Errors
/// [`UnknownVariable`] if one is not closed.
pub fn variables(text: &str) -> Result<Vec<String>, UnknownVariable> {
    let mut names = Vec::new();
    fill(text, |name| {
        names.push(name.to_owned());
        Some(String::new())
    })?;
    Ok(names)
}

/// Whether `text` is a template for the receiver, such as `{{.title}}` for ntfy. A URL or a header of that kind is sent as it is.
#[must_use]
pub fn is_foreign(text: &str) -> bool {
    variables(text).is_ok_and(|names| names.iter().any(|name| name.contains('.') && !name.starts_with(SECRET)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn variables_are_found_with_spaces_and_between_the_braces_of_json() {
        assert_eq!(variables(r#"{"a":{"b":"{{ pair }}","n":{{epoch}}}}"#).unwrap(), ["pair", "epoch"]);
    }

    #[test]
    fn a_variable_that_is_not_closed_is_named_without_the_text_behind_it() {
        assert_eq!(variables("ip={{to&token=hush"), Err(UnknownVariable { name: "to".into() }));
    }

    #[test]
    fn a_value_is_not_filled_again() {
        assert_eq!(fill("{{message}}", |_| Some("{{key}}".into())).unwrap(), "{{key}}");
    }
}
