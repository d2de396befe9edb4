//! Names and indexes. An index is valid within one [`Policy`](crate::Policy), so the journal stores names. Names are
//! cheap to clone.

use std::fmt;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

macro_rules! name {
    ($(#[$doc:meta])* $name:ident) => {
        $(#[$doc])*
        #[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, schemars::JsonSchema)]
        #[serde(transparent)]
        pub struct $name(Arc<str>);

        impl $name {
            /// The name as text.
            #[must_use]
            pub fn as_str(&self) -> &str {
                &self.0
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(&self.0)
            }
        }

        impl From<&str> for $name {
            fn from(name: &str) -> Self {
                Self(name.into())
            }
        }

        impl From<String> for $name {
            fn from(name: String) -> Self {
                Self(name.into())
            }
        }
    };
}

name! {
    /// A protected Nexus: its two sites, its volumes, its route.
    PairName
}
name! {
    /// One durable run of a plan: `PAIR-EPOCH`.
    RunId
}
name! {
    /// An approval request: `PAIR-reqNUMBER`. Numbers are never used twice.
    RequestId
}
name! {
    /// An RBD image, `POOL/IMAGE`.
    ImageName
}

impl RequestId {
    const MARK: &str = "req";

    /// The name of a pair's request with this number.
    #[must_use]
    pub fn numbered(pair: &PairName, number: u64) -> Self {
        format!("{pair}-{}{number}", Self::MARK).into()
    }

    /// Its pair and number. Earlier releases named requests `PAIR-NUMBER`, like runs; that is still understood.
    #[must_use]
    pub fn parts(&self) -> Option<(&str, u64)> {
        let (pair, number) = self.0.rsplit_once('-').filter(|(pair, _)| !pair.is_empty())?;
        let digits = number.strip_prefix(Self::MARK).unwrap_or(number);
        Some((pair, digits.parse().ok().filter(|_| digits.bytes().all(|byte| byte.is_ascii_digit()))?))
    }

    /// Whether both name the same request, in either form.
    #[must_use]
    pub fn is_same(&self, other: &Self) -> bool {
        self == other || self.parts().is_some_and(|parts| other.parts() == Some(parts))
    }
}

/// A pair's position in the policy.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(transparent)]
pub struct PairId(pub u32);

impl PairId {
    /// As an index.
    #[must_use]
    pub fn at(self) -> usize {
        self.0 as usize
    }
}

/// A number that the shell gives to each caller that waits for an [`Answer`](crate::Command::Answer) or an
/// [`Ack`](crate::Command::Ack).
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Ticket(pub u64);
