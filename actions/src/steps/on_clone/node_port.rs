//! Gives the Service of a released Nexus its node port, ahead of the operator that is about to do the same.
//!
//! An operator needs seconds to upgrade its Helm release, and users wait meanwhile. Start reading at [`open`].

use serde_json::{Value, json};

use super::way_in::port_of_place;
use crate::k8s::nexus_container::items;
use crate::k8s::object::Object;
use crate::manifests::bundle::Bundle;
use crate::manifests::references::is_made_for;
use crate::manifests::workload_objects::WorkloadObjects;
use crate::nexus::inside::port_of;
use crate::workload::discover;
use crate::{Context, StepError};

/// Does nothing unless the custom resource asks for the node port of the standby's URL, and one Service clearly gets it.
///
/// # Errors
/// Only if the lease is lost or the journal is not writable. After any other failure the operator still opens the port.
pub(super) async fn open(ctx: &Context, bundle: &Bundle, resource: &WorkloadObjects) -> Result<(), StepError> {
    match try_to_open(ctx, bundle, resource).await {
        Err(error @ (StepError::NoLease(_) | StepError::NotNoted(_))) => Err(error),
        Err(error) => {
            tracing::debug!(cause = error.with_causes(), "the node port is left to the operator");
            Ok(())
        }
        Ok(()) => Ok(()),
    }
}

async fn try_to_open(ctx: &Context, bundle: &Bundle, resource: &WorkloadObjects) -> Result<(), StepError> {
    let port = port_of_place(&ctx.nexus()?.standby);
    if resource.is_workload() || !resource.published().ports.contains(&port.to_string()) {
        return Ok(());
    }
    let (client, namespace) = (ctx.standby()?, &resource.namespace);
    let (pods, services) =
        tokio::try_join!(bundle.read_pods(client), discover::list(client, namespace, ("v1", "Service"), None))?;
    let Some(shell) = pods.shell() else { return Ok(()) };
    let of_operator = services.iter().map(|one| &one.object).filter(|one| is_made_for(one, &resource.object));
    let Some((service, change)) = with_node_port(of_operator, port_of(shell.container), port) else { return Ok(()) };
    let at = Object::core(client, namespace, "Service", service["metadata"]["name"].as_str().unwrap_or_default());
    at.amend(ctx, "open the node port of Nexus", service, change).await.map(drop)
}

/// The only Service that leads to nothing but `pod_port`, and its change. None if it is published already.
fn with_node_port<'s>(
    services: impl Iterator<Item = &'s Value>,
    pod_port: u16,
    node_port: u16,
) -> Option<(&'s Value, Value)> {
    let leads_there = |service: &&Value| {
        let ports: Vec<&Value> = items(&service["spec"]["ports"]).collect();
        service["spec"]["clusterIP"] != "None" && matches!(ports[..], [only] if only["targetPort"] == pod_port)
    };
    let [service] = services.filter(leads_there).collect::<Vec<_>>()[..] else { return None };
    let mut port = service["spec"]["ports"][0].clone();
    port["nodePort"] = json!(node_port);
    (service["spec"]["type"] == "ClusterIP")
        .then(|| (service, json!({ "spec": { "type": "NodePort", "ports": [port] } })))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn service(kind: &str, address: &str, target: u16) -> Value {
        json!({ "spec": { "type": kind, "clusterIP": address, "ports": [{ "name": "ui", "port": 80, "targetPort": target }] } })
    }

    #[test]
    fn only_the_one_private_service_of_the_port_of_nexus_gets_the_node_port() {
        let main = service("ClusterIP", "10.96.0.7", 8081);
        let others = [service("ClusterIP", "None", 8081), service("ClusterIP", "10.96.0.8", 5000)];
        let change = |more: &[Value]| with_node_port(others.iter().chain(more), 8081, 30081).map(|(_, change)| change);

        let port = json!({ "name": "ui", "port": 80, "targetPort": 8081, "nodePort": 30081 });
        assert_eq!(
            change(std::slice::from_ref(&main)),
            Some(json!({ "spec": { "type": "NodePort", "ports": [port] } }))
        );
        assert_eq!(change(&[]), None);
        assert_eq!(change(&[main.clone(), main]), None);
        assert_eq!(change(&[service("NodePort", "10.96.0.7", 8081)]), None);
    }
}
