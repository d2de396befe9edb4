//! The workspace matches `docs/internals/architecture.md`: dependencies between packages, shared settings, and the lints of the
//! core.

use std::collections::BTreeSet;
use std::path::Path;
use std::process::Command;

use serde_json::{Value, json};

/// Each package, and the packages that it may import.
const ROOMS: [(&str, &[&str]); 15] = [
    ("core", &[]),
    ("checker", &["core"]),
    ("config", &["core"]),
    ("clients", &["config", "core"]),
    ("probes", &["clients", "config", "core"]),
    ("actions", &["clients", "config", "core"]),
    ("setup", &["actions", "clients", "config", "core", "words"]),
    ("words", &["core"]),
    ("scenario", &["config", "core", "words"]),
    ("agent", &["actions", "checker", "clients", "config", "core", "probes", "scenario", "setup", "words"]),
    ("tests", &["actions", "agent", "checker", "clients", "config", "core", "fakes", "model", "probes", "words"]),
    ("model", &["checker", "core", "words"]),
    ("fakes", &["clients"]),
    ("lab", &["fakes"]),
    ("bench", &["agent", "clients", "config", "core", "fakes", "model", "probes", "tests"]),
];

#[test]
fn every_package_has_the_allowed_imports_and_the_shared_settings() {
    let packages = packages();
    assert_eq!(packages.len(), ROOMS.len());

    for (room, may) in ROOMS {
        let package = packages.iter().find(|package| package["name"] == format!("understudy-{room}"));
        let package = package.unwrap_or_else(|| panic!("there is no {room}"));
        let all = package["dependencies"].as_array().expect("it has a list").iter();
        let needs: BTreeSet<&str> =
            all.filter(|one| one["kind"].is_null()).filter_map(|one| one["name"].as_str()).collect();
        let others: Vec<&str> = needs.iter().filter_map(|name| name.strip_prefix("understudy-")).collect();

        assert_eq!(others, may, "{room}");
        let shared = json!([package["edition"], package["license"], package["publish"]]);
        assert_eq!(shared, json!(["2024", "Apache-2.0", []]), "{room}");
    }
}

#[test]
fn the_rehearsal_and_the_tests_build_each_dependency_with_the_same_features() {
    let of_rehearsal = features(&["--edges=normal,build"]);

    for of_tests in [features(&[]), features(&["--workspace"])] {
        assert_eq!(of_rehearsal.difference(&of_tests).collect::<Vec<_>>(), [""; 0]);
    }
}

#[test]
fn the_release_and_the_benchmark_have_no_simulated_time() {
    let has_it =
        |package| features(&["--edges=normal", "--package", package]).iter().any(|line| line.contains("test-util"));

    assert_eq!(["understudy-agent", "understudy-bench", "understudy-tests"].map(has_it), [false, false, true]);
}

/// To save their builds, some targets have `test = false` and all have `doctest = false`.
#[test]
fn no_test_is_in_a_target_that_cargo_does_not_test() {
    for target in packages().iter().flat_map(|package| package["targets"].as_array().expect("it has targets")) {
        let root = Path::new(target["src_path"].as_str().expect("it has a path"));
        let source = if target["kind"][0] == "lib" { root.parent().expect("it has a folder") } else { root };
        let count = |pattern| {
            let found = Command::new("grep").args(["-rE", "--include=*.rs", pattern]).arg(source).output();
            String::from_utf8_lossy(&found.expect("grep runs").stdout).lines().count()
        };

        assert!(target["test"] == true || count(r"#\[(tokio::)?test") == 0, "{source:?} has tests");
        assert_eq!(count("^ *//[/!] ```"), 2 * count("^ *//[/!] ```(text|sh|yaml)"), "{source:?} has a doctest");
    }
}

#[test]
fn the_cores_own_lints_forbid_clocks_hash_order_and_io() {
    let lints = include_str!("../../agent/core/.clippy.toml");

    for path in [
        "time::Instant::now",
        "time::SystemTime::now",
        "collections::HashMap",
        "collections::HashSet",
        "fs::File::open",
        "net::TcpStream",
        "process::Command",
    ] {
        let rule = format!("{{ path = \"std::{path}\"");
        assert!(lints.lines().any(|line| line.trim_start().starts_with(&rule)), "{path} is allowed");
    }
}

fn packages() -> Vec<Value> {
    let reported: Value =
        serde_json::from_str(&cargo(&["metadata", "--no-deps", "--format-version=1"])).expect("it is JSON");
    reported["packages"].as_array().expect("there are packages").clone()
}

/// Each package of a build, with its features.
fn features(selection: &[&str]) -> BTreeSet<String> {
    let tree = cargo(&[&["tree", "--prefix=none", "--format={p} {f}", "--color=never"], selection].concat());
    tree.lines().map(|line| line.trim_end_matches(" (*)").to_owned()).collect()
}

fn cargo(words: &[&str]) -> String {
    let root = concat!(env!("CARGO_MANIFEST_DIR"), "/..");
    let output =
        Command::new(env!("CARGO")).args(words).arg("--frozen").current_dir(root).output().expect("cargo runs");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).expect("it is text")
}
