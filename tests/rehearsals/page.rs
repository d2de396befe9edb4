//! An outage in the web UI: the real daemon runs between two fake sites, and a browser reads the request, approves it,
//! and reads the report.

use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::ensure;
use reqwest::header::{ACCEPT_LANGUAGE, CONTENT_TYPE, COOKIE, SET_COOKIE};
use reqwest::redirect::Policy;
use reqwest::{Client, StatusCode};
use understudy_core::{Record, Request};
use understudy_tests::directory;
use understudy_tests::rehearse::console::Console;
use understudy_tests::rehearse::driver::Rehearsal;
use understudy_tests::rehearse::request::{until_a_run_succeeds, with_open_request};
use understudy_tests::rehearse::testbed::TestbedOptions;

const SOON: Duration = Duration::from_secs(25);
const RUN: Duration = Duration::from_secs(45);

#[tokio::test(flavor = "multi_thread")]
async fn an_outage_is_read_answered_and_followed_on_the_page() {
    let place = directory::temporary().expect("there is a place");
    let program = Path::new(env!("CARGO_BIN_EXE_rehearse"));
    let begun =
        Rehearsal::begin_with_program(program, place.path(), &TestbedOptions::default(), Console::new(true)).await;
    let mut rehearsal = begun.expect("the daemon finds both sites");
    let mut browser = Browser::at(&rehearsal.testbed.state().join("understudy.sock"));
    let is_compared = |record: &Record| matches!(record, Record::Compared { .. });
    rehearsal.until("the copy is compared", SOON, is_compared).await.expect("it is");
    browser.until_shown("/", "No problems").await;

    rehearsal.kill_a().await;
    let path = format!("/pairs/{}", rehearsal.testbed.world.plan.name);
    let state = rehearsal.testbed.state();
    let approve = async |request: Request| {
        ensure!(browser.get("/").await.contains(&format!("href=\"{path}\"")), "the overview has no link to the pair");
        let asked = browser.get(&path).await;
        ensure!(asked.contains("Start the failover to") && asked.contains("Down for"), "{asked}");

        let answer = format!("request={}&answer=approve&unfenced=yes&reason=the+power+is+off", request.id);
        let status = browser.post(&format!("{path}/answer"), &answer).await;
        ensure!(status == StatusCode::SEE_OTHER, "the answer got the status {status}");
        until_a_run_succeeds(&state, RUN).await?;
        Ok(answer)
    };
    let answer = with_open_request(&state, SOON, approve).await;
    let answer = answer.unwrap_or_else(|error| panic!("{error:#}\n{}", rehearsal.log_tail()));
    rehearsal.journal.refresh().expect("the journal can be read");

    browser.until_shown(&format!("{path}/history"), "succeeded").await;
    let report = browser.get(&format!("/runs/{}", rehearsal.run_id().expect("there was a run"))).await;
    assert!(report.contains("accepting an unconfirmed fence: the power is off"), "{report}");
    assert_eq!(browser.post(&format!("{path}/answer"), &answer).await, StatusCode::CONFLICT, "it was answered");
}

/// Keeps its cookie and the token of the last form.
struct Browser {
    client: Client,
    cookie: String,
    field: String,
}

impl Browser {
    fn at(socket: &Path) -> Self {
        let client = Client::builder().unix_socket(socket).redirect(Policy::none()).build();
        Self { client: client.expect("it can be built"), cookie: String::new(), field: String::new() }
    }

    async fn get(&mut self, path: &str) -> String {
        let request = self.client.get(format!("http://localhost{path}")).header(ACCEPT_LANGUAGE, "en");
        let answer = request.header(COOKIE, &self.cookie).send().await.expect("the daemon answers");
        assert_eq!(answer.status(), StatusCode::OK, "{path}");
        if let Some(cookie) = answer.headers().get(SET_COOKIE) {
            let cookie = cookie.to_str().expect("it is text").split(';').next();
            self.cookie = cookie.unwrap_or_default().to_owned();
        }
        let page = answer.text().await.expect("it is text");
        if let Some((_, rest)) = page.split_once("name=\"form\" value=\"") {
            self.field = rest.split('"').next().unwrap_or_default().to_owned();
        }
        page
    }

    /// Loads the page until it contains `text`.
    async fn until_shown(&mut self, path: &str, text: &str) {
        let (deadline, mut ticks) = (Instant::now() + SOON, tokio::time::interval(Duration::from_millis(100)));
        loop {
            ticks.tick().await;
            let page = self.get(path).await;
            if page.contains(text) {
                return;
            }
            assert!(Instant::now() < deadline, "{path} does not show {text:?}:\n{page}");
        }
    }

    async fn post(&self, path: &str, body: &str) -> StatusCode {
        let request = self.client.post(format!("http://localhost{path}")).header(COOKIE, &self.cookie);
        let request = request.header(CONTENT_TYPE, "application/x-www-form-urlencoded");
        let answer = request.body(format!("{body}&form={}", self.field)).send().await;
        answer.expect("the daemon answers").status()
    }
}
