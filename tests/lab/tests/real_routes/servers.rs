//! Servers for single tests: each is a process in its own directory, and ends with the test.

use std::net::{IpAddr, Ipv4Addr, SocketAddr, TcpListener};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use crate::steps::{A, KEY, WRONG_KEY};
use crate::support::until;

/// The old answer's time to live.
pub const TTL: Duration = Duration::from_secs(4);
/// The longest time until a server gives its first answer.
pub const PATIENCE: Duration = Duration::from_secs(20);

/// A process with its files and its output.
pub struct Started {
    directory: tempfile::TempDir,
    command: Vec<String>,
    child: Child,
}

impl Started {
    /// Starts `command` in `directory`.
    pub fn new(directory: tempfile::TempDir, command: Vec<String>) -> Self {
        let child = spawn(directory.path(), &command);
        Self { directory, command, child }
    }

    pub fn path(&self) -> PathBuf {
        self.directory.path().to_owned()
    }

    /// Stops the process at any point of its work.
    pub fn freeze(&self) {
        signal(self.process(), "STOP");
    }

    /// Kills it, and starts it again with the same files.
    pub fn kill_and_start_again(&mut self) {
        signal(self.process(), "KILL");
        self.child.wait().unwrap();
        self.child = spawn(self.directory.path(), &self.command);
    }

    /// Its process id.
    pub fn process(&self) -> u32 {
        self.child.id()
    }
}

impl Drop for Started {
    fn drop(&mut self) {
        signal(self.process(), "KILL");
        let _ = self.child.wait();
        if std::thread::panicking() {
            let said = std::fs::read_to_string(self.directory.path().join("log")).unwrap_or_default();
            eprintln!("{} said: {said}", self.command[0]);
        }
    }
}

fn spawn(directory: &Path, command: &[String]) -> Child {
    let log = std::fs::OpenOptions::new().create(true).append(true).open(directory.join("log")).unwrap();
    let mut started = Command::new(&command[0]);
    // Its own group, so that a signal reaches its workers too.
    started.process_group(0);
    started.args(&command[1..]).stdin(Stdio::null()).stdout(log.try_clone().unwrap()).stderr(log);
    started.spawn().unwrap_or_else(|error| panic!("{} does not start: {error}", command[0]))
}

/// Sends a signal to a process that the test started, and to all its children.
pub fn signal(process: u32, name: &str) {
    done(Command::new("kill").args([&format!("-{name}"), "--", &format!("-{process}")]));
    // One thread gets the signal, and the others go on until it has stopped them.
    let began = Instant::now();
    while name == "STOP" && can_run(process) {
        assert!(began.elapsed() < PATIENCE, "process {process} does not stop");
    }
}

/// Whether a thread of the process group runs, or can be woken.
fn can_run(group: u32) -> bool {
    let (threads, group) = (done(Command::new("ps").args(["-eLo", "pgid=,state="])), group.to_string());
    threads
        .lines()
        .any(|line| matches!(line.split_whitespace().collect::<Vec<_>>()[..], [of, "R" | "S"] if of == group))
}

/// Runs a program that must succeed, and returns what it printed.
pub fn done(command: &mut Command) -> String {
    let output = command.output().unwrap_or_else(|error| panic!("{command:?} does not start: {error}"));
    let said = String::from_utf8_lossy(&output.stdout).into_owned();
    assert!(output.status.success(), "{command:?}: {said}{}", String::from_utf8_lossy(&output.stderr));
    said
}

/// A directory that is deleted with the test.
pub fn directory() -> tempfile::TempDir {
    tempfile::Builder::new().prefix("understudy-route-").tempdir().unwrap()
}

/// A port that is free now. BIND listens only on addresses that an interface has by name, such as this one.
pub fn free_address() -> SocketAddr {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
    listener.local_addr().unwrap()
}

/// As a command line.
pub fn words(words: &[&str]) -> Vec<String> {
    words.iter().map(|word| (*word).to_owned()).collect()
}

/// A name server.
pub struct NameServer {
    pub address: SocketAddr,
    pub started: Started,
}

impl NameServer {
    /// BIND, the zone's primary.
    pub async fn primary() -> Self {
        Self::primary_with("").await
    }

    /// The same, with `more` in the zone's statement.
    pub async fn primary_with(more: &str) -> Self {
        let zone = format!(
            "$TTL {ttl}\n@ SOA ns hostmaster 1 3600 3600 86400 {ttl}\n@ NS ns\nns A 127.0.0.1\nnexus A {A}\nfixed A {A}\n\
             dual A {A}\ndual AAAA 2001:db8:1::20\nalias CNAME nexus\n",
            ttl = TTL.as_secs()
        );
        let settings = format!(
            "type primary; file \"example.net.db\"; allow-transfer {{ any; }}; notify no; {more} \
             update-policy {{ grant understudy name nexus.example.net. A AAAA; grant understudy name dual.example.net. A AAAA; \
             grant sha384 name nexus.example.net. A; grant sha512 name nexus.example.net. A; \
             grant other name nexus.example.net. ANY; }};"
        );
        Self::named(&settings, Some(&zone)).await
    }

    /// A secondary that is not notified of changes: it is outdated until it is told to fetch them. `more` is added to
    /// its zone's statement.
    pub async fn secondary(primary: &Self, more: &str) -> Self {
        let (ip, port) = (primary.address.ip(), primary.address.port());
        let zone =
            format!("type secondary; file \"example.net.db\"; primaries port {port} {{ {ip}; }}; notify no; {more}");
        Self::named(&zone, None).await
    }

    async fn named(zone: &str, content: Option<&str>) -> Self {
        let files = content.map(|content| ("example.net.db", content));
        Self::with_zones(&format!("zone \"example.net\" {{ {zone} }};"), files.as_slice()).await
    }

    /// BIND with these statements of zones or views, and these files.
    pub async fn with_zones(zones: &str, files: &[(&str, &str)]) -> Self {
        let (directory, address) = (directory(), free_address());
        let path = directory.path().display().to_string();
        for (name, content) in files {
            std::fs::write(directory.path().join(name), content).unwrap();
        }
        let keys = [
            ("understudy", "hmac-sha256", KEY),
            ("other", "hmac-sha256", WRONG_KEY),
            ("sha384", "hmac-sha384", KEY),
            ("sha512", "hmac-sha512", KEY),
        ];
        let keys = keys.map(|(name, kind, key)| format!("key {name} {{ algorithm {kind}; secret \"{key}\"; }};\n"));
        let control = free_address();
        let settings = format!(
            "options {{ directory \"{path}\"; listen-on port {port} {{ {ip}; }}; listen-on-v6 {{ none; }}; recursion no; \
               pid-file \"named.pid\"; session-keyfile \"session.key\"; managed-keys-directory \"{path}\"; \
               key-directory \"{path}\"; dnssec-validation no; }};\n{keys}\
             controls {{ inet {control_ip} port {control_port} allow {{ any; }} keys {{ understudy; }}; }};\n\
             {zones}\n",
            ip = address.ip(),
            port = address.port(),
            keys = keys.concat(),
            control_ip = control.ip(),
            control_port = control.port(),
        );
        let file = directory.path().join("named.conf");
        std::fs::write(&file, settings).unwrap();
        let rndc = format!(
            "key understudy {{ algorithm hmac-sha256; secret \"{KEY}\"; }};\n\
             options {{ default-key understudy; default-server {}; default-port {}; }};\n",
            control.ip(),
            control.port()
        );
        std::fs::write(directory.path().join("rndc.conf"), rndc).unwrap();
        let command = words(&["named", "-g", "-c", &file.display().to_string()]);
        Self::answering(Started::new(directory, command), address).await
    }

    /// Unbound, a caching resolver that asks `of` for the zone.
    pub async fn cache(of: &Self) -> Self {
        let (directory, address) = (directory(), free_address());
        let settings = format!(
            "server:\n  interface: {}@{}\n  username: \"\"\n  chroot: \"\"\n  directory: \"{}\"\n  pidfile: \"\"\n  \
             use-syslog: no\n  do-daemonize: no\n  do-not-query-localhost: no\n  access-control: 127.0.0.0/8 allow\n  \
             module-config: \"iterator\"\nremote-control:\n  control-enable: no\n\
             stub-zone:\n  name: \"example.net\"\n  stub-addr: {}@{}\n",
            address.ip(),
            address.port(),
            directory.path().display(),
            of.address.ip(),
            of.address.port()
        );
        let file = directory.path().join("unbound.conf");
        std::fs::write(&file, settings).unwrap();
        let command = words(&["unbound", "-d", "-p", "-c", &file.display().to_string()]);
        Self::answering(Started::new(directory, command), address).await
    }

    /// Waits until it answers for the zone.
    pub async fn answering(started: Started, address: SocketAddr) -> Self {
        let server = Self { address, started };
        server.answers().await;
        server
    }

    async fn answers(&self) {
        // A name that no test asks for: the cache must not learn the tested one here.
        let answers = async || (!dig(self.address, "ns.example.net", "A").is_empty()).then_some(());
        until("the name server answers", PATIENCE, answers).await;
    }

    /// Kills it, and waits until it answers again.
    pub async fn kill_and_start_again(&mut self) {
        self.started.kill_and_start_again();
        self.answers().await;
    }

    /// The addresses that it answers for the name under test.
    pub fn addresses(&self) -> Vec<String> {
        dig(self.address, "nexus.example.net", "A")
    }

    /// Sends a command to BIND.
    pub fn rndc(&self, words: &[&str]) {
        rndc(&self.started.path(), words);
    }
}

/// Sends a command to the BIND whose files are in `directory`.
pub fn rndc(directory: &Path, words: &[&str]) {
    done(Command::new("rndc").arg("-c").arg(directory.join("rndc.conf")).args(words));
}

/// The addresses that a user gets from the server.
pub fn dig(server: SocketAddr, name: &str, kind: &str) -> Vec<String> {
    let (at, port) = (format!("@{}", server.ip()), server.port().to_string());
    let answer = Command::new("dig").args([&at, "-p", &port, "+short", "+tries=1", "+time=1", name, kind]).output();
    let text = String::from_utf8(answer.expect("dig is there").stdout).unwrap();
    text.lines().filter(|line| line.parse::<IpAddr>().is_ok()).map(str::to_owned).collect()
}

/// Another writer's update of the name under test, with the key `other`; one command of `nsupdate` per line.
pub fn overtake(server: SocketAddr, lines: &str) {
    let file = tempfile::NamedTempFile::new().unwrap();
    let script = format!("server {} {}\nzone example.net\n{lines}\nsend\n", server.ip(), server.port());
    std::fs::write(file.path(), script).unwrap();
    done(Command::new("nsupdate").args(["-y", &format!("hmac-sha256:other:{WRONG_KEY}")]).arg(file.path()));
}
