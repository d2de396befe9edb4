//! The digest of settings: SHA-256 of a canonical text.
//!
//! Journals store digests, and approvals and open runs are bound to them, so unchanged settings must keep theirs after an upgrade.
//! The text is therefore a storage format. It looks like Rust's `Debug` output, which the first releases hashed, but every name in
//! it is either a key of the settings or a literal in this file. `tests/settings/digest.rs` pins known digests.
//!
//! List a new key after `added` in `records!`: it then enters the text only where it differs from its default.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::num::NonZeroU32;
use std::path::PathBuf;
use std::time::Duration;

use data_encoding::HEXLOWER;
use sha2::{Digest, Sha256};
use understudy_core::{AlertSeverity, Domain, DrillPolicy, Mode, WitnessKind};

use crate::settings::*;
use crate::{ConnectTo, SecretRef, Span};

/// Equal for equal settings, however the file is formatted.
pub(crate) fn digest(settings: &impl Canonical) -> String {
    HEXLOWER.encode(&Sha256::digest(settings.text()))
}

/// A value with a text that never changes between releases.
pub(crate) trait Canonical {
    fn text(&self) -> String;
}

/// Implements [`Canonical`] for structs. A field that is missing here does not compile.
///
/// `field = "label"` is for a field that is not a key of the settings. `field: TEXT` is for a key of the short form, whose value has
/// been expanded into other keys. Those after `expanded` do not appear at all.
macro_rules! records {
    ($($type:ident as $name:literal { $($field:ident $(= $label:literal)? $(: $fixed:ident)?),* }
       $(added { $($added:ident),* })? $(expanded { $($expanded:ident),* })?;)*) => {$(
        impl Canonical for $type {
            fn text(&self) -> String {
                let Self { $($field: _,)* $($($added: _,)*)? $($($expanded: _,)*)? } = self;
                record($name, [
                    $(Some((first!($($label,)? stringify!($field)), first!($(short($fixed),)? self.$field.text()))),)*
                    $($((!is_default(&self.$added)).then(|| (stringify!($added), self.$added.text())),)*)?
                ].into_iter().flatten())
            }
        }
    )*};
}

/// Expands to its first argument.
macro_rules! first {
    ($first:expr $(, $other:expr)?) => {
        $first
    };
}

const TEXT: &str = "alloc::string::String";
const URL: &str = "url::Url";
const PATH: &str = "std::path::PathBuf";
const SECRET: &str = "understudy_config::secret::SecretRef";
const SITES: &str =
    "alloc::collections::btree::map::BTreeMap<alloc::string::String, understudy_config::settings::sites::SiteParts>";
const RECEIVERS: &str = "alloc::vec::Vec<understudy_config::settings::notify::Notify>";

records! {
    Config as "Config" {
        here: TEXT, sites: SITES, notify: RECEIVERS, site, other_site, mode, state, listen, clusters, self_checks, doubt, telemetry,
        heartbeat, pairs
    } added { high_availability };
    HighAvailability as "HighAvailability" { encryption_key };
    State as "State" { file, segment_bytes };
    Listen as "Listen" { address, tls, tokens, login_proxy, public_url, answer_by_link, metrics, witness };
    LoginProxy as "LoginProxy" { from, user_header, groups_header, approvers, approver_groups }
        added { operators, operator_groups };
    WitnessServer as "Testify" { kind, secret };
    Tls as "Tls" { certificate, key };
    Token as "Token" { subject, role, token };
    Clusters as "Clusters" { primary, standby };
    SelfCheckLimits as "Doubt" { stall, clock_jump, blind_for, page_after, automatic_max, automatic_window };
    Telemetry as "Telemetry" { log_format, log_filter, otlp_endpoint };
    Heartbeat as "Heartbeat" { url, every };

    Pair as "Pair" {
        name, mode, namespace, url: URL, nexus, probes, standby_probes, witnesses, site_down_when, hold_down, veto_within, flap,
        rpo_max, writeback_window, skew_max, storage, takeover, clone, fence, restore, deploy, verify, route, route_check, notify,
        approval_ttl, recovery_block, limits
    } added { rto_max, compare } expanded {
        ca, user, password, contains, expect, period, proxy, timeout, method, headers, secret_headers, body, not_contains, expect_text,
        expect_json, max_response_time, redirects_to, allow_read_only
    };
    Nexus as "Nexus" {
        resource: TEXT, url: URL, ca: PATH, user: TEXT, password: SECRET, primary, standby, public, credentials, node_id, checks,
        canary_repository
    };
    Place as "Place" { url, connect_to, ca };
    ConnectTo as "ConnectTo" { ip = "ip", port = "port" };
    Credentials as "Credentials" { user, password };
    Witness as "Witness" { name, kind, url, secret, period, timeout };
    Quorum as "Quorum" { at_least, of };
    Flap as "Flap" { changes, window, quiet };
    Limits as "Limits" { attempts, retry_after, step_overdue, promote_overdue, lease, lease_margin, lease_namespace };

    SelfCheck as "SelfCheck" { name, kind = "look", group, period, timeout };
    Probe as "Probe" { name, domain, kind = "look", period, timeout, connect_timeout, fall, rise };
    RbdMirrorProbe as "RbdMirrorLook" { pool };
    RookProbe as "RookLook" { pool, namespace };
    CephProbe as "CephLook" { config, user, keyring, pool, rbd };
    HttpProbe as "HttpLook" { url, connect_to, expect, contains, ca } added {
        user, password, proxy, method, headers, secret_headers, body, not_contains, expect_text, expect_json, max_response_time,
        redirects_to, allow_read_only
    };
    TcpProbe as "TcpLook" { address };
    DnsProbe as "DnsLook" { name, server, expect };
    ExecProbe as "ExecLook" { command };
    CertificateProbe as "KindLook" { name, url, connect_to, ca } added { proxy };

    Rbd as "Rbd" { images, replaced = "replaced", rbd, ceph, timeout, quiesce, undo_point, schedule };
    ReplicatedVolume as "ReplicatedVolume" { claim, name } added { replication_handle };
    DeploymentRef as "DeploymentRef" { namespace, name };
    QuiesceCommand as "QuiesceCommand" { stop, start };
    StorageHooks as "StorageHooks" { status, promote, age };
    CommandHook as "CommandHook" { command, timeout };
    DrillPolicy as "DrillPolicy" { defer_first = "defer_first", on_change = "on_change", retry = "retry" };
    Compare as "Compare" { enabled, within, max_mib_per_second };
    Fence as "Fence" { workload, replication, demote, hooks, within, polite, refused_for };
    Restore as "Restore" { bundle, storage_class, cluster_id, pool, pool_id, bound_within, capture };
    Capture as "Capture" { every, keep, encryption_key };
    Deploy as "Deploy" { manifest, plural, patch, image_registry, conditions, ready_within };

    Verify as "Verify" { repositories, artifacts, http, within, valid };
    Artifact as "Artifact" { path, sha256 };
    Switch as "Switch" { kind, from, to, with, timeout };
    RouteWebhook as "RouteWebhook" { call = "call", read } added { from, to };
    Webhook as "Webhook" { url, method, headers, secret_headers, body, secrets, secret, expect, expect_json, timeout, ca, proxy }
        added { user, password, form, text, expect_xml, expect_text };
    ExpectJson as "ExpectJson" { pointer, equals };
    RouteCheck as "RouteCheck" { name, authoritative, resolvers, expect, nonce_through_public, within };

    ReceiverOptions as "Wishes" { severity, events, language, time_zone };
    ChatRoom as "Room" { url, secret, ca, proxy };
    Pager as "Pagerduty" { key, url, ca, proxy };
    AlertmanagerKeys as "AlertmanagerKeys" { url, user, password, secret_headers, headers, ca, proxy, labels, runbook_url, repeat };
}

/// Implements [`Canonical`] for enums whose variants hold one value. Variants after `or` hold none.
macro_rules! variants {
    ($($type:ident { $($variant:ident as $name:literal),* } $(or $unit:ident as $unit_name:literal)?;)*) => {$(
        impl Canonical for $type {
            fn text(&self) -> String {
                match self {
                    $(Self::$variant(value) => wrapped($name, value),)*
                    $(Self::$unit => $unit_name.to_owned(),)?
                }
            }
        }
    )*};
}

variants! {
    Cluster { Kubeconfig as "Kubeconfig", InCluster as "InCluster" };
    SecretRef { File as "File", Env as "Env" };
    NodeId { One as "One", AnyOf as "AnyOf" };
    ProbeKind {
        Nexus as "Nexus", Kubernetes as "Kubernetes", RbdMirror as "RbdMirror", Rook as "Rook", Ceph as "Ceph", Http as "Http",
        Tcp as "Tcp", Dns as "Dns", Exec as "Exec", Kind as "Kind"
    };
    Storage { Rbd as "Rbd", VolumeReplication as "VolumeReplication", Hooks as "Hooks" } or None as "None";
    Quiesce { Deployment as "Deployment", Command as "Command" } or None as "None";
    Hook { Command as "Command", Webhook as "Webhook" };
    RouteTarget { Webhook as "Webhook", DnsUpdate as "DnsUpdate", Switch as "Switch" };
}

/// Implements [`Canonical`] for each type by a function of `$value`.
macro_rules! texts {
    ($($($type:ty),* => |$value:ident| $text:expr;)*) => {$(
        texts!(@each |$value| $text; $($type),*);
    )*};
    (@each |$value:ident| $text:expr; $($type:ty),*) => {$(
        impl Canonical for $type {
            fn text(&self) -> String {
                let $value = self;
                $text
            }
        }
    )*};
}

texts! {
    bool, u8, u16, u32, u64, NonZeroU32, String, PathBuf, IpAddr, SocketAddr, Duration, url::Url, serde_json::Value => |value| format!("{value:?}");
    Mode, Domain, WitnessKind, AlertSeverity, ApiRole, LogFormat, NexusAspect, WhichCluster, Takeover, EventName, NoticeLanguage
        => |value| camel_case(serde_json::json!(value).as_str().unwrap_or_default());
    Span => |span| wrapped("Span", &span.0);
    CallUrl => |url| match url {
        CallUrl::Plain(url) | CallUrl::Template(url, _) => url.text(),
        CallUrl::Secret(secret) => secret.text(),
    };
    Urls => |urls| wrapped("Urls", &urls.0);
    Program => |program| wrapped("Program", &program.0);
    Network => |network| format!("Network({})", String::from(network.clone()));
    Alertmanager => |to| if to.is_plain() && to.0.url.0.len() == 1 { to.url().text() } else { to.0.text() };
}

/// `rbd` has no `Some`, because earlier releases required it.
impl Canonical for VolumeReplication {
    fn text(&self) -> String {
        let Self { class, volumes, rbd, leases } = self;
        let rbd = rbd.as_ref().map_or_else(|| "None".into(), Rbd::text);
        record(
            "VolumeReplication",
            [("class", class.text()), ("volumes", volumes.text()), ("rbd", rbd), ("leases", leases.text())].into_iter(),
        )
    }
}

/// `pointer` has no `Some`, because earlier releases required it.
impl Canonical for ReadBack {
    fn text(&self) -> String {
        let Self { url, method, headers, body, form, text, pointer, pattern, expect, before } = self;
        let pointer = pointer.as_ref().map_or_else(|| "None".into(), String::text);
        let fields = [("url", url.text()), ("pointer", pointer), ("expect", expect.text()), ("before", before.text())];
        let added = [
            ("method", method.text()),
            ("headers", headers.text()),
            ("body", body.text()),
            ("form", form.text()),
            ("text", text.text()),
            ("pattern", pattern.text()),
        ];
        record(
            "ReadBack",
            fields.into_iter().chain(added.into_iter().filter(|(_, text)| text != "None" && text != "{}")),
        )
    }
}

impl Canonical for Receiver {
    fn text(&self) -> String {
        let Self { to, options } = self;
        let name = camel_case(to.key());
        let service = match to {
            Notify::Webhook(hook) => wrapped(&name, &**hook),
            Notify::Alertmanager(cluster) => wrapped(&name, &**cluster),
            Notify::Chat(_, room) => wrapped(&name, room),
            Notify::Pager(_, pager) => wrapped(&name, pager),
            Notify::Command(program) => wrapped(&name, program),
        };
        if is_default(options) { service } else { format!("({service}, {})", options.text()) }
    }
}

impl Canonical for OnClone {
    fn text(&self) -> String {
        let Self {
            rbd,
            every,
            keep,
            keep_hourly: _,
            keep_daily: _,
            allow_fewer_points: _,
            keep_free_percent: _,
            prepare,
            licensed,
            drill_every,
            private,
            drill_on_copy,
            hold_hourly,
            first_drill: _,
            drill_on_change: _,
            drill_retry: _,
            drill_reads_for: _,
        } = self;
        let fields = [
            ("rbd", rbd.text()),
            ("every", every.text()),
            ("keep", keep.text()),
            ("prepare", prepare.text()),
            ("licensed", licensed.text()),
            ("drill_every", drill_every.text()),
            ("private", private.text()),
        ];
        let drills = (!self.drills().is_default()).then(|| ("drills", self.drills().text()));
        let on_copy = drill_on_copy.then(|| ("drill_on_copy", drill_on_copy.text()));
        let hourly = hold_hourly.then(|| ("hold_hourly", hold_hourly.text()));
        record("OnClone", fields.into_iter().chain(drills).chain(on_copy).chain(hourly))
    }
}

impl Canonical for DnsUpdate {
    fn text(&self) -> String {
        let Self { server, zone, name, to, to_alias, from, from_alias, ttl: _, key_name, algorithm, tsig, timeout } =
            self;
        let fields = [
            ("server", server.text()),
            ("zone", zone.text()),
            ("name", name.text()),
            ("to", to.text()),
            ("from", from.text()),
            ("ttl", self.longest_ttl().text()),
            ("key_name", key_name.text()),
            ("algorithm", algorithm.text()),
            ("tsig", tsig.text()),
            ("timeout", timeout.text()),
        ];
        let has_alias = to_alias.is_some() || from_alias.is_some();
        let aliases = has_alias.then(|| [("to_alias", to_alias.text()), ("from_alias", from_alias.text())]);
        record("DnsUpdate", fields.into_iter().chain(aliases.into_iter().flatten()))
    }
}

impl<T: Canonical> Canonical for Option<T> {
    fn text(&self) -> String {
        self.as_ref().map_or_else(|| "None".to_owned(), |value| wrapped("Some", value))
    }
}

impl<T: Canonical> Canonical for Vec<T> {
    fn text(&self) -> String {
        format!("[{}]", joined(self.iter().map(T::text)))
    }
}

impl<T: Canonical> Canonical for BTreeMap<String, T> {
    fn text(&self) -> String {
        format!("{{{}}}", joined(self.iter().map(|(key, value)| format!("{key:?}: {}", value.text()))))
    }
}

/// The probe targets of a pair, for its policy.
impl<A: Canonical, B: Canonical, C: Canonical, D: Canonical, E: Canonical> Canonical for (&A, &B, &C, &D, &E) {
    fn text(&self) -> String {
        format!("({})", joined([self.0.text(), self.1.text(), self.2.text(), self.3.text(), self.4.text()]))
    }
}

fn record(name: &str, fields: impl Iterator<Item = (&'static str, String)>) -> String {
    format!("{name} {{ {} }}", joined(fields.map(|(label, text)| format!("{label}: {text}"))))
}

fn wrapped(name: &str, value: &impl Canonical) -> String {
    format!("{name}({})", value.text())
}

fn short(placeholder: &str) -> String {
    format!("Short(PhantomData<{placeholder}>)")
}

fn joined(texts: impl IntoIterator<Item = String>) -> String {
    texts.into_iter().collect::<Vec<_>>().join(", ")
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

/// `third_site` becomes `ThirdSite`.
fn camel_case(key: &str) -> String {
    key.split(['_', '-']).map(|word| word[..1].to_uppercase() + &word[1..]).collect()
}
