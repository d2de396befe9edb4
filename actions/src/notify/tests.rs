use std::collections::VecDeque;
use std::sync::{Arc, Mutex};

use axum::Router;
use axum::extract::State;
use axum::routing::any;
use http::{HeaderMap, StatusCode};
use serde_json::{Value, json};

use super::*;
use crate::TemplateVars;
use crate::hook::webhook::signature;
use crate::testing::{nobody, scripted, serve, yaml};

#[tokio::test]
async fn every_receiver_gets_its_own_format() {
    let (standard, robot) = (Receiver::answering([]).await, Receiver::answering([]).await);
    let own = "body: { text: '[{{event}}] {{pair}} at {{site}}: {{message}}' }";

    for notify in [to(&standard.url, ""), to(&robot.url, own)] {
        send(&notify, &Message { data: json!({ "kind": "stuck" }), ..words() }).await.unwrap();
    }

    let event = &standard.heard()[0].1;
    assert_eq!(event["type"], "understudy.page.v1");
    assert_eq!(event["data"]["kind"], "stuck");
    assert_eq!(robot.heard()[0].1, json!({ "text": "[page] nexus at standby-b: step promote is stuck" }));
}

#[tokio::test]
async fn an_unreachable_receiver_is_notified_through_a_proxy() {
    let (proxy, nobody) = (Receiver::answering([403]).await, nobody().await);
    let at: Url = proxy.url.parse().unwrap();
    let told = async |url: &str, own: &str| deliver(&to(url, own), &words(), |_| Some(at.clone())).await;

    let refused = told(&proxy.url, "").await;
    let by_proxy = told(&format!("http://{nobody}/"), "").await;
    let by_its_own = told(&format!("http://{nobody}/"), &format!("proxy: 'http://{nobody}'")).await;

    assert!(
        matches!(refused, Err(DeliveryFailure::Call(WebhookError::Refused { .. }))),
        "an answer is an answer: {refused:?}"
    );
    assert!(by_proxy.is_ok(), "{by_proxy:?}");
    assert!(by_its_own.is_err());
    assert_eq!(proxy.heard().len(), 2);
}

#[tokio::test]
async fn a_failure_says_whether_it_may_pass_and_whether_the_message_may_be_at_fault() {
    for (status, is_transient, content) in
        [(503, true, false), (429, true, false), (404, false, false), (400, false, true)]
    {
        let receiver = Receiver::answering([status]).await;

        let untold = send(&to(&receiver.url, ""), &words()).await.unwrap_err();

        assert_eq!((untold.is_transient(), untold.may_be_caused_by_message()), (is_transient, content), "{status}");
    }
}

#[tokio::test]
async fn feishu_limits_the_rate_with_the_status_400_and_a_login_page_is_no_chat_room() {
    let secrets = tempfile::tempdir().unwrap();
    let limit =
        scripted(b"HTTP/1.1 400 Bad\r\ncontent-length: 38\r\n\r\n{\"code\":9499,\"msg\":\"too many request\"}").await;
    let page = scripted(b"HTTP/1.1 200 OK\r\ncontent-length: 15\r\n\r\n<!doctype html>").await;

    let limited = send(&room("feishu", secrets.path(), &format!("http://{limit}/"), ""), &words()).await.unwrap_err();
    let misled = send(&room("slack", secrets.path(), &format!("http://{page}/"), ""), &words()).await.unwrap_err();

    assert!(limited.is_transient() && !limited.may_be_caused_by_message(), "{limited:?}");
    assert!(understudy_clients::text::chain(&misled).contains("answers with a web page"), "{misled:?}");
}

#[tokio::test]
async fn status_200_with_an_error_code_in_the_body_is_not_a_delivery() {
    // As chat robots answer: 200 and an error code.
    let robot =
        format!("http://{}/", scripted(b"HTTP/1.1 200 OK\r\ncontent-length: 18\r\n\r\n{\"errcode\": 93000}").await);

    let told = send(&to(&robot, "expect_json: { pointer: /errcode, equals: 0 }"), &words()).await;

    assert!(told.is_err(), "{told:?}");
}

#[tokio::test]
async fn a_heartbeat_is_heard_or_it_is_said_why_not() {
    let receiver = Receiver::answering([200, 404]).await;
    let dead = yaml(&format!("{{ url: 'http://{}/SECRET' }}", nobody().await));
    let heartbeat: Heartbeat = yaml(&format!("{{ url: '{}' }}", receiver.url));

    let (heard, said, unheard) = (beat(&heartbeat).await, beat(&heartbeat).await, beat(&dead).await);

    assert!(heard.is_ok(), "{heard:?}");
    assert!(matches!(said, Err(HeartbeatError::Status { status: StatusCode::NOT_FOUND, .. })), "{said:?}");
    let unheard = understudy_clients::text::chain(&unheard.unwrap_err());
    assert!(!unheard.contains("SECRET"), "{unheard}");
}

#[tokio::test]
async fn a_chat_room_is_called_at_its_secret_url_and_reports_the_result_by_a_code() {
    let secrets = tempfile::tempdir().unwrap();
    let answers: [(&str, &[u8], bool); 5] = [
        ("feishu", br#"{"code":0,"msg":"success"}"#, true),
        ("feishu", br#"{"code":19021,"msg":"sign match fail"}"#, false),
        ("dingtalk", br#"{"errcode":310000,"errmsg":"keywords not in content"}"#, false),
        ("wecom", br#"{"errcode":93000,"errmsg":"invalid webhook url"}"#, false),
        ("wecom", b"<html>a portal</html>", false),
    ];
    for (kind, answer, taken) in answers {
        let head = format!("HTTP/1.1 200 OK\r\ncontent-length: {}\r\n\r\n", answer.len());
        let address = scripted([head.as_bytes(), answer].concat().leak()).await;
        let to = room(kind, secrets.path(), &format!("http://{address}/hook/s3cr3t-t0ken"), "");

        let told = send(&to, &words()).await;

        assert_eq!(told.is_ok(), taken, "{told:?}");
        if let Err(error) = told {
            let said = understudy_clients::text::chain(&error);
            let cause = String::from_utf8_lossy(answer).into_owned();
            assert!(said.contains(&cause) && !said.contains("s3cr3t"), "{said}");
        }
    }
}

#[tokio::test]
async fn rooms_that_ask_for_a_signature_get_one_for_each_attempt() {
    let (secrets, room_of_all) = (tempfile::tempdir().unwrap(), Receiver::answering([]).await);
    let signed = |kind| room(kind, secrets.path(), &room_of_all.url, "SECsigns");

    // The response has no code, so the delivery fails. Only the request matters here.
    drop(send(&signed("feishu"), &words()).await);
    drop(send(&signed("dingtalk"), &words()).await);

    let heard = room_of_all.heard();
    let time = heard[0].1["timestamp"].as_str().unwrap();
    assert_eq!(heard[0].1["sign"], signature(format!("{time}\nSECsigns"), ""));
    assert_eq!(heard[1].1["msgtype"], "markdown");
    // Computed with Python's hmac, as the manual of Feishu does.
    let key = "1599360473\nthis is secret";
    assert_eq!(signature(key, ""), "/eYKrXQBzTjUZJ3s6NX16VxGbTwmK7AEs8/FnvC1CSw=");
}

#[tokio::test]
async fn an_address_that_is_none_is_named_by_its_place_alone() {
    let secrets = tempfile::tempdir().unwrap();
    let to = room("slack", secrets.path(), "s3cr3t-t0ken", "");

    let said = understudy_clients::text::chain(&send(&to, &words()).await.unwrap_err());

    assert!(said.contains("/slack is not a URL") && !said.contains("s3cr3t"), "{said}");
    assert_eq!(name(&to), "slack");
}

#[tokio::test]
async fn the_key_of_pagerduty_is_never_shown() {
    let (secrets, service) = (tempfile::tempdir().unwrap(), Receiver::answering([202, 202, 400]).await);
    secret(&secrets.path().join("key"), "s3cr3t-k3y");
    let key = secrets.path().join("key");
    let to = service_of(&format!("pagerduty: {{ key: 'file:{}', url: '{}' }}", key.display(), service.url));

    send(&to, &Message { words: TemplateVars { event: "test".into(), ..words().words }, ..words() }).await.unwrap();
    let refused = send(&to, &words()).await;

    let done: Vec<Value> = service.heard().into_iter().map(|(_, event)| event["event_action"].clone()).collect();
    assert_eq!(done, ["trigger", "resolve", "trigger"]);
    assert!(!format!("{refused:?}").contains("s3cr3t"), "{refused:?}");
}

#[tokio::test]
async fn a_program_gets_the_message_on_standard_input_and_in_its_environment() {
    let script = "test \"$UNDERSTUDY_KEY $UNDERSTUDY_EVENT\" = 'evt_1 page' && cat";
    let told = |script: &str| service_of(&format!("command: [sh, -c, {script:?}]"));

    let said = send(&told(script), &words()).await.unwrap();
    let failed = send(&told("echo no such user >&2; exit 67"), &words()).await.unwrap_err();

    assert_eq!(said, "step promote is stuck");
    let failed = understudy_clients::text::chain(&failed);
    assert!(failed.contains("failed to notify program sh") && failed.contains("no such user"), "{failed}");
}

#[tokio::test]
async fn a_secret_in_a_body_reaches_only_the_receiver() {
    let secrets = tempfile::tempdir().unwrap();
    secret(&secrets.path().join("key"), "s3cr3t-k3y");
    let own = format!(
        "body: {{ key: '{{{{secret:key}}}}', text: '{{{{message}}}}' }}, secrets: {{ key: 'file:{}' }}",
        secrets.path().join("key").display()
    );
    let receiver = Receiver::answering([]).await;
    let echo = scripted(b"HTTP/1.1 400 Bad Request\r\ncontent-length: 22\r\n\r\nno such key s3cr3t-k3y").await;

    send(&to(&receiver.url, &own), &words()).await.unwrap();
    let refused = send(&to(&format!("http://{echo}/"), &own), &words()).await;

    assert_eq!(receiver.heard()[0].1, json!({ "key": "s3cr3t-k3y", "text": "step promote is stuck" }));
    assert!(refused.is_err() && !format!("{refused:?}").contains("s3cr3t"), "{refused:?}");
}

/// A chat room of this kind, with its secrets in `directory`.
fn room(kind: &str, directory: &std::path::Path, address: &str, signs: &str) -> Notify {
    let (url, key) = (directory.join(kind), directory.join("signs"));
    secret(&url, address);
    secret(&key, signs);
    let signed = if signs.is_empty() { String::new() } else { format!(", secret: 'file:{}'", key.display()) };
    service_of(&format!("{kind}: {{ url: 'file:{}'{signed} }}", url.display()))
}

fn secret(path: &std::path::Path, text: &str) {
    std::fs::write(path, text).unwrap();
    std::fs::set_permissions(path, std::os::unix::fs::PermissionsExt::from_mode(0o600)).unwrap();
}

fn to(url: &str, settings: &str) -> Notify {
    service_of(&format!("webhook: {{ url: '{url}', {settings} }}"))
}

fn service_of(text: &str) -> Notify {
    yaml::<understudy_config::Receiver>(text).to
}

fn words() -> Message {
    let words = TemplateVars {
        pair: "nexus".into(),
        site: "standby-b".into(),
        key: "evt_1".into(),
        event: "page".into(),
        message: "step promote is stuck".into(),
        ..TemplateVars::default()
    };
    Message { words, ..Message::default() }
}

type Heard = Vec<(String, Value)>;
type Inbox = Arc<Mutex<(VecDeque<u16>, Heard)>>;

/// Gives these answers, and 200 afterwards.
struct Receiver {
    url: String,
    inbox: Inbox,
}

impl Receiver {
    async fn answering(answers: impl Into<VecDeque<u16>>) -> Self {
        let inbox: Inbox = Arc::new(Mutex::new((answers.into(), vec![])));
        let take = |State(inbox): State<Inbox>, headers: HeaderMap, body: String| async move {
            let mut inbox = inbox.lock().unwrap();
            let id = headers.get("webhook-id").map_or("", |id| id.to_str().unwrap());
            inbox.1.push((id.to_owned(), serde_json::from_str(&body).unwrap_or_default()));
            StatusCode::from_u16(inbox.0.pop_front().unwrap_or(200)).unwrap()
        };
        let address = serve(Router::new().route("/", any(take)).with_state(inbox.clone())).await;
        Self { url: format!("http://{address}/"), inbox }
    }

    fn heard(&self) -> Heard {
        self.inbox.lock().unwrap().1.clone()
    }
}
