//! The real daemon with one target: a failover and a return, each to the end of its run.
//!
//! Start reading at [`goes_there_and_back`].

use std::path::{Path, PathBuf};
use std::process::Output;
use std::time::Duration;

use serde_json::Value;
use tokio::process::Command;

use crate::round_trip::{Relay, RoundTrip};
use crate::servers::{Started, directory, words};
use crate::support::until;

/// Longer than a lease that the killed daemon has left.
const PATIENCE: Duration = Duration::from_secs(90);

/// Cargo builds it with the tests of the workspace.
fn program() -> PathBuf {
    // Cargo does not promise how deep below the programs it puts a test.
    let test = std::env::current_exe().unwrap();
    let program = test.ancestors().map(|folder| folder.join("understudy")).find(|program| program.is_file());
    program.expect("understudy is not built: use tests/run")
}

async fn understudy(settings: &Path, arguments: &[&str]) -> Output {
    Command::new(program()).args(arguments).arg("--config").arg(settings).output().await.unwrap()
}

/// A service that is up.
async fn site(ip: &str) -> std::net::SocketAddr {
    let listener = tokio::net::TcpListener::bind((ip, 0)).await.unwrap();
    let address = listener.local_addr().unwrap();
    tokio::spawn(async move { axum::serve(listener, axum::Router::new().fallback(async || "")).await });
    address
}

/// Plays a recipe of the manual as it is written, with its `route_check`.
///
/// - `values`: what `get` returns for the active and for the standby site.
pub async fn goes_there_and_back(recipe: &str, get: &dyn Fn() -> String, values: [&str; 2]) {
    play(recipe, get, &[values[1], values[0]], None, None).await;
}

/// The daemon is killed while the answer to each write is held.
///
/// - `kubeconfig`: of the standby's cluster, if the route needs one.
pub async fn is_killed_in_both_directions(trip: &RoundTrip<'_>, kubeconfig: Option<&Path>) {
    let route = trip.settings.split("route_check:").next().unwrap();
    play(route, trip.get, &[trip.values[1], trip.values[0]], Some(trip.relay), kubeconfig).await;
}

/// - `values`: what `get` returns after the failover, and after the return.
async fn play(
    route: &str,
    get: &dyn Fn() -> String,
    values: &[&str],
    relay: Option<&Relay>,
    kubeconfig: Option<&Path>,
) {
    let (files, gz, sh) = (directory(), site("127.0.0.2").await, site("127.0.0.3").await);
    let cluster =
        kubeconfig.map_or_else(String::new, |file| format!("cluster: {{ kubeconfig: '{}' }}, ", file.display()));
    let route = route.replace('\n', "\n    ");
    // A call must fit into the margin, and the new daemon waits for the lease of the old one.
    let (lease, margin) = if route.contains("timeout: 20s") { (60, 22) } else { (30, 12) };
    let text = format!(
        "here: sh\nstate: {{ file: '{}/state' }}\nsites: {{ gz: {{ nexus: '{gz}' }}, sh: {{ {cluster}nexus: '{sh}' }} }}\n\
         notify: [{{ webhook: {{ url: 'http://{sh}/' }} }}]\npairs:\n  - name: web\n    nexus: {{ url: 'http://nexus.example.net/' }}\n    limits: {{ lease: {lease}s, lease_margin: {margin}s }}\n    {route}\n",
        files.path().display()
    );
    let settings = files.path().join("understudy.yaml");
    std::fs::write(&settings, text).unwrap();
    let mut daemon =
        Started::new(files, words(&[&program().to_string_lossy(), "run", "--config", &settings.to_string_lossy()]));

    for ((arguments, role), &value) in
        [(&["failover", "--force"][..], "at_b"), (&["return"], "at_a")].into_iter().zip(values)
    {
        relay.into_iter().for_each(Relay::hold_the_next_write);
        // It is refused until the daemon has read its probes.
        let (arguments, mut pause) =
            ([arguments, &["web", "--reason", "a test"]].concat(), tokio::time::interval(Duration::from_millis(500)));
        let taken = async || {
            pause.tick().await;
            let answer = understudy(&settings, &arguments).await;
            println!("{arguments:?}: {}", String::from_utf8_lossy(&answer.stderr));
            answer.status.success().then_some(())
        };
        until("the command is taken", PATIENCE, taken).await;
        if let Some(relay) = relay {
            tokio::time::timeout(PATIENCE, relay.holds.notified()).await.expect("the daemon writes");
            daemon.kill_and_start_again();
        }

        let ended = async || {
            pause.tick().await;
            let status: Value =
                serde_json::from_slice(&understudy(&settings, &["status", "--json"]).await.stdout).ok()?;
            let pair = &status["view"]["pairs"][0];
            println!("{} {}", pair["role"], pair["run"]["phase"]);
            (pair["role"].to_string().contains(role) && pair["run"]["phase"].to_string().contains("succeeded"))
                .then_some(())
        };
        until("the run succeeds", PATIENCE, ended).await;
        assert_eq!(get(), value);
    }
}
