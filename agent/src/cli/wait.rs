//! Follows a run to its end.

mod steps;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use anyhow::anyhow;
use tokio::time::Instant;
use understudy_core::{Ending, FenceOutcome, Now, PairName, PairView, Phase, RequestId, Run, RunId, SiteNames, Step};
use understudy_words::reader::{Detail, translated};
use understudy_words::records::ending_words;
use understudy_words::text::Page;

use super::client::{self, Endpoint};
use super::outcome::{Exit, Failure, fitted_progress};
use super::reader::{detail, language};
use super::text::request_page;
use crate::http::bodies::Status;

/// Time between two requests to the daemon.
const LOOK: Duration = Duration::from_millis(300);

const COUNTED_EVERY: Duration = Duration::from_secs(5);

/// A daemon that is restarted answers again long before this.
const BACK_WITHIN: Duration = Duration::from_secs(300);

/// A follower forwards a command, and shows its run only once it has read the leader's state again.
const SHOWN_WITHIN: Duration = Duration::from_secs(60);

/// Prints what changes in the pair's run until it is over or needs an operator, or until the Nexus of an inspection is ready.
///
/// - `id`: of the run, if the command or its answer has named it. Otherwise it is the first one seen.
pub async fn until_run_ends(
    daemon: &Endpoint,
    pair: &PairName,
    mut id: Option<RunId>,
    json: bool,
) -> Result<(Exit, Run), Failure> {
    let show = |text: &str| fitted_progress(json, &translated(text));
    let mut shown = Printed::default();
    loop {
        match status_with_run(daemon, pair, id.as_ref(), show).await {
            Ok(Status { view, progress, .. }) => {
                let seen = view.pairs.iter().find(|p| p.name == pair.as_str());
                let Some((seen, run)) = seen.and_then(|pair| Some((pair, pair.run.as_ref()?))) else {
                    let why = anyhow!("this daemon shows no run of pair {pair}: see `understudy status {pair}`");
                    return Err(Failure::new(Exit::Failed, why));
                };
                id = Some(run.id.clone());
                shown.silent_since = None;
                let progress = progress.get(pair);
                if shown.is_due(run, progress) {
                    let mut page = Page::default();
                    let lines = match detail() {
                        Detail::Brief => steps::brief(run, progress, view.now, language()),
                        Detail::Usual | Detail::Verbose => steps::complete(run, progress, language()),
                    };
                    shown.changed(lines).for_each(|line| page.line(line));
                    fitted_progress(json, &page);
                }
                let is_held = run.running().any(|(step, ..)| step == Step::Hold) && run.phase == Phase::Forward;
                if is_held {
                    show(&shown.follow_ups(run));
                }
                if is_held && !run.is_recovery() && progress.is_some_and(|steps| steps.contains_key(&Step::Hold)) {
                    return Ok((Exit::Done, run.clone()));
                }
                if let Some((exit, text)) = verdict(run, &seen.sites) {
                    show(&text);
                    return Ok((exit, run.clone()));
                }
                fitted_progress(json, &shown.request_page(seen, view.now));
            }
            Err(failure) => show(&shown.silence(failure)?),
        }
        tokio::time::sleep(LOOK).await;
    }
}

/// The status, with the run `id` in place of a later one. The next run can begin in the instant in which one ends.
async fn status_with_run(
    daemon: &Endpoint,
    pair: &PairName,
    id: Option<&RunId>,
    show: impl Fn(&str),
) -> Result<Status, Failure> {
    let (mut status, asked) = (client::status(daemon).await?, Instant::now());
    if let Some(id) = id.filter(|id| is_from_before(&status, pair, id)) {
        show(&format!("waiting until this daemon shows run {id}\n"));
    }
    while id.is_some_and(|id| is_from_before(&status, pair, id)) && asked.elapsed() < SHOWN_WITHIN {
        tokio::time::sleep(LOOK).await;
        status = client::status(daemon).await?;
    }
    let newest = status.view.pairs.iter_mut().find(|one| one.name == pair.as_str()).and_then(|one| one.run.as_mut());
    let Some((run, id)) = newest.zip(id).filter(|(run, id)| run.id != **id) else { return Ok(status) };
    let found = match client::get(daemon, &format!("/v1/runs/{id}")).await {
        // An older daemon lacks the route, and the journal of a new leader may lack the run.
        Err(Failure { exit: Exit::Usage, .. }) => None,
        body => Some(client::parse::<Run>(&body?)?),
    };
    *run = found.filter(Run::has_ended).ok_or_else(|| {
        let why = anyhow!(
            "the daemon shows run {} in place of {id}, whose result is unknown: see `understudy history {pair}`",
            run.id
        );
        Failure::new(Exit::Failed, why)
    })?;
    status.progress.remove(pair);
    Ok(status)
}

/// The names of runs end in a number that rises.
fn is_from_before(status: &Status, pair: &PairName, id: &RunId) -> bool {
    let number = |id: &RunId| id.as_str().rsplit('-').next()?.parse::<u64>().ok();
    let newest = status.view.pairs.iter().find(|one| one.name == pair.as_str()).and_then(|one| one.run.as_ref());
    newest.and_then(|run| number(&run.id)) < number(id)
}

/// What was printed already.
#[derive(Debug, Default)]
struct Printed {
    steps: BTreeMap<Step, String>,
    request: Option<RequestId>,
    /// Since when the daemon does not answer.
    silent_since: Option<Instant>,
    /// The first word of the last line about a recovery that is no number, and when it was printed.
    counted: Option<(String, Instant)>,
    follow_ups: BTreeSet<String>,
}

impl Printed {
    /// The lines that differ from the last one of their step.
    fn changed(&mut self, lines: Vec<(Step, String)>) -> impl Iterator<Item = String> {
        let is_new = |(step, line): &(Step, String)| self.steps.insert(*step, line.clone()).as_ref() != Some(line);
        lines.into_iter().filter(is_new).map(|(_, line)| line)
    }

    /// A recovery counts each file. Its progress is printed when a part of it begins, and then every few seconds.
    fn is_due(&mut self, run: &Run, progress: Option<&BTreeMap<Step, String>>) -> bool {
        let text = progress.and_then(|steps| steps.get(&Step::Hold)).filter(|_| run.is_recovery() && !run.has_ended());
        let Some(word) = text.and_then(|text| text.split(' ').find(|word| word.parse::<u64>().is_err())) else {
            return true;
        };
        let is_due = self.counted.as_ref().is_none_or(|(last, at)| last != word || at.elapsed() >= COUNTED_EVERY);
        if is_due {
            self.counted = Some((word.to_owned(), Instant::now()));
        }
        is_due
    }

    /// Each once.
    fn follow_ups(&mut self, run: &Run) -> Page {
        let mut page = Page::default();
        run.follow_ups()
            .filter(|one| self.follow_ups.insert((*one).to_owned()))
            .for_each(|one| page.line(format!("WARNING: {one}")));
        page
    }

    /// The open approval request, once: the run waits for its answer.
    fn request_page(&mut self, pair: &PairView, now: Now) -> Page {
        let open = pair.request.as_ref().map(|request| request.id.clone());
        if open == self.request {
            return Page::default();
        }
        self.request = open;
        request_page(pair, now, language())
    }

    /// That no daemon answers, once.
    ///
    /// # Errors
    /// Any other failure, and a daemon that stays away for long: one that is restarted resumes the run.
    fn silence(&mut self, failure: Failure) -> Result<Page, Failure> {
        let mut page = Page::default();
        match (failure, self.silent_since) {
            (Failure { exit: Exit::Unreachable, error }, None) => {
                self.silent_since = Some(Instant::now());
                page.line(format!("waiting for the daemon, which resumes the run once it is started again: {error:#}"));
                Ok(page)
            }
            (Failure { exit: Exit::Unreachable, .. }, Some(since)) if since.elapsed() < BACK_WITHIN => Ok(page),
            (failure, _) => Err(failure),
        }
    }
}

/// The exit code of a run that has ended or does not go on by itself, and a line that says so.
fn verdict(run: &Run, sites: &SiteNames) -> Option<(Exit, Page)> {
    let mut page = Page::default();
    let (text, exit) = match &run.phase {
        Phase::Ended { ending, .. } => {
            let exit = if *ending == Ending::Succeeded { Exit::Done } else { Exit::Failed };
            run.warnings().for_each(|warning| page.line(format!("WARNING: {warning}")));
            if exit == Exit::Done && matches!(run.fence, Some(FenceOutcome::Unconfirmed { .. })) {
                page.line(format!(
                    "WARNING: the fencing of {} was not confirmed",
                    understudy_words::sites::from(sites)
                ));
            }
            match exit {
                Exit::Done if run.is_incomplete() => ("has ended, and files are still missing".into(), Exit::Failed),
                Exit::Done if run.is_recovery() => ("succeeded".into(), exit),
                _ => (ending_words(run.kind, ending, sites), exit),
            }
        }
        Phase::Forward | Phase::RollingBack { .. } => {
            let stuck = run.step_for_operator()?;
            if run.running().next().is_some() {
                return None;
            }
            let hint = match run.data_fault(stuck) {
                Some(_) => "`understudy status` shows the way out".to_owned(),
                None => format!("to try it again: `understudy retry {} {stuck}`", run.id),
            };
            (format!("needs an operator: {stuck} is stuck; {hint}"), Exit::Failed)
        }
    };
    page.line(format!("run {} {text}", run.id));
    Some((exit, page))
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::UnixListener;
    use understudy_core::{DurablePair, Finding, Request, RequestKind};

    use super::*;
    use crate::samples::{at, done, failed, failover, intent, request, run_started, view};

    #[test]
    fn each_change_of_a_step_is_told_once() {
        let mut pair = DurablePair::default();
        let mut shown = Printed::default();
        let mut changes = |pair: &DurablePair| {
            Vec::from_iter(shown.changed(steps::complete(pair.run.as_ref().unwrap(), None, language())))
        };
        pair.apply(&run_started(), at(0));
        pair.apply(&intent(Step::Recheck, 1), at(100));

        let (first, second) = (changes(&pair), changes(&pair));
        pair.apply(&done(Step::Recheck, 1, Finding::Nothing), at(1600));

        assert_eq!(first, ["recheck            started"]);
        assert_eq!(second, [""; 0]);
        assert_eq!(changes(&pair), ["recheck            done in 1.5 s: recheck was read back"]);
    }

    #[test]
    fn a_question_that_the_run_waits_for_is_told_once_with_the_commands_that_answer_it() {
        let mut pair = view().pairs.remove(0);
        let mut shown = Printed::default();
        assert_eq!(&*shown.request_page(&pair, at(0)), "");
        crate::samples::ask(&mut pair, Request { request_kind: RequestKind::Unfenced, ..request() });

        let first = shown.request_page(&pair, at(200));
        let second = shown.request_page(&pair, at(500));
        pair.request = Some(Request { id: "nexus-2".into(), ..request() });
        let next = shown.request_page(&pair, at(800));

        for part in ["understudy approve nexus-1 --accept-unfenced no-fence-was-confirmed", "understudy deny nexus-1"] {
            assert!(first.contains(part), "{part} is not in\n{}", &*first);
        }
        assert_eq!(&*second, "");
        assert!(next.contains("APPROVAL REQUEST nexus-2"), "{}", &*next);
    }

    #[tokio::test]
    async fn a_daemon_that_is_restarted_ends_no_wait() {
        let followed =
            follow(None, &[("/v1/status", String::new()), status(ended("nexus-1", Ending::Succeeded))]).await;

        assert_eq!(followed.unwrap().0, Exit::Done);
    }

    #[tokio::test]
    async fn the_result_is_never_that_of_the_next_run() {
        let cancelled = Ending::Stopped { why: "an outage is suspected".into() };
        for (ours, next, exit) in
            [(cancelled.clone(), Ending::Succeeded, Exit::Failed), (Ending::Succeeded, cancelled, Exit::Done)]
        {
            let ours = ended("nexus-1", ours);
            let answers = [
                status(crate::samples::run()),
                status(ended("nexus-3", next)),
                ("/v1/runs/nexus-1", answer(200, &ours)),
            ];

            assert_eq!(follow(None, &answers).await.unwrap(), (exit, ours.clone()));
            assert_eq!(follow(Some(ours.id.clone()), &answers[1..]).await.unwrap(), (exit, ours));
        }
    }

    #[tokio::test]
    async fn a_result_that_the_daemon_lacks_is_no_success() {
        for lacking in [answer(404, &()), answer(200, &crate::samples::run())] {
            let answers = [status(ended("nexus-3", Ending::Succeeded)), ("/v1/runs/nexus-1", lacking)];

            let Failure { exit, error } = follow(Some("nexus-1".into()), &answers).await.unwrap_err();

            assert!(exit == Exit::Failed && error.to_string().contains("result is unknown"), "{error}");
        }
    }

    #[tokio::test]
    async fn the_result_is_not_that_of_the_run_before_which_a_follower_still_shows() {
        let ours = ended("nexus-11", Ending::Stopped { why: "gz is up".into() });
        let answers = [status(ended("nexus-9", Ending::Succeeded)), status(ours.clone())];

        assert_eq!(follow(Some(ours.id.clone()), &answers).await.unwrap(), (Exit::Failed, ours));
    }

    /// - `answers`: of the daemon, each with the path that must be asked for.
    async fn follow(id: Option<RunId>, answers: &[(&str, String)]) -> Result<(Exit, Run), Failure> {
        let dir = tempfile::tempdir().unwrap();
        let (socket, pair) = (dir.path().join("s"), PairName::from("nexus"));
        let listener = UnixListener::bind(&socket).unwrap();
        let daemon = async {
            for (path, answer) in answers {
                let (mut stream, _) = listener.accept().await.unwrap();
                let mut asked = [0; 1024];
                let length = stream.read(&mut asked).await.unwrap();
                assert!(asked[..length].starts_with(format!("GET {path} ").as_bytes()), "{path}");
                stream.write_all(answer.as_bytes()).await.unwrap();
            }
            drop(listener.accept().await);
        };
        let endpoint = Endpoint::Socket(socket);
        tokio::select! {
            followed = until_run_ends(&endpoint, &pair, id, false) => followed,
            () = daemon => panic!("it goes on asking"),
        }
    }

    fn ended(id: &str, ending: Ending) -> Run {
        Run { id: id.into(), phase: Phase::Ended { ending, at: at(1) }, ..crate::samples::run() }
    }

    fn status(run: Run) -> (&'static str, String) {
        let mut view = view();
        view.pairs[0].run = Some(run);
        ("/v1/status", answer(200, &serde_json::json!({ "site": "b", "version": "1", "view": view, "progress": {} })))
    }

    fn answer(status: u16, body: &impl serde::Serialize) -> String {
        let body = serde_json::to_string(body).unwrap();
        format!("HTTP/1.1 {status} X\r\ncontent-length: {}\r\n\r\n{body}", body.len())
    }

    #[tokio::test(start_paused = true)]
    async fn a_daemon_that_does_not_answer_is_told_once_and_not_waited_for_without_end() {
        let mut shown = Printed::default();
        let mut fails = |exit| shown.silence(Failure::new(exit, anyhow!("no daemon answers")));

        assert!(fails(Exit::Unreachable).unwrap().ends_with("once it is started again: no daemon answers\n"));
        assert_eq!(&*fails(Exit::Unreachable).unwrap(), "");
        assert_eq!(fails(Exit::Refused).unwrap_err().exit, Exit::Refused);
        tokio::time::advance(BACK_WITHIN).await;
        assert_eq!(fails(Exit::Unreachable).unwrap_err().exit, Exit::Unreachable);
    }

    #[test]
    fn a_run_is_over_when_it_ended_or_when_nothing_goes_on_by_itself() {
        let mut pair = DurablePair::default();
        pair.apply(&run_started(), at(0));
        pair.apply(&intent(Step::Recheck, 1), at(1));
        assert_eq!(verdict(pair.run.as_ref().unwrap(), &SiteNames::default()), None);
        pair.apply(&failed(Step::Recheck, 1, None), at(2));
        assert_eq!(
            verdict(pair.run.as_ref().unwrap(), &SiteNames::default()).map(|(exit, _)| exit),
            Some(Exit::Failed)
        );

        let mut pair = DurablePair::default();
        failover().iter().for_each(|(at, record)| pair.apply(record, *at));
        assert_eq!(verdict(pair.run.as_ref().unwrap(), &SiteNames::default()).map(|(exit, _)| exit), Some(Exit::Done));
    }
}
