//! Durations with their unit written out: `5s`, `1m 30s`, `250ms`, `7d`. A bare number is refused.

use std::fmt;
use std::time::Duration;

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::de::{self, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// A duration in the settings.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Span(pub Duration);

/// 100 years: nothing that is waited for lasts longer, and sums and multiples of it still fit into a [`Duration`].
const LONGEST: Span = Span::secs(100 * 365 * 24 * 3600);

impl Span {
    /// `seconds` as a span; for defaults.
    #[must_use]
    pub const fn secs(seconds: u64) -> Self {
        Self(Duration::from_secs(seconds))
    }

    /// Parses `text`; a day has 24 hours. `None` if it is not a duration.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        let of_days = || text.parse::<jiff::Span>().ok()?.to_duration(jiff::SpanRelativeTo::days_are_24_hours()).ok();
        Duration::try_from(text.parse::<jiff::SignedDuration>().ok().or_else(of_days)?).ok().map(Self)
    }
}

impl fmt::Display for Span {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let signed = jiff::SignedDuration::try_from(self.0).map_err(|_| fmt::Error)?;
        write!(f, "{signed:#}")
    }
}

impl<'de> Deserialize<'de> for Span {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(Written)
    }
}

struct Written;

impl Visitor<'_> for Written {
    type Value = Span;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a number with its unit, such as 30s, 5m or 250ms")
    }

    fn visit_u64<E: de::Error>(self, bare: u64) -> Result<Span, E> {
        Err(E::custom(format!("{bare} has no unit: write {bare}s, {bare}m or {bare}ms")))
    }

    fn visit_i64<E: de::Error>(self, bare: i64) -> Result<Span, E> {
        Err(refused(bare))
    }

    fn visit_f64<E: de::Error>(self, bare: f64) -> Result<Span, E> {
        Err(E::custom(format!("{bare} has no unit: write it in whole numbers with their units, such as 1s 500ms")))
    }

    fn visit_str<E: de::Error>(self, text: &str) -> Result<Span, E> {
        if let Ok(bare) = text.trim().parse() {
            return self.visit_u64(bare);
        }
        let span = Span::parse(text).ok_or_else(|| refused(text))?;
        if span > LONGEST {
            return Err(E::custom(format!(
                "{text:.40} is longer than anything here can last: write at most {LONGEST}"
            )));
        }
        Ok(span)
    }
}

fn refused<E: de::Error>(written: impl fmt::Display) -> E {
    E::custom(format!("{written:.40} is not a duration: write a number with its unit, such as 30s, 5m or 250ms"))
}

impl Serialize for Span {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl JsonSchema for Span {
    fn schema_name() -> std::borrow::Cow<'static, str> {
        "Duration".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({ "type": "string", "description": "a number with its unit: 250ms, 30s, 5m, 12h", "examples": ["30s", "5m"] })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::samples::{changed, load, refusal};

    #[test]
    fn settings_that_all_last_as_long_as_they_may_are_judged_without_an_overflow() {
        let longest = format!("{LONGEST}");
        let probe = format!("'http://10.1.0.20:8081/' }}, period: {longest}, timeout: {longest}");
        let keys = ["rpo_max", "hold_down", "approval_ttl", "writeback_window"];
        let pair = keys.map(|key| format!("{key}: {longest}")).join("\n    ");
        let text = changed("'http://10.1.0.20:8081/' }", &probe).replace("rpo_max: 15m", &pair);

        let loaded = load(&text).unwrap();

        assert!(crate::check_settings(&loaded).iter().any(|finding| finding.key == "pairs[0].hold_down"));
        assert_eq!(loaded.policy().pairs[0].probes[0].fresh_for(), 3 * LONGEST.0);
        assert!(refusal(&changed("15m", &format!("{longest} 1s"))).contains("write at most 876000h"));
    }
}
