//! The default values of the settings.

use crate::Span;

/// For a default that only one setting has, so that it can be written at that setting.
pub(super) fn secs<const SECONDS: u64>() -> Span {
    Span::secs(SECONDS)
}

pub(super) fn segment_bytes() -> u64 {
    16 * 1024 * 1024
}

pub(crate) fn period() -> Span {
    Span::secs(5)
}

pub(crate) fn timeout() -> Span {
    Span::secs(3)
}

pub(crate) fn hold_down() -> Span {
    Span::secs(90)
}

/// Measured on Nexus 3.71 over ext4: a snapshot lacks up to 31.5 s of acknowledged uploads.
pub(crate) fn writeback() -> Span {
    Span::secs(35)
}

pub(crate) fn approval() -> Span {
    Span::secs(900)
}

/// No version of Nexus needs to have all of them: 3.78 dropped the first, 3.91 the second.
pub(super) fn checks() -> Vec<String> {
    ["Lifecycle Phase", "Read-Only Detector", "Blob Stores Ready", "File Blob Stores Path", "Scheduler"]
        .map(String::from)
        .to_vec()
}

pub(super) fn canary() -> String {
    "dr-canary".into()
}

pub(super) fn fall() -> u32 {
    3
}

pub(super) fn rise() -> u32 {
    2
}

pub(super) fn rbd() -> Vec<String> {
    vec!["rbd".into()]
}

pub(super) fn rook_namespace() -> String {
    "rook-ceph".into()
}

pub(super) fn ceph() -> Vec<String> {
    vec!["ceph".into()]
}

/// The names in csi-addons' own manifests, from 0.5 to 0.14.
pub(super) fn leases() -> Vec<String> {
    vec!["csi-addons-system/e8cd140a.openshift.io".into()]
}

pub(super) fn call() -> Span {
    Span::secs(10)
}

pub(super) fn hook() -> Span {
    Span::secs(60)
}

pub(super) fn yes() -> bool {
    true
}

pub(super) fn conditions() -> Vec<String> {
    ["Initialized", "Deployed", "Running"].map(String::from).to_vec()
}

pub(super) fn method() -> String {
    "POST".into()
}

pub(super) fn algorithm() -> String {
    "hmac-sha256".into()
}
