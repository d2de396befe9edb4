//! L5: each command that an alert, an advice or an error names is one that the command line takes.
//!
//! The catalogue has every message of the core, the steps and the checks, so it is read instead of the source.

use std::collections::BTreeMap;

use clap::error::ErrorKind;
use understudy_words::catalogue::{FILES, Template};

/// The commands between backticks, with an example for each argument of the message.
fn commands_in(message: &str) -> Vec<String> {
    let Template { literals, .. } = Template::new(message);
    let text = literals.join("{}");
    let commands = text.split('`').skip(1).step_by(2).filter(|quoted| quoted.starts_with("understudy "));
    // A run is the only argument whose form is checked, except for the step after it and the minutes of a loss.
    let filled = |command: &str| command.replace("retry {} {}", "retry {} deploy").replace("{}m{}", "20m");
    commands.map(|command| filled(command).replace("{}", "nexus-1")).collect()
}

#[test]
fn every_command_in_a_message_is_accepted_by_the_command_line() {
    let messages =
        FILES.iter().map(|(_, json)| serde_json::from_str::<BTreeMap<String, Option<String>>>(json).unwrap());
    let commands: Vec<String> = messages.flatten().flat_map(|(message, _)| commands_in(&message)).collect();

    let refusal = |command: &String| {
        let error = understudy_agent::command().try_get_matches_from(command.split(' ')).err()?;
        // A bare name refers to the command, and is not meant to be typed.
        let is_name = command.split(' ').count() == 2 && error.kind() == ErrorKind::MissingRequiredArgument;
        (!is_name).then(|| format!("{command}: {}", error.kind()))
    };
    let refused: Vec<String> = commands.iter().filter_map(refusal).collect();

    assert!(commands.len() > 60, "only {} commands were found", commands.len());
    assert_eq!(refused, Vec::<String>::new());
}
