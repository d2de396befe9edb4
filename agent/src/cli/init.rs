//! `init`: sets up a pair and runs its preflight checks.

use std::net::IpAddr;
use std::path::{Path, PathBuf};

use anyhow::Context as _;
use secrecy::SecretString;
use understudy_config::{Config, Loaded};
use understudy_setup::account::Login;
use understudy_setup::ask::Prompter;
use understudy_setup::{Access, InitOptions, renew, set_up};
use understudy_words::text::one_line;

use super::arguments::{Init, Logins, PerSite};
use super::effects::{effects, first_drill};
use super::outcome::{Exit, Failure, Outcome, print_json, progress};
use super::preflight::{check_pairs, follow_images};

/// Where the files are written unless the user names a directory.
pub(super) const DEFAULT_DIRECTORY: &str = "understudy";

/// Reads both sites, writes the files, and tries them if nothing is missing.
///
/// - `config`: the settings of the daemon that is installed on this machine.
pub async fn init(mut wanted: Init, config: &Path, json: bool) -> Outcome {
    let line = |text: &str| text.split('\n').for_each(|one| progress(json, &format!("{}\n", one_line(one))));
    let person = Prompter::new(wanted.yes);
    let is_renewal = wanted.renew;
    if is_renewal && wanted.directory.is_none() {
        wanted.directory = config.parent().map(Path::to_owned);
    }
    let wanted = options_of(wanted, &person)?;
    let active = wanted.active.name.clone();
    let standby = wanted.standby.name.clone();
    let directory = wanted.directory.clone();
    let (made, broken) =
        if is_renewal { (renew(wanted, &line).await?, Vec::new()) } else { set_up(wanted, &person, &line).await? };
    line(&match is_renewal {
        true => {
            format!("renewed      the accounts in {}; a running daemon uses them within seconds", directory.display())
        }
        false => format!("written      {0}/{active} and {0}/{standby}", directory.display()),
    });
    let finish = |exit, preflight: Vec<serde_json::Value>| {
        if json {
            print_json(
                &serde_json::json!({ "settings": made.settings, "missing": made.missing, "broken": broken, "preflight": preflight }),
            )?;
        }
        Ok(if exit == Exit::Done && !broken.is_empty() { Exit::NotWell } else { exit })
    };
    let loaded = Config::load(&made.settings);
    if !made.missing.is_empty() {
        loaded.iter().filter(|_| !is_renewal).for_each(|loaded| announce(loaded, &line));
        line("\nStill missing:");
        made.missing.iter().for_each(|what| line(&format!("  - {what}")));
        return finish(Exit::NotWell, Vec::new());
    }
    let mut loaded = loaded.map_err(|error| Failure::new(Exit::Usage, error))?;
    if made.serves_here {
        line(
            "\nNexus runs at the site of this daemon, so there is no failover to check. `understudy status` shows what to do next.",
        );
        return finish(Exit::Done, Vec::new());
    }
    if is_renewal {
        follow_images(&mut loaded)?;
    }
    let (exit, checks) = check_pairs(&loaded, None, json).await?;
    if is_renewal {
        return finish(exit, checks);
    }
    announce(&loaded, &line);
    if config.exists() {
        line(&format!(
            "\nThis machine has {} already, and the command below would overwrite it. Do not run that command here. \
             To add a pair, see \"Add another Nexus\" in docs/operations.md. To renew the accounts, use --renew.",
            config.display()
        ));
    }
    line(&format!(
        "\nNext, at {standby}: copy {}/{standby} to /etc/understudy, let the daemon's group read it, and start the daemon:\n  \
         sudo cp -a {0}/{standby}/. /etc/understudy && sudo chgrp -R understudy /etc/understudy && sudo systemctl enable --now understudy",
        directory.display()
    ));
    loaded.policy().pairs.iter().for_each(|pair| line(&format!("\n{}", first_drill(pair))));
    if !broken.is_empty() {
        line("\nStill broken:");
        broken.iter().for_each(|what| line(&format!("  - {what}")));
    }
    finish(exit, checks)
}

/// Says what the daemon will do, before anybody starts it.
fn announce(loaded: &Loaded, line: &dyn Fn(&str)) {
    for pair in &loaded.policy().pairs {
        line(&format!("\nOnce it is started, the daemon does this for {}:", pair.name));
        effects(pair).iter().for_each(|effect| line(&format!("  - {effect}")));
    }
}

/// What the arguments say, and what somebody answers where they are silent.
fn options_of(init: Init, person: &Prompter) -> Result<InitOptions, Failure> {
    let ([active, standby], login) = accesses(init.logins, &init.address, person)?;
    Ok(InitOptions {
        directory: init.directory.unwrap_or_else(|| DEFAULT_DIRECTORY.into()),
        active,
        standby,
        nexus: init.nexus,
        url: init.url,
        ca: init.ca,
        login,
        route: init.route,
        route_to: init.route_to,
        external_dns: init.external_dns,
        dns_server: init.dns_server,
        tsig: init.tsig,
        notify: init.notify,
        rpo_max: init.rpo_max,
        apply: init.apply,
        drill: (init.drill || init.no_drill).then_some(init.drill),
    })
}

/// How the administrator reaches the active site, the standby site and Nexus.
pub(super) fn accesses(
    logins: Logins,
    addresses: &[PerSite<IpAddr>],
    person: &Prompter,
) -> Result<([Access; 2], Option<Login>), Failure> {
    let site = |given: Option<PerSite<PathBuf>>, flag: &str, question: &str| match given {
        Some(given) => Ok(given),
        None => match person.text(question)? {
            Some(answer) => answer.parse().map_err(Failure::usage),
            None => Err(Failure::usage(format!("{flag} SITE=KUBECONFIG is missing; --help has examples"))),
        },
    };
    let active = site(
        logins.active,
        "--active",
        "Where does Nexus run now? Name of the site and an administrator's kubeconfig, as east=PATH",
    )?;
    let standby = site(logins.standby, "--standby", "Which is the standby site? In the same way, as west=PATH")?;
    if active.site == standby.site {
        return Err(Failure::usage(format!("both sites are called {}: give them two names", active.site)));
    }
    let known = [&active.site, &standby.site];
    let named = logins.context.iter().map(|of| &of.site).chain(logins.ceph.iter().map(|of| &of.site));
    if let Some(other) = named.chain(addresses.iter().map(|of| &of.site)).find(|name| !known.contains(name)) {
        return Err(Failure::usage(format!("{other} is none of the sites: write {} or {}", known[0], known[1])));
    }
    let access = |of: PerSite<PathBuf>| Access {
        context: logins.context.iter().find(|one| one.site == of.site).map(|one| one.value.clone()),
        ceph: logins.ceph.iter().find(|one| one.site == of.site).map(|one| match one.value.split_once(',') {
            Some((conf, keyring)) => (conf.into(), Some(keyring.into())),
            None => (one.value.clone().into(), None),
        }),
        address: addresses.iter().find(|one| one.site == of.site).map(|one| one.value),
        name: of.site,
        kubeconfig: of.value,
    };
    let login = logins.admin.map(|admin| {
        let text =
            std::fs::read_to_string(&admin.value).with_context(|| format!("{} cannot be read", admin.value.display()));
        text.map(|text| Login { user: admin.site, password: SecretString::from(text.trim_end()), secret: None })
    });
    Ok(([active, standby].map(access), login.transpose()?))
}
