//! The requests and answers of DNS providers, and their limits.

use std::net::SocketAddr;
use std::sync::{Arc, Mutex};

use axum::Router;
use axum::response::{IntoResponse, Response};
use http::{HeaderMap, Method, StatusCode, Uri};
use understudy_core::{Failure, Step};

use super::*;
use crate::testing::{Gate, context, pair, serve, yaml};

/// The value of `{{secret:t}}`. Cargo sets the variable.
const TOKEN: &str = env!("CARGO_PKG_DESCRIPTION");
const COMMON: &str = "secrets: { t: 'env:CARGO_PKG_DESCRIPTION' }, from: a, to: 'b&/<\"'";

#[tokio::test]
async fn each_kind_of_request_has_its_values_escaped() {
    for (keys, expected) in [
        ("url: 'URL/r/{{to}}?ip={{to}}&was={{before}}', method: GET", "GET /r/b%26%2F%3C%22?ip=b%26%2F%3C%22&was=a  "),
        (
            "url: URL, form: { 'ip-{{site}}': ['{{to}}', 60] }",
            "POST / application/x-www-form-urlencoded ip-sh=b%26%2F%3C%22&ip-sh=60",
        ),
        ("url: URL, body: { '{{to}}': '{{to}}' }", r#"POST / application/json {"b&/<\"":"b&/<\""}"#),
        (
            "url: URL, text: '<v>{{to}}</v>', headers: { Content-Type: text/xml }",
            "POST / text/xml <v>b&amp;/&lt;&quot;</v>",
        ),
        ("url: URL, text: 'set {{to}}', method: PUT", "PUT / text/plain; charset=utf-8 set b&/<\""),
    ] {
        let provider = Provider::answering(|_| "".into_response()).await;

        provider.switch(keys).await.0.unwrap();

        assert_eq!(provider.calls(), [expected], "{keys}");
    }
}

#[tokio::test]
async fn a_refusal_with_status_200_stops_the_step_and_is_quoted_without_secrets() {
    let dyndns = "expect_text: '^(good|nochg)'";
    let xml = "expect_xml: { pointer: /r/ErrCount, equals: 0 }";
    for (keys, answer, is_success) in [
        (dyndns, "good 10.2.0.20\r\n", true),
        (dyndns, "badauth", false),
        ("expect_text: '^good {{to}}$'", "good b&/<\"", true),
        ("expect_text: '^good {{to}}$'", "good 127.0.0.1", false),
        (xml, "<r><ErrCount>0</ErrCount></r>", true),
        (xml, "<r><ErrCount>1</ErrCount><Err>badauth</Err></r>", false),
    ] {
        let echo = move |call: &str| {
            if is_success { answer.into_response() } else { format!("{answer}<!-- {call} {TOKEN} -->").into_response() }
        };
        let provider = Provider::answering(echo).await;

        let (result, _) = provider.switch(&format!("url: 'URL/?t={{{{secret:t}}}}', method: GET, {keys}")).await;

        assert_eq!(result.is_ok(), is_success, "{answer}: {result:?}");
        if let Err(error) = result {
            let message = error.with_causes();
            assert_eq!(error.failure(), Failure::Permanent);
            assert!(
                message.contains(answer) && message.contains("(hidden)") && !message.contains("steps"),
                "{message}"
            );
        }
    }
}

#[tokio::test]
async fn a_value_is_read_back_from_json_xml_and_text() {
    for (keys, answer) in [
        ("pointer: /r/name=nexus/v", r#"{"r":[{"name":"www","v":"a"},{"name":"nexus","v":"b"}]}"#),
        ("pointer: /r/host/name=nexus/v", r#"<r><host name="www" v="a"/><host name="nexus" v="b"/></r>"#),
        (r"pattern: 'nexus\|(\w+)'", "www|a|token\nnexus|b|token"),
        ("form: { key: '{{secret:t}}' }", " b\n"),
    ] {
        let provider = Provider::answering(move |_| answer.into_response()).await;

        let (result, _) =
            provider.switch(&format!("url: URL, read: {{ url: URL, before: a, expect: b, {keys} }}")).await;

        assert!(result.unwrap().detail.ends_with("points to b already"), "{keys}");
        assert_eq!(provider.calls()[0].starts_with("POST"), keys.starts_with("form"));
    }
}

#[tokio::test]
async fn the_step_waits_as_long_as_the_provider_asks_and_shows_that() {
    let calls =
        Mutex::new([(429, ""), (200, "a"), (503, ""), (200, "a"), (200, ""), (429, ""), (200, "b")].into_iter());
    let provider = Provider::answering(move |_| {
        let (status, body) = calls.lock().unwrap().next().expect("no further call");
        (StatusCode::from_u16(status).unwrap(), [("retry-after", "1")], body).into_response()
    })
    .await;

    let (result, gate) = provider.switch("url: URL, text: '{{to}}', read: { url: URL, before: a, expect: b }").await;

    assert!(result.unwrap().detail.ends_with("points to b now"));
    assert_eq!(
        provider.calls().iter().filter(|call| call.starts_with("POST")).count(),
        2,
        "an accepted switch is not repeated"
    );
    assert_eq!(gate.shown.lock().unwrap().iter().filter(|text| text.ends_with("asks to wait 1s")).count(), 3);
    assert_eq!(gate.notes.lock().unwrap().last(), Some(&("waits-provider".to_owned(), "3".to_owned())));
}

#[tokio::test]
async fn a_pause_goes_on_after_a_restart() {
    let provider = Provider::answering(|_| "".into_response()).await;
    let gate = Arc::<Gate>::default();
    let mut ctx = context(pair(""), Step::Route(0), &gate);
    let until = understudy_clients::clock::since_1970().as_secs() + 200;
    Arc::make_mut(&mut ctx.input).notes.insert("route-0/paused-until".into(), until.to_string());
    gate.lease_lasts(0);

    let error = run(&ctx, &provider.route("url: URL")).await.unwrap_err();

    assert!(matches!(error, StepError::NoLease(_)), "the wait ends with the lease: {error}");
    assert!(gate.shown.lock().unwrap()[0].contains("asks to wait"));
}

#[tokio::test]
async fn a_longer_pause_than_a_step_waits_needs_an_operator_and_stops_the_periodic_readings() {
    let provider =
        Provider::answering(|_| (StatusCode::TOO_MANY_REQUESTS, [("retry-after", "301")]).into_response()).await;
    let keys = "url: URL, read: { url: URL, before: a, expect: b }";

    let error = provider.switch(keys).await.0.unwrap_err();
    let reading =
        points_to(&context(pair(""), Step::Route(0), &Arc::default()).takeover(), &provider.route(keys)).await;
    let calls_before_retry = provider.calls().len();
    provider.switch(keys).await.0.unwrap_err();

    assert_eq!(error.failure(), Failure::Permanent);
    assert!(error.to_string().contains("a step waits at most 5m"), "{error}");
    assert!(reading.unwrap_err().to_string().contains("limits its calls"));
    assert_eq!((calls_before_retry, provider.calls().len()), (1, 2));
}

/// The next server with this port has not asked for a pause.
impl Drop for Provider {
    fn drop(&mut self) {
        limit::pauses().remove(&format!("http://{}", self.address));
    }
}

struct Provider {
    address: SocketAddr,
    calls: Arc<Mutex<Vec<String>>>,
}

impl Provider {
    /// - `answer`: gets the call as one line: method, path and query, content type, body.
    async fn answering(answer: impl Fn(&str) -> Response + Send + Sync + 'static) -> Self {
        let (calls, answer) = (Arc::<Mutex<Vec<String>>>::default(), Arc::new(answer));
        let kept = calls.clone();
        let take = move |method: Method, uri: Uri, headers: HeaderMap, body: String| async move {
            let kind = headers.get("content-type").map_or("", |kind| kind.to_str().unwrap());
            let call = format!("{method} {uri} {kind} {body}");
            kept.lock().unwrap().push(call.clone());
            answer(&call)
        };
        Self { address: serve(Router::new().fallback(take)).await, calls }
    }

    fn route(&self, keys: &str) -> RouteWebhook {
        let keys = keys.replace("url: URL", "url: 'URL/'").replace("URL", &format!("http://{}", self.address));
        yaml(&format!("{{ {keys}, {COMMON} }}"))
    }

    async fn switch(&self, keys: &str) -> (Result<StepDone, StepError>, Arc<Gate>) {
        let gate = Arc::<Gate>::default();
        (run(&context(pair(""), Step::Route(0), &gate), &self.route(keys)).await, gate)
    }

    fn calls(&self) -> Vec<String> {
        self.calls.lock().unwrap().clone()
    }
}
