//! Compares the fake Nexus with recorded answers of a real 3.76.0 and 3.81.1, and runs the probes and the client against each
//! version of the fake.

use std::path::Path;
use std::time::Duration;

use serde_json::Value;
use understudy_clients::nexus::canaries::{BLOB_STORE, CanaryStorage};
use understudy_clients::nexus::{NexusApi, NexusError, ReadOnly, Writable};
use understudy_clients::tls::install_provider;
use understudy_config::Config;
use understudy_core::{Reading, Reason, Site};
use understudy_fakes::compare::{Findings, differences};
use understudy_fakes::effects::Ledger;
use understudy_fakes::nexus::{AnswerFault, Header, Nexus, Timing, Version};
use understudy_fakes::port::loopback;
use understudy_fakes::volume::{ADMIN_PASSWORD, Content, Volume};
use understudy_probes::{Probe, Shared};

fn permit() -> understudy_actions::Permit {
    understudy_actions::Permit::until(tokio::time::Instant::now() + Duration::from_secs(10))
}

#[tokio::test]
async fn the_fake_answers_as_a_real_3_76_0_did() {
    answers_as_recorded(Version::V3_76, "3.76.0").await;
}

#[tokio::test]
async fn the_fake_answers_as_a_real_3_81_1_did() {
    answers_as_recorded(Version::V3_81, "3.81.1").await;
}

async fn answers_as_recorded(version: Version, release: &str) {
    let nexus = started(version, Header::Shown).await;
    let findings = Findings::default();
    let recorded = |file: &str| Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("fixtures/nexus-{release}/{file}"));
    let index = std::fs::read_to_string(recorded("INDEX.tsv")).unwrap();
    let rows: Vec<Vec<&str>> = index.lines().skip(1).map(|line| line.split('\t').collect()).collect();
    assert!(rows.len() > 30, "{rows:?}");

    for row in rows {
        let (file, request) = (row[0], row[1]);
        if request.contains("started with a written frozen.marker") {
            // For the last request.
            ask(&nexus, "PUT /repository/files/k/a%5B2%5D as admin").await;
            nexus.stop().await;
            nexus.volume().write(|content| content.frozen_marker = true);
            nexus.start(nexus.volume()).await.unwrap();
        }
        let answer = ask(&nexus, request).await;

        let text = std::fs::read_to_string(recorded(file)).unwrap();
        let (head, body) = text.split_once("\n\n").unwrap();
        findings.values(file, &head.split(' ').nth(1), &Some(answer.status().as_str()));
        for name in ["Server", "ETag", "WWW-Authenticate"] {
            let real = head.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(": "));
            findings.values(
                &format!("{file}: {name}"),
                &real,
                &answer.headers().get(name).map(|value| value.to_str().unwrap()),
            );
        }
        let ours = answer.text().await.unwrap();
        findings.values(&format!("{file}: is empty"), &(body.trim().is_empty()), &ours.is_empty());
        if let Ok(real) = serde_json::from_str::<Value>(body) {
            compare(&findings, file, &real, &serde_json::from_str(&ours).unwrap_or_default());
        }
    }
    findings.finish();
}

#[tokio::test]
async fn every_probe_finds_each_version_up_and_a_proxy_without_it_down() {
    for (version, header) in each() {
        let nexus = started(version, header).await;
        let (_directory, config) = settings(&nexus);

        assert_eq!(readings(&config).await, [Reading::Up; 4], "{version:?} {header:?}");

        for status in [404, 503] {
            nexus.set_answer_fault(AnswerFault::ProxyError(status.try_into().unwrap()));
            assert_eq!(readings(&config).await, [Reading::Down(Reason::WrongIdentity); 4], "{version:?} {header:?}");
        }
    }
}

#[tokio::test]
async fn the_read_only_mode_is_found_where_it_exists_and_a_404_of_a_proxy_is_no_answer() {
    for (version, header) in each() {
        let nexus = started(version, header).await;
        let (_directory, config) = settings(&nexus);
        let (api, which) = (api(&config).await, format!("{version:?} {header:?}"));

        for _ in 0..2 {
            api.freeze(permit()).await.unwrap();
        }

        if version.has_read_only_mode() {
            assert!(matches!(api.writable().await, Ok(Writable::Frozen { .. })), "{which}");
            let down = [Reason::NotWritable, Reason::CheckFailed, Reason::CanaryRefused].map(Reading::Down);
            assert_eq!(readings(&config).await[1..], down, "{which}");
        } else {
            assert_eq!(api.read_only().await.unwrap(), ReadOnly::Absent, "{which}");
        }
        for _ in 0..2 {
            api.release(permit()).await.unwrap();
        }
        assert_eq!(api.writable().await.unwrap(), Writable::Yes, "{which}");
        nexus.set_answer_fault(AnswerFault::ProxyError(http::StatusCode::NOT_FOUND));
        assert!(matches!(api.read_only().await, Err(NexusError::NotNexus { .. })), "{which}");
        assert!(matches!(api.freeze(permit()).await, Err(NexusError::NotNexus { .. })), "{which}");
        assert!(matches!(api.known("files/a").await, Err(NexusError::NotNexus { .. })), "{which}");
    }
}

#[tokio::test]
async fn files_of_any_name_are_stored_listed_and_found_in_each_version() {
    for (version, header) in each() {
        let nexus = started(version, header).await;
        let (_directory, config) = settings(&nexus);
        let api = api(&config).await;
        let mut names = ["a[2]^|", "100%", "a%20b", "h#? 中;"].map(String::from).to_vec();
        names.extend((0..8).map(|number| format!("plain-{number}")));

        for name in &names {
            api.upload(&format!("files/{name}"), name.clone(), permit()).await.unwrap();
        }

        names.sort();
        let listed: Vec<String> =
            api.assets("files", "").await.unwrap().unwrap().into_iter().map(|asset| asset.path).collect();
        assert_eq!(listed, names, "{version:?} {header:?}");
        for name in &names {
            assert_eq!(api.content(&format!("files/{name}")).await.unwrap(), name.as_bytes());
        }
        assert_eq!(api.known("files/none").await.unwrap(), None);
        let asset = api.page_of_assets("files", None).await.unwrap().0.remove(0);
        let file = api.download(&format!("files/{}", asset.path), 100).await.unwrap();
        assert_eq!((Some(file.sha256), Some(file.bytes)), (asset.checksum.sha256, asset.file_size));
        let found = api.installation().await.unwrap();
        assert_eq!((found.edition.is_some(), found.uses_postgresql), (true, Some(false)));
    }
}

/// Its keys, and the values that do not depend on the machine.
fn compare(findings: &Findings, file: &str, real: &Value, ours: &Value) {
    let invented = differences(real, ours).into_iter().filter(|line| line.contains("only the fake has it"));
    invented.for_each(|line| findings.note(format!("{file}: {line}")));
    for pointer in
        ["/frozen", "/systemInitiated", "/path", "/0/name", "/0/type", "/items/0/path", "/items/0/checksum/sha256"]
    {
        findings.values(&format!("{file}: {pointer}"), &real.pointer(pointer), &ours.pointer(pointer));
    }
    if file.ends_with("check.http") {
        let health = |checks: &Value| -> Vec<(String, Value)> {
            checks.as_object().unwrap().iter().map(|(name, check)| (name.clone(), check["healthy"].clone())).collect()
        };
        findings.values(file, &health(real), &health(ours));
    }
}

/// - `request`: such as `GET /path as admin, frozen`.
async fn ask(nexus: &Nexus, request: &str) -> reqwest::Response {
    let words: Vec<&str> = request.split([' ', ',']).collect();
    let (method, user) = (words[0].parse().unwrap(), words[3]);
    let mut call = reqwest::Client::new().request(method, format!("{}{}", nexus.url(), words[1]));
    if user != "nobody" {
        call = call.basic_auth(user, Some(if request.contains("wrong password") { "wrong" } else { ADMIN_PASSWORD }));
    }
    if words[0] == "PUT" {
        call = call.header("content-type", "text/plain").body("one\n");
    }
    call.send().await.unwrap()
}

fn each() -> impl Iterator<Item = (Version, Header)> {
    Version::ALL.into_iter().flat_map(|version| Header::ALL.map(|header| (version, header)))
}

async fn started(version: Version, header: Header) -> Nexus {
    install_provider();
    let timing = Timing { start: Duration::ZERO, stopping: Duration::ZERO, ..Timing::default() };
    let nexus = Nexus::new("a", loopback(), timing, Ledger::default()).await.unwrap();
    nexus.set_version(version, header);
    let repositories = ["dr-canary", "files"].map(|name| (name.to_owned(), "raw".to_owned())).into();
    nexus.start(Volume::new(Content { repositories, ..Content::default() })).await.unwrap();
    nexus
}

/// A pair with each probe of Nexus, the default checks, and no node id, as `init` writes it.
fn settings(nexus: &Nexus) -> (tempfile::TempDir, Config) {
    let directory = tempfile::tempdir().unwrap();
    let password = directory.path().join("password");
    std::fs::write(&password, ADMIN_PASSWORD).unwrap();
    std::fs::set_permissions(&password, std::os::unix::fs::PermissionsExt::from_mode(0o600)).unwrap();
    let probes = ["status", "writable", "checks", "canary"].map(|kind| format!("{{ name: {kind}, nexus: {kind} }}"));
    let text = format!(
        "{{ site: b, mode: observe, state: {{ file: state }}, self_checks: [], pairs: [{{ name: nexus, probes: [{}], \
           nexus: {{ primary: {1}, standby: {1}, public: {1}, credentials: {{ user: admin, password: 'file:{2}' }} }}, \
           site_down_when: {{ at_least: 1, of: [service] }}, rpo_max: 15m, storage: {{ rbd: {{ images: [p/i] }} }}, \
           verify: {{}}, route: [] }}] }}",
        probes.join(", "),
        format_args!("{{ url: '{}' }}", nexus.url()),
        password.display()
    );
    let path = directory.path().join("understudy.yaml");
    std::fs::write(&path, text).unwrap();
    (directory, Config::load(&path).unwrap().config)
}

async fn api(config: &Config) -> NexusApi {
    let nexus = config.pairs[0].nexus.as_ref().unwrap();
    NexusApi::open(&nexus.primary, nexus.credentials.as_ref()).await.unwrap()
}

async fn readings(config: &Config) -> Vec<Reading> {
    let (pair, mut all) = (&config.pairs[0], Vec::new());
    for settings in &pair.probes {
        let probe = Probe::of_pair(settings, pair, Site::Remote, config, &mut Shared::new()).await.unwrap();
        all.push(probe.measure().await.observation.reading);
    }
    all
}

#[tokio::test]
async fn the_client_finds_out_what_frees_the_canaries() {
    let nexus = started(Version::V3_76, Header::Shown).await;
    let (_directory, config) = settings(&nexus);
    let api = api(&config).await;
    let storage = async || api.canary_storage("dr-canary").await.unwrap();
    let own = || BLOB_STORE.to_owned();

    assert_eq!(storage().await, CanaryStorage::Freed { store: own() });
    nexus.remove_compaction_task();
    assert_eq!(storage().await, CanaryStorage::NotFreed { store: own() });
    nexus.keep_canaries_in_default_store();
    assert_eq!(storage().await, CanaryStorage::NotFreed { store: "default".into() });
    nexus.set_read_only_mode();
    assert_eq!(storage().await, CanaryStorage::SchedulesHidden);
    nexus.remove_canary_repository();
    assert_eq!(storage().await, CanaryStorage::NoRepository);
}
