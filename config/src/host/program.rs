//! Builds the command for every child process, so that none inherits the daemon's secrets.
//!
//! A hook may depend on the daemon's environment (`PATH`, `HOME`, `KUBECONFIG`, a proxy, its own token), so it inherits
//! everything except secrets: variables that a setting refers to with `env:`, and variables that may contain a secret
//! in clear text, such as a receiver's URL or the OTLP headers. Start reading at [`program`].

use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::process::Command;
use std::sync::{Mutex, PoisonError};

use crate::host::site::{HERE, site};

/// The variables that the settings have referred to as secrets since this process started. A variable stays here after
/// a reload, because it still holds the secret.
static SECRETS: Mutex<BTreeSet<String>> = Mutex::new(BTreeSet::new());

/// The prefix of variables that override settings. Those with a URL are treated as secrets. The others are inherited,
/// because an `understudy` in a hook must read the same settings.
const SETTING: &str = "UNDERSTUDY__";

/// The prefix of the OTLP variables. Those that end in `_HEADERS` may contain an API key.
const TRACES: &str = "OTEL_EXPORTER_OTLP";

/// A command for `program` that inherits the environment without secrets.
#[must_use]
pub fn program(program: impl AsRef<OsStr>) -> Command {
    let mut command = Command::new(program);
    for (name, value) in std::env::vars_os() {
        if is_secret(&name.to_string_lossy(), &value.to_string_lossy()) {
            command.env_remove(name);
        }
    }
    // An `understudy` in a hook reads the same settings.
    command.envs(site().map(|site| (HERE, site)));
    command
}

/// Marks `variable` as a secret, so that no child process inherits it from now on.
pub(crate) fn mark_secret(variable: &str) {
    SECRETS.lock().unwrap_or_else(PoisonError::into_inner).insert(variable.to_owned());
}

fn is_secret(variable: &str, value: &str) -> bool {
    let in_plain_text = (variable.starts_with(SETTING) && value.contains("://"))
        || (variable.starts_with(TRACES) && variable.ends_with("_HEADERS"));
    // Programs cannot be found without PATH, so it is always inherited.
    let named = || SECRETS.lock().unwrap_or_else(PoisonError::into_inner).contains(variable);
    in_plain_text || (variable != "PATH" && named())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::samples::{changed, load, load_with};

    #[test]
    fn a_program_gets_no_variable_that_a_setting_names_as_the_place_of_a_secret() {
        // Cargo sets both for every test.
        let (named, other) = ("CARGO_PKG_DESCRIPTION", "CARGO_PKG_NAME");
        let hook = format!("'https://lb.example.org/switch', secret: 'env:{named}' }}");
        load(&changed("'https://lb.example.org/switch' }", &hook)).unwrap();

        let told = environment();

        assert!(std::env::var(named).is_ok() && !told.contains(&format!("{named}=")), "{told}");
        assert!(told.contains(&format!("{other}=understudy-config\n")) && told.contains("PATH="), "{told}");
    }

    #[test]
    fn the_place_of_a_secret_that_a_variable_names_is_kept_back_too() {
        let over = ("UNDERSTUDY__PAIRS__0__ROUTE__0__WEBHOOK__SECRET", "env:CARGO_PKG_LICENSE");
        load_with(crate::samples::LEAST, &[over]).unwrap();

        assert!(!environment().contains("CARGO_PKG_LICENSE="));
    }

    #[test]
    fn a_variable_that_may_contain_a_secret_is_not_inherited() {
        let pager = "[{ webhook: { url: 'https://pager.example.org/k3y' } }]";
        let table = [
            ("UNDERSTUDY__HEARTBEAT__URL", "https://deadman.example.org/k3y", true),
            ("UNDERSTUDY__PAIRS__0__NOTIFY", pager, true),
            ("OTEL_EXPORTER_OTLP_HEADERS", "api-key=k3y", true),
            ("OTEL_EXPORTER_OTLP_TRACES_HEADERS", "api-key=k3y", true),
            ("OTEL_EXPORTER_OTLP_ENDPOINT", "http://collector:4318", false),
            ("UNDERSTUDY__SITE", "sh", false),
            ("UNDERSTUDY__STATE__FILE", "/srv/understudy", false),
            ("UNDERSTUDY_CONFIG", "/etc/understudy/understudy.yaml", false),
            ("KUBECONFIG", "/etc/understudy/kubeconfig", false),
            ("HTTPS_PROXY", "http://proxy.example.org:3128", false),
            ("LB_TOKEN", "of a hook", false),
        ];

        for (variable, value, secret) in table {
            assert_eq!(is_secret(variable, value), secret, "{variable}");
        }
    }

    fn environment() -> String {
        String::from_utf8(program("env").output().unwrap().stdout).unwrap()
    }
}
