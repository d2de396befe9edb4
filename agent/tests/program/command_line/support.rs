//! The support bundle has what a maintainer needs, and none of the secrets that are planted around it.

use std::collections::BTreeMap;
use std::os::unix::fs::PermissionsExt;

use super::*;

const RECEIVERS: &str = r#"
notify:
  - webhook:
      url: "http://127.0.0.5:9/hook/Planted7-path?key=Planted7-query"
      headers: { X-Team: "of Planted7-header" }
      secret_headers: { Authorization: "file:my token", X-Other: "env:OTHER_TOKEN" }
      body: { routing: [Planted7-body] }
  - command: [/bin/true, --password, planted-argument, --keyring, FOLDER/keyring, "--kubeconfig=FOLDER/kubeconfig"]
"#;
const FILES: [(&str, &str); 4] = [
    ("my token", "planted \"file\"\n"),
    ("keyring", "[client.a]\n key = planted-keyring==\n"),
    ("kubeconfig", "users:\n- user:\n    token: planted-kubeconfig\n"),
    ("state/nexus/nexus.passwords", "planted-state"),
];
const REPEATED: &str = "ticket 4711: Basic plantedAA== Planted7-path Planted7-query Planted7-header Planted7-body planted-argument planted \"file\" \
                        planted-variable planted-keyring== planted-kubeconfig https://me:planted@lb.example/planted";

#[test]
fn a_bundle_has_no_secret_whether_the_daemon_runs_is_down_or_has_wrong_settings() {
    let place = Place::new(RECEIVERS);
    let settings = fs::read_to_string(&place.config).unwrap().replace("FOLDER", path(place.dir.path()));
    fs::write(&place.config, &settings).unwrap();
    fs::create_dir_all(place.state().join("nexus")).unwrap();
    fs::set_permissions(place.state(), fs::Permissions::from_mode(0o700)).unwrap();
    for (file, content) in FILES.map(|(name, content)| (place.dir.path().join(name), content)) {
        fs::write(&file, content).unwrap();
        fs::set_permissions(file, fs::Permissions::from_mode(0o600)).unwrap();
    }
    let mut daemon = place.start_with(|command| _ = command.env("OTHER_TOKEN", "Bearer planted-variable"));
    assert_eq!(code(&place.understudy(&["pause", "--reason", REPEATED])), DONE);

    let running = bundle(&place);
    daemon.terminate();
    daemon.ended();
    let down = bundle(&place);
    fs::write(&place.config, settings.clone() + "password: planted-mistake\n").unwrap();
    let wrong = bundle(&place);
    fs::write(&place.config, settings + "no-yaml: [\n").unwrap();
    let unparsed = bundle(&place);

    assert!(running["status.txt"].contains("ticket 4711") && down["README.txt"].contains("incomplete: status"));
    assert!(down["settings.json"].contains("http://127.0.0.5:9/") && wrong["README.txt"].contains("understudy check"));
    for files in [running, down, wrong, unparsed] {
        assert!(files["journal.jsonl"].contains("ticket 4711") && files["log.txt"].contains("ticket 4711"));
        files.iter().for_each(|(name, text)| assert!(!text.contains("lanted"), "{name}: {text}"));
    }
}

#[test]
fn a_bundle_replaces_no_file() {
    let place = Place::new("");

    assert_eq!(code(&place.understudy(&["support-bundle", path(&place.config)])), USAGE);
    assert_eq!(code(&place.understudy(&["check"])), DONE);
}

fn bundle(place: &Place) -> BTreeMap<String, String> {
    let mut command = place.command(&["support-bundle", "-", "--log", path(&place.dir.path().join("log"))]);
    let output = command.env("OTHER_TOKEN", "Bearer planted-variable").output().unwrap();
    assert_eq!(code(&output), DONE, "{}", errors(&output));
    let mut archive = tar::Archive::new(flate2::read::GzDecoder::new(&output.stdout[..]));
    let files = archive.entries().unwrap().map(Result::unwrap);
    files
        .map(|file| {
            (file.path().unwrap().file_name().unwrap().display().to_string(), std::io::read_to_string(file).unwrap())
        })
        .collect()
}
