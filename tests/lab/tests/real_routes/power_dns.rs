//! PowerDNS: its HTTP API by webhook, and its DNS updates.

use std::net::SocketAddr;
use std::path::Path;
use std::process::Command;
use std::sync::Arc;

use understudy_core::Failure;

use crate::daemon::goes_there_and_back;
use crate::example::{prove, settings, switch};
use crate::servers::{NameServer, PATIENCE, Started, TTL, dig, directory, done, free_address, overtake, signal, words};
use crate::steps::{A, B, Gate, KEY, OTHER, Update, WRONG_KEY, detail, failed};
use crate::support::until;

const API_KEY: &str = "the key of the api";
const NAME: &str = "nexus.example.net";

#[tokio::test]
#[ignore = "needs a real PowerDNS and a real unbound"]
async fn the_daemon_plays_the_recipe_for_the_api() {
    let power = PowerDns::start(&[]).await;
    let cache = NameServer::cache(&power.server).await;
    let settings = power.example(API_KEY, &cache);

    goes_there_and_back(&settings.text, &|| power.server.addresses().concat(), [A, B]).await;
}

#[tokio::test]
#[ignore = "needs a real PowerDNS and a real unbound"]
async fn power_dns_is_switched_by_its_api_and_proven_past_a_cache_and_a_second_time_changes_nothing() {
    let power = PowerDns::start(&[]).await;
    let cache = NameServer::cache(&power.server).await;
    assert_eq!(cache.addresses(), [A], "the cache is filled before the switch");
    let settings = power.example(API_KEY, &cache);

    let first = detail(switch(&settings.text, Arc::default()).await);
    let proof = detail(prove(&settings.text).await);
    let gate = Arc::new(Gate::default());
    let second = detail(switch(&settings.text, gate.clone()).await);

    assert!(first.contains(&format!("pointed to {A} and points to {B} now")), "{first}");
    assert!(proof.contains(&format!("resolver {} answers with the address of sh", cache.address)), "{proof}");
    assert!(second.contains("already"), "{second}");
    assert_eq!(gate.permits(), 0);
    assert_eq!(cache.addresses(), [B]);
}

#[tokio::test]
#[ignore = "needs a real PowerDNS and a real unbound"]
async fn a_wrong_api_key_is_refused_and_never_shown() {
    let power = PowerDns::start(&[]).await;
    let settings = power.example("not the key", &power.server);

    let (failure, message) = failed(switch(&settings.text, Arc::default()).await);

    assert_eq!(failure, Failure::Permanent);
    assert!(message.contains("401 Unauthorized"), "{message}");
    assert!(!message.contains("not the key"), "{message}");
    assert_eq!(power.server.addresses(), [A]);
}

#[tokio::test]
#[ignore = "needs a real PowerDNS"]
async fn an_unknown_address_stops_the_step_before_anything_is_sent() {
    let power = PowerDns::start(&[]).await;
    set(power.api, &[OTHER]);
    let settings = power.example(API_KEY, &power.server);
    let gate = Arc::new(Gate::default());

    let (failure, message) = failed(switch(&settings.text, gate.clone()).await);

    assert_eq!(failure, Failure::Permanent);
    assert!(message.contains("which is neither gz"), "{message}");
    assert_eq!(gate.permits(), 0);
}

#[tokio::test]
#[ignore = "needs a real PowerDNS"]
async fn the_api_compares_nothing_so_that_a_second_writer_between_read_and_write_is_overwritten() {
    let power = PowerDns::start(&[]).await;
    let settings = power.example(API_KEY, &power.server);
    let (api, server) = (power.api, power.server.address);
    let overtaken = Gate::before_the_write(move || {
        set(api, &[OTHER]);
        assert_eq!(dig(server, NAME, "A"), [OTHER]);
    });

    detail(switch(&settings.text, overtaken).await);

    // Why the manual prefers `dns_update` if there are other writers.
    assert_eq!(power.server.addresses(), [B]);
}

#[tokio::test]
#[ignore = "needs a real PowerDNS"]
async fn an_api_that_does_not_answer_the_switch_is_unknown_and_the_next_attempt_finds_it_done() {
    let power = PowerDns::start(&[]).await;
    let settings = power.example(API_KEY, &power.server);
    let process = power.server.started.process();

    let frozen = Gate::before_the_write(move || signal(process, "STOP"));
    let (failure, message) = failed(switch(&settings.text, frozen).await);
    signal(process, "CONT");
    let done = async || (power.server.addresses() == [B]).then_some(());
    until("the server takes what lay before it", PATIENCE, done).await;
    let again = detail(switch(&settings.text, Arc::default()).await);

    assert_eq!(failure, Failure::Unknown, "{message}");
    assert!(again.contains("already"), "{again}");
}

#[tokio::test]
#[ignore = "needs a real PowerDNS"]
async fn power_dns_takes_a_dns_update_and_a_second_time_changes_nothing() {
    let power = PowerDns::start(&[]).await;

    let first = detail(Update::at(power.server.address).run().await);
    let second = detail(Update::at(power.server.address).run().await);

    assert_eq!(first, "nexus.example.net. pointed to 10.1.0.20 (ttl 4 s) and points to 10.2.0.20 (ttl 4 s) now");
    assert_eq!(second, "nexus.example.net. points to 10.2.0.20 already");
    assert_eq!(power.server.addresses(), [B]);
}

#[tokio::test]
#[ignore = "needs a real PowerDNS"]
async fn power_dns_switches_an_alias_and_a_name_of_a_wildcard() {
    let power = PowerDns::start(&[]).await;
    let server = power.server.address;
    overtake(server, &format!("update add *.example.net 4 A {A}\nupdate add www.example.net 4 CNAME gz.example.org"));

    detail(Update { name: "docker", ..Update::at(server) }.run().await);
    detail(Update { name: "www", from: "gz.example.org", to: "sh.example.org", ..Update::at(server) }.run().await);
    detail(Update { name: "www", from: "sh.example.org", to: B, ..Update::at(server) }.run().await);

    let addresses =
        ["docker", "www", "other"].map(|name| crate::servers::dig(server, &format!("{name}.example.net"), "A"));
    assert_eq!(addresses, [[B], [B], [A]]);
}

#[tokio::test]
#[ignore = "needs a real PowerDNS"]
async fn power_dns_refuses_a_wrong_and_an_unknown_key() {
    let power = PowerDns::start(&[]).await;

    let wrong = failed(Update { key: WRONG_KEY, ..Update::at(power.server.address) }.run().await);
    let unknown = failed(Update { key_name: "stranger", ..Update::at(power.server.address) }.run().await);

    for (failure, message) in [wrong, unknown] {
        assert_eq!(failure, Failure::Permanent, "{message}");
        // Unlike BIND it does not say which, and gives the same answer to a wrong clock.
        assert!(message.contains("is the key right"), "{message}");
    }
    assert_eq!(power.server.addresses(), [A]);
}

#[tokio::test]
#[ignore = "needs a real PowerDNS"]
async fn a_name_server_whose_clock_is_wrong_refuses_and_the_step_says_why() {
    let power = PowerDns::start(&["faketime", "-f", "-10m"]).await;

    let (failure, message) = failed(Update::at(power.server.address).run().await);

    assert_eq!(failure, Failure::Permanent, "{message}");
    assert!(message.contains("do both clocks agree"), "{message}");
    assert_eq!(power.server.addresses(), [A]);
}

#[tokio::test]
#[ignore = "needs a real PowerDNS"]
async fn whatever_a_second_writer_does_between_read_and_update_wins_at_power_dns() {
    for lines in [
        format!("update delete {NAME} A\nupdate add {NAME} 60 A {OTHER}"),
        format!("update add {NAME} 60 A {OTHER}"),
        format!("update delete {NAME} A"),
        format!("update add {NAME} 60 AAAA 2001:db8:3::20"),
    ] {
        let power = PowerDns::start(&[]).await;
        let (server, said) = (power.server.address, lines.clone());
        let overtaken = Gate::before_the_write(move || overtake(server, &said));

        let (failure, message) = failed(Update::at(server).run_with(overtaken).await);

        assert_eq!(failure, Failure::Transient, "{lines}: {message}");
        assert!(message.contains("was changed since it was read"), "{lines}: {message}");
        assert!(!power.server.addresses().contains(&B.to_owned()), "{lines}");
    }
}

/// PowerDNS with its own database, its API and its DNS updates.
struct PowerDns {
    server: NameServer,
    api: SocketAddr,
}

/// Settings, and the secret that they refer to.
struct Example {
    text: String,
    _secret: tempfile::NamedTempFile,
}

impl PowerDns {
    /// Starts it through the program `through`.
    async fn start(through: &[&str]) -> Self {
        let (directory, address, api) = (directory(), free_address(), free_address());
        let path = directory.path();
        let settings = format!(
            "launch=gsqlite3\ngsqlite3-database={path}/zones.db\nlocal-address={ip}\nlocal-port={port}\nsocket-dir={path}\n\
             api=yes\napi-key={API_KEY}\nwebserver=yes\nwebserver-address={api_ip}\nwebserver-port={api_port}\n\
             dnsupdate=yes\nallow-dnsupdate-from=127.0.0.0/8\nsecurity-poll-suffix=\n",
            path = path.display(),
            ip = address.ip(),
            port = address.port(),
            api_ip = api.ip(),
            api_port = api.port(),
        );
        std::fs::write(path.join("pdns.conf"), settings).unwrap();
        let schema = "/usr/share/doc/pdns-backend-sqlite3/schema.sqlite3.sql";
        let fill = "import sqlite3, sys; sqlite3.connect(sys.argv[1]).executescript(open(sys.argv[2]).read())";
        done(Command::new("python3").args(["-c", fill, &format!("{}/zones.db", path.display()), schema]));
        util(path, &["create-zone", "example.net", "ns.example.net"]);
        util(path, &["add-record", "example.net", "ns", "A", "3600", "127.0.0.1"]);
        util(path, &["import-tsig-key", "understudy", "hmac-sha256", KEY]);
        util(path, &["import-tsig-key", "other", "hmac-sha256", WRONG_KEY]);
        util(path, &["set-meta", "example.net", "TSIG-ALLOW-DNSUPDATE", "understudy", "other"]);
        util(path, &["add-record", "example.net", "nexus", "A", &TTL.as_secs().to_string(), A]);
        let files = format!("--config-dir={}", path.display());
        let command = words(&[through, &["pdns_server", "--daemon=no", "--guardian=no", &files]].concat());
        Self { server: NameServer::answering(Started::new(directory, command), address).await, api }
    }

    /// The example of the manual, with this server's addresses and this key.
    fn example(&self, api_key: &str, cache: &NameServer) -> Example {
        let secret = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(secret.path(), api_key).unwrap();
        let text = settings(
            "PowerDNS by its HTTP API",
            &[
                ("10.2.0.53:8081", &self.api.to_string()),
                ("10.2.0.53:53", &self.server.address.to_string()),
                ("192.0.2.53:53", &cache.address.to_string()),
                ("/etc/understudy/secrets/pdns-api-key", &secret.path().display().to_string()),
            ],
        );
        Example { text, _secret: secret }
    }
}

/// A change by another writer, through the API.
fn set(api: SocketAddr, addresses: &[&str]) {
    let records: Vec<String> =
        addresses.iter().map(|address| format!("{{\"content\":\"{address}\",\"disabled\":false}}")).collect();
    let change = format!(
        "{{\"rrsets\":[{{\"name\":\"{NAME}.\",\"type\":\"A\",\"ttl\":60,\"changetype\":\"REPLACE\",\"records\":[{}]}}]}}",
        records.join(",")
    );
    let zone = format!("http://{api}/api/v1/servers/localhost/zones/example.net.");
    done(Command::new("curl").args([
        "-fsS",
        "-X",
        "PATCH",
        "-H",
        &format!("x-api-key: {API_KEY}"),
        "-d",
        &change,
        &zone,
    ]));
}

fn util(files: &Path, words: &[&str]) {
    done(Command::new("pdnsutil").arg(format!("--config-dir={}", files.display())).args(words));
}
