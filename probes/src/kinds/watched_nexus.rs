//! Asks a Nexus that is only watched for what its `status` does not show: whether its database works, and whether it takes uploads.
//!
//! Neither request needs a login.
//!
//! # Source
//! Nexus 3.71 in its read-only mode: `status` stays 200, and `status/writable` answers 503.

use std::time::Duration;

use http::{Method, StatusCode};
use understudy_clients::http::Reach;
use understudy_clients::http::probe::Request;
use understudy_clients::nexus::STATUS;
use understudy_config::HttpProbe;
use understudy_core::Reason;
use url::Url;

use super::database;
use crate::ProbeError;
use crate::measurement::Measurement;
use crate::net::Net;
use crate::net::http1::{Call, Keep, Target};

pub(crate) struct WatchedNexus {
    target: Target,
    database: Call,
    /// None if it may be read-only.
    writable: Option<Call>,
}

impl WatchedNexus {
    /// None unless `settings` ask for the `status` of a Nexus.
    pub(crate) fn of(
        settings: &HttpProbe,
        request: &Request,
        connect_within: Duration,
        net: &mut Net,
    ) -> Result<Option<Self>, ProbeError> {
        let Some(url) = settings.url.as_str().strip_suffix(STATUS).and_then(|url| Url::parse(url).ok()) else {
            return Ok(None);
        };
        let target = Target::new(&Reach { url: &url, ..Reach::from(settings) }, connect_within, net)?;
        // A gateway in front of Nexus may need the headers. A failed database would refuse the password.
        let with_headers = |mut call: Call| {
            call.headers.extend(request.headers.clone());
            call.headers.remove(http::header::CONTENT_TYPE);
            settings.user.iter().for_each(|_| drop(call.headers.remove(http::header::AUTHORIZATION)));
            call
        };
        let database = with_headers(database::call(&target)?);
        let writable = with_headers(target.call_below(Method::GET, &format!("{STATUS}/writable"), Keep::Nothing)?);
        Ok(Some(Self { target, database, writable: (!settings.allow_read_only).then_some(writable) }))
    }

    /// Down if one of the two fails. Any other answer shows nothing: a proxy may keep a path from everybody.
    pub(crate) async fn fault(&self) -> Option<Measurement> {
        let read_only = async {
            let status = self.target.send(self.writable.as_ref()?).await.ok()?.status;
            let detail = "Nexus is read-only; if that is intended, write `allow_read_only: true`";
            (status == StatusCode::SERVICE_UNAVAILABLE).then(|| Measurement::down(Reason::NotWritable, detail))
        };
        let (database, read_only) = tokio::join!(database::fault(&self.target, &self.database), read_only);
        database.or(read_only)
    }
}
