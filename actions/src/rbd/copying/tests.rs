use understudy_core::{CopyNote, Failure};

use super::*;
use crate::testing_rbd::{MID_SYNC, Site, goes_on, half_demoted};

const PATIENCE: Timeouts =
    Timeouts { all: Duration::from_secs(60), stalled: Duration::from_secs(60), pause: Duration::from_millis(1) };

const OVER: Timeouts = Timeouts { all: Duration::ZERO, ..PATIENCE };

const STANDS: Timeouts = Timeouts { stalled: Duration::ZERO, ..PATIENCE };

#[tokio::test]
async fn a_copy_that_goes_on_is_waited_for_and_its_progress_is_shown() {
    let site = Site::with(&["rbd/data"]);
    goes_on(&site, MID_SYNC);

    assert!(observe(&site, Step::Quiesce, PATIENCE).await.unwrap());

    let shown = site.gate.shown.lock().unwrap().clone();
    assert_eq!(shown[0], "waiting for the copy of rbd/data of snapshot 6, 4 of 16 objects");
    assert_eq!(shown.len(), 12, "until it is complete");
    assert_eq!(site.gate.notes(), []);
}

#[tokio::test]
async fn no_copy_is_waited_for_whose_source_is_silent() {
    let site = Site::with(&["rbd/data"]);
    site.write("rbd/data/snaps", MID_SYNC);
    let ctx = site.context(Step::Quiesce);

    assert!(!wait(&ctx, &Cli::of(&site.settings("")), PATIENCE).await.unwrap());

    assert_eq!(site.calls("rbd"), [""; 0]);
}

#[tokio::test]
async fn a_stalled_copy_is_given_up_and_not_waited_for_by_the_next_step() {
    let site = Site::with(&["rbd/data"]);
    site.write("rbd/data/snaps", MID_SYNC);

    assert!(!observe(&site, Step::ConsistencyPoint, STANDS).await.unwrap());

    let (_, stood) = site.gate.notes()[0].clone();
    let known = |input: &mut understudy_core::StepInput| {
        input.other_storage_up = true;
        input.notes = [("consistency-point/stalled".to_owned(), stood.clone())].into();
    };
    let (cli, settings) = (Cli::of, site.settings(""));
    assert!(!wait(&site.context_with(Step::Quiesce, known), &cli(&settings), PATIENCE).await.unwrap());
    goes_on(&site, MID_SYNC);
    assert!(wait(&site.context_with(Step::Quiesce, known), &cli(&settings), PATIENCE).await.unwrap(), "it went on");
}

#[tokio::test]
async fn of_a_copy_that_lasts_too_long_only_a_demotion_is_not_to_be_interrupted() {
    let site = Site::with(&["rbd/data"]);
    site.write("rbd/data/snaps", MID_SYNC);
    assert!(observe(&site, Step::Quiesce, OVER).await.unwrap());

    site.write("rbd/data/snaps", &half_demoted());
    let error = observe(&site, Step::Quiesce, OVER).await.unwrap_err();

    assert_eq!(error.failure(), Failure::Transient);
    assert!(error.to_string().contains("3 of 16 objects: it holds the last writes"), "{error}");
}

#[tokio::test]
async fn a_copy_that_this_run_has_interrupted_is_not_waited_for() {
    let site = Site::with(&["rbd/data"]);
    site.write("rbd/data/snaps", MID_SYNC);
    let copy = InterruptedCopy { image_id: String::new(), snapshot: 6, object: 3, resumed: false };
    let note = (CopyNote::key(&"rbd/data".into()), CopyNote::Interrupted(copy).to_string());
    site.gate.notes.lock().unwrap().push(note);

    assert!(observe(&site, Step::Quiesce, PATIENCE).await.unwrap());

    assert_eq!(site.gate.shown.lock().unwrap().len(), 0);
}

async fn observe(site: &Site, step: Step, timeouts: Timeouts) -> Result<bool, StepError> {
    let ctx = site.context_with(step, |input| input.other_storage_up = true);
    wait(&ctx, &Cli::of(&site.settings("")), timeouts).await
}
