//! What the sites of a pair are called in messages.

use std::collections::BTreeMap;

use understudy_core::{PairName, Policy, Record, Role, Site, SiteNames};

static UNNAMED: SiteNames = SiteNames { remote: None, local: None };

/// The names of all sites, as the policies in the journal say them.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Sites(BTreeMap<PairName, SiteNames>);

impl Sites {
    /// Those of `policy`.
    #[must_use]
    pub fn of(policy: &Policy) -> Self {
        Self(policy.pairs.iter().map(|pair| (pair.name.clone(), pair.sites.clone())).collect())
    }

    /// Takes over the names of a record that holds a policy.
    pub fn learn(&mut self, record: &Record) {
        if let Record::PolicyLoaded { policy } = record {
            *self = Self::of(policy);
        }
    }

    /// The names of the pair that `record` is about.
    #[must_use]
    pub fn of_pair(&self, pair: Option<&PairName>) -> &SiteNames {
        pair.and_then(|pair| self.0.get(pair)).unwrap_or(&UNNAMED)
    }
}

/// The site from which a failover moves the service.
#[must_use]
pub fn from(sites: &SiteNames) -> &str {
    sites.name(Site::Remote, Site::Remote)
}

/// The site to which a failover moves the service.
#[must_use]
pub fn to(sites: &SiteNames) -> &str {
    sites.name(Site::Local, Site::Remote)
}

/// A site's name for the column of a table.
#[must_use]
pub fn short<'a>(sites: &'a SiteNames, role: &Role, site: Site) -> &'a str {
    let name = if site == Site::Remote { &sites.remote } else { &sites.local };
    name.as_deref().unwrap_or(if site == role.active_site() { "active" } else { "standby" })
}

/// Which site is active, in a sentence.
#[must_use]
pub fn role(sites: &SiteNames, role: &Role) -> String {
    match role {
        Role::AtRemote => format!("{} is active", sites.remote.as_deref().unwrap_or("the other site")),
        Role::Moving { run } => format!("failover to {} under way (run {run})", to(sites)),
        Role::AtLocal => format!("{} is active", sites.local.as_deref().unwrap_or("this site")),
    }
}
