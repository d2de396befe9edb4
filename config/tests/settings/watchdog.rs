//! The shortest file of all: a URL and a receiver make a watchdog.

use std::time::Duration;

use understudy_config::{CheckResult, Config, LoadError, Loaded, ProbeKind, check};
use understudy_core::{Mode, Purpose};

const WATCHDOG: &str = include_str!("../../watchdog.yaml");
const NOTIFY: &str = "notify: [{ alertmanager: 'http://alertmanager.example.org:9093' }]\n";

fn load(text: &str) -> Result<Loaded, LoadError> {
    Config::from_text("/etc/understudy/understudy.yaml", text, [])
}

fn loaded(text: &str) -> Loaded {
    load(text).unwrap_or_else(|error| panic!("{error}"))
}

#[test]
fn a_url_and_a_receiver_are_enough() {
    let is_setting = |line: &&str| !line.trim_start().starts_with('#');
    assert!(WATCHDOG.lines().filter(is_setting).count() <= 6);

    let loaded = loaded(WATCHDOG);

    let findings: Vec<CheckResult> = check(&loaded);
    let keys: Vec<&str> = findings.iter().map(|finding| finding.key.as_str()).collect();
    assert_eq!(keys, ["heartbeat"], "who watches the watchdog is worth a warning, and nothing else is");
    let policy = loaded.policy();
    let watched: Vec<_> = policy.pairs.iter().map(|pair| (pair.name.as_str(), pair.sites.remote.as_deref())).collect();
    assert_eq!(
        watched,
        [("nexus-example-net", Some("nexus.example.net")), ("www-example-net", Some("www.example.net"))]
    );
    for pair in &policy.pairs {
        assert_eq!((pair.plan.purpose, pair.mode), (Purpose::Watch, Mode::Observe));
        assert_eq!(pair.probes.iter().filter(|probe| probe.votes).count(), 1);
    }
}

#[test]
fn what_is_in_force_has_no_key_of_a_failover_and_gives_the_same_settings_again() {
    let loaded = loaded(WATCHDOG);

    let effective = loaded.effective();

    let again = Config::from_text("again.yaml", &effective, []).unwrap_or_else(|error| panic!("{error}\n{effective}"));
    assert_eq!(again.config, loaded.config);
    for unused in ["storage", "rpo_max", "verify", "route", "fence", "limits", "standby", "mode", "automatic_max"] {
        let shown = effective.lines().find(|line| line.trim_start().starts_with(&format!("{unused}:")));
        assert_eq!(shown, None, "{effective}");
    }
    assert!(effective.contains("hold_down: 30s"), "{effective}");
}

#[test]
fn a_nexus_is_asked_for_its_status_and_another_service_for_what_is_written() {
    for (pair, asked) in [
        ("{ nexus: { url: 'http://10.1.0.20:8081' } }", "http://10.1.0.20:8081/service/rest/v1/status"),
        ("{ nexus: { url: 'http://10.1.0.20/nexus/' } }", "http://10.1.0.20/nexus/service/rest/v1/status"),
        ("{ url: 'http://10.1.0.20/health?deep' }", "http://10.1.0.20/health?deep"),
    ] {
        let loaded = loaded(&format!("pairs: [{pair}]\n{NOTIFY}"));

        let ProbeKind::Http(look) = &loaded.config.pairs[0].probes[0].kind else { panic!("{pair}") };
        assert_eq!(look.url.as_str(), asked);
        assert_eq!(loaded.config.pairs[0].probes.len(), 1, "only https has a certificate");
    }
}

#[test]
fn a_slow_probe_is_given_three_rounds() {
    let probe = "{ name: deep, exec: { command: [/bin/true] }, period: 20s }";

    let loaded = loaded(&format!("pairs: [{{ name: nexus, probes: [{probe}] }}]\n{NOTIFY}"));

    assert_eq!(loaded.policy().pairs[0].hold_down, Duration::from_secs(60));
}

#[test]
fn what_is_missing_is_named_with_the_remedy() {
    for (pair, expected) in [
        ("{ name: nexus }", "1:9: the URL to monitor is missing: add url: 'https://…', or nexus: { url: 'https://…' }"),
        (
            "{ url: 'http://a/', nexus: { url: 'http://b/' } }",
            "1:11: url is for a service that is no Nexus: keep url or nexus",
        ),
        (
            "{ url: 'http://a/', route: [] }",
            "1:29: a route switches between two sites, but the file names none: add here and sites",
        ),
    ] {
        let message = load(&format!("pairs: [{pair}]\n{NOTIFY}")).expect_err(pair).to_string();

        assert!(message.starts_with(&format!("/etc/understudy/understudy.yaml:{expected}")), "{pair}: {message}");
    }
    let nobody = check(&loaded("pairs: [{ url: 'http://10.1.0.20/' }]\n"));
    assert!(nobody[0].to_string().contains("error: pairs[0].notify: an outage would not be reported"), "{}", nobody[0]);
}

#[test]
fn what_is_pasted_and_cannot_work_is_refused_with_its_cause() {
    for (pair, cause) in [
        ("  - url: wiki.example.net", "no scheme"),
        ("  - nexus: { url: '10.1.0.20:8081' }", "no scheme"),
        ("\u{a0} - url: 'https://wiki.example.net/'", "plain spaces"),
        ("\u{3000}- url: 'https://wiki.example.net/'", "plain spaces"),
        ("  - url: 'https://${HOST}/'", "placeholder"),
        ("  - url: 'https://ops:secret@wiki.example.net/'", "user: NAME and password"),
        ("  - { url: 'https://wiki.example.net/', user: ops }", "no password"),
        (
            "  - nexus: { url: 'https://example.net/nexus/service/rest/v1/status' }",
            "address, https://example.net/nexus",
        ),
        ("  - nexus: { url: 'https://example.net/repository/npm/' }", "base address, https://example.net"),
    ] {
        let said = match load(&format!("pairs:\n{pair}\n{NOTIFY}")) {
            Ok(loaded) => check(&loaded).iter().flat_map(|found| [&*found.message, &found.remedy]).collect(),
            Err(error) => error.to_string(),
        };

        assert!(said.contains(cause), "{pair}: {said}");
    }
}

#[test]
fn a_login_a_private_ca_and_days_are_taken() {
    let pair = "{ url: 'https://wiki.example.net/', user: ops, password: 'file:wiki', ca: ca.pem }";
    let seldom = "{ name: b, probes: [{ name: web, tcp: { address: 'b:80' }, period: 7d }] }";

    let pairs = loaded(&format!("pairs: [{pair}, {seldom}]\n{NOTIFY}")).config.pairs;

    let ProbeKind::Http(look) = &pairs[0].probes[0].kind else { panic!("{:?}", pairs[0].probes) };
    assert_eq!((look.user.as_deref(), look.ca.as_deref()), (Some("ops"), Some("/etc/understudy/ca.pem".as_ref())));
    assert_eq!(look.password.as_ref().map(ToString::to_string).as_deref(), Some("file:/etc/understudy/wiki"));
    assert_eq!(pairs[1].probes[0].period.0, Duration::from_hours(7 * 24));
}

#[test]
fn several_services_on_one_host_need_no_names() {
    let pairs = ["/", "/wiki/", ":8443/", "/wiki/?a"].map(|rest| format!("{{ url: 'https://example.net{rest}' }}"));

    let loaded = loaded(&format!("pairs: [{}]\n{NOTIFY}", pairs.join(", ")));

    let names: Vec<&str> = loaded.config.pairs.iter().map(|pair| pair.name.as_str()).collect();
    assert_eq!(names, ["example-net", "example-net-wiki", "example-net-8443", "example-net-wiki-2"]);
}
