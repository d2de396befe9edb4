//! HAProxy and nginx before two sites, with the programs and files of `deploy/routes`.

use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use axum::Router;
use axum::body::Body;
use axum::extract::State;
use axum::routing::{get, put};
use futures::StreamExt;
use tokio::sync::mpsc;

use crate::example::{put as put_in, settings};
use crate::servers::{PATIENCE, Started, directory, done, free_address, words};
use crate::support::until;

/// The shipped programs and files.
const SHIPPED: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../deploy/routes");
const SECRET: &str = "the secret of the hook";

/// Which proxy is used.
#[derive(Debug, Clone, Copy, PartialEq)]
pub enum Kind {
    /// By its map and its runtime socket.
    HaProxy,
    /// By an included file and a reload.
    Nginx,
}

/// Both.
pub const BOTH: [Kind; 2] = [Kind::HaProxy, Kind::Nginx];

/// The `Server` header of the Nexus at each site.
pub const NEXUS: &str = "Nexus/3.71.0-06 (OSS)";

/// A site that accepts uploads; each of its artifacts contains the name of the site.
pub struct Site {
    address: SocketAddr,
    /// Reports when an upload starts, and whether it completes.
    pub uploads: mpsc::UnboundedReceiver<Upload>,
}

/// The state of an upload at a site.
#[derive(Debug, PartialEq)]
pub enum Upload {
    /// Its first bytes arrived.
    Began,
    /// It is complete.
    Whole,
    /// It was interrupted.
    Cut,
}

impl Site {
    async fn start(name: &'static str) -> Self {
        let (tell, uploads) = mpsc::unbounded_channel();
        let router = Router::new()
            .route("/", get(move || async move { ([("server", NEXUS)], name) }))
            // As behind a proxy that hides the `Server` header.
            .route("/repository/{*path}", get(move || async move { name }))
            .route("/upload", put(take))
            .with_state(tell);
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        tokio::spawn(async move { axum::serve(listener, router).await });
        Self { address, uploads }
    }
}

async fn take(State(tell): State<mpsc::UnboundedSender<Upload>>, body: Body) {
    let mut pieces = body.into_data_stream();
    let mut began = false;
    while let Some(piece) = pieces.next().await {
        if piece.is_err() {
            let _ = tell.send(Upload::Cut);
            return;
        }
        if !std::mem::replace(&mut began, true) {
            let _ = tell.send(Upload::Began);
        }
    }
    let _ = tell.send(Upload::Whole);
}

/// A proxy before two sites, and its hook.
pub struct Proxy {
    kind: Kind,
    /// The address for users.
    pub users: SocketAddr,
    pub started: Started,
    pub hook: Started,
    hook_address: SocketAddr,
    /// The old site; the new one runs as long as the test's runtime.
    pub a: Site,
    files: PathBuf,
}

impl Proxy {
    /// Starts everything, with the route to site A.
    pub async fn start(kind: Kind) -> Self {
        let (a, b) = (Site::start("primary-a").await, Site::start("standby-b").await);
        let (directory, users) = (directory(), free_address());
        let files = directory.path().to_owned();
        let (command, environment) = match kind {
            Kind::HaProxy => haproxy(&files, users, (&a, &b)),
            Kind::Nginx => nginx(&files, users, (&a, &b)),
        };
        let started = Started::new(directory, command);
        let (hook, hook_address) = hook(kind, &environment);
        let proxy = Self { kind, users, started, hook, hook_address, a, files };
        proxy.answers().await;
        proxy
    }

    async fn answers(&self) {
        let hook = format!("http://{}/route", self.hook_address);
        let answers = async || (self.points_to().is_some() && curl(&hook).is_some()).then_some(());
        until("the proxy and its hook answer", PATIENCE, answers).await;
    }

    /// Kills the proxy, and starts it again with the same files.
    pub async fn kill_and_start_again(&mut self) {
        self.started.kill_and_start_again();
        self.answers().await;
    }

    /// The site that a user reaches.
    pub fn points_to(&self) -> Option<String> {
        curl(&format!("http://{}/", self.users))
    }

    /// The `Server` header that a user gets.
    pub fn server(&self) -> String {
        let url = format!("http://{}/", self.users);
        done(Command::new("curl").args(["-sS", "-o", "/dev/null", "-w", "%header{server}", &url]))
    }

    /// The example of the manual, with this proxy's addresses and the right secret.
    pub fn example(&self) -> Example {
        self.example_with(SECRET)
    }

    /// The same, with this secret.
    pub fn example_with(&self, secret: &str) -> Example {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(file.path(), secret).unwrap();
        let (heading, address) = match self.kind {
            Kind::HaProxy => ("HAProxy", "10.2.0.30:8081"),
            Kind::Nginx => ("nginx", "10.2.0.31:8081"),
        };
        let path = file.path().display().to_string();
        let instead = [(address, self.hook_address.to_string()), ("/etc/understudy/secrets/route-hook", path)];
        let text = settings(heading, &instead.each_ref().map(|(written, real)| (*written, real.as_str())));
        Example { text, _secret: file }
    }

    /// How another writer changes the route, without the hook.
    pub fn other_writer(&self) -> impl Fn(&str) + Send + use<> {
        let mut environment = match self.kind {
            Kind::HaProxy => haproxy_environment(&self.files),
            Kind::Nginx => nginx_environment(&self.files),
        };
        environment.extend(words(&[&program(self.kind), "set"]));
        move |site| {
            done(Command::new("env").args(&environment).arg(site));
        }
    }

    /// The answer to a switch without a signature.
    pub fn unsigned_switch(&self) -> String {
        let event = r#"{"data":{"before":"primary-a","to":"standby-b"}}"#;
        let url = format!("http://{}/route", self.hook_address);
        done(Command::new("curl").args(["-sS", "-o", "-", "-w", " %{http_code}", "-d", event, &url]))
    }

    /// Adds an error to the proxy's next configuration.
    pub fn break_its_configuration(&self) {
        let file = self.files.join("nexus.conf");
        let text = std::fs::read_to_string(&file).unwrap();
        std::fs::write(file, format!("{text}\nnonsense;\n")).unwrap();
    }

    /// Removes that error.
    pub fn repair_its_configuration(&self) {
        let file = self.files.join("nexus.conf");
        let text = std::fs::read_to_string(&file).unwrap();
        std::fs::write(file, text.replace("\nnonsense;\n", "")).unwrap();
    }

    /// Starts an upload that does not end.
    pub fn begin_upload(&self) -> OpenUpload {
        let mut stream = TcpStream::connect(self.users).unwrap();
        stream.set_read_timeout(Some(PATIENCE)).unwrap();
        let head = "PUT /upload HTTP/1.1\r\nhost: nexus\r\ncontent-length: 1000000\r\n\r\nthe first bytes";
        stream.write_all(head.as_bytes()).unwrap();
        OpenUpload(stream)
    }
}

/// An upload of which a part is sent.
pub struct OpenUpload(TcpStream);

impl OpenUpload {
    /// The final answer to the upload: the status line, or nothing.
    pub fn answer(mut self) -> String {
        let mut said = Vec::new();
        let _ = self.0.read_to_end(&mut said);
        String::from_utf8_lossy(&said).lines().next().unwrap_or_default().to_owned()
    }
}

/// Settings, and the secret that they refer to.
pub struct Example {
    pub text: String,
    _secret: tempfile::NamedTempFile,
}

fn haproxy(files: &Path, users: SocketAddr, (a, b): (&Site, &Site)) -> (Vec<String>, Vec<String>) {
    let map = files.join("nexus.map");
    std::fs::write(&map, "nexus primary-a\n").unwrap();
    let text = put_in(
        &std::fs::read_to_string(format!("{SHIPPED}/haproxy.cfg")).unwrap(),
        &[
            ("/run/haproxy/admin.sock", &files.join("admin.sock").display().to_string()),
            ("/etc/haproxy/nexus.map", &map.display().to_string()),
            ("10.2.0.30:80", &users.to_string()),
            ("10.1.0.20:80", &a.address.to_string()),
            ("10.2.0.20:80", &b.address.to_string()),
        ],
    );
    let file = files.join("haproxy.cfg").display().to_string();
    std::fs::write(&file, text).unwrap();
    (words(&["haproxy", "-db", "-f", &file]), haproxy_environment(files))
}

fn haproxy_environment(files: &Path) -> Vec<String> {
    vec![format!("HAPROXY_SOCKET={}/admin.sock", files.display()), format!("HAPROXY_MAP={}/nexus.map", files.display())]
}

fn nginx(files: &Path, users: SocketAddr, (a, b): (&Site, &Site)) -> (Vec<String>, Vec<String>) {
    let active = free_address();
    std::fs::write(files.join("nexus.site"), "default primary-a;\n").unwrap();
    std::fs::write(files.join("active"), active.to_string()).unwrap();
    let text = put_in(
        &std::fs::read_to_string(format!("{SHIPPED}/nginx.conf")).unwrap(),
        &[
            ("/etc/nginx/nexus.site", &files.join("nexus.site").display().to_string()),
            ("10.2.0.31:80", &users.to_string()),
            ("127.0.0.1:8082", &active.to_string()),
            ("10.1.0.20:80", &a.address.to_string()),
            ("10.2.0.20:80", &b.address.to_string()),
        ],
    );
    std::fs::write(files.join("nexus.conf"), text).unwrap();
    let whole = format!(
        "user root;\nworker_processes 1;\nworker_shutdown_timeout 2s;\npid {path}/nginx.pid;\nerror_log stderr;\nevents {{}}\n\
         http {{\n  access_log off;\n  client_body_temp_path {path}/body;\n  proxy_temp_path {path}/proxy;\n  \
         fastcgi_temp_path {path}/fastcgi;\n  uwsgi_temp_path {path}/uwsgi;\n  scgi_temp_path {path}/scgi;\n  \
         include {path}/nexus.conf;\n}}\n",
        path = files.display()
    );
    let file = files.join("nginx.conf").display().to_string();
    std::fs::write(&file, whole).unwrap();
    (words(&["nginx", "-c", &file, "-g", "daemon off;"]), nginx_environment(files))
}

fn nginx_environment(files: &Path) -> Vec<String> {
    let active = std::fs::read_to_string(files.join("active")).unwrap();
    vec![
        format!("NGINX_SITE={}/nexus.site", files.display()),
        format!("NGINX_ACTIVE=http://{active}/"),
        format!("NGINX=nginx -c {}/nginx.conf", files.display()),
        format!("NGINX_PID={}/nginx.pid", files.display()),
    ]
}

fn program(kind: Kind) -> String {
    match kind {
        Kind::HaProxy => format!("{SHIPPED}/haproxy-route"),
        Kind::Nginx => format!("{SHIPPED}/nginx-route"),
    }
}

fn hook(kind: Kind, environment: &[String]) -> (Started, SocketAddr) {
    let (directory, address) = (directory(), free_address());
    let secret = directory.path().join("secret").display().to_string();
    std::fs::write(&secret, format!("{SECRET}\n")).unwrap();
    let (hook, listen) = (format!("{SHIPPED}/route-hook.py"), address.to_string());
    let own = words(&[&hook, "--listen", &listen, "--secret", &secret, "--", &program(kind)]);
    let command = [words(&["env"]), environment.to_vec(), own].concat();
    (Started::new(directory, command), address)
}

/// What a user gets, if the request succeeds.
fn curl(url: &str) -> Option<String> {
    let limit = Duration::from_secs(3).as_secs().to_string();
    let said = Command::new("curl").args(["-fsS", "--max-time", &limit, url]).output().expect("curl is there");
    said.status.success().then(|| String::from_utf8_lossy(&said.stdout).into_owned())
}
