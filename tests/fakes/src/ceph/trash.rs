//! The metadata of images, their names, and the trash.
//!
//! In: the command lines `rbd image-meta`, `rbd rename`, `rbd trash` and `ceph rbd task`. Out: what Ceph 16.2.15 answered.

use std::time::Duration;

use serde_json::{Value, json};

use super::Ceph;
use super::command::{Answer, Session, fail, print};
use super::model::{Image, MirrorState};
use crate::effects::Kind;
use crate::side::Side;
use crate::volume::Content;

/// An image in the trash.
pub struct Trashed {
    name: String,
    image: Image,
    is_protected: bool,
}

impl Ceph {
    /// The contents of the images in the trash of `side`.
    pub fn trash(&self, side: Side) -> Vec<Content> {
        self.shared.lock().model.at(side).trash.iter().map(|entry| entry.image.volume.content()).collect()
    }
}

impl Session<'_> {
    pub(super) async fn metadata(&self, words: &[&str]) -> Answer {
        let (name, (metadata, unfit)) =
            self.open(2, |_, image| (image.metadata.clone(), image.opened_by_older.clone())).await?;
        let record = |key: &str, value: &str| {
            self.shared.ledger.record(Kind::Metadata, self.side.name(), &format!("{key} of {name}"), None, value);
        };
        match words {
            ["get", _, key] => match metadata.get(*key) {
                Some(value) => Ok(print(format!("{value}\n"))),
                None => Err(fail(2, "rbd: getting metadata failed: (2) No such file or directory\n")),
            },
            ["set", _, key, value] => {
                self.may_write()?;
                self.change(&name, |image| image.metadata.insert((*key).into(), (*value).into()));
                if let Some(why) = unfit.filter(|_| value.starts_with("released:")) {
                    self.shared.ledger.record(Kind::Objection, self.side.name(), &name, None, &why);
                }
                if metadata.get(*key).is_none_or(|before| before != value) {
                    record(key, value);
                }
                Ok(print(""))
            }
            ["remove", _, key] => {
                self.may_write()?;
                let removed = self.change(&name, |image| image.metadata.remove(*key)).flatten();
                removed
                    .inspect(|_| record(key, "removed"))
                    .map(|_| print(""))
                    .ok_or_else(|| fail(2, "rbd: removing metadata failed: (2) No such file or directory\n"))
            }
            _ => Err(fail(1, "rbd: error parsing command 'image-meta'\n")),
        }
    }

    pub(super) async fn enable_mirroring(&self) -> Answer {
        self.may_write()?;
        let (name, peer) = self.open(3, |view, _| view.cluster.peer_uuid.clone()).await?;
        self.change(&name, |image| {
            image.mirrored = true;
            image.snap_primary(MirrorState::Primary, &peer, Duration::ZERO)
        });
        Ok(print("Mirroring enabled\n"))
    }

    pub(super) async fn disable_mirroring(&self) -> Answer {
        self.may_write()?;
        let (name, ()) = self.open(3, |_, _| ()).await?;
        self.change(&name, |image| {
            image.snaps.retain(|snap| snap.mirror.is_none());
            (image.mirrored, image.force_promoted, image.split_brain) = (false, false, false);
        });
        Ok(print("Mirroring disabled\n"))
    }

    pub(super) async fn rename(&self) -> Answer {
        self.may_write()?;
        let (name, ()) = self.open(1, |_, _| ()).await?;
        let (_, new_name, _) = self.line.image(2);
        let mut state = self.shared.lock();
        let images = &mut state.model.at_mut(self.side).images;
        if images.contains_key(&new_name) {
            return Err(fail(17, "rbd: rename error: (17) File exists\n"));
        }
        let moved = images.remove(&name).map(|image| (new_name, image));
        images.extend(moved);
        Ok(print(""))
    }

    pub(super) async fn move_to_trash(&self) -> Answer {
        self.may_write()?;
        let (name, ()) = self.open(2, |_, _| ()).await?;
        let is_protected = self.line.option("expires-at").is_some();
        let mut state = self.shared.lock();
        let cluster = state.model.at_mut(self.side);
        let moved = cluster.images.remove(&name).map(|image| Trashed { name: name.clone(), image, is_protected });
        cluster.trash.extend(moved);
        self.shared.ledger.record(Kind::Clone, self.side.name(), &name, None, "removed");
        Ok(print(""))
    }

    pub(super) fn list_trash(&self) -> Answer {
        let state = self.shared.lock();
        let entry = |entry: &Trashed| {
            let status = if entry.is_protected { "protected until" } else { "expired at" };
            json!({ "id": entry.image.id, "name": entry.name, "source": "USER", "status": format!("{status} Sun Jan  3 02:59:59 2027") })
        };
        Ok(print(format!("{}\n", state.model.at(self.side).trash.iter().map(entry).collect::<Value>())))
    }

    /// The manager accepts the task for a protected image too, and fails at it later.
    pub(super) fn queue_removal(&self, spec: &str) -> Answer {
        self.may_write()?;
        let is_removed = |entry: &Trashed| !entry.is_protected && spec.ends_with(&format!("/{}", entry.image.id));
        self.shared.lock().model.at_mut(self.side).trash.retain(|entry| !is_removed(entry));
        Ok(print("{}\n"))
    }
}
