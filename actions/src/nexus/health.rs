//! Reads the pod, the volume, the log and the identity of the Nexus that serves users (L7). The core concludes the cause.
//!
//! What a site does not show, or the account may not read, is left out. Start reading at [`read`].

use std::time::Duration;

use http::StatusCode;
use k8s_openapi::api::core::v1::{Node, Pod};
use kube::{Api, ResourceExt};
use tokio::time::timeout;
use understudy_clients::clock;
use understudy_clients::nexus::NexusError;
use understudy_core::{HealthQuery, HealthReading, Identity, PodFault, PodReading, Writes};

use super::expected::Expected;
use super::log::Part;
use super::{App, errors, log};
use crate::k8s::pod_shell::Shell;
use crate::k8s::{events, pod_fault, pods, space};
use crate::manifests::bundle::Bundle;
use crate::{ReadContext, Site};

/// For each part. On a bad disk, Nexus and programs in its pod hang.
const WITHIN: Duration = Duration::from_secs(5);

/// A fault may come this long before the first probe fails. Older ones have nothing to do with the outage.
const LEAD: Duration = Duration::from_secs(300);

/// An error may come this long before the first probe fails. A busy Nexus logs errors that harm nobody, so this is shorter.
const LEAD_OF_AN_ERROR: Duration = Duration::from_secs(60);

/// What the cluster shows.
#[derive(Default)]
struct InCluster {
    reading: HealthReading,
    /// Whether the kubelet has sent the log, so that a silent Nexus is no silent node.
    has_log: bool,
    /// Whether the pod is ready, so that its Service should send requests to it.
    is_ready: bool,
}

/// Reads what the core has asked for.
pub(crate) async fn read(ctx: &ReadContext, query: HealthQuery) -> HealthReading {
    let site = if query.site == understudy_core::Site::Local { ctx.local() } else { ctx.remote() };
    let (identity, writes, in_cluster) = tokio::join!(
        async { site.app().await.ok()?.identity().await },
        async { if query.failing_for.is_some() { site.writes().await } else { Writes::Accepted } },
        of_workload(&site, query),
    );
    let database_fails =
        matches!(identity, Some(Err(NexusError::Status { status: StatusCode::INTERNAL_SERVER_ERROR, .. })));
    let (identity, InCluster { reading, has_log, is_ready }) =
        (identity.and_then(Result::ok), in_cluster.unwrap_or_default());
    let mut reading = HealthReading { identity, database_fails, is_read_only: writes == Writes::Refused, ..reading };
    let has_pod = reading.pod.as_ref().is_some_and(|pod| pod.fault.is_none());
    if has_pod && (writes == Writes::NoAnswer || identity == Some(Identity::Other)) {
        let inside = timeout(WITHIN, works_inside(&site, identity, is_ready)).await;
        reading.works_only_inside = inside == Ok(Some(true));
        reading.hangs_inside = inside.is_err() && has_log && identity.is_none();
    }
    reading
}

/// Whether the Nexus at `site` is the known one; none if it does not answer.
pub(crate) async fn identity(site: &Site<'_>) -> Option<Identity> {
    site.app().await.ok()?.identity().await?.ok()
}

/// Whether the Nexus at `site` works in its pod, but does not answer at its address.
pub(crate) async fn works_only_inside(site: &Site<'_>) -> bool {
    let inside = async {
        let pods = site.ctx.bundle().ok()?.read_pods(site.kube().ok()?).await.ok()?;
        works_inside(site, None, pods::is_ready(pods.container()?.pod)).await
    };
    let (writes, inside) = tokio::join!(site.writes(), timeout(WITHIN, inside));
    writes == Writes::NoAnswer && inside == Ok(Some(true))
}

impl App<'_> {
    async fn identity(self) -> Option<Result<Identity, NexusError>> {
        let (ctx, app) = (self.site.ctx, self.for_routine());
        timeout(WITHIN, Expected::load(ctx).identify(ctx, app.site.side(), &app.api, app.settings)).await.ok()
    }
}

/// Whether the right Nexus answers in its pod, and should therefore answer outside too.
///
/// A restore starts Nexus read-only. That mode explains the silence outside only if it keeps the pod from being ready.
async fn works_inside(site: &Site<'_>, outside: Option<Identity>, is_ready: bool) -> Option<bool> {
    let app = site.app_in_pod(&site.ctx.bundle().ok()?).await.ok()?;
    let (ctx, is_writable) = (site.ctx, app.api.takes_writes().await.ok()?);
    // Each forward has another address, so a refused login would not rest.
    let inside = Expected::load(ctx).identify_without_login(&app.api, app.settings).await.ok()?;
    Some((is_writable || is_ready) && (inside == Identity::Same || outside.is_none() && inside == Identity::Hidden))
}

async fn of_workload(site: &Site<'_>, query: HealthQuery) -> Option<InCluster> {
    let (client, bundle) = (site.kube().ok()?, site.ctx.bundle().ok()?);
    let pods = in_time(async { bundle.read_pods(client).await.ok() }).await?;
    let claims: Vec<&str> = bundle.claim_names().collect();
    let Some(Shell { pod, container, .. }) = pods.container() else {
        let reading = HealthReading { lacks_pod: !claims.is_empty(), ..HealthReading::default() };
        return Some(InCluster { reading, ..InCluster::default() });
    };
    // What was logged before the last recovery belongs to an earlier outage.
    let within = |lead: Duration| {
        query.failing_for.map(|time| (time + lead).min(query.last_outage_ended.unwrap_or(Duration::MAX)))
    };
    let log = |part: Option<Part>| in_time(async move { log::recent(client, pod, &container.name, part?).await });
    let (claim, fault, start, end) = tokio::join!(
        space::fullest(client, pod, &claims, WITHIN),
        async { fault_of(client, pod, &container.name, query.failing_for? + LEAD).await },
        log(within(LEAD_OF_AN_ERROR).map(Part::Start)),
        log(within(LEAD).map(|within| Part::End(Some(within)))),
    );
    let (has_log, start, end) = (end.is_some(), start.unwrap_or_default(), end.unwrap_or_default());
    let restarts: i32 =
        pods::containers(pod).filter(|one| one.name == container.name).map(|one| one.restart_count).sum();
    let instance = format!("{}/{restarts}", pod.uid().unwrap_or_default());
    let secrets = secrets(site.ctx, &bundle, pod);
    let reading = HealthReading {
        claim,
        logged: log::gravest(&end),
        errors: errors::last(&end, &secrets),
        first_error: errors::first(&start, &secrets),
        pod: Some(PodReading { namespace: bundle.namespace.clone(), name: pod.name_any(), instance, fault }),
        ..HealthReading::default()
    };
    Some(InCluster { reading, has_log, is_ready: pods::is_ready(pod) })
}

/// - `nexus`: the name of its container.
/// - `recent`: how far back a fault counts.
async fn fault_of(client: &kube::Client, pod: &Pod, nexus: &str, recent: Duration) -> Option<PodFault> {
    let node = async { Api::<Node>::all(client.clone()).get(pod.spec.as_ref()?.node_name.as_ref()?).await.ok() };
    let (events, node) = tokio::join!(timeout(WITHIN, events::of_pod(client, pod)), in_time(node));
    let events = events.unwrap_or_default();
    pod_fault::of(
        pod_fault::Shown { pod, events: &events, node: node.as_ref(), now: clock::timestamp() },
        nexus,
        recent,
    )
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
