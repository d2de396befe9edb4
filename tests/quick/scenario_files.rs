//! The scenario file format: what is rejected, and that a scenario can fail.

use std::path::Path;

use understudy_agent::parse_commands;
use understudy_config::Document;
use understudy_scenario::*;

fn read(text: &str) -> Result<Scenario, String> {
    let read: Document<file::File> = Document::from_text("s.yaml", text).map_err(|error| error.to_string())?;
    Scenario::of(Path::new("s.yaml"), &read, parse_commands).map_err(|problem| problem.to_string())
}

fn refusal(text: &str) -> String {
    read(text).expect_err("it must be refused")
}

fn failures(text: &str) -> Vec<String> {
    let played = play(&read(text).expect("it can be read"));
    played.failures.into_iter().map(|f| format!("{}: {} / {}", f.line, f.expected, f.found)).collect()
}

#[test]
fn an_error_is_reported_with_its_line_and_the_fix() {
    for (text, message) in [
        ("timeline:\n  - { at: 5, see: { a: down } }", "s.yaml:2:11: 5 has no unit: write 5s, 5m or 5ms"),
        ("timeline:\n  - { at: 0s, sea: { a: down } }", "s.yaml:2:15: unknown key \"sea\": did you mean \"see\"?"),
        (
            "timeline:\n  - { at: 0s, see: { wob: down } }",
            "s.yaml:2:22: no probe, self-check, witness or site is called \"wob\": write one of own-api",
        ),
        ("timeline:\n  - { at: 0s, see: { a: dwn } }", "s.yaml:2:22: \"dwn\" is not a reading: write up"),
        (
            "timeline:\n  - { at: 0s, see: { peer: down } }",
            "s.yaml:2:22: peer is a mirror probe, which never says Down",
        ),
        (
            "timeline:\n  - { at: 0s, expect: { verdict: Dead } }",
            "s.yaml:2:25: \"Dead\" is not a valid verdict: write one of Up",
        ),
        ("timeline:\n  - { at: 0s, expect: {} }", "s.yaml:2:15: no expectation here"),
        ("timeline:\n  - { at: 0s }", "s.yaml:2:7: this entry is empty"),
        (
            "timeline:\n  - { at: 2s, see: { a: up } }\n  - { at: 1s, see: { a: up } }",
            "s.yaml:3:7: this time is before that of the entry above",
        ),
        (
            "timeline:\n  - { at: 0s, steps: { promot: hangs } }",
            "s.yaml:2:24: no step is called \"promot\": write one of fence",
        ),
        (
            "timeline:\n  - { at: 0s, steps: { fence: done } }",
            "s.yaml:2:24: write `confirmed` or `not confirmed` for the fence",
        ),
        ("timeline:\n  - { at: 0s, steps: { recheck: done } }", "s.yaml:2:24: recheck depends on what the probes see"),
        ("timeline:\n  - { at: 0s, order: dance }", "s.yaml:2:15: unrecognized subcommand 'dance'"),
        ("timeline:\n  - { at: 0s, order: status }", "s.yaml:2:15: \"status\" is not an operator command"),
        ("timeline:\n  - { at: 0s, order: 'deny nexus-1 --reason \"no' }", "s.yaml:2:15: a quote is not closed"),
        ("timeline:\n  - { at: 0s, by: anna }", "s.yaml:2:5: `by` and `refused` need an `order`"),
        (
            "timeline:\n  - { at: 0s, pair: other, see: { a: up } }",
            "s.yaml:2:15: no pair is called \"other\": write one of nexus",
        ),
        ("policy: { mode: fast }\ntimeline: []", "s.yaml:1:11: \"fast\" is not a valid mode: write one of observe"),
        (
            "config: nowhere.yaml\ntimeline: []",
            "s.yaml:1:1: failed to load this configuration: failed to read nowhere.yaml",
        ),
        ("pairs: []\ntimeline: []", "s.yaml:1:1: no pair: name at least one"),
        ("until: 1s\ntimeline:\n  - { at: 2s, see: { a: up } }", "s.yaml:1:1: the scenario ends before its last entry"),
        (
            "timeline:\n  - { at: 0s, mirror: { image: x } }",
            "s.yaml:2:25: no image is called \"x\": write one of myblock/nexus",
        ),
        ("timeline:\n  - { at: 0s, wall_clock: 3s }", "s.yaml:2:15: \"3s\" has no sign"),
        ("timeline:\n  - { at: 0s, daemon: sleeps }", "s.yaml:2:15: \"sleeps\" cannot happen to the daemon"),
    ] {
        let reported = refusal(text);

        assert!(reported.starts_with(message), "{text}\n  expected {message}\n  told     {reported}");
    }
}

#[test]
fn a_verdict_that_is_not_as_expected_is_reported_with_what_was_found() {
    let reported =
        failures("timeline:\n  - { at: 0s, see: { a: down } }\n  - { at: 30s, expect: { verdict: SiteDown } }");

    assert_eq!(reported.len(), 1);
    assert!(
        reported[0].starts_with("3: verdict SiteDown / Suspect since 10.0 s (web is Down(refused)"),
        "{reported:?}"
    );
}

#[test]
fn a_time_that_is_off_by_more_than_a_second_is_reported() {
    let at = |since: &str| {
        failures(&format!(
            "timeline:\n  - {{ at: 0s, see: {{ a: down }} }}\n  - {{ at: 3m, expect: {{ since: {since} }} }}"
        ))
    };

    assert_eq!(at("1m 40s"), [""; 0]);
    assert_eq!(at("1m 38s").len(), 1);
}

#[test]
fn a_violated_never_is_reported_once_with_its_time() {
    let reported = failures(
        "timeline:\n  - { at: 0s, see: { a: down } }\nuntil: 10m\nnever:\n  - { verdict: SiteDown, asked: failover }",
    );

    assert_eq!(reported, ["5: never: verdict SiteDown, asked: failover / this is the case now"]);
}

#[test]
fn a_site_can_go_by_its_name() {
    let reported = failures(
        "timeline:\n  - { at: 0s, see: { standby-b: up } }\n  - { at: 1m, expect: { role: standby-b, signals: { web-b: up } } }",
    );

    assert_eq!(reported, ["3: role B / A"]);
}

#[test]
fn a_command_that_is_wrongly_accepted_or_refused_is_reported() {
    let reported = failures(
        "timeline:\n  - { at: 0s, order: pause, refused: not now }\n  - { at: 1s, order: unblock nexus }\n  - { at: 2s, order: unblock nexus, refused: because }",
    );

    assert_eq!(reported.len(), 3, "{reported:?}");
    assert!(reported[0].starts_with("2: refused: \"not now\" / accepted: paused"), "{reported:?}");
    assert!(reported[1].starts_with("3: the command is accepted / refused: no recovery block"), "{reported:?}");
}

#[test]
fn the_same_scenario_gives_the_same_result() {
    let scenario =
        read("timeline:\n  - { at: 0s, see: { a: down } }\n  - { at: 5m, expect: { verdict: SiteDown } }").unwrap();

    let (one, two) = (play(&scenario), play(&scenario));

    assert_eq!((one.failures.clone(), one.transcript.clone(), one.events), (two.failures, two.transcript, two.events));
    assert_eq!(render_report(&scenario, &one), render_report(&scenario, &play(&scenario)));
}

#[test]
fn the_picture_shows_the_signals_the_verdict_and_the_place_of_the_failure() {
    let scenario =
        read("timeline:\n  - { at: 0s, see: { a: down } }\n  - { at: 2m, expect: { verdict: Up } }").unwrap();

    let shown = render_report(&scenario, &play(&scenario));

    let row =
        |label: &str| shown.lines().find(|line| line.trim_start().starts_with(label)).unwrap_or_default().to_owned();
    assert!(row("web ").contains("+++") && row("web ").ends_with("---"), "{shown}");
    assert!(row("verdict").contains("Us") && row("verdict").ends_with("DD"), "{shown}");
    assert!(shown.lines().any(|line| line.trim() == "^"), "{shown}");
    assert!(shown.contains("s.yaml:3: at 2 min 00 s"), "{shown}");
}

#[test]
fn rounds_and_gates_are_in_the_messages_and_not_in_the_picture() {
    let scenario = read(
        "timeline:\n  - { at: 0s, see: { a: down } }\n  - { at: 2m, order: approve nexus-1 }\n  - { at: 3m, expect: { run: going on } }",
    )
    .unwrap();

    let played = play(&scenario);

    let shown = render_report(&scenario, &played);
    for part in ["hold-down: round", "gates checked at"] {
        assert!(played.transcript.iter().any(|(_, line)| line.contains(part)), "{part}");
        assert!(!shown.contains(part), "{shown}");
    }
}

#[test]
fn the_rules_of_a_configuration_are_those_that_are_used() {
    let dir = tempfile::tempdir().unwrap();
    let example = Path::new(env!("CARGO_MANIFEST_DIR")).join("../config/example.yaml");
    std::fs::copy(example, dir.path().join("understudy.yaml")).unwrap();
    let path = dir.path().join("s.yaml");
    std::fs::write(
        &path,
        "config: understudy.yaml\ntimeline:\n  - { at: 0s, see: { a: down, witnesses: down } }\n  - { at: 10m, expect: { verdict: SiteDown } }\n",
    )
    .unwrap();

    let scenario = load(&path, parse_commands).unwrap();

    assert_eq!(scenario.policy.pairs[0].name.as_str(), "nexus-ddrs");
    assert_eq!(play(&scenario).failures, []);
}
