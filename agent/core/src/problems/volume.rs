//! The rule about the free space on the volume of the Nexus that serves.

use super::presence::{Description, Presence};
use crate::detect::Facts;
use crate::detect::conclusions::signs::health;
use crate::model::{AlertSeverity, Problem, VOLUME_FULL_PERCENT, VOLUME_SHORT_PERCENT};

/// An open alert needs this much more free space to end, in percent: temporary files come and go.
const MARGIN_PERCENT: u64 = 2;

pub(super) fn space(pair: &Facts<'_>) -> Presence {
    let (serving, open) = (pair.serving_site(), pair.durable.alert(Problem::VolumeSpace));
    let site = pair.site(serving);
    let claim = health(pair).and_then(|health| health.claim.as_ref());
    let Some((claim, free)) = claim.and_then(|claim| Some((claim, claim.free?))) else {
        return Presence::absent_if(open.is_none_or(|alert| alert.site != site));
    };
    let is_below = |percent, severity| {
        let is_open = open.is_some_and(|alert| alert.severity >= severity);
        free.percent() < percent + if is_open { MARGIN_PERCENT } else { 0 }
    };
    if !is_below(VOLUME_SHORT_PERCENT, AlertSeverity::Warning) {
        return Presence::Absent;
    }
    let canaries = health(pair).and_then(|health| health.canary_space);
    let advice =
        format!("A full volume stops Nexus, and a failover would not help. {}", claim.how_to_make_room(site, canaries));
    Presence::Present(Description {
        state: format!("{site}/{}/{}", claim.name, claim.bytes),
        is_critical: is_below(VOLUME_FULL_PERCENT, AlertSeverity::Critical),
        ..Description::new(serving, free.describe(site), "status").advising(advice)
    })
}
