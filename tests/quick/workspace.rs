//! The workspace matches `docs/internals/architecture.md`: dependencies between packages, shared settings, and the lints of the
//! core.

use std::collections::BTreeSet;
use std::process::Command;

use serde_json::{Value, json};

/// Each package, and the packages that it may import.
const ROOMS: [(&str, &[&str]); 12] = [
    ("core", &[]),
    ("checker", &["core"]),
    ("config", &["core"]),
    ("clients", &["config", "core"]),
    ("probes", &["clients", "config", "core"]),
    ("actions", &["clients", "config", "core"]),
    ("setup", &["actions", "clients", "config"]),
    ("words", &["core"]),
    ("scenario", &["config", "core", "words"]),
    ("agent", &["actions", "checker", "clients", "config", "core", "probes", "scenario", "setup", "words"]),
    ("tests", &["actions", "agent", "checker", "clients", "config", "core", "probes", "scenario", "words"]),
    ("tools", &["tests"]),
];

#[test]
fn every_package_has_the_allowed_imports_and_the_shared_settings() {
    let reported = Command::new(env!("CARGO"))
        .args(["metadata", "--no-deps", "--offline", "--format-version", "1"])
        .current_dir(env!("CARGO_MANIFEST_DIR"))
        .output()
        .expect("cargo runs");
    let reported: Value = serde_json::from_slice(&reported.stdout).expect("it is JSON");
    let packages = reported["packages"].as_array().expect("there are packages");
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
