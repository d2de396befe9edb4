//! The pages, as a browser gets them.

use std::collections::BTreeMap;

use super::*;

#[tokio::test]
async fn on_the_local_socket_every_page_is_shown_without_a_token() {
    let daemon = Daemon::start("").await;

    for (path, part) in [
        ("/", "href=\"/pairs/nexus\""),
        ("/pairs/nexus", "connection refused"),
        ("/pairs/nexus/history", "href=\"/runs/nexus-1\""),
        ("/runs/nexus-1", "uid 1000 approved nexus-1"),
    ] {
        let (status, headers, page) = local(&daemon, path, "localhost:8080").await;

        assert_eq!(status, 200, "{path}: {page}");
        assert!(page.contains(part), "{path}: {page}");
        assert!(headers["content-security-policy"].to_str().unwrap().contains("frame-ancestors 'none'"));
        assert_eq!([&headers["cache-control"], &headers["x-content-type-options"]], ["no-store", "nosniff"]);
    }
    assert_eq!(local(&daemon, "/pairs/other", "localhost").await.0, 404);
    assert_eq!(local(&daemon, "/runs/other-9", "localhost").await.0, 404);
}

#[tokio::test]
async fn the_local_socket_shows_a_browser_nothing_under_a_name_that_anybody_could_own() {
    let daemon = Daemon::start("").await;

    for path in ["/", "/v1/status"] {
        let (status, _, page) = local(&daemon, path, "example.com").await;

        assert!(status == 403 && !page.contains("nexus"), "{path}: {status} {page}");
    }
}

#[tokio::test]
async fn over_plain_tcp_the_page_says_what_to_set_and_nothing_else() {
    let daemon = Daemon::start("listen: { address: 127.0.0.1:0 }").await;

    for path in ["/", "/pairs/nexus"] {
        let (status, page) = daemon.plain(path).await;

        assert!(status == 404 && page.contains("listen.tls") && !page.contains("gz"), "{status} {page}");
    }
}

#[tokio::test]
async fn over_tls_whoever_has_not_logged_in_sees_the_log_in_alone() {
    let daemon = Daemon::start(&with_tls()).await;
    let mut browser = Browser::new(&daemon);

    for path in ["/", "/pairs/nexus", "/pairs/nexus/history", "/runs/nexus-1", "/runs/nexus-1/file"] {
        let (status, page) = browser.get(path).await;

        assert!(status == 401 && page.contains("name=\"token\"") && !page.contains("gz"), "{path}: {status} {page}");
    }
    assert_eq!(browser.log_in("forged").await, 401);
    assert_eq!(browser.get("/").await.0, 401);
    assert_eq!(daemon.noted().len(), 1, "a forged token is journaled");
}

#[tokio::test]
async fn a_session_lasts_until_its_token_is_replaced_or_its_holder_logs_out() {
    let daemon = Daemon::start(&with_tls()).await;
    let (mut vera, mut annie) = (Browser::new(&daemon), Browser::new(&daemon));
    assert_eq!((vera.log_in("look").await, annie.log_in("answer").await), (303, 303));
    assert_eq!((vera.get("/").await.0, annie.get("/").await.0), (200, 200));

    secret_file(&daemon.dir.path().join("look"), "other");
    assert_eq!((vera.get("/").await.0, annie.get("/").await.0), (401, 200));

    let id = annie.cookies["__Host-understudy-session"].clone();
    assert_eq!(annie.post("/logout", "").await.0, 303);
    annie.cookies.insert("__Host-understudy-session".into(), id);
    assert_eq!(annie.get("/").await.0, 401, "the id is void, not only forgotten");
}

#[tokio::test]
async fn an_approver_answers_the_question_in_his_own_name() {
    let daemon = Daemon::start(&with_tls()).await;
    daemon.heard.lock().unwrap().request = Some(samples::request());
    let mut annie = Browser::new(&daemon);
    annie.log_in("answer").await;

    let (_, page) = annie.get("/pairs/nexus").await;
    assert!(page.contains("Start the failover to sh?") && page.contains("value=\"approve\""), "{page}");
    let (status, page) = annie.post("/pairs/nexus/answer", "request=nexus-1&answer=approve&reason=no+power").await;

    assert_eq!(status, 303, "{page}");
    let request = RequestId::from("nexus-1");
    let command = OperatorCommand::Approve {
        request,
        accept_unfenced: Some("no power".into()),
        accept_loss_ms: None,
        reason: None,
        accept_doubts: Vec::new(),
    };
    assert_eq!(daemon.commands(), [("nexus".into(), "token annie".into(), command)]);
}

#[tokio::test]
async fn a_viewer_reads_the_question_and_his_answer_is_refused_and_journaled() {
    let daemon = Daemon::start(&with_tls()).await;
    daemon.heard.lock().unwrap().request = Some(samples::request());
    let mut vera = Browser::new(&daemon);
    vera.log_in("look").await;

    let (_, page) = vera.get("/pairs/nexus").await;
    assert!(page.contains("Start the failover to sh?") && !page.contains("value=\"approve\""), "{page}");
    let (status, _) = vera.post("/pairs/nexus/answer", "request=nexus-1&answer=approve&reason=no+power").await;

    assert_eq!((status, daemon.commands()), (403, vec![]));
    assert_eq!(daemon.noted().iter().map(refused_by).collect::<Vec<_>>(), ["token vera"]);
}

#[tokio::test]
async fn an_answer_that_no_page_of_ours_has_sent_is_none() {
    let daemon = Daemon::start(&with_tls()).await;
    daemon.heard.lock().unwrap().request = Some(samples::request());
    let mut annie = Browser::new(&daemon);
    annie.log_in("answer").await;
    annie.get("/").await;
    let body = "request=nexus-1&answer=approve&reason=no+power";

    let without = annie.send("POST", "/pairs/nexus/answer", body, None).await.0;
    let forged = annie.send("POST", "/pairs/nexus/answer", &format!("{body}&form=0"), None).await.0;
    let field = annie.field.clone();
    let foreign =
        annie.send("POST", "/pairs/nexus/answer", &format!("{body}&form={field}"), Some("cross-site")).await.0;

    assert_eq!([without, forged, foreign], [403; 3]);
    assert_eq!(daemon.commands(), []);
}

#[tokio::test]
async fn an_answer_to_a_question_that_is_closed_changes_nothing_and_says_so() {
    let daemon = Daemon::start(&with_tls()).await;
    let mut annie = Browser::new(&daemon);
    annie.log_in("answer").await;
    annie.get("/").await;

    let (status, page) = annie.post("/pairs/nexus/answer", "request=nexus-1&answer=approve&reason=no+power").await;

    assert!(status == 409 && page.contains("no longer open"), "{status} {page}");
    assert_eq!(daemon.commands(), []);
}

#[tokio::test]
async fn a_link_at_another_site_opens_the_page_by_way_of_our_own() {
    let daemon = Daemon::start(&with_tls()).await;
    let mut annie = Browser::new(&daemon);
    annie.log_in("answer").await;
    let kept = std::mem::take(&mut annie.cookies);

    let (status, page) = annie.send("GET", "/pairs/nexus", "", Some("cross-site")).await;
    assert!(status == 200 && page.contains("http-equiv=\"refresh\""), "{page}");
    assert!(annie.cookies.is_empty(), "the cookies that the browser did not send are not replaced");

    annie.cookies = kept;
    assert_eq!(annie.get("/pairs/nexus").await.0, 200);
}

#[tokio::test]
async fn whoever_a_login_proxy_names_may_read_and_its_approvers_answer_in_their_own_name() {
    let daemon = behind_a_proxy("127.0.0.0/8").await;

    for (user, groups, status) in
        [("maria", "", 303), ("李伟", "dev, on-call", 303), ("on-call", "maria,on-call-2", 403)]
    {
        let mut browser = Browser::new(&daemon);
        browser.added =
            vec![("x-user", user.into()), ("x-groups", groups.into()), ("authorization", "Basic eDp5".into())];

        assert_eq!(browser.get("/pairs/nexus").await.0, 200, "{user}");
        assert_eq!(
            browser.post("/pairs/nexus/answer", "request=nexus-1&answer=approve&reason=no+power").await.0,
            status,
            "{user}"
        );
        assert_eq!(browser.send("POST", "/v1/orders", APPROVE, None).await.0, 401, "the API needs a token");
    }
    let authors: Vec<_> = daemon.commands().into_iter().map(|(_, by, _)| by).collect();
    assert_eq!(authors, ["user maria", "user 李伟"]);
}

#[tokio::test]
async fn a_name_counts_only_from_the_proxy_and_only_if_it_is_the_only_one() {
    for (proxy, names) in [("127.0.0.2", &["maria"][..]), ("127.0.0.1", &["maria", "eve"]), ("127.0.0.1", &[""])] {
        let daemon = behind_a_proxy(proxy).await;
        let mut browser = Browser::new(&daemon);
        browser.added = names.iter().map(|name| ("x-user", (*name).to_owned())).collect();

        assert_eq!(browser.get("/").await.0, 401, "{names:?} behind {proxy}");
        assert_eq!((browser.log_in("look").await, browser.get("/").await.0), (303, 200), "tokens work beside it");
    }
}

#[tokio::test]
async fn a_session_works_whatever_credentials_and_cookies_a_proxy_passes_on() {
    let daemon = Daemon::start(&with_tls()).await;

    for added in ["Basic eDp5", "Bearer of-the-proxy"] {
        let mut browser = Browser::new(&daemon);
        browser.added = vec![("authorization", added.into())];
        browser.cookies.insert("other".into(), "李伟".into());

        assert_eq!(browser.get("/").await.0, 401, "{added:?}");
        assert_eq!((browser.log_in("look").await, browser.get("/").await.0), (303, 200), "{added:?}");
    }
}

#[tokio::test]
async fn the_operators_of_a_login_proxy_get_the_actions_however_many_groups_they_have() {
    const PAUSE: &str = "/pairs/nexus/actions/pause";
    let daemon = behind_a_proxy("127.0.0.1").await;
    let many: String = (0..2000).map(|number| format!("department-{number}-readers,")).collect();

    for (user, group, operates) in [("olga", "dev", true), ("lee", "platform", true), ("maria", "on-call", false)] {
        let mut browser = Browser::new(&daemon);
        browser.added = vec![("x-user", user.into()), ("x-groups", format!("{many}{group}"))];

        let (status, page) = browser.get("/pairs/nexus").await;

        assert_eq!((status, page.contains(PAUSE)), (200, operates), "{user}");
    }
}

/// With an open approval request.
async fn behind_a_proxy(from: &str) -> Daemon {
    let keys = "user_header: X-User, groups_header: X-Groups, approvers: [maria], approver_groups: [on-call], \
                operators: [olga], operator_groups: [platform]";
    let daemon = Daemon::start(&format!("{}  login_proxy: {{ from: [{from}], {keys} }}\n", with_tls())).await;
    daemon.heard.lock().unwrap().request = Some(samples::request());
    daemon
}

#[tokio::test]
async fn a_report_is_saved_with_its_evidence_and_with_nothing_of_the_session() {
    let daemon = Daemon::start(&with_tls()).await;
    let mut vera = Browser::new(&daemon);
    vera.log_in("look").await;
    assert!(vera.get("/runs/nexus-1").await.1.contains(r#"href="/runs/nexus-1/file" download="nexus-1.html""#));

    let (_, file) = vera.get("/runs/nexus-1/file").await;

    assert!(file.contains(&crate::store::evidence::evidence_digest(&samples::request().evidence)), "{file}");
    assert!(file.contains("Expected: "), "{file}");
    assert!(!["token vera", "<form", "<a ", "<script"].iter().any(|part| file.contains(part)), "{file}");
}

async fn local(daemon: &Daemon, path: &str, host: &str) -> (u16, http::HeaderMap, String) {
    let stream = UnixStream::connect(daemon.socket()).await.unwrap();
    send(stream, "GET", path, &[("host", host.to_owned()), ("accept-language", "en".to_owned())], "").await
}

/// Keeps cookies, and the field of the last form that it was shown.
pub(super) struct Browser<'d> {
    daemon: &'d Daemon,
    cookies: BTreeMap<String, String>,
    field: String,
    /// What a proxy adds to each request.
    added: Vec<(&'static str, String)>,
}

impl<'d> Browser<'d> {
    pub(super) fn new(daemon: &'d Daemon) -> Self {
        Self { daemon, cookies: BTreeMap::new(), field: String::new(), added: Vec::new() }
    }

    pub(super) async fn get(&mut self, path: &str) -> (u16, String) {
        self.send("GET", path, "", None).await
    }

    pub(super) async fn post(&mut self, path: &str, body: &str) -> (u16, String) {
        let body = format!("{body}&form={}", self.field);
        self.send("POST", path, &body, Some("same-origin")).await
    }

    async fn log_in(&mut self, token: &str) -> u16 {
        self.get("/").await;
        self.post("/login", &format!("token={token}&next=/")).await.0
    }

    pub(super) async fn send(&mut self, method: &str, path: &str, body: &str, from: Option<&str>) -> (u16, String) {
        let cookies: Vec<String> = self.cookies.iter().map(|(name, value)| format!("{name}={value}")).collect();
        let mut headers = vec![("host", "understudy".to_owned()), ("cookie", cookies.join("; "))];
        headers.extend(self.added.clone());
        headers.extend(from.map(|site| ("sec-fetch-site", site.to_owned())));
        let (status, headers, page) = send(self.daemon.handshake().await, method, path, &headers, body).await;
        for set in headers.get_all("set-cookie") {
            let (cookie, attributes) = set.to_str().unwrap().split_once(';').unwrap();
            let (name, value) = cookie.split_once('=').unwrap();
            match attributes.contains("Max-Age=0;") {
                true => self.cookies.remove(name),
                false => self.cookies.insert(name.to_owned(), value.to_owned()),
            };
        }
        if let Some((_, rest)) = page.split_once("name=\"form\" value=\"") {
            self.field = rest.split('"').next().unwrap().to_owned();
        }
        (status, page)
    }
}

#[tokio::test]
async fn an_action_is_confirmed_first_and_needs_an_operator_our_form_and_the_same_situation() {
    const PAUSE: &str = "/pairs/nexus/actions/pause";
    let daemon = Daemon::start(&with_tls()).await;
    let (mut annie, mut olga) = (Browser::new(&daemon), Browser::new(&daemon));
    assert_eq!((annie.log_in("answer").await, olga.log_in("operate").await), (303, 303));
    assert!(!annie.get("/pairs/nexus").await.1.contains(PAUSE) && olga.get("/pairs/nexus").await.1.contains(PAUSE));
    let (_, page) = olga.get(PAUSE).await;
    assert!(page.contains("No failover and no new step starts"), "{page}");
    let situation = page.split_once("name=\"situation\" value=\"").unwrap().1.split('"').next().unwrap();
    let body = format!("situation={situation}&hours=2&reason=upgrade");

    let refused = [
        annie.post(PAUSE, &body).await.0,
        olga.send("POST", PAUSE, &body, Some("same-origin")).await.0,
        olga.post(PAUSE, &body.replace("situation=0", "situation=1")).await.0,
        olga.post(PAUSE, &body.replace("upgrade", "")).await.0,
        olga.post("/pairs/nexus/actions/abandon", &body).await.0,
    ];
    assert_eq!((refused, daemon.commands()), ([403, 403, 409, 400, 409], vec![]));

    olga.post(PAUSE, &body).await;
    let command = OperatorCommand::Pause { for_ms: Some(7_200_000), reason: "upgrade".into() };
    assert_eq!(daemon.commands(), [("nexus".into(), "token olga".into(), command)]);
}
