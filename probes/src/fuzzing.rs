//! Entry points for fuzzing: every parser of untrusted input in this crate. See [`understudy_config::fuzzing`].
//!
//! In: untrusted bytes: a raw HTTP response, the output of a program. Out: the reading of a probe. Start reading at
//! [`ALL`].

use std::time::Duration;

use bytes::Bytes;
use secrecy::SecretString;
use tokio::io::AsyncWriteExt;
use understudy_clients::http::Reach;
use understudy_clients::nexus::NamedChecks;
use understudy_clients::process;
use understudy_clients::rbd::RbdError;
use understudy_config::NodeId;
use understudy_config::fuzzing::{Boundary, Read, example, outcome, parts};
use understudy_core::{Reading, Reason};

use crate::kinds::nexus::canary::{interpret_get, interpret_put};
use crate::kinds::nexus::interpret_checks;
use crate::kinds::nexus::server::{clock_error, interpret_node, success};
use crate::kinds::{ceph, kubernetes, rook};
use crate::measurement::Measurement;
use crate::net::Net;
use crate::net::fault::Fault;
use crate::net::http1::{Answer, Call, Keep, Target, exchange};
use crate::witness::{SIGNATURE, signed_testimony};

pub const ALL: &[Boundary] = &[
    Boundary::new("ceph", "exit of rbd", exit_of_rbd),
    Boundary::new("http", "answer", answer),
    Boundary::new("http", "nexus status", |bytes| nexus(bytes, |answer| success(answer, Reason::NotWritable))),
    Boundary::new("http", "nexus checks", |bytes| nexus(bytes, checks)),
    Boundary::new("http", "nexus canary put", |bytes| nexus(bytes, interpret_put)),
    Boundary::new("http", "nexus canary get", canary_get),
    Boundary::new("http", "kubernetes readyz", |bytes| of_measurement(kubernetes::interpret_ready(&whole(bytes)?))),
    Boundary::new("http", "kubernetes quorum read", |bytes| of_measurement(kubernetes::interpret_read(&whole(bytes)?))),
    Boundary::new("http", "rook pool", |bytes| of_measurement(rook::interpret_pool(&whole(bytes)?))),
    Boundary::new("http", "nexus node", |bytes| {
        nexus(bytes, |answer| interpret_node(answer, &NodeId::One(NODE.into())))
    }),
    Boundary::new("http", "rook daemons", |bytes| rook::daemons_in(&whole(bytes)?).ok_or_else(|| "no list".into())),
    Boundary::new("http", "volume replication", |bytes| {
        rook::synced_in("data", &whole(bytes)?).ok_or_else(|| "no object".into())
    }),
    Boundary::new("http", "witness", witness_over_http),
    Boundary::new("witness", "testimony", witness),
];

/// The node id in a recorded answer.
const NODE: &str = "ae2d7b27-5a1fbf2f-000f7f58-b7d94cff-2f99a97f";

/// The secret and the nonce of a recorded witness response.
pub const WITNESS: (&str, &str) = ("shared", "0123456789");

/// Up counts as accepted, every other reading as refused.
fn of_measurement(measurement: Measurement) -> Read {
    match measurement.reading {
        Reading::Up => Ok(format!("{measurement:?}")),
        Reading::Down(_) | Reading::Unknown(_) => {
            Err(format!("{:?} {}", measurement.reading, measurement.detail.unwrap_or_default()))
        }
    }
}

/// First byte: the exit code. The rest: standard error.
fn exit_of_rbd(bytes: &[u8]) -> Read {
    let (code, stderr) = bytes.split_first().ok_or("nothing")?;
    let exit = process::Exit::Code((*code).into());
    let answer = process::Answer { exit, stdout: Vec::new(), stderr: stderr.to_vec() };
    of_measurement(ceph::of_error(&RbdError::of("rbd".into(), &answer)))
}

fn answer(bytes: &[u8]) -> Read {
    let heard = hear(bytes, Keep::Whole);
    let date = heard.as_ref().map(|answer| clock_error(answer.header("date"), 1_700_000_000_000, Duration::ZERO));
    outcome(heard.as_ref().map(|answer| (answer.status, answer.body.len(), date.ok().flatten())).map_err(shown))
}

fn nexus(bytes: &[u8], interpret: impl Fn(&Answer) -> Result<(), Measurement>) -> Read {
    interpret(&whole(bytes)?).map_or_else(of_measurement, |()| Ok("success".into()))
}

fn checks(answer: &Answer) -> Result<(), Measurement> {
    success(answer, Reason::ServerError)?;
    let named = example().config.pairs.first().and_then(|pair| pair.nexus.as_ref()).map(NamedChecks::of);
    interpret_checks(&answer.body, &named.unwrap_or_default())
}

fn canary_get(bytes: &[u8]) -> Read {
    let result = interpret_get(hear(bytes, Keep::Beginning), &Bytes::from_static(b"what was written"));
    result.map_or_else(of_measurement, |()| Ok("success".into()))
}

fn witness_over_http(bytes: &[u8]) -> Read {
    let answer = whole(bytes)?;
    let (secret, nonce) = WITNESS;
    outcome(signed_testimony(&SecretString::from(secret), nonce, &answer.body, answer.header(SIGNATURE)))
}

/// The signature, and the signed text.
fn witness(bytes: &[u8]) -> Read {
    let [signature, body] = parts(bytes);
    let signature = std::str::from_utf8(signature).map_err(|error| error.to_string())?;
    let (secret, nonce) = WITNESS;
    outcome(signed_testimony(&SecretString::from(secret), nonce, body, signature))
}

fn whole(bytes: &[u8]) -> Result<Answer, String> {
    hear(bytes, Keep::Whole).map_err(|fault| shown(&fault))
}

fn shown(fault: &Fault) -> String {
    format!("{:?} {}", fault.reading, fault.detail)
}

/// The answer of a server that sends `bytes` and closes the connection, whatever the request is.
fn hear(bytes: &[u8], keep: Keep) -> Result<Answer, Fault> {
    const ROOM: usize = 1024 * 1024;
    let runtime =
        tokio::runtime::Builder::new_current_thread().build().expect("a runtime without drivers needs nothing");
    runtime.block_on(async {
        let (ours, theirs) = tokio::io::duplex(ROOM);
        let (_questions, mut answers) = tokio::io::split(theirs);
        let say = async {
            // A client that has read enough closes the connection.
            let _ = answers.write_all(bytes).await;
            let _ = answers.shutdown().await;
        };
        let call = call(keep);
        let (heard, ()) = tokio::join!(exchange(ours, &call), say);
        heard
    })
}

fn call(keep: Keep) -> Call {
    let url = "http://192.0.2.1/".parse().expect("this is a URL");
    let reach = Reach { url: &url, connect_to: None, ca: None, proxy: None };
    let target = Target::new(&reach, Duration::from_secs(1), &mut Net::default());
    target.and_then(|target| target.call(keep)).expect("an address needs no resolver and no roots")
}
