//! The Helm chart in `deploy/`: what its values make, which ones it rejects, and what an upgrade and an uninstall keep.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::process::{Command, Output};

use serde_json::{Value, json};
use understudy_lab::{Sandbox, Side};

const DEPLOY: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../deploy");
const PLATFORM: &str = include_str!("platform-values.yaml");

#[test]
#[ignore = "needs helm: tests/run deploy"]
fn the_plain_manifests_are_what_the_chart_makes() {
    let made = tempfile::tempdir().unwrap();
    successful(Command::new(format!("{DEPLOY}/render")).arg(made.path()).env("HELM", program("HELM")));

    let (made, shipped) = (texts(made.path()), texts(Path::new(&format!("{DEPLOY}/kubernetes"))));

    assert_eq!(made.len(), 6);
    assert!(made == shipped, "run deploy/render and commit what it writes");
    let [rules, copy] = ["alerts.yaml", "chart/alerts.yaml"].map(|file| fs::read(format!("{DEPLOY}/{file}")).unwrap());
    assert!(rules == copy, "run deploy/render, which copies alerts.yaml into the chart");
}

#[test]
#[ignore = "needs helm: tests/run deploy"]
fn a_wrong_value_is_refused_and_the_message_names_it() {
    for (value, named) in [
        ("settingsFrom=understudy", None),
        ("nexus.namspace=nexus-dr", Some("namspace")),
        ("install=primary", Some("/install")),
        ("state.size=big", Some("/state/size")),
        ("settingsFrom=understudy,replicas=0", Some("/replicas")),
        ("settings.mode=observe,replicas=2", Some("`high_availability: {")),
        ("settingsFrom=understudy,ingress.enabled=true", Some("ingress.host")),
        ("image=understudy:0.1.0", Some("--set-file settings=")),
    ] {
        let made = helm(&["template", "understudy", "--set", value]).output().unwrap();

        assert_eq!(made.status.success(), named.is_none(), "{value}: {}", printed(&made));
        assert!(printed(&made).contains(named.unwrap_or_default()), "{value}: {}", printed(&made));
    }
}

#[test]
#[ignore = "needs helm: tests/run deploy"]
fn a_new_installation_has_two_replicas_on_different_nodes_if_its_settings_and_values_allow_it() {
    let replicated = json!({ "high_availability": { "encryption_key": "file:secrets/exports" } });
    for (values, replicas, apart) in [
        (json!({ "settings": replicated }), 2, Some("requiredDuringSchedulingIgnoredDuringExecution")),
        (
            json!({ "settings": replicated.to_string(), "separateNodes": "preferred" }),
            2,
            Some("preferredDuringSchedulingIgnoredDuringExecution"),
        ),
        (json!({ "settings": replicated, "replicas": 1 }), 1, None),
        (json!({ "settings": replicated, "nodeSelector": { "kubernetes.io/hostname": "node-1" } }), 1, None),
        (json!({ "settings": "mode: observe" }), 1, None),
    ] {
        let objects = rendered(&values);

        let set = &objects["StatefulSet"]["spec"];
        let rules = set["template"]["spec"]["affinity"]["podAntiAffinity"].as_object();
        assert_eq!(set["replicas"], replicas, "{values}");
        assert_eq!(rules.and_then(|rules| rules.keys().next()).map(String::as_str), apart, "{values}");
        assert_eq!(objects.contains_key("PodDisruptionBudget"), replicas > 1, "{values}");
    }
}

#[test]
#[ignore = "needs helm: tests/run deploy"]
fn a_watchdog_gets_no_rights_and_waits_for_no_secret() {
    let objects = rendered(&json!({ "install": "watchdog", "settings": "pairs: []", "state": { "emptyDir": true } }));

    assert_eq!(objects.keys().collect::<Vec<_>>(), ["ConfigMap", "PodDisruptionBudget", "Service", "StatefulSet"]);
    let set = &objects["StatefulSet"]["spec"];
    let volumes = set["template"]["spec"]["volumes"].as_array().unwrap();
    let sources = volumes.iter().chain(volumes[0]["projected"]["sources"].as_array().unwrap());
    let optional: Vec<_> =
        sources.filter_map(|source| source.get("secret")).map(|secret| &secret["optional"]).collect();
    assert_eq!(optional, [&json!(true); 5]);
    assert_eq!(set["template"]["spec"]["automountServiceAccountToken"], false);
    assert!(set["volumeClaimTemplates"].is_null() && volumes.contains(&json!({ "name": "state", "emptyDir": {} })));
}

#[test]
#[ignore = "needs helm: tests/run deploy"]
fn the_values_of_a_platform_reach_their_objects() {
    let values: Value = serde_saphyr::from_str(PLATFORM).unwrap();

    let objects = rendered(&values);

    for object in objects.values().filter(|object| object["kind"] != "Namespace") {
        assert_eq!(object["metadata"]["labels"]["team"], "platform", "{object}");
        assert_eq!(object["metadata"]["annotations"]["owner"], "a, b: c", "{object}");
    }
    let template = &objects["StatefulSet"]["spec"]["template"];
    let (pod, labels) = (&template["spec"], &template["metadata"]["labels"]);
    assert_eq!(*labels, json!({ "app.kubernetes.io/name": "understudy", "team": "platform", "tier": "dr" }));
    assert_eq!(template["metadata"]["annotations"]["sidecar.istio.io/inject"], "false");
    assert_eq!(
        [&pod["tolerations"], &pod["priorityClassName"]],
        [&values["tolerations"], &values["priorityClassName"]]
    );
    assert_eq!(pod["affinity"]["nodeAffinity"], values["affinity"]["nodeAffinity"]);
    assert!(pod["affinity"]["podAntiAffinity"].is_object());
    assert!(pod["volumes"].as_array().unwrap().contains(&values["extraVolumes"][0]));
    assert!(pod["containers"][0]["volumeMounts"].as_array().unwrap().contains(&values["extraVolumeMounts"][0]));
    assert_eq!(objects["Ingress"]["spec"]["tls"], json!([{ "hosts": ["dr.example.net"], "secretName": "dr-tls" }]));
    assert_eq!(objects["ServiceMonitor"]["spec"]["endpoints"], json!([{ "port": "http", "scheme": "https" }]));
    for kind in ["ServiceMonitor", "PrometheusRule"] {
        assert_eq!(objects[kind]["metadata"]["labels"]["release"], "prometheus");
    }
    let shipped: Value = serde_saphyr::from_str(include_str!("../../../../deploy/chart/alerts.yaml")).unwrap();
    let [shipped, made] =
        [&shipped, &objects["PrometheusRule"]["spec"]].map(|spec| spec["groups"][0]["rules"].as_array().unwrap());
    assert_eq!(shipped.len(), made.len());
    for (shipped, made) in shipped.iter().zip(made) {
        let (_, section) = shipped["annotations"]["runbook_url"].as_str().unwrap().split_once('#').unwrap();
        assert_eq!(made["annotations"]["runbook_url"], format!("https://wiki.example.net/on-call#{section}"));
        assert_eq!(made["labels"], json!({ "severity": shipped["labels"]["severity"], "team": "dr" }));
        assert_eq!(made["expr"], shipped["expr"]);
    }
}

#[test]
#[ignore = "needs helm: tests/run deploy"]
fn the_ids_of_the_pod_are_left_to_openshift_and_can_be_changed() {
    let openshift = "--api-versions=security.openshift.io/v1";
    for (words, user, group) in [
        (&[][..], json!(10001), json!(10001)),
        (&[openshift], Value::Null, Value::Null),
        (&["--set=openshift=true"], Value::Null, Value::Null),
        (&[openshift, "--set=openshift=false"], json!(10001), json!(10001)),
        (&[openshift, "--set=podSecurityContext.runAsUser=1000770000"], json!(1_000_770_000), Value::Null),
        (&["--set=podSecurityContext.runAsUser=null,podSecurityContext.fsGroup=7"], Value::Null, json!(7)),
    ] {
        let objects = made_by(helm(&["template", "understudy", "--set=settingsFrom=understudy"]).args(words));

        let context = &objects["StatefulSet"]["spec"]["template"]["spec"]["securityContext"];
        assert_eq!([&context["runAsUser"], &context["fsGroup"]], [&user, &group], "{words:?}");
        assert_eq!(context["runAsNonRoot"], true, "{words:?}");
    }
}

#[test]
#[ignore = "needs helm: tests/run deploy"]
fn no_tool_may_delete_the_namespace_of_nexus() {
    for install in ["daemon", "account"] {
        let objects = rendered(&json!({ "install": install, "settingsFrom": "understudy" }));

        let expected = json!({
            "helm.sh/resource-policy": "keep",
            "argocd.argoproj.io/sync-options": "Prune=false,Delete=false",
            "kustomize.toolkit.fluxcd.io/prune": "disabled",
        });
        assert_eq!(objects["Namespace"]["metadata"]["annotations"], expected);
    }
    assert!(
        !rendered(&json!({ "install": "account", "nexus": { "createNamespace": false } })).contains_key("Namespace")
    );
}

#[test]
#[ignore = "needs helm: tests/run deploy"]
fn the_chart_works_as_a_dependency_with_further_containers() {
    let platform = tempfile::tempdir().unwrap();
    fs::create_dir(platform.path().join("charts")).unwrap();
    successful(
        Command::new("cp").arg("-r").arg(format!("{DEPLOY}/chart")).arg(platform.path().join("charts/understudy")),
    );
    let dependency = json!({ "name": "understudy", "version": "*", "condition": "understudy.enabled" });
    let chart = json!({ "apiVersion": "v2", "name": "platform", "version": "1.0.0", "dependencies": [dependency] });
    let own = json!({
        "enabled": true,
        "namespaceOverride": "dr",
        "settingsFrom": "understudy",
        "extraContainers": [{ "name": "provider", "image": "provider:1" }],
        "initContainers": [{ "name": "first", "image": "first:1" }],
        "extraEnv": [{ "name": "TOKEN", "valueFrom": { "secretKeyRef": { "name": "dns", "key": "token" } } }],
        "securityContext": { "readOnlyRootFilesystem": false },
        "resources": { "requests": { "cpu": "100m" } },
        "serviceAccount": { "annotations": { "role": "dns" } },
        "extraObjects": [{ "apiVersion": "v1", "kind": "LimitRange", "metadata": { "name": "{{ .Release.Name }}" } }],
    });
    let values = json!({ "understudy": own, "global": { "imagePullSecrets": [{ "name": "registry" }] } });
    fs::write(platform.path().join("Chart.yaml"), chart.to_string()).unwrap();
    fs::write(platform.path().join("values.yaml"), values.to_string()).unwrap();

    let objects = made_by(Command::new(program("HELM")).args(["template", "all", "-n", "tools"]).arg(platform.path()));

    assert!(!json!(objects).to_string().contains("\"tools\""), "an object is in the namespace of the release");
    let pod = &objects["StatefulSet"]["spec"]["template"]["spec"];
    let daemon = &pod["containers"][0];
    assert_eq!([&pod["containers"][1], &pod["initContainers"]], [&own["extraContainers"][0], &own["initContainers"]]);
    assert_eq!([&daemon["env"][1], &daemon["resources"]], [&own["extraEnv"][0], &own["resources"]]);
    assert_eq!(daemon["securityContext"]["readOnlyRootFilesystem"], false);
    assert_eq!(daemon["securityContext"]["allowPrivilegeEscalation"], false);
    assert_eq!(pod["imagePullSecrets"], values["global"]["imagePullSecrets"]);
    let account = json!({ "name": "understudy", "namespace": "dr", "annotations": { "role": "dns" } });
    assert_eq!(objects["ServiceAccount"]["metadata"], account);
    assert_eq!(objects["LimitRange"]["metadata"]["name"], "all");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs helm and a real control plane: tests/run deploy"]
async fn an_upgrade_from_the_first_chart_keeps_one_replica_and_its_volume_until_two_are_asked_for() {
    let sandbox = Sandbox::new().unwrap();
    sandbox.control_planes(&[Side::B]).await.unwrap();
    let kubeconfig = sandbox.dir().join("k8s/site-b/admin.kubeconfig");
    let kubectl = |words: &str| {
        let mut kubectl = Command::new(sandbox.parts.kubernetes.join("kubectl"));
        printed(&successful(kubectl.args(["-n", "understudy"]).args(words.split(' ')).env("KUBECONFIG", &kubeconfig)))
    };
    let upgrade = |words: &[&str]| {
        helm(&[&["upgrade", "understudy"], words].concat()).env("KUBECONFIG", &kubeconfig).output().unwrap()
    };
    let replicas_after = |words: &[&str]| {
        let output = upgrade(words);
        assert!(output.status.success(), "{words:?}: {}", printed(&output));
        kubectl("get statefulset understudy -o jsonpath={.spec.replicas}")
    };
    let claim = || kubectl("get pvc state-understudy-0 -o jsonpath={.metadata.uid}");
    let first = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/deploy/chart-0.1.0");
    let mut install = Command::new(program("HELM"));
    install.args([
        "install",
        "understudy",
        first,
        "-n",
        "understudy",
        "--create-namespace",
        "--set",
        "settings.mode=observe",
    ]);
    successful(install.env("KUBECONFIG", &kubeconfig));
    kubectl("wait --for=create --timeout=60s pvc/state-understudy-0");
    let (journal, replicated) = (claim(), "settings.high_availability.encryption_key=file:secrets/exports");
    let platform = sandbox.dir().join("platform.yaml");
    fs::write(&platform, PLATFORM).unwrap();
    // This cluster has no Prometheus Operator.
    let unmonitored = "serviceMonitor.enabled=false,prometheusRule.enabled=false";

    assert_eq!(replicas_after(&["--reuse-values"]), "1");
    assert_eq!(replicas_after(&["--set", replicated]), "1");
    assert_eq!(replicas_after(&["--reuse-values", "--set", "replicas=2"]), "2");
    assert_eq!(replicas_after(&["--values", platform.to_str().unwrap(), "--set", unmonitored]), "2");

    kubectl("get poddisruptionbudget/understudy ingress/understudy");
    let refused = printed(&upgrade(&["--reuse-values", "--set", "state.emptyDir=true"]));
    assert!(refused.contains("state.emptyDir cannot be changed"), "{refused}");
    assert_eq!(claim(), journal);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs helm and a real control plane: tests/run deploy"]
async fn an_upgrade_changes_the_settings_and_an_uninstall_keeps_the_namespace_of_nexus_and_the_journal() {
    let sandbox = Sandbox::new().unwrap();
    sandbox.control_planes(&[Side::B]).await.unwrap();
    let kubeconfig = sandbox.dir().join("k8s/site-b/admin.kubeconfig");
    let kubectl = |words: &str| {
        let mut kubectl = Command::new(sandbox.parts.kubernetes.join("kubectl"));
        printed(&successful(kubectl.args(words.split(' ')).env("KUBECONFIG", &kubeconfig)))
    };
    let install = |settings: &str| {
        let settings = format!("settings.mode={settings}");
        let words = ["upgrade", "understudy", "--install", "--create-namespace", "--set", &settings];
        printed(&successful(helm(&words).env("KUBECONFIG", &kubeconfig)))
    };

    let notes = install("observe");
    assert!(notes.contains("no namespace rook-ceph"), "{notes}");
    kubectl("-n understudy wait --for=create --timeout=60s pvc/state-understudy-0");
    kubectl("create namespace rook-ceph");
    install("confirm");
    let settings = kubectl("-n understudy get configmap understudy -o yaml");
    assert!(settings.contains("mode: confirm"), "{settings}");
    kubectl("-n rook-ceph get role understudy-quiesce");

    successful(
        Command::new(program("HELM"))
            .args(["uninstall", "understudy", "-n", "understudy"])
            .env("KUBECONFIG", &kubeconfig),
    );

    kubectl("-n understudy wait --for=delete --timeout=60s statefulset/understudy");
    kubectl("-n understudy get pvc state-understudy-0");
    let namespace = kubectl("get namespace nexus-dr -o jsonpath={.status.phase}");
    assert_eq!(namespace, "Active");
}

/// What the chart makes of `values`: the last object of each kind.
fn rendered(values: &Value) -> BTreeMap<String, Value> {
    let file = tempfile::NamedTempFile::new().unwrap();
    fs::write(&file, values.to_string()).unwrap();
    made_by(helm(&["template", "understudy"]).arg("--values").arg(file.path()))
}

fn made_by(template: &mut Command) -> BTreeMap<String, Value> {
    let made = successful(template);
    let objects = serde_saphyr::from_multiple::<Value>(&String::from_utf8(made.stdout).unwrap()).unwrap();
    objects.into_iter().map(|object| (object["kind"].as_str().unwrap().to_owned(), object)).collect()
}

/// `helm` with the chart, in the namespace of the daemon.
fn helm(words: &[&str]) -> Command {
    let mut helm = Command::new(program("HELM"));
    helm.args(words).arg(format!("{DEPLOY}/chart")).args(["--namespace", "understudy"]);
    helm
}

fn program(variable: &str) -> String {
    std::env::var(variable).unwrap_or_else(|_| panic!("{variable} is not set: use tests/run deploy"))
}

fn successful(command: &mut Command) -> Output {
    let output = command.output().unwrap();
    assert!(output.status.success(), "{command:?}: {}", printed(&output));
    output
}

fn printed(output: &Output) -> String {
    String::from_utf8_lossy(&output.stdout).into_owned() + &String::from_utf8_lossy(&output.stderr)
}

/// Each file of a directory, with its name.
fn texts(directory: &Path) -> Vec<(String, String)> {
    let files = fs::read_dir(directory).unwrap().map(|entry| entry.unwrap());
    let text = |file: fs::DirEntry| (file.file_name().into_string().unwrap(), fs::read_to_string(file.path()).unwrap());
    let mut texts: Vec<_> = files.map(text).collect();
    texts.sort();
    texts
}
