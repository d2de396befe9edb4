//! Checks the unit in `deploy/` with `systemd-analyze`.

use std::fs;
use std::process::Command;

const UNIT: &str = include_str!("../../../../deploy/understudy.service");
const PROGRAM: &str = "/usr/bin/understudy";

/// In tenths, like the tool's threshold. The remaining exposure is network access, and group-readable files, which let
/// an operator query the daemon without root.
const MAX_EXPOSURE: u32 = 20;

#[test]
#[ignore = "needs systemd-analyze: tests/run deploy"]
fn systemd_understands_every_line_of_the_unit() {
    let misspelt = complaints(&UNIT.replace("ProtectHome=", "ProtectHoem="));
    assert!(misspelt.contains("ProtectHoem"), "a wrong key is not seen: {misspelt}");

    assert_eq!(complaints(UNIT), "");
}

#[test]
#[ignore = "needs systemd-analyze: tests/run deploy"]
fn the_unit_leaves_an_attacker_little() {
    let bare = UNIT.replace("SystemCallFilter=", "# ").replace("Restrict", "# ").replace("Protect", "# ");
    let (accepted, reported) = exposure(&bare);
    assert!(!accepted, "a unit without hardening is accepted: {reported}");

    let (accepted, reported) = exposure(UNIT);
    assert!(accepted, "more than {MAX_EXPOSURE} tenths: {reported}");
}

/// The warnings of `systemd-analyze verify` about a unit.
fn complaints(unit: &str) -> String {
    // The program need not be installed here.
    let here = std::env::current_exe().unwrap();
    let unit = unit.replace(PROGRAM, here.to_str().unwrap());
    let output = analyze(&unit, &["verify", "--man=no"]);
    let said = String::from_utf8_lossy(&output.stderr).into_owned();
    // Ignore warnings about other units of this machine.
    said.lines().filter(|line| line.contains("understudy")).collect::<Vec<_>>().join("\n")
}

/// Whether `systemd-analyze security` accepts a unit, and its last line.
fn exposure(unit: &str) -> (bool, String) {
    let threshold = format!("--threshold={MAX_EXPOSURE}");
    let output = analyze(unit, &["security", "--no-pager", "--offline=true", &threshold]);
    let said = String::from_utf8_lossy(&output.stdout).into_owned() + &String::from_utf8_lossy(&output.stderr);
    let last = said.lines().rfind(|line| !line.trim().is_empty()).unwrap_or_default().to_owned();
    assert!(said.contains("Overall exposure level"), "{said}");
    (output.status.success(), last)
}

fn analyze(unit: &str, words: &[&str]) -> std::process::Output {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("understudy.service");
    fs::write(&path, unit).unwrap();
    Command::new("systemd-analyze")
        .args(words)
        .arg(&path)
        .output()
        .expect("systemd-analyze is there: tests/run deploy gets it")
}
