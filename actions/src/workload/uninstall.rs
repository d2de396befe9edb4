//! Deletes the related objects of a Nexus that is gone for good, as an operator does when its custom resource is deleted.
//!
//! They are read from the site and not from an export, because `helm upgrade` may have added some. Start reading at
//! [`Workload::remove_related`].

use futures::future::try_join_all;

use crate::k8s::call::OURS;
use crate::manifests::helm;
use crate::manifests::manifest::Manifest;
use crate::manifests::related::{self, KINDS};
use crate::workload::changed;
use crate::workload::discover::list;
use crate::workload::state::Workload;
use crate::{Context, StepError};

/// Which related objects go.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Removed<'a> {
    /// Those with the mark of this run (X3).
    OfRun(&'a str),
    /// Also those of [`Removed::All`] that were created since this time, in RFC 3339.
    OfRunAndUpgrades { run: &'a str, since: &'a str },
    /// The Services and NetworkPolicies of Nexus, whoever made them: they would publish the next prepared Nexus. Also its release, unless
    /// that has other workloads.
    All,
}

impl Workload {
    /// The related objects at the site that would go.
    pub(crate) async fn related_to_remove(&self, which: Removed<'_>) -> Result<Vec<Manifest>, StepError> {
        // The account of such a pair lacks the rights.
        if self.resource.related.is_empty() {
            return Ok(Vec::new());
        }
        let data = self.resource.release().map(|release| {
            let of_helm = || Some("app.kubernetes.io/managed-by=Helm".to_owned());
            let secret = ("v1", "Secret");
            [(secret, of_helm()), (("v1", "ConfigMap"), of_helm()), (secret, Some(helm::records_of(release)))]
        });
        let lists = KINDS.map(|kind| (kind, None)).into_iter().chain(data.into_iter().flatten());
        let lists: Vec<_> =
            lists.map(|(kind, selector)| list(&self.client, &self.resource.namespace, kind, selector)).collect();
        let mut all = try_join_all(lists).await?.concat();
        // The NetworkPolicy that isolates a clone has the mark too, and must outlast its image.
        all.retain(|one| !related::is_of_daemon(one) && self.goes(one, which));
        Ok(all)
    }

    /// Deletes them, and returns their number. Safe to repeat.
    pub(crate) async fn remove_related(&self, ctx: &Context, which: Removed<'_>) -> Result<usize, StepError> {
        let mut all = self.related_to_remove(which).await?;
        if !all.is_empty() {
            let used = changed::used_by_others(ctx).await?;
            all.retain(|one| !used.iter().any(|(kind, name)| one.kind == *kind && one.name == *name));
        }
        for one in &all {
            let at = related::at(&self.client, &self.resource.namespace, one);
            if let Some(found) =
                at.get().await?.filter(|found| found.metadata.uid.as_deref() == one.text("/metadata/uid"))
            {
                at.delete(ctx, &found).await?;
            }
        }
        Ok(all.len())
    }

    fn goes(&self, one: &Manifest, which: Removed<'_>) -> bool {
        let object = &one.object;
        let is_marked = |run: &str| object["metadata"]["annotations"][format!("{OURS}run")] == run;
        let owns_release = related::other_workload(&self.resource.related).is_none();
        let is_uninstalled = owns_release
            && (helm::is_record(object) || self.is_of_release(object) && !helm::is_kept(object))
            || related::lets_traffic_in(one, &self.resource.object) && !related::is_generated(one);
        match which {
            Removed::OfRun(run) => is_marked(run),
            Removed::OfRunAndUpgrades { run, since } => {
                is_marked(run) || is_uninstalled && one.text("/metadata/creationTimestamp") >= Some(since)
            }
            Removed::All => is_uninstalled,
        }
    }
}
