//! Holders: empty clones at the standby site, one for each held recovery point.
//!
//! Ceph keeps the snapshot of a clone, whatever happens to its image. The name of a holder says all about it, so one `rbd ls` lists
//! them. Start reading at [`Holder`].

use understudy_core::{ImageName, RecoveryPoint};

use super::request::{Op, Target};
use super::{Cli, RbdError, pool_of};
use crate::permit::Change;
use crate::rbd_output::Info;

const PREFIX: &str = "understudy-held-";
const PINNED: &str = "-pinned";

/// The image `understudy-held-IMAGE-TIME`, with `-pinned` after it if its point is pinned.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Holder {
    pub point: RecoveryPoint,
    pub is_pinned: bool,
}

impl Holder {
    /// Each is made under this name: an interrupted `rbd clone` leaves an image that holds nothing.
    pub const UNFINISHED: Self = Self { point: RecoveryPoint { taken_ms: 0 }, is_pinned: false };

    /// Its name, if it holds a point of `image`.
    pub fn name(self, image: &ImageName) -> ImageName {
        format!("{}{}{}", names_of(image), self.point.taken_ms, if self.is_pinned { PINNED } else { "" }).into()
    }

    /// The holder of `image` that `rbd ls` lists as `name`.
    pub fn named(name: &str, image: &ImageName) -> Option<Self> {
        let name = format!("{}/{name}", pool_of(image));
        let rest = name.strip_prefix(&names_of(image))?;
        let point = RecoveryPoint { taken_ms: rest.trim_end_matches(PINNED).parse().ok()? };
        Some(Self { point, is_pinned: rest.ends_with(PINNED) }).filter(|holder| holder.name(image).as_str() == name)
    }
}

/// What the names of the holders of `image` begin with.
pub fn names_of(image: &ImageName) -> String {
    format!("{}/{PREFIX}{}-", pool_of(image), image.as_str().rsplit('/').next().unwrap_or_default())
}

/// The points that `holders` hold, in their order.
pub fn points_of(holders: &[Holder]) -> Vec<RecoveryPoint> {
    holders.iter().filter(|holder| **holder != Holder::UNFINISHED).map(|holder| holder.point).collect()
}

impl Cli<'_> {
    /// The holders of `image`, oldest first. The image itself may be gone.
    ///
    /// # Errors
    /// [`RbdError`].
    pub async fn holders(&self, image: &ImageName) -> Result<Vec<Holder>, RbdError> {
        let names = self.list(pool_of(image)).await?;
        let mut all: Vec<Holder> = names.iter().filter_map(|name| Holder::named(name, image)).collect();
        all.sort_unstable();
        Ok(all)
    }

    /// Makes [`Holder::UNFINISHED`] for `point`. With its object map, its removal asks none of its objects.
    pub fn begin_holder(&self, image: &ImageName, parent: &Info, point: RecoveryPoint) -> Change {
        let (snapshot, holder) = (format!("{image}@{point}"), Holder::UNFINISHED.name(image));
        let mut arguments = vec!["clone", "--rbd-default-clone-format", "2", &snapshot, holder.as_str()];
        arguments.extend(parent.data_pool.iter().flat_map(|pool| ["--data-pool", pool]));
        arguments.push("--image-feature=layering,exclusive-lock,object-map");
        let op = Op::MakeHolder { snapshot: point.to_string(), name: Target::from(&holder).image };
        let request = op.of(Target { data_pool: parent.data_pool.clone(), ..image.into() });
        self.change_by(request, self.rbd_call(&arguments))
    }

    /// Removes a holder that has no snapshot.
    pub fn remove_holder(&self, image: &ImageName, holder: Holder) -> Change {
        let name = holder.name(image);
        self.change_by(Op::Remove.of(&name), self.rbd_call(&["rm", "--no-progress", name.as_str()]))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_holder_is_known_by_its_name_and_that_of_no_other_image() {
        let image = "rbd/team/data".into();
        let holder = Holder { point: RecoveryPoint { taken_ms: 17 }, is_pinned: true };

        assert_eq!(holder.name(&image).as_str(), "rbd/team/understudy-held-data-17-pinned");
        assert_eq!(Holder::named("understudy-held-data-17-pinned", &image), Some(holder));
        for other in ["understudy-held-data-2-17", "understudy-held-data-+17", "understudy-held-dat-17", "data"] {
            assert_eq!(Holder::named(other, &image), None, "{other}");
        }
    }
}
