//! Talks HTTP to the daemon over its Unix socket.

use std::io;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context as _, anyhow};
use http_body_util::{BodyExt, Full, Limited};
use hyper::Request;
use hyper::body::Bytes;
use hyper_util::rt::TokioIo;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use tokio::net::UnixStream;
use tokio::time::timeout;
use understudy_words::text::one_line;

use super::outcome::{Exit, Failure};
use super::peer;
use crate::http::bodies::{OrderBody, Status};

/// Longer than the daemon's own limits.
const PATIENCE: Duration = Duration::from_secs(25);
/// The status of thousands of pairs.
const MAX_ANSWER_BYTES: usize = 64 * 1024 * 1024;

#[derive(Deserialize)]
struct ErrorBody {
    error: String,
}

#[derive(Deserialize)]
struct AnswerBody {
    answer: String,
}

/// The daemon's state.
pub async fn status(socket: &Path) -> Result<Status, Failure> {
    ask(socket, "GET", "/v1/status", Vec::new()).await
}

/// Gives an order and returns the answer.
pub async fn order(socket: &Path, order: &OrderBody) -> Result<String, Failure> {
    let body = serde_json::to_vec(order).map_err(|error| Failure::new(Exit::Failed, error))?;
    let AnswerBody { answer } = ask(socket, "POST", "/v1/orders", body).await?;
    Ok(one_line(&answer).into_owned())
}

async fn ask<T: DeserializeOwned>(
    socket: &Path,
    method: &'static str,
    path: &str,
    body: Vec<u8>,
) -> Result<T, Failure> {
    let silent = |_| anyhow!("the daemon on {} did not answer within {} s", socket.display(), PATIENCE.as_secs());
    let talk = timeout(PATIENCE, send(socket, method, path, body)).await.map_err(silent).flatten();
    let (status, body) = talk.map_err(|error| Failure::new(Exit::Unreachable, error))?;
    if (200..300).contains(&status) {
        let unknown = "the daemon's answer has an unknown format: use the same version of understudy as the daemon";
        return Ok(serde_json::from_slice(&body).context(unknown)?);
    }
    let said = match serde_json::from_slice::<ErrorBody>(&body) {
        Ok(ErrorBody { error }) => one_line(&error).into_owned(),
        Err(_) => format!("the daemon answered with HTTP status {status}"),
    };
    let exit = match status {
        401 | 403 | 409 => Exit::Refused,
        400 | 404 | 405 => Exit::Usage,
        503 => Exit::Unreachable,
        _ => Exit::Failed,
    };
    Err(Failure::new(exit, anyhow!(said)))
}

async fn send(socket: &Path, method: &str, path: &str, body: Vec<u8>) -> anyhow::Result<(u16, Bytes)> {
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

        let refused = status(&socket).await.unwrap_err();

        assert_eq!(refused.exit, Exit::Unreachable);
        let message = refused.error.to_string();
        assert!(message.contains("belongs to user 4242") && message.contains("own the state directory"), "{message}");
        let (mut guest, _) = listener.accept().await.unwrap();
        let heard = tokio::io::AsyncReadExt::read(&mut guest, &mut [0; 64]).await.unwrap();
        assert_eq!(heard, 0, "something was sent");
    }
}
