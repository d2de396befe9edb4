//! The documents agree with the code.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use understudy_core::{ClonePolicy, PlanPolicy, RunKind, Step, StepLimit};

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
fn the_tables_of_steps_are_the_plans() {
    let hour = std::time::Duration::from_secs(3600);
    let full = PlanPolicy {
        purpose: understudy_core::Purpose::Failover,
        mirrored: true,
        aged: false,
        kubernetes: true,
        demotes: true,
        undo_point: true,
        routes: vec!["one".into()],
        route_check: true,
        attempts: 1,
        retry_after: hour,
        step_overdue: hour,
        ready_within: hour,
        promote_overdue: hour,
        verify_valid: hour,
        lease_margin: hour,
        standing_fence: false,
        overlap: None,
        clone: Some(ClonePolicy {
            every: hour,
            prepare: true,
            drill_every: None,
            drills: understudy_core::DrillPolicy::default(),
        }),
    };
    for (kind, heading) in [
        (RunKind::Failover, "Failover"),
        (RunKind::Takeover, "Takeover"),
        (RunKind::Drill, "Drill"),
        (RunKind::Return, "Return"),
        (RunKind::Inspect, "Inspect"),
        (RunKind::Switchover, "Switchover"),
        (RunKind::SwitchoverByPromote, "Switchover by promote"),
        (RunKind::ReturnByPromote, "Return by promote"),
        (RunKind::Stay, "Stay"),
        (RunKind::Reprotect, "Reprotect"),
        (RunKind::Reroute, "Reroute"),
    ] {
        let section = STATES.split("\n### ").find(|section| section.starts_with(heading)).expect("each has a section");
        let rows = section.lines().filter(|line| line.starts_with("| `"));
        let written: Vec<Vec<&str>> =
            rows.map(|line| line.trim_matches('|').split('|').map(str::trim).collect()).collect();

        let names: Vec<&str> = written.iter().map(|row| row[0].trim_matches('`')).collect();
        assert_eq!(names, kind.steps(&full).iter().map(ToString::to_string).collect::<Vec<_>>(), "{heading}");
        for row in written {
            let step: Step = row[0].trim_matches('`').parse().expect("each row is a step");
            let plan = kind.row(step).expect("the plan has it");
            let needed = row[1].split(',').map(|cell| cell.trim().trim_matches('`').to_owned());
            let needed: BTreeSet<String> = needed.filter(|name| !name.is_empty()).collect();
            assert_eq!(needed, plan.needs.iter().map(ToString::to_string).collect(), "{heading}: {step}");
            assert_eq!(row[2] == "yes", plan.skippable, "{heading}: {step}");
        }
    }
}

#[test]
fn the_reference_of_steps_is_generated_from_their_table() {
    let mut page = "# Steps\n\nGenerated from `agent/core/src/model/step.rs` by `UPDATE_DOCS=1 cargo test --workspace --test quick docs`. \
                    [States](../internals/states.md#steps-and-what-each-needs) has the order in each kind of run.\n\n\
                    | step | what it does | overdue after | can be skipped |\n|---|---|---|---|\n"
        .to_owned();
    for step in Step::ALL {
        let limit = match step.spec().limit {
            _ if step.is_recheck() => "never: it cancels the run",
            StepLimit::Normal => "`step_overdue`",
            StepLimit::NexusStart => "`ready_within` + `step_overdue`",
            StepLimit::Promote => "`promote_overdue`",
            StepLimit::Long => "a day",
        };
        let skippable = if step.is_ever_skippable() { "yes" } else { "no" };
        page += &format!("| `{step}` | {} | {limit} | {skippable} |\n", step.spec().summary);
    }
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs/reference/steps.md");
    if std::env::var_os("UPDATE_DOCS").is_some() {
        fs::write(&path, &page).unwrap();
    }

    assert_eq!(fs::read_to_string(path).unwrap(), page, "run this test with UPDATE_DOCS=1");
}

#[test]
fn every_link_of_the_manual_leads_to_a_file_and_its_heading() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
    let folders = [".", "docs", "docs/decisions", "docs/internals", "docs/reference", "tests"]
        .map(|folder| fs::read_dir(root.join(folder)).unwrap());
    let files = folders.into_iter().flatten().map(|file| file.unwrap().path());
    let mut followed = 0;

    for page in files.filter(|file| file.extension().is_some_and(|extension| extension == "md")) {
        let text = fs::read_to_string(&page).unwrap();
        let links = text.split("](").skip(1).filter_map(|rest| rest.split(')').next());
        for link in links.filter(|link| !link.contains("://")) {
            let (file, heading) = link.split_once('#').unwrap_or((link, ""));
            let target = if file.is_empty() { page.clone() } else { page.with_file_name(file) };
            let is_there = target.exists() && (heading.is_empty() || anchors(&target).contains(heading));
            assert!(is_there, "{}: {link}", page.display());
            followed += 1;
        }
    }

    assert!(followed > 50, "only {followed} links were found");
}

/// The link anchors of a document's headings.
fn anchors(page: &Path) -> BTreeSet<String> {
    let text = fs::read_to_string(page).unwrap().to_lowercase();
    let headings = text.lines().filter_map(|line| line.strip_prefix('#')?.trim_start_matches('#').strip_prefix(' '));
    let kept = |heading: &str| heading.replace(|c: char| !c.is_alphanumeric() && !" -_".contains(c), "");
    headings.map(|heading| kept(heading).replace(' ', "-")).collect()
}
