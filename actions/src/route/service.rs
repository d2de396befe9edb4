//! Sends the request of an HTTP probe once, for a step or a reading. Start reading at [`ask`].

use std::time::Duration;

use understudy_clients::http::probe::{Demands, Miss, Request, UnusableProbe, is_own_host};
use understudy_clients::http::{Answer, Endpoint, HttpError, MAX_ANSWER, MAX_REDIRECTS, Reach, redirect};
use understudy_clients::text::{brief, chain};
use understudy_config::HttpProbe;

/// Why a service is not known to work.
#[derive(Debug, thiserror::Error)]
pub(crate) enum NotServed {
    /// The settings cannot be used, so it was not asked.
    #[error(transparent)]
    Settings(#[from] UnusableProbe),
    #[error(transparent)]
    Http(#[from] HttpError),
    /// Its answer is not the expected one.
    #[error("{0}")]
    Answer(String),
}

impl NotServed {
    /// Whether asking again cannot help.
    pub(crate) fn is_permanent(&self) -> bool {
        matches!(self, Self::Settings(_) | Self::Http(HttpError::Unusable { .. }))
    }

    pub(crate) fn in_words(&self) -> String {
        chain(self)
    }
}

/// What tells the answer of a service from the page that a gateway shows in its place.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Shape {
    status: http::StatusCode,
    is_empty: bool,
    /// Without its parameters, which a gateway may add.
    media_type: Option<String>,
}

impl Shape {
    fn of(Answer { status, headers, body }: &Answer) -> Self {
        let content_type = headers.get(http::header::CONTENT_TYPE).and_then(|value| value.to_str().ok());
        let media_type = content_type.and_then(|text| text.split(';').next()).filter(|_| !body.is_empty());
        Self { status: *status, is_empty: body.is_empty(), media_type: media_type.map(str::to_lowercase) }
    }
}

/// Succeeds if the service answers as `http` demands. Its response time is not judged: a service that has just started is slow.
pub(crate) async fn ask(http: &HttpProbe, within: Duration) -> Result<Shape, NotServed> {
    let (mut request, mut url) = (Request::of(http)?, http.url.clone());
    let demands = Demands::of(http)?;
    for _ in 0..=MAX_REDIRECTS {
        let endpoint = Endpoint::open(Reach { url: &url, ..Reach::from(http) }, within)?;
        let call = endpoint.request(request.method.clone()).headers(request.headers.clone()).body(request.body.clone());
        let mut body = Vec::new();
        let head = endpoint.stream(call, |chunk| {
            body.extend_from_slice(chunk);
            body.len() < MAX_ANSWER
        });
        let answer = head.await?.with(body.into());
        // With `connect_to`, another name may lead to the other site.
        let is_followed =
            |to: &url::Url| to.host() == http.url.host() || http.connect_to.is_none() && is_own_host(http, to);
        let Some(to) = redirect(&url, answer.status, &answer.headers, &http.expect).filter(is_followed) else {
            return refusal(http, &demands, &answer).map_or(Ok(Shape::of(&answer)), |why| Err(NotServed::Answer(why)));
        };
        (request, url) = (request.redirected(answer.status, &http.url, &to), to);
    }
    Err(NotServed::Answer("its redirects do not end".into()))
}

fn refusal(http: &HttpProbe, demands: &Demands, Answer { status, body, .. }: &Answer) -> Option<String> {
    let fits = if http.expect.is_empty() { status.is_success() } else { http.expect.contains(&status.as_u16()) };
    if !fits {
        return Some(format!("it answered {status}"));
    }
    let text = String::from_utf8_lossy(body);
    match http.contains.as_ref().filter(|expected| !text.contains(*expected)) {
        Some(expected) => Some(format!("its answer lacks {:?}", brief(expected))),
        None => demands.miss(&[text]).map(|(Miss::Has(why) | Miss::Lacks(why))| brief(&why)),
    }
}
