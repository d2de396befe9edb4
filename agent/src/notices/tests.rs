use understudy_config::boundary::example;
use understudy_core::{LossBound, PageKind, Question, Reading};

use super::*;
use crate::samples::{at, evidence, request, sites};

fn pair() -> Pair {
    example().config.pairs[0].clone()
}

fn told(request: Request, pair: &Pair) -> Value {
    told_at(at(90_000), request, false, pair)
}

fn told_at(now: Now, request: Request, escalated: bool, pair: &Pair) -> Value {
    let (event, body) = body_of(&Notice::Request { request: Box::new(request), escalated }, Some(pair), &sites(), now);
    assert_eq!(event, "request");
    body
}

#[test]
fn a_question_carries_all_that_whoever_answers_must_know() {
    let mut asking = pair();
    (asking.fence.demote, asking.fence.replication) = (Some(vec!["rbd".into()]), true);
    let asked = Request { needs_loss_consent: true, ..request() };

    let body = told(asked, &asking);

    let wanted = json!({
        "request": "nexus-1",
        "question": "Start the failover to sh?",
        "escalated": false,
        "verdict": "SiteDown",
        "evidence_sha256": evidence_digest(&evidence()),
        "evidence": evidence(),
        "down_for_seconds": 90,
        "loss_bound": "60.0 s",
        "loss_bound_at_expiry": "960.0 s",
        "loss_in_bytes": "unknown: only gz knows what was written since the last snapshot",
        "needs_loss_consent": true,
        "why_unknown": null,
        "fences": [
            "delete the workload at gz (custom resource, pods, volume attachments)",
            "demote the volumes at gz with csi-addons",
            "demote the images at gz",
            "run 1 hooks for power or network",
        ],
        "takeover": "failover",
        "ready_since_unix_ms": null,
        "if_unfenced": "the run stops before the promotion and asks again, unless you approve with --accept-unfenced REASON",
        "expires_unix_ms": 1_700_000_900_100_i64,
        "approve": "understudy approve nexus-1 --accept-loss 960s",
        "deny": "understudy deny nexus-1 --reason REASON",
        "message": "nexus: Start the failover to sh? Down for 90 s. Possible loss: at most 16 min 00 s. \
                    To approve: `understudy approve nexus-1 --accept-loss 960s`",
    });
    assert_eq!(body, wanted);
}

#[test]
fn a_question_that_is_asked_again_says_so_and_how_long_a_is_down_by_then() {
    let body = told_at(at(540_000), request(), true, &pair());

    assert_eq!((&body["escalated"], &body["down_for_seconds"]), (&json!(true), &json!(540)));
    let message = body["message"].as_str().unwrap();
    assert!(message.starts_with("asked again: nexus: Start the failover to sh? Down for 540 s."), "{message}");
}

#[tokio::test]
async fn a_dead_receiver_keeps_nothing_from_a_living_one() {
    let (told, mut hears) = mpsc::unbounded_channel();
    let living = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let addresses = [living.local_addr().unwrap(), "127.0.0.1:1".parse().unwrap()];
    let router = axum::Router::new().fallback(async move |body: String| told.send(body).unwrap());
    tokio::spawn(async move { axum::serve(living, router).await });
    let mut loaded = example().clone();
    let to = |address| json!({ "webhook": { "url": format!("http://{address}/") } });
    loaded.config.pairs[0].notify = addresses.map(|address| serde_json::from_value(to(address)).unwrap()).into();
    loaded.config.pairs.truncate(1);
    let notices = Notices::new(&Arc::new(loaded), Arc::default());

    // More than are sent at a time, each of which the dead one holds for minutes.
    for n in 0..3 * SIDE_BY_SIDE {
        let notice = Notice::RequestVoid { request: format!("nexus-{n}").as_str().into(), why: "gone".into() };
        notices.send(at(0), Some(&PairName::from("nexus")), notice);
    }

    for _ in 0..3 * SIDE_BY_SIDE {
        tokio::time::timeout(Duration::from_secs(20), hears.recv()).await.expect("it is told at once").unwrap();
    }
}

#[tokio::test]
async fn what_the_only_receiver_of_a_pair_does_not_take_goes_to_that_of_another_pair() {
    let (told, mut hears) = mpsc::unbounded_channel();
    let living = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let refuses = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let addresses = [refuses.local_addr().unwrap(), living.local_addr().unwrap()];
    let router = axum::Router::new().fallback(async move |body: String| told.send(body).unwrap());
    tokio::spawn(async move { axum::serve(living, router).await });
    let gone = axum::Router::new().fallback(async || axum::http::StatusCode::GONE);
    tokio::spawn(async move { axum::serve(refuses, gone).await });
    let mut loaded = example().clone();
    loaded.config.pairs.truncate(1);
    loaded.config.pairs.push(Pair { name: "other".into(), ..loaded.config.pairs[0].clone() });
    for (pair, address) in loaded.config.pairs.iter_mut().zip(addresses) {
        pair.notify =
            vec![serde_json::from_value(json!({ "webhook": { "url": format!("http://{address}/") } })).unwrap()];
    }
    let (metrics, name) = (Arc::<Metrics>::default(), loaded.config.pairs[0].name.clone());
    let notices = Notices::new(&Arc::new(loaded), metrics.clone());

    notices.send(at(0), Some(&name.as_str().into()), Notice::Page { kind: PageKind::Stuck, message: "act".into() });

    let heard = tokio::time::timeout(Duration::from_secs(20), hears.recv()).await.unwrap().unwrap();
    assert!(heard.contains("act"), "{heard}");
    assert!(
        metrics.undelivered.all()[&format!("http://{}", addresses[0])].contains("410"),
        "{:?}",
        metrics.undelivered.all()
    );
}

#[tokio::test]
async fn a_question_carries_a_link_to_itself_and_any_other_notice_one_to_its_pair() {
    let (told, mut hears) = mpsc::unbounded_channel();
    let receiver = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = receiver.local_addr().unwrap();
    let take = async move |body: String| told.send(serde_json::from_str::<Value>(&body).unwrap()).unwrap();
    tokio::spawn(async move { axum::serve(receiver, axum::Router::new().fallback(take)).await });
    let (mut loaded, directory) = (example().clone(), tempfile::tempdir().unwrap());
    loaded.config.state.file = directory.path().to_owned();
    loaded.config.listen.as_mut().unwrap().public_url = Some("https://dr.example.net".parse().unwrap());
    loaded.config.pairs.truncate(1);
    let hook = json!({ "webhook": { "url": format!("http://{address}/"), "body": { "to": "{{link}}" } } });
    loaded.config.pairs[0].notify = vec![serde_json::from_value(hook).unwrap()];
    let pair = PairName::from(loaded.config.pairs[0].name.as_str());
    let notices = Notices::new(&Arc::new(loaded), Arc::default());

    notices.send(at(0), Some(&pair), Notice::Request { request: Box::new(request()), escalated: false });
    let question = hears.recv().await.unwrap()["to"].as_str().unwrap().to_owned();
    notices.send(at(0), Some(&pair), Notice::Page { kind: PageKind::Stuck, message: "act".into() });
    let page = hears.recv().await.unwrap();

    assert!(question.starts_with("https://dr.example.net/questions/nexus/nexus-1/1700000900100/"), "{question}");
    assert_eq!(page["to"], format!("https://dr.example.net/pairs/{pair}"));
}

#[tokio::test]
async fn an_answered_question_ends_its_alert_and_a_webhook_hears_nothing_new() {
    let (told, mut hears) = mpsc::unbounded_channel();
    let receiver = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = receiver.local_addr().unwrap();
    let take = async move |uri: axum::http::Uri, body: String| told.send(format!("{uri} {body}")).unwrap();
    tokio::spawn(async move { axum::serve(receiver, axum::Router::new().fallback(take)).await });
    let mut loaded = example().clone();
    loaded.config.pairs.truncate(1);
    loaded.config.pairs[0].notify = [
        json!({ "webhook": { "url": format!("http://{address}/hook") } }),
        json!({ "alertmanager": format!("http://{address}/") }),
    ]
    .map(|notify| serde_json::from_value(notify).unwrap())
    .into();
    let pair = PairName::from(loaded.config.pairs[0].name.as_str());
    let notices = Notices::new(&Arc::new(loaded), Arc::default());
    let answer = Answer::Denied { reason: "maintenance".into() };

    notices.see(&Record::Answered { pair, request: "nexus-1".into(), by: "uid 1000".into(), answer });
    notices.drain().await;

    let heard = hears.try_recv().unwrap();
    assert!(heard.starts_with("/api/v2/alerts [{") && heard.contains("endsAt"), "{heard}");
    assert!(heard.contains("question nexus-1 was rejected by uid 1000: maintenance"), "{heard}");
    assert!(hears.try_recv().is_err(), "the webhook was told, too");
}

#[test]
fn a_question_about_the_fence_names_the_word_that_is_needed_and_what_follows_without_it() {
    let body = told(Request { question: Question::Unfenced, ..request() }, &pair());

    assert_eq!(body["question"], "Fencing of gz is not confirmed. Continue anyway?");
    assert_eq!(body["approve"], "understudy approve nexus-1 --accept-unfenced REASON");
    assert!(body["if_unfenced"].as_str().unwrap().contains("unless you approve, the run stops"), "{body}");
}

#[test]
fn a_loss_that_nobody_can_tell_comes_with_its_cause_and_the_consent_that_it_takes() {
    let why_unknown = Some("the clocks were never compared".to_owned());
    let unknown = LossBound::Infinite;

    let told = told(Request { bound_at_expiry: unknown, needs_loss_consent: true, why_unknown, ..request() }, &pair());

    assert_eq!(told["approve"], "understudy approve nexus-1 --accept-loss unknown --reason REASON");
    assert_eq!(told["why_unknown"], "the clocks were never compared");
    let message = told["message"].as_str().unwrap();
    assert!(message.contains("unknown, because the clocks were never compared"), "{message}");
}

#[test]
fn the_digest_is_the_same_while_nothing_changes_and_another_when_anything_does() {
    let digest = evidence_digest(&evidence());
    assert_eq!((digest.len(), &digest), (64, &evidence_digest(&evidence())));

    let mut other = evidence();
    other.signals[0].state = Reading::Up;

    assert_ne!(digest, evidence_digest(&other));
}

#[test]
fn the_manual_names_every_field_of_a_question() {
    let manual = include_str!("../../../docs/operations.md");

    for field in told(request(), &pair()).as_object().unwrap().keys() {
        assert!(manual.contains(&format!("`{field}`")), "{field}");
    }
}
