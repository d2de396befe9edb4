//! Each row of `bad/rows.yaml` gives exactly the messages that it names. `@DIR@` stands for the directory with the files that the
//! settings name, [`world::World`].

use crate::world;
use crate::world::rows::{Row, rows};
use understudy_config::{CheckResult, Config, Severity, check};

#[test]
fn each_bad_configuration_gives_exactly_the_message_that_it_expects() {
    let world = world::World::new();
    let rows = rows();
    assert!(rows.len() >= 100, "only {} rows", rows.len());

    let wrong: Vec<String> = rows.iter().filter_map(|(name, row)| difference(name, row, &world)).collect();

    assert!(wrong.is_empty(), "\n{}", wrong.join("\n"));
}

/// The messages of `row`, if they are not the expected ones.
fn difference(name: &str, row: &Row, world: &world::World) -> Option<String> {
    assert!(!row.says.is_empty(), "{name} expects nothing");
    let given = given(&world.place(&row.settings()));
    // If there is an error, warnings are ignored. A row about a warning must give nothing else.
    let errors = given.iter().any(|(severity, _)| *severity == Severity::Error);
    let counts = |severity: Severity| !errors || severity == Severity::Error;
    let given: Vec<String> =
        given.into_iter().filter(|(severity, _)| counts(*severity)).map(|(_, text)| text).collect();
    let expected: Vec<String> = row.says.iter().map(|text| world.place(text)).collect();
    (given != expected).then(|| format!("{name}\nexpected {expected:#?}\ngiven {given:#?}"))
}

/// The messages of `understudy check`, starting at the line number and without snippets.
fn given(text: &str) -> Vec<(Severity, String)> {
    let found = match Config::from_text("", text, []) {
        Ok(loaded) => {
            check(&loaded).into_iter().map(|finding| (finding.severity, CheckResult::to_string(&finding))).collect()
        }
        Err(error) => {
            let message = error.to_string();
            vec![(Severity::Error, message.lines().next().unwrap_or_default().to_owned())]
        }
    };
    let from_its_line = |text: String| text.strip_prefix(':').map(str::to_owned).unwrap_or(text);
    found.into_iter().map(|(severity, text)| (severity, from_its_line(text))).collect()
}
