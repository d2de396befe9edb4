//! Single requests to the daemon's helper: they checksum, read and write objects.
//!
//! All data of a fake image lies in its first object. `tests/lab/scenarios/copy.sh` runs the real program on real Ceph. Start at
//! [`Session::python`].

use std::hash::{DefaultHasher, Hash, Hasher};

use serde_json::{Value, json};
use understudy_clients::rbd::request::{Op, Request};
use xxhash_rust::xxh64::xxh64;

use super::blocks::{encoded, export_ranges};
use super::command::{Answer, Session, fail, print};
use super::helper::request_in;
use super::model::Image;

impl Session<'_> {
    pub(super) fn python(&self, input: &[u8]) -> Answer {
        let Request { op, target } = request_in(&self.line.words).ok_or_else(|| fail(1, "the request is missing\n"))?;
        if !matches!(op, Op::Sums { .. } | Op::Ping { .. } | Op::Rewrite { .. })
            && !self.shared.lock().model.at(self.side).has_sessions
        {
            return Err(fail(1, "the fake exports and imports only by rbd, as a site without Python does\n"));
        }
        if matches!(op, Op::Rewrite { .. } | Op::Begin) || needs_attempt(&op) {
            self.may_write()?;
        }
        let mut state = self.shared.lock();
        let found = state.model.at_mut(self.side).images.iter_mut().find(|(_, image)| image.id == target.id);
        let (name, image) = found.ok_or_else(|| fail(2, "failed to find the image that rbd shows\n"))?;
        let name = name.clone();
        if needs_attempt(&op) && image.attempt != target.attempt {
            return Err(fail(125, "failed to write for an attempt that may have been replaced\n"));
        }
        let answer = match op {
            Op::Find if !input.is_empty() => return Ok(print("null\nnull\n")),
            Op::Ping { .. } => {
                let watching = image.watching(self.shared.timing.watch).iter();
                let all: Vec<_> = watching.map(|one| json!({ "client": one.client, "cookie": one.cookie })).collect();
                let (answered, silent) = if image.cut_off.is_some() { (Vec::new(), all) } else { (all, Vec::new()) };
                json!({ "answered": answered, "silent": silent })
            }
            Op::Begin => {
                image.attempt = target.attempt;
                Value::Null
            }
            Op::Write => {
                drop(state);
                self.import(&name, input).map(|_| Value::Null)?
            }
            Op::Export { at, since, ranges } => return export_ranges(image, since.as_deref(), at.as_deref(), &ranges),
            Op::RangeSums { ranges } => {
                let bytes = image.volume.read(encoded);
                let sum = |(first, end): &(u64, u64)| {
                    Some(xxh64(bytes.get(usize::try_from(*first).ok()?..usize::try_from(*end).ok()?)?, 0))
                };
                ranges.iter().map(sum).collect()
            }
            Op::Sums { snapshot, ranges, .. } => {
                let numbers = ranges.iter().flat_map(|(first, end)| *first..*end);
                numbers.map(|number| Vec::from_iter(if number == 0 { sum(image, snapshot) } else { None })).collect()
            }
            Op::Rewrite { ranges, .. } => {
                image.imported.push((image.next_snap, 0));
                if let Some(copy) = state.model.at_mut(self.side.other()).images.get_mut(&name) {
                    copy.lacks_data.end = copy.lacks_data.end.min(copy.next_snap);
                }
                let (first, end) = ranges.last().copied().unwrap_or_default();
                json!({ "until": end, "written": end - first })
            }
            op if needs_attempt(&op) => Value::Null,
            op => return Err(fail(95, &format!("the fake has no single call for {op:?}\n"))),
        };
        Ok(print(format!("{answer}\n")))
    }
}

fn needs_attempt(op: &Op) -> bool {
    matches!(op, Op::OpenImage | Op::Write | Op::RemoveMetadata { .. } | Op::TakeSnapshot { .. } | Op::CloseImage)
}

/// None for a snapshot that is gone: its objects seem not to exist.
fn sum(image: &Image, snapshot: Option<u64>) -> Option<u64> {
    let bytes = match snapshot {
        Some(id) => encoded(&image.snaps.iter().find(|snap| snap.id == id)?.content),
        None => image.volume.read(encoded),
    };
    let mut hasher = DefaultHasher::new();
    bytes.split(|byte| *byte == 0).next().hash(&mut hasher);
    // What a promoted copy lacks, its own copies lack too.
    (!image.primary() && image.lacks_data.contains(&snapshot.unwrap_or(image.next_snap))).hash(&mut hasher);
    Some(hasher.finish())
}
