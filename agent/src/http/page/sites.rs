//! A pair as a picture: its users, its two sites, and the mirror between them. The sites keep their places whichever is active.
//!
//! Start reading at [`picture`].

use maud::{Markup, html};
use understudy_core::{
    Concern, CopyState, Domain, DomainState, Now, PairView, PointComparison, ProtectionState, Role, Routed, Run,
    RunKind, Site, Step, Writes,
};
use understudy_words::text::one_line;

use super::state::Tone;
use crate::i18n::{Language, capitalized, is_fenced, site_name};

/// A part of a site: its name, its state, and the colour of that.
type Part = (&'static str, &'static str, Tone);

pub fn picture(pair: &PairView, now: Now, language: Language) -> Markup {
    let routed = routed(pair);
    let is_down = pair.protection.state == ProtectionState::Down
        || (routed == Site::Remote && pair.role != Role::AtLocal && is_down(pair, Domain::Service));
    let wire = |site| match (site == routed, is_down) {
        (true, false) => "good flows",
        (true, true) => "bad",
        (false, _) => "unused",
    };
    html! {
        figure.picture {
            div class={ "users " (if is_down { "bad" } else { "good" }) } {
                (icon(USERS))
                (one_line(&language.users_go_to(site_name(pair, routed, language))))
            }
            svg.routes viewBox="0 0 100 10" preserveAspectRatio="none" aria-hidden="true" {
                path class=(wire(Site::Remote)) d="M50 0C50 7 20 3 20 10" {}
                path class=(wire(Site::Local)) d="M50 0C50 7 80 3 80 10" {}
            }
            (site(pair, Site::Remote, language))
            div.mirror { @if pair.purpose.is_failover() { (mirror(pair, now, language)) } }
            (site(pair, Site::Local, language))
        }
    }
}

const USERS: &str =
    "M7 9a3 3 0 1 0 0-6 3 3 0 0 0 0 6M1.5 17c0-7 11-7 11 0M13 3.5a3 3 0 0 1 0 5.5M15 12c2.5.5 3.5 2.5 3.5 5";
const SERVERS: &str = "M3 3h14v6H3zM3 11h14v6H3zM6 6h.5M6 14h.5";

fn icon(path: &str) -> Markup {
    html! { svg.icon viewBox="0 0 20 20" aria-hidden="true" { path d=(path) {} } }
}

/// The role is newer than the last reading of the route, unless they are known to differ.
fn routed(pair: &PairView) -> Site {
    let may_differ = matches!(pair.role, Role::Moving { .. }) || has(pair, &Concern::RouteMismatch);
    match pair.reading.as_ref().map(|reading| reading.sites.route).filter(|_| may_differ) {
        Some(Routed::Here) => Site::Local,
        Some(Routed::There) => Site::Remote,
        _ => pair.role.active_site(),
    }
}

fn has(pair: &PairView, concern: &Concern) -> bool {
    pair.protection.reasons.contains(concern)
}

fn is_down(pair: &PairView, domain: Domain) -> bool {
    pair.domains.contains(&(domain, DomainState::Down))
}

fn open_run(pair: &PairView) -> Option<&Run> {
    pair.run.as_ref().filter(|run| !run.has_ended())
}

pub(super) fn lacks_copy(pair: &PairView) -> bool {
    pair.protection.reasons.iter().any(|reason| matches!(reason, Concern::CopyMissing { .. }))
}

fn site(pair: &PairView, site: Site, language: Language) -> Markup {
    let (role, tone, parts) = match (site, &pair.role) {
        (Site::Remote, Role::AtLocal) => old_site(pair, language),
        (Site::Local, Role::AtRemote | Role::Moving { .. }) => standby(pair, language),
        _ => active(pair, language),
    };
    html! {
        div class={ "site " (tone.class()) } {
            h3 { (icon(SERVERS)) (one_line(&capitalized(site_name(pair, site, language).into()))) }
            span.badge { (role) }
            ul {
                @for (name, state, tone) in parts { li class=(tone.class()) { span { (name) } " " strong { (state) } } }
            }
        }
    }
}

fn active(pair: &PairView, language: Language) -> (&'static str, Tone, Vec<Part>) {
    let is_restored = open_run(pair).is_some_and(|run| run.was_begun(Step::ShutDown) && !run.is_over(Step::StartUp));
    let part = |(domain, state): &(Domain, DomainState)| {
        let (words, tone) = match state {
            _ if is_restored && *domain == Domain::Service => (language.being_restored(), Tone::Busy),
            DomainState::Up => (language.up(), Tone::Good),
            DomainState::Down => (language.down(), Tone::Bad),
            DomainState::Partly | DomainState::Unknown => (language.domain_state(*state), Tone::Warn),
            DomainState::NoVoter => return None,
        };
        Some((language.domain(*domain), words, tone))
    };
    let parts: Vec<Part> = pair.domains.iter().filter_map(part).collect();
    let tone = parts.iter().map(|(.., tone)| *tone).min().unwrap_or(Tone::Idle);
    (if matches!(pair.role, Role::Moving { .. }) { language.moving() } else { language.active() }, tone, parts)
}

fn standby(pair: &PairView, language: Language) -> (&'static str, Tone, Vec<Part>) {
    let blocks = |reason: &Concern| matches!(reason, Concern::NotReady { .. } | Concern::StandbyDown);
    let has_obstacle = pair.request.as_ref().is_some_and(|request| !request.obstacles.is_empty());
    let (role, tone) = match () {
        () if matches!(pair.role, Role::Moving { .. }) => (language.moving(), Tone::Busy),
        () if pair.protection.reasons.iter().any(blocks) || has_obstacle || lacks_copy(pair) => {
            (language.standby_not_ready(), Tone::Warn)
        }
        () => (language.standby(), Tone::Idle),
    };
    if !pair.purpose.is_failover() {
        let fails = pair.signals.iter().any(|signal| signal.site == Some(Site::Local) && signal.state.is_down());
        let (state, of) = if fails || has(pair, &Concern::StandbyDown) {
            (language.down(), Tone::Bad)
        } else {
            (language.idle(), Tone::Idle)
        };
        return (role, tone, vec![(language.service(), state, of)]);
    }
    let (nexus, of_nexus) = match open_run(pair) {
        _ if has(pair, &Concern::StandbyWritable) => (language.takes_uploads(), Tone::Bad),
        Some(run) if run.kind.is_restore() && (!run.was_begun(Step::Start) || run.is_over(Step::Discard)) => {
            (language.idle(), Tone::Idle)
        }
        Some(run) if run.kind.is_restore() || matches!(run.kind, RunKind::Drill | RunKind::Inspect) => {
            (language.isolated(), Tone::Busy)
        }
        Some(run) if run.ready_at().is_some() => (language.ready(), Tone::Good),
        Some(run) if run.is_preparing() || run.is_moving() => (language.starting(), Tone::Busy),
        _ => (language.idle(), Tone::Idle),
    };
    let chosen =
        pair.history.as_ref().and_then(|all| all.points.iter().find(|listed| all.chosen == Some(listed.point)));
    let uses_unproven = match chosen {
        Some(chosen) => chosen.compared != PointComparison::Equal,
        None => pair.request.iter().flat_map(|request| &request.copy).any(|copy| !copy.uses_proven),
    };
    let (copy, of_copy) = match pair.copy.as_ref().map(|copy| copy.state) {
        _ if lacks_copy(pair) => (language.copy_missing(), Tone::Bad),
        Some(CopyState::Equal) if !uses_unproven => (language.proven(), Tone::Good),
        Some(CopyState::Differs) => (language.damaged(), Tone::Bad),
        _ => (language.not_compared(), Tone::Idle),
    };
    let copy = (pair.role == Role::AtRemote).then_some((language.copy_label(), copy, of_copy));
    (role, tone, [(language.service(), nexus, of_nexus)].into_iter().chain(copy).collect())
}

/// The site that the service has left.
fn old_site(pair: &PairView, language: Language) -> (&'static str, Tone, Vec<Part>) {
    let (state, of) = match pair.reading.as_ref().map(|reading| reading.sites.remote.nexus) {
        _ if has(pair, &Concern::OldSiteWritable) => (language.takes_uploads(), Tone::Bad),
        Some(Writes::Refused) => (language.read_only(), Tone::Idle),
        Some(Writes::NoAnswer) => (language.silent(), Tone::Idle),
        _ => (language.inactive(), Tone::Idle),
    };
    let (role, tone) = match () {
        () if of == Tone::Bad => (language.not_fenced(), Tone::Bad),
        () if has(pair, &Concern::OldSiteNotFenced) => (language.not_fenced(), Tone::Warn),
        () if has(pair, &Concern::JudgedByPeer) => (language.standby(), Tone::Idle),
        () if is_fenced(pair) => (language.fenced(), Tone::Idle),
        () => (language.inactive(), Tone::Idle),
    };
    (role, tone, vec![(language.service(), state, of)])
}

fn mirror(pair: &PairView, now: Now, language: Language) -> Markup {
    let is_late = |reason: &Concern| matches!(reason, Concern::LossOverTarget { .. } | Concern::LossUnknown);
    // A takeover may use an older point than the newest.
    let newest_ms = pair.history.as_ref().and_then(|history| Some(history.points.last()?.point.taken_ms));
    let taken_ms = pair.points.iter().filter_map(|point| point.source_time_ms).min().max(newest_ms);
    let age = taken_ms.map(|ms| language.ago(language.rounded(now.wall_ms.abs_diff(ms))));
    let (class, words) = match () {
        () if open_run(pair).is_some_and(|run| run.kind == RunKind::Return) => {
            ("busy flows back", Some(language.copying_back().into()))
        }
        () if has(pair, &Concern::JudgedByPeer) => ("idle back", None),
        () if matches!(pair.role, Role::Moving { .. }) => ("unused", None),
        () if pair.role == Role::AtLocal => ("unused", Some(language.mirror_unused().into())),
        () if lacks_copy(pair) || has(pair, &Concern::WrongVolume) => ("bad", Some(language.mirror_unused().into())),
        () if pair.protection.state == ProtectionState::Down || is_down(pair, Domain::Storage) => ("idle", age),
        () if pair.protection.reasons.iter().any(is_late) => ("warn", age),
        () => ("busy flows", age),
    };
    html! {
        span.soft { (language.mirror_label()) }
        svg class=(class) aria-hidden="true" {
            line x1="4" x2="94%" y1="8" y2="8" {}
            svg x="100%" overflow="visible" { path d="M-11 3l6 5-6 5" {} }
        }
        span { (words.unwrap_or_default()) }
    }
}
