//! `kubectl exec` and `kubectl port-forward` for pods, over a WebSocket.
//!
//! In: an upgrade request. Out: every program succeeds at once, except `sync` on a volume that hangs, and every port forwards to the site's Nexus. Each
//! message begins with its channel number. Start at [`open`].

use std::net::SocketAddr;

use futures::{SinkExt, StreamExt};
use http::{HeaderMap, Request, StatusCode, header};
use hyper::body::Incoming;
use hyper::upgrade::OnUpgrade;
use hyper_util::rt::TokioIo;
use serde_json::json;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpSocket;
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::handshake::derive_accept_key;
use tokio_tungstenite::tungstenite::protocol::{Message, Role};

use crate::port::FORWARDED_FROM;
use crate::volume::Volume;
use crate::web::{self, Answer};

/// This version has JSON in the status channel.
const PROTOCOL: &str = "v4.channel.k8s.io";
/// The channel that reports a program's exit status.
const STATUS: u8 = 3;

/// What a pod is asked for.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Stream {
    Program,
    /// It ends once the volume takes writes.
    Sync,
    /// A script that prints this.
    Output(String),
    Port(u16),
}

/// Whether `request` asks for a WebSocket upgrade.
pub(super) fn is_wanted(headers: &HeaderMap) -> bool {
    headers.get(header::UPGRADE).is_some_and(|value| value.as_bytes().eq_ignore_ascii_case(b"websocket"))
}

/// Takes the upgrade handle out of `request`. Call it before splitting the request into parts.
pub(super) fn connection(request: &mut Request<Incoming>) -> OnUpgrade {
    hyper::upgrade::on(request)
}

/// Answers the handshake and serves the stream in another task.
pub(super) fn open(
    stream: Stream,
    connection: OnUpgrade,
    headers: &HeaderMap,
    nexus: SocketAddr,
    volume: Volume,
) -> Answer {
    let key = headers.get(header::SEC_WEBSOCKET_KEY).map_or(&b""[..], |key| key.as_bytes());
    let mut answer = web::empty(StatusCode::SWITCHING_PROTOCOLS);
    for (name, value) in [
        (header::CONNECTION, "Upgrade".to_owned()),
        (header::UPGRADE, "websocket".to_owned()),
        (header::SEC_WEBSOCKET_ACCEPT, derive_accept_key(key)),
        (header::SEC_WEBSOCKET_PROTOCOL, PROTOCOL.to_owned()),
    ] {
        answer.headers_mut().insert(name, value.parse().expect("a word is a valid header"));
    }
    tokio::spawn(async move {
        let Ok(upgraded) = connection.await else { return };
        let mut socket = WebSocketStream::from_raw_socket(TokioIo::new(upgraded), Role::Server, None).await;
        // An error means that the client disconnected.
        let _ = match stream {
            Stream::Program => end_with_success(&mut socket).await,
            Stream::Sync => {
                volume.until_not_hung().await;
                end_with_success(&mut socket).await
            }
            Stream::Output(text) => match socket.send(message(1, text.as_bytes())).await {
                Ok(()) => end_with_success(&mut socket).await,
                Err(error) => Err(error.into()),
            },
            Stream::Port(port) => carry(&mut socket, port, nexus).await,
        };
        let _ = socket.close(None).await;
    });
    answer
}

type Socket = WebSocketStream<TokioIo<hyper::upgrade::Upgraded>>;

async fn end_with_success(socket: &mut Socket) -> anyhow::Result<()> {
    let status = json!({ "metadata": {}, "status": "Success" }).to_string();
    Ok(socket.send(message(STATUS, status.as_bytes())).await?)
}

/// The first message of each channel names the port.
async fn carry(socket: &mut Socket, port: u16, nexus: SocketAddr) -> anyhow::Result<()> {
    for channel in [0, 1] {
        socket.send(message(channel, &port.to_le_bytes())).await?;
    }
    let inner = TcpSocket::new_v4()?;
    inner.bind((FORWARDED_FROM, 0).into())?;
    let mut inner = inner.connect(nexus).await?;
    let mut buffer = vec![0; 16 * 1024];
    loop {
        tokio::select! {
            read = inner.read(&mut buffer) => match read? {
                0 => return Ok(()),
                length => socket.send(message(0, &buffer[..length])).await?,
            },
            received = socket.next() => match received {
                Some(Ok(Message::Binary(bytes))) if bytes.len() > 1 => inner.write_all(&bytes[1..]).await?,
                Some(Ok(Message::Close(_)) | Err(_)) | None => return Ok(()),
                Some(Ok(_)) => {}
            },
        }
    }
}

fn message(channel: u8, bytes: &[u8]) -> Message {
    Message::binary([&[channel][..], bytes].concat())
}
