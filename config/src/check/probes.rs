//! Checks probes: their periods and timeouts, and what each kind needs.

use std::time::Duration;

use super::address::Address;
use super::lint::{Lint, probes};
use crate::{AgeSource, COPY_AGE, Key, NexusAspect, Pair, Probe, ProbeKind, Span, WhichCluster};

/// The first SYN is retransmitted after this time (RFC 6298, section 2.1). With a shorter timeout, one lost packet is a
/// failure.
const SYN_AGAIN: Duration = Duration::from_secs(1);

/// The timing that every kind of probe has.
struct Timing<'a> {
    name: &'a str,
    period: Span,
    timeout: Span,
    connect_timeout: Option<Span>,
}

pub(super) fn check_self_checks(lint: &mut Lint<'_>) {
    let list = Key::root().key("self_checks");
    let checks = &lint.config().self_checks;
    lint.unique(checks.iter().enumerate().map(|(n, check)| (check.name.as_str(), list.item(n).key("name"))));
    for (check, at) in list.clone().each(checks) {
        let grid = Timing { name: &check.name, period: check.period, timeout: check.timeout, connect_timeout: None };
        check_grid(lint, &grid, &at);
        check_lost_syn(lint, &grid, far_address(lint, None, &check.kind), &at);
        match &check.kind {
            ProbeKind::Nexus(_) | ProbeKind::RbdMirror(_) | ProbeKind::Rook(_) => {
                let message = format!("{:?} needs a pair, and a self-check has none", check.name);
                lint.error(&at.key(check.kind.key()), message, "write http, tcp, dns, kubernetes, ceph or exec");
            }
            kind => check_kind(lint, kind, &at),
        }
    }
    if lint.config().clusters.standby.is_some()
        && !checks.iter().any(|check| check.kind == ProbeKind::Kubernetes(WhichCluster::Standby))
    {
        let message = format!("the API server of {} is not checked, and a failover needs it", lint.standby());
        lint.warn(&list, message, "add { name: own-api, kubernetes: standby }");
    }
}

/// The age of a copy is only valid if the clocks were compared, and only a Nexus probe reads the other clock.
fn check_clock(lint: &mut Lint<'_>, pair: &Pair, at: &Key) {
    let has_an_age = pair.storage.rbd().is_some() || pair.storage.copy_age().is_some();
    if has_an_age && !pair.probes.iter().any(|probe| matches!(probe.kind, ProbeKind::Nexus(_))) {
        let message = format!(
            "no probe reads the clock of {}, so that the possible loss stays unknown: no failover is automatic, and each needs \
             --accept-loss unknown",
            lint.active()
        );
        lint.warn(&at.key("probes"), message, "add a probe such as { name: web, nexus: status }");
    }
}

pub(super) fn check(lint: &mut Lint<'_>, pair: &Pair, at: &Key) {
    let own = pair.storage.copy_age().map(|source| match source {
        AgeSource::Hook(_) => (COPY_AGE, at.key("storage").key("hooks").key("age")),
        AgeSource::LastSync(_) => (COPY_AGE, at.key("storage").key("volume_replication")),
    });
    lint.unique(own.into_iter().chain(probes(pair, at).map(|(probe, at, _)| (probe.name.as_str(), at.key("name")))));
    for (probe, at, _) in probes(pair, at) {
        check_probe(lint, pair, probe, &at);
    }
    check_clock(lint, pair, at);
    for (probe, at, site) in probes(pair, at) {
        check_site(lint, probe, site, &at);
    }
    check_witnesses(lint, pair, at);
    check_depth(lint, pair, &at.key("probes"));
}

fn check_witnesses(lint: &mut Lint<'_>, pair: &Pair, at: &Key) {
    let list = at.key("witnesses");
    lint.unique(pair.witnesses.iter().enumerate().map(|(n, w)| (w.name.as_str(), list.item(n).key("name"))));
    for (witness, at) in list.each(&pair.witnesses) {
        let grid =
            Timing { name: &witness.name, period: witness.period, timeout: witness.timeout, connect_timeout: None };
        check_grid(lint, &grid, &at);
        check_lost_syn(lint, &grid, Address::of_url(&witness.url), &at);
    }
}

fn check_probe(lint: &mut Lint<'_>, pair: &Pair, probe: &Probe, at: &Key) {
    let grid = Timing {
        name: &probe.name,
        period: probe.period,
        timeout: probe.timeout,
        connect_timeout: probe.connect_timeout,
    };
    check_grid(lint, &grid, at);
    check_lost_syn(lint, &grid, far_address(lint, Some(pair), &probe.kind), at);
    probe.connect_timeout.iter().for_each(|connect| lint.more_than_zero(&at.key("connect_timeout"), *connect));
    for (key, count) in [("fall", probe.fall), ("rise", probe.rise)] {
        if count == 0 {
            lint.error(&at.key(key), format!("{:?} would count without a reading", probe.name), "write at least 1");
        }
    }
    check_kind(lint, &probe.kind, at);
    if let ProbeKind::Http(http) = &probe.kind
        && let Some(most) = http.max_response_time.filter(|most| *most > probe.timeout)
    {
        let message = format!("the probe gives up after {}, so that an answer may never take {most}", probe.timeout);
        lint.error(&at.key("http").key("max_response_time"), message, "write less, or a longer timeout and period");
    }
    check_nexus(lint, pair, probe, at);
    check_mirror(lint, pair, probe, at);
}

fn check_grid(lint: &mut Lint<'_>, grid: &Timing<'_>, at: &Key) {
    let &Timing { name, period, timeout, connect_timeout } = grid;
    if period.0.is_zero() {
        lint.error(&at.key("period"), format!("{name:?} has no time between two probes"), "write at least 100ms");
    }
    if timeout.0.is_zero() {
        lint.error(&at.key("timeout"), format!("{name:?} has no time for an answer"), "write at least 100ms");
    }
    if timeout > period && !period.0.is_zero() {
        let message = format!("{name:?} may take {timeout}, which is longer than its period of {period}");
        lint.error(&at.key("timeout"), message, format!("write at most {period}, or give it a longer period"));
    }
    if let Some(connect) = connect_timeout.filter(|connect| *connect > timeout) {
        let message = format!("{name:?} may take {connect} to connect and only {timeout} in all");
        lint.error(&at.key("connect_timeout"), message, format!("write at most {timeout}"));
    }
}

fn check_lost_syn(lint: &mut Lint<'_>, grid: &Timing<'_>, far: Option<Address>, at: &Key) {
    // Two thirds of `timeout` by default: see `Probe::connect_timeout`.
    let connect = grid.connect_timeout.map_or(grid.timeout.0 * 2 / 3, |written| written.0.min(grid.timeout.0));
    if connect > SYN_AGAIN || far.is_none_or(|far| far.is_loopback()) {
        return;
    }
    let key = if grid.connect_timeout.is_some() { "connect_timeout" } else { "timeout" };
    let message = format!(
        "{:?} gives up connecting after {}, and a lost SYN is sent again only after 1s",
        grid.name,
        Span(connect)
    );
    let more = if grid.connect_timeout.is_some() { "1s" } else { "1s 500ms" };
    lint.warn(&at.key(key), message, format!("write more than {more}, or one lost packet counts as Down"));
}

/// Where a probe connects to over a network, if it does.
fn far_address(lint: &Lint<'_>, pair: Option<&Pair>, kind: &ProbeKind) -> Option<Address> {
    match kind {
        ProbeKind::Nexus(_) => Address::of_place(&pair?.nexus.as_ref()?.primary),
        ProbeKind::Kubernetes(which) => lint.api_server(*which),
        kind => Address::of_probe_kind(kind),
    }
}

/// Checks the settings of one kind of probe or self-check.
fn check_kind(lint: &mut Lint<'_>, kind: &ProbeKind, at: &Key) {
    let at = at.key(kind.key());
    match kind {
        ProbeKind::Kubernetes(which) => lint.needs_cluster(&at, *which),
        ProbeKind::Tcp(tcp) if Address::of_text(&tcp.address).is_none() => {
            let message = format!("{:?} is not an address", tcp.address);
            lint.error(&at.key("address"), message, "write HOST:PORT, an IPv6 address in brackets");
        }
        ProbeKind::Http(http) => super::http_probe::check(lint, http, &at),
        ProbeKind::Exec(exec) if exec.command.is_empty() => {
            lint.error(&at.key("command"), "there is no program", "write [PROGRAM, ARGUMENT, …]");
        }
        ProbeKind::Ceph(ceph) if ceph.rbd.is_empty() => {
            lint.error(&at.key("rbd"), "there is no program", "write [rbd], or remove the key");
        }
        _ => {}
    }
}

/// A probe must query the cluster of the `site` that it monitors.
fn check_site(lint: &mut Lint<'_>, probe: &Probe, site: WhichCluster, at: &Key) {
    if matches!(probe.kind, ProbeKind::Kubernetes(which) if which != site) {
        let message = format!("{:?} probes the other site", probe.name);
        lint.error(&at.key("kubernetes"), message, format!("write kubernetes: {}", site.name()));
    }
    if matches!(probe.kind, ProbeKind::Rook(_)) {
        lint.needs_cluster(&at.key("rook"), site);
    }
}

fn check_nexus(lint: &mut Lint<'_>, pair: &Pair, probe: &Probe, at: &Key) {
    let ProbeKind::Nexus(kind) = probe.kind else { return };
    let at = at.key("nexus");
    let Some(nexus) = &pair.nexus else {
        let message = format!("{:?} probes Nexus, and the pair has no nexus", probe.name);
        return lint.error(&at, message, "add nexus with primary, standby and public to the pair");
    };
    let needs_login = matches!(kind, NexusAspect::Checks | NexusAspect::Canary);
    if needs_login && nexus.credentials.is_none() {
        let message = format!("{:?} needs a login", probe.name);
        lint.error(&at, message, "add credentials to the pair's nexus");
    }
}

fn check_mirror(lint: &mut Lint<'_>, pair: &Pair, probe: &Probe, at: &Key) {
    let ProbeKind::RbdMirror(mirror) = &probe.kind else { return };
    let at = at.key("rbd_mirror");
    let Some(rbd) = pair.storage.rbd() else {
        let message = format!("{:?} needs the images of storage: rbd", probe.name);
        return lint.error(&at, message, "remove the probe, or write storage: { rbd: … }");
    };
    let holds = |image: &String| image.split_once('/').is_some_and(|(pool, _)| pool == mirror.pool);
    let images_are_right = !rbd.images.is_empty() && rbd.images.iter().all(|image| super::storage::is_image(image));
    if images_are_right && !rbd.images.iter().any(holds) {
        let message = format!("no image of the pair is in pool {:?}", mirror.pool);
        lint.error(&at.key("pool"), message, "write the pool of the pair's images");
    }
}

/// `status` and `writable` stay 200 on a full, hung or read-only disk (measured on Nexus 3.71).
fn check_depth(lint: &mut Lint<'_>, pair: &Pair, at: &Key) {
    let asks = |kind| pair.probes.iter().any(|probe| probe.kind == ProbeKind::Nexus(kind));
    let is_deep = asks(NexusAspect::Checks) || asks(NexusAspect::Canary);
    if (asks(NexusAspect::Status) || asks(NexusAspect::Writable)) && !is_deep && pair.purpose().is_failover() {
        let message = "status and writable stay Up on a full, hung or read-only disk";
        lint.warn(at, message, "add a probe with nexus: canary");
    }
}
