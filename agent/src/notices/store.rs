//! The outbox of one receiver, in memory and as a file in `STATE/outbox/`.
//!
//! The file follows the memory within moments. If a crash comes between, a notification is repeated under the same id; the open alerts
//! themselves are in the journal.

use std::io::{self, ErrorKind};
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use data_encoding::HEXLOWER;
use sha2::{Digest, Sha256};
use tokio::sync::{Notify as Signal, watch};
use understudy_actions::state_file::{PRIVATE, replace};
use understudy_config::{Notify, Program};
use understudy_core::Outbox;

use super::event::Event;

/// An outbox that the event loop fills and a courier empties.
pub struct Store {
    path: PathBuf,
    outbox: Mutex<Outbox<Event>>,
    unsaved: AtomicBool,
    /// Held while the file is written.
    writing: Mutex<()>,
    /// Whether waiting would deliver nothing more: the outbox is empty, or the receiver fails.
    is_settled: watch::Sender<bool>,
    /// Wakes the courier.
    pub filled: Signal,
    /// Wakes whoever saves.
    pub changed: Signal,
}

/// The name of a receiver's outbox. It follows from the address alone, so that other settings can change during an incident.
///
/// - `twin`: how many other receivers have the same address.
pub fn name_of_outbox(to: &Notify, twin: u32) -> String {
    let address = match to {
        Notify::Webhook(hook) => hook.url.to_string(),
        Notify::Alertmanager(one) => one.url().to_string(),
        Notify::Chat(_, room) => room.url.to_string(),
        Notify::Pager(_, pager) => pager.key.to_string(),
        Notify::Command(Program(hook)) => hook.command.join("\0"),
    };
    let service = to.key();
    format!("{service}-{}-{twin}", HEXLOWER.encode(&Sha256::digest(address)[..8]))
}

impl Store {
    /// The outbox of this name below the state directory. One that cannot be read begins empty: open alerts are sent again.
    pub fn open(state: &Path, name: &str) -> Self {
        let path = state.join("outbox").join(format!("{name}.json"));
        let read = std::fs::read(&path).and_then(|bytes| Ok(serde_json::from_slice(&bytes)?));
        let outbox = read.unwrap_or_else(|error| {
            if error.kind() != ErrorKind::NotFound {
                tracing::error!(
                    "failed to read {}, so its receiver may miss the end of an alert: {error}",
                    path.display()
                );
            }
            Outbox::default()
        });
        Self {
            path,
            outbox: Mutex::new(outbox),
            unsaved: AtomicBool::new(false),
            writing: Mutex::new(()),
            is_settled: watch::Sender::new(false),
            filled: Signal::new(),
            changed: Signal::new(),
        }
    }

    pub fn outbox(&self) -> MutexGuard<'_, Outbox<Event>> {
        self.outbox.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// - `change`: returns whether it has changed anything.
    pub fn change(&self, change: impl FnOnce(&mut Outbox<Event>) -> bool) {
        let mut outbox = self.outbox();
        if change(&mut outbox) {
            self.unsaved.store(true, Ordering::Release);
            self.is_settled.send_replace(false);
            self.filled.notify_one();
            self.changed.notify_one();
        }
    }

    /// The courier has nothing to do for now. `failed`: although notifications wait.
    pub fn settle(&self, failed: bool) {
        let outbox = self.outbox();
        self.is_settled.send_replace(failed || outbox.next_delivery().is_none());
    }

    /// Waits until the courier has done what it can.
    pub async fn settled(&self) {
        self.is_settled
            .subscribe()
            .wait_for(|settled| *settled)
            .await
            .map(drop)
            .expect("the sender is part of the store");
    }

    /// Brings the file up to date.
    pub async fn save(self: &Arc<Self>) {
        let store = self.clone();
        let written = tokio::task::spawn_blocking(move || store.write()).await;
        if let Ok(Err(error)) = written {
            tracing::error!(
                "failed to write {}, so a restart may repeat or lose a notice: {error}",
                self.path.display()
            );
        }
    }

    fn write(&self) -> io::Result<()> {
        let _alone = self.writing.lock().unwrap_or_else(PoisonError::into_inner);
        if !self.unsaved.swap(false, Ordering::AcqRel) {
            return Ok(());
        }
        let bytes = serde_json::to_vec(&*self.outbox())?;
        let made = match self.path.parent().filter(|folder| !folder.is_dir()) {
            Some(folder) => std::fs::DirBuilder::new().mode(0o700).create(folder),
            None => Ok(()),
        };
        // Another receiver's store may have made it just now.
        let made = made.or_else(|error| if error.kind() == ErrorKind::AlreadyExists { Ok(()) } else { Err(error) });
        made.and_then(|()| replace(&self.path, &bytes, PRIVATE))
            .inspect_err(|_| self.unsaved.store(true, Ordering::Release))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::samples::{assert_intact, stored};

    #[test]
    fn the_outbox_of_an_earlier_release_is_found_and_intact() {
        let program = serde_json::from_str(r#"["/bin/false"]"#).unwrap();

        let store = Store::open(&stored("return-open"), &name_of_outbox(&Notify::Command(program), 0));

        assert_intact(&std::fs::read(&store.path).unwrap(), &*store.outbox());
        assert!(store.outbox().next_delivery().is_some());
    }
}
