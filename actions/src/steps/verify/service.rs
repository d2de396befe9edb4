//! Checks a service other than Nexus, or sends one more request to Nexus.

use std::time::Duration;

use tokio::time::Instant;
use understudy_clients::http::shown;
use understudy_config::HttpProbe;

use crate::context::poller::Poller;
use crate::route::service::{self, NotServed};
use crate::{Context, StepError};

/// Limit of one request.
const CALL_WITHIN: Duration = Duration::from_secs(10);

/// Repeats the request until the response is as configured, and describes it.
pub(super) async fn answer(ctx: &Context, http: &HttpProbe, deadline: Instant) -> Result<String, StepError> {
    let (path, target) = (http.url.path(), shown(&http.url));
    let mut poller = Poller::until(deadline);
    loop {
        let problem = match service::ask(http, CALL_WITHIN).await {
            Ok(_) => return Ok(format!("{target} answers as it should")),
            Err(error) if error.is_permanent() => {
                return Err(StepError::permanent(format!("failed to get {path}")).because(error));
            }
            Err(NotServed::Answer(problem)) => format!("failed to get {path} at {target}: {problem}"),
            Err(error) => error.in_words(),
        };
        // Both sites may have the same URL.
        let problem = match http.connect_to.map(|to| to.socket(http.url.port_or_known_default().unwrap_or_default())) {
            Some(address) => format!("{problem} (connecting to {address})"),
            None => problem,
        };
        ctx.gate.progress(problem.clone());
        if !poller.next().await {
            return Err(StepError::transient(problem));
        }
    }
}
