//! Runs the daemon as a user does, between fake sites in real time. `tests/run rehearse` runs the long tests.

mod alerts;
mod browser;
mod disk;
mod page;
mod scenarios;
