//! The end of a drill's `check`: one request reaches the prepared Nexus the way that users would, and its certificate is checked.
//!
//! For these seconds the objects of a [`Trial`] exist. The request has no login. Start reading at [`prove`].

use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use http::{Method, StatusCode};
use k8s_openapi::api::core::v1::Pod;
use kube::ResourceExt;
use serde_json::{Value, json};
use tokio::net::TcpStream;
use tokio::time::timeout;
use understudy_clients::http::{Answer, Endpoint, HttpError, MAX_ANSWER, Reach, shown};
use understudy_clients::text::chain;
use understudy_clients::tls;
use understudy_config::{ConnectTo, Place};
use understudy_core::Routed;
use understudy_core::note::UNPROVEN;

use crate::clones::private::NO_HOST;
use crate::clones::{CloneRef, isolation};
use crate::context::poller::Poller;
use crate::k8s::call::{is_forbidden, is_not_admitted};
use crate::k8s::nexus_container::items;
use crate::k8s::object::Object;
use crate::manifests::bundle::Bundle;
use crate::manifests::entrance::{Trial, Wanted, follow_patch};
use crate::manifests::manifest::Manifest;
use crate::manifests::network_policy::POLICY;
use crate::manifests::references::is_made_for;
use crate::manifests::related::is_of_daemon;
use crate::manifests::workload_objects::WorkloadObjects;
use crate::nexus::inside::port_of;
use crate::route::current;
use crate::workload::{deploy, discover};
use crate::{Context, StepError};

/// For a controller to take a new Ingress, and the network a new policy.
const WITHIN: Duration = Duration::from_secs(45);

const ANSWER_WITHIN: Duration = Duration::from_secs(4);

/// Nexus answers it without a login, with 200 and no body.
const STATUS: &str = "service/rest/v1/status";

/// What was proven, or else what was not.
type Proof = Result<String, String>;

/// Returns a line for the report, and notes what could not be proven.
///
/// # Errors
/// [`StepError::Permanent`] if users would not reach Nexus, or would get a wrong certificate.
pub(super) async fn prove(
    ctx: &Context,
    clone: &CloneRef,
    bundle: &Bundle,
    is_read_only: bool,
) -> Result<String, StepError> {
    let proof = try_way(ctx, clone, bundle, is_read_only).await;
    isolation::close(ctx, clone, bundle).await?;
    let site = ctx.standby_site();
    let proof = match proof {
        Err(error) if is_forbidden(&error) => Err(format!(
            "that users would reach Nexus at {site}: the daemon lacks rights for that. Run `understudy init --renew`, or upgrade the chart"
        )),
        proof => proof?,
    };
    match proof {
        Ok(proven) => Ok(proven),
        Err(unproven) => ctx.note(UNPROVEN, &unproven).await.map(|()| format!("not proven {unproven}")),
    }
}

async fn try_way(ctx: &Context, clone: &CloneRef, bundle: &Bundle, is_read_only: bool) -> Result<Proof, StepError> {
    let (site, nexus) = (ctx.standby_site(), ctx.nexus()?);
    let unproven = |why: &str| Ok(Err(format!("that users would reach Nexus at {site}: {why}")));
    let place = &nexus.standby;
    let pods = bundle.read_pods(ctx.standby()?).await?;
    let shell = pods.shell().ok_or_else(|| StepError::transient("no pod of Nexus runs"))?;
    let hosts: Vec<&str> = [place, &nexus.public].iter().filter_map(|place| place.url.domain()).collect();
    let port = port_of_place(place);
    let made_up_host = &format!("{}{NO_HOST}", uuid::Uuid::new_v4().simple());
    let (labels, name) = (shell.pod.labels(), &isolation::name_of_way(clone));
    let path = &format!("{}/{STATUS}", place.url.path().trim_end_matches('/'));
    let deployed = deployed(ctx, shell.pod, (port, port_of(shell.container))).await?;
    let trial = match Trial::of(&deployed, &Wanted { hosts: &hosts, port, path, labels, name, made_up_host }) {
        Ok(trial) => trial,
        Err(why) => return unproven(&why),
    };
    if trial.route.is_none() && !is_read_only {
        return unproven("this Nexus has no read-only mode, and its node port would let uploads in");
    }
    if trial.route.is_none() && current::now(ctx).await.routed != Routed::There {
        return unproven("the route may point there, so its node port might let users in");
    }
    let caller = Caller::of(place, trial.route.as_ref().map(|_| made_up_host.as_str())).await?;
    let before = caller.ask().await.ok();
    if before.as_ref().is_some_and(is_of_nexus) {
        return unproven("something else answers for Nexus at its address");
    }
    ctx.may_wait("way-in", WITHIN).await?;
    ctx.gate.progress(format!("sending a request through a copy of {}", trial.title));
    let [service, routes @ ..] = isolation::way(ctx.standby()?, bundle, clone);
    service.apply(ctx, &trial.service).await?;
    let route =
        trial.route.as_ref().and_then(|route| Some((route, routes.iter().find(|at| route["kind"] == at.kind)?)));
    if let Some((route, at)) = route {
        match at.apply(ctx, route).await {
            // A platform may allow only its own domains.
            Err(error) if is_not_admitted(&error) => return unproven(&error.with_causes()),
            applied => applied?,
        };
    }
    isolation::let_in(ctx, clone, bundle, &json!(labels), &by_number(&trial.allowed, shell.pod)).await?;
    let mut poller = Poller::within(WITHIN);
    loop {
        let answer = caller.ask().await;
        let status = answer.as_ref().ok().map(|answer| answer.status);
        let is_new = status != before.as_ref().map(|answer| answer.status);
        let is_login = matches!(status, Some(StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN));
        if answer.as_ref().is_ok_and(is_of_nexus) {
            return certificate(ctx, bundle, place, &trial).await;
        }
        let refusal = match route {
            Some((_, at)) => refusal(at).await?,
            None => None,
        };
        if refusal.as_deref() == Some("NoMatchingListenerHostname") {
            return unproven(&format!("the gateway of {} takes no made-up name", trial.title));
        }
        let is_over = !poller.next().await;
        ctx.gate.check_cancelled().await?;
        match status {
            Some(status) if is_login && (is_new || is_over) || is_new && status.is_redirection() => {
                return unproven(&format!("{} answers with {status} before Nexus does", trial.title));
            }
            None | Some(StatusCode::NOT_FOUND)
                if is_over
                    && refusal.is_none()
                    && may_have_other_listener(route).await?
                    && is_listening(place, port).await =>
            {
                return unproven(&format!(
                    "the gateway has accepted a copy of {} under a made-up name, and does not serve it on port {port}. Its listener \
                     there may have a host name; only a switchover proves that",
                    trial.title
                ));
            }
            _ if is_over => return Err(StepError::permanent(not_reached(ctx, place, &trial, &answer, refusal))),
            _ => {}
        }
    }
}

/// The port that requests to `place` connect to.
pub(super) fn port_of_place(place: &Place) -> u16 {
    place.connect_to.and_then(|to| to.port).or(place.url.port_or_known_default()).unwrap_or_default()
}

/// What publishes Nexus after a failover. An operator makes that only then, so the active site shows what it will be.
///
/// - `port`, `target`: that of the URL, and that of the pod.
async fn deployed(ctx: &Context, pod: &Pod, (port, target): (u16, u16)) -> Result<Vec<Value>, StepError> {
    let objects = deploy::load(ctx, None)?;
    let (client, namespace) = (ctx.standby()?, &objects.namespace);
    let mut all = objects.after_failover(client).await;
    let policies = discover::list(client, namespace, POLICY, None).await?;
    all.extend(policies.into_iter().filter(|one| !is_of_daemon(one)).map(|one| one.object));
    if objects.is_workload() {
        return Ok(all);
    }
    let is_of_operator = |one: &Manifest| is_made_for(&one.object, &objects.object);
    if let Some(active) = &ctx.primary {
        let policies = discover::list(active, namespace, POLICY, None).await.unwrap_or_default();
        all.extend(policies.into_iter().filter(is_of_operator).map(|one| one.object));
    }
    let exported = WorkloadObjects::as_exported(&ctx.pair).map_err(|fault| fault.of_setting("deploy.manifest"))?;
    if objects.published().ports.contains(&port.to_string()) {
        let spec = json!({ "selector": pod.labels(), "ports": [{ "nodePort": port, "port": target }] });
        let metadata = json!({ "name": format!("with node port {port}") });
        all.push(json!({ "kind": "Service", "metadata": metadata, "spec": spec }));
        return Ok(all);
    }
    all.extend(discover::list(client, namespace, ("v1", "Service"), None).await?.into_iter().map(|one| one.object));
    let Some(active) = &ctx.primary else { return Ok(all) };
    for mut one in discover::list(active, namespace, ("networking.k8s.io/v1", "Ingress"), None).await? {
        if is_of_operator(&one) {
            follow_patch(&mut one.object, &exported.object["spec"], &objects.object["spec"]);
            all.push(one.object);
        }
    }
    Ok(all)
}

/// Asks for the status of Nexus at the standby's address, and checks no certificate.
struct Caller(Vec<Endpoint>);

impl Caller {
    /// Some controllers complete a handshake only for the name of a certificate, and others only for that of a rule. So both are tried.
    async fn of(place: &Place, made_up_host: Option<&str>) -> Result<Self, StepError> {
        let mut urls = vec![(place.url.clone(), place.connect_to)];
        if let Some(host) = made_up_host.filter(|_| place.url.scheme() == "https") {
            let mut url = place.url.clone();
            let resolved = tokio::net::lookup_host((url.host_str().unwrap_or_default().to_owned(), 0));
            let to = match place.connect_to {
                None => resolved.await.ok().and_then(|mut all| Some(ConnectTo { ip: all.next()?.ip(), port: None })),
                to => to,
            };
            urls.extend(url.set_host(Some(host)).ok().and(to).map(|to| (url, Some(to))));
        }
        let open = |(url, connect_to): &(url::Url, _)| {
            let reach = Reach { url, connect_to: *connect_to, ca: None, proxy: None };
            Endpoint::unverified(reach, made_up_host, ANSWER_WITHIN)
        };
        let all = urls.iter().map(open).collect::<Result<_, _>>();
        all.map(Self).map_err(|error| StepError::permanent("failed to try the way in").because(error))
    }

    /// The answer of Nexus, or else the first answer, or else the first error.
    async fn ask(&self) -> Result<Answer, HttpError> {
        let answers = futures::future::join_all(self.0.iter().map(status)).await;
        let best = answers.into_iter().min_by_key(|one| (!one.as_ref().is_ok_and(is_of_nexus), one.is_err()));
        best.expect("there is an endpoint")
    }
}

async fn status(endpoint: &Endpoint) -> Result<Answer, HttpError> {
    endpoint.call(endpoint.request_below(Method::GET, STATUS, &[]), MAX_ANSWER).await
}

/// The default backend of a controller may answer 200 too, but with a page.
fn is_of_nexus(answer: &Answer) -> bool {
    answer.status == StatusCode::OK && answer.body.is_empty()
}

/// The reason for which a gateway does not take the route. An Ingress has none.
async fn refusal(route: &Object) -> Result<Option<String>, StepError> {
    let route = json!(route.get().await?);
    let mut conditions = items(&route["status"]["parents"]).flat_map(|parent| items(&parent["conditions"]));
    Ok(conditions.find(|one| one["status"] == "False").and_then(|one| Some(one["reason"].as_str()?.to_owned())))
}

/// A gateway accepts a route without a `sectionName` if any of its listeners does.
async fn may_have_other_listener(route: Option<(&Value, &Object)>) -> Result<bool, StepError> {
    let Some((_, at)) = route else { return Ok(false) };
    let route = json!(at.get().await?);
    let is_accepted = |one: &Value| one["type"] == "Accepted" && one["status"] == "True";
    Ok(items(&route["status"]["parents"])
        .any(|parent| parent["parentRef"]["sectionName"].is_null() && items(&parent["conditions"]).any(is_accepted)))
}

/// A listener with another host name takes the connection, and ends the handshake. A gateway that is down takes none.
async fn is_listening(place: &Place, port: u16) -> bool {
    let host = place.connect_to.map_or(place.url.host_str().unwrap_or_default().to_owned(), |to| to.ip.to_string());
    let connected = TcpStream::connect((host.trim_matches(['[', ']']), port));
    matches!(timeout(ANSWER_WITHIN, connected).await, Ok(Ok(_)))
}

/// kube-ovn keeps one number for each name of a port in a namespace, which may be that of another pod.
fn by_number(rules: &[Value], pod: &Pod) -> Vec<Value> {
    let own = || pod.spec.iter().flat_map(|spec| &spec.containers).flat_map(|one| one.ports.iter().flatten());
    let mut rules = rules.to_vec();
    for port in rules.iter_mut().filter_map(|rule| rule.get_mut("ports")?.as_array_mut()).flatten() {
        if let Some(named) = own().find(|one| one.name.as_ref().is_some_and(|name| port["port"] == *name)) {
            port["port"] = json!(named.container_port);
        }
    }
    rules
}

fn not_reached(
    ctx: &Context,
    place: &Place,
    trial: &Trial,
    answer: &Result<Answer, HttpError>,
    refusal: Option<String>,
) -> String {
    let (site, title) = (ctx.standby_site(), &trial.title);
    let address = place.connect_to.map_or_else(|| shown(&place.url), |to| to.ip.to_string());
    let class = trial.route.as_ref().and_then(|route| {
        let annotated = &route["metadata"]["annotations"]["kubernetes.io/ingress.class"];
        route["spec"]["ingressClassName"].as_str().or(annotated.as_str())
    });
    let class = class.map_or("it".to_owned(), |class| format!("its class {class}"));
    let why = match (answer, refusal) {
        _ if trial.allowed.is_empty() => {
            "a NetworkPolicy denies Nexus all incoming traffic: `understudy preflight` names it".into()
        }
        (_, Some(reason)) => {
            format!("its gateway refuses it with {reason}: correct the gateway, or the route by deploy.patch")
        }
        (Err(error), _) if trial.route.is_none() => {
            format!(
                "{address} does not answer ({}): check the address of Nexus at {site}, and the firewall",
                chain(error)
            )
        }
        (Err(error), _) => {
            format!(
                "{address} does not answer ({}): start the ingress controller, or correct the address",
                chain(error)
            )
        }
        (Ok(Answer { status, .. }), _) if status.is_server_error() => {
            format!("{address} answers {status}: check that the NetworkPolicies of Nexus let the controller in")
        }
        (Ok(Answer { status, .. }), _) => format!(
            "{address} answers {status}, so no controller there takes {class}: install one, or change the class by deploy.patch"
        ),
    };
    format!("users would not reach Nexus at {site} through {title}: {why}")
}

/// Some controllers show a certificate only for a host that an Ingress has, so the Secret itself is checked too.
async fn certificate(ctx: &Context, bundle: &Bundle, place: &Place, trial: &Trial) -> Result<Proof, StepError> {
    let site = ctx.standby_site();
    let reached = format!("a request reached Nexus through {}", trial.title);
    if place.url.scheme() != "https" {
        return Ok(Ok(reached));
    }
    let shown = async { status(&Endpoint::open(place.into(), ANSWER_WITHIN)?).await }.await;
    let name = trial.route.as_ref().and_then(|route| route["spec"]["tls"][0]["secretName"].as_str());
    let secret = match name.filter(|name| !name.is_empty()) {
        Some(name) => json!(Object::core(ctx.standby()?, &bundle.namespace, "Secret", name).get().await?),
        None => Value::Null,
    };
    let (host, name) = (place.url.host_str().unwrap_or_default(), name.unwrap_or_default());
    let pem = secret["data"]["tls.crt"].as_str().and_then(|pem| STANDARD.decode(pem).ok());
    let why =
        match (pem.map(|pem| tls::verify(&pem, host, place.ca.as_deref()).map_err(|error| chain(&*error))), &shown) {
            (None | Some(Ok(())), Ok(_)) => return Ok(Ok(format!("{reached}, with a valid certificate"))),
            (Some(Ok(())), Err(_)) => return Ok(Ok(format!("{reached}; the certificate in Secret {name} is valid"))),
            (Some(Err(error)), _) => format!("that in Secret {name} is not valid for {host} ({error})"),
            (None, Err(error)) => chain(error),
        };
    // A controller with a valid default certificate may prefer that or the Secret's.
    if let Some(why) = trial.certificate_later.or(shown.is_ok().then_some(&why)) {
        return Ok(Err(format!("that users would get a valid certificate at {site}: {why}")));
    }
    Err(StepError::permanent(format!("users would get a wrong certificate at {site} through {}: {why}", trial.title)))
}

#[cfg(test)]
mod tests;
