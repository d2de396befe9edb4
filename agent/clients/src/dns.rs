//! Sends DNS queries to one given server.
//!
//! In: the server, a name. Out: its addresses according to that server ([`look_up`]), or any answer ([`exchange`]). The
//! system's resolver is never asked: the result must come from the named server. Start reading at [`look_up`].

use std::collections::BTreeSet;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use hickory_proto::op::{Message, MessageType, Query, ResponseCode};
use hickory_proto::rr::{Name, RData, RecordType, TSigner};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpStream, UdpSocket};
use tokio::time::{Instant, timeout_at};

/// A UDP query without a response is sent again after this time, as most resolvers do.
const AGAIN_AFTER: Duration = Duration::from_secs(1);

/// Without EDNS the largest answer in a datagram has 512 bytes; some servers send more.
const MAX_DATAGRAM: usize = 4096;

/// Why a query failed.
#[derive(Debug, thiserror::Error)]
pub enum DnsError {
    /// Nothing was sent.
    #[error("failed to connect to the DNS server {server}")]
    NotSent { server: SocketAddr, source: io::Error },
    /// A query was sent, and no answer came.
    #[error("no answer from the DNS server {server}")]
    Lost { server: SocketAddr, source: io::Error },
    /// The answer is invalid.
    #[error("the DNS server {server} answered what cannot be read: {why}")]
    Garbled { server: SocketAddr, why: String },
    /// The server answered with an error.
    #[error("the DNS server {server} answered {code} for {name}")]
    Response { server: SocketAddr, name: Name, code: ResponseCode },
}

/// How a query is sent.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Transport {
    /// Over UDP, and again over TCP if the response is truncated, as resolvers do.
    ByDatagram,
    /// Over TCP, like updates.
    ByTcp,
}

/// A server's answer about the addresses of a name.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Resolution {
    /// All of its addresses, A and AAAA.
    pub addresses: BTreeSet<IpAddr>,
    /// The shortest time to live in the answer.
    pub ttl: Option<Duration>,
    /// The TTLs of the name's own records, not counting those of CNAME targets.
    pub own_ttls: BTreeSet<Duration>,
    /// The target of its CNAME record, if it has one.
    pub alias: Option<Name>,
    /// Every name in the CNAME chain, including `alias`.
    pub aliases: BTreeSet<Name>,
    /// Whether the server is authoritative.
    pub authoritative: bool,
}

impl std::fmt::Display for Resolution {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let mut parts: Vec<String> = self.addresses.iter().map(IpAddr::to_string).collect();
        if let Some(alias) = &self.alias {
            parts.insert(0, format!("alias of {alias}"));
        }
        match parts.is_empty() {
            true => f.write_str("nothing"),
            false => f.write_str(&parts.join(", ")),
        }
    }
}

/// Queries `server` for the A and AAAA records of `name`. Both are needed: an overlooked record would still point to
/// the old site.
pub async fn look_up(
    server: SocketAddr,
    name: &Name,
    carried: Transport,
    within: Duration,
) -> Result<Resolution, DnsError> {
    both_families(server, name, carried, None, within).await
}

/// Like [`look_up`], but over TCP and signed with `key`: a server may select its view by the key, or refuse unsigned
/// queries.
pub async fn look_up_signed(
    server: SocketAddr,
    name: &Name,
    key: &TSigner,
    within: Duration,
) -> Result<Resolution, DnsError> {
    both_families(server, name, Transport::ByTcp, Some(key), within).await
}

/// Asks `server` by TCP for the records of one type.
pub async fn records(
    server: SocketAddr,
    name: &Name,
    kind: RecordType,
    key: Option<&TSigner>,
    within: Duration,
) -> Result<Vec<RData>, DnsError> {
    let answer = ask(server, name, kind, Transport::ByTcp, key, within).await?;
    Ok(answer.answers.into_iter().filter(|record| record.record_type() == kind).map(|record| record.data).collect())
}

async fn both_families(
    server: SocketAddr,
    name: &Name,
    carried: Transport,
    key: Option<&TSigner>,
    within: Duration,
) -> Result<Resolution, DnsError> {
    let (v4, v6) = tokio::try_join!(
        ask(server, name, RecordType::A, carried, key, within),
        ask(server, name, RecordType::AAAA, carried, key, within),
    )?;
    Ok(found(name, &v4, &v6))
}

/// The addresses in both answers about `name`.
fn found(name: &Name, v4: &Message, v6: &Message) -> Resolution {
    let mut found =
        Resolution { authoritative: v4.metadata.authoritative && v6.metadata.authoritative, ..Resolution::default() };
    for record in v4.answers.iter().chain(&v6.answers) {
        let is_own = record.name == *name;
        match &record.data {
            RData::A(address) => found.addresses.extend([IpAddr::V4(address.0)]),
            RData::AAAA(address) => found.addresses.extend([IpAddr::V6(address.0)]),
            RData::CNAME(target) => {
                found.aliases.insert(target.0.clone());
                if is_own {
                    found.alias = Some(target.0.clone());
                }
            }
            _ => continue,
        }
        let ttl = Duration::from_secs(record.ttl.into());
        found.own_ttls.extend(is_own.then_some(ttl));
        found.ttl = Some(found.ttl.map_or(ttl, |shortest| shortest.min(ttl)));
    }
    found
}

async fn ask(
    server: SocketAddr,
    name: &Name,
    kind: RecordType,
    carried: Transport,
    key: Option<&TSigner>,
    within: Duration,
) -> Result<Message, DnsError> {
    let mut query = Message::query();
    query.metadata.recursion_desired = carried == Transport::ByDatagram;
    query.add_query(Query::query(name.clone(), kind));
    if let Some(key) = key {
        let now = crate::clock::since_1970().as_secs();
        query.finalize(key, now).map_err(|why| DnsError::NotSent { server, source: io::Error::other(why) })?;
    }
    let deadline = Instant::now() + within;
    let mut answer = match carried {
        Transport::ByDatagram => by_datagram(server, &query, deadline).await?,
        Transport::ByTcp => by_tcp(server, &query, deadline).await?,
    };
    if answer.metadata.truncation && carried == Transport::ByDatagram {
        answer = by_tcp(server, &query, deadline).await?;
    }
    unless_error(server, name, answer)
}

fn unless_error(server: SocketAddr, name: &Name, answer: Message) -> Result<Message, DnsError> {
    let is_alias = |answer: &Message| {
        let first = answer.answers.first().filter(|_| answer.metadata.authoritative);
        first.is_some_and(|record| record.name == *name && record.record_type() == RecordType::CNAME)
    };
    match answer.metadata.response_code {
        // An unknown name has no addresses, which is a valid answer.
        ResponseCode::NoError | ResponseCode::NXDomain => Ok(answer),
        // Some servers refuse to follow an alias into a zone that is not theirs, and still answer with the alias.
        ResponseCode::Refused | ResponseCode::ServFail if is_alias(&answer) => Ok(answer),
        code => Err(DnsError::Response { server, name: name.clone(), code }),
    }
}

/// Parses `bytes` as the answer to a query for `name` with that number; for [`crate::fuzzing`].
pub fn parse_for_fuzzing(server: SocketAddr, name: &Name, number: u16, bytes: &[u8]) -> Result<Resolution, DnsError> {
    let mut query = Message::query();
    query.metadata.id = number;
    query.add_query(Query::query(name.clone(), RecordType::A));
    let answer = answer_to(server, &query, bytes)?;
    let answer = unless_error(server, name, answer)?;
    Ok(found(name, &answer, &answer))
}

async fn by_tcp(server: SocketAddr, query: &Message, deadline: Instant) -> Result<Message, DnsError> {
    let bytes = encode(server, query)?;
    let within = deadline.saturating_duration_since(Instant::now());
    answer_to(server, query, &exchange(server, &bytes, within).await?)
}

fn answer_to(server: SocketAddr, query: &Message, bytes: &[u8]) -> Result<Message, DnsError> {
    let answer = decode(server, bytes)?;
    if !answers(&answer, query) {
        return Err(DnsError::Garbled { server, why: "it is the answer to another query".into() });
    }
    Ok(answer)
}

async fn by_datagram(server: SocketAddr, query: &Message, deadline: Instant) -> Result<Message, DnsError> {
    let not_sent = |source| DnsError::NotSent { server, source };
    let lost = |source| DnsError::Lost { server, source };
    let bytes = encode(server, query)?;
    let any: IpAddr = if server.is_ipv4() { [0, 0, 0, 0].into() } else { [0u16; 8].into() };
    let socket = UdpSocket::bind((any, 0)).await.map_err(not_sent)?;
    socket.connect(server).await.map_err(not_sent)?;
    let mut datagram = vec![0; MAX_DATAGRAM];
    loop {
        socket.send(&bytes).await.map_err(not_sent)?;
        let again = deadline.min(Instant::now() + AGAIN_AFTER);
        // Datagrams that do not answer this query may come from anyone: they are ignored.
        while let Ok(length) = timeout_at(again, socket.recv(&mut datagram)).await {
            let length = length.map_err(lost)?;
            match Message::from_vec(&datagram[..length]) {
                Ok(answer) if answers(&answer, query) => return Ok(answer),
                _ => {}
            }
        }
        if Instant::now() >= deadline {
            return Err(lost(io::ErrorKind::TimedOut.into()));
        }
    }
}

fn answers(answer: &Message, query: &Message) -> bool {
    answer.metadata.id == query.metadata.id
        && answer.metadata.message_type == MessageType::Response
        && (answer.queries.is_empty() || answer.queries == query.queries)
}

/// Sends a message by TCP and returns the answer, which is at most 64 KiB long by its own length field.
pub async fn exchange(server: SocketAddr, message: &[u8], within: Duration) -> Result<Vec<u8>, DnsError> {
    let deadline = Instant::now() + within;
    let timed_out = || io::Error::from(io::ErrorKind::TimedOut);
    let not_sent = |source| DnsError::NotSent { server, source };
    let lost = |source| DnsError::Lost { server, source };
    let length = u16::try_from(message.len()).map_err(|_| not_sent(io::Error::other("the message is too long")))?;
    let connecting = timeout_at(deadline, TcpStream::connect(server)).await;
    let mut stream = connecting.map_err(|_| not_sent(timed_out()))?.map_err(not_sent)?;
    let conversation = async {
        let mut framed = length.to_be_bytes().to_vec();
        framed.extend_from_slice(message);
        stream.write_all(&framed).await?;
        let mut answer = vec![0; usize::from(stream.read_u16().await?)];
        stream.read_exact(&mut answer).await?;
        Ok(answer)
    };
    timeout_at(deadline, conversation).await.map_err(|_| lost(timed_out()))?.map_err(lost)
}

pub fn encode(server: SocketAddr, message: &Message) -> Result<Vec<u8>, DnsError> {
    message.to_vec().map_err(|source| DnsError::NotSent { server, source: io::Error::other(source) })
}

pub fn decode(server: SocketAddr, bytes: &[u8]) -> Result<Message, DnsError> {
    Message::from_vec(bytes).map_err(|source| DnsError::Garbled { server, why: source.to_string() })
}

#[cfg(test)]
mod tests;
