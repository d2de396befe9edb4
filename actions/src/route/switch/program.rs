//! A route that a program switches: `COMMAND get` prints its value, and `COMMAND set VALUE` sets it.
//!
//! `set` finds what `get` has printed in `UNDERSTUDY_BEFORE`, so that it can compare. `deploy/routes` has such programs.

use std::time::Duration;

use futures::future::BoxFuture;
use serde::Deserialize;
use understudy_clients::text::brief;
use understudy_config::{CommandHook, Hook, Switch};

use crate::manifests::manifest::Fault;
use crate::route::backend::{self, Caller, Reading, Route, RouteValue};
use crate::{Gatekeeper, Permit, StepError, TemplateVars, hook};

const REMEDY: &str = "write with: { command: [PROGRAM, ARGUMENT, …] }";

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct With {
    /// Program and arguments; no shell.
    command: Vec<String>,
    /// The host names that it moves.
    #[serde(default)]
    names: Vec<String>,
}

struct Program {
    switch: Switch,
    with: With,
}

pub(super) fn make(switch: &Switch) -> Result<Box<dyn Route>, Fault> {
    let with: With = backend::with(switch, REMEDY)?;
    if with.command.is_empty() {
        return Err(Fault::new("with.command names no program", REMEDY));
    }
    Ok(Box::new(Program { switch: switch.clone(), with }))
}

impl Program {
    fn hook(&self, arguments: &[&str]) -> Hook {
        let arguments = arguments.iter().map(|word| (*word).to_owned());
        let command = self.with.command.iter().cloned().chain(arguments).collect();
        Hook::Command(CommandHook { command, timeout: self.switch.timeout })
    }
}

/// A program that switches a DNS record may print `ttl SECONDS` in a second line.
fn value_and_ttl(printed: &str) -> (&str, Option<Duration>) {
    let both = printed.split_once("\nttl ").and_then(|(value, ttl)| Some((value.trim(), ttl.parse::<u32>().ok()?)));
    both.map_or((printed, None), |(value, seconds)| (value, Some(Duration::from_secs(seconds.into()))))
}

impl Route for Program {
    fn name(&self) -> String {
        "the route by program".into()
    }

    fn read<'a>(&'a self, caller: Caller<'a>) -> BoxFuture<'a, Result<RouteValue, StepError>> {
        Box::pin(async move {
            let printed = hook::read(&self.hook(&["get"]), &caller.variables()).await?;
            let (value, ttl) = value_and_ttl(printed.trim());
            let reading = Reading {
                site: backend::site_of(&self.switch, |meant| meant == value),
                names: self.with.names.iter().map(|name| backend::host(name)).collect(),
                ttl,
            };
            let Switch { from, to, .. } = &self.switch;
            let is_partial = value == format!("{from},{to}") || value == format!("{to},{from}");
            Ok(RouteValue { value: value.to_owned(), reading, is_partial, details: brief(value).into() })
        })
    }

    fn set<'a>(
        &'a self,
        caller: Caller<'a>,
        seen: &'a RouteValue,
        permit: Permit,
        gate: &'a dyn Gatekeeper,
    ) -> BoxFuture<'a, Result<(), StepError>> {
        Box::pin(async move {
            let words = TemplateVars { before: seen.value.clone(), ..caller.variables() };
            hook::write(&self.hook(&["set", &self.switch.to]), &words, permit, gate).await.map(drop)
        })
    }
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    #[test]
    fn a_server_that_takes_only_secure_updates_is_switched_by_the_shipped_program() {
        let programs = tempfile::tempdir().unwrap();
        let is_at = programs.path().join("address");
        std::fs::write(&is_at, "10.1.0.20\n").unwrap();
        // Written by another process: a file that this one has open cannot be run while another test starts a program.
        let fakes = r#"
            program() { printf '#!/bin/sh -e\n%s\n' "$2" >"$1"; chmod +x "$1"; }
            program dig 'cat "$PROGRAMS/address"'
            program kinit 'echo "$@" >"$PROGRAMS/login"'
            program nsupdate '[ "$1" = -g ]; tee "$PROGRAMS/sent" | awk "\$2 == \"add\" { print \$6 }" >"$PROGRAMS/address"'
        "#;
        assert!(Command::new("sh").args(["-ec", fakes]).current_dir(&programs).status().unwrap().success());
        let run = |words: &[&str]| {
            let route = Command::new(concat!(env!("CARGO_MANIFEST_DIR"), "/../deploy/routes/nsupdate-route"))
                .args(["dc.example.net", "nexus.example.net", "gz=10.1.0.20", "sh=10.2.0.20"])
                .args(words)
                .env("PATH", format!("{}:{}", programs.path().display(), std::env::var("PATH").unwrap()))
                .env("PROGRAMS", programs.path())
                .output()
                .unwrap();
            (route.status.success(), String::from_utf8(route.stdout).unwrap())
        };

        assert_eq!(run(&["get"]), (true, "gz\n".into()));
        assert_eq!(run(&["set", "elsewhere"]), (false, String::new()));
        assert_eq!(run(&["set", "sh"]), (true, String::new()));
        assert_eq!(run(&["get"]), (true, "sh\n".into()));

        let read = |name: &str| std::fs::read_to_string(programs.path().join(name)).unwrap();
        assert_eq!(read("login"), "-k -t /etc/understudy/secrets/dns.keytab understudy\n");
        assert!(read("sent").contains("prereq yxrrset nexus.example.net A 10.1.0.20\n"), "{}", read("sent"));
        std::fs::write(&is_at, "10.9.9.9\n").unwrap();
        assert_eq!(run(&["get"]), (false, String::new()), "it points to neither site");
    }
}
