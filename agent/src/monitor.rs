//! Background tasks that read a pair: probes, witnesses and readiness checks.

pub mod copy_age;
pub mod lost;
pub mod probes;
pub mod readiness;
