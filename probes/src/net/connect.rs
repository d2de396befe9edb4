//! A new TCP connection, by address or by name.
//!
//! In: a [`Destination`]. Out: a connected socket, or the [`Fault`]. A name is resolved again for every probe; its
//! addresses are tried one after the other, each with its share of the time.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use tokio::net::TcpStream;
use tokio::time::{self, Instant};
use understudy_core::{Reading, Reason};

use crate::net::fault::{Fault, Stage};
use crate::net::resolve::Name;

/// Further addresses of a name are not tried.
const MAX_ADDRESSES: usize = 4;

/// Where to connect.
#[derive(Clone)]
pub(crate) enum Destination {
    /// By address.
    Socket(SocketAddr),
    /// By name.
    Name { name: Arc<Name>, port: u16 },
}

impl Destination {
    /// A new connection within `time_limit`; resolving the name may take half as much in addition.
    pub(crate) async fn connect(&self, time_limit: Duration) -> Result<TcpStream, Fault> {
        match self {
            Destination::Socket(address) => connect(*address, time_limit).await,
            Destination::Name { name, port } => {
                // On the heap, because it is much larger than what a probe by address needs.
                Box::pin(async {
                    let addresses = name.resolve(time_limit / 2).await?;
                    connect_any(&name.host, &addresses, *port, time_limit).await
                })
                .await
            }
        }
    }
}

async fn connect(address: SocketAddr, time_limit: Duration) -> Result<TcpStream, Fault> {
    match time::timeout(time_limit, TcpStream::connect(address)).await {
        Ok(Ok(stream)) => Ok(stream),
        Ok(Err(error)) => Err(Fault::io(Stage::Connect, &error)),
        Err(_elapsed) => {
            let detail = format!("no connection within {time_limit:.1?}");
            Err(Fault::new(Stage::Connect, Reading::Down(Reason::TimedOut), detail))
        }
    }
}

async fn connect_any(host: &str, found: &[IpAddr], port: u16, time_limit: Duration) -> Result<TcpStream, Fault> {
    let nothing = format!("{host} has no address");
    let mut worst = Fault::new(Stage::Resolve, Reading::Unknown(Reason::LocalDns), nothing);
    let end = Instant::now() + time_limit;
    let tried = &found[..found.len().min(MAX_ADDRESSES)];
    for (n, ip) in tried.iter().enumerate() {
        let left = end.saturating_duration_since(Instant::now());
        let share = left / u32::try_from(tried.len() - n).unwrap_or(1);
        match connect(SocketAddr::new(*ip, port), share).await {
            Ok(stream) => return Ok(stream),
            // Prefer "connection refused" to the error of an address family that is unreachable from here.
            Err(fault) if n == 0 || fault.reading != Reading::Unknown(Reason::Unreachable) => worst = fault,
            Err(_unreachable) => {}
        }
    }
    Err(worst)
}
