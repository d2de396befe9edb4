//! The daemon's Python program, which checksums, reads and writes objects.
//!
//! All data of a fake image lies in its first object. `tests/lab/scenarios/copy.sh` runs the real program on real Ceph. Start at
//! [`Session::python`].

use std::hash::{DefaultHasher, Hash, Hasher};

use serde::Deserialize;
use serde_json::json;
use xxhash_rust::xxh64::xxh64;

use super::blocks::{encoded, export_ranges};
use super::command::{Answer, Session, fail, print};
use super::model::Image;

#[derive(Deserialize)]
struct Request {
    op: String,
    id: String,
    snapshot: Option<u64>,
    ranges: Vec<(u64, u64)>,
    attempt: Option<String>,
    at: Option<String>,
    since: Option<String>,
}

impl Session<'_> {
    pub(super) fn python(&self, input: &[u8]) -> Answer {
        let request = self.line.words.last().and_then(|last| serde_json::from_str::<Request>(last).ok());
        let request = request.ok_or_else(|| fail(1, "the request is missing\n"))?;
        let writes = self.shared.lock().model.at(self.side).writes_by_python;
        if matches!(request.op.as_str(), "export" | "begin") && !writes {
            return Err(fail(1, "the fake exports and imports only by rbd, as a site without Python does\n"));
        }
        if matches!(request.op.as_str(), "rewrite" | "begin" | "write") {
            self.may_write()?;
        }
        let mut state = self.shared.lock();
        let found = state.model.at_mut(self.side).images.iter_mut().find(|(_, image)| image.id == request.id);
        let (name, image) = found.ok_or_else(|| fail(2, "failed to find the image that rbd shows\n"))?;
        match request.op.as_str() {
            "ping" => {
                let watching = image.watching(self.shared.timing.watch).iter();
                let all: Vec<_> = watching.map(|one| json!({ "client": one.client, "cookie": one.cookie })).collect();
                let (answered, silent) = if image.cut_off.is_some() { (Vec::new(), all) } else { (all, Vec::new()) };
                return Ok(print(json!({ "answered": answered, "silent": silent }).to_string()));
            }
            "begin" => {
                image.attempt = request.attempt;
                return Ok(print("null"));
            }
            "write" if image.attempt != request.attempt => {
                return Err(fail(125, "failed to write for an attempt that may have been replaced\n"));
            }
            "write" => {
                let name = name.clone();
                drop(state);
                return self.import(&name, input).map(|_| print("."));
            }
            "export" => return export_ranges(image, request.since.as_deref(), request.at.as_deref(), &request.ranges),
            "range_sums" => {
                let bytes = image.volume.read(encoded);
                let sum = |(first, end): &(u64, u64)| {
                    Some(xxh64(bytes.get(usize::try_from(*first).ok()?..usize::try_from(*end).ok()?)?, 0))
                };
                return Ok(print(json!(Vec::from_iter(request.ranges.iter().map(sum))).to_string()));
            }
            _ => {}
        }
        if request.op != "rewrite" {
            let numbers = request.ranges.iter().flat_map(|(first, end)| *first..*end);
            let sums = numbers.map(|number| if number == 0 { sum(image, request.snapshot) } else { None });
            return Ok(print(json!(sums.map(Vec::from_iter).collect::<Vec<_>>()).to_string()));
        }
        image.imported.push((image.next_snap, 0));
        let name = name.clone();
        if let Some(copy) = state.model.at_mut(self.side.other()).images.get_mut(&name) {
            copy.lacks_data.end = copy.lacks_data.end.min(copy.next_snap);
        }
        let (first, end) = request.ranges.last().copied().unwrap_or_default();
        Ok(print(json!({ "until": end, "written": end - first }).to_string()))
    }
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
