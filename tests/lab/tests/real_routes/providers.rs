//! The kind `external_dns` on the webhook server of external-dns, and the recipe for Route 53 on moto with the real `aws`.
//!
//! `tests/run providers` builds and installs them. CI does not run these tests.

use std::net::{SocketAddr, TcpStream};
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;

use serde_json::{Value, json};
use understudy_actions::run;
use understudy_core::{Failure, RunKind, Step};

use crate::daemon::is_killed_in_both_directions;
use crate::example;
use crate::round_trip::{Relay, RoundTrip, is_http_write, preflight};
use crate::servers::{PATIENCE, Started, directory, done, free_address, words};
use crate::steps::{A, B, Gate, OTHER, context_of, detail, failed};
use crate::support::until;

const NAME: &str = "nexus.example.net";

fn part(variable: &str, program: &str) -> String {
    format!("{}/{program}", std::env::var(variable).expect("tests/run sets it"))
}

async fn listening(command: &[&str], address: SocketAddr) -> Started {
    let started = Started::new(directory(), words(command));
    until("the server listens", 3 * PATIENCE, async || TcpStream::connect(address).ok()).await;
    started
}

async fn provider() -> (Started, SocketAddr) {
    let (program, address) = (part("UNDERSTUDY_EXTERNAL_DNS", "webhook-server"), free_address());
    (listening(&[&program, &address.to_string(), "example.net"], address).await, address)
}

fn records(provider: SocketAddr) -> Vec<Value> {
    let all = done(Command::new("curl").args(["-fsS", &format!("http://{provider}/records")]));
    let mut all: Vec<Value> = serde_json::from_str(&all).unwrap();
    all.sort_by_key(|record| record["setIdentifier"].to_string());
    all
}

fn change(provider: SocketAddr, changes: &Value) {
    done(Command::new("curl").args(["-fsS", "-d", &changes.to_string(), &format!("http://{provider}/records")]));
}

fn record(value: &str, line: &str) -> Value {
    let kind = if value.starts_with("10.") { "A" } else { "CNAME" };
    json!({ "dnsName": NAME, "recordType": kind, "recordTTL": 600, "targets": [value], "setIdentifier": line })
}

fn settings(provider: SocketAddr, [from, to]: [&str; 2]) -> String {
    let settings = example::settings("A provider of external-dns", &[("127.0.0.1:8888", &provider.to_string())]);
    example::put(settings.split("route_check:").next().unwrap(), &[(A, from), (B, to)])
}

#[tokio::test]
#[ignore = "needs the webhook server of external-dns"]
async fn a_provider_goes_there_and_back_through_every_fault() {
    for values in
        [[A, B, OTHER], ["gz.example.org", "sh.example.org", "other.example.org"], ["gz.example.org", B, OTHER]]
    {
        let (_server, address) = provider().await;
        let set = Arc::new(move |value: &str| {
            change(address, &json!({ "delete": records(address) }));
            change(address, &json!({ "create": [record(value, "")] }));
        });
        set(values[0]);
        let relay = Relay::to(address, is_http_write).await;
        let get = || match records(address).as_slice() {
            [one] if one["recordTTL"] == 600 => one["targets"][0].as_str().unwrap().to_owned(),
            other => format!("{other:?}"),
        };
        let settings = settings(relay.address, [values[0], values[1]]);

        // The in-memory provider compares; most others do not.
        let trip =
            RoundTrip { settings: &settings, relay: &relay, cluster: None, values, get: &get, set, compares: true };
        trip.play().await;
        if values[0] == A {
            is_killed_in_both_directions(&trip, None).await;
        }
    }
}

#[tokio::test]
#[ignore = "needs the webhook server of external-dns"]
async fn every_line_is_switched_also_after_a_provider_has_deleted_records_and_created_none() {
    for deleted in [1, 2] {
        let (_server, address) = provider().await;
        let lines = [record(A, "telecom"), record(A, "unicom")];
        change(address, &json!({ "create": lines }));
        let settings = settings(address, [A, B]);
        let tried = preflight(context_of(Step::Recheck, &settings, Arc::default())).await;
        let interrupted = Gate::before_the_write(move || change(address, &json!({ "delete": lines[..deleted] })));

        let (failure, _) = failed(example::switch(&settings, interrupted.clone()).await);
        let mut again = context_of(Step::Route(0), &settings, Arc::default());
        let (_, note) = interrupted.notes().remove(0);
        Arc::get_mut(&mut again.input).unwrap().notes.insert("route-0/before".into(), note);
        detail(run(again).await);

        assert!(tried.contains("nexus.example.net has a TTL of 10m"), "{tried}");
        assert_eq!(failure, Failure::Unknown);
        assert_eq!(records(address), [record(B, "telecom"), record(B, "unicom")]);
    }
}

#[tokio::test]
#[ignore = "needs the webhook server of external-dns"]
async fn a_name_that_the_provider_does_not_have_is_never_created() {
    let (_server, address) = provider().await;

    let (failure, message) = failed(example::switch(&settings(address, [A, B]), Arc::default()).await);

    assert_eq!(failure, Failure::Permanent);
    assert!(message.starts_with("nexus.example.net points to nothing"), "{message}");
    assert_eq!(records(address), [Value::Null; 0]);
}

/// The environment in which `aws` calls only moto.
fn for_moto(address: SocketAddr) -> Vec<String> {
    let path = format!("PATH={}:/usr/bin:/bin", part("UNDERSTUDY_MOTO", "bin"));
    let login = ["AWS_ACCESS_KEY_ID=test", "AWS_SECRET_ACCESS_KEY=test", "AWS_DEFAULT_REGION=us-east-1"];
    words(
        &[
            &["env", "-i", &path, "AWS_EC2_METADATA_DISABLED=true", &format!("AWS_ENDPOINT_URL=http://{address}")],
            &login[..],
        ]
        .concat(),
    )
}

fn aws(moto: SocketAddr, arguments: &[&str]) -> String {
    let environment = for_moto(moto);
    let mut command = Command::new(&environment[0]);
    done(command.args(&environment[1..]).args(["aws", "route53", "--output", "text"]).args(arguments)).trim().to_owned()
}

#[tokio::test]
#[ignore = "needs moto and aws"]
async fn route_53_goes_there_and_back_through_every_fault() {
    let moto = free_address();
    let _server = listening(&[&part("UNDERSTUDY_MOTO", "bin/moto_server"), "-p", &moto.port().to_string()], moto).await;
    let zone = aws(
        moto,
        &["create-hosted-zone", "--name", "example.net", "--caller-reference", "1", "--query", "HostedZone.Id"],
    );
    let zone = zone.rsplit('/').next().unwrap().to_owned();
    // Unlike Route 53, moto refuses to create a record that it has created before. So each gets another TTL.
    let ttl = Arc::new(AtomicU64::new(30));
    let (id, last_ttl) = (zone.clone(), ttl.clone());
    let set = Arc::new(move |value: &str| {
        let ttl = last_ttl.fetch_add(1, Relaxed) + 1;
        let record = json!({ "Name": NAME, "Type": "A", "TTL": ttl, "ResourceRecords": [{ "Value": value }] });
        let batch = json!({ "Changes": [{ "Action": "UPSERT", "ResourceRecordSet": record }] }).to_string();
        aws(moto, &["change-resource-record-sets", "--hosted-zone-id", &id, "--change-batch", &batch]);
    });
    set(A);
    let get = || {
        let query = format!("ResourceRecordSets[?Type=='A' && TTL==`{}`].ResourceRecords[].Value", ttl.load(Relaxed));
        aws(moto, &["list-resource-record-sets", "--hosted-zone-id", &zone, "--query", &query])
    };
    let relay = Relay::to(moto, is_http_write).await;
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/../../deploy/routes/route53-route");
    // Without -i, so that the script gets the variables of the daemon.
    let environment: Vec<String> = for_moto(relay.address).into_iter().filter(|word| word != "-i").collect();
    let command = format!("'{}', '{script}'", environment.join("', '"));
    let instead = [("/usr/share/understudy/routes/route53-route", &*command), ("Z0123456789ABC", &zone)];
    let settings =
        example::settings("Route 53", &instead).replace("to: 10.2.0.20\n", "to: 10.2.0.20\n      timeout: 20s\n");

    let trip = RoundTrip {
        settings: &settings,
        relay: &relay,
        cluster: None,
        values: [A, B, OTHER],
        get: &get,
        set,
        compares: true,
    };
    trip.play().await;

    let seen =
        understudy_actions::route::current::now(&trip.context(RunKind::Failover, Arc::default(), &Gate::default()))
            .await;
    assert_eq!(seen.ttl.map(|ttl| ttl.as_secs()), Some(ttl.load(Relaxed)));
    (trip.set)(A);
    is_killed_in_both_directions(&trip, None).await;
}
