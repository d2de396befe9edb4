//! The kernel of a node as a client of Ceph: it maps images, and may lose Ceph for a while.
//!
//! # Source
//! Linux 6.1 and 6.12 on Ceph 18.2.7: `tests/lab/scenarios/kernel.sh`.

use tokio::time::Instant;

use super::model::{Condition, Image, Watcher};
use super::{Ceph, MountError};
use crate::side::Side;
use crate::volume::{Disk, Volume};

impl Ceph {
    /// Maps and mounts an image as a workload of `side`.
    pub fn mount(&self, side: Side, name: &str) -> Result<Volume, MountError> {
        let mut state = self.shared.lock();
        if state.model.at(side).condition != Condition::Up || !state.model.at(side).osd_up {
            return Err(MountError::Away(side));
        }
        let (client, address) = state.model.new_client(side);
        let stored_id = state.model.at(side).image_ids.get(name).cloned().flatten();
        let image = state.model.at_mut(side).images.get_mut(name);
        let Some(image) = image.filter(|image| stored_id.is_none_or(|id| id == image.id)) else {
            return Err(MountError::NoImage(name.to_owned()));
        };
        if image.cut_off.is_some() {
            return Err(MountError::Away(side));
        }
        if image.mirrored && !image.primary() {
            return Err(MountError::NotPrimary(name.to_owned()));
        }
        // As the kernel numbers its watches.
        image.workloads = vec![Watcher { address, client, cookie: 0xffff_0000_0000_0001 }];
        if matches!(image.volume.disk(), Disk::ReadOnly(_)) {
            image.volume.set_disk(Disk::Sound);
        }
        Ok(image.volume.clone())
    }

    /// Whether writes to an image wait. Its node can then neither unmount nor unmap it.
    pub fn is_hung(&self, side: Side, name: &str) -> bool {
        self.inspect(side, name, |image| matches!(image.volume.disk(), Disk::Hung(_))) == Some(true)
    }

    /// Ends a workload's hold on an image.
    pub fn unmount(&self, side: Side, name: &str) {
        if let Some(image) = self.shared.lock().model.at_mut(side).images.get_mut(name) {
            image.unmap();
        }
    }

    /// The node that has `name` mapped loses Ceph. Its writes wait.
    pub fn cut_node_off(&self, side: Side, name: &str) {
        let mut state = self.shared.lock();
        if let Some(image) = state.model.at_mut(side).images.get_mut(name).filter(|image| !image.workloads.is_empty()) {
            image.cut_off.get_or_insert((Instant::now(), image.next_snap));
            image.set_hung(true);
        }
    }

    /// The node is back. If its watch has expired, it gets a new one, and a snapshot of that time hides its waiting writes from the mirror.
    pub fn reconnect_node(&self, side: Side, name: &str) {
        let mut state = self.shared.lock();
        let osd_up = state.model.at(side).osd_up;
        let Some(image) = state.model.at_mut(side).images.get_mut(name) else { return };
        let Some((since, next_snap)) = image.cut_off.take() else { return };
        image.set_hung(!osd_up);
        if since.elapsed() < self.shared.timing.watch {
            return;
        }
        image.workloads.iter_mut().for_each(|watcher| watcher.cookie += 1);
        if image.next_snap > next_snap
            && let Some(copy) = state.model.at_mut(side.other()).images.get_mut(name)
        {
            let first = if copy.lacks_data.end == u64::MAX { copy.lacks_data.start } else { copy.next_snap };
            copy.lacks_data = first..u64::MAX;
        }
    }
}

impl Image {
    /// No node has it mapped any more.
    pub(super) fn unmap(&mut self) {
        self.workloads.clear();
        self.cut_off = None;
        self.set_hung(false);
    }

    /// Lets its writes wait, or go on.
    pub(super) fn set_hung(&self, is_hung: bool) {
        if is_hung != matches!(self.volume.disk(), Disk::Hung(_)) {
            self.volume.set_disk(if is_hung { Disk::Hung(Instant::now()) } else { Disk::Sound });
        }
    }
}
