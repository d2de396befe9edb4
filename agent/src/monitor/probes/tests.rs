use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc;
use tokio::time::timeout;
use understudy_core::{Observation, SiteNames};

use super::*;
use crate::resources::inbox::Incoming;

/// Far longer than anything here takes.
const PATIENCE: Duration = Duration::from_secs(20);

#[test]
fn only_a_look_at_a_compares_a_s_clock() {
    let look = || ProbeResult {
        observation: Observation { reading: Reading::Up, started_ms: 1, latency_ms: 1, detail: None },
        mirror: None,
        clock_error_ms: Some(700),
        warning: None,
    };

    let [seen, at_a, _] = events_of(PairId(0), 3, Site::Remote, look());
    let [_, at_b, _] = events_of(PairId(0), 4, Site::Local, look());

    assert!(matches!(seen, Some(Event::Read { probe: 3, .. })));
    assert_eq!(at_a, Some(Event::ClockCompared { pair: PairId(0), error_ms: 700 }));
    assert_eq!(at_b, None);
}

#[tokio::test]
async fn a_look_that_is_under_way_at_a_reload_goes_on_and_counts_if_its_pair_is_watched_as_before() {
    let (_guard, mut asked, mut messages) = reload_during_a_look("rpo_max: 15m", "rpo_max: 16m").await;

    asked.write_all(b"HTTP/1.1 200 OK\r\ncontent-length: 0\r\n\r\n").await.unwrap();

    let read = async {
        loop {
            if let Some(Event::Read { observation, .. }) = messages.recv().await.unwrap().into_event() {
                return observation.reading;
            }
        }
    };
    assert_eq!(timeout(PATIENCE, read).await.expect("it is heard"), Reading::Up);
}

#[tokio::test]
async fn a_look_that_is_under_way_at_a_reload_is_given_up_if_its_pair_is_watched_elsewhere_now() {
    let (_guard, mut asked, _messages) = reload_during_a_look("/status", "/other").await;

    let hung_up = timeout(PATIENCE, asked.read_to_end(&mut vec![])).await;

    assert!(hung_up.is_ok(), "it goes on to wait for an answer that means nothing any more");
}

#[tokio::test]
async fn steps_know_the_sites_by_the_names_of_the_settings() {
    let state = tempfile::tempdir().unwrap();
    let text = SETTINGS.replace("STATE", &state.path().display().to_string());
    let text = text.replace("site: standby-b", "site: sh\nother_site: gz");
    let loaded = Config::from_text("test", &text, []).unwrap();

    let prepared = Prepared::of(&loaded.config, &loaded.policy(), &Leases::new("we")).await.unwrap();

    let names = SiteNames { remote: Some("gz".into()), local: Some("sh".into()) };
    assert_eq!(prepared.pairs[0].resources.sites, names);
}

/// A look that A has not answered yet, and a reload of settings that were changed meanwhile.
async fn reload_during_a_look(from: &str, to: &str) -> (Monitor, TcpStream, mpsc::Receiver<Incoming>) {
    let (state, site) = (tempfile::tempdir().unwrap(), TcpListener::bind("127.0.0.1:0").await.unwrap());
    let text = SETTINGS
        .replace("STATE", &state.path().display().to_string())
        .replace("SITE", &site.local_addr().unwrap().to_string());
    assert!(text.contains(from));
    let [old, new] = [text.clone(), text.replace(from, to)].map(|text| Config::from_text("test", &text, []).unwrap());
    let (old_policy, new_policy) = (old.policy(), new.policy());
    let (before, now) = (Rules::of(&old, &old_policy), Rules::of(&new, &new_policy));
    let (inbox, messages) = Inbox::new();
    let mut monitor = Monitor::new(&inbox, &Arc::default(), &Arc::default());
    monitor.follow(Prepared::of(before.config, before.policy, &Leases::new("we")).await.unwrap(), None, before);
    // A probe with so long a period is read once at the start.
    let (asked, _) = timeout(PATIENCE, site.accept()).await.expect("it looks").unwrap();

    let prepared = Prepared::of(now.config, now.policy, &Leases::new("we")).await.unwrap();
    monitor.follow(prepared, Some(before), now);
    (monitor, asked, messages)
}

const SETTINGS: &str = "site: standby-b
mode: observe
state: { file: STATE }
self_checks: []
pairs:
  - name: nexus
    probes:
      - { name: web, domain: service, http: { url: 'http://SITE/status' }, period: 1h, timeout: 20s }
    site_down_when: { at_least: 1, of: [service] }
    rpo_max: 15m
    storage: { hooks: { status: { command: { command: [/bin/true] } }, promote: { command: { command: [/bin/true] } } } }
    verify: { http: { url: 'http://127.0.0.4:9/' } }
    route: []
";
