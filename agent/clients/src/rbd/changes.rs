//! The changes that the [kept connection](super::connection) makes, each with the program that does so without it.

use understudy_core::ImageName;

use super::request::{Op, Target};
use super::{Cli, pool_of};
use crate::permit::Change;

impl Cli<'_> {
    /// Takes a snapshot that is not for mirroring. It is an error if one of the same name exists.
    pub fn take_snapshot(&self, snapshot: &str) -> Change {
        let (image, name) = snapshot.split_once('@').unwrap_or_default();
        let request = Op::CreateSnapshot { name: name.into() }.of(&ImageName::from(image));
        self.change_by(request, self.rbd_call(&["snap", "create", "--no-progress", snapshot]))
    }

    /// Removes a snapshot of ours.
    pub fn remove_snapshot(&self, snapshot: &str) -> Change {
        let (image, name) = snapshot.split_once('@').unwrap_or_default();
        let request = Op::RemoveSnapshot { name: name.into() }.of(&ImageName::from(image));
        self.change_by(request, self.rbd_call(&["snap", "rm", "--no-progress", snapshot]))
    }

    /// Takes a snapshot for mirroring.
    pub fn mirror_snapshot(&self, image: &ImageName) -> Change {
        self.change_by(Op::MirrorSnapshot.of(image), self.rbd_call(&["mirror", "image", "snapshot", image.as_str()]))
    }

    /// Sets a key in the metadata of an image. Safe to repeat.
    pub fn set_metadata(&self, image: &ImageName, key: &str, value: &str) -> Change {
        let request = Op::SetMetadata { key: key.into(), value: value.into() }.of(image);
        self.change_by(request, self.rbd_call(&["image-meta", "set", image.as_str(), key, value]))
    }

    /// Renames an image that is not in use.
    pub fn rename(&self, image: &ImageName, to: &ImageName) -> Change {
        let call = self.rbd_call(&["rename", image.as_str(), to.as_str()]);
        // `rbd` refuses another pool, with its reason.
        if pool_of(image) != pool_of(to) {
            return call.into();
        }
        self.change_by(Op::Rename { name: Target::from(to).image }.of(image), call)
    }
}
