//! A live failover: two fake sites, and the real daemon in its own process between them.
//!
//! In: the name of a [`scenario`]. Out: what the daemon sees and does, and a table of times; an error if an expectation
//! of the scenario fails. Start reading at [`scenario::ALL`].

pub mod console;
pub mod driver;
pub mod end;
pub mod moment;
pub mod practice;
pub mod request;
pub mod scenario;
pub mod short;
pub mod table;
pub mod terminal;
pub mod testbed;
