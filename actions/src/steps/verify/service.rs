//! Checks a service other than Nexus, or sends one more request to Nexus.

use std::time::Duration;

use secrecy::{ExposeSecret, SecretString};
use tokio::time::Instant;
use understudy_clients::http::{Answer, Endpoint, MAX_ANSWER, MAX_REDIRECTS, Reach, redirect, shares_login};
use understudy_clients::text::{brief, chain};
use understudy_config::{HttpProbe, SecretRef};

use crate::context::poller::Poller;
use crate::{Context, Failed, StepError};

/// Limit of one request.
const CALL_WITHIN: Duration = Duration::from_secs(10);

/// Repeats the request until the response is as configured, and describes it.
pub(super) async fn answer(ctx: &Context, http: &HttpProbe, deadline: Instant) -> Result<String, StepError> {
    let what = || format!("failed to get {}", http.url.path());
    let endpoint = Endpoint::open(Reach::from(http), CALL_WITHIN).map_err(|error| error.of_read(what()))?;
    let password = http.password.as_ref().map(SecretRef::read).transpose();
    let password = password.map_err(|error| StepError::permanent(what()).because(error))?;
    let mut poller = Poller::until(deadline);
    loop {
        let problem = match get(http, &endpoint, password.as_ref()).await {
            Ok(answer) => match refusal(http, &answer) {
                None => break,
                Some(problem) => format!("failed to get {} at {}: {problem}", http.url.path(), endpoint.target()),
            },
            Err(why) => why,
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
    Ok(format!("{} answers as it should", endpoint.target()))
}

/// Follows redirects within the host: another name may lead to the other site.
async fn get(http: &HttpProbe, first: &Endpoint, password: Option<&SecretString>) -> Result<Answer, String> {
    let mut url = http.url.clone();
    let mut later = None;
    let mut redirects = 0;
    loop {
        let endpoint = later.as_ref().unwrap_or(first);
        let mut request = endpoint.request(http::Method::GET);
        if let Some(user) = http.user.as_ref().filter(|_| shares_login(&http.url, &url)) {
            request = request.basic_auth(user, password.map(ExposeSecret::expose_secret));
        }
        let answer = endpoint.call(request, MAX_ANSWER).await.map_err(|error| chain(&error))?;
        match redirect(&url, answer.status, &answer.headers, &http.expect) {
            Some(to) if to.host() == http.url.host() && redirects < MAX_REDIRECTS => url = to,
            _ => return Ok(answer),
        }
        later =
            Some(Endpoint::open(Reach { url: &url, ..Reach::from(http) }, CALL_WITHIN).map_err(|error| chain(&error))?);
        redirects += 1;
    }
}

fn refusal(http: &HttpProbe, Answer { status, body, .. }: &Answer) -> Option<String> {
    let fits = if http.expect.is_empty() { status.is_success() } else { http.expect.contains(&status.as_u16()) };
    if !fits {
        return Some(format!("it answered {status}"));
    }
    let expected = http.contains.as_ref()?;
    let holds = String::from_utf8_lossy(body).contains(expected.as_str());
    (!holds).then(|| format!("its answer lacks {:?}", brief(expected)))
}
