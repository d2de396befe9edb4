//! What can be checked of a release without building one.

use std::process::Command;

use serde_json::Value;

const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/..");
const UNIT: &str = include_str!("../../deploy/understudy.service");
const CONTAINERFILE: &str = include_str!("../../deploy/Containerfile");
const VERSION: &str = env!("CARGO_PKG_VERSION");

#[test]
fn the_chart_and_its_image_have_the_version_of_the_program() {
    let chart: Value = serde_saphyr::from_str(include_str!("../../deploy/chart/Chart.yaml")).unwrap();
    let values: Value = serde_saphyr::from_str(include_str!("../../deploy/chart/values.yaml")).unwrap();

    assert_eq!([&chart["version"], &chart["appVersion"]], [VERSION; 2]);
    assert_eq!(values["image"], format!("understudy:{VERSION}"));
}

#[test]
fn cargo_install_gives_only_the_daemon_and_its_rehearsal() {
    let words = ["metadata", "--no-deps", "--offline", "--format-version", "1"];
    let output = Command::new(env!("CARGO")).args(words).current_dir(ROOT).output().unwrap();
    let metadata: Value = serde_json::from_slice(&output.stdout).unwrap();

    let programs = |name: &str| {
        let package = metadata["packages"].as_array().unwrap().iter().find(|package| package["name"] == name).unwrap();
        let targets = package["targets"].as_array().unwrap().iter();
        targets.filter(|target| target["kind"][0] == "bin").map(|target| target["name"].clone()).collect::<Vec<_>>()
    };

    assert_eq!([programs("understudy-agent"), programs("understudy-tests")], [["understudy"], ["rehearse"]]);
}

#[test]
fn a_release_is_neither_written_into_the_source_tree_nor_among_other_files() {
    let (used, build) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    std::fs::write(used.path().join("notes"), "").unwrap();

    for (directory, why) in [("deploy/../dist", "in the source tree"), (used.path().to_str().unwrap(), "not empty")] {
        let mut release = Command::new(format!("{ROOT}/deploy/release"));
        let output = release.arg(directory).current_dir(ROOT).env("CARGO_TARGET_DIR", build.path()).output().unwrap();

        assert_eq!(output.status.code(), Some(2), "{output:?}");
        assert!(String::from_utf8_lossy(&output.stderr).contains(why), "{output:?}");
    }
}

#[test]
fn the_unit_promises_what_the_code_relies_on() {
    let promised = [
        "Type=notify",
        // The promote outlives the daemon.
        "KillMode=process",
        "StateDirectory=understudy",
        "ExecStart=/usr/bin/understudy run --config /etc/understudy/understudy.yaml",
        "ExecReload=/bin/kill -HUP $MAINPID",
    ];

    for line in promised {
        assert!(UNIT.lines().any(|given| given == line), "{line} is gone");
    }
    assert!(UNIT.contains("\nWatchdogSec="));
    assert!(CONTAINERFILE.contains(" /usr/bin/understudy\n"), "the container has it elsewhere");
}
