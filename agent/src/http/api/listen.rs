//! Accepts and serves connections, with limits on their number, duration and size.
//!
//! A connection carries one request, so one timeout covers both a slow body and a slow reader. [`slots`](super::slots) decides which
//! connections are closed when there are too many.

use std::io;
use std::net::SocketAddr;
use std::os::unix::fs::{FileTypeExt, PermissionsExt};
use std::path::Path;
use std::sync::{Arc, Once};
use std::time::Duration;

use anyhow::ensure;
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::{Service, service_fn};
use hyper::{Method, Request};
use hyper_util::rt::{TokioIo, TokioTimer};
use hyper_util::service::TowerToHyperService;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpListener, TcpStream, UnixListener, UnixStream};
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use super::auth::Peer;
use super::routes;
use super::slots::{ConnectionSlot, ConnectionSlots, Origin};
use super::state::State;
use super::tls::Certificates;

/// Name of the socket in the state directory.
pub const SOCKET: &str = "understudy.sock";
/// The permissions of the state directory apply first; of those users the owner and the group may connect.
const SOCKET_MODE: u32 = 0o660;
/// `sun_path` of Linux without the zero at its end.
const MAX_PATH: usize = 107;
/// A handshake takes two round trips.
const HANDSHAKE: Duration = Duration::from_secs(5);
/// From then until the head of the request is complete. A browser connects in advance and may never ask.
const HEAD: Duration = Duration::from_secs(5);
/// From the handshake to the last byte of the answer; longer than the loop's own limit.
const CONNECTION: Duration = Duration::from_secs(20);
/// Out of file descriptors: wait until a connection has ended.
const NO_DESCRIPTOR: Duration = Duration::from_millis(100);
/// A log-in proxy adds its cookies, a token and the groups of the user: tens of kilobytes in a large company.
const MAX_HEAD_BYTES: usize = 128 * 1024;

/// A socket that is listened on.
pub struct Listener {
    socket: Socket,
    slots: ConnectionSlots,
}

enum Socket {
    Unix(UnixListener),
    Tcp(TcpListener, Option<Arc<Certificates>>),
}

enum Connection {
    Unix(UnixStream),
    Tcp(TcpStream, SocketAddr, Option<Arc<Certificates>>),
}

impl Connection {
    fn origin(&self) -> Origin {
        match self {
            Connection::Unix(stream) => Origin::Process(stream.peer_cred().ok().and_then(|peer| peer.pid())),
            Connection::Tcp(_, address, _) => Origin::Address(address.ip()),
        }
    }
}

impl Listener {
    /// The socket in the state directory.
    pub fn local(directory: &Path) -> anyhow::Result<Self> {
        let path = directory.join(SOCKET);
        let shown = path.display();
        let bytes = path.as_os_str().len();
        ensure!(
            bytes <= MAX_PATH,
            "the path of socket {shown} is too long for a Unix socket ({bytes} bytes, at most {MAX_PATH}): choose a state directory with a shorter path"
        );
        let failed = |error| not_bound(&shown, error);
        remove_stale(&path).map_err(failed)?;
        let listener = UnixListener::bind(&path).map_err(failed)?;
        std::fs::set_permissions(&path, PermissionsExt::from_mode(SOCKET_MODE)).map_err(failed)?;
        Ok(Self::of(Socket::Unix(listener)))
    }

    /// A TCP port, with TLS if there are certificates.
    pub async fn remote(address: SocketAddr, certificates: Option<Certificates>) -> anyhow::Result<Self> {
        let listener = TcpListener::bind(address).await.map_err(|error| not_bound(&address, error))?;
        Ok(Self::of(Socket::Tcp(listener, certificates.map(Arc::new))))
    }

    fn of(socket: Socket) -> Self {
        Self { socket, slots: ConnectionSlots::new() }
    }

    /// Where it listens, if on TCP.
    pub fn address(&self) -> Option<SocketAddr> {
        match &self.socket {
            Socket::Unix(_) => None,
            Socket::Tcp(listener, _) => listener.local_addr().ok(),
        }
    }

    /// Accepts until `stop`, and starts a task for each connection.
    pub async fn serve(self, state: Arc<State>, tasks: TaskTracker, stop: CancellationToken) {
        while let Some((accepted, slot)) = stop.run_until_cancelled(self.next()).await {
            tasks.spawn(serve_connection(accepted, slot, state.clone(), stop.clone()));
        }
    }

    async fn next(&self) -> (Connection, ConnectionSlot) {
        loop {
            match self.accept().await {
                Ok(accepted) => match self.slots.enter(accepted.origin()) {
                    Some(slot) => return (accepted, slot),
                    None => tracing::warn!("a connection was refused: every place is taken by a request under way"),
                },
                Err(error) => {
                    tracing::warn!("failed to accept a connection: {error}");
                    self.slots.make_room();
                    sleep(NO_DESCRIPTOR).await;
                }
            }
        }
    }

    async fn accept(&self) -> io::Result<Connection> {
        Ok(match &self.socket {
            Socket::Unix(listener) => Connection::Unix(listener.accept().await?.0),
            Socket::Tcp(listener, certificates) => {
                let (stream, address) = listener.accept().await?;
                Connection::Tcp(stream, address, certificates.clone())
            }
        })
    }
}

/// The error, with what to do about it.
fn not_bound(address: &dyn std::fmt::Display, error: io::Error) -> anyhow::Error {
    let advice = match error.kind() {
        io::ErrorKind::AddrInUse => ": another program uses this address. Stop it, or change listen.address",
        io::ErrorKind::AddrNotAvailable => ": this machine does not have this address. Change listen.address",
        io::ErrorKind::PermissionDenied => {
            ": the daemon's user has no permission. Choose a port above 1023, or correct the permissions of the directory"
        }
        _ => "",
    };
    anyhow::Error::from(error).context(format!("failed to listen on {address}{advice}"))
}

/// This daemon holds the lock of the state directory, so that a socket in it is left from an earlier one. Other files stay.
fn remove_stale(path: &Path) -> io::Result<()> {
    match std::fs::symlink_metadata(path) {
        Ok(found) if found.file_type().is_socket() => std::fs::remove_file(path),
        Ok(_) => Err(io::Error::new(io::ErrorKind::AlreadyExists, "there is something else than a socket")),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        Err(error) => Err(error),
    }
}

async fn serve_connection(accepted: Connection, slot: ConnectionSlot, state: Arc<State>, stop: CancellationToken) {
    let slot = Arc::new(slot);
    let talk = async {
        match accepted {
            Connection::Unix(stream) => match stream.peer_cred() {
                Ok(peer) => {
                    serve_request(stream, Peer::Local { uid: peer.uid(), pid: peer.pid() }, state, &slot, stop).await
                }
                Err(error) => tracing::warn!("failed to tell who is asking: {error}"),
            },
            Connection::Tcp(stream, _, None) => serve_request(stream, Peer::Plain, state, &slot, stop).await,
            Connection::Tcp(stream, address, Some(certificates)) => {
                match timeout(HANDSHAKE, certificates.acceptor().accept(stream)).await {
                    Ok(Ok(stream)) => serve_request(stream, Peer::Remote { address }, state, &slot, stop).await,
                    Ok(Err(error)) => tracing::debug!(%address, "TLS handshake failed: {error}"),
                    Err(_) => tracing::debug!(%address, "TLS handshake took too long"),
                }
            }
        }
    };
    slot.hold(talk).await;
}

async fn serve_request(
    stream: impl AsyncRead + AsyncWrite + Unpin + Send,
    peer: Peer,
    state: Arc<State>,
    slot: &Arc<ConnectionSlot>,
    stop: CancellationToken,
) {
    let router = TowerToHyperService::new(routes::router(state, peer));
    let service = service_fn(|mut request: Request<Incoming>| {
        let slot = slot.clone();
        let router = router.clone();
        async move {
            match request.uri().path() {
                // Its body is still to come: the route takes the slot once the command is whole.
                path if path == routes::COMMANDS || request.method() == Method::POST => {
                    request.extensions_mut().insert(slot);
                }
                path if is_short(path) => slot.serve().await,
                _ => slot.serve_in_turn().await,
            }
            router.call(request).await
        }
    });
    let mut builder = http1::Builder::new();
    builder.timer(TokioTimer::new()).keep_alive(false).half_close(true).max_buf_size(MAX_HEAD_BYTES);
    builder.header_read_timeout(HEAD);
    let mut connection = std::pin::pin!(builder.serve_connection(TokioIo::new(stream), service));
    let served = timeout(CONNECTION, async {
        tokio::select! {
            result = connection.as_mut() => return result,
            // What was asked is still answered; what was not yet asked is not waited for.
            () = stop.cancelled() => connection.as_mut().graceful_shutdown(),
        }
        connection.await
    });
    match served.await {
        Ok(Ok(())) => {}
        Ok(Err(error)) if error.is_parse_too_large() => {
            // Anybody can cause this, so it must not fill the log.
            static LOGGED: Once = Once::new();
            LOGGED.call_once(|| {
                tracing::warn!(
                    "a request was refused with 431: it has over 100 headers or {MAX_HEAD_BYTES} bytes of them"
                );
            });
        }
        Ok(Err(error)) => tracing::debug!("a connection ended badly: {error}"),
        Err(_) => tracing::debug!("a connection took too long"),
    }
}

/// Liveness and the answers of a witness are short, and decisions depend on them: they take no turn.
fn is_short(path: &str) -> bool {
    matches!(path, "/live" | "/ready") || path.starts_with("/v1/witness/")
}
