use std::sync::{Arc, Mutex};
use std::time::Duration;

use axum::Router;
use axum::extract::State;
use axum::response::IntoResponse;
use axum::routing::any;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use http::header::{DATE, RETRY_AFTER};
use http::{HeaderMap, HeaderValue, Method, StatusCode};
use serde_json::json;
use understudy_clients::clock::since_1970;
use understudy_core::Failure;

use super::request::sign;
use super::*;
use crate::testing::{nobody, scripted, serve, yaml};

/// The example of the Standard Webhooks reference implementations.
const SECRET: &str = "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw";

#[test]
fn the_signature_is_that_of_the_reference_implementation() {
    let body = r#"{"test": 2432232314}"#;

    let signature = sign(&SECRET.into(), "msg_p5jXN8AQM9LWM0D4loKWxJek", "1614265330", body).unwrap();

    assert_eq!(signature, "v1,g0hM9SsE+OTPJTGt/tmIKtSyZlE3uFJELVlNIOLJ1OE=");
}

#[test]
fn a_secret_without_its_prefix_signs_in_both_ways_to_read_it() {
    let sign = |secret: &str| sign(&secret.into(), "i", "1", "b").unwrap();
    let (bare, raw) = (SECRET.strip_prefix("whsec_").unwrap(), format!("whsec_{}", STANDARD.encode(&SECRET[6..])));

    assert_eq!(sign(bare), format!("{} {}", sign(&raw), sign(SECRET)));
}

#[test]
fn a_receiver_says_how_long_it_wants_to_be_left_alone() {
    let hook: Webhook = yaml("{ url: 'http://127.0.0.1:1/' }");
    let busy = |value: &'static str| {
        let headers = [(RETRY_AFTER, value), (DATE, "Thu, 24 Dec 2026 08:59:30 GMT")];
        let headers = headers.map(|(name, value)| (name, HeaderValue::from_static(value))).into_iter().collect();
        let answer = Answer { status: StatusCode::TOO_MANY_REQUESTS, headers, body: Bytes::new() };
        interpret(&hook, &Expected::default(), "receiver", answer).unwrap_err().retry_after()
    };

    let waits = ["17", "Thu, 24 Dec 2026 09:00:00 GMT", "Thu, 24 Dec 2026 08:00:00 GMT", "soon", "-1"].map(busy);

    assert_eq!(waits.map(|wait| wait.map(|wait| wait.as_secs())), [Some(17), Some(30), Some(0), None, None]);
}

#[test]
fn a_raw_secret_signs_with_its_own_bytes() {
    let encoded = format!("whsec_{}", STANDARD.encode("a raw secret"));

    let (raw, same) = (sign(&"a raw secret".into(), "i", "1", "b"), sign(&encoded.into(), "i", "1", "b"));

    assert_eq!(raw.unwrap(), same.unwrap());
}

#[tokio::test]
async fn headers_body_and_signature_arrive_as_the_file_says() {
    let receiver = Receiver::answering(200, "ok").await;
    let secrets = tempfile::tempdir().unwrap();
    let (sign_with, token) = (secret(&secrets, "sign", SECRET), secret(&secrets, "token", "Bearer T0KEN"));
    let hook: Webhook = yaml(&format!(
        "{{ url: '{}', method: PUT, headers: {{ X-Origin: dr }}, secret_headers: {{ Authorization: '{token}' }}, \
           secret: '{sign_with}', body: {{ site: b, epoch: '{{{{epoch}}}}', of: ['{{{{pair}}}}'] }} }}",
        receiver.url
    ));

    let answer = observe(&hook, &words(), json!({}), LONG).await.unwrap();

    assert_eq!(answer, "ok");
    let [request] = receiver.requests().try_into().unwrap();
    assert_eq!(request.method, "PUT");
    let sent: Value = serde_json::from_str(&request.body).unwrap();
    assert_eq!(sent, json!({ "site": "b", "epoch": "7", "of": ["nexus"] }));
    let header = |name: &str| request.headers[name].to_str().unwrap().to_owned();
    assert_eq!(header("x-origin"), "dr");
    assert_eq!(header("authorization"), "Bearer T0KEN");
    assert_eq!(header("content-type"), "application/json");
    assert_eq!(header("webhook-id"), "nexus-7-failover/route-0");
    assert_eq!(header("idempotency-key"), "nexus-7-failover/route-0");
    let expected = sign(&SECRET.into(), &header("webhook-id"), &header("webhook-timestamp"), &request.body).unwrap();
    assert_eq!(header("webhook-signature"), expected);
    let late = since_1970().as_secs() - header("webhook-timestamp").parse::<u64>().unwrap();
    assert!(late < 60, "{late}");
}

#[tokio::test]
async fn a_header_that_is_not_ascii_arrives_as_utf_8() {
    let receiver = Receiver::answering(200, "ok").await;
    let secrets = tempfile::tempdir().unwrap();
    let token = secret(&secrets, "token", "Schlüssel");
    let hook: Webhook = yaml(&format!(
        "{{ url: '{}', headers: {{ Title: '故障 {{{{pair}}}}' }}, secret_headers: {{ X-Token: '{token}' }} }}",
        receiver.url
    ));

    observe(&hook, &words(), json!({}), LONG).await.unwrap();

    let [request] = receiver.requests().try_into().unwrap();
    assert_eq!(request.headers["title"].as_bytes(), "故障 nexus".as_bytes());
    assert_eq!(request.headers["x-token"].as_bytes(), "Schlüssel".as_bytes());
}

#[tokio::test]
async fn without_a_body_in_the_file_a_cloud_event_is_sent() {
    let receiver = Receiver::answering(204, "").await;
    let hook: Webhook = yaml(&format!("{{ url: '{}' }}", receiver.url));

    observe(&hook, &words(), json!({ "message": "hello" }), LONG).await.unwrap();

    let [request] = receiver.requests().try_into().unwrap();
    let event: Value = serde_json::from_str(&request.body).unwrap();
    assert_eq!(request.headers["content-type"], "application/cloudevents+json");
    assert_eq!(event["specversion"], "1.0");
    assert_eq!(event["id"], "nexus-7-failover/route-0");
    assert_eq!(event["source"], "/understudy/sh");
    assert_eq!(event["type"], "understudy.step.v1");
    assert_eq!(event["subject"], "nexus");
    assert_eq!(event["data"], json!({ "message": "hello" }));
}

#[tokio::test]
async fn a_get_has_no_body() {
    let receiver = Receiver::answering(200, "").await;
    let hook: Webhook = yaml(&format!("{{ url: '{}', method: GET }}", receiver.url));

    observe(&hook, &words(), json!({}), LONG).await.unwrap();

    assert_eq!(receiver.requests()[0].body, "");
}

#[tokio::test]
async fn each_answer_is_judged_by_what_may_be_done_about_it() {
    use Failure::{Permanent, Transient, Unknown};
    let json_field = "expect_json: { pointer: /ok, equals: true }";
    let table = [
        (200, "", "", None),
        (204, "", "", None),
        (202, "", "expect: [202]", None),
        (200, "", "expect: [202]", Some(Unknown)),
        (409, "", "expect: [200, 409]", None),
        (302, "", "", Some(Permanent)),
        (400, "", "", Some(Permanent)),
        (401, "", "", Some(Permanent)),
        (403, "", "", Some(Permanent)),
        (408, "", "", Some(Unknown)),
        (429, "", "", Some(Transient)),
        (503, "", "", Some(Transient)),
        (500, "", "", Some(Unknown)),
        (502, "", "", Some(Unknown)),
        (504, "", "", Some(Unknown)),
        (200, r#"{"ok":true}"#, json_field, None),
        (200, r#"{"ok":false}"#, json_field, Some(Unknown)),
        (200, r#"{"fine":true}"#, json_field, Some(Unknown)),
        (200, "<html>", json_field, Some(Unknown)),
    ];
    for (status, body, settings, expected) in table {
        let receiver = Receiver::answering(status, body).await;
        let hook: Webhook = yaml(&format!("{{ url: '{}', {settings} }}", receiver.url));

        let failure = observe(&hook, &words(), json!({}), LONG).await.err().map(|e| e.of_write("x").failure());

        assert_eq!(failure, expected, "{status} {body:?} {settings}");
    }
}

#[tokio::test]
async fn a_lost_answer_is_unknown_and_a_refused_connection_is_not() {
    let lost: Webhook = yaml(&format!("{{ url: 'http://{}/' }}", scripted(b"").await));
    let refused: Webhook = yaml(&format!("{{ url: 'http://{}/' }}", nobody().await));

    let (lost, refused) =
        (observe(&lost, &words(), json!({}), LONG).await, observe(&refused, &words(), json!({}), LONG).await);

    assert_eq!(lost.unwrap_err().of_write("x").failure(), Failure::Unknown);
    assert_eq!(refused.unwrap_err().of_write("x").failure(), Failure::Transient);
}

#[tokio::test]
async fn a_long_answer_is_no_error_where_its_status_is_enough() {
    let long: &'static str = "x".repeat(2 * MAX_ANSWER).leak();
    let receiver = Receiver::answering(200, long).await;
    let plain: Webhook = yaml(&format!("{{ url: '{}' }}", receiver.url));
    let by_field: Webhook =
        yaml(&format!("{{ url: '{}', expect_json: {{ pointer: /ok, equals: true }} }}", receiver.url));

    let answer = observe(&plain, &words(), json!({}), LONG).await.unwrap();
    let error = observe(&by_field, &words(), json!({}), LONG).await.unwrap_err();

    assert_eq!(answer.len(), MAX_ANSWER);
    assert_eq!(error.of_write("x").failure(), Failure::Unknown);
}

#[tokio::test]
async fn what_cannot_be_sent_is_permanent_and_sends_nothing_and_shows_no_secret() {
    let receiver = Receiver::answering(200, "").await;
    let secrets = tempfile::tempdir().unwrap();
    let broken = secret(&secrets, "broken", "whsec_SECRET!");
    let two_lines = secret(&secrets, "lines", "SECRET\nSECRET");
    let table = [
        ("method: 'GE T'".to_owned(), "no HTTP method"),
        ("body: { a: '{{nobody}}' }".to_owned(), "{{nobody}} is not a variable"),
        ("headers: { 'a b': c }".to_owned(), "header \"a b\""),
        (format!("secret_headers: {{ authorization: '{two_lines}' }}"), "header \"authorization\""),
        (format!("secret: '{broken}'"), "not base64"),
        ("secret: 'file:/no/such/secret'".to_owned(), "/no/such/secret"),
    ];
    for (settings, expected) in table {
        let hook: Webhook = yaml(&format!("{{ url: '{}', {settings} }}", receiver.url));

        let error = observe(&hook, &words(), json!({}), LONG).await.unwrap_err().of_write("x");

        assert_eq!(error.failure(), Failure::Permanent, "{settings}");
        let text = format!("{:?}", error.into_result());
        assert!(text.contains(&expected.replace('"', "\\\"")), "{settings}: {text}");
        assert!(!text.contains("SECRET"), "{settings}: {text}");
    }
    assert_eq!(receiver.requests().len(), 0);
}

#[tokio::test]
async fn a_receiver_that_echoes_the_request_puts_no_secret_of_ours_into_a_message() {
    let secrets = tempfile::tempdir().unwrap();
    let token = secret(&secrets, "token", "Bearer T0KEN");
    let echo = |headers: HeaderMap| async move { (StatusCode::BAD_REQUEST, format!("bad request: {headers:?} T0KEN")) };
    let address = serve(Router::new().route("/", any(echo))).await;
    let hook: Webhook = yaml(&format!(
        "{{ url: 'http://anna:s3cret@{address}/', headers: {{ X-Api-Key: OPEN-KEY }}, secret_headers: {{ X-Token: '{token}' }} }}"
    ));

    let error = observe(&hook, &words(), json!({}), LONG).await.unwrap_err();

    let text = error.of_write("the switch").with_causes();
    assert!(text.contains("400 Bad Request: bad request:") && text.contains("(hidden)"), "{text}");
    for secret in ["T0KEN", "OPEN-KEY", "s3cret", "YW5uYTpzM2NyZXQ"] {
        assert!(!text.contains(secret), "{secret}: {text}");
    }
}

#[tokio::test]
async fn a_receiver_that_repeats_the_url_puts_no_secret_of_it_into_a_message() {
    const SAID: &str = "Cannot POST /services/T0/SEGMENT-42?key=VALUE (SEGMENT-42, VALUE)";
    let address = serve(Router::new().fallback(|| async { (StatusCode::NOT_FOUND, SAID) })).await;
    let hook = yaml(&format!("{{ url: 'http://{address}/services/T0/SEGMENT-42?key=VALUE' }}"));

    let error = observe(&hook, &words(), json!({}), LONG).await.unwrap_err().to_string();

    assert!(!error.contains("SEGMENT") && !error.contains("VALUE"), "{error}");
    assert!(error.contains("404 Not Found: Cannot POST (hidden)"), "{error}");
}

#[test]
fn what_is_shown_of_an_answer_has_the_words_of_the_url_and_not_its_secrets() {
    let hook = yaml("{ url: 'http://a/v1/hooks/T%2F0KEN%2B42?token=p%40ss&to=b&hidden=hide' }");
    for (text, shown) in [
        ("no token p@ss, no hidden one", "no token (hidden), no hidden one"),
        ("p%40ss and T/0KEN+42 and T%2F0KEN%2B42: hide", "(hidden) and (hidden) and (hidden): (hidden)"),
        ("the hooks of v1 lead to b", "the hooks of v1 lead to b"),
    ] {
        assert_eq!(excerpt(&hook, text), shown);
    }
    for url in ["http://a/", "http://a/b?", "http://a/b?a"] {
        assert_eq!(excerpt(&yaml(&format!("{{ url: '{url}' }}")), "a bad call"), "a bad call", "{url}");
    }
}

const LONG: Duration = Duration::from_secs(20);

fn words() -> TemplateVars {
    TemplateVars {
        pair: "nexus".into(),
        site: "sh".into(),
        epoch: "7".into(),
        key: "nexus-7-failover/route-0".into(),
        event: "step".into(),
        ..TemplateVars::default()
    }
}

fn secret(directory: &tempfile::TempDir, name: &str, value: &str) -> String {
    use std::os::unix::fs::PermissionsExt;

    let path = directory.path().join(name);
    std::fs::write(&path, value).unwrap();
    std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o600)).unwrap();
    format!("file:{}", path.display())
}

#[derive(Debug)]
struct Request {
    method: String,
    headers: HeaderMap,
    body: String,
}

type Inbox = Arc<Mutex<Vec<Request>>>;

/// Accepts every request and always gives the same answer.
struct Receiver {
    url: String,
    inbox: Inbox,
}

impl Receiver {
    async fn answering(status: u16, body: &'static str) -> Self {
        let inbox = Inbox::default();
        let take = move |State(inbox): State<Inbox>, method: Method, headers: HeaderMap, text: String| async move {
            inbox.lock().unwrap().push(Request { method: method.to_string(), headers, body: text });
            (StatusCode::from_u16(status).unwrap(), body).into_response()
        };
        let address = serve(Router::new().route("/", any(take)).with_state(inbox.clone())).await;
        Self { url: format!("http://{address}/"), inbox }
    }

    fn requests(&self) -> Vec<Request> {
        std::mem::take(&mut self.inbox.lock().unwrap())
    }
}
