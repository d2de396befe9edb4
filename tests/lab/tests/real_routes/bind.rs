//! BIND: compare-and-set with keys, other writers at the worst moment, slow secondaries, and unbound as a cache.

use std::sync::Arc;
use std::time::{Duration, Instant};

use understudy_core::Failure;

use crate::daemon::goes_there_and_back;
use crate::example;
use crate::servers::{NameServer, TTL, dig, overtake, rndc, signal};
use crate::steps::{A, B, Gate, KEY, OTHER, Update, WRONG_KEY, check, detail, failed};
use crate::support::until;

#[tokio::test]
#[ignore = "needs a real BIND"]
async fn a_real_server_switches_with_the_right_key_and_a_second_time_changes_nothing() {
    let bind = NameServer::primary().await;

    let first = Update::at(bind.address).run().await;
    let second = Update::at(bind.address).run().await;

    let expected = "nexus.example.net. pointed to 10.1.0.20 (ttl 4 s) and points to 10.2.0.20 (ttl 4 s) now";
    assert_eq!(detail(first), expected);
    assert_eq!(detail(second), "nexus.example.net. points to 10.2.0.20 already");
    assert_eq!(bind.addresses(), [B]);
}

#[tokio::test]
#[ignore = "needs a real BIND and a real unbound"]
async fn the_example_of_the_manual_for_bind_switches_and_proves() {
    let bind = NameServer::primary().await;
    let cache = NameServer::cache(&bind).await;
    let secret = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(secret.path(), KEY).unwrap();
    let instead = [
        ("10.2.0.53:53", bind.address.to_string()),
        ("192.0.2.53:53", cache.address.to_string()),
        ("/etc/understudy/secrets/tsig", secret.path().display().to_string()),
    ];
    let settings = example::settings("BIND", &instead.each_ref().map(|(written, real)| (*written, real.as_str())));

    goes_there_and_back(&settings, &|| bind.addresses().concat(), [A, B]).await;
    detail(example::switch(&settings, Arc::default()).await);

    // Its proof expects the addresses of `to`, without further settings.
    assert!(detail(example::prove(&settings).await).contains("answered with the address of sh"));
    assert_eq!(cache.addresses(), [B]);
}

#[tokio::test]
#[ignore = "needs a real BIND"]
async fn a_real_server_takes_keys_of_each_algorithm() {
    for (key_name, algorithm) in [("sha384", "hmac-sha384"), ("sha512", "hmac-sha512")] {
        let bind = NameServer::primary().await;

        detail(Update { key_name, algorithm, ..Update::at(bind.address) }.run().await);

        assert_eq!(bind.addresses(), [B], "{algorithm}");
    }
}

#[tokio::test]
#[ignore = "needs a real BIND"]
async fn a_real_server_switches_both_families_at_once() {
    let bind = NameServer::primary().await;
    let both = Update {
        name: "dual",
        from: "10.1.0.20, '2001:db8:1::20'",
        to: "10.2.0.20, '2001:db8:2::20'",
        ..Update::at(bind.address)
    };

    detail(both.run().await);

    assert_eq!(dig(bind.address, "dual.example.net", "A"), [B]);
    assert_eq!(dig(bind.address, "dual.example.net", "AAAA"), ["2001:db8:2::20"]);
}

#[tokio::test]
#[ignore = "needs a real BIND"]
async fn a_name_in_a_zone_that_is_signed_is_switched_as_any_other() {
    let bind = NameServer::primary_with("dnssec-policy default; inline-signing yes;").await;
    let nameserver = bind.address;
    let signed = async || (!signatures(nameserver).is_empty()).then_some(());
    until("the zone is signed", Duration::from_secs(20), signed).await;

    detail(Update::at(bind.address).run().await);

    let proven = detail(check(&format!("authoritative: ['{}'], within: 2s", bind.address), Arc::default()).await);
    assert!(proven.contains("answered with the address of sh"), "{proven}");
    until("the new answer is signed", Duration::from_secs(20), signed).await;
}

#[tokio::test]
#[ignore = "needs a real BIND"]
async fn a_real_server_refuses_a_wrong_and_an_unknown_key_and_the_step_names_each() {
    let bind = NameServer::primary().await;

    let wrong = failed(Update { key: WRONG_KEY, ..Update::at(bind.address) }.run().await);
    let unknown = failed(Update { key_name: "stranger", ..Update::at(bind.address) }.run().await);
    let algorithm = failed(Update { algorithm: "hmac-sha512", ..Update::at(bind.address) }.run().await);

    assert_eq!(wrong.0, Failure::Permanent);
    assert!(wrong.1.contains("the signature is wrong"), "{}", wrong.1);
    assert_eq!(unknown.0, Failure::Permanent);
    assert!(unknown.1.contains("does not know the TSIG key stranger"), "{}", unknown.1);
    assert_eq!(algorithm.0, Failure::Permanent);
    assert!(algorithm.1.contains("the TSIG key understudy with this algorithm"), "{}", algorithm.1);
    assert_eq!(bind.addresses(), [A]);
}

#[tokio::test]
#[ignore = "needs a real BIND"]
async fn a_name_that_a_key_may_not_update_stays_as_it_is() {
    let bind = NameServer::primary().await;

    let (failure, message) = failed(Update { name: "fixed", ..Update::at(bind.address) }.run().await);

    assert_eq!(failure, Failure::Permanent);
    assert!(message.contains("allowed to update this name"), "{message}");
}

#[tokio::test]
#[ignore = "needs a real BIND"]
async fn a_zone_that_is_frozen_is_not_updated_and_the_next_attempt_after_the_thaw_is() {
    let bind = NameServer::primary().await;
    bind.rndc(&["freeze", "example.net"]);

    let (_, message) = failed(Update::at(bind.address).run().await);
    let frozen = bind.addresses();
    bind.rndc(&["thaw", "example.net"]);
    detail(Update::at(bind.address).run().await);

    assert!(message.contains("it answered Query Refused"), "{message}");
    assert!(message.contains("frozen"), "{message}");
    assert_eq!((frozen, bind.addresses()), (vec![A.to_owned()], vec![B.to_owned()]));
}

#[tokio::test]
#[ignore = "needs a real BIND"]
async fn a_name_that_points_elsewhere_stops_the_step_before_it_asks_for_a_permit() {
    let bind = NameServer::primary().await;
    overtake(bind.address, &replaced_by(OTHER));
    let gate = Arc::new(Gate::default());

    let (failure, stale) = failed(Update::at(bind.address).run_with(gate.clone()).await);
    let (_, alias) = failed(Update { name: "alias", ..Update::at(bind.address) }.run_with(gate.clone()).await);
    let (_, nothing) = failed(Update { name: "nobody", ..Update::at(bind.address) }.run_with(gate.clone()).await);

    assert_eq!(failure, Failure::Permanent);
    assert!(stale.contains("points to 10.3.0.20, which is neither gz (10.1.0.20) nor sh (10.2.0.20)"), "{stale}");
    assert!(alias.contains("points to alias of nexus.example.net."), "{alias}");
    assert!(nothing.contains("points to nothing"), "{nothing}");
    assert_eq!(gate.permits(), 0);
    assert_eq!(bind.addresses(), [OTHER]);
}

#[tokio::test]
#[ignore = "needs a real BIND"]
async fn whatever_a_second_writer_does_between_read_and_write_wins_at_a_real_server() {
    let name = "nexus.example.net";
    for (lines, left) in [
        (replaced_by(OTHER), vec![OTHER]),
        (format!("update add {name} 60 A {OTHER}"), vec![A, OTHER]),
        (format!("update delete {name} A"), vec![]),
        (format!("update delete {name} A\nupdate add {name} 60 CNAME ns.example.net"), vec!["127.0.0.1"]),
    ] {
        let bind = NameServer::primary().await;
        let (server, said) = (bind.address, lines.clone());
        let overtaken = Gate::before_the_write(move || overtake(server, &said));

        let (failure, message) = failed(Update::at(bind.address).run_with(overtaken).await);
        let again = failed(Update::at(bind.address).run().await);

        assert_eq!(failure, Failure::Transient, "{lines}: {message}");
        assert!(message.contains("was changed since it was read"), "{lines}: {message}");
        assert_eq!(again.0, Failure::Permanent, "{lines}");
        assert!(again.1.contains("which is neither gz (10.1.0.20) nor sh"), "{lines}: {}", again.1);
        let mut found = bind.addresses();
        found.sort();
        assert_eq!(found, left, "{lines}");
    }
}

#[tokio::test]
#[ignore = "needs a real BIND"]
async fn a_second_writer_that_switched_to_the_standby_has_done_the_work() {
    let bind = NameServer::primary().await;
    let server = bind.address;
    let overtaken = Gate::before_the_write(move || overtake(server, &replaced_by(B)));

    let (failure, _) = failed(Update::at(bind.address).run_with(overtaken).await);
    let again = detail(Update::at(bind.address).run().await);

    assert_eq!(failure, Failure::Transient);
    assert_eq!(again, "nexus.example.net. points to 10.2.0.20 already");
}

#[tokio::test]
#[ignore = "needs a real BIND"]
async fn an_update_whose_answer_is_lost_is_unknown_and_the_next_attempt_finds_it_done() {
    let bind = NameServer::primary().await;
    let process = bind.started.process();
    let frozen = Gate::before_the_write(move || signal(process, "STOP"));

    let (failure, message) = failed(Update::at(bind.address).run_with(frozen).await);
    signal(process, "CONT");
    let done = async || (bind.addresses() == [B]).then_some(());
    until("the server takes what lay before it", Duration::from_secs(10), done).await;
    let again = detail(Update::at(bind.address).run().await);

    assert_eq!(failure, Failure::Unknown, "{message}");
    assert!(message.contains("no answer from the DNS server"), "{message}");
    assert_eq!(again, "nexus.example.net. points to 10.2.0.20 already");
}

#[tokio::test]
#[ignore = "needs a real BIND"]
async fn a_server_that_is_killed_after_the_update_still_has_it_after_a_restart() {
    let mut bind = NameServer::primary().await;

    detail(Update::at(bind.address).run().await);
    bind.kill_and_start_again().await;

    assert_eq!(bind.addresses(), [B]);
}

#[tokio::test]
#[ignore = "needs a real BIND"]
async fn a_real_secondary_accepts_no_update_and_is_distinguished_from_the_primary() {
    let bind = NameServer::primary().await;
    let secondary = NameServer::secondary(&bind, "").await;

    let (_, message) = failed(Update::at(secondary.address).run().await);

    assert!(message.contains("is the server the zone's primary?"), "{message}");
    assert_eq!(bind.addresses(), [A]);
}

#[tokio::test]
#[ignore = "needs a real BIND"]
async fn a_secondary_that_forwards_updates_is_waited_for_until_it_has_fetched_its_own() {
    let bind = NameServer::primary().await;
    let secondary = NameServer::secondary(&bind, "allow-update-forwarding { any; };").await;
    let files = secondary.started.path();
    let told = Gate::while_it_waits(move || rndc(&files, &["retransfer", "example.net"]));

    detail(Update::at(secondary.address).run_with(told).await);

    assert_eq!(bind.addresses(), [B]);
    assert_eq!(secondary.addresses(), [B]);
}

#[tokio::test]
#[ignore = "needs a real BIND"]
async fn a_secondary_that_lags_behind_keeps_the_route_unproven_and_is_named() {
    let bind = NameServer::primary().await;
    let secondary = NameServer::secondary(&bind, "").await;
    detail(Update::at(bind.address).run().await);
    let both = format!("authoritative: ['{}', '{}']", bind.address, secondary.address);
    let files = secondary.started.path();
    let caught_up = Gate::while_it_waits(move || rndc(&files, &["retransfer", "example.net"]));

    let (failure, lagging) = failed(check(&format!("{both}, within: 2s"), Arc::default()).await);
    let proven = detail(check(&format!("{both}, within: 15s"), caught_up).await);

    assert_eq!(failure, Failure::Transient);
    let named = format!("authoritative server {} answers with 10.1.0.20", secondary.address);
    assert!(lagging.contains(&named), "{lagging}");
    assert!(!lagging.contains(&format!("authoritative server {}", bind.address)), "{lagging}");
    assert!(proven.contains("answered with the address of sh"), "{proven}");
}

#[tokio::test]
#[ignore = "needs a real BIND"]
async fn a_secondary_that_is_down_keeps_the_route_unproven() {
    let bind = NameServer::primary().await;
    let secondary = NameServer::secondary(&bind, "").await;
    detail(Update::at(bind.address).run().await);
    secondary.started.freeze();

    let both = format!("authoritative: ['{}', '{}'], within: 4s", bind.address, secondary.address);
    let (_, message) = failed(check(&both, Arc::default()).await);

    assert!(message.contains(&format!("authoritative server {} gives no answer", secondary.address)), "{message}");
}

#[tokio::test]
#[ignore = "needs a real BIND and a real unbound"]
async fn a_resolver_is_no_authority_neither_for_the_switch_nor_for_the_proof() {
    let bind = NameServer::primary().await;
    let cache = NameServer::cache(&bind).await;

    let (failure, switch) = failed(Update::at(cache.address).run().await);
    detail(Update::at(bind.address).run().await);
    let (_, proof) = failed(check(&format!("authoritative: ['{}'], within: 2s", cache.address), Arc::default()).await);

    assert_eq!(failure, Failure::Permanent);
    assert!(switch.contains("is not authoritative for nexus.example.net."), "{switch}");
    assert!(proof.contains("without authority"), "{proof}");
}

#[tokio::test]
#[ignore = "needs a real BIND and a real unbound"]
async fn a_real_cache_is_followed_until_its_time_to_live_is_over() {
    let bind = NameServer::primary().await;
    let cache = NameServer::cache(&bind).await;
    assert_eq!(cache.addresses(), [A], "the cache is filled before the switch");
    let filled = Instant::now();
    detail(Update::at(bind.address).run().await);
    assert_eq!(cache.addresses(), [A], "a cache goes on answering with A");
    let servers = format!("authoritative: ['{}'], resolvers: ['{}']", bind.address, cache.address);

    let early = detail(check(&format!("{servers}, within: 1s"), Arc::default()).await);
    let late = detail(check(&format!("{servers}, within: 20s"), Arc::default()).await);

    // A cache must not delay the step: users without it already reach the new site.
    assert!(early.contains(&format!("resolver {} answers with {A} for", cache.address)), "{early}");
    assert!(late.contains(&format!("resolver {} answers with the address of sh", cache.address)), "{late}");
    assert_eq!(cache.addresses(), [B]);
    let after = filled.elapsed();
    println!("measured: a cache of {TTL:?} forgot the old address {after:.1?} after it had learnt it");
    assert!(after >= TTL - Duration::from_secs(1), "{after:?}");
}

fn replaced_by(address: &str) -> String {
    format!("update delete nexus.example.net A\nupdate add nexus.example.net 60 A {address}")
}

/// The signatures of the addresses of the name under test.
fn signatures(server: std::net::SocketAddr) -> String {
    let (at, port) = (format!("@{}", server.ip()), server.port().to_string());
    let asked =
        std::process::Command::new("dig").args([&at, "-p", &port, "+short", "nexus.example.net", "RRSIG"]).output();
    String::from_utf8(asked.unwrap().stdout).unwrap().lines().filter(|line| line.starts_with("A ")).collect()
}
