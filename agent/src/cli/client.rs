//! Talks HTTP to the daemon over its Unix socket, or over TLS with a token.

use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context as _, anyhow};
use http_body_util::{BodyExt, Full, Limited};
use hyper::body::Bytes;
use hyper::header::{AUTHORIZATION, HeaderValue};
use hyper::{Method, Request};
use hyper_util::rt::TokioIo;
use secrecy::{ExposeSecret as _, SecretString};
use serde::de::DeserializeOwned;
use tokio::net::UnixStream;
use tokio::time::timeout;
use understudy_clients::tls::{RootsIn, explained};
use understudy_core::Accepted;
use understudy_words::text::one_line;
use url::Url;

use super::outcome::{Exit, Failure};
use super::peer;
use crate::http::bodies::{AnswerBody, CommandBody, ErrorBody, Status};

/// Longer than the daemon's own limits.
const TIMEOUT: Duration = Duration::from_secs(25);
/// The status of thousands of pairs.
const MAX_ANSWER_BYTES: usize = 64 * 1024 * 1024;

/// Where the daemon is reached.
pub enum Endpoint {
    Socket(PathBuf),
    Remote { url: Url, token: SecretString, client: reqwest::Client },
}

impl Endpoint {
    /// The daemon at `url`. The token is never sent without TLS, and never to another address.
    pub fn remote(url: &Url, token_file: Option<&Path>, ca: Option<&Path>) -> Result<Self, Failure> {
        if url.scheme() != "https" || !url.username().is_empty() || url.password().is_some() {
            return Err(Failure::usage("--server must be https://HOST:PORT, without a user or a password"));
        }
        let token = match token_file {
            Some(file) => std::fs::read_to_string(file)
                .map_err(|error| Failure::usage(format!("failed to read {}: {error}", file.display())))?,
            None => std::env::var("UNDERSTUDY_TOKEN").unwrap_or_default(),
        };
        if token.trim().is_empty() {
            return Err(Failure::usage("--server needs a token: give --token-file, or set UNDERSTUDY_TOKEN"));
        }
        let tls = understudy_clients::tls::trust(ca).map_err(|error| Failure::new(Exit::Usage, error))?;
        let client =
            reqwest::Client::builder().tls_backend_preconfigured(tls).redirect(reqwest::redirect::Policy::none());
        let client = client.build().context("failed to make an HTTP client")?;
        Ok(Self::Remote { url: url.clone(), token: token.trim().into(), client })
    }

    fn name(&self) -> String {
        match self {
            Self::Socket(path) => path.display().to_string(),
            Self::Remote { url, .. } => url.to_string(),
        }
    }
}

/// The daemon's state.
pub async fn status(daemon: &Endpoint) -> Result<Status, Failure> {
    parse(&get(daemon, "/v1/status").await?)
}

/// Sends a command and returns the answer.
pub async fn command(daemon: &Endpoint, command: &CommandBody) -> Result<Accepted, Failure> {
    let body = serde_json::to_vec(command).map_err(|error| Failure::new(Exit::Failed, error))?;
    let AnswerBody { answer, run } = parse(&request(daemon, Method::POST, "/v1/orders", body).await?)?;
    Ok(Accepted::of_any_release(one_line(&answer).into_owned(), run))
}

/// Sends a request without arguments, and returns the answer.
pub async fn post(daemon: &Endpoint, path: &str) -> Result<String, Failure> {
    let AnswerBody { answer, .. } = parse(&request(daemon, Method::POST, path, b"{}".to_vec()).await?)?;
    Ok(one_line(&answer).into_owned())
}

/// The body at `path`, which may have a query.
pub async fn get(daemon: &Endpoint, path: &str) -> Result<Bytes, Failure> {
    request(daemon, Method::GET, path, Vec::new()).await
}

pub fn parse<T: DeserializeOwned>(body: &[u8]) -> Result<T, Failure> {
    let unknown = "the daemon's answer has an unknown format: use the same version of understudy as the daemon";
    Ok(serde_json::from_slice(body).context(unknown)?)
}

async fn request(daemon: &Endpoint, method: Method, path: &str, body: Vec<u8>) -> Result<Bytes, Failure> {
    let silent = |_| anyhow!("the daemon on {} did not answer within {} s", daemon.name(), TIMEOUT.as_secs());
    let exchange = async {
        match daemon {
            Endpoint::Socket(socket) => send(socket, method, path, body).await,
            Endpoint::Remote { url, token, client } => {
                let request = client.request(method, format!("{}{path}", url.as_str().trim_end_matches('/')));
                // `bearer_auth` accepts only ASCII, and the daemon is the one to refuse a wrong token.
                let mut login = HeaderValue::from_bytes(format!("Bearer {}", token.expose_secret()).as_bytes())
                    .context("the token has a line break or another control character")?;
                login.set_sensitive(true);
                let sent = send_remote(request.header(AUTHORIZATION, login).body(body)).await;
                sent.map_err(|error| anyhow!(explained(format!("{error:#}"), error.as_ref(), RootsIn::CommandLine)))
                    .with_context(|| format!("failed to reach the daemon at {url}"))
            }
        }
    };
    let answer = timeout(TIMEOUT, exchange).await.map_err(silent).flatten();
    let (status, body) = answer.map_err(|error| Failure::new(Exit::Unreachable, error))?;
    if (200..300).contains(&status) {
        return Ok(body);
    }
    let reported = match serde_json::from_slice::<ErrorBody>(&body) {
        // It quotes the lines of the settings.
        Ok(ErrorBody { error }) if path == "/v1/reload" => error,
        Ok(ErrorBody { error }) => one_line(&error).into_owned(),
        Err(_) => format!("the daemon answered with HTTP status {status}"),
    };
    let exit = match status {
        401 | 403 | 409 => Exit::Refused,
        400 | 404 | 405 => Exit::Usage,
        503 => Exit::Unreachable,
        _ => Exit::Failed,
    };
    Err(Failure::new(exit, anyhow!(reported)))
}

async fn send_remote(request: reqwest::RequestBuilder) -> anyhow::Result<(u16, Bytes)> {
    let mut answer = request.send().await.map_err(reqwest::Error::without_url)?;
    let mut body = Vec::new();
    while let Some(chunk) = answer.chunk().await? {
        anyhow::ensure!(body.len() + chunk.len() <= MAX_ANSWER_BYTES, "its answer is too large");
        body.extend_from_slice(&chunk);
    }
    Ok((answer.status().as_u16(), body.into()))
}

async fn send(socket: &Path, method: Method, path: &str, body: Vec<u8>) -> anyhow::Result<(u16, Bytes)> {
    const BROKEN: &str = "the daemon's answer was incomplete";
    let failed = |error| not_connected(socket, error);
    let stream = UnixStream::connect(socket).await.map_err(failed)?;
    peer::check(socket, stream.peer_cred().map_err(failed)?)?;
    let (mut sender, connection) = hyper::client::conn::http1::handshake(TokioIo::new(stream)).await.context(BROKEN)?;
    let connection = tokio::spawn(connection);
    let request = Request::builder().method(method).uri(path).header("host", "understudy");
    let request = request.body(Full::new(Bytes::from(body))).context(BROKEN)?;
    let answer = sender.send_request(request).await.context(BROKEN)?;
    let status = answer.status().as_u16();
    let body = Limited::new(answer.into_body(), MAX_ANSWER_BYTES).collect().await;
    let body = body.map_err(anyhow::Error::from_boxed).context(BROKEN)?;
    connection.abort();
    Ok((status, body.to_bytes()))
}

fn not_connected(socket: &Path, error: io::Error) -> anyhow::Error {
    let socket = socket.display();
    match error.kind() {
        io::ErrorKind::NotFound => anyhow!(
            "no daemon answers on {socket}: the socket does not exist. Check that the daemon is running (systemctl status understudy) and that --config names its file"
        ),
        io::ErrorKind::ConnectionRefused => {
            anyhow!("no daemon answers on {socket}: it has ended. Its log says why (journalctl -u understudy)")
        }
        io::ErrorKind::PermissionDenied => {
            anyhow!("no permission to use {socket}: run this command as the daemon's user or as a member of its group")
        }
        _ => anyhow::Error::from(error).context(format!("failed to reach the daemon on {socket}")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// No user of this machine.
    const STRANGER: u32 = 4242;

    #[tokio::test]
    async fn a_socket_of_another_user_is_asked_nothing_and_its_owner_is_named_with_the_remedy() {
        let directory = tempfile::tempdir().unwrap();
        let socket = directory.path().join("understudy.sock");
        let listener = tokio::net::UnixListener::bind(&socket).unwrap();
        // Only root can give a socket away; for others `peer` has tests of its own.
        if std::os::unix::fs::chown(&socket, Some(STRANGER), None).is_err() {
            return;
        }

        let refused = status(&Endpoint::Socket(socket)).await.unwrap_err();

        assert_eq!(refused.exit, Exit::Unreachable);
        let message = refused.error.to_string();
        assert!(message.contains("belongs to user 4242") && message.contains("own the state directory"), "{message}");
        let (mut guest, _) = listener.accept().await.unwrap();
        let heard = tokio::io::AsyncReadExt::read(&mut guest, &mut [0; 64]).await.unwrap();
        assert_eq!(heard, 0, "something was sent");
    }
}
