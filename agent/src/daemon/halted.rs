//! The event loop without a journal: it carries out no command and no step, and still reports outages (S10, L4).
//!
//! Start reading at [`EventLoop::halt`].

use std::sync::atomic::Ordering;

use understudy_core::{AlertKind, Command, Event, Notice, PageKind, PairName, Record, Refusal};
use understudy_probes::clock;

use super::EventLoop;

/// The answer to every command.
pub(super) fn refusal() -> Refusal {
    Refusal::new(
        "the journal cannot be written, so the daemon takes no command: repair its disk, then check `understudy status`",
    )
}

/// What every pair lacks for a failover.
pub(super) fn lack() -> Vec<String> {
    vec!["the journal cannot be written".into()]
}

impl EventLoop {
    pub(super) fn is_halted(&self) -> bool {
        self.halted.load(Ordering::Acquire)
    }

    /// What cannot be journaled is not done: no step writes any more.
    pub(super) fn halt(&mut self, error: &anyhow::Error) {
        self.halted.store(true, Ordering::Release);
        tracing::error!("the journal cannot be written, so that no step is started any more: {error:#}");
        self.notices.page_halted(&format!("{error:#}"));
    }

    /// Ends all that could write to a site, and closes the gates.
    pub(super) fn only_watch(&mut self) {
        self.runner.stop();
        self.monitor.drop_leases();
        for pair in self.pairs() {
            self.step(Event::Readiness { pair, missing: lack() });
        }
    }

    /// Carries out only those commands that probe, or report an outage or its end.
    pub(super) fn act_without_journal(&mut self, commands: Vec<Command>) {
        let is_page = |command: &Command| {
            use PageKind::{ServiceDown, SiteDown, StandbyDown, StorageDown};
            let Command::Notify { notice, .. } = command else { return false };
            matches!(notice, Notice::Page { kind: ServiceDown | SiteDown | StandbyDown | StorageDown, .. })
        };
        let has_page = commands.iter().any(is_page);
        for command in commands {
            match command {
                Command::Journal(Record::Alerted { pair, alert }) if alert.kind == AlertKind::Outage => {
                    self.follow_outage(&pair);
                    // Webhooks would hear of it by an approval request, which nobody could answer.
                    if !has_page {
                        let page = Notice::Page { kind: alert.kind.as_page(), message: alert.full_text() };
                        self.notices.send(clock::now(), Some(&pair), page);
                    }
                }
                Command::Journal(Record::AlertResolved { pair, kind: AlertKind::Outage, .. }) => {
                    self.follow_outage(&pair);
                }
                Command::Answer { ticket, .. } => self.dispatch(Command::Answer { ticket, answer: Err(refusal()) }),
                Command::Ack { ticket, .. } => self.dispatch(Command::Ack { ticket, go_on: false }),
                Command::ProbeNow { .. } | Command::Notify { notice: Notice::Recovered { .. }, .. } => {
                    self.dispatch(command)
                }
                _ if is_page(&command) => self.dispatch(command),
                _ => {}
            }
        }
    }

    fn follow_outage(&self, pair: &PairName) {
        if let Some(durable) = self.pair_named(pair.as_str()).and_then(|pair| self.state().durable(pair)) {
            self.notices.follow_outage(pair.as_str(), &durable.alerts);
        }
    }
}
