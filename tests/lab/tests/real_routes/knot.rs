//! Knot DNS, with the rights that the manual gives to the key.

use std::sync::Arc;

use understudy_core::Failure;

use crate::daemon::goes_there_and_back;
use crate::example::{self, MANUAL};
use crate::servers::{NameServer, Started, TTL, dig, directory, free_address, overtake, words};
use crate::steps::{A, B, Gate, KEY, OTHER, Update, WRONG_KEY, detail, failed};

#[tokio::test]
#[ignore = "needs a real Knot and a real unbound"]
async fn the_daemon_plays_the_settings_of_the_manual_at_knot() {
    let knot = start().await;
    let cache = NameServer::cache(&knot).await;
    let secret = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(secret.path(), KEY).unwrap();
    let instead = [
        ("10.2.0.53:53", knot.address.to_string()),
        ("192.0.2.53:53", cache.address.to_string()),
        ("/etc/understudy/secrets/tsig", secret.path().display().to_string()),
    ];
    let settings = example::settings("BIND", &instead.each_ref().map(|(written, real)| (*written, real.as_str())));

    let preflight = crate::round_trip::preflight(crate::steps::context_of(
        understudy_core::Step::Route(0),
        &settings,
        Arc::default(),
    ))
    .await;
    goes_there_and_back(&settings, &|| knot.addresses().concat(), [A, B]).await;

    assert!(preflight.contains(A) && !preflight.contains("refuse"), "{preflight}");
}

#[tokio::test]
#[ignore = "needs a real Knot"]
async fn knot_switches_to_an_alias_and_back() {
    let knot = start().await;

    detail(Update { to: "sh.example.org", ..Update::at(knot.address) }.run().await);
    let of_alias = knot.addresses();
    detail(Update { from: "sh.example.org", ..Update::at(knot.address) }.run().await);

    assert_eq!((of_alias, knot.addresses()), (vec![], vec![B.to_owned()]));
}

#[tokio::test]
#[ignore = "needs a real Knot"]
async fn knot_refuses_a_wrong_key_an_unknown_key_and_another_name() {
    let knot = start().await;
    let at = Update::at(knot.address);

    for update in [Update { key: WRONG_KEY, ..at }, Update { key_name: "nobody", ..at }, Update { name: "fixed", ..at }]
    {
        let (failure, message) = failed(update.run().await);

        assert_eq!(failure, Failure::Permanent, "{message}");
        assert!(message.contains("key"), "{message}");
    }
    assert_eq!([knot.addresses(), dig(knot.address, "fixed.example.net", "A")], [[A], [A]]);
}

#[tokio::test]
#[ignore = "needs a real Knot"]
async fn a_second_writer_between_read_and_update_wins_at_knot() {
    let knot = start().await;
    let server = knot.address;
    let overtaken =
        Gate::before_the_write(move || overtake(server, &format!("update add nexus.example.net 60 A {OTHER}")));

    let (failure, message) = failed(Update::at(server).run_with(overtaken).await);

    assert_eq!(failure, Failure::Transient, "{message}");
    assert!(message.contains("was changed since it was read"), "{message}");
    assert!(!knot.addresses().contains(&B.to_owned()));
}

async fn start() -> NameServer {
    let (directory, address) = (directory(), free_address());
    let path = directory.path().display().to_string();
    let section = MANUAL.split("\n## Knot\n").nth(1).expect("the manual has a recipe");
    let recipe = section.split("```text\n").nth(1).and_then(|rest| rest.split("```").next()).expect("it has knot.conf");
    let recipe = example::put(
        recipe,
        &[
            (
                "secret: SECRET\n",
                &format!("secret: {KEY}\n  - id: other\n    algorithm: hmac-sha256\n    secret: {WRONG_KEY}\n"),
            ),
            ("\nacl:\n", "\nacl:\n  - id: other\n    key: other\n    action: update\n"),
            ("acl: [understudy]", &format!("acl: [understudy, other]\n    storage: {path}")),
        ],
    );
    let (ip, port, ttl) = (address.ip(), address.port(), TTL.as_secs());
    let settings = format!("server:\n  listen: {ip}@{port}\n  rundir: {path}\ndatabase:\n  storage: {path}\n{recipe}");
    let zone = format!(
        "$TTL {ttl}\n@ SOA ns hostmaster 1 3600 3600 86400 {ttl}\n@ NS ns\nns A 127.0.0.1\nnexus A {A}\nfixed A {A}\n"
    );
    std::fs::write(directory.path().join("knot.conf"), settings).unwrap();
    std::fs::write(directory.path().join("example.net.zone"), zone).unwrap();
    NameServer::answering(Started::new(directory, words(&["knotd", "-c", &format!("{path}/knot.conf")])), address).await
}
