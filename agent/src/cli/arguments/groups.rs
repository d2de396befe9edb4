//! The list of commands in `understudy --help`: grouped by when they are needed, with the rare ones last.

use std::fmt::Write as _;

const GROUPS: [(&str, &[&str]); 7] = [
    ("In an outage", &["status", "approve", "deny", "why", "failover", "retry", "skip", "abandon"]),
    ("After a failover", &["return", "stay", "reprotect", "report", "history"]),
    ("Going back to older data", &["points", "inspect", "restore", "use-point", "pin", "unpin"]),
    ("Planned work", &["drill", "switchover", "pause", "resume", "silence", "repair"]),
    ("Setup", &["init", "check", "preflight", "notify", "run", "reload", "uninstall"]),
    ("Rarely needed", &["declare", "trust-copy", "unblock", "capture", "witness", "journal"]),
    ("Tools", &["support-bundle", "test", "replay", "schema", "completions", "man"]),
];

/// `command` with that list in place of clap's own.
pub fn grouped(command: clap::Command) -> clap::Command {
    let mut list = String::new();
    for (title, names) in GROUPS {
        let _ = writeln!(list, "{title}:");
        for subcommand in names.iter().filter_map(|name| command.find_subcommand(name)) {
            let about = subcommand.get_about().map(ToString::to_string).unwrap_or_default();
            let _ = writeln!(list, "  {:<14} {about}", subcommand.get_name());
        }
        list.push('\n');
    }
    // They would fill the help of each command.
    let is_rare =
        |argument: &&clap::Arg| argument.is_global_set() && !["config", "json"].contains(&argument.get_id().as_str());
    let hidden: Vec<_> = command.get_arguments().filter(is_rare).map(|argument| argument.clone().hide(true)).collect();
    command.mut_subcommands(|subcommand| subcommand.args(&hidden)).help_template(format!(
        "{{about-with-newline}}\n{{usage-heading}} {{usage}}\n\n{list}With one pair, its name may be left out.\n\nGlobal options:\n{{options}}{{after-help}}"
    ))
}

/// The command to use, if `error` is about a word that other tools have.
pub fn hint_for(error: &clap::Error) -> Option<&'static str> {
    match error.get(clap::error::ContextKind::InvalidSubcommand)?.to_string().as_str() {
        "failback" | "switchback" => Some("the command for that is `understudy return`"),
        "rollback" | "undo" => Some(
            "`understudy restore` goes back to older data, `return` to the old site, and `abandon` undoes an open run",
        ),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_command_is_in_one_group() {
        let command = crate::cli::command();
        let mut commands: Vec<&str> = command.get_subcommands().map(clap::Command::get_name).collect();
        let mut listed: Vec<&str> = GROUPS.iter().flat_map(|(_, names)| names.iter().copied()).collect();

        commands.sort_unstable();
        listed.sort_unstable();

        assert_eq!(commands, listed);
    }
}
