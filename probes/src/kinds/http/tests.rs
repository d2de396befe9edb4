use std::io::Read;

use serde_json::json;
use understudy_core::Reading::{self, Down, Unknown, Up};

use super::*;
use crate::testing::{PATIENCE, Reply, Server, Then, nobody};

#[tokio::test]
async fn each_code_has_its_reading() {
    let table = [
        (200, Up),
        (204, Up),
        (301, Unknown(Reason::Unmapped)),
        (307, Unknown(Reason::Unmapped)),
        (400, Unknown(Reason::Unmapped)),
        (401, Unknown(Reason::Unauthorized)),
        (403, Unknown(Reason::Forbidden)),
        (404, Unknown(Reason::Unmapped)),
        (429, Unknown(Reason::Unmapped)),
        (500, Down(Reason::ServerError)),
        (502, Down(Reason::ServerError)),
        (503, Down(Reason::ServerError)),
    ];
    for (code, reading) in table {
        let server = Server::saying(Reply::of(code, &[], "hello")).await;

        assert_eq!(measure(&server, &[], None).await, reading, "{code}");
    }
}

#[tokio::test]
async fn only_the_codes_that_are_expected_are_up() {
    let moved = Server::saying(Reply::of(301, &[], "")).await;
    let fine = Server::saying(Reply::of(200, &[], "")).await;

    assert_eq!(measure(&moved, &[301, 302], None).await, Up);
    assert_eq!(measure(&fine, &[301, 302], None).await, Unknown(Reason::Unmapped));
}

#[tokio::test]
async fn an_answer_without_our_text_is_not_ours() {
    let server = Server::saying(Reply::of(200, &[], "Welcome to nginx!")).await;

    assert_eq!(measure(&server, &[], Some("to nginx")).await, Up);
    assert_eq!(measure(&server, &[], Some("Nexus")).await, Down(Reason::WrongIdentity));
}

#[tokio::test]
async fn a_text_that_may_come_later_in_a_huge_answer_is_no_proof() {
    let huge = format!("HTTP/1.1 200 OK\r\n\r\nfirst{}", "x".repeat(1024 * 1024));
    let server = Server::saying(Reply::raw(huge, Then::Hang)).await;

    assert_eq!(measure(&server, &[], Some("first")).await, Up);
    assert_eq!(measure(&server, &[], Some("last")).await, Unknown(Reason::TooLarge));
    assert_eq!(measure(&server, &[], None).await, Up, "the code alone is enough where no text is asked for");
}

#[tokio::test]
async fn without_an_answer_the_fault_decides() {
    let garbage = Server::saying(Reply::raw("\r\n\u{0}\u{0}\r\n", Then::Close)).await;
    let silent = Server::saying(Reply::raw("", Then::Reset)).await;
    let url = format!("http://{}/", nobody().await).parse().unwrap();

    assert_eq!(measure(&garbage, &[], None).await, Unknown(Reason::Unparsable));
    assert_eq!(measure(&silent, &[], None).await, Down(Reason::Reset));
    assert_eq!(http(url, &[], None).measure().await.reading, Down(Reason::Refused));
}

#[tokio::test]
async fn a_redirect_is_followed_and_a_failure_behind_it_starts_no_failover() {
    let server = Server::with(|asked| match asked.path.as_str() {
        "/health" => Reply::of(302, &[("location", "login?next=1")], ""),
        "/login?next=1" => Reply::of(200, &[], "Sign in"),
        "/broken" => Reply::of(301, &[("location", "/503")], ""),
        "/503" => Reply::of(503, &[], ""),
        _ => Reply::of(307, &[("location", "/loop")], ""),
    })
    .await;
    let at = |path| http(server.url(("http", path)), &[], None);

    assert_eq!(measure(&server, &[], Some("Sign in")).await, Up);
    assert_eq!(measure(&server, &[302], Some("Sign in")).await, Down(Reason::WrongIdentity), "it was followed");
    assert_eq!(at("/loop").measure().await.reading, Unknown(Reason::Unmapped));
    assert_eq!(at("/broken").measure().await.reading, Unknown(Reason::Unmapped));
    assert_eq!(
        Http { purpose: Some(Purpose::Watch), ..at("/broken") }.measure().await.reading,
        Down(Reason::ServerError)
    );
}

#[tokio::test]
async fn the_login_stays_with_its_server_and_connect_to_with_its_name() {
    let other = Server::saying(Reply::of(200, &[], "")).await;
    let away = format!("http://localhost:{}/", other.address.port());
    let own =
        Server::with(move |asked| Reply::of(302, &[("location", if asked.path == "/" { "/next" } else { &away })], ""))
            .await;
    let password = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&password, "secret").unwrap();
    let url = own.url(("http", "/"));

    let logs_in = made(
        json!({ "url": url, "redirects_to": ["localhost"], "secret_headers": { "x-token": "env:PATH" }, "user": "ops", "password": format!("file:{}", password.path().display()) }),
    );
    let pinned = made(json!({ "url": url, "connect_to": "127.0.0.1" }));

    assert_eq!(logs_in.measure().await.reading, Up);
    assert!(own.asked().iter().all(|asked| asked.header("authorization") == Some("Basic b3BzOnNlY3JldA==")));
    assert_eq!(pinned.measure().await.reading, Unknown(Reason::Unmapped));
    assert_eq!(other.asked().iter().map(|asked| asked.header("authorization")).collect::<Vec<_>>(), [None]);
    assert_eq!(other.asked()[0].header("x-token"), None);
}

#[tokio::test]
async fn the_text_is_found_in_a_compressed_page_and_in_another_character_set() {
    let gbk = encoding_rs::GBK.encode("<meta charset='gb2312'>欢迎").0.into_owned();
    let gzip = |bytes: &[u8]| {
        let mut packed = Vec::new();
        flate2::read::GzEncoder::new(bytes, flate2::Compression::fast()).read_to_end(&mut packed).unwrap();
        packed
    };
    let table = [
        (("content-type", "text/html"), gbk.clone(), Up),
        (("content-type", "text/plain; charset=GBK"), gbk[23..].to_vec(), Up),
        (("content-type", "text/html; charset=ISO-8859-1"), "欢迎".into(), Up),
        (("content-encoding", "gzip"), gzip(&gbk), Up),
        (("content-encoding", "gzip"), gzip(b"other"), Down(Reason::WrongIdentity)),
        (("content-encoding", "gzip"), gzip(&vec![0; 1 << 20]), Unknown(Reason::TooLarge)),
        (("content-encoding", "br"), vec![1, 2, 3], Unknown(Reason::WrongIdentity)),
    ];
    for (header, body, reading) in table {
        let server = Server::saying(Reply::of(200, &[header], body)).await;

        assert_eq!(measure(&server, &[], Some("欢迎")).await, reading, "{header:?}");
    }
}

#[tokio::test]
async fn a_refused_password_is_not_sent_again_unless_the_refusal_is_expected() {
    for (expect, reading, logins) in [(200, Unknown(Reason::Unauthorized), 1), (401, Up, 3)] {
        let server = Server::saying(Reply::of(401, &[], "")).await;
        let url = server.url(("http", "/"));
        let probe = made(json!({ "url": url, "user": "ops", "password": "env:PATH", "expect": [expect] }));

        for _ in 0..3 {
            assert_eq!(probe.measure().await.reading, reading);
        }

        assert_eq!(server.asked().iter().filter(|asked| asked.header("authorization").is_some()).count(), logins);
    }
}

#[tokio::test]
async fn a_watched_nexus_is_down_if_its_database_fails_and_up_if_it_only_hides_its_repositories() {
    for (code, is_only_watched, expected) in
        [(500, true, Reading::Down(Reason::DatabaseFails)), (401, true, Reading::Up), (500, false, Reading::Up)]
    {
        let of = move |path: &str| if path == "/nexus/service/rest/v1/repositories" { code } else { 200 };
        let server = Server::with(move |asked| Reply::of(of(&asked.path), &[], "")).await;
        let settings = json!({ "url": server.url(("http", "/nexus/service/rest/v1/status")) });
        let probe = Http::new(
            &serde_json::from_value(settings).unwrap(),
            PATIENCE,
            Some(if is_only_watched { Purpose::Watch } else { Purpose::Route }),
            &mut Net::default(),
        );

        assert_eq!(probe.unwrap().measure().await.reading, expected);
    }
}

#[tokio::test]
async fn a_watched_nexus_that_takes_no_uploads_is_down_unless_that_is_allowed() {
    let server =
        Server::with(|asked| Reply::of(if asked.path.ends_with("/status/writable") { 503 } else { 200 }, &[], ""))
            .await;
    let url = server.url(("http", "/service/rest/v1/status"));

    for (allow_read_only, expected) in [(false, Down(Reason::NotWritable)), (true, Up)] {
        let probe = made_for(Some(Purpose::Watch), json!({ "url": url, "allow_read_only": allow_read_only }));

        assert_eq!(probe.measure().await.reading, expected);
    }
}

#[tokio::test]
async fn the_login_page_of_another_host_is_not_the_service_but_shows_that_the_network_works() {
    let login = Server::saying(Reply::of(200, &[], "Sign in to the wiki")).await;
    let away = format!("http://localhost:{}/", login.address.port());
    let gateway = Server::saying(Reply::of(302, &[("location", &away)], "")).await;
    let settings = json!({ "url": gateway.url(("http", "/")), "contains": "wiki" });

    let watched = made_for(Some(Purpose::Watch), settings.clone()).measure().await;

    assert_eq!((watched.reading, login.asked().len()), (Unknown(Reason::OtherHost), 0));
    assert!(watched.detail.unwrap().starts_with("localhost; "));
    assert_eq!(made_for(None, settings).measure().await.reading, Up);
}

#[test]
fn a_host_is_the_same_with_and_without_www() {
    let probe =
        serde_json::from_value(json!({ "url": "http://example.net/", "redirects_to": ["Docs.Example.org"] })).unwrap();
    let is_own = |url: &str| is_own_host(&probe, &url.parse().unwrap());

    assert!(
        ["https://www.example.net/", "https://example.net.:8443/", "https://docs.example.org/"].into_iter().all(is_own)
    );
    assert!(!["https://login.example.net/", "https://example.net.test/"].into_iter().any(is_own));
}

#[tokio::test]
async fn the_request_has_its_method_headers_and_body_and_only_307_and_308_repeat_the_body() {
    let server = Server::with(|asked| match asked.path.as_str() {
        "/" => Reply::of(307, &[("location", "/again")], ""),
        "/again" => Reply::of(303, &[("location", "/result")], ""),
        _ => Reply::of(200, &[], ""),
    })
    .await;
    let (headers, secret) = (json!({ "User-Agent": "monitor" }), json!({ "x-token": "env:CARGO_PKG_NAME" }));
    let probe = made(
        json!({ "url": server.url(("http", "/")), "headers": headers, "secret_headers": secret, "body": { "a": 1 } }),
    );

    assert_eq!(probe.measure().await.reading, Up);

    let asked = server.asked();
    let sent: Vec<_> =
        asked.iter().map(|one| (one.method.as_str(), one.header("content-type"), &one.body[..])).collect();
    let post = ("POST", Some("application/json"), &br#"{"a":1}"#[..]);
    assert_eq!(sent, [post, post, ("GET", None, &[][..])]);
    for one in &asked {
        assert_eq!((one.header("user-agent"), one.header("x-token")), (Some("monitor"), Some("understudy-probes")));
    }
}

#[tokio::test]
async fn a_header_that_is_not_ascii_is_sent_as_utf_8() {
    let server = Server::saying(Reply::of(200, &[], "")).await;
    let probe = made(json!({ "url": server.url(("http", "/")), "headers": { "x-tenant": "研发部" } }));

    assert_eq!(probe.measure().await.reading, Up);

    assert_eq!(server.asked()[0].header("x-tenant"), Some("研发部"));
}

#[tokio::test]
async fn each_demand_on_the_body_has_its_reading_and_no_detail_has_a_secret() {
    let body = r#"{"status":"UP","load":1.0,"token":"understudy-probes","checks":[{"name":"db","ok":false}]}"#;
    let server = Server::saying(Reply::of(200, &[], body)).await;
    let field = |pointer: &str, equals| json!({ "expect_json": [{ "pointer": pointer, "equals": equals }] });
    let wrong = Down(Reason::UnexpectedAnswer);

    for (mut settings, reading) in [
        (field("/status", json!("UP")), Up),
        (field("/load", json!(1)), Up),
        (field("/load", json!("1")), wrong),
        (field("/checks/name=db/ok", json!(true)), wrong),
        (field("/missing", json!(null)), wrong),
        (field("/token", json!("other")), wrong),
        (json!({ "not_contains": "DOWN", "expect_text": "\"status\":\"(UP|OK)\"" }), Up),
        (json!({ "not_contains": "false" }), wrong),
        (json!({ "expect_text": "^UP" }), wrong),
    ] {
        settings["url"] = json!(server.url(("http", "/")));
        settings["secret_headers"] = json!({ "x-token": "env:CARGO_PKG_NAME" });

        let measurement = made(settings.clone()).measure().await;

        assert_eq!(measurement.reading, reading, "{settings}");
        assert!(!measurement.detail.unwrap_or_default().contains("understudy-probes"));
    }
}

#[test]
fn only_an_answer_that_would_be_up_is_too_slow() {
    let (limit, ms) = (Some(Span(Duration::from_millis(500))), Duration::from_millis);
    let failed = Measurement::down(Reason::ServerError, "503");

    assert_eq!(within_limit(Measurement::up(), ms(500), limit).reading, Up);
    assert_eq!(within_limit(Measurement::up(), ms(501), limit).reading, Down(Reason::TooSlow));
    assert_eq!(within_limit(failed.clone(), ms(501), limit), failed);
}

fn made_for(purpose: Option<Purpose>, settings: serde_json::Value) -> Http {
    Http::new(&serde_json::from_value(settings).unwrap(), PATIENCE, purpose, &mut Net::default()).unwrap()
}

async fn measure(server: &Server, expect: &[u16], contains: Option<&str>) -> Reading {
    http(server.url(("http", "/health")), expect, contains).measure().await.reading
}

fn http(url: Url, expect: &[u16], contains: Option<&str>) -> Http {
    made(json!({ "url": String::from(url), "expect": expect, "contains": contains }))
}

fn made(settings: serde_json::Value) -> Http {
    made_for(Some(Purpose::Route), settings)
}
