//! Recognises a Nexus by what it holds (L7). Start reading at [`Known::compare`].
//!
//! No single sign is enough. A clean-up deletes the whole sample, each replica has a node id of its own, an image with prepared data gives
//! every installation the same one, and GitOps creates the repositories again.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use understudy_clients::nexus::{NexusApi, NexusError, Repository};
use understudy_config::Nexus;
use understudy_core::Identity;

/// What production was last seen to be.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Known {
    node: Option<String>,
    repositories: BTreeSet<String>,
}

/// Some artifacts that production had at the last reading.
pub(crate) struct Sample<'a> {
    pub paths: Vec<&'a str>,
    /// Whether the daemon follows the deletions of the Nexus that is asked. It does so only at the other site.
    pub is_followed: bool,
}

impl Known {
    /// Of the Nexus that has listed `repositories`.
    pub(crate) async fn read(api: &NexusApi, repositories: &[Repository]) -> Result<Self, NexusError> {
        let node = if api.has_login() { api.node().await? } else { None };
        Ok(Self { node, repositories: repositories.iter().map(|one| one.name.clone()).collect() })
    }

    /// Whether `found` is this Nexus. The `sample` is asked for only in doubt, because a request keeps clean-up policies from a file.
    pub(crate) async fn compare(
        &self,
        found: &Self,
        api: &NexusApi,
        settings: &Nexus,
        sample: &Sample<'_>,
    ) -> Result<Identity, NexusError> {
        if self.repositories.is_empty() {
            return Ok(Identity::Unknown);
        }
        let is_configured = |id: &String| settings.node_id.as_ref().is_some_and(|ids| ids.includes(id));
        let canaries = &settings.canary_repository;
        let lacks_canaries = self.repositories.contains(canaries) && !found.repositories.contains(canaries);
        let signs = [
            self.node.as_ref().zip(found.node.as_ref()).is_some_and(|(old, new)| old != new && !is_configured(new)),
            lacks_canaries,
            self.repositories.is_disjoint(&found.repositories),
        ];
        let signs = signs.into_iter().filter(|sign| *sign).count();
        // An administrator may have removed our repository, and users the whole sample.
        if signs == 1 && lacks_canaries && !sample.is_followed {
            return Ok(Identity::Same);
        }
        let is_other = signs > 0 && has_any(api, &sample.paths).await?.map_or(signs > 1, |has| !has);
        Ok(if is_other { Identity::Other } else { Identity::Same })
    }

    /// The same for a Nexus that refuses the login, by what it shows to everybody.
    pub(crate) async fn compare_without_login(
        &self,
        api: &NexusApi,
        settings: &Nexus,
        sample: &[&str],
    ) -> Result<Identity, NexusError> {
        let has_sample = has_any(api, sample).await?;
        if has_sample == Some(true) {
            return Ok(Identity::Same);
        }
        let canaries = &settings.canary_repository;
        // A closed database hides the sample too, and fails here.
        let listed = unless_refused(api.repositories().await)?;
        // An administrator may have removed our repository together with our user. Only missing artifacts of users show another Nexus.
        if has_sample.is_none() {
            return Ok(Identity::Hidden);
        }
        // The list leaves out what is hidden. A file of a hidden repository gets 401, and one of a missing repository 404.
        let is_gone = self.repositories.contains(canaries)
            && listed.is_some_and(|all| all.iter().all(|one| one.name != *canaries))
            && has_any(api, &[&format!("{canaries}/understudy/no-such-file")]).await? == Some(false);
        Ok(if is_gone { Identity::Other } else { Identity::Hidden })
    }
}

/// Whether Nexus has one of these files. None if there are none, or it hides one.
async fn has_any(api: &NexusApi, paths: &[&str]) -> Result<Option<bool>, NexusError> {
    let mut is_complete = !paths.is_empty();
    for path in paths {
        // One damaged file says nothing of the database.
        let answer = match api.known(path).await {
            Err(NexusError::Status { .. }) => None,
            answer => unless_refused(answer)?,
        };
        match answer {
            Some(Some(_)) => return Ok(Some(true)),
            Some(None) => {}
            None => is_complete = false,
        }
    }
    Ok(is_complete.then_some(false))
}

fn unless_refused<T>(answer: Result<T, NexusError>) -> Result<Option<T>, NexusError> {
    match answer {
        Err(NexusError::WantsLogin { .. } | NexusError::Status { status: http::StatusCode::FORBIDDEN, .. }) => Ok(None),
        answer => answer.map(Some),
    }
}
