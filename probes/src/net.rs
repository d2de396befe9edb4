//! Shared by all connections: trusted roots, each read once, the names in use, and the logins that were refused.
//!
//! A thousand probes that trust the system's roots use one copy of them.

pub(crate) mod body_text;
pub(crate) mod cluster;
pub(crate) mod connect;
pub(crate) mod fault;
pub(crate) mod http1;
pub(crate) mod login;
pub(crate) mod resolve;
pub(crate) mod tunnel;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, LazyLock, Mutex, MutexGuard, PoisonError, Weak};

use rustls::ClientConfig;
use rustls::client::Resumption;
use understudy_clients::tls;

use self::login::Refusals;
use self::resolve::Name;
use crate::ProbeError;

/// State that connections share. Use one instance for all; clones share it.
#[derive(Default, Clone)]
pub(crate) struct Net(Arc<Mutex<Cache>>);

#[derive(Default)]
struct Cache {
    /// By the file of roots; `None` means the system's.
    trusted: BTreeMap<Option<PathBuf>, Arc<ClientConfig>>,
    names: BTreeMap<Box<str>, Weak<Name>>,
    refusals: Arc<Refusals>,
}

impl Net {
    /// All of these share their refused logins.
    pub(crate) fn of_daemon() -> Self {
        static REFUSALS: LazyLock<Arc<Refusals>> = LazyLock::new(Arc::default);
        Self(Arc::new(Mutex::new(Cache { refusals: REFUSALS.clone(), ..Cache::default() })))
    }

    /// A TLS configuration for servers whose certificate is signed by a root in `ca`, or by one of the system's.
    pub(crate) fn trust(&mut self, ca: Option<&Path>) -> Result<Arc<ClientConfig>, ProbeError> {
        let ca = ca.map(Path::to_owned);
        if let Some(known) = self.known().trusted.get(&ca) {
            return Ok(known.clone());
        }
        let read = Arc::new(for_probes(tls::trust(ca.as_deref())?));
        self.known().trusted.insert(ca, read.clone());
        Ok(read)
    }

    /// The name `host`, ready to be resolved.
    pub(crate) fn name(&mut self, host: &str) -> Arc<Name> {
        let names = &mut self.known().names;
        names.get(host).and_then(Weak::upgrade).unwrap_or_else(|| {
            // Redirects could add names without limit.
            names.retain(|_, name| name.strong_count() > 0);
            let name = Arc::new(Name::new(host));
            names.insert(host.into(), Arc::downgrade(&name));
            name
        })
    }

    pub(crate) fn refusals(&self) -> Arc<Refusals> {
        self.known().refusals.clone()
    }

    fn known(&self) -> MutexGuard<'_, Cache> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Every probe does a complete handshake, like a new user, and uses HTTP/1.1.
pub(crate) fn for_probes(mut config: ClientConfig) -> ClientConfig {
    config.resumption = Resumption::disabled();
    config.alpn_protocols = vec![b"http/1.1".to_vec()];
    config
}
