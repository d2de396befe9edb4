//! The images of provisioned volumes, and what ceph-csi records about them in the pool.
//!
//! In: the fake provisioner, and the command lines of `rados`. Out: empty images, and the id that ceph-csi has stored for each. An
//! image whose stored id is that of another one cannot be mounted.

use super::Ceph;
use super::command::{Answer, Session, fail, print};
use super::model::Image;
use crate::side::Side;
use crate::volume::Volume;

/// The name of an image is this, and the UUID of its volume.
const PREFIX: &str = "csi-vol-";

impl Ceph {
    /// Creates an empty image, and returns the UUID of its volume: the same in every world, so that they can be compared.
    pub fn provision(&self, side: Side) -> String {
        let mut state = self.shared.lock();
        let (client, _) = state.model.new_client(side);
        let cluster = state.model.at_mut(side);
        let site = u8::from(side == Side::A);
        let mut uuids = (1..1000).map(|n| format!("00000000-0000-4000-800{site}-{n:012}"));
        let is_taken = |name: String| cluster.image_ids.contains_key(&name) || cluster.images.contains_key(&name);
        let is_free = |uuid: &String| !is_taken(format!("{PREFIX}{uuid}"));
        let uuid = uuids.find(is_free).expect("fewer than a thousand volumes");
        let image = Image::new(format!("12{client:x}f8bae1"), String::new(), 1, Volume::default());
        cluster.image_ids.insert(format!("{PREFIX}{uuid}"), Some(image.id.clone()));
        cluster.images.insert(format!("{PREFIX}{uuid}"), image);
        uuid
    }

    /// Deletes a provisioned image, if it still exists, and its record.
    pub fn deprovision(&self, side: Side, name: &str) {
        let mut state = self.shared.lock();
        let cluster = state.model.at_mut(side);
        if cluster.image_ids.remove(name).is_some() {
            cluster.images.remove(name);
        }
    }

    /// The names of the images at `side`, and of those that ceph-csi still has a record of.
    pub fn image_names(&self, side: Side) -> Vec<String> {
        let state = self.shared.lock();
        let cluster = state.model.at(side);
        cluster
            .images
            .keys()
            .filter(|name| !name.starts_with(super::HOLDER))
            .chain(cluster.image_ids.keys())
            .cloned()
            .collect()
    }

    /// The names of the images that hold recovery points, which [`Self::image_names`] leaves out.
    pub fn holders(&self, side: Side) -> Vec<String> {
        self.shared
            .lock()
            .model
            .at(side)
            .images
            .keys()
            .filter(|name| name.starts_with(super::HOLDER))
            .cloned()
            .collect()
    }
}

impl Session<'_> {
    pub(super) fn rados(&self) -> Answer {
        let words: Vec<&str> = self.line.words.iter().map(String::as_str).collect();
        match words[..] {
            ["stat", "rbd_directory"] => Ok(print("")),
            ["listwatchers", "rbd_mirroring"] => {
                // This site's daemon and the peer's, numbered as in `Cluster::watchers`.
                let own = self.shared.lock().model.at(self.side).daemon.instance_id;
                Ok(print([own, own + 1].map(|id| format!("watcher=127.0.0.1:0/{id} client.{id} cookie=1\n")).concat()))
            }
            ["stat", object] => {
                let state = self.shared.lock();
                let mut images = state.model.at(self.side).images.values();
                let image = images.find(|image| object.starts_with(&format!("rbd_data.{}.", image.id)));
                match image.is_some_and(|image| image.volume.read(|all| !all.repositories.is_empty())) {
                    true => Ok(print("")),
                    false => Err(fail(1, &format!(" error stat-ing rbd/{object}: (2) No such file or directory\n"))),
                }
            }
            ["rmomapkey", object, "csi.imageid"] => {
                self.may_write()?;
                let image = object.replace("csi.volume.", PREFIX);
                let mut state = self.shared.lock();
                let id = state.model.at_mut(self.side).image_ids.get_mut(&image);
                id.ok_or_else(|| fail(1, "error removing omap key: (2) No such file or directory\n"))?.take();
                Ok(print(""))
            }
            _ => Err(fail(1, &format!("unrecognized command {}\n", words.join(" ")))),
        }
    }
}
