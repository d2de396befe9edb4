//! Whether a second Nexus may be started on a clone: its licence allows that, and it would share nothing with the active one.
//!
//! A [`Survey`] covers the licence, the database and the blob stores. `preflight` shows it, and the step `check`
//! repeats it on the clone. If it fails, no recovery point is taken, so such a Nexus is never started. Start reading at
//! [`survey`].

mod pod;

use std::collections::BTreeMap;
use std::path::Path;

use understudy_clients::nexus::{Again, BlobStore, Installation, NexusApi, NexusError};
use understudy_config::Pair;

pub(crate) use self::pod::Layout;
use crate::StepError;
use crate::context::read::without_second_nexus;
use crate::context::state_file::{load, save};
use crate::manifests::bundle::Bundle;
use crate::nexus::{App, api_of};

/// The result for one part.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Suitability {
    Yes(String),
    /// Why a second Nexus must not run.
    No(String),
    /// Nexus responds but withholds the information. A retry will not help.
    Withheld(String),
    /// It could not be asked.
    Unknown(String),
}

#[derive(Debug)]
pub(crate) struct Survey {
    pub(crate) licence: Suitability,
    pub(crate) database: Suitability,
    pub(crate) blob_stores: Suitability,
}

/// Asks the Nexus at `site`. Changes nothing.
///
/// - `pod`: none if it cannot be read.
pub(crate) async fn survey(pair: &Pair, site: &str, api: &NexusApi, pod: Option<&Layout>) -> Survey {
    let (installation, stores) = tokio::join!(api.installation(), blob_stores(api, pod));
    let blob_stores = stores.unwrap_or_else(|error| match error.again() {
        Again::Never => {
            Suitability::Withheld(format!("its blob stores cannot be read ({error}): give the login the role nx-admin"))
        }
        Again::FewTimes | Again::WhileStarting => {
            Suitability::Unknown(format!("its blob stores cannot be read: {error}"))
        }
    });
    Survey { licence: licence(pair, site, &installation), database: database(&installation, pod), blob_stores }
}

impl App<'_> {
    /// Refuses storage that both instances share: the old Nexus would keep using files that this one deletes.
    pub(crate) async fn refuse_shared(&self, pod: Option<&Layout>) -> Result<(), StepError> {
        let survey = survey(&self.site.ctx.pair, self.site.name(), &self.api, pod).await;
        match (survey.database, survey.blob_stores) {
            (Suitability::No(why), _) | (_, Suitability::No(why)) => {
                Err(StepError::permanent(shared(&self.site.ctx.pair, &why)))
            }
            (_, Suitability::Withheld(why)) => Err(StepError::permanent(format!("Nexus on the clone: {why}"))),
            (_, Suitability::Unknown(why)) => Err(StepError::transient(format!("Nexus on the clone: {why}"))),
            // A Nexus that has started without a network must have a local database.
            (_, Suitability::Yes(_)) => Ok(()),
        }
    }
}

/// Why no second Nexus may run beside the active one, if so. A part that cannot be checked now keeps its last result.
///
/// - `state`: the state directory.
pub(crate) async fn refusal(pair: &Pair, site: &str, active: &kube::Client, state: &Path) -> Option<String> {
    let nexus = pair.nexus.as_ref()?;
    // If the password cannot be read, the edition and the pod can still be checked.
    let api = match api_of(&nexus.primary, nexus).await {
        Ok(api) => api.for_routine(),
        Err(_) => NexusApi::open(&nexus.primary, None).await.ok()?,
    };
    let pod = match Bundle::of(pair) {
        Ok(bundle) => Layout::read(active, &bundle).await,
        Err(_) => None,
    };
    let Survey { licence, database, blob_stores } = survey(pair, site, &api, pod.as_ref()).await;
    let path = state.join("second-nexus").join(format!("{}.json", pair.name));
    let before: BTreeMap<String, String> = load(&path).unwrap_or_default();
    let mut now = before.clone();
    for (name, fit) in [("licence", licence), ("database", database), ("blob stores", blob_stores)] {
        match fit {
            Suitability::Yes(_) => drop(now.remove(name)),
            Suitability::No(why) => drop(now.insert(name.into(), why)),
            Suitability::Withheld(_) | Suitability::Unknown(_) => {}
        }
    }
    if now != before
        && let Err(error) = save(&path, &serde_json::json!(now).to_string())
    {
        tracing::warn!(cause = %error.with_causes(), "failed to store why no second Nexus may run");
    }
    now.into_iter().next().map(|(name, why)| if name == "licence" { why } else { shared(pair, &why) })
}

/// The message for a database or blob store that a clone would share with the active Nexus.
pub(crate) fn shared(pair: &Pair, why: &str) -> String {
    format!("{why}, so a second Nexus would share it with the active one: {}", without_second_nexus(pair))
}

fn licence(pair: &Pair, site: &str, installation: &Result<Installation, NexusError>) -> Suitability {
    match installation.as_ref().map(|found| found.edition.as_deref()) {
        _ if pair.clone.licensed => Suitability::Yes("the settings confirm that a second instance may run".into()),
        Ok(Some("PRO")) => Suitability::No(format!(
            "Nexus at {site} is Nexus Pro: ask Sonatype whether a second instance may run for drills and failovers, then write \
             `clone: {{ licensed: true }}`; until then a failover promotes, and there are no drills"
        )),
        Ok(Some(edition)) => Suitability::Yes(format!("edition {edition}")),
        Ok(None) => Suitability::Withheld(format!(
            "Nexus at {site} does not show its edition. If it is Nexus Pro, ask Sonatype whether a second instance may run; then, or if it \
             is another edition, write `clone: {{ licensed: true }}`"
        )),
        Err(error) => Suitability::Unknown(error.to_string()),
    }
}

/// Nexus' own report takes precedence over its pod: the database may be configured in a file on the volume.
fn database(installation: &Result<Installation, NexusError>, pod: Option<&Layout>) -> Suitability {
    let in_pod = pod.and_then(Layout::external_database);
    match (installation.as_ref().map(|found| found.uses_postgresql), in_pod) {
        (Ok(Some(false)), _) => Suitability::Yes("it is on the volume".into()),
        (Ok(Some(true)), _) => Suitability::No("the database of Nexus is PostgreSQL, outside the volume".into()),
        (_, Some(place)) => Suitability::No(format!("the database of Nexus is outside the volume ({place} of its pod names it)")),
        (Ok(None), None) => Suitability::Withheld(
            "Nexus does not show which database it uses: if etc/fabric/nexus-store.properties or etc/nexus.properties names PostgreSQL, \
             write takeover: promote"
                .into(),
        ),
        (Err(error), None) => Suitability::Unknown(error.to_string()),
    }
}

async fn blob_stores(api: &NexusApi, pod: Option<&Layout>) -> Result<Suitability, NexusError> {
    let stores = api.blob_stores().await?;
    // The members of a group are listed, too.
    if let Some(BlobStore { name, sort }) = stores.iter().find(|store| !matches!(store.sort.as_str(), "File" | "Group"))
    {
        return Ok(Suitability::No(format!("blob store {name} is in {sort}")));
    }
    let Some(pod) = pod else {
        return Ok(Suitability::Unknown("no running pod of Nexus shows where its volume is mounted".into()));
    };
    for BlobStore { name, .. } in stores.iter().filter(|store| store.sort == "File") {
        if let Some(path) = pod.outside_the_volume(&api.path_of_blob_store(name).await?) {
            return Ok(Suitability::No(format!("blob store {name} is in {}, outside the volume", path.display())));
        }
    }
    Ok(Suitability::Yes("all of them are on the volume".into()))
}

#[cfg(test)]
pub(crate) mod tests;
