//! Checks settings that were parsed successfully. Every result names its location and its remedy.
//!
//! An error makes a failover impossible or unsafe: `understudy check` fails and `understudy run` refuses to start. A
//! warning is something that the operator should know. Start reading at [`check`].

mod address;
mod files;
mod http_probe;
mod lint;
mod listen;
mod notify;
mod on_clone;
mod plan;
mod probes;
mod quorum;
mod reach;
mod result;
mod route;
mod storage;
mod trust;
mod url;
mod variables;
mod webhook;
mod witness;

use understudy_core::Purpose;

use crate::{Key, Loaded};
use lint::Lint;

pub use files::check_failover_files;
pub use result::{CheckResult, Location, Severity};
pub(crate) use webhook::is_secret_header;

/// Everything that is wrong with `loaded`, errors first, each in the order of the file.
#[must_use]
pub fn check(loaded: &Loaded) -> Vec<CheckResult> {
    let mut lint = Lint::new(loaded);
    settings(&mut lint);
    files::check(&mut lint);
    trust::check(&mut lint);
    lint.sorted()
}

/// The part of [`check`] that reads no secrets and no files except kubeconfigs. Use it on a machine other than the
/// daemon's.
#[must_use]
pub fn check_settings(loaded: &Loaded) -> Vec<CheckResult> {
    let mut lint = Lint::new(loaded);
    settings(&mut lint);
    lint.sorted()
}

fn settings(lint: &mut Lint<'_>) {
    listen::check(lint);
    probes::check_self_checks(lint);
    if lint.config().high_availability.is_some() && lint.config().clusters.standby.is_none() {
        let remedy = "add clusters.standby, or remove this key: without a cluster two daemons run independently";
        lint.error(
            &Key::root().key("high_availability"),
            "replicas share their state at the standby's API server",
            remedy,
        );
    }
    for (pair, at) in lint.pairs() {
        probes::check(lint, pair, &at);
        quorum::check(lint, pair, &at);
        notify::check(lint, pair, &at);
        url::check_nexus(lint, pair, &at);
        if pair.purpose() == Purpose::Watch {
            continue;
        }
        if pair.purpose().is_failover() {
            storage::check(lint, pair, &at);
            on_clone::check(lint, pair, &at);
        }
        plan::check(lint, pair, &at);
        route::check(lint, pair, &at);
    }
    let sites = Key::root().key("sites");
    if lint.loaded.written.get(&sites).is_some() && lint.moved().next().is_none() {
        lint.warn(
            &sites,
            "every pair is only watched, so nothing ever moves to the other site",
            "add a route to a pair, or remove sites",
        );
    }
    url::check_derived_names(lint);
    reach::check(lint);
    witness::check(lint);
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::samples::{changed, load};

    /// Two sites, a load balancer and a receiver on one machine, with timers as short as a rehearsal's.
    const ON_LOOPBACK: &str = "\
site: standby-b
mode: confirm
state: { file: /tmp/b }
self_checks:
  - { name: neutral, tcp: { address: '127.0.0.1:9999' }, period: 500ms, timeout: 400ms }
pairs:
  - name: nexus
    nexus:
      primary: { url: 'http://127.0.0.1:8081/' }
      standby: { url: 'http://127.0.0.1:8082/' }
      public: { url: 'http://127.0.0.1:8080/' }
      credentials: { user: admin, password: 'env:PASSWORD' }
      node_id: NODE-A
    probes:
      - { name: web, nexus: status, period: 500ms, timeout: 400ms }
      - { name: disk, nexus: canary, period: 500ms, timeout: 400ms }
      - { name: other, domain: control_plane, http: { url: 'http://127.0.0.1:6443/' }, period: 500ms, timeout: 400ms }
    site_down_when: { at_least: 2, of: [service, control_plane] }
    hold_down: 1500ms
    rpo_max: 15m
    writeback_window: 35s
    approval_ttl: 1m
    storage:
      hooks:
        status: { command: { command: [role] } }
        promote: { command: { command: [promote] } }
        age: { command: { command: [age] } }
    fence: { hooks: [{ command: { command: [power-off] } }] }
    verify: { artifacts: [{ path: r/a, sha256: 9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08 }] }
    route:
      - webhook: { url: 'http://127.0.0.1:8079/switch', secret: 'env:HOOK', read: { url: 'http://127.0.0.1:8076/', pointer: /at, expect: b } }
    route_check: {}
    notify: [{ webhook: { url: 'http://127.0.0.1:8078/' } }]
heartbeat: { url: 'http://127.0.0.1:8077/' }
";

    fn findings(text: &str) -> Vec<String> {
        let found = check_settings(&load(text).unwrap());
        found.iter().map(|finding| format!("{} {}", finding.severity, finding.key)).collect()
    }

    #[test]
    fn two_sites_on_one_machine_are_distinguished_by_their_ports() {
        assert_eq!(findings(ON_LOOPBACK), Vec::<String>::new());
    }

    #[test]
    fn on_one_machine_a_receiver_at_the_port_of_the_active_site_is_at_that_site() {
        let in_a = ON_LOOPBACK.replace("127.0.0.1:8079", "127.0.0.1:8081");
        let by_public_name = ON_LOOPBACK.replace("127.0.0.1:8081", "127.0.0.1:8080");

        assert_eq!(findings(&in_a), ["error pairs[0].route[0].webhook.url"]);
        assert_eq!(findings(&by_public_name), ["error pairs[0].nexus.primary"]);
    }

    #[test]
    fn the_public_name_belongs_to_neither_site() {
        let by_name = ON_LOOPBACK
            .replace("'http://127.0.0.1:8081/' }", "'http://nexus.example.net/', connect_to: '127.0.0.1:8081' }")
            .replace("'http://127.0.0.1:8080/' }", "'http://nexus.example.net/' }")
            .replace("http://127.0.0.1:8077/", "http://nexus.example.net/deadman");

        assert_eq!(findings(&by_name), Vec::<String>::new());
        let by_own_name =
            by_name.replace("public: { url: 'http://nexus.example.net/'", "public: { url: 'http://nexus/'");
        assert_eq!(findings(&by_own_name), ["error heartbeat.url"]);
    }

    #[test]
    fn errors_come_before_warnings_and_each_has_line_key_and_remedy() {
        let found = check(&load(&changed("at_least: 2", "at_least: 0")).unwrap());

        let severities: Vec<Severity> = found.iter().map(|finding| finding.severity).collect();
        assert!(severities.is_sorted() && severities.contains(&Severity::Warning), "{severities:?}");
        let first = &found[0];
        assert_eq!((first.line(), first.key.as_str()), (5, "self_checks[0].kubernetes"), "{first}");
        assert!(found.iter().all(|finding| finding.line() > 0 && !finding.remedy.is_empty()));
    }

    #[test]
    fn settings_alone_are_checked_without_reading_files_and_secrets() {
        let text =
            changed("'https://lb.example.org/switch' }", "'https://lb.example.org/switch', secret: 'file:/nowhere' }");
        let loaded = load(&text).unwrap();
        let about_files =
            |findings: Vec<CheckResult>| findings.iter().filter(|f| f.message.contains("/nowhere")).count();

        assert_eq!(about_files(check_settings(&loaded)), 0);
        assert_eq!(about_files(check(&loaded)), 1);
    }
}
