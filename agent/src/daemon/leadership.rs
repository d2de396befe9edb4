//! The event loop's part as a replica: it shares what it journals while it leads, and copies the leader's state while it follows.
//!
//! Start reading at [`EventLoop::take_change`].

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, ensure};
use tokio::sync::oneshot;
use understudy_core::{Accepted, DurablePair, Event, Now, PairId, Record, Refusal, Role};
use understudy_probes::clock;

use super::{EventLoop, give, open_run};
use crate::replica::{Change, Checkpoint, Replica, ReplicaRole, Resume, forget_positions};

/// This file in the state directory says that the state is the same as that of the other replicas, or an earlier one.
const JOINED: &str = "replica";
/// An answer waits this long for its command to be stored.
const STORE_WITHIN: Duration = Duration::from_secs(3);

/// A daemon without `high_availability` may change its state without the others.
pub(super) fn leave(directory: &Path) -> anyhow::Result<()> {
    forget_positions(directory)?;
    match std::fs::remove_file(directory.join(JOINED)) {
        Err(error) if error.kind() != std::io::ErrorKind::NotFound => Err(error.into()),
        _ => Ok(()),
    }
}

/// Passes the answer to a command on once another leader would know the command, or says that it would not.
pub(super) fn once_stored(
    replica: Arc<Replica>,
    pair: PairId,
    reply: oneshot::Sender<Result<Accepted, Refusal>>,
) -> oneshot::Sender<Result<Accepted, Refusal>> {
    let (inner, answer) = oneshot::channel::<Result<Accepted, Refusal>>();
    tokio::spawn(async move {
        let Ok(mut answer) = answer.await else { return };
        if let Ok(Accepted { text, .. }) = &mut answer
            && !matches!(tokio::time::timeout(STORE_WITHIN, replica.permit(pair)).await, Ok(Ok(_)))
        {
            text.push_str(
                ". The standby's API server has not stored this yet: it is lost if another replica takes over first",
            );
        }
        give(reply, answer);
    });
    inner
}

impl EventLoop {
    pub(super) fn leads(&self, pair: PairId) -> bool {
        self.state().durable(pair).is_some_and(|durable| durable.leadership.leads())
    }

    pub(super) fn is_isolated(&self) -> bool {
        self.replica.as_ref().is_some_and(|replica| replica.status().role == ReplicaRole::Isolated)
    }

    pub(super) fn pairs(&self) -> impl Iterator<Item = PairId> + use<> {
        (0..).map(PairId).take(self.policy.pairs.len())
    }

    /// Shares the records that have just been journaled.
    pub(super) fn share(&self, now: Now, records: &[Record]) {
        let Some(replica) = &self.replica else { return };
        for records in records.chunk_by(|one, next| one.pair() == next.pair()) {
            let pair = records[0].pair().and_then(|name| replica.position(name.as_str()));
            if let Some((pair, durable)) =
                pair.filter(|pair| self.leads(*pair)).and_then(|pair| Some((pair, self.state().durable(pair)?)))
            {
                replica.share(pair, now, records, durable, self.journal.end(), self.state().is_quiet(pair));
            }
        }
    }

    /// Shares which alerts have reached their receivers since the last call.
    pub(super) fn share_deliveries(&self) {
        let Some(replica) = &self.replica else { return };
        for name in self.notices.newly_delivered(self.policy.pairs.first().map(|first| first.name.as_str())) {
            if let Some(pair) = replica.position(&name).filter(|pair| self.leads(*pair)) {
                replica.share_delivered(pair, self.notices.delivered(&name));
            }
        }
    }

    /// # Errors
    /// Why the daemon must end.
    pub(super) async fn take_change(&mut self, change: Change, settings: &Path) -> anyhow::Result<()> {
        match change {
            Change::Follow { leader } => self.step_down(&leader),
            Change::Copy { pair, checkpoint, has_diverged, done } => {
                self.copy(pair, &checkpoint, has_diverged)?;
                self.confirm(done);
            }
            Change::CaughtUp => {
                self.join()?;
                let has_led = std::mem::take(&mut self.has_led);
                for (pair, rules) in self.pairs().zip(&self.policy.pairs) {
                    let open = self.state().durable(pair).map_or(&[][..], |durable| &durable.alerts);
                    self.notices.hand_over(rules.name.as_str(), open, has_led);
                }
                self.notices.begin();
            }
            Change::Images => {
                let read = tokio::task::spawn_blocking(self.reload_of(settings)).await?;
                self.follow(read?).context("failed to use the images that another replica has set up")?;
            }
            Change::Lead { from, is_elected, done } => {
                if is_elected {
                    self.join()?;
                }
                self.lead(from)?;
                self.confirm(done);
            }
            Change::Command { pair, by, command, reply } => self.command_here(&pair, by, command, reply),
            Change::Failed { pair, why } => self.report_unshared(pair, &why),
            Change::Restored { pair } => {
                let why = "The state stored at the standby site was older than this replica's, and is replaced. If the cluster was \
                           restored from a backup, check its other objects too";
                self.step(Event::StoreFailed { pair, why: why.into() });
            }
            Change::Stop { why } => anyhow::bail!(why),
        }
        Ok(())
    }

    /// Confirms a change unless it could not be journaled.
    fn confirm(&self, done: oneshot::Sender<()>) {
        if !self.is_halted() {
            give(done, ());
        }
    }

    pub(super) fn report_unshared(&mut self, pair: PairId, why: &str) {
        let why = format!("Another daemon could not continue from this one's state. A failover still works. {why}");
        self.step(Event::StoreFailed { pair, why });
    }

    /// Ends every step at once. None of them could write any more (S1).
    fn step_down(&mut self, leader: &str) {
        self.runner.stop();
        self.monitor.drop_leases();
        self.notices.drop_events();
        for pair in self.pairs() {
            self.step(Event::Following { pair, leader: leader.to_owned() });
        }
    }

    fn copy(&mut self, pair: PairId, checkpoint: &Checkpoint, has_diverged: bool) -> anyhow::Result<()> {
        if self.leads(pair) {
            self.step_down(&checkpoint.author.replica);
        }
        let (Some(replica), Some(durable)) = (&self.replica, self.state().durable(pair)) else { return Ok(()) };
        let directory = &self.loaded.config.state.file;
        let is_continued = !has_diverged && directory.join(JOINED).exists();
        ensure!(
            is_continued || !has_unshared_move(durable, &checkpoint.state),
            "{} has a move of pair {} that replica {} does not know. Stop that replica, delete the Secrets with the label \
             understudy/replicas at the standby site, and start this daemon first; or start it with an empty state directory",
            directory.display(),
            self.policy.pairs[pair.at()].name,
            checkpoint.author.replica
        );
        let records = replica.records_to_copy(checkpoint, durable.copied);
        if let Some(event) = durable.catch_up(pair, records, checkpoint.last, &checkpoint.state) {
            self.step(event);
        }
        Ok(())
    }

    fn join(&self) -> anyhow::Result<()> {
        let path = self.loaded.config.state.file.join(JOINED);
        std::fs::write(&path, "").with_context(|| format!("failed to write {}", path.display()))
    }

    /// A leader leads the pairs that a reload has added. If one has a stored state, its first write finds that, and it is read.
    pub(super) fn lead_added(&mut self) {
        for pair in self.pairs() {
            if !self.leads(pair) {
                self.replica.iter().for_each(|replica| replica.continue_from(pair, None));
                self.step(Event::Elected { pair, predecessor: None, clock_apart_ms: 0 });
            }
        }
    }

    /// Every pair is elected; also by a daemon that starts without `high_availability` after it has followed.
    pub(super) fn lead(&mut self, mut from: Vec<Option<Resume>>) -> anyhow::Result<()> {
        open_run::still_fits(self.state(), &self.loaded.config.state.file, &self.policy)?;
        from.resize(self.policy.pairs.len(), None);
        for (pair, resume) in self.pairs().zip(from) {
            let name = self.policy.pairs[pair.at()].name.clone();
            let now = clock::now();
            let mut predecessor = None;
            let mut clock_apart_ms = 0;
            if let Some(replica) = &self.replica {
                replica.continue_from(pair, resume.as_ref().map(|resume| &*resume.checkpoint));
                if let Some(Resume { checkpoint, is_ours: false }) = resume {
                    self.notices.take_over(name.as_str(), &checkpoint.delivered);
                    predecessor = Some(checkpoint.predecessor());
                    clock_apart_ms = checkpoint.clock_apart_ms(now, replica.server_ahead_ms(now));
                }
            }
            if !self.leads(pair) {
                self.step(Event::Elected { pair, predecessor, clock_apart_ms });
            }
            self.replica
                .iter()
                .for_each(|replica| replica.share_delivered(pair, self.notices.delivered(name.as_str())));
        }
        self.has_led = true;
        self.follow_alerts();
        self.notices.begin();
        Ok(())
    }
}

/// Whether `stored` would replace an open run or a service that has moved here, or is from before the end of our last move.
fn has_unshared_move(own: &DurablePair, stored: &DurablePair) -> bool {
    let Some(run) = &own.run else { return false };
    let is_unknown = stored.run.as_ref().is_none_or(|other| other.id != run.id);
    let is_earlier = stored.role != own.role && (stored.epoch <= own.epoch || !is_unknown);
    let has_moved = own.role != Role::AtRemote;
    (!run.has_ended() || has_moved) && is_unknown || (run.has_ended() || has_moved) && is_earlier
}
