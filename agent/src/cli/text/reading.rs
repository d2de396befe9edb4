//! The newest reading of both sites as text.

use understudy_core::{CloneUsage, ImageRole, PairView, Routed, Site, SiteReading, TargetReading, VolumeState, Writes};
use understudy_words::text::duration;

/// A name and a text for each site, for the route, and for the age of the reading.
pub fn reading_facts(pair: &PairView) -> Vec<(String, String)> {
    let Some(reading) = &pair.reading else { return Vec::new() };
    let name = |site| pair.sites.argument(site);
    let route = match reading.sites.route {
        Routed::Here => format!("points to {}", name(Site::Local)),
        Routed::There => format!("points to {}", name(Site::Remote)),
        Routed::Unreadable => "cannot be read with these settings".into(),
        Routed::Unknown if reading.sites.targets.iter().any(|target| target.site.is_some()) => {
            let each = reading.sites.targets.iter().map(|TargetReading { name: target, site, .. }| match site {
                Some(site) => format!("{target} points to {}", name(*site)),
                None => format!("{target} is unknown"),
            });
            each.collect::<Vec<_>>().join("; ")
        }
        Routed::Unknown => "unknown: it does not answer, or does not point to one site".into(),
    };
    let sites =
        [Site::Remote, Site::Local].map(|site| (format!("at {}", name(site)), describe(reading.sites.at(site))));
    let rest = [("route".to_owned(), route), ("sites read".to_owned(), format!("{} ago", duration(reading.age_ms)))];
    sites.into_iter().chain(rest).collect()
}

fn describe(site: &SiteReading) -> String {
    let nexus = match site.nexus {
        Writes::Accepted => "Nexus takes writes",
        Writes::Refused => "Nexus is read-only",
        Writes::NoAnswer => "Nexus does not answer",
        Writes::Unknown => "Nexus does not say whether it takes writes",
    };
    let volume = match &site.volume {
        VolumeState::Unknown => "its claim could not be read".into(),
        VolumeState::Absent => "there is no claim".into(),
        VolumeState::Mirrored => "its claim leads to the mirrored image".into(),
        VolumeState::Overwritten { image } => {
            format!("its claim leads to {image}, which a return or a restore has partly overwritten")
        }
        VolumeState::Clone(clone) => {
            let usage = match clone.usage {
                CloneUsage::Prepared => "has never served",
                CloneUsage::Served => "has served",
                CloneUsage::Unmarked => "may have served",
            };
            format!("its claim leads to the clone {}, which {usage}", clone.image)
        }
        VolumeState::Other { image: Some(image) } => {
            format!("its claim leads to {image}, which is not the pair's image")
        }
        VolumeState::Other { image: None } => "it does not use the pair's image".into(),
    };
    let roles = site.roles.iter().map(|(image, role)| match role {
        ImageRole::Primary => format!("; {image} is primary"),
        ImageRole::NonPrimary => format!("; {image} is not primary"),
        ImageRole::NotMirrored => format!("; {image} is not mirrored"),
    });
    format!("{nexus}; {volume}{}", roles.collect::<String>())
}
