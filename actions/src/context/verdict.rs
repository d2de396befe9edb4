//! The result of each part of the fence.

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Verdict {
    /// Read back: it cannot write any more.
    Confirmed(String),
    /// A hook reported success, and nothing was read back.
    Reported(String),
    /// The active site itself shows something that may still write. A hook cannot override this.
    Shown(String),
    /// Unknown.
    Unconfirmed(String),
    /// The active site cannot write any more, but the standby site may lack its last writes. A promotion would lose
    /// them, so no confirmed part can override this.
    Incomplete(String),
}
