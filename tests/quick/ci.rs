//! Runs `.ci/run` with fakes of all programs that it calls.

use std::fs;
use std::path::Path;
use std::process::Command;

use tempfile::TempDir;

const CHECKS: [&str; 5] = [
    "lint-scripts ",
    "cargo fmt --all --check",
    "cargo clippy --workspace --all-targets --locked -- -D warnings",
    "cargo doc --workspace --no-deps --locked --document-private-items",
    "cargo-deny --locked check bans licenses sources",
];

/// A checkout that holds only that script. Each fake program logs its arguments, and fails if the file `fails` names
/// it.
struct Checkout(TempDir);

impl Checkout {
    fn new() -> Self {
        let checkout = Self(tempfile::tempdir().expect("there is a place"));
        let at = checkout.place().display().to_string();
        let notes = format!(
            "#!/bin/sh\nsaid=\"${{0##*/}} $*\"\necho \"$said\" >>'{at}/said'\n[ \"$said\" != \"$(cat '{at}/fails')\" ]\n"
        );
        checkout.program(".ci/run", include_str!("../../.ci/run"));
        checkout.program("tests/lint-scripts", &notes);
        checkout.program("bin/cargo", &notes);
        checkout.program("bin/cargo-deny", &notes);
        checkout.program("bin/git", "#!/bin/sh\n");
        let parts = format!("#!/bin/sh\n[ \"$1\" != env ] || echo \"CARGO_DENY='{at}/bin/cargo-deny'\"\n");
        checkout.program("tests/lab/parts.sh", &parts);
        checkout.program("tests/run", &format!("#!/bin/sh\necho \"tests ${{CI:-}}\" >>'{at}/said'\n"));
        checkout
    }

    fn place(&self) -> &Path {
        self.0.path()
    }

    fn program(&self, name: &str, text: &str) {
        let path = self.place().join(name);
        fs::create_dir_all(path.parent().expect("it has a folder")).expect("it can be made");
        understudy_fakes::write_script(&path, text).expect("it can be written");
    }

    /// Runs the script with `fails` failing. Returns whether it succeeded, and what it called.
    fn run(&self, fails: &str) -> (bool, Vec<String>) {
        let place = self.place();
        fs::write(place.join("fails"), fails).expect("it can be written");
        fs::write(place.join("said"), "").expect("it can be written");
        // Clear the environment: the script deletes builds in CARGO_TARGET_DIR.
        let ended = Command::new("bash")
            .arg(place.join(".ci/run"))
            .env_clear()
            .env("PATH", format!("{}:/usr/local/bin:/usr/bin:/bin", place.join("bin").display()))
            .env("CARGO_TARGET_DIR", place.join("target"))
            .env("XDG_CACHE_HOME", place.join("cache"))
            .output()
            .expect("bash runs");
        let said = fs::read_to_string(place.join("said")).expect("it is there");
        (ended.status.success(), said.lines().map(str::to_owned).collect())
    }
}

#[test]
fn ci_makes_every_check_and_then_runs_the_tests_with_no_part_skipped() {
    let (well, called) = Checkout::new().run("");

    assert!(well);
    assert_eq!(called, [&CHECKS[..], &["tests true"]].concat());
}

#[test]
fn ci_ends_with_the_first_check_that_fails() {
    let checkout = Checkout::new();
    for check in CHECKS {
        let (well, called) = checkout.run(check);

        assert!(!well && called.last().is_some_and(|last| last == check), "{check}: {called:?}");
    }
}
