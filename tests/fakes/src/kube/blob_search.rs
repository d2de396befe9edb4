//! What the scripts that search a blob store print in the pod of a fake Nexus. All blobs lie in one directory.

use std::fmt::Write as _;

use understudy_clients::clock;
use understudy_clients::nexus::canaries::BLOB_STORE;

use crate::volume::Content;

const DIRECTORY: &str = "/nexus-data/blobs/default/content/vol-01/chap-01";

/// None if the `exec` with this query runs another script.
pub(super) fn output(query: &str, content: &Content) -> Option<String> {
    let words = url::form_urlencoded::parse(query.as_bytes()).filter(|(key, _)| key == "command");
    let words: Vec<_> = words.map(|(_, word)| word).collect();
    let [_shell, _flag, script, _name, _volume, arguments @ ..] = &words[..] else { return None };
    let listed = if script.contains("#empty") && script.contains("-exec cat") {
        properties(content, arguments.first()?.parse().ok()?)
    } else if script.contains("chap-[0-9][0-9]") {
        format!("{DIRECTORY}\0")
    } else if script.contains("-name content -print0") {
        ["default", BLOB_STORE].map(|store| format!("/nexus-data/blobs/{store}/content\0")).concat()
    } else {
        return None;
    };
    Some(listed + "#end\n")
}

/// The properties files that were written in the last `minutes`.
fn properties(content: &Content, minutes: i64) -> String {
    let since_s = clock::timestamp().as_second() - minutes * 60;
    let mut text = String::new();
    for (name, blob) in content.artifacts.iter().filter(|(_, blob)| blob.modified >= since_s) {
        let Some((repository, path)) = name.split_once('/').filter(|_| blob.bytes.is_some()) else {
            text += "#empty\n";
            continue;
        };
        let (sha1, size, created_ms) = (&blob.digests.sha1, blob.length, blob.modified * 1000);
        writeln!(
            text,
            "#blob\nsha1={sha1}\n@BlobStore.blob-name=/{path}\nsize={size}\ncreationTime={created_ms}\n@Bucket.repo-name={repository}"
        )
        .expect("writing into a string does not fail");
    }
    text
}
