//! The other roles of the test programs: the daemon, the promote supervisor, the fake rbd and ceph, and one copy of blocks.
//! So nothing has to be installed.

use std::os::unix::process::CommandExt as _;
use std::process::{Command, ExitCode};

use understudy_agent::{Watcher, main_with};
use understudy_fakes::ceph::client;

/// Names an `understudy` to run instead of the built-in one, such as that of a package.
pub const INSTALLED: &str = "REHEARSE_DAEMON";

/// Runs the role that the first argument names, if any. `words` begins with the program name.
#[must_use]
pub fn dispatch(words: &[String]) -> Option<ExitCode> {
    Some(match words.get(1)?.as_str() {
        "standin-rbd" | "standin-rados" | "standin-ceph" | "standin-python3" => client::cli_main(&words[1..]),
        "understudy" => match std::env::var_os(INSTALLED) {
            Some(program) => {
                eprintln!("failed to run {INSTALLED}: {}", Command::new(program).args(&words[2..]).exec());
                ExitCode::FAILURE
            }
            None => main_with(&words[1..], Watcher::nobody()),
        },
        "block-copy" => crate::block_copy::copy(&words[2..]),
        "promote-keeper" => main_with(words, Watcher::nobody()),
        _ => return None,
    })
}
