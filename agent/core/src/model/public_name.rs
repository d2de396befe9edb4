//! What the public name of a service shows about where users arrive.

use serde::{Deserialize, Serialize};

use super::policy::SiteNames;
use super::reading::Site;

/// The result of asking the public name, as a user would.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum PublicName {
    /// The settings have only the addresses of the sites.
    NotConfigured,
    /// It does not serve.
    Fails {
        /// The host name.
        name: String,
        /// The error, or what is wrong with the answer.
        why: String,
    },
    /// It serves.
    Answers {
        /// The host name.
        name: String,
        /// The site behind it; none if nothing shows which one that is.
        site: Option<Site>,
    },
}

impl PublicName {
    /// The reading in words.
    pub fn describe(&self, sites: &SiteNames) -> String {
        match self {
            Self::NotConfigured => "the settings have no public name to ask".into(),
            Self::Fails { name, why } => format!("the public name {name} fails: {why}"),
            Self::Answers { name, site: Some(site) } => {
                format!("the public name {name} leads to {}", sites.argument(*site))
            }
            Self::Answers { name, site: None } => {
                format!("the public name {name} answers, and nothing shows from which site")
            }
        }
    }
}

/// How a run has left a switch that cannot be read back.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum UnreadSwitch {
    /// Nothing has shown that users arrive.
    Unconfirmed,
    /// The public name has shown it once, or an operator has switched by hand.
    Arrived,
}
