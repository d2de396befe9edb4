//! What the event loop shares with the tasks that deliver.

use std::collections::{HashMap, HashSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tokio::sync::watch;
use understudy_config::Loaded;

use super::event::Event;
use crate::notices::links::Links;
use crate::resources::status::TaskStatus;
use crate::telemetry::metrics::Metrics;

/// What a message is made of, beside its letter.
pub struct Shared {
    /// The name of the site that the daemon runs at.
    pub site: String,
    pub links: Option<Links>,
    pub metrics: Arc<Metrics>,
    pub status: Arc<TaskStatus>,
    /// Nothing is delivered before this is set.
    pub has_begun: watch::Sender<bool>,
    current: Mutex<Current>,
}

struct Current {
    loaded: Arc<Loaded>,
    /// The scopes with an open alert.
    alerting: HashSet<String>,
    /// By pair, the event of its last approval request.
    requests: HashMap<String, Event>,
    /// The scopes of the alerts that were delivered since this was last taken.
    delivered: HashSet<String>,
}

impl Shared {
    /// `site` and `listen` change only with a restart.
    pub fn new(loaded: &Arc<Loaded>, metrics: Arc<Metrics>, status: Arc<TaskStatus>) -> Self {
        let current = Current {
            loaded: loaded.clone(),
            alerting: HashSet::new(),
            requests: HashMap::new(),
            delivered: HashSet::new(),
        };
        Self {
            site: loaded.config.site.clone(),
            links: Links::of(&loaded.config),
            metrics,
            status,
            has_begun: watch::Sender::new(false),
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

    pub fn note_delivered(&self, scope: &str) {
        self.current().delivered.insert(scope.to_owned());
    }

    pub fn take_delivered(&self) -> HashSet<String> {
        std::mem::take(&mut self.current().delivered)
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
