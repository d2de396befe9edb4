//! Programs that nothing but a failover runs: can this machine start them?
//!
//! In: a pair's settings. Out: what is wrong, with its remedy. Nothing is run. Start reading at [`faults`].
//!
//! Without a program of the fence a failover goes on, with an unconfirmed fence and another approval request; without the others not.

use std::ffi::OsStr;
use std::fs::File;
use std::io::Read;
use std::path::{Path, PathBuf};

use rustix::fs::{Access, access};
use understudy_actions::manifest::Fault;
use understudy_config::{CommandHook, Hook, Key, Pair, Quiesce, Storage};

/// Commands, each with its place in the settings.
pub type Commands<'a> = Vec<(Key, &'a [String])>;

/// Those whose program could not be started.
///
/// - `places`: the daemon's `PATH`; without it, programs that are given by their names are not looked for.
pub fn faults(commands: Commands<'_>, places: Option<&OsStr>) -> Vec<(Key, Fault)> {
    let programs = commands.into_iter().filter_map(|(key, command)| Some((key, command.first()?)));
    programs.filter_map(|(key, program)| Some((key, fault(program, places)?))).collect()
}

/// What keeps the system from starting a program, by its path or by its name.
fn fault(program: &str, places: Option<&OsStr>) -> Option<Fault> {
    let file = if program.contains('/') {
        Some(PathBuf::from(program)).filter(|file| file.is_file())
    } else {
        std::env::split_paths(places?).map(|place| place.join(program)).find(|file| can_run(file))
    };
    let Some(file) = file else {
        return Some(Fault::new(format!("there is no program {program:?} here"), "install it, or correct its path"));
    };
    if !can_run(&file) {
        return Some(Fault::new(format!("{program} is not executable"), format!("run chmod +x {program}")));
    }
    let mut start = Vec::new();
    // A program that may be run and not read is taken as it is.
    File::open(&file).and_then(|file| file.take(256).read_to_end(&mut start)).ok()?;
    let Some(line) = start.strip_prefix(b"#!") else {
        let message = format!("{program} is a script without #! in its first line, which cannot be started");
        return (!start.contains(&0)).then(|| Fault::new(message, "add a first line such as #!/bin/sh"));
    };
    let line = String::from_utf8_lossy(line.split(|byte| *byte == b'\n').next()?);
    let interpreter = line.trim_start_matches([' ', '\t']).split([' ', '\t']).next()?;
    if interpreter.ends_with('\r') {
        return Some(Fault::new(format!("{program} has the line endings of Windows"), "save it with those of Unix"));
    }
    let message = || format!("{program} is to be run by {interpreter}, which is not here");
    (!can_run(Path::new(interpreter))).then(|| Fault::new(message(), "install it, or correct the first line"))
}

fn can_run(file: &Path) -> bool {
    file.is_file() && access(file, Access::EXEC_OK).is_ok()
}

/// What no failover can do without. `rbd` and `ceph` are run all the time.
///
/// - `at`: where the settings of the pair stand.
pub fn needed<'a>(pair: &'a Pair, at: &Key) -> Commands<'a> {
    let storage = at.key("storage");
    let mut commands = Vec::new();
    if let Some(Quiesce::Command(command)) = pair.storage.rbd().map(|rbd| &rbd.quiesce) {
        let at = pair.storage.key_of_rbd(&storage).key("quiesce").key("command");
        commands.extend([(at.key("stop"), &*command.stop), (at.key("start"), &*command.start)]);
    }
    if let Storage::Hooks(hooks) = &pair.storage {
        let at = storage.key("hooks");
        commands.extend(of_hook(at.key("status"), &hooks.status));
        commands.extend(of_hook(at.key("promote"), &hooks.promote));
    }
    commands
}

/// What the fence runs.
pub fn of_fence<'a>(pair: &'a Pair, at: &Key) -> Commands<'a> {
    let fence = at.key("fence");
    let demote = pair.fence.demote.iter().map(|command| (fence.key("demote"), &**command));
    let hooks = pair.fence.hooks.iter().enumerate();
    demote.chain(hooks.filter_map(|(n, hook)| of_hook(fence.key("hooks").item(n), hook))).collect()
}

fn of_hook(key: Key, hook: &Hook) -> Option<(Key, &[String])> {
    match hook {
        Hook::Command(CommandHook { command, .. }) => Some((key.key("command").key("command"), command)),
        Hook::Webhook(_) => None,
    }
}

#[cfg(test)]
mod tests {
    use std::fs::{Permissions, set_permissions};
    use std::os::unix::fs::PermissionsExt;

    use serde_json::json;
    use understudy_config::fuzzing::example;

    use super::*;

    #[test]
    fn a_program_that_the_system_would_not_start_is_told_with_the_cause() {
        let place = tempfile::tempdir().unwrap();
        let table = [
            ("good", 0o755, "#!/bin/sh\n", None),
            ("notes", 0o644, "#!/bin/sh\n", Some("is not executable")),
            ("bare", 0o755, "exit 0\n", Some("is a script without #! in its first line")),
            ("windows", 0o755, "#!/bin/sh\r\nexit 0\r\n", Some("has the line endings of Windows")),
            ("other", 0o755, "#! /nowhere/python -u\n", Some("is to be run by /nowhere/python, which is not here")),
        ];
        for (name, mode, text, expected) in table {
            let file = place.path().join(name);
            std::fs::write(&file, text).unwrap();
            set_permissions(&file, Permissions::from_mode(mode)).unwrap();

            let fault = fault(file.to_str().unwrap(), None);

            let told = fault.map(|fault| fault.message);
            assert_eq!(told.is_some(), expected.is_some(), "{name}: {told:?}");
            assert!(told.unwrap_or_default().contains(expected.unwrap_or_default()), "{name}");
        }

        assert_eq!(fault("/bin/true", None), None);
        let places = std::env::join_paths([Path::new("/nowhere"), place.path()]).unwrap();
        let here = ["good", "notes", "gone", "/nowhere/good"].map(|program| fault(program, Some(&places)).is_none());
        assert_eq!(here, [true, false, false, false]);
        assert_eq!(fault("gone", None), None, "another machine may have it");
    }

    #[test]
    fn each_program_that_only_a_failover_runs_is_missed_at_its_place_in_the_settings() {
        let hook = |program: &str| json!({ "command": { "command": [program, "a"] } });
        let mut pair = example().config.pairs[0].clone();
        pair.fence = serde_json::from_value(json!({ "demote": ["rbd-a"], "hooks": [hook("power-off")] })).unwrap();
        let by_command = json!({ "rbd": {
            "images": ["rbd/data"], "quiesce": { "command": { "stop": ["halt-it"], "start": ["start-it"] } } } });
        pair.storage = serde_json::from_value(by_command).unwrap();
        let mut by_hooks = pair.clone();
        by_hooks.storage =
            serde_json::from_value(json!({ "hooks": { "status": hook("role"), "promote": hook("promote") } })).unwrap();

        let keys = |commands| {
            let faults = faults(commands, Some(OsStr::new("/nowhere")));
            faults.iter().map(|(key, _)| key.to_string()).collect::<Vec<_>>()
        };
        let root = Key::root();

        let quiesce = ["storage.rbd.quiesce.command.stop", "storage.rbd.quiesce.command.start"];
        assert_eq!(keys(needed(&pair, &root)), quiesce);
        let hooks = ["storage.hooks.status.command.command", "storage.hooks.promote.command.command"];
        assert_eq!(keys(needed(&by_hooks, &root)), hooks);
        assert_eq!(keys(of_fence(&pair, &root)), ["fence.demote", "fence.hooks[0].command.command"]);
    }
}
