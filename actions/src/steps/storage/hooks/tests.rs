//! Hooks that are shell scripts, run by real supervisors.

use understudy_config::AgeSource;
use understudy_core::{Failure, Finding, Step};

use super::*;
use crate::steps::storage::age::{consistency_point, copy_age};
use crate::testing::yaml;
use crate::testing_rbd::{Site, refused, until};

#[tokio::test]
async fn the_promote_hook_is_run_once_and_the_status_hook_has_the_last_word() {
    let site = site("echo secondary");
    let promote = "echo primary > $D/role; echo $UNDERSTUDY_EPOCH $UNDERSTUDY_STEP >> $D/runs";

    let done = run(&site, promote, 1).await.unwrap();
    run(&site, promote, 1).await.unwrap();

    assert!(done.detail.contains("storage is primary"), "{}", done.detail);
    assert_eq!(site.read("runs"), "7 promote\n");
}

#[tokio::test]
async fn the_promote_hook_gets_our_environment_without_our_secrets() {
    // Cargo sets both for every test.
    let _named: understudy_config::SecretRef = yaml("env:CARGO_PKG_DESCRIPTION");
    let site = site("echo secondary");

    run(&site, "echo primary > $D/role; echo \"$CARGO_PKG_DESCRIPTION|$CARGO_PKG_NAME\" > $D/told", 1).await.unwrap();

    assert_eq!(site.read("told"), "|understudy-actions\n");
}

#[tokio::test]
async fn a_daemon_that_died_waits_for_the_promote_hook_that_still_runs() {
    let site = site("echo secondary");
    let promote = "echo x >> $D/runs; while ! [ -f $D/go ]; do sleep 0.02; done; echo primary > $D/role";
    let gone = tokio::spawn(run(&site, promote, 1));
    until("it runs", || site.path("runs").exists()).await;
    gone.abort();
    assert!(gone.await.unwrap_err().is_cancelled());

    let resumed = tokio::spawn(run(&site, promote, 1));
    site.write("go", "");

    resumed.await.unwrap().unwrap();
    assert_eq!(site.read("runs"), "x\n");
}

#[tokio::test]
async fn a_status_that_lags_behind_the_promote_is_waited_for() {
    // The first status after the promotion does not show it yet.
    let seen = tempfile::tempdir().unwrap();
    let seen = seen.path().display();
    let lagging = format!(
        "if [ -f {seen}/looked ]; then echo primary; elif [ -f {seen}/done ]; then touch {seen}/looked; echo secondary; \
         else echo secondary; fi"
    );

    run(&site(&lagging), &format!("touch {seen}/done"), 1).await.unwrap();
}

#[tokio::test]
async fn a_status_hook_that_says_anything_else_is_no_status() {
    for said in ["PRIMARY", "", "primary or so"] {
        let site = site(&format!("echo '{said}'"));

        let message = refused(run(&site, "touch $D/runs", 1).await);

        assert!(message.contains("it must say primary, secondary or unknown"), "{message}");
        assert!(!site.path("runs").exists());
    }
}

#[tokio::test]
async fn a_webhook_that_did_not_make_it_primary_is_an_unknown_outcome() {
    let site = site("echo secondary");
    let address = crate::testing::scripted(b"HTTP/1.1 500 No\r\ncontent-length: 0\r\n\r\n").await;

    let error = run_hooks(&site, &format!("webhook: {{ url: 'http://{address}/' }}"), 1).await.unwrap_err();

    assert_ne!(error.failure(), Failure::Permanent);
    assert_eq!(site.gate.permits(), 1);
}

#[tokio::test]
async fn a_webhook_that_makes_it_primary_is_done_and_is_not_called_again() {
    let site = site("echo secondary");
    // The receiver makes it primary before it answers.
    let role = site.path("role");
    let router = axum::Router::new().fallback(move || async move { std::fs::write(&role, "primary\n").unwrap() });
    let address = crate::testing::serve(router).await;
    let hook = format!("webhook: {{ url: 'http://{address}/' }}");

    run_hooks(&site, &hook, 1).await.unwrap();
    run_hooks(&site, &hook, 1).await.unwrap();

    assert_eq!(site.gate.permits(), 1);
}

#[tokio::test]
async fn a_webhook_whose_answer_is_lost_is_judged_by_the_status_hook() {
    let site = site("echo secondary");
    let role = site.path("role");
    let lost = move || async move {
        std::fs::write(&role, "primary\n").unwrap();
        http::StatusCode::GATEWAY_TIMEOUT
    };
    let address = crate::testing::serve(axum::Router::new().fallback(lost)).await;

    let done = run_hooks(&site, &format!("webhook: {{ url: 'http://{address}/' }}"), 1).await.unwrap();

    assert!(done.detail.contains("the status hook says primary"), "{}", done.detail);
}

#[tokio::test]
async fn a_webhook_that_was_answered_may_have_begun_a_promote_whatever_it_said() {
    let site = site("echo secondary");
    for (status, attempt) in [(http::StatusCode::ACCEPTED, 1), (http::StatusCode::SERVICE_UNAVAILABLE, 2)] {
        std::fs::remove_file(site.path("role")).ok();
        let role = site.path("role");
        let promotes = move || async move {
            std::fs::write(&role, "primary\n").unwrap();
            status
        };
        let address = crate::testing::serve(axum::Router::new().fallback(promotes)).await;

        let done = run_hooks(&site, &format!("webhook: {{ url: 'http://{address}/', expect: [200] }}"), attempt).await;

        assert!(done.unwrap().detail.contains("the status hook says primary"), "{status}");
        assert_eq!(site.gate.notes().last(), Some(&("asked".into(), attempt.to_string())), "{status}");
    }
}

#[tokio::test]
async fn an_answered_webhook_prevents_cancellation_and_needs_an_operator() {
    let site = site(SAYS_NO_ROLE_LATER);
    let address = crate::testing::scripted(b"HTTP/1.1 429 Slowly\r\ncontent-length: 0\r\n\r\n").await;

    let error = run_hooks(&site, &format!("webhook: {{ url: 'http://{address}/' }}"), 1).await.unwrap_err();

    assert_eq!(error.failure(), Failure::Permanent, "{error}");
    assert_eq!(site.gate.notes(), [("asked".into(), "1".into())]);
}

#[tokio::test]
async fn a_webhook_that_was_not_sent_has_started_nothing_and_is_called_again() {
    let site = site("echo secondary");
    let address = crate::testing::nobody().await;

    let error = run_hooks(&site, &format!("webhook: {{ url: 'http://{address}/' }}"), 1).await.unwrap_err();

    assert_eq!(error.failure(), Failure::NotBegun, "{error}");
    let noted = site.gate.notes();
    assert_eq!(noted, [("asked".into(), "1".into()), ("asked".into(), "in vain".into())]);
    let in_vain =
        |input: &mut understudy_core::StepInput| drop(input.notes.insert("promote/asked".into(), "in vain".into()));
    let again = run_hooks_with(&site, &format!("webhook: {{ url: 'http://{address}/' }}"), in_vain).await.unwrap_err();
    assert_eq!((again.failure(), site.gate.permits()), (Failure::NotBegun, 2));
}

#[tokio::test]
async fn a_webhook_is_not_called_by_an_attempt_that_was_cancelled_while_it_was_noted() {
    let site = site("echo secondary");
    site.gate.lease_lasts(0);
    let hook = "webhook: { url: 'http://127.0.0.1:1/' }";

    let error = run_hooks(&site, hook, 1).await.unwrap_err();

    assert_eq!(error.failure(), Failure::NotBegun, "{error}");
    assert_eq!(site.gate.notes().first(), Some(&("asked".into(), "1".into())), "the leave is asked for after the note");
}

#[tokio::test]
async fn neither_a_program_nor_a_webhook_is_called_first_on_a_recheck_that_is_too_old() {
    for hook in ["command: { command: ['true'] }", "webhook: { url: 'http://127.0.0.1:1/' }"] {
        let site = site("echo secondary");
        let late = |input: &mut understudy_core::StepInput| input.start_before_ms = Some(1);

        let error = run_hooks_with(&site, hook, late).await.unwrap_err();

        assert_eq!(error.failure(), Failure::NotBegun);
        assert_eq!(site.gate.permits(), 0);
    }
}

#[tokio::test]
async fn a_webhook_that_was_called_before_a_crash_is_not_called_again_by_itself() {
    let site = site(SAYS_NO_ROLE_LATER);
    let asked = |input: &mut understudy_core::StepInput| drop(input.notes.insert("promote/asked".into(), "1".into()));

    let error = run_hooks_with(&site, "webhook: { url: 'http://127.0.0.1:1/' }", asked).await.unwrap_err();

    assert_eq!(error.failure(), Failure::Permanent, "{error}");
    assert_eq!(site.gate.permits(), 0);
}

#[test]
fn an_age_is_intact_seconds_and_nothing_else() {
    for (said, seconds) in [("75\n", 75), ("0", 0), ("\"600\"", 600), ("007", 7)] {
        assert_eq!(age_in(said).unwrap(), Duration::from_secs(seconds), "{said:?}");
    }
    for said in ["", "-1", "+5", "1.5", "75s", "soon", "99999999999999999999", "31536000000"] {
        let error = age_in(said).unwrap_err();
        assert!(error.to_string().contains("it must say whole seconds"), "{said:?}: {error}");
    }
}

#[tokio::test]
async fn the_copy_is_never_reported_younger_than_it_may_be() {
    let before = jiff::Timestamp::now().as_millisecond();

    let facts = copy_age(
        &site("").context(Step::ConsistencyPoint),
        AgeSource::Hook(&age_hook("echo 60")),
        &TemplateVars::default(),
    )
    .await
    .unwrap();

    let as_of = facts.images[0].source_time_ms.unwrap();
    assert!((before - 61_000..=jiff::Timestamp::now().as_millisecond() - 61_000).contains(&as_of), "{as_of}");
    assert_eq!(facts.images[0].newest_complete, u64::try_from(as_of).ok());
    assert_eq!(facts.images[0].image.as_str(), understudy_core::COPY);
}

#[tokio::test]
async fn a_hook_that_reports_no_age_leaves_the_loss_unbounded_and_the_decision_to_the_core() {
    let site = site("echo secondary");
    let missing = yaml("{ command: { command: [/nonexistent/age] } }");
    for (hook, why) in [(age_hook("echo soon"), "it must say whole seconds"), (missing, "there is no program")] {
        let done = consistency_point(&site.context(Step::ConsistencyPoint), AgeSource::Hook(&hook)).await.unwrap();

        assert!(done.detail.contains(why), "{}", done.detail);
        let Finding::Mirror(facts) = done.finding else { panic!("{:?}", done.finding) };
        assert_eq!((facts.images[0].source_time_ms, facts.images[0].newest_complete), (None, None));
    }
    assert_eq!(site.gate.permits(), 0);
}

#[tokio::test]
async fn a_hook_that_fails_once_is_asked_for_the_age_again() {
    let site = site("echo secondary");
    let asked = site.path("asked").display().to_string();
    let hook = age_hook(&format!("[ -f {asked} ] && echo 60 || {{ touch {asked}; exit 3; }}"));

    let done = consistency_point(&site.context(Step::ConsistencyPoint), AgeSource::Hook(&hook)).await.unwrap();

    let Finding::Mirror(facts) = done.finding else { panic!("{:?}", done.finding) };
    assert!(facts.images[0].source_time_ms.is_some(), "{}", done.detail);
}

fn age_hook(script: &str) -> Hook {
    yaml(&format!("{{ command: {{ command: [sh, -c, '{script}'] }} }}"))
}

/// Asked again, the status hook reports no role, so that no test waits for it.
const SAYS_NO_ROLE_LATER: &str = "if [ -f $D/seen ]; then echo lost; else touch $D/seen; echo secondary; fi";

/// A site whose status hook prints the file `role`, or else runs `status`, in which `$D` is the site's directory.
fn site(status: &str) -> Site {
    let site = Site::with(&[]);
    let status = status.replace("$D", &site.dir.path().display().to_string());
    site.write("status.sh", &format!("cat {} 2>/dev/null || {status}\n", site.path("role").display()));
    site
}

fn run(site: &Site, promote: &str, attempt: u32) -> impl Future<Output = Result<StepDone, StepError>> + use<> {
    let script = promote.replace("$D", &site.dir.path().display().to_string());
    site.write("promote.sh", &format!("{script}\n"));
    run_hooks(site, &format!("command: {{ command: [sh, {}] }}", site.path("promote.sh").display()), attempt)
}

fn run_hooks(site: &Site, hook: &str, attempt: u32) -> impl Future<Output = Result<StepDone, StepError>> + use<> {
    run_hooks_with(site, hook, move |input| input.attempt = attempt)
}

fn run_hooks_with<F: FnOnce(&mut understudy_core::StepInput)>(
    site: &Site,
    hook: &str,
    input: F,
) -> impl Future<Output = Result<StepDone, StepError>> + use<F> {
    let status = site.path("status.sh");
    let hooks: StorageHooks =
        yaml(&format!("{{ status: {{ command: {{ command: [sh, {}] }} }}, promote: {{ {hook} }} }}", status.display()));
    let ctx = site.context_with(Step::Promote, input);
    async move { promote(&ctx, &hooks).await }
}
