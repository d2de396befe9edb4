//! Reads the pod, the volume, the log and the identity of the Nexus that serves users (L7). The core concludes the cause.
//!
//! What a site does not show, or the account may not read, is left out. Start reading at [`read`].

use std::time::Duration;

use http::StatusCode;
use k8s_openapi::api::core::v1::Pod;
use kube::ResourceExt;
use tokio::time::timeout;
use understudy_clients::clock;
use understudy_clients::nexus::NexusError;
use understudy_core::{HealthQuery, HealthReading, Identity, PodFault, PodReading, Writes};

use super::expected::Expected;
use super::{App, errors, log};
use crate::k8s::pod_shell::Shell;
use crate::k8s::{pod_fault, pods, space};
use crate::manifests::bundle::Bundle;
use crate::{ReadContext, Site};

/// For each part. On a bad disk, Nexus and programs in its pod hang.
const WITHIN: Duration = Duration::from_secs(5);

/// A fault may come this long before the first probe fails. Older ones have nothing to do with the outage.
const LEAD: Duration = Duration::from_secs(300);

/// Reads what the core has asked for.
pub(crate) async fn read(ctx: &ReadContext, query: HealthQuery) -> HealthReading {
    let site = if query.site == understudy_core::Site::Local { ctx.local() } else { ctx.remote() };
    let recent = query.failing_for.map(|time| time + LEAD);
    let (identity, writes, in_cluster) = tokio::join!(
        async { site.app().await.ok()?.identity().await },
        async { if recent.is_some() { site.writes().await } else { Writes::Accepted } },
        of_workload(&site, recent),
    );
    let database_fails =
        matches!(identity, Some(Err(NexusError::Status { status: StatusCode::INTERNAL_SERVER_ERROR, .. })));
    let identity = identity.and_then(Result::ok);
    let mut reading = HealthReading {
        identity,
        database_fails,
        is_read_only: writes == Writes::Refused,
        ..in_cluster.unwrap_or_default()
    };
    let has_pod = reading.pod.as_ref().is_some_and(|pod| pod.fault.is_none());
    if has_pod && (writes == Writes::NoAnswer || identity == Some(Identity::Other)) {
        reading.works_only_inside = in_time(works_inside(&site, identity)).await == Some(true);
    }
    reading
}

impl App<'_> {
    async fn identity(self) -> Option<Result<Identity, NexusError>> {
        let (ctx, app) = (self.site.ctx, self.for_routine());
        timeout(WITHIN, Expected::load(ctx).identify(ctx, &app.api, app.settings)).await.ok()
    }
}

async fn works_inside(site: &Site<'_>, outside: Option<Identity>) -> Option<bool> {
    let app = site.app_in_pod(&site.ctx.bundle().ok()?).await.ok()?;
    let (ctx, is_writable) = (site.ctx, app.api.takes_writes().await.ok()?);
    // Each forward has another address, so a refused login would not rest.
    let inside = Expected::load(ctx).identify_without_login(&app.api, app.settings).await.ok()?;
    Some(is_writable && (inside == Identity::Same || outside.is_none() && inside == Identity::Hidden))
}

/// - `recent`: how far back a fault counts; none if none is looked for.
async fn of_workload(site: &Site<'_>, recent: Option<Duration>) -> Option<HealthReading> {
    let (client, bundle) = (site.kube().ok()?, site.ctx.bundle().ok()?);
    let pods = in_time(async { bundle.read_pods(client).await.ok() }).await?;
    let claims: Vec<&str> = bundle.claim_names().collect();
    let Some(Shell { pod, container, .. }) = pods.container() else {
        return Some(HealthReading { lacks_pod: !claims.is_empty(), ..HealthReading::default() });
    };
    let fault = recent.and_then(|recent| pod_fault::of(pod, &container.name, clock::timestamp(), recent));
    let log = async {
        let container = match &fault {
            Some(PodFault::Crashes { container, .. }) => container,
            _ => &container.name,
        };
        log::recent(client, pod, container, recent?).await
    };
    let (claim, log) = tokio::join!(space::fullest(client, pod, &claims, WITHIN), in_time(log));
    let log = log.unwrap_or_default();
    let restarts: i32 =
        pods::containers(pod).filter(|one| one.name == container.name).map(|one| one.restart_count).sum();
    let instance = format!("{}/{restarts}", pod.uid().unwrap_or_default());
    Some(HealthReading {
        claim,
        logged: log::gravest(&log),
        errors: errors::last(&log, &secrets(site.ctx, &bundle, pod)),
        pod: Some(PodReading { namespace: bundle.namespace.clone(), name: pod.name_any(), instance, fault }),
        ..HealthReading::default()
    })
}

/// Those that Nexus is known to have: the daemon's password, the exported Secrets, and variables of its pod.
fn secrets(ctx: &ReadContext, bundle: &Bundle, pod: &Pod) -> Vec<String> {
    use base64::Engine as _;
    use secrecy::ExposeSecret as _;
    let login = ctx.pair.nexus.iter().flat_map(|nexus| &nexus.credentials);
    let own = login.filter_map(|login| Some(login.password.read().ok()?.expose_secret().to_owned()));
    let values = |key| {
        let secrets = bundle.before.iter().filter(|item| item.kind == "Secret");
        secrets
            .filter_map(move |item| item.object.get(key)?.as_object())
            .flatten()
            .filter_map(|(_, value)| value.as_str())
    };
    let decoded =
        values("data").filter_map(|value| String::from_utf8(base64::prelude::BASE64_STANDARD.decode(value).ok()?).ok());
    let variables = pod.spec.iter().flat_map(|spec| &spec.containers).flat_map(|one| one.env.iter().flatten());
    let variables = variables.filter(|one| errors::names_a_secret(&one.name)).filter_map(|one| one.value.clone());
    own.chain(decoded).chain(values("stringData").map(str::to_owned)).chain(variables).collect()
}

async fn in_time<T>(part: impl Future<Output = Option<T>>) -> Option<T> {
    timeout(WITHIN, part).await.ok().flatten()
}
