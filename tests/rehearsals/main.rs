//! The daemon as a user runs it, between stand-in sites in real time. The long ones are for `tests/run rehearse`.

mod alerts;
mod disk;
mod page;
mod scenarios;
