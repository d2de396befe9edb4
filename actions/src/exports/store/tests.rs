use std::os::unix::fs::PermissionsExt as _;

use super::super::testing::{Sites, password};
use super::*;
use crate::testing::secret_file;

/// Written by the first release that stored versions, with the 64-character key `0123…`.
const SEALED: &str = include_str!("sealed-format-1.txt");

fn store(sites: &Sites) -> Store {
    Store::of(&sites.ctx.pair, sites.state()).unwrap()
}

#[tokio::test]
async fn the_newest_versions_are_kept_and_always_the_newest_proven_one() {
    let sites = Sites::new("keep: 2");
    sites.round().await.unwrap();
    *sites.refuses.lock().unwrap() = Some("/secrets/root");

    for password in ["b25l", "dHdv", "dGhyZWU="] {
        sites.change_password(password);
        sites.round().await.unwrap();
    }

    let kept = versions(&sites.ctx.pair, sites.state());
    let numbers: Vec<_> = kept.iter().map(|version| number_of(&version.name).unwrap()).collect();
    assert_eq!(numbers, [4, 3, 1]);
    assert!(matches!(kept[2].trial, Validation::Proven { .. }));
}

#[tokio::test]
async fn only_the_daemon_can_read_a_version() {
    let sites = Sites::new("");
    sites.round().await.unwrap();

    let mut folders = vec![sites.state().join("exports")];
    while let Some(folder) = folders.pop() {
        assert_eq!(std::fs::metadata(&folder).unwrap().permissions().mode() & 0o777, 0o700, "{folder:?}");
        for entry in std::fs::read_dir(folder).unwrap() {
            let path = entry.unwrap().path();
            if path.is_dir() {
                folders.push(path);
            } else {
                assert_eq!(std::fs::metadata(&path).unwrap().permissions().mode() & 0o777, 0o600, "{path:?}");
            }
        }
    }
}

#[tokio::test]
async fn a_version_that_a_crash_left_incomplete_is_ignored() {
    let sites = Sites::new("");
    sites.round().await.unwrap();
    let left = store(&sites).folder.join(UNNAMED);
    std::fs::create_dir_all(left.join(OBJECTS)).unwrap();
    std::fs::write(left.join(VERSION), "{").unwrap();
    assert_eq!(versions(&sites.ctx.pair, sites.state()).len(), 1);

    sites.change_password("bmV3");
    sites.round().await.unwrap();

    assert_eq!(versions(&sites.ctx.pair, sites.state()).len(), 2);
    assert!(!left.exists());
}

#[tokio::test]
async fn two_do_not_write_at_the_same_time() {
    let sites = Sites::new("");
    let _other = store(&sites).lock().unwrap();

    let refused = sites.round().await.unwrap_err().to_string();

    assert!(refused.contains("another process"), "{refused}");
}

#[tokio::test]
async fn a_child_process_that_shares_the_file_does_not_keep_the_lock() {
    let sites = Sites::new("");
    let lock = store(&sites).lock().unwrap();
    let _of_the_child = lock.0.try_clone().unwrap();

    drop(lock);

    assert!(store(&sites).lock().is_ok());
}

#[tokio::test]
async fn a_version_of_a_newer_release_is_left_alone_and_said_so() {
    let sites = Sites::new("");
    sites.round().await.unwrap();
    let newest = versions(&sites.ctx.pair, sites.state()).remove(0);
    let label = store(&sites).folder.join(newest.name).join(VERSION);
    let text = std::fs::read_to_string(&label).unwrap();
    std::fs::write(&label, text.replace("\"format\":1", "\"format\":2")).unwrap();

    let read = versions(&sites.ctx.pair, sites.state()).remove(0);

    assert!(matches!(&read.trial, Validation::Refused { why } if why.contains("a newer release")), "{read:?}");
    assert!(sites.in_use().version.is_none());
}

#[tokio::test]
async fn a_version_of_the_first_format_is_read() {
    let key = secret_file(&"0123456789abcdef".repeat(4));
    let sites = Sites::new(&format!("encryption_key: 'file:{}'", key.path().display()));
    let version = store(&sites).folder.join("000007-20261224T120301Z");
    std::fs::create_dir_all(version.join(OBJECTS)).unwrap();
    let write = |file: &str, content: &[u8]| std::fs::write(version.join(file), content).unwrap();
    write(VERSION, br#"{"changes":["Secret root is new"],"format":1,"taken":"2026-12-24T12:03:01Z"}"#);
    write(TRIAL, br#"{"result":"proven","at":"2026-12-24T12:03:02Z"}"#);
    for (n, line) in SEALED.lines().enumerate() {
        let content = base64::Engine::decode(&base64::engine::general_purpose::STANDARD, line).unwrap();
        write(&if n == 3 { RESOURCE.to_owned() } else { format!("{OBJECTS}/{n:03}-object.json") }, &content);
    }

    let used = sites.in_use();

    assert_eq!(used.unusable, Vec::<String>::new());
    assert_eq!(used.version.as_ref().unwrap().changes, ["Secret root is new"]);
    assert_eq!(password(&used), "Zm9ybWF0LTE=");
}
