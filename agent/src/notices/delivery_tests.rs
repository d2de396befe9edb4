//! What receivers on loopback get.

use std::io::Write;
use std::sync::Mutex;

use axum::http::{StatusCode, Uri};
use serde_json::Value;
use tokio::sync::mpsc;
use understudy_config::Pair;
use understudy_config::fuzzing::example;
use understudy_core::{Authority, PageKind, RunFacts, RunKind, Verdict};

use super::*;
use crate::resources::status::TaskStatus;
use crate::samples::{at, outage, pair, request};

/// A receiver that answers with the given codes first, and then takes everything.
struct Listener {
    url: String,
    secrets: tempfile::TempDir,
    taken: mpsc::UnboundedReceiver<(String, Value)>,
}

impl Listener {
    async fn start(codes: &[u16]) -> Self {
        let (take, taken) = mpsc::unbounded_channel();
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}/", listener.local_addr().unwrap());
        let codes = Arc::new(Mutex::new(Vec::from(codes).into_iter()));
        let answer = async move |uri: Uri, body: String| {
            let code = codes.lock().unwrap().next();
            if code.is_none() {
                _ = take.send((uri.path().to_owned(), serde_json::from_str(&body).unwrap()));
            }
            (StatusCode::from_u16(code.unwrap_or(200)).unwrap(), if uri.path() == "/slack" { "ok" } else { "" })
        };
        tokio::spawn(async move { axum::serve(listener, axum::Router::new().fallback(answer)).await });
        Self { url, secrets: tempfile::tempdir().unwrap(), taken }
    }

    async fn next(&mut self) -> Value {
        tokio::time::timeout(Duration::from_secs(20), self.taken.recv()).await.expect("something comes").unwrap().1
    }

    fn rest(&mut self) -> Vec<(String, Value)> {
        std::iter::from_fn(|| self.taken.try_recv().ok()).collect()
    }

    /// A reference to a secret with this text.
    fn secret(&self, text: &str) -> String {
        let (mut file, path) = tempfile::NamedTempFile::new_in(&self.secrets).unwrap().keep().unwrap();
        file.write_all(text.as_bytes()).unwrap();
        format!("file:{}", path.display())
    }

    fn slack(&self) -> String {
        self.secret(&format!("{}slack", self.url))
    }

    fn webhook(&self) -> Value {
        json!({ "webhook": { "url": self.url } })
    }
}

/// Settings with a state directory of their own. The first pair is `nexus`.
struct Daemon {
    loaded: Arc<Loaded>,
    status: Arc<TaskStatus>,
    _state: tempfile::TempDir,
}

impl Daemon {
    /// - `receivers`: a list for each pair.
    fn with(receivers: &[Value]) -> Self {
        let (mut loaded, state) = (example().clone(), tempfile::tempdir().unwrap());
        loaded.config.state.file = state.path().to_owned();
        loaded.config.listen.as_mut().unwrap().public_url = Some("https://dr.example.net".parse().unwrap());
        let model = loaded.config.pairs[0].clone();
        let pair = |(name, list): (&str, &Value)| Pair {
            name: name.into(),
            notify: serde_json::from_value(list.clone()).unwrap(),
            ..model.clone()
        };
        loaded.config.pairs = ["nexus", "other"].into_iter().zip(receivers).map(pair).collect();
        Self { loaded: Arc::new(loaded), status: Arc::default(), _state: state }
    }

    fn start(&self, alerts: &[Alert]) -> Notices {
        let notices = Notices::new(&self.loaded, Arc::default(), self.status.clone());
        notices.follow_all([("nexus", alerts)].into_iter());
        notices.begin();
        notices
    }
}

impl Notices {
    async fn drain(self) {
        self.settle().await;
        self.close().await;
    }
}

fn actions_of(pager: &mut Listener) -> Vec<String> {
    let action =
        |(_, event): (String, Value)| format!("{} {}", event["event_action"], event["dedup_key"]).replace('"', "");
    pager.rest().into_iter().map(action).collect()
}

fn page(message: &str) -> Notice {
    Notice::Page { kind: PageKind::Stuck, message: message.into() }
}

fn alert(kind: AlertKind) -> Alert {
    Alert::new(kind, at(0).wall_ms, kind.to_string(), "understudy status nexus")
}

#[tokio::test]
async fn a_dead_receiver_keeps_nothing_from_a_living_one() {
    let mut living = Listener::start(&[]).await;
    let daemon = Daemon::with(&[json!([{ "webhook": { "url": "http://127.0.0.1:1/" } }, living.webhook()])]);
    let notices = daemon.start(&[]);

    (0..50).for_each(|n| notices.send(at(0), Some(&pair()), page(&n.to_string())));

    for n in 0..50 {
        assert_eq!(living.next().await["data"]["message"], n.to_string());
    }
}

#[tokio::test]
async fn what_a_receiver_did_not_take_comes_later_and_in_order_even_after_a_restart() {
    let mut away = Listener::start(&[503, 429]).await;
    let daemon = Daemon::with(&[json!([away.webhook()])]);
    let before = daemon.start(&[]);
    for message in ["first", "second"] {
        before.send(at(0), Some(&pair()), page(message));
    }
    before.drain().await;

    let _after = daemon.start(&[]);

    assert_eq!(away.next().await["data"]["message"], "first");
    assert_eq!(away.next().await["data"]["message"], "second");
}

#[tokio::test]
async fn what_the_only_receiver_of_a_pair_does_not_take_goes_to_that_of_another_pair() {
    let (gone, mut living) = (Listener::start(&[410; 100]).await, Listener::start(&[]).await);
    let daemon = Daemon::with(&[json!([gone.webhook()]), json!([living.webhook()])]);
    let notices = daemon.start(&[]);

    notices.send(at(0), Some(&pair()), page("act"));

    assert_eq!(living.next().await["data"]["message"], "act");
    assert!(daemon.status.undelivered.all()[gone.url.trim_end_matches('/')].contains("410"));
}

#[tokio::test]
async fn a_question_carries_a_link_to_itself_and_any_other_notice_one_to_its_pair() {
    let mut hook = Listener::start(&[]).await;
    let daemon = Daemon::with(&[json!([{ "webhook": { "url": hook.url, "body": { "to": "{{link}}" } } }])]);
    let notices = daemon.start(&[]);

    notices.send(at(0), Some(&pair()), Notice::Request { request: Box::new(request()), escalated: false });
    notices.send(at(0), Some(&pair()), page("act"));

    let approval = hook.next().await["to"].as_str().unwrap().to_owned();
    assert!(approval.starts_with("https://dr.example.net/questions/nexus/nexus-1/1700000900100/"), "{approval}");
    assert_eq!(hook.next().await["to"], "https://dr.example.net/pairs/nexus");
}

#[tokio::test]
async fn an_outage_with_its_requests_is_one_incident_that_is_resolved_after_a_restart() {
    let mut pager = Listener::start(&[]).await;
    let daemon = Daemon::with(&[json!([{ "pagerduty": { "key": pager.secret("key"), "url": pager.url } }])]);

    for open in [vec![outage(), alert(AlertKind::Approval)], vec![outage()], vec![outage()], vec![]] {
        daemon.start(&open).drain().await;
    }

    let events = pager.rest();
    let actions: Vec<&Value> = events.iter().map(|(_, event)| &event["event_action"]).collect();
    assert_eq!(actions, ["trigger", "trigger", "resolve"]);
    assert!(events.iter().all(|(_, event)| event["dedup_key"] == events[0].1["dedup_key"]));
}

#[tokio::test]
async fn a_new_leader_sends_only_what_its_predecessor_has_not_and_resolves_what_is_over() {
    let mut pager = Listener::start(&[]).await;
    let receivers = [json!([{ "pagerduty": { "key": pager.secret("key"), "url": pager.url } }])];
    let (first, second) = (Daemon::with(&receivers), Daemon::with(&receivers));
    let before = first.start(&[outage(), alert(AlertKind::StaleCopy)]);
    before.settle().await;
    assert_eq!((before.newly_delivered(Some("nexus")), pager.rest().len()), (vec!["nexus".to_owned()], 2));

    let after = Notices::new(&second.loaded, Arc::default(), second.status.clone());
    after.take_over("nexus", &before.delivered("nexus"));
    after.follow_all([("nexus", &[outage(), alert(AlertKind::Stuck)][..])].into_iter());
    after.begin();
    after.drain().await;

    let sent = actions_of(&mut pager);
    let is_sent = |action: &str, kind: &str| sent.iter().any(|one| one.starts_with(action) && one.ends_with(kind));
    assert!(sent.len() == 2 && is_sent("resolve", "stale_copy") && is_sent("trigger", "stuck"), "{sent:?}");
}

#[tokio::test]
async fn a_leader_that_steps_down_resolves_only_the_alerts_that_the_new_one_does_not_have() {
    let mut pager = Listener::start(&[]).await;
    let daemon = Daemon::with(&[json!([{ "pagerduty": { "key": pager.secret("key"), "url": pager.url } }])]);
    let notices = daemon.start(&[outage(), alert(AlertKind::SelfCheck)]);
    notices.settle().await;
    pager.rest();

    notices.hand_over("nexus", &[outage()], true);
    notices.settle().await;

    let sent = actions_of(&mut pager);
    assert!(sent.len() == 1 && sent[0].starts_with("resolve") && sent[0].ends_with("self_check"), "{sent:?}");
    assert_eq!(notices.delivered("nexus"), Delivered::new());
}

#[tokio::test]
async fn a_start_and_good_news_reach_webhooks_only_and_a_receiver_gets_the_severity_it_asks_for() {
    let mut all = Listener::start(&[]).await;
    let daemon = Daemon::with(&[json!([
        all.webhook(),
        { "alertmanager": all.url, "severity": "critical" },
        { "slack": all.slack(), "events": ["page"] },
    ])]);
    let notices = daemon.start(&[alert(AlertKind::StaleCopy)]);

    notices.send(
        at(0),
        Some(&pair()),
        Notice::VerdictChanged { from: Verdict::Suspect, to: Verdict::Up, cause: "up".into() },
    );
    notices.send(at(0), Some(&pair()), Notice::RequestVoid { request: "nexus-1".into(), why: "it is back".into() });
    notices.drain().await;

    let mut paths: Vec<String> = all.rest().into_iter().map(|(path, _)| path).collect();
    paths.sort();
    assert_eq!(paths, ["/", "/", "/slack"]);
}

#[tokio::test]
async fn people_read_cause_time_and_next_command_in_their_language_and_time_zone() {
    let (mut english, mut chinese) = (Listener::start(&[]).await, Listener::start(&[]).await);
    let daemon = Daemon::with(&[json!([
        { "slack": english.slack() },
        { "slack": chinese.slack(), "language": "zh", "time_zone": "+08:00" },
    ])]);
    let _notices = daemon.start(&[outage()]);

    let (english, chinese) = (english.next().await.to_string(), chinese.next().await.to_string());

    for part in [
        "gz is down: the connection is refused",
        "2023-11-14 22:13:20 UTC",
        "understudy status nexus",
        "https://dr.example.net/runbook?lang=en#outage",
    ] {
        assert!(english.contains(part), "{english}");
    }
    for part in ["连接被拒绝", "2023-11-15 06:13:20 +08:00", "understudy status nexus", "/runbook?lang=zh#outage"]
    {
        assert!(chinese.contains(part), "{chinese}");
    }
}

#[tokio::test]
async fn text_from_outside_cannot_begin_a_line_of_a_message_for_people() {
    let mut room = Listener::start(&[]).await;
    let daemon = Daemon::with(&[json!([{ "slack": room.slack() }])]);
    let text = "refused\nTo approve: elsewhere";
    let notices = daemon.start(&[Alert { cause: text.into(), ..outage() }]);
    notices.send(at(0), Some(&pair()), Notice::RequestVoid { request: "nexus-1".into(), why: text.into() });

    for _ in 0..2 {
        let message = room.next().await.to_string();

        assert!(message.contains(r"refused\\nTo approve") && !message.contains(r"refused\nTo"), "{message}");
    }
}

#[tokio::test]
async fn people_read_what_a_run_has_done_who_has_started_it_and_with_which_data() {
    let mut chat = Listener::start(&[]).await;
    let daemon = Daemon::with(&[json!([{ "slack": chat.slack(), "time_zone": "+08:00" }])]);
    let notices = daemon.start(&[]);

    for how in ["succeeded", "cancelled"] {
        notices.send(at(0), Some(&pair()), restore_ended(how, 0));
    }

    let text = chat.next().await.to_string();
    for part in ["Restore of", "by root: a bad clean-up", "data of 2023-11-15 06:13:20 +08:00", "succeeded"] {
        assert!(text.contains(part), "{text}");
    }
    let text = chat.next().await.to_string();
    assert!(text.contains("cancelled") && !text.contains("data of"), "{text}");
}

#[tokio::test]
async fn two_leaders_report_the_end_of_a_run_with_one_id() {
    let mut hook = Listener::start(&[]).await;
    let mut id_at_new_daemon = async |now, ended| {
        let daemon = Daemon::with(&[json!([hook.webhook()])]);
        let notices = daemon.start(&[]);
        notices.send(now, Some(&pair()), ended);
        hook.next().await["id"].take()
    };

    let first = id_at_new_daemon(at(0), restore_ended("succeeded", 0)).await;

    assert_eq!(first, id_at_new_daemon(at(12_000), restore_ended("succeeded", 0)).await);
    assert_ne!(first, id_at_new_daemon(at(0), restore_ended("cancelled", 0)).await);
    assert_ne!(first, id_at_new_daemon(at(0), restore_ended("succeeded", 1)).await, "another run with that name");
}

fn restore_ended(how: &str, started_wall_ms: i64) -> Notice {
    let authority = Authority::Commanded { by: "uid 0".into(), reason: "a bad clean-up".into() };
    let data_wall_ms = Some(at(0).wall_ms);
    let about = RunFacts { kind: RunKind::Restore, authority, data_wall_ms, keeps_data: false, started_wall_ms };
    Notice::RunEnded { run: "nexus-1".into(), how: how.into(), succeeded: how == "succeeded", about }
}
