//! A model of both sites that knows where each upload lies, and what an operator can do to them by hand.

use std::collections::BTreeSet;

use understudy_core::*;

pub type Uploads = BTreeSet<u32>;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Nexus {
    Stopped,
    ReadOnly,
    Writable,
}

/// The clone behind the claim at the standby site.
#[derive(Debug, Clone)]
pub struct CloneState {
    pub run: RunId,
    pub uploads: Uploads,
    pub mark: Option<ImageMark>,
    pub is_isolated: bool,
    pub nexus: Nexus,
    /// The return whose hand-over has made Nexus read-only, unless somebody has changed its mode since.
    pub frozen_by: Option<RunId>,
}

impl CloneState {
    pub fn usage(&self) -> CloneUsage {
        let has_nexus = self.nexus != Nexus::Stopped;
        CloneEvidence { mark: self.mark, is_isolated: self.is_isolated, has_nexus, is_open: false }.usage()
    }

    pub fn set_mode(&mut self, nexus: Nexus) {
        self.nexus = nexus;
        self.frozen_by = None;
    }
}

/// What happens at the sites without the daemon.
#[derive(Debug, Clone, Copy)]
pub enum Act {
    /// A user uploads through the route.
    Upload,
    /// A user whose resolver has the old address uploads.
    UploadAt(Site),
    /// The old site is cut off, or answers again.
    Reachable(bool),
    /// The name server hangs, or answers again.
    NameServer(bool),
    Route(Site),
    SetNexus(Site, Nexus),
    /// The isolation of the clone is removed.
    Publish,
    /// The claim of production is bound to a copy of its image.
    MoveClaim,
    MoveClaimBack,
    /// An overwritten image is rolled back to its kept snapshot, and its mark is removed.
    RollBack,
}

#[derive(Debug)]
pub struct Sites {
    /// What the mirrored image holds at the old site.
    pub image: Uploads,
    /// What it held before a return began to overwrite it.
    pub overwritten: Option<Uploads>,
    /// What the other image holds, if the claim leads to one.
    pub moved: Option<Uploads>,
    pub nexus: Nexus,
    pub is_reachable: bool,
    /// What the newest recovery point holds.
    pub point: Uploads,
    pub clone: Option<CloneState>,
    /// What lies in kept snapshots, in kept images and in the trash.
    pub kept: Uploads,
    pub route: Site,
    pub is_name_server_up: bool,
    pub acknowledged: Uploads,
}

impl Sites {
    pub fn healthy() -> Self {
        Self {
            image: Uploads::new(),
            overwritten: None,
            moved: None,
            nexus: Nexus::Writable,
            is_reachable: true,
            point: Uploads::new(),
            clone: None,
            kept: Uploads::new(),
            route: Site::Remote,
            is_name_server_up: true,
            acknowledged: Uploads::new(),
        }
    }

    pub fn apply(&mut self, act: Act) {
        match act {
            Act::Upload => self.upload(self.route),
            Act::UploadAt(site) => self.upload(site),
            Act::Reachable(is_reachable) => self.is_reachable = is_reachable,
            Act::NameServer(is_up) => self.is_name_server_up = is_up,
            Act::Route(site) => self.route = site,
            Act::SetNexus(Site::Remote, nexus) if self.overwritten.is_none() => self.nexus = nexus,
            Act::SetNexus(Site::Local, nexus) => self.clone.iter_mut().for_each(|clone| clone.set_mode(nexus)),
            Act::Publish => self.clone.iter_mut().for_each(|clone| clone.is_isolated = false),
            Act::MoveClaim if self.overwritten.is_none() && self.moved.is_none() => {
                self.moved = Some(self.image.clone())
            }
            Act::MoveClaimBack => self.kept.extend(self.moved.take().unwrap_or_default()),
            Act::RollBack => self.image = self.overwritten.take().unwrap_or(self.image.clone()),
            // Nexus does not start on half an image.
            Act::SetNexus(Site::Remote, _) | Act::MoveClaim => {}
        }
    }

    fn upload(&mut self, site: Site) {
        if self.writes(site) != Writes::Accepted {
            return;
        }
        let id = self.acknowledged.last().map_or(0, |last| last + 1);
        self.acknowledged.insert(id);
        match (site, &mut self.clone) {
            (Site::Local, Some(clone)) => clone.uploads.insert(id),
            _ => self.moved.as_mut().unwrap_or(&mut self.image).insert(id),
        };
    }

    /// What Nexus answers at the address of `site`.
    pub fn writes(&self, site: Site) -> Writes {
        let nexus = match site {
            Site::Remote => Some(self.nexus).filter(|_| self.is_reachable),
            Site::Local => self.clone.as_ref().filter(|clone| !clone.is_isolated).map(|clone| clone.nexus),
        };
        match nexus {
            Some(Nexus::Writable) => Writes::Accepted,
            Some(Nexus::ReadOnly) => Writes::Refused,
            Some(Nexus::Stopped) | None => Writes::NoAnswer,
        }
    }

    /// The site at which users can upload through the route.
    pub fn serving(&self) -> Option<Site> {
        Some(self.route).filter(|site| self.writes(*site) == Writes::Accepted)
    }

    pub fn routed(&self) -> Routed {
        match self.route {
            _ if !self.is_name_server_up => Routed::Unknown,
            Site::Local => Routed::Here,
            Site::Remote => Routed::There,
        }
    }

    /// The acknowledged uploads that no image and no snapshot holds.
    pub fn destroyed(&self) -> Vec<u32> {
        let clone = self.clone.as_ref().map(|clone| &clone.uploads);
        let places = [Some(&self.image), self.moved.as_ref(), clone, Some(&self.kept)];
        self.acknowledged
            .iter()
            .copied()
            .filter(|id| !places.iter().flatten().any(|place| place.contains(id)))
            .collect()
    }

    pub fn reading(&self) -> SitesReading {
        let local = self.clone.as_ref().map_or(VolumeState::Absent, |clone| {
            let image = format!("rbd/clone-{}", clone.run).into();
            VolumeState::Clone(FoundClone { image, run: clone.run.clone(), usage: clone.usage(), point: None })
        });
        let remote = match (&self.moved, &self.overwritten) {
            _ if !self.is_reachable => VolumeState::Unknown,
            (Some(_), _) => VolumeState::Other { image: Some("rbd/other".into()) },
            (None, Some(_)) => VolumeState::Overwritten { image: "rbd/data".into() },
            (None, None) => VolumeState::Mirrored,
        };
        SitesReading {
            local: SiteReading { volume: local, nexus: self.writes(Site::Local) },
            remote: SiteReading { volume: remote, nexus: self.writes(Site::Remote) },
            route: self.routed(),
            is_route_unanimous: self.is_name_server_up,
            clients: Default::default(),
        }
    }
}
