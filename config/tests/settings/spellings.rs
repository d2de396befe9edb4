//! Natural spellings mean the same as the full one, and each refusal points to the key that is wrong.

use understudy_config::{Config, Loaded, check_settings};
use understudy_core::Purpose;

const SITES: &str = "here: west\nsites: { east: { nexus: 10.1.0.20 }, west: { nexus: 10.2.0.20 } }\nnotify: [{ webhook: 'https://n.test/' }]\n";
const NOTIFY: &str = "notify: [{ webhook: 'https://n.test/' }]\n";
const SWITCH: &str = "  - url: 'https://www.test/'\n    route: { webhook: 'https://lb.test/' }\n";

#[test]
fn a_natural_spelling_gives_the_same_settings_as_the_full_one() {
    let url = "url: 'https://a.test/'";
    for (natural, full) in [
        ("pairs: ['https://a.test/']".to_owned(), format!("pairs: [{{ {url} }}]")),
        ("pairs: [{ nexus: 'https://a.test/' }]".into(), format!("pairs: [{{ nexus: {{ {url} }} }}]")),
        (pair("expect: 200"), pair("expect: [200]")),
        (pair("expect: '200'"), pair("expect: [200]")),
        (pair("expect: [200-202, '401']"), pair("expect: [200, 201, 202, 401]")),
        (pair("expect: 3XX"), pair("expect: 300-399")),
        (pair("flap: { changes: '5' }"), pair("flap: { changes: 5 }")),
        (pair("contains: !str 5"), pair("contains: '5'")),
        (pair("body: { id: 0x1234567890abcdef1234 }"), pair("body: { id: '0x1234567890abcdef1234' }")),
        (pair("method: post"), pair("method: POST")),
        (pair("headers: { x-version: 2, dnt: true }"), pair("headers: { x-version: '2', dnt: 'true' }")),
        (pair("redirects_to: b.test"), pair("redirects_to: [b.test]")),
        (pair("expect_json: { pointer: /a, equals: 1 }"), pair("expect_json: [{ pointer: /a, equals: 1 }]")),
        (pair("notify: { webhook: 'https://n.test/' }"), pair("notify: [{ webhook: { url: 'https://n.test/' } }]")),
        (pair("") + "\nheartbeat: 'https://h.test/'", pair("") + "\nheartbeat: { url: 'https://h.test/' }"),
        (
            "pairs: [{ name: a, probes: [{ name: w, http: 'https://a.test/' }, { name: t, tcp: 'a.test:1' }] }]".into(),
            format!(
                "pairs: [{{ name: a, probes: [{{ name: w, http: {{ {url} }} }}, {{ name: t, tcp: {{ address: 'a.test:1' }} }}] }}]"
            ),
        ),
    ] {
        assert_eq!(loaded(&natural).config, loaded(&full).config, "{natural}");
    }
}

#[test]
fn the_keys_of_a_body_are_the_users_own() {
    let body = serde_json::json!({ "expect": 200, "method": "post", "webhook": "x", "notify": { "key": "file:y" } });

    let loaded = loaded(&pair(&format!("body: {body}")));

    assert_eq!(loaded.config.pairs[0].request_to_active().unwrap().body, Some(body));
}

#[test]
fn each_refusal_points_to_the_line_of_its_key() {
    for (wrong, words) in [
        ("expect: ok", "whole number"),
        ("expect: 299-200", "whole number"),
        ("period: 5", "no unit"),
        ("timeout: soon", ""),
        ("contains: [a]", ""),
        ("method: FETCH", "not a known method"),
        ("headers: { authorization: Bearer x }", "clear text"),
        ("secret_headers: { authorization: hush }", "by reference"),
        ("expect_json: { pointer: status, equals: UP }", "not a JSON pointer"),
        ("expect_json: { path: /status }", "unknown key"),
        ("expect_text: '(a'", "not a regular expression"),
        ("max_response_time: 500", "no unit"),
        ("redirects_to: 'https://b.test/'", "not a host"),
        ("password: hush", "by reference"),
        ("user: [a]", ""),
    ] {
        let watched = format!("{NOTIFY}\n\npairs:\n  - url: 'https://a.test/'\n    name: a\n    {wrong}\n");
        for text in [watched, format!("{SITES}pairs:\n{SWITCH}    {wrong}\n")] {
            let refusals = refusals(&text);

            assert_eq!(refusals.len(), 1, "{text}\n{refusals:#?}");
            assert!(refusals[0].starts_with("u.yaml:7:") && refusals[0].contains(words), "{text}\n{refusals:#?}");
            assert!(!refusals[0].contains("hush"), "{refusals:#?}");
        }
    }
}

#[test]
fn a_longest_response_time_gets_a_timeout_and_a_period_that_leave_room_for_it() {
    for (keys, expected) in [
        ("max_response_time: 500ms", ("3s", "5s")),
        ("max_response_time: 10s", ("11s", "11s")),
        ("max_response_time: 10s, period: 1m", ("11s", "1m")),
        ("timeout: 20s", ("20s", "20s")),
    ] {
        let loaded = loaded(&pair(keys));

        let probe = &loaded.config.pairs[0].probes[0];
        assert_eq!((&*probe.timeout.to_string(), &*probe.period.to_string()), expected);
        assert_eq!(refusals(&(NOTIFY.to_owned() + &pair(keys))), [""; 0]);
    }
}

#[test]
fn a_file_with_sites_also_watches_urls_under_their_own_names() {
    let text = format!("{SITES}pairs:\n  - 'https://wiki.test/'\n{SWITCH}  - nexus: {{ url: 'https://nexus.test' }}\n");

    let (loaded, policy) = (loaded(&text), loaded(&text).policy());

    let pairs: Vec<_> =
        policy.pairs.iter().map(|pair| (pair.plan.purpose, pair.sites.remote.as_deref().unwrap())).collect();
    assert_eq!(pairs, [(Purpose::Watch, "wiki.test"), (Purpose::Route, "east"), (Purpose::Watch, "nexus.test")]);
    assert_eq!(refusals(&text), [""; 0]);
    assert_eq!(refusals(&format!("{SITES}pairs: ['https://wiki.test/']")), [""; 0]);
    assert!(
        refusals(&format!("{SITES}pairs: [{{ nexus: 'https://nexus.test', mode: auto }}]"))[0]
            .contains("storage is missing")
    );
    assert_eq!(self::loaded(&loaded.effective()).config, loaded.config);
}

fn pair(keys: &str) -> String {
    format!("pairs: [{{ url: 'https://a.test/', {keys} }}]")
}

fn loaded(text: &str) -> Loaded {
    Config::from_text("u.yaml", text, []).unwrap_or_else(|error| panic!("{text}\n{error}"))
}

/// The error of loading, or else those of the checks.
pub fn refusals(text: &str) -> Vec<String> {
    match Config::from_text("u.yaml", text, []) {
        Ok(loaded) => {
            check_settings(&loaded).iter().filter(|found| found.is_error()).map(ToString::to_string).collect()
        }
        Err(error) => vec![error.to_string()],
    }
}
