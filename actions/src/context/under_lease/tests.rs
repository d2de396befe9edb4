use understudy_clients::process::{Call, Exit};

use super::*;
use crate::testing::{Gate, with_stopped_clock};

#[tokio::test]
async fn a_program_may_take_longer_than_the_permit_by_which_it_began() {
    let (gate, file) = (Gate::default(), tempfile::NamedTempFile::new().unwrap());
    let program = shell(&format!("while [ -e '{}' ]; do sleep 0.01; done", file.path().display()));
    let ends_later = async {
        for _ in 0..15 {
            tokio::time::advance(Duration::from_secs(1)).await;
        }
        drop(file);
    };

    let (answer, ()) =
        with_stopped_clock(async { tokio::join!(run(&gate, lasting(10_000), program), ends_later) }).await;

    assert_eq!(answer.unwrap().unwrap().exit, Exit::SUCCESS);
    assert!(gate.permits() >= 1, "the lease was read again");
}

#[tokio::test]
async fn a_program_under_which_the_lease_is_lost_is_killed() {
    let gate = Gate::default();
    gate.lease_lasts(0);

    let error = run(&gate, lasting(1200), shell("sleep 600")).await.unwrap().unwrap_err();

    assert!(!error.nothing_was_run());
    assert!(error.to_string().contains("was killed: changes are allowed only while we hold the lease"), "{error}");
}

#[tokio::test]
async fn nothing_begins_without_time() {
    let error = run(&Gate::default(), lasting(0), shell("true")).await.unwrap_err();

    assert!(matches!(error, StepError::NoLease(_)), "{error}");
}

fn lasting(ms: u64) -> Permit {
    Permit::until(Instant::now() + Duration::from_millis(ms))
}

fn shell(script: &str) -> Call {
    Call::new("the script", ["sh", "-c", script].map(String::from).to_vec(), Duration::from_secs(20))
}
