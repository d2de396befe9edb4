//! Finds the URL of a Nexus from its Services and Ingresses. Those for Docker registries point to other ports of the
//! same pod.
//!
//! In: objects as JSON. Out: a URL, and the other host names. Pure. Start reading at [`Published::url`].

use std::collections::BTreeSet;
use std::net::IpAddr;

use serde_json::{Value, json};
use understudy_actions::references::annotated_hosts;
use understudy_actions::related::is_redirect;
use url::Url;

use crate::pod::{Pod, items};

/// The Services and Ingresses of one Nexus.
pub struct Published<'a> {
    pub pod: &'a Pod,
    pub services: Vec<Value>,
    pub ingresses: Vec<Value>,
    /// Its HTTPRoutes.
    pub routes: Vec<Value>,
}

/// What a Service port points to, best match first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Target {
    /// The port of Nexus' API.
    Nexus,
    /// Perhaps a proxy in front of it.
    Unknown,
    Docker,
}

impl Published<'_> {
    /// The URL of Nexus and where it was found: an Ingress, else an HTTPRoute, else a load balancer, else a port of the pod's node.
    pub fn url(&self) -> Option<(Url, &'static str)> {
        let ports = || self.services.iter().flat_map(|one| items(&one["spec"]["ports"]).map(move |port| (one, port)));
        let by_service = |url: &dyn Fn(&Value, &Value) -> Option<Url>| {
            best(ports().filter_map(|(service, port)| Some((self.target(service, port), url(service, port)?))))
        };
        let found = best(self.rules()).map(|url| (url, "Ingress"));
        let found = found.or_else(|| best(self.route_rules()).map(|url| (url, "HTTPRoute")));
        let found = found.or_else(|| by_service(&balanced).map(|url| (url, "Service")));
        found.or_else(|| by_service(&|_, port| self.on_node(port)).map(|url| (url, "NodePort")))
    }

    /// The host names of its Ingresses, HTTPRoutes and Services other than `public`.
    pub fn other_hosts(&self, public: &str) -> BTreeSet<String> {
        let rules = self.ingresses.iter().flat_map(|ingress| items(&ingress["spec"]["rules"]));
        let of_routes = self.routes.iter().flat_map(|route| items(&route["spec"]["hostnames"]));
        rules
            .map(|rule| &rule["host"])
            .chain(of_routes)
            .filter_map(Value::as_str)
            .map(str::to_owned)
            .chain(self.services.iter().chain(&self.ingresses).flat_map(annotated_hosts))
            .filter(|host| host != public)
            .collect()
    }

    /// The URL of each path of each Ingress, with its backend.
    fn rules(&self) -> impl Iterator<Item = (Target, Url)> {
        self.ingresses.iter().map(|ingress| &ingress["spec"]).flat_map(move |spec| {
            items(&spec["rules"]).flat_map(move |rule| {
                let paths: Vec<&Value> = items(&rule["http"]["paths"]).collect();
                let paths = if paths.is_empty() { vec![&Value::Null] } else { paths };
                paths.into_iter().filter_map(move |path| {
                    let backend = path.get("backend").unwrap_or(&spec["defaultBackend"]);
                    Some((self.behind(&backend["service"]), url_of_rule(spec, rule, path)?))
                })
            })
        })
    }

    /// The URL of each HTTPRoute, with each backend. Only its gateway knows the scheme, so that is a guess.
    fn route_rules(&self) -> impl Iterator<Item = (Target, Url)> {
        let is_tls = |parent: &Value| {
            parent["port"] == 443
                || parent["sectionName"].as_str().is_some_and(|name| name.contains("https") || name.contains("secure"))
        };
        let specs = || self.routes.iter().map(|route| &route["spec"]);
        specs().flat_map(move |spec| {
            let scheme =
                if items(&spec["parentRefs"]).any(is_tls) || specs().any(is_redirect) { "https" } else { "http" };
            let host = items(&spec["hostnames"]).filter_map(Value::as_str).find(|host| !host.starts_with('*'));
            items(&spec["rules"]).flat_map(|rule| items(&rule["backendRefs"])).filter_map(move |backend| {
                let target = self.behind(&json!({ "name": backend["name"], "port": { "number": backend["port"] } }));
                Some((target, Url::parse(&format!("{scheme}://{}", host?)).ok()?))
            })
        })
    }

    fn behind(&self, backend: &Value) -> Target {
        let service = self.services.iter().find(|service| service["metadata"]["name"] == backend["name"]);
        let Some(service) = service else { return if is_docker(backend) { Target::Docker } else { Target::Unknown } };
        let wanted = &backend["port"];
        let is_meant = |port: &&Value| match wanted.get("name") {
            Some(name) => port["name"] == *name,
            None => port["port"] == wanted["number"],
        };
        items(&service["spec"]["ports"]).find(is_meant).map_or(Target::Unknown, |port| self.target(service, port))
    }

    fn target(&self, service: &Value, port: &Value) -> Target {
        if self.pod.is_api_port(port.get("targetPort").unwrap_or(&port["port"])) {
            Target::Nexus
        } else if is_docker(port) || is_docker(&service["metadata"]) {
            Target::Docker
        } else {
            Target::Unknown
        }
    }

    fn on_node(&self, port: &Value) -> Option<Url> {
        url_of_port(&self.pod.node_address()?.to_string(), port, "nodePort")
    }
}

fn is_docker(named: &Value) -> bool {
    named["name"].as_str().is_some_and(|name| name.contains("docker"))
}

fn best(all: impl Iterator<Item = (Target, Url)>) -> Option<Url> {
    all.filter(|(target, _)| *target != Target::Docker).min_by_key(|(target, _)| *target).map(|(_, url)| url)
}

fn url_of_rule(ingress: &Value, rule: &Value, path: &Value) -> Option<Url> {
    let host = rule["host"].as_str().filter(|host| !host.starts_with('*'))?;
    let wildcard = host.split_once('.').map(|(_, domain)| format!("*.{domain}"));
    let covers = |name: &str| name == host || wildcard.as_deref() == Some(name);
    // An entry without hosts applies to all.
    let secures = |tls: &Value| tls["hosts"].is_null() || items(&tls["hosts"]).filter_map(Value::as_str).any(covers);
    let scheme = if items(&ingress["tls"]).any(secures) { "https" } else { "http" };
    // Some controllers accept patterns.
    let is_plain = |path: &&str| path.chars().all(|c| c.is_ascii_alphanumeric() || "/-_".contains(c));
    Url::parse(&format!("{scheme}://{host}{}", path["path"].as_str().filter(is_plain).unwrap_or_default())).ok()
}

fn balanced(service: &Value, port: &Value) -> Option<Url> {
    let first = &service["status"]["loadBalancer"]["ingress"][0];
    let host = ["hostname", "ip"].into_iter().find_map(|key| first[key].as_str().filter(|host| !host.is_empty()))?;
    url_of_port(host, port, "port")
}

fn url_of_port(host: &str, port: &Value, number: &str) -> Option<Url> {
    let is_tls = port["port"] == 443 || port["appProtocol"] == "https" || port["name"] == "https";
    let host = if matches!(host.parse(), Ok(IpAddr::V6(_))) { format!("[{host}]") } else { host.to_owned() };
    Url::parse(&format!("{}://{host}:{}", if is_tls { "https" } else { "http" }, port[number].as_u64()?)).ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::pod::tests::pod;

    fn service(name: &str, port: Value) -> Value {
        json!({ "metadata": { "name": name }, "spec": { "ports": [port] } })
    }

    fn ingress(host: &str, service: &str, port: u16, tls: &[&str]) -> Value {
        let backend = json!({ "service": { "name": service, "port": { "number": port } } });
        let tls: Vec<Value> = tls.iter().map(|host| json!({ "hosts": [host] })).collect();
        json!({ "spec": { "tls": tls, "rules": [{ "host": host, "http": { "paths": [{ "path": "/", "backend": backend }] } }] } })
    }

    /// A Docker registry and a headless Service come first.
    fn published(pod: &Pod, main: Option<Value>, ingress_of_main: Option<Value>) -> Published<'_> {
        let docker = json!({ "name": "docker-5000", "port": 5000, "targetPort": 5000, "nodePort": 30500 });
        let services = [service("n-docker-5000", docker), service("n-hl", json!({ "port": 8081 }))];
        let of_docker = ingress("docker.example.net", "n-docker-5000", 5000, &["docker.example.net"]);
        let ingresses = [of_docker].into_iter().chain(ingress_of_main).collect();
        Published { pod, services: services.into_iter().chain(main).collect(), ingresses, routes: Vec::new() }
    }

    fn main_service() -> Value {
        service("n", json!({ "name": "nexus-ui", "port": 80, "targetPort": "nexus-ui", "nodePort": 30081 }))
    }

    fn url(main: Option<Value>, ingress: Option<Value>) -> Option<String> {
        published(&pod(|_| ()), main, ingress).url().map(|(url, from)| format!("{from} {url}"))
    }

    #[test]
    fn the_ingress_of_nexus_is_taken_with_the_scheme_of_its_own_host() {
        for (tls, scheme) in [
            (&[][..], "http"),
            (&["other.example.net"], "http"),
            (&["nexus.example.net"], "https"),
            (&["*.example.net"], "https"),
        ] {
            let found = url(Some(main_service()), Some(ingress("nexus.example.net", "n", 80, tls)));

            assert_eq!(found, Some(format!("Ingress {scheme}://nexus.example.net/")));
        }
    }

    #[test]
    fn without_one_a_service_is_taken_and_never_a_docker_registry() {
        let mut balanced = main_service();
        balanced["status"] = json!({ "loadBalancer": { "ingress": [{ "ip": "2001:db8::1" }] } });
        let wildcard = ingress("*.nexus.example.net", "n", 80, &[]);

        assert_eq!(url(Some(balanced), None).unwrap(), "Service http://[2001:db8::1]/");
        assert_eq!(url(Some(main_service()), Some(wildcard)).unwrap(), "NodePort http://10.1.0.5:30081/");
        assert_eq!(url(None, None), None);
    }

    #[test]
    fn an_http_route_is_taken_with_the_scheme_that_its_listener_suggests() {
        let pod = pod(|_| ());
        for (listener, scheme) in [("web", "http"), ("websecure", "https")] {
            let rules = json!([{ "backendRefs": [{ "name": "n", "port": 80 }] }]);
            let spec = json!({ "parentRefs": [{ "sectionName": listener }], "hostnames": ["nexus.example.net"], "rules": rules });
            let published =
                Published { routes: vec![json!({ "spec": spec })], ..published(&pod, Some(main_service()), None) };

            let (url, from) = published.url().unwrap();

            assert_eq!(format!("{from} {url}"), format!("HTTPRoute {scheme}://nexus.example.net/"));
        }
    }

    #[test]
    fn the_other_host_names_are_listed() {
        let (pod, own) = (pod(|_| ()), ingress("nexus.example.net", "n", 80, &[]));

        let hosts = published(&pod, Some(main_service()), Some(own)).other_hosts("nexus.example.net");

        assert_eq!(Vec::from_iter(hosts), ["docker.example.net"]);
    }
}
