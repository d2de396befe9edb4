//! The records of a host name: addresses, or a CNAME.

use std::collections::BTreeSet;
use std::fmt;
use std::net::IpAddr;
use std::str::FromStr;

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// The value of one record.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum RecordValue {
    /// Of an A or AAAA record.
    Address(IpAddr),
    /// Of a CNAME record; in lower case, without a final dot.
    Alias(String),
}

impl FromStr for RecordValue {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        if let Ok(address) = text.parse() {
            return Ok(Self::Address(address));
        }
        let name = text.strip_suffix('.').unwrap_or(text).to_ascii_lowercase();
        let is_label = |label: &str| {
            (1..64).contains(&label.len()) && label.chars().all(|c| c.is_ascii_alphanumeric() || "-_".contains(c))
        };
        // A mistyped address must not pass as a name.
        let has_domain = name.rsplit_once('.').is_some_and(|(_, last)| last.starts_with(char::is_alphabetic));
        if has_domain && name.split('.').all(is_label) {
            return Ok(Self::Alias(name));
        }
        Err(format!("{text:?} is neither an IP address nor a host name with its domain"))
    }
}

impl fmt::Display for RecordValue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Address(address) => address.fmt(f),
            Self::Alias(name) => name.fmt(f),
        }
    }
}

impl<'de> Deserialize<'de> for RecordValue {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        String::deserialize(deserializer)?.parse().map_err(serde::de::Error::custom)
    }
}

impl Serialize for RecordValue {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl JsonSchema for RecordValue {
    fn schema_name() -> std::borrow::Cow<'static, str> {
        "RecordValue".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({ "type": "string", "description": "An IP address, or the host name that a CNAME points to" })
    }
}

/// The records of a name at one site: addresses, or one alias.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Destination {
    /// Empty if there is an alias.
    pub addresses: BTreeSet<IpAddr>,
    /// In lower case, without a final dot.
    pub alias: Option<String>,
}

impl Destination {
    /// # Errors
    /// If a host name is mixed with other values: DNS allows no other record beside a CNAME.
    pub fn of(values: &[RecordValue]) -> Result<Self, String> {
        let mut all = Self::default();
        for value in values {
            match value {
                RecordValue::Address(address) => drop(all.addresses.insert(*address)),
                RecordValue::Alias(name) if values.len() == 1 => all.alias = Some(name.clone()),
                RecordValue::Alias(name) => {
                    return Err(format!("{name} must stand alone: a name has either one CNAME or addresses"));
                }
            }
        }
        Ok(all)
    }

    /// The value of each record.
    #[must_use]
    pub fn values(&self) -> BTreeSet<RecordValue> {
        let addresses = self.addresses.iter().copied().map(RecordValue::Address);
        addresses.chain(self.alias.clone().map(RecordValue::Alias)).collect()
    }

    /// Whether it has no record.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.addresses.is_empty() && self.alias.is_none()
    }
}

/// Values separated by commas.
impl FromStr for Destination {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        Self::of(&text.split(',').map(|value| value.trim().parse()).collect::<Result<Vec<_>, _>>()?)
    }
}

impl fmt::Display for Destination {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.values().iter().map(RecordValue::to_string).collect::<Vec<_>>().join(", "))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_or_one_name_are_taken_in_any_spelling() {
        let read = |text: &str| text.parse::<Destination>().map(|read| read.to_string());

        assert_eq!(read("2001:DB8:0::1,10.1.0.20").unwrap(), "10.1.0.20, 2001:db8::1");
        assert_eq!(read("LB.example.net.").unwrap(), "lb.example.net");
        for wrong in ["10.1.0.300", "10.1.0.2o", "10.1.0.20:80", "lb", "", "a..net", "lb.example.net, 10.1.0.20"] {
            assert!(read(wrong).is_err(), "{wrong}");
        }
    }
}
