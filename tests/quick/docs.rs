//! The manual agrees with the code, and its links lead somewhere.

mod reference;
mod runbook;
mod schema;
mod security;

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use serde_json::Value;

const STATES: &str = include_str!("../../docs/internals/states.md");

/// The first cell of each row of the table under `heading`, without backticks.
fn rows(heading: &str) -> Vec<Vec<String>> {
    let section =
        STATES.split("\n## ").find(|s| s.starts_with(heading)).unwrap_or_else(|| panic!("no section {heading}"));
    let rows = section.lines().filter(|line| line.starts_with("| `"));
    let cells = |line: &str| line.trim_matches('|').split('|').map(|cell| cell.trim().to_owned()).collect();
    rows.map(cells).collect()
}

fn names(heading: &str) -> BTreeSet<String> {
    rows(heading).into_iter().map(|row| row[0].trim_matches('`').to_owned()).collect()
}

/// The variants of an enum, read from the source after `pub enum NAME {` at the start of a line.
fn variants(source: &str, name: &str) -> BTreeSet<String> {
    let start = source.find(&format!("pub enum {name} {{")).unwrap_or_else(|| panic!("no enum {name}"));
    let body = &source[start..][..source[start..].find("\n}").expect("it ends")];
    let lines = body.lines().skip(1).filter(|line| line.starts_with("    ") && !line.starts_with("     "));
    let words = lines.filter_map(|line| line.trim().split(|c: char| !c.is_alphanumeric()).next());
    words.filter(|word| word.starts_with(char::is_uppercase)).map(str::to_owned).collect()
}

#[test]
fn every_verdict_role_phase_and_step_status_has_a_row_and_every_row_is_one() {
    let verdict = include_str!("../../agent/core/src/model/verdict.rs");
    let role = include_str!("../../agent/core/src/model/role.rs");
    let run = include_str!("../../agent/core/src/model/run.rs");
    for (heading, source, name) in [
        ("Verdict", verdict, "Verdict"),
        ("Role", role, "Role"),
        ("Phase", run, "Phase"),
        ("Step status", run, "StepStatus"),
    ] {
        assert_eq!(names(heading), variants(source, name), "{heading}");
    }
}

#[test]
fn every_link_of_the_manual_leads_to_a_file_and_its_heading() {
    let folders =
        [".", "docs", "docs/decisions", "docs/internals", "docs/reference", "docs/zh-CN", "tests", "tests/bench"];
    let files = folders.into_iter().flat_map(|folder| fs::read_dir(root().join(folder)).unwrap());
    let files = files.map(|file| file.unwrap().path());
    let (mut followed, mut broken) = (0, Vec::new());

    for page in files.filter(|file| file.extension().is_some_and(|extension| extension == "md")) {
        let text = fs::read_to_string(&page).unwrap();
        let links = text.split("](").skip(1).filter_map(|rest| rest.split(')').next());
        for link in links.filter(|link| !link.contains("://")) {
            let (file, heading) = link.split_once('#').unwrap_or((link, ""));
            let target = if file.is_empty() { page.clone() } else { page.with_file_name(file) };
            if !target.exists() || !heading.is_empty() && !anchors(&target).contains(heading) {
                broken.push(format!("{}: {link}", page.display()));
            }
            followed += 1;
        }
    }

    assert_eq!(broken, Vec::<String>::new());
    assert!(followed > 50, "only {followed} links were found");
}

#[test]
fn the_chinese_practice_has_the_commands_and_output_of_the_english_one() {
    let blocks = |page: &str| {
        let text = fs::read_to_string(root().join(page)).unwrap();
        text.split("```").skip(1).step_by(2).map(str::to_owned).collect::<Vec<_>>()
    };

    assert_eq!(blocks("docs/zh-CN/practice.md"), blocks("docs/practice.md"));
}

#[test]
fn the_index_links_to_every_page() {
    let index = fs::read_to_string(root().join("docs/README.md")).unwrap();

    for folder in ["", "internals/", "reference/", "zh-CN/"] {
        for file in fs::read_dir(root().join("docs").join(folder)).unwrap().map(|file| file.unwrap().path()) {
            let name = file.file_name().unwrap().to_string_lossy();
            let is_page = file.extension().is_some_and(|extension| extension == "md") && name != "README.md";
            assert!(!is_page || index.contains(&format!("]({folder}{name})")), "docs/README.md lacks {folder}{name}");
        }
    }
}

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..")
}

/// The shipped Prometheus rules.
fn rules() -> Vec<Value> {
    let file: Value = serde_saphyr::from_str(include_str!("../../deploy/alerts.yaml")).unwrap();
    let rules: Vec<Value> =
        schema::list(&file["groups"]).flat_map(|group| schema::list(&group["rules"])).cloned().collect();
    assert!(!rules.is_empty());
    rules
}

/// The link anchors of a document's headings.
fn anchors(page: &Path) -> BTreeSet<String> {
    let text = fs::read_to_string(page).unwrap();
    let headings = text.lines().filter_map(|line| line.strip_prefix('#')?.trim_start_matches('#').strip_prefix(' '));
    headings.map(anchor).collect()
}

fn anchor(heading: &str) -> String {
    heading.to_lowercase().replace(|c: char| !c.is_alphanumeric() && !" -_".contains(c), "").replace(' ', "-")
}

/// A doc comment as one cell of a table.
fn cell(text: &str) -> String {
    without_links(text).split_whitespace().collect::<Vec<_>>().join(" ").replace('|', "\\|")
}

/// `text` with only the labels of its links to Rust items.
fn without_links(text: &str) -> String {
    let mut text = text.to_owned();
    while let Some((before, rest)) = text.split_once("](") {
        let (before, label) = before.rsplit_once('[').expect("a link has a label");
        text = format!("{before}{label}{}", rest.split_once(')').expect("a link ends").1);
    }
    text.replace("[`", "`").replace("`]", "`")
}
