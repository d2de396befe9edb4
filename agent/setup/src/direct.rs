//! Finds the own address of an API server whose kubeconfig leads through a cluster manager, such as Rancher or Alauda's platform.
//!
//! The manager may run at the site that fails, and may not accept the token of a service account. Start reading at [`find`].

use serde_json::Value;
use url::{Host, Url};

use crate::cluster::{Cluster, Direct};

/// `None` if the cluster names no address that this machine reaches.
pub async fn find(cluster: &Cluster) -> Option<Direct> {
    let read = async |path| cluster.get(path).await.ok().flatten().unwrap_or_default();
    let root = read("/api/v1/namespaces/default/configmaps/kube-root-ca.crt").await;
    let authority = root["data"]["ca.crt"].as_str()?;
    let info = read("/api/v1/namespaces/kube-public/configmaps/cluster-info").await;
    let endpoints = read("/apis/discovery.k8s.io/v1/namespaces/default/endpointslices/kubernetes").await;
    for server in candidates(&info, &endpoints) {
        if Cluster::answers_at(&server, authority).await {
            return Some(Direct { server, authority: authority.to_owned() });
        }
    }
    None
}

/// First the address that kubeadm publishes, which stands for all API servers. Then that of the only server: one of several would be a
/// single point of failure.
fn candidates(info: &Value, endpoints: &Value) -> Vec<Url> {
    let published: Option<Value> =
        info["data"]["kubeconfig"].as_str().and_then(|text| serde_saphyr::from_str(text).ok());
    let published = published.and_then(|config| Some(config["clusters"][0]["cluster"]["server"].as_str()?.to_owned()));
    let port = &endpoints["ports"][0]["port"];
    let addresses = endpoints["endpoints"]
        .as_array()
        .filter(|all| all.len() == 1)
        .into_iter()
        .flatten()
        .filter_map(|one| one["addresses"][0].as_str());
    let single = addresses
        .map(|ip| if ip.contains(':') { format!("https://[{ip}]:{port}") } else { format!("https://{ip}:{port}") });
    // The daemon may run on another machine than this command.
    let is_remote = |url: &Url| match url.host() {
        Some(Host::Ipv4(ip)) => !ip.is_loopback(),
        Some(Host::Ipv6(ip)) => !ip.is_loopback(),
        host => host != Some(Host::Domain("localhost")),
    };
    let all = published.into_iter().chain(single).filter_map(|server| server.parse::<Url>().ok());
    all.filter(|url| url.scheme() == "https" && is_remote(url)).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_address_of_all_servers_is_preferred_and_one_of_several_is_never_taken() {
        let found = |server: &str, ips: &[&str]| {
            let info =
                json!({ "data": { "kubeconfig": format!("clusters: [{{ cluster: {{ server: '{server}' }} }}]") } });
            let endpoints: Vec<Value> = ips.iter().map(|ip| json!({ "addresses": [ip] })).collect();
            let all = candidates(&info, &json!({ "ports": [{ "port": 6443 }], "endpoints": endpoints }));
            all.iter().map(Url::to_string).collect::<Vec<_>>()
        };

        assert_eq!(
            found("https://10.1.0.10:6443", &["10.1.0.11"]),
            ["https://10.1.0.10:6443/", "https://10.1.0.11:6443/"]
        );
        for unusable in ["https://127.0.0.1:6443", "https://localhost:6443", "http://10.1.0.10:8080", ""] {
            assert_eq!(found(unusable, &["fd00::12"]), ["https://[fd00::12]:6443/"], "{unusable}");
        }
        assert!(found("", &["10.1.0.11", "10.1.0.12"]).is_empty());
    }
}
