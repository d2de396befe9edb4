//! HAProxy by its runtime socket and nginx by a reload, each behind the hook of `deploy/routes`.

use std::sync::Arc;
use std::time::{Duration, Instant};

use tokio::time::timeout;
use understudy_core::Failure;

use crate::daemon::goes_there_and_back;
use crate::example::switch;
use crate::proxy::{BOTH, Kind, NEXUS, Proxy, Upload};
use crate::servers::{PATIENCE, signal};
use crate::steps::{Gate, check_nonce, detail, failed};

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a real HAProxy and a real nginx"]
async fn traffic_is_routed_to_the_standby_and_a_repeat_or_a_restart_changes_nothing() {
    for kind in BOTH {
        let mut proxy = Proxy::start(kind).await;
        assert_eq!(proxy.points_to().as_deref(), Some("primary-a"), "{kind:?}");
        let settings = proxy.example();
        let gate = Arc::new(Gate::default());

        goes_there_and_back(&settings.text, &|| proxy.points_to().unwrap(), ["primary-a", "standby-b"]).await;
        let began = Instant::now();
        let first = detail(switch(&settings.text, Arc::default()).await);
        println!("measured: {kind:?} switched in {:.0?}", began.elapsed());
        let after = proxy.points_to();
        let second = detail(switch(&settings.text, gate.clone()).await);
        proxy.kill_and_start_again().await;

        assert!(first.contains("pointed to primary-a and points to standby-b now"), "{kind:?}: {first}");
        assert_eq!(after.as_deref(), Some("standby-b"), "{kind:?}");
        assert!(second.contains("points to standby-b already"), "{kind:?}: {second}");
        assert_eq!(gate.permits(), 0, "{kind:?}");
        assert_eq!(proxy.points_to().as_deref(), Some("standby-b"), "{kind:?} after a restart");
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a real HAProxy and a real nginx"]
async fn the_nonce_is_found_after_the_switch_and_users_see_the_header_of_nexus() {
    for kind in BOTH {
        let proxy = Proxy::start(kind).await;

        let (failure, message) = failed(check_nonce(proxy.users, "1s").await);
        detail(switch(&proxy.example().text, Arc::default()).await);
        let proven = detail(check_nonce(proxy.users, "20s").await);

        assert_eq!(failure, Failure::Transient, "{kind:?}: {message}");
        assert!(message.contains("has different content"), "{kind:?}: {message}");
        assert!(proven.contains("the nonce came back through"), "{kind:?}: {proven}");
        assert_eq!(proxy.server(), NEXUS, "{kind:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a real HAProxy and a real nginx"]
async fn an_upload_in_progress_to_the_old_site_fails_visibly() {
    for kind in BOTH {
        let mut proxy = Proxy::start(kind).await;
        let upload = proxy.begin_upload();
        assert_eq!(timeout(PATIENCE, proxy.a.uploads.recv()).await.unwrap(), Some(Upload::Began), "{kind:?}");

        detail(switch(&proxy.example().text, Arc::default()).await);

        let end = timeout(Duration::from_secs(5), proxy.a.uploads.recv()).await;
        assert_eq!(end.unwrap_or_else(|_| panic!("{kind:?} goes on leading it to A")), Some(Upload::Cut), "{kind:?}");
        let told = tokio::task::spawn_blocking(|| upload.answer()).await.unwrap();
        assert!(!told.contains(" 2"), "{kind:?} said {told}");
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a real HAProxy and a real nginx"]
async fn a_hook_takes_no_switch_that_is_signed_with_another_secret_or_with_none() {
    for kind in BOTH {
        let proxy = Proxy::start(kind).await;

        let (failure, message) = failed(switch(&proxy.example_with("another").text, Arc::default()).await);
        let unsigned = proxy.unsigned_switch();

        assert_eq!(failure, Failure::Permanent, "{kind:?}");
        assert!(message.contains("401") && message.contains("is it the same secret?"), "{kind:?}: {message}");
        assert!(unsigned.ends_with(" 401"), "{kind:?}: {unsigned}");
        assert_eq!(proxy.points_to().as_deref(), Some("primary-a"), "{kind:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a real HAProxy and a real nginx"]
async fn a_proxy_that_points_elsewhere_stops_the_step_before_it_asks_for_a_permit() {
    for kind in BOTH {
        let proxy = Proxy::start(kind).await;
        proxy.other_writer()("maintenance");
        let gate = Arc::new(Gate::default());

        let (failure, message) = failed(switch(&proxy.example().text, gate.clone()).await);

        assert_eq!(failure, Failure::Permanent, "{kind:?}");
        assert!(message.contains("points to \"maintenance\", which is neither gz"), "{kind:?}: {message}");
        assert_eq!(gate.permits(), 0, "{kind:?}");
        // Users reach no site, and in particular not the old one.
        assert_eq!(proxy.points_to(), None, "{kind:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a real HAProxy and a real nginx"]
async fn a_second_writer_between_read_and_write_wins_at_the_hook() {
    for kind in BOTH {
        let proxy = Proxy::start(kind).await;
        let settings = proxy.example();
        let other = proxy.other_writer();
        let overtaken = Gate::before_the_write(move || other("maintenance"));

        let (failure, message) = failed(switch(&settings.text, overtaken).await);
        let again = failed(switch(&settings.text, Arc::default()).await);

        assert_eq!(failure, Failure::Transient, "{kind:?}: {message}");
        assert!(message.contains("it leads to maintenance, and not to primary-a any more"), "{kind:?}: {message}");
        assert_eq!(again.0, Failure::Permanent, "{kind:?}: {}", again.1);
        assert_eq!(proxy.points_to(), None, "{kind:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a real HAProxy and a real nginx"]
async fn a_hook_whose_answer_is_lost_is_unknown_and_the_next_attempt_finds_the_work_done() {
    for kind in BOTH {
        let proxy = Proxy::start(kind).await;
        let settings = proxy.example();
        let hook = proxy.hook.process();
        let frozen = Gate::before_the_write(move || signal(hook, "STOP"));

        let (failure, message) = failed(switch(&settings.text, frozen).await);
        signal(hook, "CONT");
        let again = detail(switch(&settings.text, Arc::default()).await);

        assert_eq!(failure, Failure::Unknown, "{kind:?}: {message}");
        assert!(again.contains("standby-b"), "{kind:?}: {again}");
        assert_eq!(proxy.points_to().as_deref(), Some("standby-b"), "{kind:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a real HAProxy and a real nginx"]
async fn a_proxy_that_is_frozen_cannot_be_read_and_nothing_is_sent() {
    for kind in BOTH {
        let proxy = Proxy::start(kind).await;
        let settings = proxy.example();
        proxy.started.freeze();
        let gate = Arc::new(Gate::default());

        let (failure, message) = failed(switch(&settings.text, gate.clone()).await);
        signal(proxy.started.process(), "CONT");

        assert_eq!(failure, Failure::Transient, "{kind:?}: {message}");
        assert!(message.contains("503"), "{kind:?}: {message}");
        assert_eq!(gate.permits(), 0, "{kind:?}");
        detail(switch(&settings.text, Arc::default()).await);
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a real nginx"]
async fn a_configuration_that_nginx_refuses_leaves_the_file_and_the_users_where_they_were() {
    let mut proxy = Proxy::start(Kind::Nginx).await;
    proxy.break_its_configuration();

    let (failure, message) = failed(switch(&proxy.example().text, Arc::default()).await);

    assert_eq!(failure, Failure::Unknown, "{message}");
    assert!(message.contains("nginx refused to lead to standby-b"), "{message}");
    assert_eq!(proxy.points_to().as_deref(), Some("primary-a"));
    proxy.repair_its_configuration();
    proxy.kill_and_start_again().await;
    assert_eq!(proxy.points_to().as_deref(), Some("primary-a"), "the file is as it was");
}
