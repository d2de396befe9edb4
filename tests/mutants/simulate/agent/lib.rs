//! The part of `understudy-agent` that the simulation uses: the journal format.
#![allow(dead_code, reason = "the rest of this file is for the rest of that package")]

#[path = "../../../../agent/src/store/journal/line.rs"]
pub mod line;

/// The same module path as in that package.
pub mod journal {
    pub use crate::line;
}
