//! A real browser, driven as a user drives it: it is pointed at, typed into and looked at.
//!
//! In: ChromeDriver, found by `CHROMEDRIVER` or on the path (`tests/lab/parts.sh get browser`), which speaks W3C WebDriver. Out: what
//! the page shows. It sees what users see: what is hidden cannot be clicked, and a click that something covers is an error. Start
//! reading at [`Browser::open`].

use std::io::{Read as _, Write as _};
use std::net::{SocketAddr, TcpStream};
use std::process::Stdio;
use std::time::{Duration, Instant};

use anyhow::{Context as _, bail, ensure};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use reqwest::{Client, Method};
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt as _, BufReader, Lines};
use tokio::process::{Child, ChildStdout, Command};
use understudy_clients::tls::install_provider;
use understudy_tests::directory;

/// Between two looks at the page.
const LOOK: Duration = Duration::from_millis(100);
/// A browser that starts beside a build takes seconds.
const START: Duration = Duration::from_secs(60);
/// It opens one page, asks nobody else for anything, and leaves nothing behind.
const FLAGS: [&str; 9] = [
    "--headless=new",
    "--disable-gpu",
    "--disable-quic",
    "--no-first-run",
    "--disable-background-networking",
    "--disable-component-update",
    "--disable-sync",
    "--disable-dev-shm-usage",
    "--hide-scrollbars",
];
/// By which WebDriver knows an element.
const ELEMENT: &str = "element-6066-11e4-a52e-4f735466cecf";

/// The tabulator.
pub const TAB: &str = "\u{E004}";
/// The enter key.
pub const ENTER: &str = "\u{E007}";
/// The space bar.
pub const SPACE: &str = " ";

/// What the page is shown on.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Screen {
    /// Its name in pictures.
    pub name: &'static str,
    /// In CSS pixels.
    pub width: u32,
    /// In CSS pixels.
    pub height: u32,
    /// Whether it is touched.
    pub is_phone: bool,
}

/// That of a phone.
pub const PHONE: Screen = Screen { name: "phone", width: 390, height: 844, is_phone: true };
/// That of a desk.
pub const DESKTOP: Screen = Screen { name: "desktop", width: 1400, height: 900, is_phone: false };

/// A browser with one page; it ends when dropped.
pub struct Browser {
    driver: SocketAddr,
    session: String,
    client: Client,
    _profile: tempfile::TempDir,
    _process: Child,
    /// Kept open, so that the driver can go on writing.
    _said: Lines<BufReader<ChildStdout>>,
}

impl Browser {
    /// Starts it, with an empty profile and a preferred language, such as `zh-CN`.
    ///
    /// # Errors
    /// If there is none, or it does not start.
    pub async fn open(screen: Screen, language: &str) -> anyhow::Result<Self> {
        // An interrupted start would leave Chromium running. This task finishes the start even if the caller
        // gives up, and the browser is then dropped and closed.
        tokio::spawn(Self::start(screen, language.to_owned())).await?
    }

    async fn start(screen: Screen, language: String) -> anyhow::Result<Self> {
        install_provider();
        let program = std::env::var("CHROMEDRIVER").ok().filter(|path| !path.is_empty());
        let mut process = Command::new(program.as_deref().unwrap_or("chromedriver"))
            .arg("--port=0")
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .stderr(Stdio::null())
            .kill_on_drop(true)
            .spawn()
            .context("no ChromeDriver: tests/lab/parts.sh get browser")?;
        let mut said = BufReader::new(process.stdout.take().context("it has no output")?).lines();
        let driver = tokio::time::timeout(START, port_of(&mut said)).await.context("ChromeDriver does not start")??;
        let profile = directory::temporary()?;
        let mut arguments: Vec<String> = FLAGS.map(str::to_owned).to_vec();
        arguments.push(format!("--user-data-dir={}", profile.path().display()));
        arguments.push(format!("--accept-lang={language}"));
        if rustix::process::geteuid().is_root() {
            arguments.push("--no-sandbox".to_owned());
        }
        let client = Client::builder().no_proxy().timeout(START).build()?;
        // The certificate is the test's own.
        let wanted = json!({ "acceptInsecureCerts": true, "goog:chromeOptions": { "args": arguments } });
        let wanted = json!({ "capabilities": { "alwaysMatch": wanted } });
        let begun = ask(&client, Method::POST, &format!("http://{driver}/session"), &wanted).await?;
        let session = begun["sessionId"].as_str().context("no session")?.to_owned();
        let browser = Self { driver, session, client, _profile: profile, _process: process, _said: said };
        browser.show_on(screen).await?;
        Ok(browser)
    }

    async fn post(&self, what: &str, body: &Value) -> anyhow::Result<Value> {
        let url = format!("http://{}/session/{}/{what}", self.driver, self.session);
        ask(&self.client, Method::POST, &url, body).await.with_context(|| what.to_owned())
    }

    /// Opens an address.
    pub async fn go(&self, url: &str) -> anyhow::Result<()> {
        self.post("url", &json!({ "url": url })).await.map(drop)
    }

    /// The value of a script, a function's body, on this page.
    pub async fn run(&self, script: &str) -> anyhow::Result<Value> {
        self.post("execute/sync", &json!({ "script": script, "args": [] })).await
    }

    /// What the page shows, as its user reads it.
    pub async fn text(&self) -> anyhow::Result<String> {
        let text = self.run("return document.body.innerText").await?;
        Ok(text.as_str().unwrap_or_default().to_owned())
    }

    /// Points at the element that `css` selects, and clicks.
    pub async fn click(&self, css: &str) -> anyhow::Result<()> {
        let element = self.find(css).await?;
        self.post(&format!("element/{element}/click"), &json!({})).await.with_context(|| css.to_owned()).map(drop)
    }

    /// Clicks into a field and types.
    pub async fn fill(&self, css: &str, text: &str) -> anyhow::Result<()> {
        let element = self.find(css).await?;
        self.post(&format!("element/{element}/value"), &json!({ "text": text })).await.map(drop)
    }

    async fn find(&self, css: &str) -> anyhow::Result<String> {
        let found = self.post("element", &json!({ "using": "css selector", "value": css })).await;
        let found = found.with_context(|| format!("{css} is not on the page"))?;
        Ok(found[ELEMENT].as_str().context("no element")?.to_owned())
    }

    /// Presses keys, one after the other, wherever the focus is.
    pub async fn press(&self, keys: &str) -> anyhow::Result<()> {
        let strokes =
            keys.chars().flat_map(|key| ["keyDown", "keyUp"].map(|kind| json!({ "type": kind, "value": key })));
        let keyboard = json!({ "type": "key", "id": "keyboard", "actions": strokes.collect::<Vec<_>>() });
        self.post("actions", &json!({ "actions": [keyboard] })).await.map(drop)
    }

    /// Goes on with the tabulator until what `css` selects has the focus.
    pub async fn tab_to(&self, css: &str) -> anyhow::Result<()> {
        const STOPS: usize = 40;
        let has_focus = format!("return document.activeElement.matches({})", json!(css));
        for _ in 0..STOPS {
            if self.run(&has_focus).await? == true {
                return Ok(());
            }
            self.press(TAB).await?;
        }
        bail!("{css} has no focus after {STOPS} tabulators:\n{}", self.text().await?)
    }

    /// Waits until `script` is true on the page that is there then.
    pub async fn until(&self, script: &str, within: Duration) -> anyhow::Result<()> {
        let end = Instant::now() + within;
        loop {
            // While one page follows another there may be none.
            if self.run(script).await.is_ok_and(|value| value == true) {
                return Ok(());
            }
            ensure!(Instant::now() < end, "not within {within:?}: {script}\n{}", self.text().await?);
            tokio::time::sleep(LOOK).await;
        }
    }

    /// Waits until the page shows `text`.
    pub async fn reads(&self, text: &str, within: Duration) -> anyhow::Result<()> {
        self.until(&format!("return document.body.innerText.includes({})", json!(text)), within).await
    }

    /// Shows the page on another screen.
    pub async fn show_on(&self, screen: Screen) -> anyhow::Result<()> {
        let Screen { width, height, is_phone, .. } = screen;
        let metrics = json!({ "width": width, "height": height, "deviceScaleFactor": if is_phone { 2 } else { 1 }, "mobile": is_phone });
        self.tool("Emulation.setDeviceMetricsOverride", &metrics).await.map(drop)
    }

    /// As the page is for whoever prefers `light` or `dark`.
    pub async fn prefer(&self, scheme: &str) -> anyhow::Result<()> {
        let features = json!({ "features": [{ "name": "prefers-color-scheme", "value": scheme }] });
        self.tool("Emulation.setEmulatedMedia", &features).await.map(drop)
    }

    /// A PNG of what is on the screen, or of the whole page.
    pub async fn picture(&self, whole: bool) -> anyhow::Result<Vec<u8>> {
        let taken = self.tool("Page.captureScreenshot", &json!({ "captureBeyondViewport": whole })).await?;
        Ok(STANDARD.decode(taken["data"].as_str().context("no picture")?)?)
    }

    /// What only the developer tools of Chromium can do.
    async fn tool(&self, name: &str, parameters: &Value) -> anyhow::Result<Value> {
        self.post("goog/cdp/execute", &json!({ "cmd": name, "params": parameters })).await
    }
}

/// A browser outlives its driver unless it is told to end.
impl Drop for Browser {
    fn drop(&mut self) {
        let request =
            format!("DELETE /session/{} HTTP/1.1\r\nhost: {}\r\nconnection: close\r\n\r\n", self.session, self.driver);
        let ended = TcpStream::connect(self.driver).and_then(|mut stream| {
            stream.set_read_timeout(Some(Duration::from_secs(10)))?;
            stream.write_all(request.as_bytes())?;
            stream.read(&mut [0; 64])
        });
        if let Err(error) = ended {
            eprintln!("the browser may still run: {error}");
        }
    }
}

/// It listens on a port of the system's choice, and says on which.
async fn port_of(said: &mut Lines<BufReader<ChildStdout>>) -> anyhow::Result<SocketAddr> {
    while let Some(line) = said.next_line().await? {
        if let Some((_, port)) = line.trim_end_matches('.').split_once("successfully on port ") {
            return Ok(SocketAddr::from(([127, 0, 0, 1], port.parse()?)));
        }
    }
    bail!("ChromeDriver ended at once")
}

async fn ask(client: &Client, method: Method, url: &str, body: &Value) -> anyhow::Result<Value> {
    let answer = client.request(method, url).json(body).send().await?;
    let is_well = answer.status().is_success();
    let mut said: Value = answer.json().await?;
    ensure!(is_well, "{}", said["value"]["message"].as_str().unwrap_or("no reason given"));
    Ok(said["value"].take())
}
