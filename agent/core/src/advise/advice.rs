//! A [`Next`] with its explanation.

use crate::model::{Act, Next, Offer, Until};

/// What to do, and how that is said.
#[derive(Debug, Clone, Default)]
pub(crate) struct Advice {
    pub next: Next,
    /// The reason and the act in words. It is empty where a command needs no explanation.
    pub text: String,
    /// The command that only reads, and shows more.
    pub see: Option<String>,
    /// The other commands that the text names. They are tried, too.
    pub alternatives: Vec<Offer>,
    /// The situation in short. An alert is sent again when it changes.
    pub state: String,
}

impl Advice {
    pub(super) fn none(text: impl Into<String>) -> Self {
        Self { text: text.into(), ..Self::default() }
    }

    pub(super) fn run(offer: Offer, text: impl Into<String>) -> Self {
        Self { next: Next::Run { offer }, ..Self::none(text) }
    }

    pub(super) fn by_hand(act: Act, text: impl Into<String>) -> Self {
        Self { next: Next::ByHand { act, then: None }, ..Self::none(text) }
    }

    pub(super) fn by_hand_then(act: Act, then: Offer, text: impl Into<String>) -> Self {
        Self { next: Next::ByHand { act, then: Some(then) }, ..Self::none(text) }
    }

    pub(super) fn choose(act: Act, or: Offer, text: impl Into<String>) -> Self {
        Self { next: Next::Choose { act, or }, ..Self::none(text) }
    }

    pub(super) fn wait(until: Until, text: impl Into<String>) -> Self {
        Self { next: Next::Wait { until }, ..Self::none(text) }
    }

    pub(super) fn wait_for_sites() -> Self {
        Self::wait(Until::SitesRead, "Wait: the daemon reads both sites")
    }

    pub(super) fn see(self, command: String) -> Self {
        Self { see: Some(command), ..self }
    }

    /// The text also names `offer`.
    pub(super) fn also_naming(mut self, offer: Offer) -> Self {
        self.alternatives.push(offer);
        self
    }

    pub(super) fn named(self, state: impl Into<String>) -> Self {
        Self { state: state.into(), ..self }
    }
}
