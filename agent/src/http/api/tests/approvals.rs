//! Links to a single approval request, as a browser, a preview and a forger open them.

use super::pages::Browser;
use super::*;
use crate::notices::links::Links;

const ANSWER: &str = "request=nexus-1&answer=approve&reason=no+power";

/// A daemon with an open approval request, and the path of the link to it.
async fn asked(more: &str) -> (Daemon, String) {
    let listen = format!("{}  public_url: https://dr.example.net\n{more}", with_tls());
    let daemon = Daemon::start(&listen).await;
    daemon.heard.lock().unwrap().request = Some(samples::request());
    let path = link(&daemon, &samples::request());
    (daemon, path)
}

fn link(daemon: &Daemon, request: &understudy_core::Request) -> String {
    let settings = config(daemon.dir.path(), "listen: { address: 127.0.0.1:0, public_url: 'https://dr.example.net' }");
    let link = Links::of(&settings).unwrap().approval(request);
    link.strip_prefix("https://dr.example.net").unwrap().to_owned()
}

#[tokio::test]
async fn a_link_shows_its_question_and_nothing_else_and_opening_it_changes_nothing() {
    let (daemon, path) = asked("").await;
    let mut preview = Browser::new(&daemon);

    let (status, page) = preview.get(&path).await;

    assert!(status == 200 && page.contains("Start the failover to sh?") && page.contains("at most"), "{page}");
    assert!(page.contains("name=\"token\"") && !page.contains("value=\"approve\""), "{page}");
    assert!(!page.contains("<script") && !page.contains("connection refused"), "{page}");
    assert_eq!(preview.get("/pairs/nexus").await.0, 401);
    assert_eq!((daemon.commands(), daemon.noted().len()), (vec![], 0));
    let (_, headers, _) = send(daemon.handshake().await, "GET", &path, &[("host", "x".to_owned())], "").await;
    assert_eq!(headers["referrer-policy"], "no-referrer");
    let policy = headers["content-security-policy"].to_str().unwrap();
    assert!(policy.starts_with("default-src 'none'") && !policy.contains("script-src"), "{policy}");
}

#[tokio::test]
async fn whoever_logs_in_on_the_page_of_a_link_answers_there_in_his_own_name() {
    let (daemon, path) = asked("").await;
    let mut annie = Browser::new(&daemon);

    annie.get(&path).await;
    assert_eq!(annie.post(&path, ANSWER).await.0, 401);
    assert_eq!(annie.post("/login", &format!("token=answer&next={path}")).await.0, 303);
    let (_, page) = annie.get(&path).await;
    assert!(page.contains("value=\"approve\"") && page.contains("value=\"reject\""), "{page}");
    let forged = annie.send("POST", &path, ANSWER, None).await.0;
    assert_eq!((forged, daemon.commands()), (403, vec![]), "the field of the form is missing");
    let (status, page) = annie.post(&path, ANSWER).await;

    assert!(status == 200 && page.contains("Your answer was accepted"), "{status} {page}");
    let authors: Vec<String> = daemon.commands().into_iter().map(|(_, by, _)| by).collect();
    assert_eq!(authors, ["token annie"]);
}

#[tokio::test]
async fn the_holder_of_a_link_answers_without_a_log_in_only_where_the_settings_say_so() {
    let (daemon, path) = asked("  answer_by_link: true\n").await;
    let mut holder = Browser::new(&daemon);

    let (_, page) = holder.get(&path).await;
    assert!(page.contains("value=\"approve\"") && !page.contains("name=\"token\""), "{page}");
    assert_eq!(holder.post("/pairs/nexus/answer", ANSWER).await.0, 401, "the link alone allows it");
    assert_eq!(holder.post(&path, ANSWER).await.0, 200);

    let authors: Vec<String> = daemon.commands().into_iter().map(|(_, by, _)| by).collect();
    assert_eq!(authors, ["link from 127.0.0.1"]);
}

#[tokio::test]
async fn a_link_that_does_not_hold_says_what_to_do_and_is_journaled_without_its_code() {
    let expired = understudy_core::Request { expires_wall_ms: 1_700_000_000_001, ..samples::request() };
    let other = understudy_core::Request { id: "nexus-2".into(), ..samples::request() };
    for (status, message) in [(403, "is not valid"), (410, "has expired"), (410, "no longer open")] {
        let (daemon, whole) = asked("  answer_by_link: true\n").await;
        let path = match message {
            "is not valid" => whole.replace("nexus-1", "nexus-2"),
            "has expired" => link(&daemon, &expired),
            _ => link(&daemon, &other),
        };
        let code = path.rsplit('/').next().unwrap().to_owned();
        let mut holder = Browser::new(&daemon);

        let shown = holder.get(&path).await;
        let answered = holder.post(&path, ANSWER).await;

        for (found, page) in [shown, answered] {
            assert!(
                found == status && page.contains(message) && !page.contains("Start the failover"),
                "{found} {page}"
            );
        }
        let noted = daemon.noted();
        assert!(noted.len() == 1 && refused_by(&noted[0]).contains("link"), "{noted:?}");
        assert!(!format!("{noted:?}").contains(&code), "{noted:?}");
        assert_eq!(daemon.commands(), []);
    }
}

#[tokio::test]
async fn old_links_that_are_opened_keep_no_forged_one_out_of_the_journal() {
    let (daemon, path) = asked("").await;
    daemon.heard.lock().unwrap().request = None;
    let mut holder = Browser::new(&daemon);

    holder.get(&path).await;
    holder.get(&path).await;
    holder.get(&path.replace("nexus-1", "nexus-2")).await;

    let authors: Vec<String> = daemon.noted().iter().map(|record| refused_by(record).to_owned()).collect();
    assert_eq!(authors, ["link to a closed question from 127.0.0.1", "forged link from 127.0.0.1"]);
}
