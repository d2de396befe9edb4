//! Entry points for fuzzing: every parser of untrusted input in this crate. See [`understudy_config::fuzzing`].

use std::pin::pin;
use std::task::{Context, Poll, Waker};

use understudy_config::fuzzing::{Boundary, Read, outcome, parts};

use crate::process::last_words;
use crate::rbd_diff::Reader;
use crate::{dns, nexus, rbd_output as rbd};

pub const ALL: &[Boundary] = &[
    Boundary::new("ceph", "rbd ls", |json| outcome(rbd::images(json))),
    Boundary::new("ceph", "rbd info", |json| outcome(rbd::info(json))),
    Boundary::new("ceph", "rbd snap ls", |json| outcome(rbd::snapshots(json))),
    Boundary::new("ceph", "rbd mirror image status", |json| outcome(rbd::image_status(json))),
    Boundary::new("ceph", "rbd mirror pool status", |json| outcome(rbd::pool_status(json))),
    Boundary::new("ceph", "rbd status", |json| outcome(rbd::watchers(json))),
    Boundary::new("ceph", "rbd mirror snapshot schedule ls", |json| outcome(rbd::schedule(json))),
    Boundary::new("ceph", "ceph osd blocklist ls", |json| outcome(rbd::blocklist(json))),
    Boundary::new("ceph", "ceph osd pool ls", |json| outcome(rbd::pools(json))),
    Boundary::new("ceph", "ceph df", |json| outcome(rbd::room(json, "rbd"))),
    Boundary::new("ceph", "rbd du", |json| outcome(rbd::used(json))),
    Boundary::new("ceph", "rbd --version", |text| outcome(rbd::release(text))),
    Boundary::new("ceph", "facts", facts),
    Boundary::new("ceph", "rbd export-diff", of_diff),
    Boundary::new("nexus", "lists", |body| outcome(nexus::fuzzing::parse_any_for_fuzzing(body))),
    Boundary::new("nexus", "maven-metadata.xml", |bytes| {
        let text = String::from_utf8_lossy(bytes);
        let (ours, theirs) = text.split_once('\0').unwrap_or((&text, "<versions><version>1</version></versions>"));
        nexus::maven::with_versions(ours, theirs, |_| true).ok_or_else(|| "no list of versions".into())
    }),
    Boundary::new("dns", "answer", of_dns),
    Boundary::new("webhook", "complaint of a program", |stderr| Ok(last_words(stderr))),
];

/// Status, info and snapshots of one image.
fn facts(bytes: &[u8]) -> Read {
    let [status, info, snapshots] = parts(bytes);
    let read = || {
        let (status, info) = (rbd::image_status(status)?, rbd::info(info)?);
        rbd::facts(&"rbd/image".into(), Some(&status), &info, &rbd::snapshots(snapshots)?)
    };
    outcome(read())
}

/// The first blocks only: a short record of zeros may stand for terabytes.
fn of_diff(mut bytes: &[u8]) -> Read {
    let (mut reader, mut extents) = (Reader::of_diff(), Vec::new());
    while extents.len() < 4 {
        let Poll::Ready(block) = pin!(reader.next(&mut bytes)).poll(&mut Context::from_waker(Waker::noop())) else {
            return Err("bytes in memory are always ready".into());
        };
        let Some(block) = block.map_err(|error| error.to_string())? else { break };
        extents.push(block.extent());
    }
    Ok(format!("{extents:?}"))
}

/// The first two bytes are also the number of the query: any other number is refused for this reason alone.
fn of_dns(bytes: &[u8]) -> Read {
    let number = bytes.first_chunk().map_or(0, |number| u16::from_be_bytes(*number));
    let name = hickory_proto::rr::Name::from_ascii("nexus.example.net.").map_err(|error| error.to_string())?;
    let found = dns::parse_for_fuzzing(([192, 0, 2, 53], 53).into(), &name, number, bytes);
    outcome(found)
}
