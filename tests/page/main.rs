//! An outage as its operators meet it on the daemon's page: in a real browser, over TLS, after a log-in.
//!
//! The real daemon runs between two stand-in sites. Nobody reloads the page: what changes on it comes by itself.
//!
//! The last test leaves a picture of every screen in the directory that `UNDERSTUDY_PICTURES` names. To renew those of the README:
//!
//! ```sh
//! UNDERSTUDY_PICTURES=/tmp cargo test --workspace --test page every_screen -- --ignored
//! cp /tmp/page*.png docs/ && pngquant --strip --force --ext .png 64 docs/page*.png
//! ```

mod checks;

use std::path::Path;
use std::time::Duration;

use checks::{check, show_both};
use tempfile::TempDir;
use understudy_core::Question;
use understudy_tests::browser::{Browser, ENTER, PHONE, Screen};
use understudy_tests::on_call::Person;
use understudy_tests::rehearse::play::Play;
use understudy_tests::rehearse::show::Show;
use understudy_tests::rehearse::stage::{APPROVER, VIEWER, Wishes};

/// What is there, or comes with the next answer.
const NOW: Duration = Duration::from_secs(15);
/// Until an outage is asked about, and the page shows it.
const SOON: Duration = Duration::from_secs(60);
const RUN: Duration = Duration::from_secs(90);

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a browser: tests/lab/parts.sh get browser"]
async fn an_outage_is_seen_answered_and_followed_on_a_phone() {
    let mut outage = Outage::begin().await;
    let phone = outage.visitor(PHONE, "en-GB", APPROVER).await;
    phone.reads("All is well", NOW).await.unwrap();
    mark(&phone).await;

    outage.play.kill_a().await;
    phone.reads("Start the failover to sh?", SOON).await.unwrap();
    is_the_same_page(&phone).await;
    phone.click("a.main").await.unwrap();
    phone.reads("If you approve", NOW).await.unwrap();

    phone.click("[name=unfenced]").await.unwrap();
    phone.fill("[name=reason]", "the power is off").await.unwrap();
    phone.click("[value=approve]").await.unwrap();
    phone.reads("Under way", NOW).await.unwrap();
    mark(&phone).await;
    phone.reads("Last run", RUN).await.unwrap();
    is_the_same_page(&phone).await;
    phone.reads("Succeeded", NOW).await.unwrap();

    phone.click("#run a").await.unwrap();
    phone.reads("accepting an unconfirmed fence: the power is off", NOW).await.unwrap();
    phone.reads("token maria approved", NOW).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a browser: tests/lab/parts.sh get browser"]
async fn the_link_in_a_notice_is_answered_on_a_phone() {
    answered_by_link(Person::Phone).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a browser: tests/lab/parts.sh get browser"]
async fn the_link_in_a_notice_is_answered_in_chinese_by_keyboard_alone() {
    answered_by_link(Person::Keyboard).await;
}

async fn answered_by_link(person: Person) {
    let Outage { mut play, _place } = Outage::begin().await;
    play.kill_a().await;
    let request = play.question(Question::Failover, SOON).await.unwrap();
    let notice = play.notice_of(&request).await.unwrap();

    let link = notice["data"]["link"].as_str().expect("it has a link");
    Person::Viewer.opens(link, VIEWER).await.unwrap();
    person.opens(link, APPROVER).await.unwrap();

    assert!(play.run_ends(NOW).await.unwrap());
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a browser: tests/lab/parts.sh get browser"]
async fn a_viewer_reads_the_question_and_can_not_answer_it() {
    let mut outage = Outage::begin().await;
    outage.play.kill_a().await;
    let viewer = outage.visitor(PHONE, "en-GB", VIEWER).await;
    viewer.reads("Start the failover to sh?", SOON).await.unwrap();
    viewer.click("a.main").await.unwrap();
    viewer.reads("You may read, but not answer.", NOW).await.unwrap();
    let question = viewer.run(QUESTION).await.unwrap();
    assert_eq!(viewer.run("return document.querySelectorAll('main form, main button').length").await.unwrap(), 0);

    viewer.run(FORGED).await.unwrap();

    viewer.reads("Your role does not allow this", NOW).await.unwrap();
    viewer.click("main a").await.unwrap();
    viewer.reads("If you approve", NOW).await.unwrap();
    assert_eq!(viewer.run(QUESTION).await.unwrap(), question, "the question is still open");
}

const QUESTION: &str = "return document.querySelector('[id^=question-]').id";
/// The form of an approver, with the field that this browser's own forms have.
const FORGED: &str = "
    const form = document.createElement('form');
    const fields = { form: document.querySelector('[name=form]').value, answer: 'approve', unfenced: 'yes', reason: 'forged',
                     request: document.querySelector('[id^=question-]').id.replace('question-', '') };
    for (const [name, value] of Object.entries(fields)) form.append(Object.assign(document.createElement('input'), { name, value }));
    Object.assign(form, { method: 'post', action: location.pathname + '/answer' });
    document.body.append(form);
    form.submit()";

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a browser: tests/lab/parts.sh get browser"]
async fn every_screen_fits_is_readable_and_speaks_its_readers_language() {
    let mut outage = Outage::begin().await;
    let home = outage.address();
    let pair = format!("{home}pairs/nexus-ddrs");
    let browser = Browser::open(PHONE, "en-GB").await.expect("there is a browser");
    let mut faults = check(&browser, "login", &home).await;
    outage.log_in(&browser, APPROVER).await;
    browser.reads("All is well", NOW).await.unwrap();
    faults.extend(check(&browser, "well", &home).await);
    faults.extend(check(&browser, "pair", &pair).await);

    outage.play.kill_a().await;
    browser.go(&home).await.unwrap();
    browser.reads("Start the failover to sh?", SOON).await.unwrap();
    faults.extend(check(&browser, "asked", &home).await);
    faults.extend(check(&browser, "question", &pair).await);

    browser.go(&pair).await.unwrap();
    browser.click("[name=unfenced]").await.unwrap();
    browser.fill("[name=reason]", "PDU 7").await.unwrap();
    browser.click("[value=approve]").await.unwrap();
    browser.until("return document.querySelectorAll('li.done').length > 5", RUN).await.unwrap();
    faults.extend(check(&browser, "run", &pair).await);
    browser.reads("Last run", RUN).await.unwrap();
    faults.extend(check(&browser, "after", &pair).await);
    faults.extend(check(&browser, "history", &format!("{pair}/history")).await);
    assert!(outage.play.run_ends(NOW).await.expect("the journal says so"));
    let run = outage.play.run_id().expect("there was a run");
    faults.extend(check(&browser, "report", &format!("{home}runs/{run}")).await);

    show_both(&browser).await;
    assert!(faults.is_empty(), "{}", faults.into_iter().collect::<Vec<_>>().join("\n"));
}

/// The real daemon with its page, between two sites of which one is about to be lost.
struct Outage {
    play: Play,
    _place: TempDir,
}

impl Outage {
    async fn begin() -> Self {
        let place = tempfile::tempdir().expect("there is a place");
        let program = Path::new(env!("CARGO_BIN_EXE_rehearse"));
        let mut wishes = Wishes { page: true, approval_ttl: "4m", ..Wishes::default() };
        // Long enough to be looked at.
        wishes.plan.ceph.force_promote = Duration::from_secs(7);
        let play = Play::begin_with_program(program, place.path(), &wishes, Show::new(true)).await;
        Self { play: play.expect("the daemon finds both sites"), _place: place }
    }

    fn address(&self) -> String {
        format!("https://{}/", self.play.stage.page_at)
    }

    /// Somebody who opens the page and logs in.
    async fn visitor(&self, screen: Screen, language: &str, token: &str) -> Browser {
        let browser = Browser::open(screen, language).await.expect("there is a browser");
        self.log_in(&browser, token).await;
        browser
    }

    async fn log_in(&self, browser: &Browser, token: &str) {
        browser.go(&self.address()).await.expect("the page opens");
        // The field has the focus.
        browser.press(&format!("{token}{ENTER}")).await.expect("a token can be typed");
    }
}

/// A page that is loaded anew has lost its mark.
async fn mark(browser: &Browser) {
    browser.run("window.mark = true").await.unwrap();
}

async fn is_the_same_page(browser: &Browser) {
    assert_eq!(browser.run("return window.mark").await.unwrap(), true, "it was loaded anew");
}
