//! Whether the users' data is still at the site that serves them. Neither the name of a PVC nor a missing copy shows that: the data may
//! have been moved to a new volume. Start reading at [`data_missing`].

use super::signs::{health, health_sign, probe_sign, service_probes, sign, sites_sign, stored_sign};
use crate::detect::facts::Facts;
use crate::model::{Conclusion, ExaminedVolume, Fact, Identity, Sign, Site, Statement, Verdict, VolumeState, Writes};

/// The Nexus that users are routed to answers without their data. A new installation does not know the daemon's user.
pub(crate) fn data_missing<'p>(pair: &'p Facts<'_>) -> Conclusion<'p> {
    let identity = health(pair).and_then(|health| health.identity);
    let fact = match identity {
        Some(Identity::Other) => Some(Fact::ArtifactsMissing),
        Some(Identity::Hidden) if has_left_its_volume(pair) => Some(Fact::LoginRefusedOnOtherVolume),
        Some(Identity::Hidden | Identity::Same | Identity::Unknown) | None => None,
    };
    let supports = Vec::from_iter(fact.map(|fact| health_sign(pair, fact)));
    Conclusion::new(Statement::DataMissing, supports, || {
        let refused = pair.durable.volumes.lacked_login.then(|| sites_sign(pair, Fact::NoLoginBefore));
        sign_of_moved_data(pair).into_iter().chain(refused).filter(|_| identity == Some(Identity::Hidden)).collect()
    })
}

/// The copy at this site is gone, and nothing shows that the other site still has the data.
pub(crate) fn volume_deleted<'p>(pair: &'p Facts<'_>) -> Conclusion<'p> {
    let gone = pair.watch.seen.mirror.as_ref().filter(|_| pair.is_copy_gone()).zip(pair.sites());
    let Some(((read_ms, _), sites)) = gone else {
        return Conclusion::new(Statement::VolumeDeleted, Vec::new(), Vec::new);
    };
    let mut supports = vec![sign(pair, Fact::CopyGone, *read_ms)];
    let emptiness = signs_of_empty_nexus(pair);
    if !emptiness.is_empty() {
        supports.extend(emptiness);
        return Conclusion::new(Statement::VolumeDeleted, supports, Vec::new);
    }
    Conclusion::new(Statement::VolumeDeleted, supports, || {
        let of_sites = match (&sites.remote.volume, sites.remote.nexus) {
            _ if has_kept_its_data(pair) => None,
            (VolumeState::Mirrored, _) => Some(Fact::PvcOnMirroredImage),
            (VolumeState::Unknown, Writes::Accepted) => Some(Fact::TakesWrites),
            (VolumeState::Other { image: Some(_) }, _) => Some(Fact::PvcOnUnreadVolume),
            _ => None,
        };
        let working = service_probes(pair, Site::Remote).filter(|_| pair.watch.verdict == Verdict::Up);
        let working = working.map(|(probe, signal)| probe_sign(pair, Fact::ProbeSucceeds(&probe.name), signal));
        of_sites.map(|fact| sites_sign(pair, fact)).into_iter().chain(sign_of_moved_data(pair)).chain(working).collect()
    })
}

/// Whether the copy is gone, and Nexus fails on a new volume that was never seen with or without the data.
pub(crate) fn is_new_volume_unread(pair: &Facts<'_>) -> bool {
    pair.watch.verdict != Verdict::Up && volume_deleted(pair).is_refuted_by(Fact::PvcOnUnreadVolume)
}

/// Whether the Nexus at the other site lacks the users' data, or lacked it when it last answered on its present volume.
pub(crate) fn has_empty_nexus(pair: &Facts<'_>) -> bool {
    !signs_of_empty_nexus(pair).is_empty()
}

/// Whether Nexus at the other site uses another volume, and was found to have its data there.
pub(crate) fn has_kept_its_data(pair: &Facts<'_>) -> bool {
    sign_of_moved_data(pair).is_some()
}

/// Whether Nexus at the active site does not use the mirrored image, or that image is deleted.
pub(crate) fn has_left_its_volume(pair: &Facts<'_>) -> bool {
    pair.serving_site() == Site::Remote
        && pair.sites().is_some_and(|sites| match sites.remote.volume {
            VolumeState::Other { .. } => true,
            VolumeState::Unknown => pair.is_copy_gone() && sites.remote.roles.is_empty(),
            _ => false,
        })
}

fn signs_of_empty_nexus<'p>(pair: &'p Facts<'_>) -> Vec<Sign<'p>> {
    let now = if pair.serving_site() == Site::Remote { data_missing(pair).into_support() } else { Vec::new() };
    let before = pair.durable.volumes.examined.filter(|examined| !examined.has_data && now.is_empty());
    before.map_or(now, |ExaminedVolume { wall_ms, .. }| vec![stored_sign(pair, Fact::FoundWithoutData, wall_ms)])
}

fn sign_of_moved_data<'p>(pair: &'p Facts<'_>) -> Option<Sign<'p>> {
    let examined = pair.durable.volumes.examined.filter(|examined| examined.has_data)?;
    Some(stored_sign(pair, Fact::ArtifactsFound, examined.wall_ms))
}
