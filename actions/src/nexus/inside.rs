//! Reaches Nexus in its pod through the API server, which is the only way while it is isolated.
//!
//! Connections are forwarded into the pod, like `kubectl port-forward`, until the [`App`] is dropped. Start reading at
//! [`Site::isolated_app`].

use std::net::Ipv4Addr;

use k8s_openapi::api::core::v1::{Container, Pod};
use kube::{Api, ResourceExt};
use tokio::io::copy_bidirectional;
use tokio::net::{TcpListener, TcpStream};
use understudy_config::{ConnectTo, Place};

use crate::manifests::bundle::Bundle;
use crate::nexus::App;
use crate::{Site, StepError};

/// Where Nexus listens if its container does not say.
const PORT: u16 = 8081;

impl<'a> Site<'a> {
    /// The Nexus that mounts a claim of `bundle`, through a port forward.
    ///
    /// # Errors
    /// [`StepError::Transient`] if there is no such pod.
    pub(crate) async fn isolated_app(&self, bundle: &Bundle) -> Result<App<'a>, StepError> {
        Ok(self.app_in_pod(bundle).await?.on_older_data())
    }

    /// The same with only the password of the settings.
    pub(crate) async fn app_in_pod(&self, bundle: &Bundle) -> Result<App<'a>, StepError> {
        let client = self.kube()?;
        let pods = bundle.read_pods(client).await?;
        let shell = pods.shell().ok_or_else(|| StepError::transient("no pod of Nexus runs on the clone"))?;
        let pod = shell.pod.name_any();
        let failed =
            |error: std::io::Error| StepError::transient(format!("failed to forward a port into pod {pod}: {error}"));
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.map_err(failed)?;
        let address = listener.local_addr().map_err(failed)?;
        let mut url = self.address(self.ctx.nexus()?).url.clone();
        // Inside its pod, Nexus uses plain HTTP.
        let _ = url.set_scheme("http");
        let _ = url.set_port(None);
        let connect_to = Some(ConnectTo { ip: address.ip(), port: Some(address.port()) });
        let mut app = self.app_at(&Place { url, connect_to, ca: None }).await?;
        let pods = Api::namespaced(client.clone(), &bundle.namespace);
        app.forward.spawn(forward(listener, pods, pod, port_of(shell.container)));
        Ok(app)
    }
}

pub(crate) fn port_of(container: &Container) -> u16 {
    let ports = container.ports.iter().flatten();
    let port = ports.clone().find(|port| port.container_port == i32::from(PORT)).or_else(|| ports.clone().next());
    port.and_then(|port| u16::try_from(port.container_port).ok()).unwrap_or(PORT)
}

/// Each connection gets a stream of its own into the pod.
async fn forward(listener: TcpListener, pods: Api<Pod>, pod: String, port: u16) {
    while let Ok((connection, _)) = listener.accept().await {
        let pods = pods.clone();
        let pod = pod.clone();
        tokio::spawn(async move {
            if let Err(error) = pass_on(connection, &pods, &pod, port).await {
                tracing::debug!(pod, cause = %error, "a connection into the pod ended");
            }
        });
    }
}

async fn pass_on(
    mut connection: TcpStream,
    pods: &Api<Pod>,
    pod: &str,
    port: u16,
) -> Result<(), Box<dyn std::error::Error + Send + Sync>> {
    connection.set_nodelay(true)?;
    let mut forwarder = pods.portforward(pod, &[port]).await?;
    let mut stream = forwarder.take_stream(port).ok_or("the port was not forwarded")?;
    copy_bidirectional(&mut connection, &mut stream).await?;
    Ok(())
}
