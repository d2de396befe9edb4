//! Ends the programs that we have started if this process dies without killing them, such as by SIGKILL (X11).
//!
//! A shell waits on a pipe from this process, and gets the current process groups through it. The kernel closes the pipe when this
//! process ends, and the shell then kills those groups. `PR_SET_PDEATHSIG` would reach no grandchild. Start reading at [`register`].

use std::collections::BTreeSet;
use std::io::{self, Write as _};
use std::os::unix::process::CommandExt as _;
use std::process::{Child, Command, Stdio};
use std::sync::{Mutex, PoisonError};

use rustix::fs::{OFlags, fcntl_setfl};
use rustix::process::Pid;

const SCRIPT: &str = r#"trap '' HUP INT TERM; while read -r line; do groups=$line; done
for group in $groups; do kill -s KILL -- "-$group"; done"#;

static ORPHANS: Mutex<Orphans> = Mutex::new(Orphans { groups: BTreeSet::new(), shell: None });

struct Orphans {
    groups: BTreeSet<i32>,
    shell: Option<Child>,
}

/// Has `group` killed if this process dies (true), or no longer (false).
pub(super) fn register(group: Pid, is_ours: bool) {
    let mut orphans = ORPHANS.lock().unwrap_or_else(PoisonError::into_inner);
    match is_ours {
        true => orphans.groups.insert(group.as_raw_pid()),
        false => orphans.groups.remove(&group.as_raw_pid()),
    };
    // The second try replaces a shell that somebody has killed or stopped.
    if let Err(error) = orphans.send().or_else(|_| orphans.send()) {
        tracing::warn!("failed to run /bin/sh, so a program may outlive this process: {error}");
    }
}

impl Orphans {
    fn send(&mut self) -> io::Result<()> {
        let mut shell = self.shell.take().map_or_else(start, Ok)?;
        let line = self.groups.iter().map(ToString::to_string).collect::<Vec<_>>().join(" ") + "\n";
        let sent = shell.stdin.as_mut().map_or(Ok(()), |pipe| pipe.write_all(line.as_bytes()));
        match sent {
            Ok(()) => self.shell = Some(shell),
            // Killed first: at the end of its input it would kill the groups.
            Err(_) => drop(shell.kill().and_then(|()| shell.wait())),
        }
        sent
    }
}

fn start() -> io::Result<Child> {
    let mut command = Command::new("/bin/sh");
    command.args(["-c", SCRIPT, "understudy-orphans"]).env_clear().current_dir("/").process_group(0);
    let shell = command.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null()).spawn()?;
    shell.stdin.iter().try_for_each(|pipe| fcntl_setfl(pipe, OFlags::NONBLOCK))?;
    Ok(shell)
}

#[cfg(test)]
mod tests {
    use std::os::unix::process::ExitStatusExt as _;

    use super::*;

    #[test]
    fn when_the_pipe_closes_only_the_groups_of_the_last_line_are_killed() {
        let wait = || Command::new("cat").stdin(Stdio::piped()).process_group(0).spawn().unwrap();
        let (mut ours, mut released) = (wait(), wait());
        let mut orphans = Orphans { groups: BTreeSet::new(), shell: None };
        for groups in [vec![&ours, &released], vec![&ours]] {
            orphans.groups = groups.iter().map(|child| child.id().cast_signed()).collect();
            orphans.send().unwrap();
        }

        orphans.shell.unwrap().wait().unwrap();

        assert_eq!(ours.wait().unwrap().signal(), Some(9));
        assert!(released.wait().unwrap().success());
    }
}
