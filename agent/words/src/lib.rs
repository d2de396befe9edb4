//! Records, questions, sites and times in plain words: the same in the command line, notices, reports and scenarios.
//!
//! Start reading at [`tell::sentence`].

pub mod question;
pub mod sites;
pub mod tell;
pub mod text;
