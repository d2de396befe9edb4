//! Tests the lease against the fake API server: of two daemons with separate state directories, only one may write.

use std::path::Path;
use std::time::Duration;

use understudy_actions::lease::{LeaseHolder, LeaseState};
use understudy_clients::kubernetes::{Timeouts, client};
use understudy_clients::tls::install_provider;
use understudy_config::Cluster;
use understudy_fakes::effects::Ledger;
use understudy_fakes::kube::{Kube, Timing};
use understudy_fakes::port::loopback;

const LASTS: Duration = Duration::from_secs(2);
const MARGIN: Duration = Duration::from_millis(500);

async fn server(directory: &Path) -> (Kube, kube::Client) {
    install_provider();
    let kube = Kube::start("b", loopback(), Timing::default(), Ledger::default()).await.expect("it starts");
    let path = directory.join("kubeconfig");
    std::fs::write(&path, kube.kubeconfig()).expect("it is written");
    let private = std::os::unix::fs::PermissionsExt::from_mode(0o600);
    std::fs::set_permissions(&path, private).expect("it is made private");
    let client = client(&Cluster::Kubeconfig(path), Timeouts::default()).await.expect("it is usable");
    (kube, client)
}

fn lease_holder(client: &kube::Client, holder: &str) -> LeaseHolder {
    LeaseHolder::new(client, "default", "understudy-nexus".into(), holder.into(), LASTS)
}

#[tokio::test]
async fn only_the_holder_may_write() {
    let directory = tempfile::tempdir().expect("there is a place");
    let (_kube, client) = server(directory.path()).await;
    let (one, other) = (lease_holder(&client, "one"), lease_holder(&client, "other"));

    assert!(matches!(one.turn().await, LeaseState::Ours { .. }));
    assert_eq!(other.turn().await, LeaseState::Theirs { holder: "one".into() });

    one.permit(MARGIN, 0).await.expect("it is ours");
    assert!(other.permit(MARGIN, 0).await.is_err());
}

#[tokio::test]
async fn a_process_from_the_same_directory_goes_on_at_once() {
    let directory = tempfile::tempdir().expect("there is a place");
    let (_kube, client) = server(directory.path()).await;
    assert!(matches!(lease_holder(&client, "one").turn().await, LeaseState::Ours { .. }));

    assert!(matches!(lease_holder(&client, "one").turn().await, LeaseState::Ours { .. }));
}

#[tokio::test]
async fn a_lease_is_taken_over_only_after_it_was_seen_unchanged_for_its_whole_time() {
    let directory = tempfile::tempdir().expect("there is a place");
    let (_kube, client) = server(directory.path()).await;
    let (one, other) = (lease_holder(&client, "one"), lease_holder(&client, "other"));
    assert!(matches!(one.turn().await, LeaseState::Ours { .. }));

    let began = std::time::Instant::now();
    while !matches!(other.turn().await, LeaseState::Ours { .. }) {
        tokio::task::yield_now().await;
    }

    assert!(began.elapsed() >= LASTS, "taken over after {:?}", began.elapsed());
    let refused = one.permit(MARGIN, 0).await.expect_err("it is the other's now");
    assert!(refused.to_string().contains("held by other"), "{refused}");
}

#[tokio::test]
async fn a_lease_that_cannot_be_read_grants_no_write() {
    let directory = tempfile::tempdir().expect("there is a place");
    let (kube, client) = server(directory.path()).await;
    let one = lease_holder(&client, "one");
    assert!(matches!(one.turn().await, LeaseState::Ours { .. }));

    kube.kill().await;

    assert!(one.permit(MARGIN, 0).await.is_err());
}

#[tokio::test]
async fn a_lease_that_ends_within_the_margin_grants_no_write() {
    let directory = tempfile::tempdir().expect("there is a place");
    let (_kube, client) = server(directory.path()).await;
    let one = lease_holder(&client, "one");
    assert!(matches!(one.turn().await, LeaseState::Ours { .. }));

    assert!(one.permit(LASTS, 0).await.is_err());
}

#[tokio::test]
async fn a_released_lease_is_free_at_once() {
    let directory = tempfile::tempdir().expect("there is a place");
    let (_kube, client) = server(directory.path()).await;
    let (one, other) = (lease_holder(&client, "one"), lease_holder(&client, "other"));
    assert!(matches!(one.turn().await, LeaseState::Ours { .. }));

    one.release().await;

    assert!(matches!(other.turn().await, LeaseState::Ours { .. }));
    assert!(one.permit(MARGIN, 0).await.is_err());
}
