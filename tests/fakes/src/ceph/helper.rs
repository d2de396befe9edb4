//! The sessions of the daemon's helper. Each request becomes a call of its own, so it meets the same faults. Start at [`converse`].

use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader, DuplexStream};
use understudy_clients::rbd::request::{Op, Request, Target};
use understudy_clients::rbd_diff::{Diff, Reader};

use super::client::Output;

/// The request in a command line of the helper.
pub fn request_in(words: &[String]) -> Option<Request> {
    serde_json::from_str(words.last()?).ok()
}

/// Plays the process `words`, which is `python3 -c PROGRAM OPTIONS`, and then a request unless it is the reading session.
///
/// - `run`: runs a command line with an input.
pub async fn converse<F: Future<Output = Output>>(
    words: &[String],
    stdin: DuplexStream,
    mut stdout: DuplexStream,
    run: impl Fn(Vec<String>, Vec<u8>) -> F,
) -> Option<Output> {
    let mut stdin = BufReader::new(stdin);
    let Some(mut request) = request_in(words) else { return read(&words[3..], stdin, stdout, run).await };
    let options = &words[3..words.len() - 1];
    loop {
        let (mut reader, mut diff) = (Reader::of_diff(), Diff::default());
        while matches!(request.op, Op::Write)
            && let Some(block) = reader.next(&mut stdin).await.ok()?
        {
            diff.push(&block);
        }
        let answer = run(by_python(options, &request), diff.finish()).await;
        let ended = match by_program(options, &request) {
            Some(words) if answer.code == 0 => run(words, Vec::new()).await,
            _ => answer.clone(),
        };
        if ended.code != 0 {
            return Some(ended);
        }
        stdout.write_all(&answer.stdout).await.ok()?;
        request = serde_json::from_str(&(&mut stdin).lines().next_line().await.ok()??).ok()?;
    }
}

async fn read<F: Future<Output = Output>>(
    options: &[String],
    stdin: BufReader<DuplexStream>,
    mut stdout: DuplexStream,
    run: impl Fn(Vec<String>, Vec<u8>) -> F,
) -> Option<Output> {
    let (mut lines, mut running) = (stdin.lines(), FuturesUnordered::new());
    let _program = lines.next_line().await;
    loop {
        tokio::select! {
            line = lines.next_line() => {
                let line: Value = serde_json::from_str(&line.ok()??).ok()?;
                let (n, request) = (line["n"].as_u64().unwrap_or(0), serde_json::from_value(line).ok()?);
                let words = by_program(options, &request).unwrap_or_else(|| by_python(options, &request));
                let call = run(words, Vec::new());
                running.push(async move { reply(n, &call.await) });
            }
            Some(reply) = running.next() => stdout.write_all(format!("{reply}\n").as_bytes()).await.ok()?,
        }
    }
}

fn reply(n: u64, Output { code, stdout, stderr }: &Output) -> Value {
    match code {
        0 => json!({ "n": n, "out": String::from_utf8_lossy(stdout) }),
        _ => json!({ "n": n, "error": code, "why": String::from_utf8_lossy(stderr) }),
    }
}

fn by_python(options: &[String], request: &Request) -> Vec<String> {
    [&["python3", "-c", ""].map(String::from), options, &[json!(request).to_string()]].concat()
}

/// The command line that does the same.
fn by_program(options: &[String], Request { op, target }: &Request) -> Option<Vec<String>> {
    let image = target.name();
    let beside = |name: &String| Target { image: name.clone(), ..target.clone() }.name();
    let line = match op {
        Op::Images { .. } => format!("rbd ls {image} --format json"),
        Op::Info => format!("rbd info {image} --format json"),
        Op::Snapshots => format!("rbd snap ls --all {image} --format json"),
        Op::Status => format!("rbd mirror image status {image} --format json"),
        Op::Watchers => format!("rbd status {image} --format json"),
        Op::Metadata { key } => format!("rbd image-meta get {image} {key}"),
        Op::Monitor { command } => format!("ceph {} detail --format json", command["prefix"].as_str()?),
        Op::ChangedObjects { at: Some(at), since: Some(since) } => {
            format!("rbd diff --format json --whole-object --from-snap {since} {image}@{at}")
        }
        Op::RemoveMetadata { key } => format!("rbd image-meta remove {image} {key}"),
        Op::TakeSnapshot { name } | Op::CreateSnapshot { name } => format!("rbd snap create {image}@{name}"),
        Op::RemoveSnapshot { name } => format!("rbd snap rm {image}@{name}"),
        Op::MirrorSnapshot => format!("rbd mirror image snapshot {image}"),
        Op::SetMetadata { key, .. } => format!("rbd image-meta set {image} {key}"),
        Op::MakeHolder { snapshot, name } => format!(
            "rbd clone --rbd-default-clone-format 2 {image}@{snapshot} {}{} --image-feature=layering,exclusive-lock,object-map",
            beside(name),
            target.data_pool.as_ref().map(|pool| format!(" --data-pool {pool}")).unwrap_or_default()
        ),
        Op::Rename { name } => format!("rbd rename {image} {}", beside(name)),
        Op::Remove => format!("rbd rm --no-progress {image}"),
        _ => return None,
    };
    let value = if let Op::SetMetadata { value, .. } = op { Some(value.clone()) } else { None };
    Some(line.split(' ').map(String::from).chain(value).chain(options.iter().cloned()).collect())
}
