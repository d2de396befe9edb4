//! The newest reading of both sites as text.

use understudy_core::{CloneUsage, ImageRole, PairView, Routed, Site, SiteReading, TargetReading, VolumeState, Writes};

use crate::i18n::Language;

/// A name and a text for each site, for the route, and for the age of the reading.
pub fn reading_facts(pair: &PairView, language: Language) -> Vec<(String, String)> {
    let Some(reading) = &pair.reading else { return Vec::new() };
    let name = |site| pair.sites.argument(site);
    let route = match reading.sites.route {
        Routed::Here => language.points_to(name(Site::Local)),
        Routed::There => language.points_to(name(Site::Remote)),
        Routed::Unreadable => language.route_is_unreadable().into(),
        Routed::Unknown if reading.sites.targets.iter().any(|target| target.site.is_some()) => {
            let each = reading.sites.targets.iter().map(|TargetReading { name: target, site, .. }| match site {
                Some(site) => format!("{target} {}", language.points_to(name(*site))),
                None => language.target_is_unknown(target),
            });
            each.collect::<Vec<_>>().join("; ")
        }
        Routed::Unknown => language.route_is_unknown().into(),
    };
    let sites = [Site::Remote, Site::Local]
        .map(|site| (language.site_row(name(site)), describe(reading.sites.at(site), language)));
    let rest = [
        (language.route_row().to_owned(), route),
        (language.sites_read_row().to_owned(), language.time_ago(reading.age_ms)),
    ];
    sites.into_iter().chain(rest).collect()
}

fn describe(site: &SiteReading, language: Language) -> String {
    let nexus = match site.nexus {
        Writes::Accepted => language.nexus_writes(),
        Writes::Refused => language.nexus_read_only(),
        Writes::NoAnswer => language.nexus_silent(),
        Writes::Unknown => language.nexus_unclear(),
    };
    let volume = match &site.volume {
        VolumeState::Unknown => language.claim_unread().into(),
        VolumeState::Absent => language.claim_absent().into(),
        VolumeState::Mirrored => language.claim_mirrored().into(),
        VolumeState::Overwritten { image } => language.claim_overwritten(image),
        VolumeState::Clone(clone) => {
            let usage = match clone.usage {
                CloneUsage::Prepared => language.clone_unused(),
                CloneUsage::Served => language.clone_served(),
                CloneUsage::Unmarked => language.clone_unmarked(),
            };
            language.claim_of_clone(&clone.image, usage)
        }
        VolumeState::Other { image: Some(image) } => language.claim_of_other(image),
        VolumeState::Other { image: None } => language.other_volume().into(),
    };
    let roles = site.roles.iter().map(|(image, role)| match role {
        ImageRole::Primary => language.image_is_primary(image),
        ImageRole::NonPrimary => language.image_not_primary(image),
        ImageRole::NotMirrored => language.image_not_mirrored(image),
    });
    format!("{nexus}; {volume}{}", roles.collect::<String>())
}
