use super::*;
use crate::manifests::manifest::read_bytes;
use crate::testing::kube::{Reply, server};
use crate::testing::yaml;

const NEXUS: &str = "
apiVersion: operator.alaudadevops.io/v1alpha1
kind: Nexus
metadata: {name: nexus-ddrs, namespace: nexus-dr, uid: u-a, resourceVersion: '7', finalizers: [x], ownerReferences: [{}]}
spec:
  externalURL: http://nexus.example.net
  helmValues:
    image: registry.a.example/nexus/nexus3:3.81.1
    sidecars: [registry.a.example/tools/log:1, registry.a.example.net/other:1]
    pvc: {storage: 5Gi, volumeClaimTemplate: {enabled: true}}
status: {conditions: []}
";

#[test]
fn the_resource_is_cleaned_patched_and_taken_from_bs_registry() {
    let patches = vec![
        json!({ "spec": { "helmValues": { "pvc": { "storage": null, "existingClaim": "data" } } } }),
        json!({ "spec": { "externalURL": "http://b.example.net" } }),
    ];
    let registries = BTreeMap::from([("registry.a.example".into(), "registry.b.example".into())]);

    let resource = read(&Deploy { patch: patches, image_registry: registries, ..deploy() });

    assert_eq!((resource.kind.as_str(), resource.name.as_str()), ("Nexus", "nexus-ddrs"));
    let object = resource.object;
    assert_eq!(object["metadata"], json!({ "name": "nexus-ddrs", "namespace": "nexus-dr" }));
    assert_eq!(object.get("status"), None);
    assert_eq!(object["spec"]["externalURL"], "http://b.example.net");
    let values = &object["spec"]["helmValues"];
    assert_eq!(values["pvc"], json!({ "volumeClaimTemplate": { "enabled": true }, "existingClaim": "data" }));
    assert_eq!(values["image"], "registry.b.example/nexus/nexus3:3.81.1");
    assert_eq!(values["sidecars"], json!(["registry.b.example/tools/log:1", "registry.a.example.net/other:1"]));
}

#[test]
fn the_longest_registry_that_fits_wins() {
    let registries = BTreeMap::from([("r".into(), "one".into()), ("r/team".into(), "two".into())]);
    let mut value = json!(["r/team/x:1", "r/x:1", "r", "rr/x"]);

    replace_registries(&mut value, &registries);

    assert_eq!(value, json!(["two/x:1", "one/x:1", "one", "rr/x"]));
}

#[tokio::test]
async fn the_plural_comes_from_the_server_unless_it_is_written_down() {
    let (client, asked) = server(|_| {
        let nexus =
            json!({ "name": "nexusen", "singularName": "", "namespaced": true, "kind": "Nexus", "verbs": ["get"] });
        let group = "operator.alaudadevops.io/v1alpha1";
        Reply::ok(json!({ "kind": "APIResourceList", "groupVersion": group, "resources": [nexus] }))
    });

    let found = read(&deploy()).at(&client).await.unwrap();
    let written = Deploy { plural: Some("nexuses".into()), ..deploy() };
    let written = read(&written).at(&client).await.unwrap();

    let place = "/apis/operator.alaudadevops.io/v1alpha1/namespaces/nexus-dr";
    assert_eq!(found.api.resource_url(), format!("{place}/nexusen"));
    assert_eq!(written.api.resource_url(), format!("{place}/nexuses"));
    assert_eq!(asked.all().len(), 1);
}

#[tokio::test]
async fn a_kind_that_the_server_does_not_know_is_named_with_the_remedy() {
    let (client, _) = server(|_| Reply::Text(404, "404 page not found"));

    let error = read(&deploy()).at(&client).await.unwrap_err();

    let text = error.to_string();
    assert_eq!(text, "the API server does not know Nexus of operator.alaudadevops.io/v1alpha1: install its operator");
}

#[tokio::test]
async fn where_discovery_is_forbidden_the_plain_plural_is_tried() {
    let (client, _) = server(|_| Reply::status(403, "Forbidden", "no", json!({})));

    let found = read(&deploy()).at(&client).await.unwrap();

    assert!(found.api.resource_url().ends_with("/nexuses"));
}

fn read(deploy: &Deploy) -> WorkloadObjects {
    let manifests = read_bytes("nexus.yaml", NEXUS.as_bytes()).unwrap();
    WorkloadObjects::of_manifests(manifests, deploy, "nexus-dr").unwrap()
}

fn deploy() -> Deploy {
    yaml("manifest: nexus.yaml")
}

#[test]
fn a_nexus_with_an_external_database_is_not_cloned() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("nexus.yaml");
    std::fs::write(&path, format!("{NEXUS}\n").replace("    pvc:", "    url: 'jdbc:postgresql://db/nexus'\n    pvc:"))
        .unwrap();
    let settings = format!("namespace: nexus-dr, deploy: {{ manifest: '{}' }},", path.display());
    let of =
        |takeover: &str| WorkloadObjects::of(&crate::testing::pair(&format!("{settings} takeover: {takeover},")), None);

    assert!(of("promote").is_ok());
    let Err(fault) = of("clone") else { panic!("two of them would use it") };
    assert!(fault.to_string().contains("external database"), "{fault}");
}
