//! Finds the commit that `understudy --version` prints.

use std::path::Path;
use std::process::Command;

/// `git archive` replaces this with the commit (see `.gitattributes`).
const ARCHIVED: &str = "$Format:%H$";
const DIGITS: usize = 12;

fn main() {
    println!("cargo::rerun-if-env-changed=UNDERSTUDY_COMMIT");
    let given = std::env::var("UNDERSTUDY_COMMIT").ok().filter(|commit| !commit.is_empty());
    let archived = || ARCHIVED.get(..DIGITS).filter(|start| !start.starts_with('$')).map(str::to_owned);
    let origin = given.or_else(archived).unwrap_or_else(|| match std::env::var("PROFILE").as_deref() {
        // Otherwise every commit would rebuild this package and all tests.
        Ok("debug") => "debug build".into(),
        _ => checked_out().unwrap_or_else(|| "unknown commit".into()),
    });
    println!("cargo::rustc-env=UNDERSTUDY_VERSION={} ({origin})", env!("CARGO_PKG_VERSION"));
}

/// The commit of this checkout. Makes cargo run this script again when it changes.
fn checked_out() -> Option<String> {
    // Without it, git would find a repository that the source was merely unpacked in.
    if !Path::new("../.git").exists() {
        return None;
    }
    // HEAD changes with the branch, and its log with every commit.
    let watched = ["HEAD", "logs/HEAD"].into_iter().filter_map(|name| git(&["rev-parse", "--git-path", name]));
    for path in watched.filter(|path| Path::new(path).exists()) {
        println!("cargo::rerun-if-changed={path}");
    }
    git(&["rev-parse", "HEAD"])?.get(..DIGITS).map(str::to_owned)
}

fn git(arguments: &[&str]) -> Option<String> {
    let output = Command::new("git").args(arguments).output().ok().filter(|output| output.status.success())?;
    Some(String::from_utf8(output.stdout).ok()?.trim().to_owned())
}
