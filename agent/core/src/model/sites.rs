//! What a reading finds at the two sites, and which destructive writes it allows (X9).
//!
//! The journal says what was decided. Which image Nexus uses, and whether a clone holds users' data, comes from the
//! sites. Start reading at [`SitesReading`].

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::clients::ClientsReading;
use super::fence::{Routed, Writes};
use super::names::{ImageName, RunId};
use super::reading::Site;
use super::recovery::RecoveryPoint;

/// One reading of both sites and of the route.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, schemars::JsonSchema)]
pub struct SitesReading {
    /// The daemon's own site.
    pub local: SiteReading,
    /// The other site.
    pub remote: SiteReading,
    /// Where users are sent, according to the targets that answer.
    pub route: Routed,
    /// Whether every target of the route can be read, has answered, and agrees.
    pub is_route_unanimous: bool,
    /// Each target of the route that can be read.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub targets: Vec<TargetReading>,
    /// The clients of the images at the other site, if its Ceph has answered.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub clients: Option<ClientsReading>,
    /// The run that has made the PVC at the daemon's site, if that leads to a former clone which is not mirrored.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stayed: Option<RunId>,
    /// Whether the pod of Nexus is ready, if the PVC at the daemon's site leads to a prepared clone.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub is_prepared_ready: Option<bool>,
    /// Whether the other site could not be read, and its volume is called overwritten because the copy here has that mark.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_mark_of_copy: bool,
}

impl SitesReading {
    /// What was found at `site`.
    pub fn at(&self, site: Site) -> &SiteReading {
        match site {
            Site::Local => &self.local,
            Site::Remote => &self.remote,
        }
    }

    /// Like [`Self::can_serve`], but a Nexus on a partly overwritten image counts, too.
    pub fn takes_writes(&self, site: Site) -> Option<bool> {
        let SiteReading { volume, nexus, .. } = self.at(site);
        self.can_serve(site)
            .map(|serves| serves || matches!(volume, VolumeState::Overwritten { .. }) && *nexus == Writes::Accepted)
    }

    /// Whether users can work at `site`. `None` if the reading does not show it.
    pub fn can_serve(&self, site: Site) -> Option<bool> {
        let SiteReading { volume, nexus, .. } = self.at(site);
        match (volume, nexus) {
            (_, Writes::NoAnswer | Writes::Refused) | (VolumeState::Absent | VolumeState::Overwritten { .. }, _) => {
                Some(false)
            }
            (VolumeState::Clone(clone), _) if !clone.may_have_served() => Some(false),
            // The settings need not give access to the other site's claims, and no prepared clone of ours is there.
            (VolumeState::Unknown, Writes::Accepted) if site == Site::Remote => Some(true),
            (VolumeState::Unknown, _) | (_, Writes::Unknown) => None,
            (VolumeState::Mirrored | VolumeState::Clone(_) | VolumeState::Other { .. }, Writes::Accepted) => Some(true),
        }
    }
}

/// What a reading finds at one site.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, schemars::JsonSchema)]
pub struct SiteReading {
    /// Where the PVC of Nexus leads.
    pub volume: VolumeState,
    /// Whether Nexus takes writes.
    pub nexus: Writes,
    /// The role of each image that could be read: those of the pair, and another one that the PVC at the daemon's site leads to.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub roles: BTreeMap<ImageName, ImageRole>,
}

/// The role of an image at one site, as `rbd info` shows it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum ImageRole {
    /// It is mirrored, and takes writes.
    Primary,
    /// It is a copy, or was demoted.
    NonPrimary,
    /// Its mirroring is disabled.
    NotMirrored,
}

/// Where one target of the route points.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
pub struct TargetReading {
    /// Its position in `route`, from 0.
    pub position: usize,
    /// Its DNS name, or its address without login and query.
    pub name: String,
    /// None if it does not answer, or points to neither site.
    pub site: Option<Site>,
}

/// Where the PVC of Nexus at a site leads.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case", tag = "volume")]
pub enum VolumeState {
    /// The site did not answer, or was not read yet.
    #[default]
    Unknown,
    /// There is no PVC, or it has no volume.
    Absent,
    /// To the images of the pair.
    Mirrored,
    /// To an image of the pair that a return or a restore has partly overwritten. Nothing may start on it.
    Overwritten {
        /// The image.
        image: ImageName,
    },
    /// To a clone that this site's daemon has made.
    Clone(FoundClone),
    /// Nexus does not use the images of the pair.
    Other {
        /// The image that it uses; none = it runs without the claim, or on a volume that is not of Ceph.
        image: Option<ImageName>,
    },
}

impl VolumeState {
    /// The clone, if it is one.
    pub fn as_clone(&self) -> Option<&FoundClone> {
        if let Self::Clone(clone) = self { Some(clone) } else { None }
    }

    /// The clone, if users may have written to it.
    pub fn served_clone(&self) -> Option<&FoundClone> {
        self.as_clone().filter(|clone| clone.may_have_served())
    }

    /// Whether snapshots of the pair's images would not hold the data of this Nexus.
    pub fn is_unprotected(&self) -> bool {
        matches!(self, Self::Other { .. } | Self::Overwritten { .. })
    }
}

/// A clone behind the PVC of Nexus at this site.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
pub struct FoundClone {
    /// The image of the clone.
    pub image: ImageName,
    /// The run that has made it.
    pub run: RunId,
    /// Whether users have had it.
    pub usage: CloneUsage,
    /// Whether its NetworkPolicy exists.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_isolated: bool,
    /// The recovery point that it was made from, if it shows that.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub point: Option<RecoveryPoint>,
}

impl FoundClone {
    /// Whether it may hold the only copy of an upload.
    pub fn may_have_served(&self) -> bool {
        self.usage != CloneUsage::Prepared
    }
}

/// Whether users have had a clone.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum CloneUsage {
    /// It is still isolated, and has never served.
    Prepared,
    /// It was released or published, by the daemon or by hand.
    Served,
    /// Release 0.2.0 or an earlier one has made it, and no Nexus is on it. It may be new, or it may have served.
    Unmarked,
}

/// A mark in the metadata of an image. It is written before the effect that it announces, and outlives every journal.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ImageMark {
    /// A clone that was made behind its NetworkPolicy.
    Prepared,
    /// A clone that may take writes from now on.
    Released,
    /// An image that a return or a restore overwrites.
    Overwriting,
}

/// What shows whether users have had a clone.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CloneEvidence {
    /// The mark on its image.
    pub mark: Option<ImageMark>,
    /// Whether its NetworkPolicy exists.
    pub is_isolated: bool,
    /// Whether the custom resource of Nexus exists.
    pub has_nexus: bool,
    /// Whether somebody has made Nexus reachable and writable in spite of the policy.
    pub is_open: bool,
}

impl CloneEvidence {
    /// Only the isolation proves that a clone has never served: it begins before the claim exists, and ends after the
    /// image is gone.
    pub fn usage(self) -> CloneUsage {
        match self.mark {
            Some(ImageMark::Released | ImageMark::Overwriting) => CloneUsage::Served,
            _ if self.is_isolated && !self.is_open => CloneUsage::Prepared,
            None if !self.has_nexus => CloneUsage::Unmarked,
            Some(ImageMark::Prepared) | None => CloneUsage::Served,
        }
    }
}

impl Routed {
    /// The site that it points to, if that is known.
    pub fn site(self) -> Option<Site> {
        match self {
            Routed::Here => Some(Site::Local),
            Routed::There => Some(Site::Remote),
            Routed::Unreadable | Routed::Unknown => None,
        }
    }

    /// Whether a return may freeze, stop or overwrite the other site. Where no target can ever be read, the operator
    /// who starts the return vouches for it.
    pub fn spares_the_other_site(self) -> bool {
        matches!(self, Routed::Here | Routed::Unreadable)
    }

    /// Whether Nexus on a clone that has served may be deleted, after a return or an operator's declaration.
    ///
    /// - `nexus_here`: what it answers; none if its resource is gone. One that is silent may only be slow.
    pub fn has_left_the_clone(self, nexus_here: Option<Writes>) -> bool {
        match nexus_here {
            None | Some(Writes::Refused) => true,
            Some(Writes::NoAnswer) => self != Routed::Here,
            Some(Writes::Accepted | Writes::Unknown) => self == Routed::There,
        }
    }
}

/// The volumes as they were last found. A site that does not answer keeps its entry.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Volumes {
    /// At this site.
    pub local: VolumeState,
    /// At the other site.
    pub remote: VolumeState,
    /// What Nexus has shown on the volume at the other site, if that is not the mirrored one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub examined: Option<ExaminedVolume>,
    /// Whether Nexus at the other site refused the daemon's login on the mirrored volume, or was never seen on that volume.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub lacked_login: bool,
    /// Whether the mark that makes `remote` overwritten was found only on the copy, and never on the image itself.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_mark_of_copy: bool,
}

/// Whether a volume has the users' data.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ExaminedVolume {
    /// False if the Nexus on it was another or an empty one.
    pub has_data: bool,
    /// When that was found, in milliseconds since the Unix epoch.
    pub wall_ms: i64,
}

impl Volumes {
    /// Whether nothing is known.
    pub fn is_unknown(&self) -> bool {
        *self == Self::default()
    }

    /// The same, with what `reading` has found.
    pub fn updated(&self, reading: &SitesReading) -> Self {
        let newer = |old: &VolumeState, new: &VolumeState| if *new == VolumeState::Unknown { old } else { new }.clone();
        // Only a Nexus that answers shows that it runs without its claim. One that is silent does not show the opposite.
        let is_still_without =
            self.remote == VolumeState::Other { image: None } && reading.remote.nexus != Writes::Accepted;
        let remote = if is_still_without { self.remote.clone() } else { newer(&self.remote, &reading.remote.volume) };
        let examined = self.examined.filter(|_| remote == self.remote);
        let is_marked = |volume: &VolumeState| matches!(volume, VolumeState::Overwritten { .. });
        let is_image_marked = is_marked(&self.remote) && !self.is_mark_of_copy
            || is_marked(&reading.remote.volume) && !reading.is_mark_of_copy;
        let is_mark_of_copy = is_marked(&remote) && !is_image_marked;
        let local = newer(&self.local, &reading.local.volume);
        Self { local, remote, examined, lacked_login: self.lacked_login, is_mark_of_copy }
    }
}
