//! The command line: starts the daemon, gives it orders, and shows its state.
//!
//! In: arguments. Out: text or JSON on standard output, errors on standard error, and an exit code (`cli/outcome.rs`).
//! Orders and live state go through the daemon's socket; history is read from the journal's files, so
//! that it also works while the daemon is down. Start reading at [`main_with`].

mod arguments;
mod capture;
mod client;
mod dry_run;
mod effects;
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
use arguments::{Arguments, Command, GlobalArgs, Journal, Notify};
use clap::{CommandFactory, Parser};
use outcome::{Exit, Failure, Outcome, print_json};
use understudy_actions::promote_supervisor;
use understudy_config::{Config, Loaded, Severity};
use understudy_core::{Purpose, millis};
use understudy_scenario::forecast::forecast;
use understudy_words::sites;
use understudy_words::text::{Page, duration, say};

use crate::daemon::check::check;
use crate::daemon::watcher::Watcher;
use crate::http::api::SOCKET;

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
    if words.get(1).is_some_and(|word| word == promote_supervisor::KEEPER_COMMAND) {
        return promote_supervisor::keeper_main(words.into_iter().skip(2));
    }
    // A second installation fails, and the first one is as good.
    drop(rustls::crypto::ring::default_provider().install_default());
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
        Command::Run => run::start(&place.config, load(&place.config)?, watcher, run::RunAs::Daemon),
        Command::Witness => run::start(&place.config, load(&place.config)?, watcher, run::RunAs::Witness),
        Command::Init(wanted) => talk(init::init(*wanted)),
        Command::Capture { pair, dry_run, list } => {
            let loaded = load(&place.config)?;
            let socket = place.socket.unwrap_or_else(|| loaded.config.state.file.join(SOCKET));
            talk(capture::capture(loaded, &socket, pair.as_deref(), dry_run, list))
        }
        Command::Check { file, explain: true, .. } => {
            say(&load(&file.unwrap_or(place.config))?.effective());
            Ok(Exit::Done)
        }
        Command::Check { file, json, explain: false } => lint(&file.unwrap_or(place.config), json),
        Command::Preflight { pair, json } => {
            let mut loaded = load(&place.config)?;
            preflight::follow_images(&mut loaded)?;
            talk(preflight::preflight(&loaded, pair.as_deref(), json))
        }
        Command::Notify(Notify::Test { pair }) => talk(notify::test(&load(&place.config)?, pair.as_deref())),
        Command::Schema { scenario: true } => print_json(&understudy_scenario::schema()),
        Command::Schema { scenario: false } => print_json(&understudy_config::schema()),
        Command::Test { files, json, show } => test::test(&files, json, show),
        Command::Replay { path, policy, pair, json } => {
            let path = directory(path, &place)?;
            let rules = policy.as_deref().map(load).transpose()?.map(|loaded| loaded.policy());
            replay::replay(&path, rules.as_ref(), pair.as_deref(), json)
        }
        Command::Completions { shell } => {
            clap_complete::generate(shell, &mut Arguments::command(), "understudy", &mut std::io::stdout());
            Ok(Exit::Done)
        }
        Command::Status { pair, watch: true, .. } => talk(status::watch(&socket(&place)?, pair.as_deref())),
        Command::Status { pair, json, exit_code, watch: false } => {
            talk(status::status(&socket(&place)?, pair.as_deref(), json, exit_code))
        }
        Command::Why { pair, json } => talk(status::why(&socket(&place)?, &pair, json)),
        Command::Order(arguments::Order::Return { planned, dry_run: true }) => {
            let mut loaded = load(&place.config)?;
            preflight::follow_images(&mut loaded)?;
            talk(dry_run::of_return(&loaded, &planned.pair))
        }
        Command::Order(order) => talk(orders::give(&socket(&place)?, order)),
        Command::History { pair, json } => records::history(&directory(None, &place)?, pair.as_deref(), json),
        Command::Report { run, html, json } => {
            records::report(&directory(None, &place)?, run.map(Into::into), html.as_deref(), json)
        }
        Command::Journal(Journal::Verify { directory: named, json }) => {
            records::verify(&directory(named, &place)?, json)
        }
        Command::Journal(Journal::Show { directory: named, after, pair, json }) => {
            records::show(&directory(named, &place)?, after, pair.as_deref(), json)
        }
    }
}

/// Runs a command that talks to the daemon.
fn talk(conversation: impl Future<Output = Outcome>) -> Outcome {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    runtime.context("failed to start")?.block_on(conversation)
}

/// The daemon's socket: as given, or in the state directory that the configuration names.
fn socket(place: &GlobalArgs) -> Result<PathBuf, Failure> {
    match &place.socket {
        Some(socket) => Ok(socket.clone()),
        None => Ok(directory(None, place)?.join(SOCKET)),
    }
}

/// The state directory: the one that the command names, or else the configured one.
fn directory(named: Option<PathBuf>, place: &GlobalArgs) -> Result<PathBuf, Failure> {
    named.map_or_else(|| Ok(load(&place.config)?.config.state.file), Ok)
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
        page.line(match forecast(&policy, n).map(|time| time.map(millis).map(duration)) {
            [Some(refuses), Some(silent)] => {
                let hold_down = duration(millis(rules.hold_down));
                let what = if rules.plan.purpose == Purpose::Watch { "page" } else { "question" };
                format!(
                    "{name}: the {what} comes {refuses} after the loss of {site} if it refuses connections, {silent} if it is silent. Of that \
                     hold_down is {hold_down}"
                )
            }
            _ => format!("{name}: with these settings the loss of {site} is never noticed: see `understudy test`"),
        });
    }
    page
}
