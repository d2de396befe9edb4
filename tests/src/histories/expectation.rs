//! The lines `expect COUNT: PATTERN` of a kept history, which count records of the journal. Start reading at [`Expectation::check`].

use std::fmt;
use std::str::FromStr;

use anyhow::{Context as _, ensure};
use serde_json::Value;

/// Exactly `count` records have all fields of `pattern`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Expectation {
    count: usize,
    pattern: Value,
}

impl Expectation {
    pub fn check(&self, records: &[Value]) -> anyhow::Result<()> {
        let found = records.iter().filter(|record| has_fields(record, &self.pattern)).count();
        ensure!(found == self.count, "unexpected: {found} records, and not {}, match {}", self.count, self.pattern);
        Ok(())
    }
}

fn has_fields(value: &Value, pattern: &Value) -> bool {
    match pattern {
        Value::Object(fields) => value.is_object() && fields.iter().all(|(key, field)| has_fields(&value[key], field)),
        Value::String(text) if let Some(start) = text.strip_suffix('*') => {
            value.as_str().is_some_and(|value| value.starts_with(start))
        }
        _ => value == pattern,
    }
}

impl fmt::Display for Expectation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "expect {}: {}", self.count, self.pattern)
    }
}

impl FromStr for Expectation {
    type Err = anyhow::Error;

    fn from_str(line: &str) -> anyhow::Result<Self> {
        let usage = || format!("{line:?} is not `expect COUNT: {{\"record\": …}}`");
        let (count, pattern) =
            line.strip_prefix("expect ").and_then(|rest| rest.split_once(": ")).with_context(usage)?;
        let pattern: Value = serde_json::from_str(pattern).with_context(usage)?;
        // `expect 0` of a misspelt record could never fail.
        let kind = serde_json::json!({ "record": pattern["record"].as_str().with_context(usage)? });
        let error = serde_json::from_value::<understudy_core::Record>(kind).err().map(|error| error.to_string());
        ensure!(
            !error.is_some_and(|error| error.starts_with("unknown variant")),
            "no record is called {}",
            pattern["record"]
        );
        let count = count.parse().with_context(usage)?;
        let is_checked = |(key, value): (&String, &Value)| {
            key == "record"
                || key == "step" && value.as_str().is_some_and(|name| name.parse::<understudy_core::Step>().is_ok())
        };
        let mut fields = pattern.as_object().into_iter().flatten();
        ensure!(count > 0 || fields.all(is_checked), "`expect 0` takes only a record and the name of a step: {line}");
        Ok(Self { count, pattern })
    }
}
