//! A hook for programs that embed the daemon. It sees each record once it is on disk, before the daemon acts on it.

use std::sync::Arc;

use understudy_core::Record;

/// Sees each record. The daemon waits for it.
#[derive(Clone)]
pub struct Watcher(Arc<dyn Fn(&Record) + Send + Sync>);

impl Watcher {
    /// Nobody watches.
    #[must_use]
    pub fn nobody() -> Self {
        Self::new(|_| {})
    }

    /// `look` is called with each record, in order.
    pub fn new(look: impl Fn(&Record) + Send + Sync + 'static) -> Self {
        Self(Arc::new(look))
    }

    /// Shows a record.
    pub fn see(&self, record: &Record) {
        (self.0)(record);
    }
}
