//! Every scenario in `tests/scenarios` passes, is short, and has a description.

use std::path::PathBuf;

use understudy_agent::parse_commands;
use understudy_scenario::{load, play, render_report};

/// A scenario must fit on one screen.
const LINES: usize = 30;

fn files() -> Vec<PathBuf> {
    let directory = concat!(env!("CARGO_MANIFEST_DIR"), "/scenarios");
    let listed = std::fs::read_dir(directory).expect("the directory is there");
    let mut files: Vec<PathBuf> = listed.map(|file| file.expect("it can be listed").path()).collect();
    files.sort();
    files
}

#[test]
fn every_scenario_is_as_expected() {
    let mut wrong = String::new();
    for path in files() {
        let scenario = load(&path, parse_commands).unwrap_or_else(|error| panic!("{error}"));
        let played = play(&scenario);
        if !played.failures.is_empty() {
            wrong += &format!("{}\n{}\n", scenario.name, render_report(&scenario, &played));
        }
    }
    assert!(wrong.is_empty(), "{wrong}");
}

#[test]
fn there_are_at_least_sixty_each_short_and_described() {
    assert!(files().len() >= 60, "{}", files().len());
    for path in files() {
        let text = std::fs::read_to_string(&path).expect("it can be read");
        assert!(text.lines().count() <= LINES, "{} is too long", path.display());
        assert!(text.starts_with("# "), "{} does not say what happened", path.display());
        let expects = text.contains("expect:") || text.contains("never:") || text.contains("refused:");
        assert!(expects, "{} expects nothing", path.display());
    }
}

#[test]
fn every_scenario_fails_when_what_it_expects_is_turned_round() {
    for path in files() {
        let mut scenario = load(&path, parse_commands).unwrap_or_else(|error| panic!("{error}"));
        // Turn each expectation into a `never` and drop the original ones: at least one must fail.
        scenario.never = scenario.moments.iter_mut().filter_map(|moment| moment.expect.take()).collect();
        scenario.moments.iter_mut().for_each(|moment| moment.commands.iter_mut().for_each(|said| said.refused = None));

        assert!(!play(&scenario).failures.is_empty(), "{} cannot fail", path.display());
    }
}
