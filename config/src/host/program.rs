//! Every program that we start is made here, so that none is given what the daemon alone may know.
//!
//! A hook may rest on whatever the daemon's environment holds (`PATH`, `HOME`, `KUBECONFIG`, a proxy, a token of its own), so it
//! gets all of it but the daemon's secrets: no variable that a setting names as the place of one, and none in which one may stand
//! in plain text (the URL of a pager, the headers for a collector of traces). Start reading at [`program`].

use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::process::Command;
use std::sync::{Mutex, PoisonError};

use crate::host::site::{HERE, site};

/// The variables that settings have named as the place of a secret since this process began. One that is named no more after a
/// reload is still kept back: it still holds the secret.
static SECRETS: Mutex<BTreeSet<String>> = Mutex::new(BTreeSet::new());

/// Variables that lie over settings begin like this. Those with a URL are secrets, as URLs are wherever we tell of them; the others
/// are needed by an `understudy` in a hook, which reads the same settings.
const SETTING: &str = "UNDERSTUDY__";

/// What we say to the collector of traces, with its key: the variables end in `_HEADERS`.
const TRACES: &str = "OTEL_EXPORTER_OTLP";

/// `program`, to be run with all of our environment that is no secret.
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

/// Keeps `variable` from every program from here on: a setting names it as the place of a secret.
pub(crate) fn keep_back(variable: &str) {
    SECRETS.lock().unwrap_or_else(PoisonError::into_inner).insert(variable.to_owned());
}

fn is_secret(variable: &str, value: &str) -> bool {
    let in_plain_text = (variable.starts_with(SETTING) && value.contains("://"))
        || (variable.starts_with(TRACES) && variable.ends_with("_HEADERS"));
    // Nothing is found without PATH, whatever a setting says of it.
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
    fn a_variable_in_which_a_secret_may_stand_in_plain_text_is_kept_back() {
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
