//! Tests of how settings are loaded, and of what `understudy check` reports.

mod bad_config;
mod digest;
mod example;
mod short;
mod spellings;
mod switch;
mod volume_replication;
mod watchdog;
mod webhooks;
mod world;
