//! The command line: starts the daemon, sends it commands, and shows its state.
//!
//! Commands and live state go through the daemon's API. History and reports are read from the journal's files, so they also work
//! while the daemon is down. Exit codes are in `cli/outcome.rs`. Start reading at [`main_with`].

mod arguments;
mod capture;
mod client;
mod commands;
mod consent;
mod declare;
mod dry_run;
mod effects;
mod init;
mod notify;
mod objection;
mod outcome;
mod peer;
mod period;
mod points;
mod preflight;
mod reader;
mod records;
mod remote;
mod repair;
mod replay;
pub(crate) mod run;
mod status;
mod support;
mod test;
pub(crate) mod text;
mod time;
pub(crate) mod typed;
mod uninstall;
mod wait;

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::Context as _;
use arguments::{Arguments, Command, GlobalArgs, Journal, Notify};
use clap::{CommandFactory, FromArgMatches};
use client::Endpoint;
use outcome::{Exit, Failure, Outcome, print_json, remark, say};
use understudy_actions::promote_supervisor;
use understudy_clients::text::chain;
use understudy_config::{Config, LoadError, Loaded, LogFormat, Severity};
use understudy_core::{Purpose, millis};
use understudy_scenario::forecast::forecast;
use understudy_words::people::{for_people, use_zone_of_machine};
use understudy_words::reader::translated;
use understudy_words::sites;
use understudy_words::text::{Page, duration, print_json_line as print_verbatim, print_text};

use crate::daemon::check::check_as_daemon;
use crate::daemon::watcher::Watcher;
use crate::http::api::SOCKET;

const DEFAULT_STATE: &str = "/var/lib/understudy";

/// The binary `understudy`.
pub fn main() -> ExitCode {
    let words: Vec<OsString> = std::env::args_os().collect();
    main_with(&words, Watcher::nobody())
}

/// The binary with these arguments, the program's name first. `watcher` sees each record of the daemon.
pub fn main_with<W>(words: &[W], watcher: Watcher) -> ExitCode
where
    W: Clone + Into<OsString>,
{
    let words: Vec<OsString> = words.iter().cloned().map(Into::into).collect();
    // The supervisor of a promote outlives the daemon. It starts before everything that could fail here.
    if words.get(1).is_some_and(|word| word == promote_supervisor::SUPERVISOR_COMMAND) {
        return promote_supervisor::supervisor_main(words.into_iter().skip(2));
    }
    understudy_clients::tls::install_provider();
    match command().try_get_matches_from(words).and_then(|matches| Arguments::from_arg_matches(&matches)) {
        Ok(arguments) => {
            if !arguments.global.json || matches!(arguments.command, Command::Run) {
                use_zone_of_machine();
            }
            if !matches!(arguments.command, Command::Run | Command::Witness) {
                reader::set(&arguments);
            }
            ended(arguments.global.json, dispatch(arguments, watcher))
        }
        Err(error) if let Some(hint) = arguments::hint_for(&error) => ended(false, Err(Failure::usage(hint))),
        Err(error) => {
            // If this cannot be printed, nothing can.
            drop(error.print());
            ExitCode::from(u8::try_from(error.exit_code()).unwrap_or(Exit::Usage as u8))
        }
    }
}

/// The commands and their help texts, from which the reference and the man pages are made.
pub fn command() -> clap::Command {
    arguments::grouped(Arguments::command())
}

fn ended(json: bool, outcome: Outcome) -> ExitCode {
    match outcome {
        Ok(exit) => exit.into(),
        Err(Failure { exit, error }) => {
            let error = chain(error.as_ref());
            eprintln!("understudy: {}", understudy_words::text::printable(&translated(&for_people(&error))));
            if json && matches!(exit, Exit::Refused | Exit::Usage) {
                print_verbatim(&serde_json::json!({ "error": error }).to_string());
            }
            exit.into()
        }
    }
}

fn man_pages(directory: &Path, json: bool) -> Outcome {
    std::fs::create_dir_all(directory)
        .and_then(|()| clap_mangen::generate_to(command(), directory))
        .with_context(|| format!("failed to write the man pages to {}", directory.display()))?;
    if json { print_json(&serde_json::json!({ "directory": directory })) } else { Ok(Exit::Done) }
}

fn dispatch(arguments: Arguments, watcher: Watcher) -> Outcome {
    let global = &arguments.global;
    let json = arguments.global.json;
    global.here.iter().for_each(|site| understudy_config::run_at(site));
    let serve = |role| {
        let mut loaded = load(&global.config)?;
        if json {
            loaded.config.telemetry.log_format = LogFormat::Json;
        }
        run::start(&global.config, loaded, watcher, role)
    };
    match arguments.command {
        Command::Run => serve(run::RunAs::Daemon),
        Command::Witness => serve(run::RunAs::Witness),
        Command::Init(wanted) => talk(init::init(*wanted, &global.config, json)),
        Command::Uninstall(wanted) => {
            refuse_server(global)?;
            let loaded = match load(&global.config) {
                // An `init` that has not finished may have left no settings, or incomplete ones.
                Err(_)
                    if wanted.nexus.is_some()
                        || wanted.pair.is_none() && matches!(global.config.try_exists(), Ok(false)) =>
                {
                    None
                }
                loaded => Some(loaded?),
            };
            talk(uninstall::uninstall(*wanted, loaded, &global.config, json))
        }
        Command::Capture { pair, dry_run, list } => {
            let loaded = local_settings(global)?;
            let socket = global.socket.clone().unwrap_or_else(|| loaded.config.state.file.join(SOCKET));
            talk(capture::capture(loaded, &Endpoint::Socket(socket), pair.as_deref(), dry_run, list, json))
        }
        Command::Check { file, explain: true } => explain(file.as_ref().unwrap_or(&global.config), json),
        Command::Check { file, explain: false } => lint(file.as_ref().unwrap_or(&global.config), json),
        Command::Preflight { pair } => {
            let mut loaded = local_settings(global)?;
            preflight::follow_images(&mut loaded)?;
            talk(preflight::preflight(&loaded, &endpoint(global)?, pair.as_deref(), json))
        }
        Command::Notify(Notify::Test { pair }) => talk(notify::test(&local_settings(global)?, pair.as_deref(), json)),
        Command::Schema { openapi: true, .. } => print_json(&crate::http::api::openapi()),
        Command::Schema { scenario: true, .. } => print_json(&understudy_scenario::schema()),
        Command::Schema { .. } => print_json(&understudy_config::schema_with_spellings()),
        Command::Test { files, show } => test::test(&files, json, show),
        Command::Replay { path, policy, pair } => {
            let path = directory(path, global)?;
            let rules = policy.as_deref().map(load).transpose()?.map(|loaded| loaded.policy());
            replay::replay(&path, rules.as_ref(), pair.as_deref(), json)
        }
        Command::Completions { shell } => {
            let mut script = Vec::new();
            clap_complete::generate(shell, &mut command(), "understudy", &mut script);
            if shell == clap_complete::Shell::Bash {
                script.extend(include_bytes!("cli/names.bash"));
            }
            let script = String::from_utf8_lossy(&script);
            if json {
                return print_json(&serde_json::json!({ "shell": shell.to_string(), "script": script }));
            }
            print_verbatim(script.trim_end());
            Ok(Exit::Done)
        }
        Command::SupportBundle { file, log } => {
            refuse_server(global)?;
            let state = directory(None, global).ok().or_else(|| state_despite_mistakes(&global.config));
            let state = state.as_deref().unwrap_or(Path::new(DEFAULT_STATE));
            let daemon = &Endpoint::Socket(global.socket.clone().unwrap_or_else(|| state.join(SOCKET)));
            talk(support::write(support::Sources { settings: &global.config, state, daemon, log }, file, json))
        }
        Command::Man { directory } => man_pages(&directory, json),
        Command::Status { pair, watch, exit_code, require_protected } => {
            let options = status::Options { pair, json, exit_code, require_protected };
            let daemon = endpoint(global)?;
            if watch { talk(status::watch(&daemon, &options)) } else { talk(status::status(&daemon, &options)) }
        }
        Command::Why { pair } => talk(status::why(&endpoint(global)?, pair, json)),
        Command::Points { pair } => talk(points::list(&endpoint(global)?, pair, json)),
        Command::Reload => talk(reload(&endpoint(global)?, json)),
        Command::Change(arguments::Change::Return { planned, dry_run: true, copy_uploads }) => {
            talk(dry_run::show(local_settings(global)?, planned.pair, dry_run::Of::Return { copy_uploads }, json))
        }
        Command::Change(arguments::Change::Restore { planned, mut point, dry_run: true, no_check, .. }) => {
            let loaded = local_settings(global)?;
            talk(points::resolve(&endpoint(global)?, planned.pair.clone(), &mut point, json))?;
            let point = typed::point_named(&point).map_err(Failure::usage)?;
            talk(dry_run::show(loaded, planned.pair, dry_run::Of::Restore { point, no_check }, json))
        }
        Command::Change(arguments::Change::Declare { pair, site, yes, reason }) => {
            talk(declare::declare(&endpoint(global)?, declare::Wanted { pair, site, yes, reason }, json))
        }
        Command::Change(change) => talk(commands::send(&endpoint(global)?, change, json)),
        Command::History { pair, pair_option } => match (pair.or(pair_option), &global.server) {
            (pair, Some(_)) => talk(remote::history(&endpoint(global)?, pair.as_deref(), json)),
            (pair, None) => records::history(&directory(None, global)?, pair.as_deref(), json),
        },
        Command::Report { period: Some(period), pair, output, html, .. } => {
            let report = match global.server {
                Some(_) => talk(remote::period(&endpoint(global)?, &period, pair.as_deref()))?,
                None => period::read(&directory(None, global)?, &period, pair.as_deref())?,
            };
            period::show(&report, html.as_deref(), json, output.as_deref())
        }
        Command::Report { run, html, .. } if global.server.is_some() => {
            talk(remote::report(&endpoint(global)?, run, html.as_deref(), json))
        }
        Command::Report { run, html, .. } => {
            records::report(&directory(None, global)?, run.map(Into::into), html.as_deref(), json)
        }
        Command::Journal(Journal::Verify { directory: named }) => records::verify(&directory(named, global)?, json),
        Command::Journal(Journal::Show { directory: named, after, pair }) => {
            records::show(&directory(named, global)?, after, pair.as_deref(), json)
        }
    }
}

/// `reload`.
async fn reload(daemon: &Endpoint, json: bool) -> Outcome {
    let answer = client::post(daemon, "/v1/reload").await?;
    outcome::print(json, &serde_json::json!({ "answer": answer }), |_| format!("{answer}\n"))
}

/// Runs a command that talks to the daemon.
fn talk<T>(conversation: impl Future<Output = Result<T, Failure>>) -> Result<T, Failure> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    runtime.context("failed to start")?.block_on(conversation)
}

/// The daemon: a remote one, the given socket, or the socket in the configured state directory.
fn endpoint(global: &GlobalArgs) -> Result<Endpoint, Failure> {
    match (&global.server, &global.socket) {
        (Some(url), _) => Endpoint::remote(url, global.token_file.as_deref(), global.server_ca.as_deref()),
        (None, Some(socket)) => Ok(Endpoint::Socket(socket.clone())),
        (None, None) => {
            let socket = directory(None, global).map(|state| state.join(SOCKET));
            socket.or_else(|failure| socket_despite_mistakes(&global.config).ok_or(failure)).map(Endpoint::Socket)
        }
    }
}

/// The socket of the daemon whose settings cannot be loaded now: a mistake in them must not keep anybody from approving.
fn socket_despite_mistakes(settings: &Path) -> Option<PathBuf> {
    let socket = Some(state_despite_mistakes(settings)?.join(SOCKET)).filter(|socket| socket.exists())?;
    remark(&format!("understudy: warning: {} has a mistake, which `understudy check` shows", settings.display()));
    Some(socket)
}

fn state_despite_mistakes(settings: &Path) -> Option<PathBuf> {
    let text = String::from_utf8_lossy(&std::fs::read(settings).ok()?).into_owned();
    match format!("\n{text}").split_once("\nstate:") {
        Some((_, rest)) => {
            let mut words = rest.split_once("file:")?.1.split(|c: char| c.is_whitespace() || "'\",}".contains(c));
            Some(settings.parent()?.join(words.find(|word| !word.is_empty())?))
        }
        None => settings.starts_with("/etc/understudy").then(|| DEFAULT_STATE.into()),
    }
}

/// The state directory: the one that the command names, or else the configured one.
fn directory(named: Option<PathBuf>, global: &GlobalArgs) -> Result<PathBuf, Failure> {
    named.map_or_else(|| Ok(local_settings(global)?.config.state.file), Ok)
}

/// The settings, for a command that works on this machine. With `--server` its result would pass for that of the remote daemon.
fn local_settings(global: &GlobalArgs) -> Result<Loaded, Failure> {
    refuse_server(global)?;
    load(&global.config)
}

fn refuse_server(global: &GlobalArgs) -> Result<(), Failure> {
    if global.server.is_some() {
        return Err(Failure::usage("this command uses the daemon's files: run it on that machine, without --server"));
    }
    Ok(())
}

/// `check --explain`. The errors that `check` finds go to standard error, and the exit code is that of `check`.
fn explain(path: &Path, json: bool) -> Outcome {
    let loaded = load(path)?;
    let yaml = loaded.effective();
    if json {
        let settings: serde_json::Value = serde_saphyr::from_str(&yaml).context("failed to convert the settings")?;
        print_json(&settings)?;
    } else {
        print_text(&yaml);
    }
    let mut errors = check_as_daemon(path, &loaded);
    errors.retain(|finding| finding.severity == Severity::Error);
    errors.iter().for_each(|error| remark(&error.to_string()));
    Ok(if errors.is_empty() { Exit::Done } else { Exit::Usage })
}

fn load(path: &Path) -> Result<Loaded, Failure> {
    Config::load(path).map_err(|error| match error {
        LoadError::Read { source, .. } if source.kind() == std::io::ErrorKind::NotFound => Failure::usage(format!(
            "failed to read {}: {source}. Name the settings with --config, or write them with `understudy init`",
            path.display()
        )),
        error => Failure::new(Exit::Usage, error),
    })
}

/// `check`: every finding, errors first.
fn lint(path: &Path, json: bool) -> Outcome {
    let loaded = load(path)?;
    let findings = check_as_daemon(path, &loaded);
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

/// How soon an approval request or an alert would come, for the first pairs.
fn expected_times(loaded: &Loaded) -> Page {
    /// Each is played, and most pairs of a file are alike.
    const PAIRS: usize = 5;
    let policy = loaded.policy();
    let mut page = Page::default();
    for (n, rules) in policy.pairs.iter().enumerate().take(PAIRS) {
        let name = &rules.name;
        let site = sites::from(&rules.sites);
        page.line(match forecast(&policy, n).map(|time| time.map(millis).map(duration)) {
            [Some(refuses), Some(silent)] => {
                let hold_down = duration(millis(rules.hold_down));
                let what = if rules.plan.purpose == Purpose::Watch { "the alert" } else { "the approval request" };
                format!(
                    "{name}: {what} comes {refuses} after the loss of {site} if it refuses connections, {silent} if it is silent. Of that \
                     hold_down is {hold_down}"
                )
            }
            _ => format!("{name}: with these settings the loss of {site} is never noticed: see `understudy test`"),
        });
        if let Some(delays) = rules.alert_delays(&policy).filter(|_| rules.plan.purpose.is_failover()) {
            let [earliest, latest] = delays.map(millis).map(duration);
            page.line(format!(
                "{name}: if only Nexus fails, the alert comes after {earliest} to {latest}. A restart of Nexus that ends sooner pages nobody"
            ));
        }
    }
    page
}
