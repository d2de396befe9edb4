//! A listening address whose process can be killed, frozen and restarted.
//!
//! In: a handler for one accepted connection. Out: an address, with [`Port::kill`], [`Port::freeze`], [`Port::thaw`]
//! and [`Port::restart`]. A killed port refuses connections. On a frozen port the kernel accepts them, but neither new
//! nor open connections get an answer. Start at [`Port::open`].

use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::os::fd::{AsFd as _, OwnedFd};
use std::pin::Pin;
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll, Waker};

use futures::future::BoxFuture;
use rustix::net::{Shutdown, shutdown};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

/// Serves one accepted connection to its end.
pub type Handler = Arc<dyn Fn(Wire) -> BoxFuture<'static, ()> + Send + Sync>;

/// The source of the connections of a port-forward.
pub const FORWARDED_FROM: Ipv4Addr = Ipv4Addr::new(127, 0, 1, 1);

/// A separate loopback address, so that another test cannot take the port while it is killed.
pub fn loopback() -> IpAddr {
    static NEXT: AtomicU32 = AtomicU32::new(0);
    let turn = std::process::id().wrapping_mul(31).wrapping_add(NEXT.fetch_add(1, Ordering::Relaxed));
    // 127.0.0.1 is left to the machine's own services.
    let host = u8::try_from(2 + turn % 250).expect("2..=251 fits in a byte");
    IpAddr::V4(Ipv4Addr::new(127, 0, 0, host))
}

/// A free address for the caller's program to listen on. Nothing else binds this loopback address.
///
/// # Errors
/// If the machine has none left.
pub fn unused() -> io::Result<SocketAddr> {
    std::net::TcpListener::bind((loopback(), 0))?.local_addr()
}

/// One listening TCP address and the process behind it.
pub struct Port {
    address: SocketAddr,
    /// Never listens. It keeps others from getting the port while the process is killed.
    _reserved: TcpSocket,
    handler: Handler,
    freezer: Arc<Freezer>,
    running: tokio::sync::Mutex<Option<Running>>,
}

/// What ends when the process is killed.
struct Running {
    socket: OwnedFd,
    killed: CancellationToken,
    tasks: TaskTracker,
}

impl Port {
    /// Listens on an ephemeral port of `ip` and serves each connection with `handler`.
    pub async fn open(ip: IpAddr, handler: Handler) -> io::Result<Self> {
        let port = Self::reserve(ip, handler).await?;
        port.restart().await?;
        Ok(port)
    }

    /// Chooses an address without serving it yet: connections are refused until [`Port::restart`].
    pub async fn reserve(ip: IpAddr, handler: Handler) -> io::Result<Self> {
        let socket = TcpSocket::new_v4()?;
        socket.bind((ip, 0).into())?;
        socket.set_reuseaddr(true)?;
        let address = socket.local_addr()?;
        Ok(Self {
            address,
            _reserved: socket,
            handler,
            freezer: Arc::default(),
            running: tokio::sync::Mutex::new(None),
        })
    }

    /// The address, which stays the same across restarts.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Whether a process is there, serving or frozen.
    pub async fn is_alive(&self) -> bool {
        self.running.lock().await.is_some()
    }

    /// As SIGKILL: the listener and every open connection are gone when this returns.
    pub async fn kill(&self) {
        let running = self.running.lock().await.take();
        if let Some(Running { socket, killed, tasks }) = running {
            killed.cancel();
            tasks.close();
            self.freezer.thaw_all();
            tasks.wait().await;
            // Closing it is not enough: a child process that is just being started would keep it listening.
            shutdown(socket, Shutdown::Both).expect("it listens");
        }
    }

    /// As SIGSTOP: the kernel still accepts, nobody answers.
    pub fn freeze(&self) {
        self.freezer.set(true);
    }

    /// As SIGCONT: what had queued up is served now.
    pub fn thaw(&self) {
        self.freezer.set(false);
    }

    /// A new process on the same address. Does nothing while one is there.
    pub async fn restart(&self) -> io::Result<()> {
        let mut running = self.running.lock().await;
        if running.is_some() {
            return Ok(());
        }
        *running = Some(self.serve(TcpListener::bind(self.address).await?)?);
        Ok(())
    }

    fn serve(&self, listener: TcpListener) -> io::Result<Running> {
        let socket = listener.as_fd().try_clone_to_owned()?;
        self.freezer.set(false);
        let (killed, tasks) = (CancellationToken::new(), TaskTracker::new());
        let accepting = accept(listener, self.handler.clone(), self.freezer.clone(), killed.clone(), tasks.clone());
        tasks.spawn(killed.clone().run_until_cancelled_owned(accepting));
        Ok(Running { socket, killed, tasks })
    }
}

impl Drop for Port {
    fn drop(&mut self) {
        if let Some(running) = self.running.get_mut() {
            running.killed.cancel();
        }
    }
}

async fn accept(
    listener: TcpListener,
    handler: Handler,
    freezer: Arc<Freezer>,
    killed: CancellationToken,
    tasks: TaskTracker,
) {
    loop {
        std::future::poll_fn(|context| freezer.poll_thawed(context)).await;
        let Ok((stream, _peer)) = listener.accept().await else {
            // The peer disconnected before the accept.
            continue;
        };
        // Answers are small and the peers measure latency.
        let _ = stream.set_nodelay(true);
        let wire = Wire { stream, freezer: freezer.clone() };
        tasks.spawn(killed.clone().run_until_cancelled_owned(handler(wire)));
    }
}

/// Whether the process behind a port is stopped, and the tasks that wait for it to continue.
#[derive(Default)]
struct Freezer(Mutex<FreezerState>);

#[derive(Default)]
struct FreezerState {
    frozen: bool,
    waiting: Vec<Waker>,
}

impl Freezer {
    fn set(&self, frozen: bool) {
        let woken = {
            let mut freezer_state = self.0.lock().expect("no panic while held");
            freezer_state.frozen = frozen;
            if frozen { Vec::new() } else { std::mem::take(&mut freezer_state.waiting) }
        };
        woken.into_iter().for_each(Waker::wake);
    }

    fn thaw_all(&self) {
        self.set(false);
    }

    fn poll_thawed(&self, context: &mut Context<'_>) -> Poll<()> {
        let mut freezer_state = self.0.lock().expect("no panic while held");
        if !freezer_state.frozen {
            return Poll::Ready(());
        }
        freezer_state.waiting.push(context.waker().clone());
        Poll::Pending
    }
}

/// An accepted connection. It blocks while its port is frozen.
pub struct Wire {
    stream: TcpStream,
    freezer: Arc<Freezer>,
}

impl Wire {
    /// Whether it comes from a port-forward, which no NetworkPolicy stops.
    pub fn is_forwarded(&self) -> bool {
        self.stream.peer_addr().is_ok_and(|peer| peer.ip() == FORWARDED_FROM)
    }
}

impl AsyncRead for Wire {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        std::task::ready!(self.freezer.poll_thawed(context));
        Pin::new(&mut self.stream).poll_read(context, buffer)
    }
}

impl AsyncWrite for Wire {
    fn poll_write(mut self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        std::task::ready!(self.freezer.poll_thawed(context));
        Pin::new(&mut self.stream).poll_write(context, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        std::task::ready!(self.freezer.poll_thawed(context));
        Pin::new(&mut self.stream).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        std::task::ready!(self.freezer.poll_thawed(context));
        Pin::new(&mut self.stream).poll_shutdown(context)
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    use super::*;

    #[tokio::test]
    async fn a_killed_port_refuses_and_ends_what_was_open() {
        let port = echo().await;
        let mut open = TcpStream::connect(port.address()).await.unwrap();

        port.kill().await;

        let refused = TcpStream::connect(port.address()).await.unwrap_err();
        assert_eq!(refused.kind(), io::ErrorKind::ConnectionRefused);
        assert_eq!(open.read(&mut [0; 8]).await.unwrap_or(0), 0);
    }

    #[tokio::test]
    async fn a_frozen_port_accepts_and_stays_silent_until_it_is_thawed() {
        let port = echo().await;
        port.freeze();

        let mut client = TcpStream::connect(port.address()).await.unwrap();
        client.write_all(b"ping").await.unwrap();
        let mut answer = [0; 4];
        let silent = tokio::time::timeout(Duration::from_millis(80), client.read_exact(&mut answer)).await;
        assert!(silent.is_err());

        port.thaw();
        client.read_exact(&mut answer).await.unwrap();
        assert_eq!(&answer, b"ping");
    }

    #[tokio::test]
    async fn a_restarted_port_serves_at_the_same_address() {
        let port = echo().await;
        let before = port.address();
        port.kill().await;

        port.restart().await.unwrap();

        let mut client = TcpStream::connect(before).await.unwrap();
        client.write_all(b"back").await.unwrap();
        let mut answer = [0; 4];
        client.read_exact(&mut answer).await.unwrap();
        assert_eq!(&answer, b"back");
    }

    async fn echo() -> Port {
        let handler: Handler = Arc::new(|mut wire| {
            Box::pin(async move {
                let mut buffer = [0; 64];
                while let Ok(length @ 1..) = wire.read(&mut buffer).await {
                    if wire.write_all(&buffer[..length]).await.is_err() {
                        return;
                    }
                }
            })
        });
        Port::open(loopback(), handler).await.unwrap()
    }
}
