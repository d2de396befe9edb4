//! The state directory: the journal, recordings, and the history and reports that are read from them.

mod downtime;
pub mod evidence;
pub mod expected;
pub mod history;
pub mod journal;
pub(crate) mod outage;
pub mod period;
pub mod recording;
pub mod replay;
pub mod report;

/// Waits for the disk without holding up other tasks. A simulation has only one thread, and its time stands still meanwhile.
pub(crate) fn blocking<T>(work: impl FnOnce() -> T) -> T {
    match tokio::runtime::Handle::try_current().map(|runtime| runtime.runtime_flavor()) {
        Ok(tokio::runtime::RuntimeFlavor::CurrentThread) => work(),
        _ => tokio::task::block_in_place(work),
    }
}
