//! Has the name of a stopped Nexus answer 503. An operator deletes its Ingress with it, and Maven remembers a 404 for a day.
//!
//! The placeholder stays until the daemon starts Nexus at that site again. No step fails for it. Start reading at [`Site::leave_placeholder`].

use std::time::Duration;

use serde_json::json;
use tokio::time::timeout;

use super::{deploy, discover};
use crate::context::poller::Poller;
use crate::k8s::object::{Object, run_of};
use crate::manifests::placeholder::{self, PREFIX};
use crate::manifests::references::is_made_for;
use crate::manifests::related;
use crate::manifests::workload_objects::WorkloadObjects;
use crate::{Context, Site, StepError};

const INGRESS: (&str, &str) = ("networking.k8s.io/v1", "Ingress");

/// For an operator to create its Ingress again.
const REPLACED_WITHIN: Duration = Duration::from_secs(30);

/// Users have no Nexus meanwhile, and an ingress controller answers at once.
const ANSWER_WITHIN: Duration = Duration::from_secs(1);

impl Site<'_> {
    /// Creates it, if the operator has made an Ingress for the name of Nexus.
    pub(super) async fn leave_placeholder(&self, ctx: &Context) {
        let left = async {
            let Some((nexus, [at, service_at])) = self.placeholder() else { return Ok(()) };
            let Some((ingress, service)) = self.copy_of_ingress(&nexus, &at.name).await? else { return Ok(()) };
            let Some(service) = placeholder::service(&json!(service_at.named(&service).get().await?), &at.name) else {
                return Ok(());
            };
            service_at.apply(ctx, &service).await?;
            at.apply(ctx, &ingress).await.map(drop)
        };
        if let Err(error) = Box::pin(left).await {
            tracing::warn!(
                pair = ctx.pair.name,
                cause = error.with_causes(),
                "failed to keep an Ingress for the stopped Nexus"
            );
        }
    }

    /// Tells users what to run if the name of the stopped Nexus answers 404 all the same.
    pub(super) async fn warn_of_404(&self, ctx: &Context) -> Result<(), StepError> {
        let Ok(app) = self.app().await else { return Ok(()) };
        if timeout(ANSWER_WITHIN, app.is_unrouted()).await != Ok(true) {
            return Ok(());
        }
        let what = format!(
            "{} answered 404 while Nexus was stopped, and Maven remembers that for a day. Run builds that still fail once with `mvn -U`, \
             or with `gradle --refresh-dependencies`",
            self.name()
        );
        ctx.ask_for_follow_up("404", what).await
    }

    /// Deletes it. With `awaits_original`, the operator first gets time to create its own.
    pub(crate) async fn remove_placeholder(&self, ctx: &Context, awaits_original: bool) {
        let Some((nexus, objects)) = self.placeholder() else { return };
        // The Service is made first and goes last. An account that may not read it has made none.
        let Ok(Some(_)) = objects[1].get().await else { return };
        let removed = async {
            let mut poller = Poller::within(REPLACED_WITHIN);
            while awaits_original && self.copy_of_ingress(&nexus, "").await?.is_none() && poller.next().await {}
            for at in &objects {
                if let Some(found) = at.get().await?.filter(|found| run_of(found).is_some()) {
                    at.delete(ctx, &found).await?;
                }
            }
            Ok::<_, StepError>(())
        };
        if let Err(error) = Box::pin(removed).await {
            let warning = format!(
                "delete the Ingress and the Service {} at {}: {}",
                objects[0].name,
                self.name(),
                error.with_causes()
            );
            drop(ctx.warn(Some("placeholder"), warning).await);
        }
    }

    /// A warning if it stands beside the original, because somebody else has started Nexus.
    pub(crate) async fn stray_placeholder(&self) -> Option<String> {
        let (nexus, [at, _]) = self.placeholder()?;
        at.get().await.ok()??;
        self.copy_of_ingress(&nexus, "").await.ok()??;
        let (site, namespace, name) = (self.name(), &nexus.namespace, &at.name);
        Some(format!(
            "a planned stop has left a second Ingress at {site}. Once Nexus runs there, run `kubectl -n {namespace} delete ingress,service {name}`"
        ))
    }

    /// The resource of Nexus, and where the Ingress and the Service are. None without an operator: then the originals stay.
    fn placeholder(&self) -> Option<(WorkloadObjects, [Object; 2])> {
        let (client, nexus) =
            (self.kube().ok()?, deploy::load(self.ctx, None).ok().filter(|nexus| !nexus.is_workload())?);
        let name = format!("{PREFIX}{}", nexus.name);
        let at = |(version, kind)| related::at(client, &nexus.namespace, &related::named(version, kind, None, &name));
        let objects = [INGRESS, ("v1", "Service")].map(at);
        Some((nexus, objects))
    }

    async fn copy_of_ingress(
        &self,
        nexus: &WorkloadObjects,
        name: &str,
    ) -> Result<Option<(serde_json::Value, String)>, StepError> {
        let Ok(settings) = self.ctx.nexus() else { return Ok(None) };
        let hosts = Vec::from_iter(
            [&settings.public, self.address(settings)].into_iter().filter_map(|place| place.url.domain()),
        );
        let all = discover::list(self.kube()?, &nexus.namespace, INGRESS, None).await?;
        let mut own = all.iter().filter(|one| is_made_for(&one.object, &nexus.object));
        Ok(own.find_map(|one| placeholder::ingress(&one.object, name, &hosts, settings.public.url.path())))
    }
}
