//! Asks a Nexus for something that needs its database, and no login.
//!
//! # Source
//! Nexus 3.71 on a full disk. `status` stays 200. Once H2 has closed, a recent login gets 403, any other 401, and the list of
//! repositories 500. If the log is on that disk too, those requests may hang instead.

use http::{Method, StatusCode};
use understudy_clients::nexus::REPOSITORIES;
use understudy_core::Reason;

use crate::ProbeError;
use crate::measurement::Measurement;
use crate::net::http1::{Call, Keep, Target};

/// The request, for the Nexus whose URL is that of `target`.
pub(crate) fn call(target: &Target) -> Result<Call, ProbeError> {
    target.call_below(Method::GET, REPOSITORIES, Keep::Beginning)
}

/// Down if the database fails. Any other answer shows nothing: a proxy may keep the path from everybody.
pub(crate) async fn fault(target: &Target, call: &Call) -> Option<Measurement> {
    let has_failed = target.send(call).await.ok()?.status == StatusCode::INTERNAL_SERVER_ERROR;
    has_failed.then(|| Measurement::down(Reason::DatabaseFails, "500 for the list of repositories"))
}
