//! What settings mean, and what `understudy check` says of them.

mod bad_config;
mod digest;
mod example;
mod short;
mod switch;
mod watchdog;
mod world;
