//! Fakes of everything that a failover touches, in one process, on loopback sockets.
//!
//! They speak the real protocols and behave as the real components did when measured, so the daemon needs no test mode.
//! Each can be killed, frozen, thawed and restarted, and records its changes in the [`effects::Ledger`].

pub mod alertmanager;
pub mod ceph;
pub mod dns;
pub mod effects;

pub mod kube;
pub mod lb;
pub mod nexus;
pub mod notify;
pub mod port;
pub mod side;
pub mod site;
pub mod volume;
pub mod web;
pub mod webhook;

/// Makes ring the process's TLS provider. Safe to repeat.
pub fn install_crypto() {
    // An error means that a provider is installed already.
    let _ = rustls::crypto::ring::default_provider().install_default();
}
