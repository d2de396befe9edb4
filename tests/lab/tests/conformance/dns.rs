//! Compares the answers of the fake name server with those of BIND.

use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::process::Stdio;
use std::time::Duration;

use tokio::io::AsyncWriteExt;
use tokio::process::{Child, Command};
use understudy_fakes::compare::Findings;
use understudy_fakes::dns::{Key, Zone};
use understudy_fakes::effects::Ledger;
use understudy_lab::run::until;

const ZONE: &str = "example.net";
const NAME: &str = "nexus.example.net";
const A: &str = "10.1.0.20";
const B: &str = "10.2.0.20";
const TTL: u32 = 30;

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a real BIND: tests/run conformance"]
async fn name_servers_answer_alike() {
    let both = Both::up().await;

    both.questions("at first").await;
    both.updates().await;
    both.questions("after the updates").await;

    both.findings.finish();
}

struct Both {
    real: SocketAddr,
    fake: Zone,
    findings: Findings,
    _named: Child,
    _files: tempfile::TempDir,
}

impl Both {
    async fn up() -> Self {
        let address = A.parse().unwrap();
        let fake = Zone::start(Ipv4Addr::LOCALHOST.into(), ZONE, NAME, address, TTL, Ledger::default()).await.unwrap();
        let files = tempfile::tempdir().unwrap();
        let real = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap().local_addr().unwrap();
        let named = named(files.path(), real, fake.key());
        let both = Self { real, fake, findings: Findings::default(), _named: named, _files: files };
        until("BIND", Duration::from_secs(20), || async {
            ask(both.real, &[NAME, "A"]).await.contains("NOERROR").then_some(())
        })
        .await
        .unwrap();
        both
    }

    /// Codes, whether the answer is authoritative, and the answers themselves.
    async fn questions(&self, when: &str) {
        let questions: [&[&str]; 8] = [
            &[NAME, "A"],
            &[NAME, "A", "+tcp"],
            &["NEXUS.Example.NET", "A"],
            &[NAME, "AAAA"],
            &["nobody.example.net", "A"],
            &[ZONE, "NS"],
            &["example.org", "A"],
            &[NAME, "A", "+noedns"],
        ];
        for question in questions {
            let (real, fake) = (ask(self.real, question).await, ask(self.fake.address(), question).await);
            self.findings.values(&format!("{when}, {}", question.join(" ")), &real, &fake);
        }
    }

    /// Which updates are accepted and which are refused.
    async fn updates(&self) {
        let key = self.fake.key();
        let signed = |name: &str, secret: &str| format!("key hmac-sha256:{name} {secret}\n");
        let ours = signed(&key.name, &key.text());
        let forged = signed(&key.name, &Key { name: String::new(), secret: vec![7; 32] }.text());
        let foreign = signed("somebody", &key.text());
        let switch = |from: &str, to: &str| {
            format!("prereq yxrrset {NAME} A {from}\nupdate delete {NAME} A\nupdate add {NAME} {TTL} A {to}\n")
        };
        for (what, signature, update) in [
            ("unsigned", "", switch(A, B)),
            ("signed with another secret", &*forged, switch(A, B)),
            ("signed by nobody that is known", &*foreign, switch(A, B)),
            ("on another value than there is", &*ours, switch(B, A)),
            ("of a name elsewhere", &*ours, "update add nexus.example.org 30 A 10.2.0.20\n".to_owned()),
            ("as it should be", &*ours, switch(A, B)),
            ("the same again", &*ours, switch(A, B)),
        ] {
            let (real, fake) =
                (send(self.real, signature, &update).await, send(self.fake.address(), signature, &update).await);
            self.findings.values(&format!("an update {what}"), &real, &fake);
        }
    }
}

/// Starts BIND with the same zone as the fake.
fn named(directory: &std::path::Path, address: SocketAddr, key: &Key) -> Child {
    let zone = format!("$TTL {TTL}\n@ SOA ns {ZONE}. 1 3600 600 86400 {TTL}\n@ NS ns\nns A 127.0.0.1\nnexus A {A}\n");
    std::fs::write(directory.join("zone"), zone).unwrap();
    let (path, name) = (directory.display(), key.name.trim_end_matches('.'));
    let settings = format!(
        "options {{ directory \"{path}\"; listen-on port {port} {{ {ip}; }}; listen-on-v6 {{ none; }}; recursion no; \
           pid-file \"pid\"; session-keyfile \"session.key\"; managed-keys-directory \"{path}\"; key-directory \"{path}\"; \
           dnssec-validation no; minimal-responses yes; }};\ncontrols {{ }};\n\
         key {name} {{ algorithm hmac-sha256; secret \"{secret}\"; }};\n\
         zone \"{ZONE}\" {{ type primary; file \"zone\"; notify no; allow-update {{ key {name}; }}; }};\n",
        port = address.port(),
        ip = address.ip(),
        secret = key.text(),
    );
    std::fs::write(directory.join("named.conf"), settings).unwrap();
    let log = std::fs::File::create(directory.join("log")).unwrap();
    let mut command = Command::new("named");
    command.args(["-g", "-c"]).arg(directory.join("named.conf")).stdout(Stdio::null()).stderr(log);
    command.kill_on_drop(true).spawn().unwrap()
}

/// Code, flags and answers, in one line.
async fn ask(server: SocketAddr, question: &[&str]) -> String {
    let mut dig = Command::new("dig");
    dig.arg(format!("@{}", server.ip())).args(["-p", &server.port().to_string()]).args(question);
    dig.args(["+norecurse", "+noall", "+comments", "+answer", "+tries=1", "+time=5"]);
    let said = String::from_utf8(dig.output().await.unwrap().stdout).unwrap();
    let between =
        |from: &str, to: char| said.split_once(from).and_then(|(_, rest)| rest.split_once(to)).map(|(text, _)| text);
    let answers: Vec<String> = said
        .lines()
        .filter(|line| !line.starts_with(';') && !line.trim().is_empty())
        .map(|line| line.split_whitespace().collect::<Vec<_>>().join(" "))
        .collect();
    format!("{:?} {:?} {answers:?}", between("status: ", ','), between(";; flags:", ';'))
}

/// The result of an update as `nsupdate` prints it; empty if the update was accepted.
async fn send(server: SocketAddr, signature: &str, update: &str) -> String {
    let mut nsupdate = Command::new("nsupdate");
    nsupdate.args(["-t", "5"]).stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::piped());
    let mut child = nsupdate.spawn().unwrap();
    let script = format!("server {} {}\n{signature}zone {ZONE}\n{update}send\n", server.ip(), server.port());
    child.stdin.take().unwrap().write_all(script.as_bytes()).await.unwrap();
    let said = child.wait_with_output().await.unwrap().stderr;
    String::from_utf8(said).unwrap().trim().to_owned()
}
