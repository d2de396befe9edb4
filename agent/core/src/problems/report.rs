//! Opens, updates and resolves an alert, pages webhooks, and holds both back during a silence. Start reading at [`conclude`].

use super::presence::Presence;
use crate::detect::{Effects, Facts};
use crate::model::{Alert, AlertKind, INTERMITTENT, PageKind, Problem, Record, Site};

const WEEK_MS: i64 = 7 * 24 * 3_600_000;

/// Brings the alert with this kind and subject up to date.
///
/// - `pages`: whether webhooks are paged when it changes, and once after each start. A crash may have lost the last page.
pub(super) fn conclude(pair: &mut Effects<'_>, name: (AlertKind, &str), presence: Presence, pages: bool) {
    let paged = pair.watch.inputs.paged.iter().position(|(kind, subject)| (*kind, subject.as_str()) == name);
    let (alert, has_changed) = match presence {
        Presence::Present(found) => {
            let alert = found.alert(pair, name);
            (alert.clone(), update(pair, alert))
        }
        Presence::Explained(found) => (found.alert(pair, name), false),
        Presence::Undecided => return,
        Presence::Absent => {
            paged.map(|n| pair.alert_inputs_mut().paged.remove(n));
            return resolve(pair, name);
        }
    };
    if pages && (has_changed || paged.is_none()) {
        pair.alert_inputs_mut().paged.extend(paged.is_none().then(|| (name.0, name.1.to_owned())));
        pair.page_without_new_alert(page_kind(pair, &alert), alert.full_text());
    }
}

/// Returns whether the alert was journaled: it is new, or has another state, or is a week older.
fn update(pair: &mut Effects<'_>, mut alert: Alert) -> bool {
    // Receivers treat the severity as part of an alert's identity.
    if open(pair, (alert.kind, &alert.subject)).is_some_and(|open| open.severity != alert.severity) {
        resolve(pair, (alert.kind, &alert.subject));
    }
    alert.silenced = is_silenced(pair, alert.kind);
    if let Some(open) = open(pair, (alert.kind, &alert.subject)) {
        alert.since_wall_ms = open.since_wall_ms;
        alert.weeks = u32::try_from(pair.now.wall_ms.saturating_sub(open.since_wall_ms) / WEEK_MS).unwrap_or(0);
        if (&open.state, open.weeks) == (&alert.state, alert.weeks) || alert.silenced && !open.silenced {
            return false;
        }
        alert.silenced = open.silenced;
    }
    pair.journal(Record::Alerted { pair: pair.name(), alert: Box::new(alert) });
    true
}

fn open<'p>(pair: &'p Facts<'_>, (kind, subject): (AlertKind, &str)) -> Option<&'p Alert> {
    pair.durable.alerts.iter().find(|alert| alert.is_about(kind, subject))
}

fn resolve(pair: &mut Effects<'_>, (kind, subject): (AlertKind, &str)) {
    if open(pair, (kind, subject)).is_some() {
        pair.journal(Record::AlertResolved { pair: pair.name(), kind, subject: subject.to_owned() });
    }
}

/// The kind of the `page` event that reports `alert` to webhooks.
pub(super) fn page_kind(pair: &Facts<'_>, alert: &Alert) -> PageKind {
    let is_whole_site_down = || {
        let seen = pair.watch.seen.assess(pair.rules, Site::Remote, pair.now);
        seen.quorum_down && !seen.flapping && alert.state != INTERMITTENT
    };
    match alert.kind {
        AlertKind::Outage if pair.serving_site() == Site::Local => PageKind::StandbyDown,
        AlertKind::Outage if !pair.is_only_watched() && !is_whole_site_down() => PageKind::ServiceDown,
        _ if alert.problem() == Problem::PublicNameFails => PageKind::ServiceDown,
        kind => kind.as_page(),
    }
}

fn is_silenced(pair: &Facts<'_>, kind: AlertKind) -> bool {
    let mut others = (0..pair.policy.pairs.len()).filter_map(pair.others);
    kind.can_be_silenced()
        && pair.durable.silence.is_some()
        && (!kind.is_daemon_wide() || others.all(|other| other.silence.is_some()))
}

/// Ends an expired silence, and sends the alerts that began during it and are still open.
pub(super) fn end_silence(pair: &mut Effects<'_>) {
    let until = pair.durable.silence.as_ref().and_then(|silence| silence.until_wall_ms);
    if until.is_some_and(|until| until <= pair.now.wall_ms) {
        pair.journal(Record::SilenceEnded { pair: pair.name(), by: None });
    }
    let due = pair.durable.alerts.iter().filter(|alert| alert.silenced && !is_silenced(pair, alert.kind));
    for alert in due.map(|alert| Alert { silenced: false, ..alert.clone() }).collect::<Vec<_>>() {
        pair.journal(Record::Alerted { pair: pair.name(), alert: Box::new(alert.clone()) });
        pair.page_without_new_alert(page_kind(pair, &alert), alert.full_text());
    }
}
