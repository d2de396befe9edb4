//! Records, approval requests, sites and times in plain words: the same in the command line, notices, reports and scenarios.
//!
//! Start reading at [`records::sentence`].

pub mod approval;
pub mod records;
pub mod sites;
pub mod text;
