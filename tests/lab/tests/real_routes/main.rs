//! The steps that switch and prove a route, against common name servers and proxies.
//!
//! Each test has its own servers, on free ports, in its own directory; it reads the results as a user would, by `dig`
//! or `curl`. The settings are those of `docs/routes.md`. `tests/run routes` installs the servers. Start reading at
//! [`bind`].

mod apis;
mod bind;
mod daemon;
mod example;
mod knot;
mod kubernetes;
mod power_dns;
mod providers;
mod proxies;
mod proxy;
mod round_trip;
mod servers;
mod steps;
#[path = "../../../../actions/tests/support/mod.rs"]
mod support;
mod zones;
