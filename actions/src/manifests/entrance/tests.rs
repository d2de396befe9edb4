use super::*;

fn trial(deployed: &[Value], port: u16) -> Result<Trial, String> {
    let (labels, path) = (BTreeMap::from([("app".into(), "nexus".into())]), "/nexus/service/rest/v1/status");
    let (name, made_up_host) = ("understudy-1", "x.understudy.invalid");
    Trial::of(deployed, &Wanted { hosts: &["nexus.example.net"], port, path, labels: &labels, name, made_up_host })
}

fn object(kind: &str, spec: Value) -> Value {
    json!({ "apiVersion": "v", "kind": kind, "metadata": { "name": "web" }, "spec": spec })
}

fn service(service_type: &str) -> Value {
    let port = json!({ "name": "http", "port": 8080, "targetPort": "proxy", "nodePort": 30081 });
    object("Service", json!({ "type": service_type, "selector": { "app": "nexus" }, "ports": [port] }))
}

fn ingress_to(service: &str) -> Value {
    let path = |path, port| json!({ "path": path, "pathType": "Prefix", "backend": { "service": { "name": service, "port": port } } });
    let paths = [path("/v2", json!({ "number": 5000 })), path("/nexus", json!({ "name": "http" }))];
    let rules =
        ["docker.example.net", "nexus.example.net"].map(|host| json!({ "host": host, "http": { "paths": paths } }));
    let tls = json!([{ "hosts": ["docker.example.net"], "secretName": "other" }, { "hosts": ["*.example.net"], "secretName": "tls" }]);
    object("Ingress", json!({ "ingressClassName": "nginx", "rules": rules, "tls": tls }))
}

#[test]
fn the_copy_of_an_ingress_has_its_class_and_certificate_and_no_real_name() {
    let mut ingress = ingress_to("web");
    ingress["metadata"]["annotations"] = json!({
        "external-dns.alpha.kubernetes.io/hostname": "other.example.net", "cert-manager.io/issuer": "a",
        "nginx.ingress.kubernetes.io/server-alias": "www.example.net", "example.org/names": "nexus.example.net",
        "nginx.ingress.kubernetes.io/proxy-body-size": "0", "traefik.ingress.kubernetes.io/router.tls.certresolver": "a",
        ALB_TLS: "docker.example.net=system/other,nexus.example.net=system/tls",
    });

    let trial = trial(&[service("ClusterIP"), ingress], 443).unwrap();

    let copy = trial.route.unwrap();
    assert!(!copy.to_string().contains("example.net") && trial.certificate_later.is_some(), "{copy}");
    assert_eq!([&copy["spec"]["ingressClassName"], &copy["spec"]["tls"][0]["secretName"]], ["nginx", "tls"]);
    let kept = json!({
        DNS_CONTROLLER: "understudy", NEW_DNS_CONTROLLER: "understudy", ALB_TLS: "x.understudy.invalid=system/tls",
        "nginx.ingress.kubernetes.io/proxy-body-size": "0",
    });
    assert_eq!(copy["metadata"]["annotations"], kept);
    assert_eq!(trial.service["spec"]["ports"], json!([{ "port": 80, "targetPort": "proxy" }]));
    assert_eq!(trial.allowed, [json!({ "ports": [{ "port": "proxy" }] })]);
}

#[test]
fn a_node_port_is_tried_as_it_is_and_behind_the_policies_of_nexus() {
    let rule = json!({ "from": [{ "ipBlock": { "cidr": "10.0.0.0/8" } }] });
    let policy = |app: &str, rules| {
        object("NetworkPolicy", json!({ "podSelector": { "matchLabels": { "app": app } }, "ingress": rules }))
    };
    let (denial, of_other) = (policy("nexus", json!([])), policy("other", json!([{}])));
    assert!(trial(&[service("NodePort"), denial, of_other], 30081).unwrap().allowed.is_empty());

    let trial = trial(&[service("NodePort"), ingress_to("web"), policy("nexus", json!([rule]))], 30081).unwrap();

    assert_eq!((trial.route, &trial.service["spec"]["ports"][0]["nodePort"]), (None, &json!(30081)));
    assert_eq!((trial.title.as_str(), trial.allowed), ("Service web", vec![rule]));
}

#[test]
fn the_copy_of_a_route_has_its_gateway_and_one_that_only_redirects_is_passed_over() {
    let route = |gateway, rules| {
        let spec = json!({ "parentRefs": [{ "name": gateway }], "hostnames": ["nexus.example.net"], "rules": rules });
        object("HTTPRoute", spec)
    };
    let rule = |path, port| json!({ "matches": [{ "path": { "value": path } }], "backendRefs": [{ "name": "web", "port": port }] });
    let rules = json!([rule("/v2", 5000), rule("/nexus", 8080), rule("/", 5000)]);

    let trial = trial(&[service("ClusterIP"), route("plain", json!([{}])), route("tls", rules)], 443).unwrap();

    let spec = &trial.route.unwrap()["spec"];
    assert_eq!([&spec["parentRefs"][0]["name"], &spec["hostnames"][0]], ["tls", "x.understudy.invalid"]);
}

#[test]
fn a_load_balancer_and_a_way_through_another_service_are_not_tried() {
    assert!(trial(&[service("LoadBalancer")], 8080).unwrap_err().contains("Service web needs a load balancer"));
    assert!(trial(&[service("ClusterIP"), ingress_to("login")], 443).unwrap_err().starts_with("no Ingress"));
}

#[test]
fn the_ingress_of_an_operator_gets_the_values_of_the_patch() {
    let mut ingress = ingress_to("web");
    let exported = json!({ "ingress": { "tls": [{ "secretName": "tls" }] } });
    let patched = json!({ "ingress": { "tls": [{ "secretName": "tls-sh" }], "ingressClassName": "alb" } });

    follow_patch(&mut ingress, &exported, &patched);

    assert_eq!([&ingress["spec"]["ingressClassName"], &ingress["spec"]["tls"][1]["secretName"]], ["alb", "tls-sh"]);
    follow_patch(&mut ingress, &exported, &json!({ "ingress": { "enabled": false } }));
    assert_eq!(ingress["kind"], Value::Null);
}
