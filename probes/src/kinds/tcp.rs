//! Checks whether a server accepts a TCP connection. Domain: `service`, unless another one is configured.
//!
//! | outcome | reading |
//! |---|---|
//! | connected | Up |
//! | no connection within the timeout | Down(TimedOut) |
//! | any error | as [`crate::net::fault`] lists |
//!
//! A frozen process still accepts connections: this is the weakest of all probes.

use std::net::SocketAddr;
use std::time::Duration;

use understudy_config::TcpProbe;

use crate::ProbeError;
use crate::measurement::Measurement;
use crate::net::Net;
use crate::net::connect::Destination;

/// A server that accepts connections.
pub(crate) struct Tcp {
    destination: Destination,
    connect_within: Duration,
}

impl Tcp {
    pub(crate) fn new(settings: &TcpProbe, connect_within: Duration, net: &mut Net) -> Result<Self, ProbeError> {
        Ok(Self { destination: destination(&settings.address, net)?, connect_within })
    }

    pub(crate) async fn measure(&self) -> Measurement {
        match self.destination.connect(self.connect_within).await {
            Ok(_connection) => Measurement::up(),
            Err(fault) => fault.into(),
        }
    }
}

fn destination(address: &str, net: &mut Net) -> Result<Destination, ProbeError> {
    if let Ok(socket) = address.parse::<SocketAddr>() {
        return Ok(Destination::Socket(socket));
    }
    let wrong = || ProbeError::Setting { what: "tcp.address", why: format!("{address:?} is not HOST:PORT") };
    let (host, port) = address.rsplit_once(':').ok_or_else(wrong)?;
    let port = port.parse().map_err(|_| wrong())?;
    if host.is_empty() || host.contains(['[', ']', ':', '/']) {
        return Err(wrong());
    }
    Ok(Destination::Name { name: net.name(host), port })
}

#[cfg(test)]
mod tests {
    use understudy_core::{Reading, Reason};

    use super::*;
    use crate::testing::{PATIENCE, Server, Then, nobody};

    #[tokio::test]
    async fn a_connection_is_up_even_if_nothing_is_said() {
        let address = Server::listener(b"", Then::Hang).await;

        assert_eq!(measure(&address.to_string()).await, Reading::Up);
        assert_eq!(measure(&format!("localhost:{}", address.port())).await, Reading::Up);
    }

    #[tokio::test]
    async fn a_closed_port_is_refused() {
        assert_eq!(measure(&nobody().await.to_string()).await, Reading::Down(Reason::Refused));
    }

    #[tokio::test]
    async fn an_unresolvable_name_is_a_local_fault() {
        assert_eq!(measure("nothing.invalid:80").await, Reading::Unknown(Reason::LocalDns));
    }

    #[tokio::test]
    async fn no_route_is_a_fault_of_ours() {
        // The kernel refuses a TCP connection to a multicast address with "network unreachable".
        let reading = measure("224.0.0.1:80").await;

        assert_eq!(reading, Reading::Unknown(Reason::Unreachable));
    }

    #[test]
    fn an_address_without_host_or_port_is_refused() {
        for address in ["", "host", ":80", "host:", "host:http", "::1:80:", "http://host:80"] {
            assert!(destination(address, &mut Net::default()).is_err(), "{address}");
        }
    }

    async fn measure(address: &str) -> Reading {
        let tcp = Tcp::new(&TcpProbe { address: address.to_owned() }, PATIENCE, &mut Net::default()).unwrap();
        tcp.measure().await.reading
    }
}
