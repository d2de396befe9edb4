//! The command line: starts the daemon, gives it orders, and shows its state.
//!
//! In: arguments. Out: text or JSON on standard output, errors on standard error, and an exit code (`cli/outcome.rs`).
//! Orders and live state go through the daemon's socket; history is read from the journal's files, so
//! that it also works while the daemon is down. Start reading at [`main_with`].

mod arguments;
mod capture;
mod client;
mod init;
mod notify;
mod orders;
mod outcome;
mod peer;
mod preflight;
mod records;
mod replay;
mod run;
mod status;
mod test;
pub(crate) mod text;
pub(crate) mod typed;
mod wait;

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::Context as _;
use arguments::{Arguments, Command, Notify, Place};
use clap::{CommandFactory, Parser};
use outcome::{Exit, Failure, Outcome, print_json};
use understudy_actions::{images_in_use, promote_keeper};
use understudy_config::{Config, Loaded, Severity};
use understudy_core::{Purpose, millis};
use understudy_scenario::forecast::forecast;
use understudy_words::sites;
use understudy_words::text::{Page, duration, say};

use crate::api::SOCKET;
use crate::check::check;
use crate::watcher::Watcher;

/// The binary `understudy`.
#[must_use]
pub fn main() -> ExitCode {
    let words: Vec<OsString> = std::env::args_os().collect();
    main_with(&words, Watcher::nobody())
}

/// The binary with these arguments, the program's name first. `watcher` sees each record of the daemon.
#[must_use]
pub fn main_with<W>(words: &[W], watcher: Watcher) -> ExitCode
where
    W: Clone + Into<OsString>,
{
    let words: Vec<OsString> = words.iter().cloned().map(Into::into).collect();
    // The keeper of a promote outlives the daemon. It starts before everything that could fail here.
    if words.get(1).is_some_and(|word| word == promote_keeper::KEEPER_COMMAND) {
        return promote_keeper::keeper_main(words.into_iter().skip(2));
    }
    // A second installation fails, and the first one is as good.
    drop(rustls::crypto::ring::default_provider().install_default());
    understudy_probes::make_kinds_known();
    match Arguments::try_parse_from(words) {
        Ok(arguments) => ended(obey(arguments, watcher)),
        Err(error) => {
            // If this can not be printed, nothing can.
            drop(error.print());
            ExitCode::from(u8::try_from(error.exit_code()).unwrap_or(Exit::Usage as u8))
        }
    }
}

fn ended(outcome: Outcome) -> ExitCode {
    match outcome {
        Ok(exit) => exit.into(),
        Err(Failure { exit, error }) => {
            eprintln!("understudy: {}", understudy_words::text::printable(&format!("{error:#}")));
            exit.into()
        }
    }
}

fn obey(arguments: Arguments, watcher: Watcher) -> Outcome {
    let place = arguments.place;
    place.here.iter().for_each(|site| understudy_config::run_at(site));
    match arguments.command {
        Command::Run => run::daemon(&place.config, load(&place.config)?, watcher),
        Command::Witness => run::witness(&place.config, load(&place.config)?, watcher),
        Command::Init(wanted) => talk(init::init(*wanted)),
        Command::Capture(wanted) => {
            let loaded = load(&place.config)?;
            let socket = place.socket.clone().unwrap_or_else(|| loaded.config.state.file.join(SOCKET));
            talk(capture::capture(loaded, &wanted, &socket))
        }
        Command::Check(check) if check.explain => {
            say(&load(check.file.as_deref().unwrap_or(&place.config))?.effective());
            Ok(Exit::Done)
        }
        Command::Check(check) => lint(check.file.as_deref().unwrap_or(&place.config), check.json),
        Command::Preflight(wanted) => {
            let mut loaded = load(&place.config)?;
            let followed = images_in_use::follow(&mut loaded.config);
            followed.context("failed to read which images the pairs use: run this as the daemon's user")?;
            talk(preflight::preflight(&loaded, &wanted))
        }
        Command::Notify(Notify::Test { pair }) => talk(notify::test(&load(&place.config)?, pair.as_deref())),
        Command::Schema(wanted) if wanted.scenario => print_json(&understudy_scenario::schema()),
        Command::Schema(_) => print_json(&understudy_config::schema()),
        Command::Test(wanted) => test::test(&wanted),
        Command::Replay(wanted) => {
            let path = wanted.path.clone().map_or_else(|| state_directory(&place), Ok)?;
            let rules = wanted.policy.as_deref().map(load).transpose()?.map(|loaded| loaded.policy());
            replay::replay(&path, rules.as_ref(), &wanted)
        }
        Command::Completions(wanted) => {
            clap_complete::generate(wanted.shell, &mut Arguments::command(), "understudy", &mut std::io::stdout());
            Ok(Exit::Done)
        }
        Command::Status(wanted) => talk(status::status(&socket(&place)?, &wanted)),
        Command::Why(wanted) => talk(status::why(&socket(&place)?, &wanted)),
        Command::Order(order) => talk(orders::give(&socket(&place)?, order)),
        Command::History(wanted) => records::history(&state_directory(&place)?, &wanted),
        Command::Report(wanted) => records::report(&state_directory(&place)?, &wanted),
        Command::Journal(wanted) => records::journal(|| state_directory(&place), &wanted),
    }
}

/// Runs a command that talks to the daemon.
fn talk(conversation: impl Future<Output = Outcome>) -> Outcome {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    runtime.context("failed to start")?.block_on(conversation)
}

/// The daemon's socket: as given, or in the state directory that the configuration names.
fn socket(place: &Place) -> Result<PathBuf, Failure> {
    match &place.socket {
        Some(socket) => Ok(socket.clone()),
        None => Ok(state_directory(place)?.join(SOCKET)),
    }
}

fn state_directory(place: &Place) -> Result<PathBuf, Failure> {
    Ok(load(&place.config)?.config.state.file)
}

fn load(path: &Path) -> Result<Loaded, Failure> {
    Config::load(path).map_err(|error| Failure::new(Exit::Usage, error))
}

/// `check`: every finding, errors first.
fn lint(path: &Path, json: bool) -> Outcome {
    let loaded = load(path)?;
    let findings = check(&loaded);
    let errors = findings.iter().filter(|finding| finding.severity == Severity::Error).count();
    if json {
        print_json(&findings)?;
    } else {
        findings.iter().for_each(|finding| say(&format!("{finding}\n")));
        say(&format!("{}: {errors} errors, {} warnings\n", path.display(), findings.len() - errors));
        say(&expected_times(&loaded));
    }
    Ok(if errors == 0 { Exit::Done } else { Exit::Usage })
}

/// How soon a question would come, for the first pairs.
fn expected_times(loaded: &Loaded) -> Page {
    /// Each is played, and most pairs of a file are alike.
    const PAIRS: usize = 5;
    let policy = loaded.policy();
    let mut page = Page::default();
    for (n, rules) in policy.pairs.iter().enumerate().take(PAIRS) {
        let (name, site) = (&rules.name, sites::from(&rules.sites));
        let [refuses, silent] = forecast(&policy, n);
        page.line(match (refuses.takes, silent.takes) {
            (Some(refuses), Some(silent)) => {
                let times = [refuses, silent].map(|time| duration(millis(time)));
                let hold_down = duration(millis(rules.hold_down));
                let what = if rules.plan.purpose == Purpose::Watch { "page" } else { "question" };
                format!(
                    "{name}: the {what} comes {} after the loss of {site} if it refuses connections, {} if it is silent. Of that \
                     hold_down is {hold_down}",
                    times[0], times[1]
                )
            }
            _ => format!("{name}: with these settings the loss of {site} is never noticed: see `understudy test`"),
        });
    }
    page
}
