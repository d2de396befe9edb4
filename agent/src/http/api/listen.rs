//! The sockets, and each connection on them: bounded in number, in time and in size.
//!
//! A connection carries one request and is closed. So the one limit on its time bounds a slow body and a slow reader alike;
//! handshake and head have shorter ones. Which ones end when there are too many: [`places`](super::places).

use std::io;
use std::net::SocketAddr;
use std::os::unix::fs::{FileTypeExt, PermissionsExt};
use std::path::Path;
use std::sync::Arc;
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
use super::places::{Origin, Place, Places};
use super::routes;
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
/// Ordinary requests have far shorter heads.
const MAX_HEAD_BYTES: usize = 16 * 1024;

/// A socket that is listened on.
pub struct Door {
    way: Way,
    places: Places,
}

enum Way {
    Unix(UnixListener),
    Tcp(TcpListener, Option<Arc<Certificates>>),
}

enum Guest {
    Unix(UnixStream),
    Tcp(TcpStream, SocketAddr, Option<Arc<Certificates>>),
}

impl Guest {
    fn origin(&self) -> Origin {
        match self {
            Guest::Unix(stream) => Origin::Process(stream.peer_cred().ok().and_then(|peer| peer.pid())),
            Guest::Tcp(_, address, _) => Origin::Address(address.ip()),
        }
    }
}

impl Door {
    /// The socket in the state directory.
    pub fn local(directory: &Path) -> anyhow::Result<Self> {
        let path = directory.join(SOCKET);
        let (shown, bytes) = (path.display(), path.as_os_str().len());
        ensure!(
            bytes <= MAX_PATH,
            "the path of socket {shown} is too long for a Unix socket ({bytes} bytes, at most {MAX_PATH}): choose a state directory with a shorter path"
        );
        let failed = |error| not_bound(&shown, error);
        remove_stale(&path).map_err(failed)?;
        let listener = UnixListener::bind(&path).map_err(failed)?;
        std::fs::set_permissions(&path, PermissionsExt::from_mode(SOCKET_MODE)).map_err(failed)?;
        Ok(Self::of(Way::Unix(listener)))
    }

    /// A TCP port, with TLS if there are certificates.
    pub async fn remote(address: SocketAddr, certificates: Option<Certificates>) -> anyhow::Result<Self> {
        let listener = TcpListener::bind(address).await.map_err(|error| not_bound(&address, error))?;
        Ok(Self::of(Way::Tcp(listener, certificates.map(Arc::new))))
    }

    fn of(way: Way) -> Self {
        Self { way, places: Places::new() }
    }

    /// Where it listens, if on TCP.
    pub fn address(&self) -> Option<SocketAddr> {
        match &self.way {
            Way::Unix(_) => None,
            Way::Tcp(listener, _) => listener.local_addr().ok(),
        }
    }

    /// Accepts until `stop`, and starts a task for each connection.
    pub async fn serve(self, state: Arc<State>, tasks: TaskTracker, stop: CancellationToken) {
        while let Some((guest, place)) = stop.run_until_cancelled(self.next()).await {
            tasks.spawn(attend(guest, place, state.clone(), stop.clone()));
        }
    }

    async fn next(&self) -> (Guest, Place) {
        loop {
            match self.accept().await {
                Ok(guest) => match self.places.enter(guest.origin()) {
                    Some(place) => return (guest, place),
                    None => tracing::warn!("a connection was refused: every place is taken by a request under way"),
                },
                Err(error) => {
                    tracing::warn!("failed to accept a connection: {error}");
                    self.places.make_room();
                    sleep(NO_DESCRIPTOR).await;
                }
            }
        }
    }

    async fn accept(&self) -> io::Result<Guest> {
        Ok(match &self.way {
            Way::Unix(listener) => Guest::Unix(listener.accept().await?.0),
            Way::Tcp(listener, certificates) => {
                let (stream, address) = listener.accept().await?;
                Guest::Tcp(stream, address, certificates.clone())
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

async fn attend(guest: Guest, place: Place, state: Arc<State>, stop: CancellationToken) {
    let place = Arc::new(place);
    let talk = async {
        match guest {
            Guest::Unix(stream) => match stream.peer_cred() {
                Ok(peer) => converse(stream, Peer::Local { uid: peer.uid() }, state, &place, stop).await,
                Err(error) => tracing::warn!("failed to tell who is asking: {error}"),
            },
            Guest::Tcp(stream, _, None) => converse(stream, Peer::Plain, state, &place, stop).await,
            Guest::Tcp(stream, address, Some(certificates)) => {
                match timeout(HANDSHAKE, certificates.acceptor().accept(stream)).await {
                    Ok(Ok(stream)) => converse(stream, Peer::Remote { address }, state, &place, stop).await,
                    Ok(Err(error)) => tracing::debug!(%address, "TLS handshake failed: {error}"),
                    Err(_) => tracing::debug!(%address, "TLS handshake took too long"),
                }
            }
        }
    };
    place.hold(talk).await;
}

async fn converse(
    stream: impl AsyncRead + AsyncWrite + Unpin + Send,
    peer: Peer,
    state: Arc<State>,
    place: &Arc<Place>,
    stop: CancellationToken,
) {
    let router = TowerToHyperService::new(routes::router(state, peer));
    let service = service_fn(|mut request: Request<Incoming>| {
        let (place, router) = (place.clone(), router.clone());
        async move {
            match request.uri().path() {
                // Its body is still to come: the route takes the place once the order is whole.
                path if path == routes::ORDERS || request.method() == Method::POST => {
                    request.extensions_mut().insert(place);
                }
                path if is_short(path) => place.serve().await,
                _ => place.serve_in_turn().await,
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
        Ok(Err(error)) => tracing::debug!("a connection ended badly: {error}"),
        Err(_) => tracing::debug!("a connection took too long"),
    }
}

/// Liveness and the answers of a witness are short, and decisions depend on them: they take no turn.
fn is_short(path: &str) -> bool {
    matches!(path, "/live" | "/ready") || path.starts_with("/v1/witness/")
}
