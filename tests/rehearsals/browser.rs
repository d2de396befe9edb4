//! An outage as its operators meet it on the daemon's page: in a real browser, over TLS, after a log-in.
//!
//! The real daemon runs between two fake sites. Nobody reloads the page: what changes on it comes by itself.
//!
//! The tests `every_screen_…` leave a picture of every screen in the directory that `UNDERSTUDY_PICTURES` names. To renew those of the README:
//!
//! ```sh
//! UNDERSTUDY_PICTURES=/tmp cargo test --test rehearsals every_screen -- --ignored
//! cp /tmp/page*.png docs/ && pngquant --strip --force --ext .png 64 docs/page*.png
//! ```

mod checks;
mod on_call;
mod web_driver;

use std::path::Path;
use std::time::Duration;

use anyhow::{Context as _, ensure};
use serde_json::json;
use tempfile::TempDir;
use understudy_core::{Record, Request};
use understudy_fakes::lb::Fault;
use understudy_fakes::side::Side;
use understudy_tests::directory;
use understudy_tests::rehearse::console::Console;
use understudy_tests::rehearse::driver::{ARTIFACT, PAYLOAD, Rehearsal};
use understudy_tests::rehearse::request::{until_a_run_succeeds, with_open_request};
use understudy_tests::rehearse::testbed::{APPROVER, TestbedOptions, VIEWER};

use self::checks::{check, show_both};
use self::on_call::Person;
use self::web_driver::{Browser, DESKTOP, ENTER, PHONE, Screen};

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
    phone.reads("No problems", SOON).await.unwrap();
    mark(&phone).await;

    outage.rehearsal.kill_a().await;
    phone.reads("Start the failover to west?", SOON).await.unwrap();
    is_the_same_page(&phone).await;
    let approve = async |_: Request| {
        outage.open_question(&phone).await?;
        phone.fill("[name=reason]", "the power is off").await?;
        phone.click("[value=approve]").await?;
        phone.reads("Under way", NOW).await?;
        mark(&phone).await;
        phone.reads("Completed, but the fencing of east was not confirmed", RUN).await
    };
    with_open_request(&outage.rehearsal.testbed.state(), SOON, approve).await.unwrap();
    is_the_same_page(&phone).await;
    phone.reads("Last run", NOW).await.unwrap();
    becomes(&phone, "Unprotected").await;

    phone.click("#run a").await.unwrap();
    phone.reads("accepting an unconfirmed fence: the power is off", NOW).await.unwrap();
    phone.reads("maria (token) approved", NOW).await.unwrap();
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
    let mut outage = Outage::begin().await;
    let rehearsal = &mut outage.rehearsal;
    rehearsal.kill_a().await;

    let mut has_viewer_read = false;
    let answer = async |request: Request| {
        let notice = rehearsal.notice_of(&request).await?;
        let link = notice["data"]["link"].as_str().context("the notice has no link")?;
        if !has_viewer_read {
            Person::Viewer.opens(link, VIEWER).await?;
            has_viewer_read = true;
        }
        person.opens(link, APPROVER).await
    };
    with_open_request(&rehearsal.testbed.state(), SOON, answer).await.unwrap();

    until_a_run_succeeds(&rehearsal.testbed.state(), NOW).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a browser: tests/lab/parts.sh get browser"]
async fn a_viewer_reads_the_question_and_can_not_answer_it() {
    let mut outage = Outage::begin().await;
    outage.rehearsal.kill_a().await;
    let viewer = outage.visitor(PHONE, "en-GB", VIEWER).await;
    viewer.reads("Start the failover to west?", SOON).await.unwrap();

    let forge = async |_: Request| {
        outage.open_question(&viewer).await?;
        viewer.reads("You may read, but not answer.", NOW).await?;
        let question = viewer.run(QUESTION).await?;
        assert_eq!(viewer.run("return document.querySelectorAll('main form, main button').length").await?, 0);

        viewer.run(FORGED).await?;

        viewer.reads("Your role does not allow this", NOW).await?;
        viewer.click("main a").await?;
        viewer.reads("This may be only a cut link", NOW).await?;
        ensure!(viewer.run(QUESTION).await? == question, "the question is not open any more");
        Ok(())
    };
    with_open_request(&outage.rehearsal.testbed.state(), SOON, forge).await.unwrap();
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

/// Also: every screen fits, is readable, and speaks its reader's language.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a browser: tests/lab/parts.sh get browser"]
async fn every_screen_leads_an_operator_from_at_risk_through_an_outage_back_to_protected() {
    let mut outage = Outage::with_an_operator().await;
    let home = outage.address();
    let pair = format!("{home}pairs/nexus-ddrs");
    let browser = &Browser::open(PHONE, "en-GB").await.expect("there is a browser");
    let mut faults = check(browser, "login", &home).await;
    outage.log_in(browser, APPROVER).await;
    browser.reads("No drill has proven the takeover yet", SOON).await.unwrap();
    faults.extend(check(browser, "at-risk", &pair).await);

    faults.extend(check(browser, "confirm", &format!("{pair}/actions/drill")).await);
    browser.click("[name=confirm]").await.unwrap();
    becomes(browser, "Protected").await;
    pin_the_newest_point(browser, "before the upgrade").await;
    faults.extend(check(browser, "well", &home).await);
    faults.extend(check(browser, "protected", &pair).await);

    outage.rehearsal.testbed.world.balancer.set_fault(Fault::Refuse);
    outage.rehearsal.kill_a().await;
    browser.reads("Start the failover to west?", SOON).await.unwrap();
    becomes(browser, "Down").await;
    let approve = async |_: Request| {
        faults.extend(check(browser, "asked", &home).await);
        faults.extend(check(browser, "question", &pair).await);
        browser.reads("This may be only a cut link", NOW).await?;
        browser.until("return !!document.querySelector('#outage svg')", NOW).await?;
        ensure!(browser.run(APPROVE_IS_VISIBLE).await? == true, "on a phone, the button is hidden until one scrolls");
        browser.fill("[name=reason]", "PDU 7").await?;
        browser.click("[value=approve]").await?;
        browser.reads("Retry the step", RUN).await
    };
    with_open_request(&outage.rehearsal.testbed.state(), SOON, approve).await.unwrap();

    faults.extend(check(browser, "run", &pair).await);
    outage.rehearsal.testbed.world.balancer.set_fault(Fault::None);
    act(browser, &pair, "retry", "zh", "重新执行步骤").await;
    becomes(browser, "无保护").await;
    faults.extend(check(browser, "unprotected", &pair).await);
    let run = browser.run("return document.querySelector('#run a').pathname.slice(1)").await.unwrap();
    let report = format!("{home}{}", run.as_str().expect("it has a link to its report"));

    // During a pause the daemon does not fence the old site again.
    browser.click("[data-action=pause]").await.unwrap();
    browser.fill("[name=reason]", "repair").await.unwrap();
    browser.click("[name=confirm]").await.unwrap();
    browser.reads("Paused by maria", NOW).await.unwrap();
    outage.rehearsal.testbed.world.a.restart().await.expect("power is back");
    becomes(browser, "Two writers").await;
    faults.extend(check(browser, "two-writers", &pair).await);
    let first = browser.run("return document.querySelector('[data-action]').dataset.action").await.unwrap();
    assert_eq!(first, "resume", "the end of the pause lets the daemon fence it");

    browser.show_on(DESKTOP).await.unwrap();
    act(browser, &pair, "resume", "en", "can start again").await;
    becomes(browser, "Unprotected").await;
    let read = format!("const get = new XMLHttpRequest(); get.open('GET', '{report}', false); get.send();");
    browser
        .until(&format!("{read} return get.responseText.includes('recent artifacts, checked at')"), SOON)
        .await
        .unwrap();
    act(browser, &pair, "return", "en", "Uploads are refused").await;
    becomes(browser, "Moving").await;
    becomes(browser, "Protected").await;
    faults.extend(check(browser, "history", &format!("{pair}/history")).await);
    faults.extend(check(browser, "report", &report).await);
    faults.extend(check(browser, "month", &format!("{home}reports/month")).await);

    show_both(browser).await;
    assert!(faults.is_empty(), "{}", faults.into_iter().collect::<Vec<_>>().join("\n"));
}

const APPROVE_IS_VISIBLE: &str =
    "scrollTo(0, 0); return document.querySelector('[value=approve]').getBoundingClientRect().bottom <= innerHeight";

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a browser: tests/lab/parts.sh get browser"]
async fn every_screen_of_a_restore_by_clicks_and_of_a_deleted_volume() {
    let mut outage = Outage::with_an_operator().await;
    let pair = format!("{}pairs/nexus-ddrs", outage.address());
    let browser = &outage.visitor(DESKTOP, "en-GB", APPROVER).await;
    browser.reads("No drill has proven the takeover yet", SOON).await.unwrap();
    browser.go(&pair).await.unwrap();
    let point = pin_the_newest_point(browser, "before the clean-up").await;
    outage.rehearsal.testbed.world.a.nexus.volume().write(|content| content.artifacts.remove(ARTIFACT));

    browser.click(&format!("[data-action=restore-{point}]")).await.unwrap();
    for text in ["Suspend it for Nexus first", "To be overwritten:", "Bring back files"] {
        browser.reads(text, NOW).await.unwrap();
    }
    let mut faults = check(browser, "confirm-restore", &format!("{pair}/actions/restore-{point}")).await;
    let consent = browser.run("return document.getElementById('consent').textContent").await.unwrap();
    browser.fill("[name=loss]", consent.as_str().unwrap()).await.unwrap();
    browser.click("[name=confirm]").await.unwrap();
    browser.reads("Restore of east to a recovery point", NOW).await.unwrap();
    faults.extend(check(browser, "restoring", &pair).await);
    browser.reads("Succeeded", RUN).await.unwrap();
    assert_eq!(outage.rehearsal.download(ARTIFACT).await.unwrap(), PAYLOAD);

    let world = &outage.rehearsal.testbed.world;
    world.ceph.change(Side::A, |cluster| cluster.images.remove(&world.plan.image()));
    browser.reads("only held here", RUN).await.unwrap();
    assert_eq!(browser.run("return document.querySelector('[data-action^=restore]')").await.unwrap(), json!(null));
    faults.extend(check(browser, "copy-gone", &pair).await);
    outage.rehearsal.verify_journal().await.unwrap();
    assert!(faults.is_empty(), "{}", faults.into_iter().collect::<Vec<_>>().join("\n"));
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a browser: tests/lab/parts.sh get browser"]
async fn the_screen_of_a_full_volume_has_the_cause_and_the_remedy() {
    let outage = Outage::with_an_operator().await;
    let pair = format!("{}pairs/nexus-ddrs", outage.address());
    let browser = &outage.visitor(DESKTOP, "en-GB", APPROVER).await;
    browser.reads("No drill has proven the takeover yet", SOON).await.unwrap();
    browser.go(&pair).await.unwrap();

    outage.rehearsal.testbed.world.a.nexus.volume().write(|content| content.is_nearly_full = true);

    browser.reads("A failover would copy the full volume", RUN).await.unwrap();
    let faults = check(browser, "full-volume", &pair).await;
    assert!(faults.is_empty(), "{}", faults.into_iter().collect::<Vec<_>>().join("\n"));
}

/// On the page of a pair. Returns its time.
async fn pin_the_newest_point(browser: &Browser, reason: &str) -> String {
    browser.until("return !!document.querySelector('[data-action^=pin-]')", SOON).await.unwrap();
    let click =
        "const pin = document.querySelector('[data-action^=pin-]'); pin.click(); return pin.dataset.action.slice(4)";
    let point = browser.run(click).await.unwrap();
    browser.reads("is kept until it is unpinned", NOW).await.unwrap();
    browser.fill("[name=reason]", reason).await.unwrap();
    browser.click("[name=confirm]").await.unwrap();
    browser.reads("Your command was accepted", NOW).await.unwrap();
    browser.click("main .card a").await.unwrap();
    browser.reads(reason, SOON).await.unwrap();
    point.as_str().unwrap().to_owned()
}

/// Waits until the open page of a pair has this headline.
async fn becomes(browser: &Browser, state: &str) {
    browser.until(&format!("return document.getElementById('state').textContent === '{state}'"), RUN).await.unwrap();
}

/// Presses the button of an action, reads what will happen, and confirms it.
async fn act(browser: &Browser, pair: &str, action: &str, language: &str, effect: &str) {
    browser.go(&format!("{pair}?lang={language}")).await.unwrap();
    browser.click(&format!("[data-action={action}]")).await.unwrap();
    browser.reads(effect, NOW).await.unwrap();
    browser.click("[name=confirm]").await.unwrap();
}

/// The real daemon with its page, between two sites of which one is about to be lost.
struct Outage {
    rehearsal: Rehearsal,
    _place: TempDir,
}

impl Outage {
    async fn begin() -> Self {
        Self::with(TestbedOptions::default()).await
    }

    /// The pair takes over on a clone, and the holder of [`APPROVER`] is an operator.
    async fn with_an_operator() -> Self {
        let mut outage = Self::with(TestbedOptions { takeover: "clone", ..TestbedOptions::default() }).await;
        let path = outage.rehearsal.testbed.settings();
        let settings = std::fs::read_to_string(&path).expect("the stage has written them");
        std::fs::write(&path, settings.replace("role: approver", "role: operator")).expect("they can be changed");
        outage.rehearsal.kill_daemon().await.expect("it ran");
        outage.rehearsal.start_daemon().expect("it starts again");
        let is_back = |record: &Record| matches!(record, Record::Started { .. });
        outage.rehearsal.until("the daemon is back", SOON, is_back).await.expect("it starts again");
        outage
    }

    async fn with(options: TestbedOptions) -> Self {
        let place = directory::temporary().expect("there is a place");
        let program = Path::new(env!("CARGO_BIN_EXE_rehearse"));
        let mut options = TestbedOptions { page: true, approval_ttl: "4m", rpo_max: "30m", ..options };
        // Long enough to be looked at.
        options.plan.ceph.force_promote = Duration::from_secs(7);
        let rehearsal = Rehearsal::begin_with_program(program, place.path(), &options, Console::new(true)).await;
        Self { rehearsal: rehearsal.expect("the daemon finds both sites"), _place: place }
    }

    fn address(&self) -> String {
        format!("https://{}/", self.rehearsal.testbed.page_at)
    }

    /// Somebody who opens the page and logs in.
    async fn visitor(&self, screen: Screen, language: &str, token: &str) -> Browser {
        let browser = Browser::open(screen, language).await.expect("there is a browser");
        self.log_in(&browser, token).await;
        browser
    }

    /// Goes from the overview to the open approval request.
    async fn open_question(&self, browser: &Browser) -> anyhow::Result<()> {
        // On the first try the overview is open already, and must show the request without a reload.
        if browser.run("return location.pathname").await? != "/" {
            browser.go(&self.address()).await?;
        }
        browser.reads("Start the failover to west?", NOW).await?;
        browser.click("a.main").await?;
        browser.reads("This may be only a cut link", NOW).await
    }

    async fn log_in(&self, browser: &Browser, token: &str) {
        browser.go(&self.address()).await.expect("the page opens");
        // The field has the focus.
        browser.press(&format!("{token}{ENTER}")).await.expect("a token can be typed");
    }
}

/// The page does not say why a request was withdrawn, and the log is deleted with the directory.
impl Drop for Outage {
    fn drop(&mut self) {
        if std::thread::panicking() {
            eprintln!("the end of the daemon's log:\n{}", self.rehearsal.log_tail());
        }
    }
}

/// A page that is loaded anew has lost its mark.
async fn mark(browser: &Browser) {
    browser.run("window.mark = true").await.unwrap();
}

async fn is_the_same_page(browser: &Browser) {
    assert_eq!(browser.run("return window.mark").await.unwrap(), true, "it was loaded anew");
}
