//! What the event loop shares with the tasks that deliver.

use std::collections::{HashMap, HashSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use understudy_config::Loaded;

use super::event::Event;
use crate::notices::links::Links;
use crate::telemetry::metrics::Metrics;

/// What a message is made of, beside its letter.
pub struct Shared {
    /// The name of the site that the daemon runs at.
    pub site: String,
    pub links: Option<Links>,
    pub metrics: Arc<Metrics>,
    current: Mutex<Current>,
}

struct Current {
    loaded: Arc<Loaded>,
    /// The scopes with an open alert.
    alerting: HashSet<String>,
    /// By pair, the event of its last approval request.
    requests: HashMap<String, Event>,
}

impl Shared {
    /// `site` and `listen` change only with a restart.
    pub fn new(loaded: &Arc<Loaded>, metrics: Arc<Metrics>) -> Self {
        let current = Current { loaded: loaded.clone(), alerting: HashSet::new(), requests: HashMap::new() };
        Self {
            site: loaded.config.site.clone(),
            links: Links::of(&loaded.config),
            metrics,
            current: Mutex::new(current),
        }
    }

    fn current(&self) -> MutexGuard<'_, Current> {
        self.current.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn settings(&self) -> Arc<Loaded> {
        self.current().loaded.clone()
    }

    pub fn set_settings(&self, loaded: &Arc<Loaded>) {
        self.current().loaded = loaded.clone();
    }

    pub fn has_alerts(&self, scope: &str) -> bool {
        self.current().alerting.contains(scope)
    }

    pub fn set_has_alerts(&self, scope: &str, has: bool) {
        let alerting = &mut self.current().alerting;
        if has {
            alerting.insert(scope.to_owned())
        } else {
            alerting.remove(scope)
        };
    }

    /// The event of the request with this name.
    pub fn request(&self, pair: &str, name: &str) -> Option<Event> {
        self.current().requests.get(pair).filter(|event| event.text("request") == name).cloned()
    }

    pub fn set_request(&self, pair: &str, event: Event) {
        self.current().requests.insert(pair.to_owned(), event);
    }

    /// Where people see the pair, if they can.
    pub fn link_to(&self, scope: &str) -> Option<String> {
        self.links.as_ref().filter(|_| !scope.is_empty()).map(|links| links.pair(scope))
    }
}
