//! `rbd diff`, `export`, `export-diff` and `import-diff`.
//!
//! The bytes of an image are its [`Content`], encoded, and then zeros. So a diff that is imported must be complete, or the image cannot be
//! read any more. `tests/lab/lab failback` makes the same calls on real Ceph. Start at [`Session::blocks`].

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde::{Deserialize, Serialize};
use serde_json::json;
use tokio::time::Instant;

use super::client::Output;
use super::command::{Answer, Session, fail, print};
use super::model::Image;
use crate::effects::Kind;
use crate::volume::{Access, Artifact, Cleanup, Content, DaemonObjects};

/// The unit of changes, in bytes.
const BLOCK: usize = 512;

/// The size limit of an export. No test has more data.
const EXPORTED: usize = 512 * 1024;

const HEADER: &[u8] = b"rbd diff v1\n";

impl Session<'_> {
    pub(super) fn import(&self, name: &str, diff: &[u8]) -> Answer {
        let (answer, is_mapped) =
            self.change(name, |image| (import(image, diff), !image.workloads.is_empty())).ok_or_else(missing)?;
        if answer.is_ok() && diff.strip_prefix(HEADER) != Some(b"e") {
            self.shared.ledger.record(Kind::Write, self.side.name(), name, None, "");
            if is_mapped {
                self.shared.ledger.record(Kind::Objection, self.side.name(), name, None, "a write under a file system");
            }
        }
        answer
    }

    pub(super) async fn blocks(&self, command: &str, input: &[u8]) -> Answer {
        if command == "import-diff" {
            self.may_write()?;
            let (name, ()) = self.open(2, |_, _| ()).await?;
            return self.import(&name, input);
        }
        let ((_, _, snapshot), since) = (self.line.image(1), self.line.option("from-snap"));
        let (_, read) = self.open(1, |_, image| changes(image, since, snapshot.as_deref())).await?;
        let (bytes, blocks) = read.ok_or_else(missing)?;
        Ok(match command {
            "export" => print(bytes),
            "diff" => {
                let extent = |block: &usize| json!({ "offset": block * BLOCK, "length": BLOCK, "exists": "true" });
                print(json!(blocks.iter().map(extent).collect::<Vec<_>>()).to_string())
            }
            _ => as_diff(&bytes, blocks.into_iter()),
        })
    }
}

/// The export of the daemon's Python program: all blocks within `ranges`, or those that have changed `since` a snapshot.
pub(super) fn export_ranges(image: &Image, since: Option<&str>, at: Option<&str>, ranges: &[(u64, u64)]) -> Answer {
    let (bytes, changed) = changes(image, since, at).ok_or_else(missing)?;
    let is_wanted = |block: &usize| {
        ranges.iter().any(|(first, end)| (*first..*end).contains(&((block * BLOCK) as u64)))
            && (since.is_none() || changed.contains(block))
    };
    Ok(as_diff(&bytes, (0..EXPORTED / BLOCK).filter(is_wanted)))
}

fn as_diff(bytes: &[u8], blocks: impl Iterator<Item = usize>) -> Output {
    let record = |block: usize| {
        let [offset, length] = [block * BLOCK, BLOCK].map(|number| (number as u64).to_le_bytes());
        [b"w", &offset[..], &length, &bytes[block * BLOCK..][..BLOCK]].concat()
    };
    print([HEADER.to_vec(), blocks.flat_map(record).collect(), b"e".into()].concat())
}

fn missing() -> Output {
    fail(2, "rbd: error setting snapshot context: (2) No such file or directory\n")
}

/// The bytes of a snapshot or of the head, and the blocks that were written since another snapshot, also with the bytes that they had.
fn changes(image: &Image, since: Option<&str>, snapshot: Option<&str>) -> Option<(Vec<u8>, BTreeSet<usize>)> {
    let at =
        |name: &str| image.snaps.iter().find(|snap| snap.name == name).map(|snap| (snap.id, encoded(&snap.content)));
    let (from, old) = since.map_or_else(|| Some((0, vec![0; EXPORTED])), at)?;
    let (to, new) = snapshot.map_or_else(|| Some((u64::MAX, image.volume.read(encoded))), at)?;
    let pairs = old.chunks(BLOCK).zip(new.chunks(BLOCK)).enumerate();
    let differing = pairs.filter(|(_, (old, new))| old != new).map(|(block, _)| block);
    let imported = image.imported.iter().filter(|(before, _)| (from + 1..=to).contains(before));
    let blocks = differing.chain(imported.map(|(_, block)| *block)).collect();
    Some((new, blocks))
}

fn import(image: &mut Image, diff: &[u8]) -> Answer {
    let invalid = || fail(22, "rbd: import-diff failed: (22) Invalid argument\n");
    let (mut rest, mut bytes) = (diff.strip_prefix(HEADER).ok_or_else(invalid)?, image.volume.read(encoded));
    if rest == b"e" {
        return Ok(print(""));
    }
    while rest != b"e" {
        let (head, data) = rest.split_at_checked(17).filter(|(head, _)| head[0] == b'w').ok_or_else(invalid)?;
        let number = |at: usize| head[at..at + 8].iter().rev().fold(0, |number, byte| number << 8 | usize::from(*byte));
        let (offset, length) = (number(1), number(9));
        bytes
            .get_mut(offset..offset + length)
            .ok_or_else(invalid)?
            .copy_from_slice(data.get(..length).ok_or_else(invalid)?);
        image
            .imported
            .extend((offset / BLOCK..(offset + length).div_ceil(BLOCK)).map(|block| (image.next_snap, block)));
        rest = &data[length..];
    }
    let content = decoded(&bytes).unwrap_or_default();
    image.volume.write(|head| *head = content);
    image.volume.clear_full();
    Ok(print(""))
}

#[derive(Serialize, Deserialize)]
struct Stored {
    repositories: BTreeMap<String, String>,
    /// Bytes, type, length and time of each.
    artifacts: BTreeMap<String, (Option<String>, String, usize, i64)>,
    node_id: String,
    frozen_marker: bool,
    cleanup: Option<Cleanup>,
    admin_password: String,
    daemon_objects: DaemonObjects,
    generation: u64,
    release: u32,
    is_nearly_full: bool,
    access: Access,
}

pub(super) fn encoded(content: &Content) -> Vec<u8> {
    let Content {
        repositories,
        artifacts,
        node_id,
        frozen_marker,
        cleanup,
        admin_password,
        daemon_objects,
        generation,
        release,
        is_nearly_full,
        access,
    } = content.clone();
    let stored =
        |one: Artifact| (one.bytes.map(|bytes| STANDARD.encode(bytes)), one.content_type, one.length, one.modified);
    let artifacts = artifacts.into_iter().map(|(path, one)| (path, stored(one))).collect();
    let bytes = json!(Stored {
        repositories,
        artifacts,
        node_id,
        frozen_marker,
        cleanup,
        admin_password,
        daemon_objects,
        generation,
        release,
        is_nearly_full,
        access
    })
    .to_string()
    .into_bytes();
    assert!(bytes.len() < EXPORTED, "the fake exports no more than {EXPORTED} bytes");
    let mut all = vec![0; EXPORTED];
    all[..bytes.len()].copy_from_slice(&bytes);
    all
}

fn decoded(bytes: &[u8]) -> Option<Content> {
    let Stored {
        repositories,
        artifacts,
        node_id,
        frozen_marker,
        cleanup,
        admin_password,
        daemon_objects,
        generation,
        release,
        is_nearly_full,
        access,
    } = serde_json::from_slice(bytes.split(|byte| *byte == 0).next()?).ok()?;
    // Imported data are written through to the device.
    let written = Instant::now().checked_sub(Duration::from_secs(60))?;
    let artifact = |(text, content_type, length, modified): (Option<String>, String, usize, i64)| {
        let bytes = text.and_then(|text| STANDARD.decode(text).ok()).map(bytes::Bytes::from);
        Artifact {
            length,
            modified,
            written,
            bytes: bytes.clone(),
            ..Artifact::new(bytes.unwrap_or_default(), &content_type)
        }
    };
    let artifacts = artifacts.into_iter().map(|(path, one)| (path, artifact(one))).collect();
    Some(Content {
        repositories,
        artifacts,
        node_id,
        frozen_marker,
        cleanup,
        admin_password,
        daemon_objects,
        generation,
        release,
        is_nearly_full,
        access,
    })
}
