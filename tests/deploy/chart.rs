//! The Helm chart in `deploy/`: it renders the plain manifests, rejects wrong values, and keeps data on uninstall.

use std::fs;
use std::path::Path;
use std::process::{Command, Output};

use understudy_tests::lab::{Sandbox, Side};

const DEPLOY: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../deploy");

#[test]
#[ignore = "needs helm: tests/run deploy"]
fn the_plain_manifests_are_what_the_chart_makes() {
    let made = tempfile::tempdir().unwrap();
    successful(Command::new(format!("{DEPLOY}/render")).arg(made.path()).env("HELM", program("HELM")));

    let (made, shipped) = (texts(made.path()), texts(Path::new(&format!("{DEPLOY}/kubernetes"))));

    assert_eq!(made.len(), 4);
    assert!(made == shipped, "run deploy/render and commit what it writes");
}

#[test]
#[ignore = "needs helm: tests/run deploy"]
fn a_wrong_value_is_refused_and_the_message_names_it() {
    for (value, named) in [
        ("settingsFrom=understudy", None),
        ("nexus.namspace=nexus-dr", Some("namspace")),
        ("install=primary", Some("/install")),
        ("state.size=big", Some("/state/size")),
        ("image=understudy:0.1.0", Some("--set-file settings=")),
    ] {
        let made = helm(&["template", "understudy", "--set", value]).output().unwrap();

        assert_eq!(made.status.success(), named.is_none(), "{value}: {}", said(&made));
        assert!(said(&made).contains(named.unwrap_or_default()), "{value}: {}", said(&made));
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs helm and a real control plane: tests/run deploy"]
async fn an_upgrade_changes_the_settings_and_an_uninstall_keeps_the_namespace_of_nexus_and_the_journal() {
    let sandbox = Sandbox::new().unwrap();
    sandbox.control_planes(&[Side::B]).await.unwrap();
    let kubeconfig = sandbox.dir().join("k8s/site-b/admin.kubeconfig");
    let kubectl = |words: &str| {
        let mut kubectl = Command::new(sandbox.parts.kubernetes.join("kubectl"));
        said(&successful(kubectl.args(words.split(' ')).env("KUBECONFIG", &kubeconfig)))
    };
    let install = |settings: &str| {
        let settings = format!("settings.mode={settings}");
        let words = ["upgrade", "understudy", "--install", "--create-namespace", "--set", &settings];
        said(&successful(helm(&words).env("KUBECONFIG", &kubeconfig)))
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
    assert!(output.status.success(), "{command:?}: {}", said(&output));
    output
}

fn said(output: &Output) -> String {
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
