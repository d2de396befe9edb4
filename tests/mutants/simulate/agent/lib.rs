//! Of the package `understudy-agent` what the simulation uses: the journal's form.
#![allow(dead_code, reason = "the rest of this file is for the rest of that package")]

#[path = "../../../../agent/src/store/journal/line.rs"]
pub mod line;

/// As it is called there.
pub mod journal {
    pub use crate::line;
}
