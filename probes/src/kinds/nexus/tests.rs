use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};

use understudy_core::Reading::{Down, Unknown, Up};

use super::server::clock_error;
use super::*;
use crate::Probe;
use crate::testing::{Asked, Reply, Server, Then, config, nobody, probe};

const NEXUS: (&str, &str) = ("server", "Nexus/3.71.0-06 (OSS)");
const JETTY: (&str, &str) = ("server", "Jetty(9.4.53.v20231009)");
const NGINX: (&str, &str) = ("server", "nginx/1.25.3");
const LOGIN: &str = "credentials: { user: admin, password: 'env:PATH' }";
const LOGIN_AND_NODE: &str = "credentials: { user: admin, password: 'env:PATH' }\n      node_id: 5A1C-OURS";
const ASPECTS: [&str; 4] = ["status", "writable", "checks", "canary"];

#[tokio::test]
async fn a_healthy_nexus_is_up_by_every_aspect() {
    for aspect in ASPECTS {
        let server = Server::with(healthy()).await;

        let seen = measure(&server, LOGIN_AND_NODE, aspect).await;

        assert_eq!(seen.observation.reading, Up, "{aspect}: {:?}", seen.observation.detail);
    }
}

#[tokio::test]
async fn a_refusal_by_a_nexus_whose_database_has_closed_is_an_outage() {
    for (code, aspect) in [(401, "checks"), (403, "checks"), (401, "canary"), (403, "canary")] {
        let of = move |path: &str| if path.ends_with("/repositories") { 500 } else { code };
        let server = Server::with(move |asked| Reply::of(of(&asked.path), &[NEXUS], "")).await;

        assert_eq!(measure(&server, LOGIN, aspect).await.observation.reading, Down(Reason::DatabaseFails));
    }
}

#[tokio::test]
async fn what_is_not_ours_or_not_allowed_reads_the_same_by_every_aspect() {
    let page = "<html>an error page</html>";
    let table = [
        (Reply::of(503, &[JETTY], ""), Down(Reason::ServerError)),
        (Reply::of(500, &[JETTY], ""), Down(Reason::ServerError)),
        (Reply::of(502, &[NGINX], page), Down(Reason::WrongIdentity)),
        (Reply::of(503, &[], page), Down(Reason::WrongIdentity)),
        (Reply::of(504, &[NGINX], page), Down(Reason::WrongIdentity)),
        (Reply::of(404, &[NGINX], page), Down(Reason::WrongIdentity)),
        (Reply::of(410, &[NGINX], page), Down(Reason::WrongIdentity)),
        (Reply::of(401, &[NEXUS], ""), Unknown(Reason::Unauthorized)),
        (Reply::of(401, &[NGINX], ""), Unknown(Reason::Unauthorized)),
        (Reply::of(403, &[NEXUS], ""), Unknown(Reason::Forbidden)),
        (Reply::of(403, &[NGINX], page), Unknown(Reason::Forbidden)),
        (Reply::of(301, &[NGINX, ("location", "https://elsewhere/")], ""), Unknown(Reason::Unmapped)),
        (Reply::of(400, &[NGINX], page), Unknown(Reason::Unmapped)),
        (Reply::of(429, &[NGINX], page), Unknown(Reason::Unmapped)),
        (Reply::of(400, &[NEXUS], page), Unknown(Reason::Unmapped)),
        (Reply::of(404, &[NEXUS], page), Unknown(Reason::Unmapped)),
        (Reply::raw("", Then::Close), Down(Reason::Reset)),
        (Reply::raw("garbage\r\n\r\n", Then::Close), Unknown(Reason::Unparsable)),
    ];
    for (reply, reading) in table {
        for aspect in ASPECTS {
            let server = Server::saying(reply.clone()).await;

            let seen = measure(&server, LOGIN, aspect).await.observation;

            let said = String::from_utf8_lossy(&reply.bytes);
            assert_eq!(seen.reading, reading, "{aspect}: {:?}\n{said}", seen.detail);
        }
    }
}

#[tokio::test]
async fn each_aspect_has_its_own_reading_of_a_5xx_of_the_nexus() {
    use Reason::{CanaryRefused, NotWritable, ServerError};
    let table = [
        (503, [ServerError, NotWritable, ServerError, CanaryRefused]),
        (500, [ServerError, ServerError, ServerError, CanaryRefused]),
    ];
    for (code, reasons) in table {
        for (aspect, reason) in ASPECTS.into_iter().zip(reasons) {
            let server = Server::saying(Reply::of(code, &[NEXUS], "")).await;

            assert_eq!(reading(&server, LOGIN, aspect).await, Down(reason), "{aspect} {code}");
        }
    }
}

#[tokio::test]
async fn a_success_of_another_server_does_not_count() {
    let page = Server::saying(Reply::of(200, &[NGINX], "Welcome to nginx!")).await;
    let empty = Server::saying(Reply::of(200, &[NGINX], "")).await;
    let jetty = Server::saying(Reply::of(200, &[JETTY], "another Java program")).await;

    for aspect in ["status", "writable", "canary"] {
        assert_eq!(reading(&page, LOGIN, aspect).await, Down(Reason::WrongIdentity), "{aspect}");
        assert_eq!(reading(&jetty, LOGIN, aspect).await, Down(Reason::WrongIdentity), "{aspect}");
        assert_eq!(reading(&empty, LOGIN, aspect).await, Unknown(Reason::WrongIdentity), "{aspect}");
    }
    assert_eq!(reading(&page, LOGIN, "checks").await, Unknown(Reason::Unparsable));
    assert_eq!(reading(&empty, LOGIN, "checks").await, Unknown(Reason::Unparsable));
}

#[tokio::test]
async fn a_proxy_that_hides_the_header_is_no_obstacle_with_a_login() {
    for aspect in ASPECTS {
        let server = Server::with(hidden(healthy())).await;
        let no_administrator = Server::with(hidden(but("GET", "/system/node", Reply::of(403, &[NEXUS], "")))).await;

        assert_eq!(reading(&server, LOGIN_AND_NODE, aspect).await, Up, "{aspect}");
        assert_eq!(reading(&server, LOGIN, aspect).await, Up, "{aspect}");
        assert_eq!(reading(&no_administrator, LOGIN, aspect).await, Up, "{aspect}");
    }
}

#[tokio::test]
async fn an_error_of_a_hidden_nexus_is_its_own_and_that_of_a_proxy_before_a_visible_one_is_not() {
    for (aspect, method, path, code, own) in [
        ("writable", "GET", "/writable", 503, Reason::NotWritable),
        ("checks", "GET", "/check", 500, Reason::ServerError),
        ("canary", "PUT", "", 503, Reason::CanaryRefused),
    ] {
        let nexus = Server::with(hidden(but(method, path, Reply::of(code, &[NEXUS], "")))).await;
        let proxy = Server::with(but(method, path, Reply::of(code, &[NGINX], ""))).await;

        assert_eq!(reading(&nexus, LOGIN, aspect).await, Down(own), "{aspect}");
        assert_eq!(reading(&proxy, LOGIN, aspect).await, Down(Reason::WrongIdentity), "{aspect}");
    }
}

#[tokio::test]
async fn a_service_that_is_healthy_on_every_path_is_no_nexus() {
    for other in ["{}", "[]", "ok"] {
        let server = Server::with(move |asked| match asked.path.rsplit('/').next() {
            Some("status") => Reply::of(200, &[NGINX], ""),
            Some("node") => Reply::of(403, &[NGINX], ""),
            _ => Reply::of(200, &[NGINX], other),
        })
        .await;

        assert_eq!(reading(&server, LOGIN, "status").await, Unknown(Reason::WrongIdentity), "{other}");
    }
}

#[tokio::test]
async fn a_refused_canary_names_the_cause_or_the_usual_ones() {
    let eula = "You must accept the End User License Agreement (EULA) through the onboarding wizard";
    for (reply, part) in [
        (Reply::of(403, &[NEXUS], eula), "until its licence agreement (EULA) is accepted"),
        (Reply::of(403, &[NEXUS], ""), "may lack the privilege to write"),
        (Reply::of(400, &[NEXUS], ""), "or validate content types"),
    ] {
        let server = Server::with(but("PUT", "", reply)).await;

        let seen = measure(&server, LOGIN, "canary").await.observation;

        assert!(matches!(seen.reading, Unknown(_)) && seen.detail.as_ref().unwrap().contains(part), "{seen:?}");
    }
}

#[tokio::test]
async fn a_missing_canary_repository_is_no_missing_nexus_behind_a_proxy_that_hides_the_header() {
    for (settings, expected) in [(LOGIN, Unknown(Reason::Unmapped)), ("", Unknown(Reason::WrongIdentity))] {
        let healthy = healthy();
        let server = Server::with(hidden(move |asked| match asked.method.as_str() {
            "PUT" => Reply::of(404, &[NEXUS], "<html>Repository not found"),
            _ => healthy(asked),
        }))
        .await;

        assert_eq!(reading(&server, settings, "canary").await, expected);
    }
}

#[tokio::test]
async fn another_nexus_is_detected_by_its_node_id() {
    for aspect in ASPECTS {
        for (answer, expected) in [
            (Reply::of(200, &[NEXUS], r#"{"nodeId":"ANOTHER"}"#), Down(Reason::WrongIdentity)),
            (Reply::of(200, &[NEXUS], "no json"), Unknown(Reason::Unparsable)),
            (Reply::of(200, &[NGINX], "no json"), Down(Reason::WrongIdentity)),
            (Reply::of(401, &[NEXUS], ""), Unknown(Reason::Unauthorized)),
            (Reply::of(403, &[NEXUS], ""), Up),
            (Reply::of(403, &[NGINX], ""), Unknown(Reason::Forbidden)),
            (Reply::of(500, &[NEXUS], ""), Down(Reason::ServerError)),
        ] {
            let healthy = healthy();
            let server =
                Server::with(
                    move |asked| {
                        if asked.path.ends_with("/system/node") { answer.clone() } else { healthy(asked) }
                    },
                )
                .await;

            assert_eq!(reading(&server, LOGIN_AND_NODE, aspect).await, expected, "{aspect}");
        }
    }
}

#[tokio::test]
async fn status_and_writable_are_asked_without_credentials_and_the_rest_with() {
    for (aspect, login) in [("status", false), ("writable", false), ("checks", true), ("canary", true)] {
        let server = Server::with(healthy()).await;

        measure(&server, LOGIN, aspect).await;

        let asked = &server.asked()[0];
        assert_eq!(asked.header("authorization").is_some(), login, "{aspect}");
        assert_eq!(asked.header("host"), Some("nexus.example.net"));
    }
}

#[tokio::test]
async fn the_named_checks_decide_and_no_others() {
    let check = |body: &'static str| async move {
        let server = Server::saying(Reply::of(200, &[NEXUS], body)).await;
        let seen = measure(&server, "checks: [Blob Stores Ready, Scheduler]", "checks").await;
        (seen.observation.reading, seen.observation.detail.unwrap_or_default())
    };

    let fine =
        r#"{"Blob Stores Ready":{"healthy":true},"Scheduler":{"healthy":true},"Available CPUs":{"healthy":false}}"#;
    let sick =
        r#"{"Blob Stores Ready":{"healthy":false,"message":"default: not started"},"Scheduler":{"healthy":true}}"#;
    let missing = r#"{"Blob Stores Ready":{"healthy":true}}"#;
    assert_eq!(check(fine).await.0, Up);
    assert_eq!(check(sick).await, (Down(Reason::CheckFailed), "Blob Stores Ready: default: not started".into()));
    assert_eq!(check(missing).await.0, Unknown(Reason::Unmapped));
    assert_eq!(check("[]").await.0, Unknown(Reason::Unparsable));
    assert_eq!(check(r#"{"Scheduler":{"healthy":"yes"}}"#).await.0, Unknown(Reason::Unparsable));
}

#[tokio::test]
async fn of_the_default_checks_those_count_that_this_nexus_has() {
    let written = "checks: [Lifecycle Phase, Read-Only Detector, Blob Stores Ready, File Blob Stores Path, Scheduler]";
    for settings in ["", written] {
        for (body, expected) in [
            (r#"{"Blob Stores Ready":{"healthy":true},"Scheduler":{"healthy":true}}"#, Up),
            (r#"{"Blob Stores Ready":{"healthy":true},"Scheduler":{"healthy":false}}"#, Down(Reason::CheckFailed)),
            (r#"{"Available CPUs":{"healthy":true}}"#, Unknown(Reason::Unmapped)),
            ("{}", Unknown(Reason::Unmapped)),
        ] {
            let server = Server::saying(Reply::of(200, &[NEXUS], body)).await;

            assert_eq!(reading(&server, settings, "checks").await, expected, "{settings} {body}");
        }
    }
}

#[tokio::test]
async fn a_named_check_that_is_missing_hides_no_failing_one_and_is_reported_with_the_fix() {
    let settings = "checks: [Lifecycle Phase, Scheduler]";
    let healthy = Server::saying(Reply::of(200, &[NEXUS], r#"{"Scheduler":{"healthy":true}}"#)).await;
    let failing = Server::saying(Reply::of(200, &[NEXUS], r#"{"Scheduler":{"healthy":false}}"#)).await;

    let detail = measure(&healthy, settings, "checks").await.observation.detail.unwrap();

    assert!(detail.contains(r#"no system check "Lifecycle Phase": remove it from nexus.checks"#), "{detail}");
    assert_eq!(reading(&failing, settings, "checks").await, Down(Reason::CheckFailed));
}

#[tokio::test]
async fn a_canary_is_written_and_read_back() {
    let server = Server::with(healthy()).await;
    let config = config(server.address, LOGIN, "nexus: canary");
    let probe = probe(&config).await.unwrap();

    for _ in 0..2 {
        assert_eq!(probe.measure().await.observation.reading, Up);
    }

    let asked = server.asked();
    let methods: Vec<&str> = asked.iter().map(|a| a.method.as_str()).collect();
    assert_eq!(methods, ["PUT", "GET", "PUT", "GET"]);
    assert!(asked[0].path.starts_with("/repository/dr-canary/understudy/nexus-ddrs/standby-b.watch/canary-"));
    assert_eq!(asked[0].header("content-type"), Some("application/octet-stream"));
    assert_eq!(asked[0].path, asked[1].path, "what was written is read");
    assert_ne!(asked[0].path, asked[2].path);
    assert_ne!(asked[0].body, asked[2].body);
    let text = String::from_utf8(asked[0].body.clone()).unwrap();
    assert!(
        text.starts_with("understudy canary\nof standby-b.watch\nnumber ") && text.contains("\nwritten 20"),
        "{text}"
    );
}

#[tokio::test]
async fn community_edition_gets_few_reads_until_one_fails() {
    const COMMUNITY: (&str, &str) = ("server", "Nexus/3.91.0-07 (COMMUNITY)");
    let healthy = healthy();
    let is_damaged = Arc::new(AtomicBool::new(false));
    let damaged = is_damaged.clone();
    let server = Server::with(move |asked| match (asked.method.as_str(), healthy(asked)) {
        ("PUT", _) => Reply::of(201, &[COMMUNITY], ""),
        _ if damaged.load(Ordering::Relaxed) => Reply::of(200, &[COMMUNITY], "other bytes"),
        (_, reply) => reply,
    })
    .await;
    let probe = probe(&config(server.address, LOGIN, "nexus: canary")).await.unwrap();
    let mut readings = Vec::new();

    for _ in 0..17 {
        assert_eq!(probe.measure().await.observation.reading, Up);
    }
    let requests = server.asked().len();
    is_damaged.store(true, Ordering::Relaxed);
    for _ in 0..10 {
        readings.push(probe.measure().await.observation.reading);
    }

    assert_eq!(requests, 17 + 3);
    assert_eq!(readings[7..], [Down(Reason::CanaryDamaged); 3]);
}

#[tokio::test]
async fn a_place_that_is_taken_is_freed_where_the_repository_forbids_overwriting() {
    let server = Server::with(write_once()).await;

    assert_eq!(reading(&server, LOGIN, "canary").await, Up);
    let asked = server.asked();
    let methods: Vec<&str> = asked.iter().map(|a| a.method.as_str()).collect();
    assert_eq!(methods, ["PUT", "DELETE", "PUT", "GET", "DELETE"]);
    assert!(asked[1..4].iter().all(|a| a.path == asked[0].path), "{asked:?}");

    let behind_a_proxy = Server::with(hidden(write_once())).await;
    assert_eq!(reading(&behind_a_proxy, LOGIN_AND_NODE, "canary").await, Up);
}

#[tokio::test]
async fn at_the_limit_of_its_licence_a_nexus_is_up_while_the_last_canary_comes_back() {
    let text = "PAYMENT REQUIRED: At current usage levels, this needs a paid license to publish new components";
    for (status, text) in [(402, ""), (403, text)] {
        let (healthy, is_full) = (healthy(), Arc::new(AtomicBool::new(false)));
        let full = is_full.clone();
        let server = Server::with(move |asked| match asked.method.as_str() {
            "PUT" if full.load(Ordering::Relaxed) => Reply::of(status, &[NEXUS], text),
            _ => healthy(asked),
        })
        .await;
        let probe = probe(&config(server.address, LOGIN, "nexus: canary")).await.unwrap();
        assert_eq!(probe.measure().await.warning, None);
        is_full.store(true, Ordering::Relaxed);

        for _ in 0..3 {
            let seen = probe.measure().await;
            assert_eq!(seen.observation.reading, Up, "{status}");
            assert!(seen.warning.unwrap().unwrap().starts_with("Nexus takes no new components"));
        }
        is_full.store(false, Ordering::Relaxed);

        let seen = probe.measure().await;
        assert_eq!((seen.observation.reading, seen.warning), (Up, Some(None)));
        let deleted = server.asked().iter().filter(|asked| asked.method == "DELETE").count();
        assert_eq!(deleted, 0, "the old canaries are kept");
    }
}

#[tokio::test]
async fn at_the_limit_without_any_canary_the_reading_is_unknown() {
    let healthy = healthy();
    let server =
        Server::with(move |asked| if asked.method == "PUT" { Reply::of(402, &[NEXUS], "") } else { healthy(asked) })
            .await;

    assert_eq!(reading(&server, LOGIN, "canary").await, Unknown(Reason::Forbidden));
}

#[tokio::test]
async fn canaries_written_at_the_standby_are_kept_apart_from_the_replicated_ones() {
    let server = Server::with(healthy()).await;
    let config = config(server.address, LOGIN, "nexus: canary");
    let pair = &config.pairs[0];
    let probe = Probe::of_pair(&pair.probes[0], pair, Site::Local, &config, &mut Shared::new()).await.unwrap();

    assert_eq!(probe.measure().await.observation.reading, Up);

    let path = &server.asked()[0].path;
    assert!(path.starts_with("/repository/dr-canary/understudy-at-b/nexus-ddrs/standby-b.watch/canary-"), "{path}");
}

#[tokio::test]
async fn every_way_in_which_a_canary_comes_back_has_its_reading() {
    let cut = "HTTP/1.1 200 OK\r\nserver: Nexus/3.71.0-06 (OSS)\r\ncontent-length: 100\r\n\r\n";
    let table = [
        (Reply::of(200, &[NEXUS], "other bytes"), Down(Reason::CanaryDamaged)),
        (Reply::of(200, &[NEXUS], ""), Down(Reason::CanaryDamaged)),
        (Reply::of(200, &[NEXUS], "x".repeat(100_000)), Down(Reason::CanaryDamaged)),
        (Reply::raw(cut, Then::Close), Down(Reason::CanaryDamaged)),
        (Reply::of(404, &[NEXUS], "<html>"), Down(Reason::CanaryDamaged)),
        (Reply::of(500, &[NEXUS], ""), Down(Reason::ServerError)),
        (Reply::of(503, &[JETTY], ""), Down(Reason::ServerError)),
        (Reply::of(502, &[NGINX], "<html>"), Down(Reason::WrongIdentity)),
        (Reply::of(401, &[NEXUS], ""), Unknown(Reason::Unauthorized)),
        (Reply::of(403, &[NEXUS], ""), Unknown(Reason::Forbidden)),
        (Reply::raw("", Then::Reset), Down(Reason::Reset)),
    ];
    for (reply, expected) in table {
        let (healthy, answer) = (healthy(), reply.clone());
        let server =
            Server::with(move |asked| if asked.method == "GET" { answer.clone() } else { healthy(asked) }).await;

        let seen = reading(&server, LOGIN, "canary").await;

        assert_eq!(seen, expected, "{}", String::from_utf8_lossy(&reply.bytes[..reply.bytes.len().min(80)]));
    }
}

#[tokio::test(start_paused = true)]
async fn a_nexus_that_hangs_is_timed_out_by_every_aspect() {
    for aspect in ASPECTS {
        let server = Server::saying(Reply::raw("", Then::Hang)).await;

        assert_eq!(reading(&server, LOGIN, aspect).await, Down(Reason::TimedOut), "{aspect}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_disk_that_hangs_is_seen_by_the_canary_alone() {
    let hanging = || {
        let healthy = healthy();
        move |asked: &Asked| if asked.method == "PUT" { Reply::raw("", Then::Hang) } else { healthy(asked) }
    };

    for (aspect, expected) in [("status", Up), ("writable", Up), ("canary", Down(Reason::TimedOut))] {
        let server = Server::with(hanging()).await;

        assert_eq!(reading(&server, LOGIN, aspect).await, expected, "{aspect}");
    }
}

#[tokio::test(start_paused = true)]
async fn freeing_a_place_may_fail_or_hang_and_decides_nothing() {
    for reply in [Reply::raw("", Then::Hang), Reply::of(405, &[NEXUS], ""), Reply::raw("", Then::Reset)] {
        let write_once = write_once();
        let was_read = AtomicBool::new(false);
        let server = Server::with(move |asked| match was_read.fetch_or(asked.method == "GET", Ordering::Relaxed) {
            true if asked.method == "DELETE" => reply.clone(),
            _ => write_once(asked),
        })
        .await;

        assert_eq!(reading(&server, LOGIN, "canary").await, Up);
    }
}

#[tokio::test]
async fn a_closed_port_is_refused_and_a_huge_response_is_too_large() {
    let config = config(nobody().await, "", "nexus: status");
    let huge = Server::saying(Reply::of(200, &[NEXUS], "x".repeat(100_000))).await;

    assert_eq!(probe(&config).await.unwrap().measure().await.observation.reading, Down(Reason::Refused));
    for aspect in ["status", "writable", "checks"] {
        assert_eq!(reading(&huge, LOGIN, aspect).await, Unknown(Reason::TooLarge), "{aspect}");
    }
}

#[tokio::test]
async fn a_response_shows_the_clock_error_of_the_active_site() {
    let server = Server::with(|_| {
        let minute_ago = jiff::Timestamp::now() - jiff::SignedDuration::from_secs(60);
        let date = jiff::fmt::rfc2822::DateTimePrinter::new().timestamp_to_rfc9110_string(&minute_ago).unwrap();
        Reply::of(200, &[NEXUS, ("date", &date)], "")
    })
    .await;
    let sick = Server::saying(Reply::of(503, &[NEXUS, ("date", "Sun, 22 Nov 2026 10:29:50 GMT")], "")).await;

    let error_ms = measure(&server, "", "status").await.clock_error_ms.unwrap();

    assert!((60_000..=72_000).contains(&error_ms), "{error_ms}: a minute, a whole second, and the time of the look");
    assert_eq!(measure(&sick, "", "status").await.clock_error_ms, None);
}

#[test]
fn the_clock_error_covers_offset_rounding_and_round_trip() {
    let at = |date| clock_error(date, 1_795_343_390_500, Duration::from_millis(40));

    assert_eq!(at("Sun, 22 Nov 2026 10:29:50 GMT"), Some(500 + 1000 + 40));
    assert_eq!(at("Sun, 22 Nov 2026 10:29:55 GMT"), Some(4500 + 1000 + 40));
    assert_eq!(at(""), None);
    assert_eq!(at("yesterday"), None);
}

#[tokio::test]
async fn after_a_refused_login_no_probe_logs_in_until_a_lock_would_have_ended() {
    for (status, words) in [(401, "not accepted"), (429, "locked")] {
        let refuses = Arc::new(AtomicBool::new(true));
        let (is_refused, nexus) = (refuses.clone(), healthy());
        let server = Server::with(move |asked| match asked.header("authorization") {
            None => Reply::of(403, &[NEXUS], ""),
            Some(_) if is_refused.load(Ordering::Relaxed) => Reply::of(status, &[NEXUS], ""),
            Some(_) => nexus(asked),
        })
        .await;
        let (mut shared, mut probes) = (Shared::new(), Vec::new());
        for aspect in ["checks", "canary"] {
            let config = config(server.address, LOGIN, &format!("nexus: {aspect}"));
            let pair = &config.pairs[0];
            probes.push(Probe::of_pair(&pair.probes[0], pair, Site::Remote, &config, &mut shared).await.unwrap());
        }

        for minutes in [7, 7, 21] {
            for probe in &probes {
                let seen = probe.measure().await.observation;
                assert_eq!(seen.reading, Unknown(Reason::Unauthorized));
                assert!(seen.detail.as_ref().is_some_and(|why| why.contains(words) && !why.ends_with('…')), "{seen:?}");
            }
            time::pause();
            time::advance(Duration::from_secs(minutes * 60)).await;
            time::resume();
        }
        refuses.store(false, Ordering::Relaxed);

        assert_eq!(server.asked().iter().filter(|asked| asked.header("authorization").is_some()).count(), 1);
        assert_eq!(probes[0].measure().await.observation.reading, Up);
    }
}

#[tokio::test]
async fn an_outage_is_seen_while_logins_pause() {
    for outage in [Reply::of(503, &[JETTY], ""), Reply::of(404, &[NGINX], ""), Reply::raw("", Then::Close)] {
        for aspect in ["checks", "canary"] {
            let (is_first, outage) = (AtomicBool::new(true), outage.clone());
            let server = Server::with(move |_| match is_first.swap(false, Ordering::Relaxed) {
                true => Reply::of(401, &[NEXUS], ""),
                false => outage.clone(),
            })
            .await;
            let probe = probe(&config(server.address, LOGIN, &format!("nexus: {aspect}"))).await.unwrap();

            assert_eq!(probe.measure().await.observation.reading, Unknown(Reason::Unauthorized));
            assert!(probe.measure().await.observation.reading.is_down(), "{aspect}");
        }
    }
}

#[tokio::test]
async fn unusable_settings_are_refused() {
    let at = nobody().await;
    for (nexus, aspect, part) in [
        ("checks: []", "checks", "no check is named"),
        ("node_id: 5A1C", "status", "set nexus.credentials too"),
        ("credentials: { user: admin, password: 'file:/nonexistent' }", "canary", "failed to read a secret"),
    ] {
        let error = probe(&config(at, nexus, &format!("nexus: {aspect}"))).await.err().unwrap();

        assert!(error.to_string().contains(part), "{error}");
    }
}

/// The answers and the storage of a healthy Nexus.
fn healthy() -> impl Fn(&Asked) -> Reply + Send + Sync + 'static {
    let kept: Mutex<BTreeMap<String, Vec<u8>>> = Mutex::default();
    move |asked| {
        let mut kept = kept.lock().unwrap();
        match (asked.method.as_str(), asked.path.as_str()) {
            ("GET", "/service/rest/v1/status" | "/service/rest/v1/status/writable") => Reply::of(200, &[NEXUS], ""),
            ("GET", "/service/rest/v1/system/node") => Reply::of(200, &[NEXUS], r#"{"nodeId":"5A1C-OURS"}"#),
            ("GET", "/service/rest/v1/status/check") => {
                let names = [
                    "Lifecycle Phase",
                    "Read-Only Detector",
                    "Blob Stores Ready",
                    "File Blob Stores Path",
                    "Scheduler",
                ];
                let checks: Vec<String> =
                    names.iter().map(|name| format!(r#""{name}":{{"healthy":true,"message":null}}"#)).collect();
                Reply::of(200, &[NEXUS], format!("{{{}}}", checks.join(",")))
            }
            ("PUT", path) => {
                kept.insert(path.to_owned(), asked.body.clone());
                Reply::of(201, &[NEXUS], "")
            }
            ("GET", path) => match kept.get(path) {
                Some(body) => Reply::of(200, &[NEXUS], body),
                None => Reply::of(404, &[NEXUS], "<html>"),
            },
            ("DELETE", path) => Reply::of(if kept.remove(path).is_some() { 204 } else { 404 }, &[NEXUS], ""),
            _ => Reply::of(405, &[NEXUS], ""),
        }
    }
}

/// A healthy Nexus, but for requests whose path ends with `path`.
fn but(method: &'static str, path: &'static str, reply: Reply) -> impl Fn(&Asked) -> Reply + Send + Sync + 'static {
    let healthy = healthy();
    move |asked| if asked.method == method && asked.path.ends_with(path) { reply.clone() } else { healthy(asked) }
}

/// The same Nexus with a repository that forbids overwriting, in which the first path is in use.
fn write_once() -> impl Fn(&Asked) -> Reply + Send + Sync + 'static {
    let (healthy, taken) = (healthy(), Mutex::new(true));
    move |asked| match asked.method.as_str() {
        "PUT" if *taken.lock().unwrap() => Reply::of(400, &[NEXUS], "Repository does not allow updating assets"),
        "DELETE" => {
            *taken.lock().unwrap() = false;
            healthy(asked)
        }
        _ => healthy(asked),
    }
}

/// `nexus` behind a proxy that hides its name.
fn hidden(nexus: impl Fn(&Asked) -> Reply + Send + Sync + 'static) -> impl Fn(&Asked) -> Reply + Send + Sync + 'static {
    move |asked| {
        let text = String::from_utf8(nexus(asked).bytes).unwrap();
        Reply::raw(text.replace("server: Nexus/3.71.0-06 (OSS)\r\n", ""), Then::Close)
    }
}

async fn measure(server: &Server, nexus: &str, aspect: &str) -> crate::ProbeResult {
    let config = config(server.address, nexus, &format!("nexus: {aspect}"));
    probe(&config).await.unwrap().measure().await
}

async fn reading(server: &Server, nexus: &str, aspect: &str) -> Reading {
    measure(server, nexus, aspect).await.observation.reading
}
