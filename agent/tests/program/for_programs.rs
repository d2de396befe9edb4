//! What other programs use: the OpenAPI document, `--json`, `--server`, and OTLP. All against the real daemon.

mod daemon;
mod otlp;
mod schema;

use std::io::{BufRead as _, BufReader};
use std::process::{Output, Stdio};

use daemon::Daemon;
use serde_json::{Value, json};

fn ended(output: &Output) -> (i32, String) {
    (output.status.code().unwrap(), String::from_utf8_lossy(&output.stdout).into_owned())
}

fn json_of(output: &Output) -> Value {
    serde_json::from_slice(&output.stdout).unwrap_or_else(|error| panic!("{error}: {output:?}"))
}

#[tokio::test]
async fn every_operation_of_the_openapi_document_answers_as_it_is_described() {
    understudy_clients::tls::install_provider();
    let daemon = Daemon::after_a_takeover();
    let document = json_of(&daemon.local(&["schema", "--openapi"]));
    let tls = understudy_clients::tls::trust(Some(&daemon.file("tls.crt"))).unwrap();
    let client = reqwest::Client::builder().no_proxy().tls_backend_preconfigured(tls).build().unwrap();
    let command = json!({ "pair": "nexus-ddrs", "order": { "order": "pause", "reason": "upgrade" } });
    let paths = document["paths"].as_object().unwrap();
    assert!(paths.len() >= 9, "{paths:?}");

    for (path, methods) in paths {
        let (method, operation) = methods.as_object().unwrap().iter().next().unwrap();
        let required = operation["parameters"].as_array().unwrap().iter().filter(|one| one["required"] == true);
        let mut url = format!("{}{path}?", daemon.url);
        for name in required.map(|parameter| parameter["name"].as_str().unwrap()) {
            url = match name {
                "pair" => url.replace("{pair}", "nexus-ddrs"),
                "run" => url.replace("{run}", "nexus-ddrs-1"),
                "period" => format!("{url}period=year"),
                _ => format!("{url}{name}=0123456789"),
            };
        }
        let conforms = |value: &Value, part: &Value| {
            let schema = &part["content"]["application/json"]["schema"];
            assert!(schema.is_object(), "{path}: {part}");
            schema::check(value, schema, &document, path).unwrap_or_else(|why| panic!("{why}"));
        };
        let request = || if method == "post" { client.post(&url).json(&command) } else { client.get(&url) };
        operation.get("requestBody").into_iter().for_each(|body| conforms(&command, body));

        let (known, unknown) = (request().bearer_auth("olga-may-operate").send().await, request().send().await);

        let (known, unknown) = (known.unwrap(), unknown.unwrap());
        assert_eq!(known.status(), 200, "{url}");
        let mut answer: Value = known.json().await.unwrap();
        conforms(&answer, &operation["responses"]["200"]);
        if operation.get("security").is_none() {
            assert_eq!(unknown.status(), 401, "{url}");
            conforms(&unknown.json().await.unwrap(), &operation["responses"]["default"]);
        }
        if path == "/v1/status" {
            answer["view"]["pairs"][0]["run"]["epoch"] = json!("one");
            let status = &document["components"]["schemas"]["Status"];
            assert!(schema::check(&answer, status, &document, path).is_err(), "the check finds nothing");
        }
    }
}

#[test]
fn the_command_line_reaches_a_remote_daemon_with_a_token() {
    let daemon = Daemon::after_a_takeover();

    for words in [&["history"][..], &["report"], &["report", "nexus-ddrs-1", "--html=zh"]] {
        let (local, remote) = (ended(&daemon.local(words)), ended(&daemon.remote("viewer", words)));
        assert!(local == remote && local.0 == 0 && local.1.contains("nexus-ddrs-1"), "{words:?}: {local:?} {remote:?}");
    }
    assert_eq!(
        json_of(&daemon.remote("viewer", &["report", "--period", "year", "--json"]))["pairs"][0]["pair"],
        "nexus-ddrs"
    );
    let (code, status) = ended(&daemon.remote("viewer", &["status", "--require-protected"]));
    assert!(
        code == 5 && status.contains("nexus-ddrs  UNPROTECTED") && status.contains("lack `takeover: clone`"),
        "{status}"
    );

    let pause = ["pause", "nexus-ddrs", "--reason", "upgrade"];
    assert_eq!(["not-ascii", "viewer", "operator"].map(|token| ended(&daemon.remote(token, &pause)).0), [3, 3, 0]);
    assert_eq!(json_of(&daemon.local(&["why", "nexus-ddrs", "--json"]))["pause"]["by"], "token olga");

    assert_eq!(ended(&daemon.remote("viewer", &["journal", "verify"])).0, 2, "it would verify the wrong journal");
    let plain = daemon.url.replace("https", "http");
    assert_eq!(ended(&daemon.local(&["status", "--server", &plain, "--token-file", "viewer"])).0, 2);
    assert_eq!(ended(&daemon.local(&["status", "--server", &daemon.url, "--token-file", "viewer"])).0, 4, "unknown CA");
}

#[test]
fn with_json_a_command_prints_one_document_and_nothing_else() {
    let daemon = Daemon::after_a_takeover();

    for (words, pointer) in [
        (&["status"][..], "/view/pairs/0/protection/state"),
        (&["silence", "nexus-ddrs", "--for", "1h"], "/answers/0/answer"),
        (&["check", "--explain"], "/pairs/0/name"),
        (&["capture", "--list"], "/0/versions"),
        (&["preflight"], "/0/pair"),
        (&["report"], "/approver"),
        (&["journal", "verify"], "/sound"),
        (&["completions", "bash"], "/script"),
    ] {
        let printed = json_of(&daemon.local(&[words, &["--json"]].concat()));

        assert!(printed.pointer(pointer).is_some_and(|value| !value.is_null()), "{words:?}: {printed}");
    }
}

#[test]
fn the_report_of_a_period_is_written_as_html_in_both_languages_and_as_json() {
    let daemon = Daemon::after_a_takeover();
    assert_eq!(ended(&daemon.local(&["status"])).0, 0);

    let (code, paths) = ended(&daemon.local(&["report", "--period", "year"]));

    let files: Vec<String> = paths.lines().map(|path| std::fs::read_to_string(daemon.file(path)).unwrap()).collect();
    assert!(code == 0 && files[0].contains("Time protected") && files[1].contains("受保护时间"), "{paths}");
    let report: Value = serde_json::from_str(&files[2]).unwrap();
    let journal = std::fs::read_to_string(daemon.file("state/journal-000001.jsonl")).unwrap();
    assert!(journal.contains(report["journal"][1]["hash"].as_str().unwrap()));
    assert_eq!(["week", "1999"].map(|period| ended(&daemon.local(&["report", "--period", period])).0), [2, 2]);
}

#[test]
fn with_json_notify_test_lists_each_receiver_and_whether_it_was_reached() {
    let daemon = Daemon::prepare(true);
    let settings = std::fs::read_to_string(daemon.file("understudy.yaml")).unwrap();
    let two = settings.replace("{ command: [/bin/true] }", "{ command: [/bin/true] }, { command: [/bin/false] }");
    std::fs::write(daemon.file("understudy.yaml"), two).unwrap();

    let output = daemon.local(&["notify", "test", "--json"]);

    let receivers = json_of(&output);
    let delivered: Vec<&Value> = receivers.as_array().unwrap().iter().map(|one| &one["delivered"]).collect();
    assert_eq!((ended(&output).0, delivered), (5, vec![&json!(true), &json!(false)]));
    assert!(receivers[1]["receiver"].is_string() && receivers[1]["detail"].is_string(), "{receivers}");
}

#[test]
fn with_json_status_watch_prints_a_line_for_each_update_and_outlasts_the_daemon() {
    let daemon = Daemon::after_a_takeover();
    let mut watch = daemon.command(&["status", "--watch", "--json"]).stdout(Stdio::piped()).spawn().unwrap();
    let lines = BufReader::new(watch.stdout.take().unwrap()).lines().take(60);
    let mut updates = lines.map(|line| serde_json::from_str::<Value>(&line.unwrap()).ok());

    let first = updates.next().flatten();
    drop(daemon);
    let last = updates.find(|update| update.as_ref().is_none_or(|update| update["view"].is_null())).flatten();

    watch.kill().unwrap();
    watch.wait().unwrap();
    assert_eq!(first.unwrap()["view"]["pairs"][0]["name"], "nexus-ddrs");
    assert!(last.unwrap()["error"].is_string());
}

#[test]
fn with_json_init_names_its_settings_and_what_is_missing_and_reports_progress_elsewhere() {
    let machine = Daemon::prepare(true);
    let sites = ["--active", "gz=no-kubeconfig", "--standby", "sh=no-kubeconfig"];
    let nexus = ["--nexus", "nexus-dr/nexus-ddrs", "--url", "https://127.0.0.3:9/"];

    let output = machine.local(&[&["init", "made", "--yes", "--json"][..], &sites, &nexus].concat());

    let printed = json_of(&output);
    assert!(machine.file(printed["settings"].as_str().unwrap()).is_file(), "{printed}");
    assert!(printed["missing"].to_string().contains("--notify"), "{printed}");
    assert_eq!((ended(&output).0, &printed["preflight"]), (5, &json!([])));
    assert!(String::from_utf8_lossy(&output.stderr).contains("made/sh"), "{output:?}");
}

#[test]
fn the_version_is_followed_by_what_it_was_built_from() {
    let (code, version) = ended(&Daemon::prepare(true).local(&["--version"]));

    let origin = version.strip_prefix(concat!("understudy ", env!("CARGO_PKG_VERSION"), " ("));
    assert!(code == 0 && origin.is_some_and(|origin| origin.len() > 8 && origin.ends_with(")\n")), "{version}");
}
