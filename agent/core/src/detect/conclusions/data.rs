//! Whether the users' data is still at the site that serves them. Neither the name of a PVC nor a missing copy shows that: the data may
//! have been moved to a new volume. Start reading at [`PairContext::data_missing`].

use crate::detect::context::PairContext;
use crate::model::{Conclusion, ExaminedVolume, Fact, Identity, Sign, Site, Statement, Verdict, VolumeState, Writes};

impl PairContext<'_> {
    /// The Nexus that users are routed to answers without their data. A new installation does not know the daemon's user.
    pub fn data_missing(&self) -> Conclusion<'_> {
        let identity = self.health().and_then(|health| health.identity);
        let fact = match identity {
            Some(Identity::Other) => Some(Fact::ArtifactsMissing),
            Some(Identity::Hidden) if self.has_left_its_volume() => Some(Fact::LoginRefusedOnOtherVolume),
            Some(Identity::Hidden | Identity::Same | Identity::Unknown) | None => None,
        };
        let supports = Vec::from_iter(fact.map(|fact| self.health_sign(fact)));
        Conclusion::new(Statement::DataMissing, supports, || {
            let refused = self.durable.volumes.lacked_login.then(|| self.sites_sign(Fact::NoLoginBefore));
            self.sign_of_moved_data()
                .into_iter()
                .chain(refused)
                .filter(|_| identity == Some(Identity::Hidden))
                .collect()
        })
    }

    /// The copy at this site is gone, and nothing shows that the other site still has the data.
    pub fn volume_deleted(&self) -> Conclusion<'_> {
        let gone = self.watch.seen.mirror.as_ref().filter(|_| self.is_copy_gone()).zip(self.sites());
        let Some(((read_ms, _), sites)) = gone else {
            return Conclusion::new(Statement::VolumeDeleted, Vec::new(), Vec::new);
        };
        let mut supports = vec![self.sign(Fact::CopyGone, *read_ms)];
        let emptiness = self.signs_of_empty_nexus();
        if !emptiness.is_empty() {
            supports.extend(emptiness);
            return Conclusion::new(Statement::VolumeDeleted, supports, Vec::new);
        }
        Conclusion::new(Statement::VolumeDeleted, supports, || {
            let of_sites = match (&sites.remote.volume, sites.remote.nexus) {
                _ if self.has_kept_its_data() => None,
                (VolumeState::Mirrored, _) => Some(Fact::PvcOnMirroredImage),
                (VolumeState::Unknown, Writes::Accepted) => Some(Fact::TakesWrites),
                (VolumeState::Other { image: Some(_) }, _) => Some(Fact::PvcOnUnreadVolume),
                _ => None,
            };
            let working = self.service_probes(Site::Remote).filter(|_| self.watch.verdict == Verdict::Up);
            let working = working.map(|(probe, signal)| self.probe_sign(Fact::ProbeSucceeds(&probe.name), signal));
            of_sites
                .map(|fact| self.sites_sign(fact))
                .into_iter()
                .chain(self.sign_of_moved_data())
                .chain(working)
                .collect()
        })
    }

    /// Whether the copy is gone, and Nexus fails on a new volume that was never seen with or without the data.
    pub fn is_new_volume_unread(&self) -> bool {
        self.watch.verdict != Verdict::Up && self.volume_deleted().is_refuted_by(Fact::PvcOnUnreadVolume)
    }

    /// Whether the Nexus at the other site lacks the users' data, or lacked it when it last answered on its present volume.
    pub fn has_empty_nexus(&self) -> bool {
        !self.signs_of_empty_nexus().is_empty()
    }

    /// Whether Nexus at the other site uses another volume, and was found to have its data there.
    pub fn has_kept_its_data(&self) -> bool {
        self.sign_of_moved_data().is_some()
    }

    /// Whether Nexus at the active site does not use the mirrored image, or that image is deleted.
    pub fn has_left_its_volume(&self) -> bool {
        self.serving_site() == Site::Remote
            && self.sites().is_some_and(|sites| match sites.remote.volume {
                VolumeState::Other { .. } => true,
                VolumeState::Unknown => self.is_copy_gone() && sites.remote.roles.is_empty(),
                _ => false,
            })
    }

    fn signs_of_empty_nexus(&self) -> Vec<Sign<'_>> {
        let now = if self.serving_site() == Site::Remote { self.data_missing().into_support() } else { Vec::new() };
        let before = self.durable.volumes.examined.filter(|examined| !examined.has_data && now.is_empty());
        before.map_or(now, |ExaminedVolume { wall_ms, .. }| vec![self.stored_sign(Fact::FoundWithoutData, wall_ms)])
    }

    fn sign_of_moved_data(&self) -> Option<Sign<'_>> {
        let examined = self.durable.volumes.examined.filter(|examined| examined.has_data)?;
        Some(self.stored_sign(Fact::ArtifactsFound, examined.wall_ms))
    }
}
