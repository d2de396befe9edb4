//! Shared by all connections: trusted roots, each read once, and the resolver of names.
//!
//! A thousand probes that trust the system's roots use one copy of them.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use hickory_resolver::TokioResolver;
use rustls::ClientConfig;
use rustls::client::Resumption;
use understudy_clients::tls;

use crate::ProbeError;

/// What connections share. Use one for all.
#[derive(Default)]
pub(crate) struct Net {
    /// By the file of roots; none = the system's.
    trusted: BTreeMap<Option<PathBuf>, Arc<ClientConfig>>,
    names: Option<Arc<TokioResolver>>,
}

impl Net {
    /// A TLS configuration for servers whose certificate is signed by a root in `ca`, or by one of the system's.
    pub(crate) fn trust(&mut self, ca: Option<&Path>) -> Result<Arc<ClientConfig>, ProbeError> {
        let ca = ca.map(Path::to_owned);
        if let Some(known) = self.trusted.get(&ca) {
            return Ok(known.clone());
        }
        let read = Arc::new(for_looks(tls::trust(ca.as_deref())?));
        self.trusted.insert(ca, read.clone());
        Ok(read)
    }

    /// Resolves names by the system's configuration. Asynchronous, so that a name server that is down delays nothing else.
    pub(crate) fn names(&mut self) -> Result<Arc<TokioResolver>, ProbeError> {
        if let Some(known) = &self.names {
            return Ok(known.clone());
        }
        let resolver = TokioResolver::builder_tokio().and_then(|builder| builder.build());
        let resolver = resolver.map_err(|error| ProbeError::Resolver(error.to_string()))?;
        Ok(self.names.insert(Arc::new(resolver)).clone())
    }
}

/// Every probe does a complete handshake, like a new user, and uses HTTP/1.1.
pub(crate) fn for_looks(mut config: ClientConfig) -> ClientConfig {
    config.resumption = Resumption::disabled();
    config.alpn_protocols = vec![b"http/1.1".to_vec()];
    config
}
