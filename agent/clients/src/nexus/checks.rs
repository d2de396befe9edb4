//! Selects the system checks of a Nexus that count. The available checks differ between versions. Start reading at
//! [`NamedChecks`].

use std::collections::BTreeMap;

use serde::Deserialize;
use understudy_config::Nexus;

/// One of its system checks.
#[derive(Debug, Deserialize)]
pub struct SystemCheck {
    pub healthy: bool,
    pub message: Option<String>,
}

/// The checks that the settings name.
#[derive(Debug, Default)]
pub struct NamedChecks {
    names: Vec<String>,
    /// If false, checks that this Nexus does not have are ignored.
    all_must_exist: bool,
}

impl NamedChecks {
    #[must_use]
    pub fn of(settings: &Nexus) -> Self {
        Self { names: settings.checks.clone(), all_must_exist: settings.requires_every_check() }
    }

    /// The named checks that Nexus reported.
    pub fn among<'a>(
        &'a self,
        reported: &'a BTreeMap<String, SystemCheck>,
    ) -> impl Iterator<Item = (&'a str, &'a SystemCheck)> {
        self.names.iter().filter_map(|name| Some((name.as_str(), reported.get(name)?)))
    }

    /// What is required and was not reported, with the fix.
    #[must_use]
    pub fn missing(&self, reported: &BTreeMap<String, SystemCheck>) -> Option<String> {
        if !self.all_must_exist {
            let fix = "this Nexus has none of the default system checks: name some of its own in nexus.checks";
            return self.among(reported).next().is_none().then(|| fix.into());
        }
        let absent = self.names.iter().filter(|name| !reported.contains_key(*name));
        let absent: Vec<String> = absent.map(|name| format!("{name:?}")).collect();
        let them = if absent.len() == 1 { "it" } else { "them" };
        (!absent.is_empty())
            .then(|| format!("this Nexus has no system check {}: remove {them} from nexus.checks", absent.join(", ")))
    }
}
