//! Limits the connections of one socket.
//!
//! When no slot is free, the origin with the most unanswered connections loses one: an idle one first, then the oldest. So a leaking
//! connection pool only harms itself. Large responses queue; liveness checks and commands do not. Start reading at
//! [`ConnectionSlots::enter`].

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::future::pending;
use std::net::IpAddr;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};

use axum::body::Bytes;
use axum::extract::{FromRequest, Request};
use axum::response::{IntoResponse, Response};
use axum::{Extension, RequestExt as _};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio_util::sync::CancellationToken;

/// Connections at once. Both sockets together leave half of 1,024 open files to the probes.
pub const MAX_CONNECTIONS: usize = 256;
/// After so many later connections a client without a request counts as idle; before that it may be in its handshake.
const SETTLED: u64 = 64;
/// Large answers that are made and sent at once: the status of thousands of pairs is megabytes ...
const TURNS: usize = 16;
/// ... and how many of them to one origin.
const TURNS_OF_ONE: usize = 8;

/// Where clients come from. All clients of one origin share its limits.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Origin {
    /// A process of this machine; none if the kernel does not say which.
    Process(Option<i32>),
    /// An address.
    Address(IpAddr),
}

/// All slots at one socket.
#[derive(Clone)]
pub struct ConnectionSlots {
    clients: Arc<Mutex<Clients>>,
    turns: Arc<Semaphore>,
}

#[derive(Default)]
struct Clients {
    entered: u64,
    /// By the order in which they came.
    present: BTreeMap<u64, Client>,
}

struct Client {
    from: Origin,
    stage: Stage,
    evicted: CancellationToken,
    /// The turns of its origin.
    turns: Arc<Semaphore>,
}

/// How far a client has come.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Stage {
    /// Its request is not complete.
    Asking,
    /// Waits for its turn.
    InLine,
    /// Is being answered, and keeps its slot.
    Served,
}

/// The slot of one connection, given back when dropped.
pub struct ConnectionSlot {
    slots: ConnectionSlots,
    number: u64,
    evicted: CancellationToken,
    turns: Arc<Semaphore>,
    /// Kept until the answer is sent.
    turn: OnceLock<[OwnedSemaphorePermit; 2]>,
}

impl ConnectionSlots {
    /// All free.
    #[must_use]
    pub fn new() -> Self {
        Self { clients: Arc::default(), turns: Arc::new(Semaphore::new(TURNS)) }
    }

    /// A slot for a connection from `origin`; none only if all others are being answered.
    #[must_use]
    pub fn enter(&self, from: Origin) -> Option<ConnectionSlot> {
        let mut clients = self.lock();
        if clients.present.len() >= MAX_CONNECTIONS && !clients.evict_one() {
            return None;
        }
        let shared = clients.present.values().find(|client| client.from == from).map(|client| client.turns.clone());
        let turns = shared.unwrap_or_else(|| Arc::new(Semaphore::new(TURNS_OF_ONE)));
        let (number, evicted) = (clients.entered, CancellationToken::new());
        clients.entered += 1;
        let client = Client { from, stage: Stage::Asking, evicted: evicted.clone(), turns: turns.clone() };
        clients.present.insert(number, client);
        Some(ConnectionSlot { slots: self.clone(), number, evicted, turns, turn: OnceLock::new() })
    }

    /// Ends a connection that is not being answered; whether there was one.
    pub fn make_room(&self) -> bool {
        self.lock().evict_one()
    }

    fn lock(&self) -> MutexGuard<'_, Clients> {
        self.clients.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Clients {
    fn evict_one(&mut self) -> bool {
        let unanswered = || self.present.iter().filter(|(_, client)| client.stage != Stage::Served);
        let mut held = BTreeMap::<Origin, usize>::new();
        unanswered().for_each(|(_, client)| *held.entry(client.from).or_default() += 1);
        let is_idle = |n: u64, client: &Client| client.stage == Stage::Asking && n + SETTLED <= self.entered;
        let first = unanswered().min_by_key(|(n, client)| (Reverse(held[&client.from]), !is_idle(**n, client), **n));
        let Some(client) = first.map(|(n, _)| *n).and_then(|n| self.present.remove(&n)) else { return false };
        client.evicted.cancel();
        true
    }
}

impl ConnectionSlot {
    /// Runs `talk` to its end, or until the slot is needed for somebody else.
    pub async fn hold(&self, talk: impl Future<Output = ()>) {
        if self.evicted.run_until_cancelled(talk).await.is_none() {
            tracing::debug!("a connection without a request under way was closed: its place was needed");
        }
    }

    /// The request is complete: from now on the connection keeps its slot.
    pub async fn serve(&self) {
        if !self.come_to(Stage::Served) {
            // It has just lost its slot: nothing of it may begin.
            pending::<()>().await;
        }
    }

    /// The same for an answer that may be large: waits for a turn, which lasts until the connection ends.
    pub async fn serve_in_turn(&self) {
        self.come_to(Stage::InLine);
        let of_origin = self.turns.clone().acquire_owned().await.expect("the semaphore is never closed");
        let of_all = self.slots.turns.clone().acquire_owned().await.expect("the semaphore is never closed");
        // A connection carries one request, so that none was set before.
        self.turn.get_or_init(|| [of_origin, of_all]);
        self.serve().await;
    }

    /// Whether the slot is still held.
    fn come_to(&self, stage: Stage) -> bool {
        let mut clients = self.slots.lock();
        let Some(client) = clients.present.get_mut(&self.number) else { return false };
        client.stage = stage;
        true
    }
}

/// The body of a request. Only once it is complete does its connection keep its slot.
pub struct FullBody(pub Bytes);

impl<S: Send + Sync> FromRequest<S> for FullBody {
    type Rejection = Response;

    async fn from_request(mut request: Request, state: &S) -> Result<Self, Response> {
        let slot =
            request.extract_parts::<Extension<Arc<ConnectionSlot>>>().await.map_err(IntoResponse::into_response)?;
        let body = Bytes::from_request(request, state).await.map_err(IntoResponse::into_response)?;
        slot.serve().await;
        Ok(Self(body))
    }
}

impl Drop for ConnectionSlot {
    fn drop(&mut self) {
        self.slots.lock().present.remove(&self.number);
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt as _;

    use super::*;

    const POOL: Origin = Origin::Process(Some(1));

    fn address(last: u8) -> Origin {
        Origin::Address([10, 0, 0, last].into())
    }

    fn is_put_out(slot: &ConnectionSlot) -> bool {
        slot.evicted.is_cancelled()
    }

    #[tokio::test]
    async fn whoever_holds_the_most_places_without_a_request_makes_room_by_the_oldest() {
        let slots = ConnectionSlots::new();
        let phone = slots.enter(address(1)).unwrap();
        let pool: Vec<ConnectionSlot> = (1..MAX_CONNECTIONS).map(|_| slots.enter(POOL).unwrap()).collect();
        pool[0].serve().await;

        let newcomers = [slots.enter(address(2)).unwrap(), slots.enter(POOL).unwrap()];

        let evicted: Vec<usize> = (0..pool.len()).filter(|n| is_put_out(&pool[*n])).collect();
        assert_eq!(evicted, [1, 2], "the first is being answered");
        assert!(!is_put_out(&phone) && !newcomers.iter().any(is_put_out));
    }

    #[tokio::test]
    async fn of_one_origin_the_idle_make_room_before_those_that_wait_for_an_answer_and_those_before_a_newcomer() {
        let slots = ConnectionSlots::new();
        let pool: Vec<ConnectionSlot> = (0..MAX_CONNECTIONS).map(|_| slots.enter(POOL).unwrap()).collect();
        let idle = [100, 101];
        for slot in (0..MAX_CONNECTIONS).filter(|n| !idle.contains(n)).map(|n| &pool[n]) {
            let _waits = slot.serve_in_turn().now_or_never();
        }

        let newcomers = [(); 3].map(|()| slots.enter(POOL).unwrap());

        let evicted: Vec<usize> = (0..pool.len()).filter(|n| is_put_out(&pool[*n])).collect();
        assert_eq!(evicted, [TURNS_OF_ONE, idle[0], idle[1]], "the first are being answered");
        assert!(!newcomers.iter().any(is_put_out));
    }

    #[tokio::test]
    async fn nobody_is_put_out_who_is_being_answered_and_a_place_is_free_again_when_he_goes() {
        let slots = ConnectionSlots::new();
        let mut served: Vec<ConnectionSlot> = (0..MAX_CONNECTIONS).map(|_| slots.enter(POOL).unwrap()).collect();
        for slot in &served {
            slot.serve().await;
        }
        assert!(slots.enter(address(1)).is_none());

        served.pop();

        assert!(slots.enter(address(1)).is_some());
        assert!(!served.iter().any(is_put_out));
    }

    #[tokio::test]
    async fn what_was_asked_too_late_is_not_begun() {
        let slots = ConnectionSlots::new();
        let slot = slots.enter(POOL).unwrap();

        assert!(slots.make_room());

        assert_eq!(slot.serve().now_or_never(), None);
        assert!(!slots.make_room(), "nobody else is here");
    }

    #[tokio::test]
    async fn large_answers_take_turns_and_one_origin_can_not_have_them_all() {
        let slots = ConnectionSlots::new();
        let begins = |from: Origin| {
            let slot = slots.enter(from).unwrap();
            slot.serve_in_turn().now_or_never().map(|()| slot)
        };

        let pool: Vec<ConnectionSlot> = std::iter::from_fn(|| begins(POOL)).collect();
        let others: Vec<ConnectionSlot> = (1..=u8::MAX).map_while(|n| begins(address(n))).collect();

        assert_eq!((pool.len(), others.len()), (TURNS_OF_ONE, TURNS - TURNS_OF_ONE));
        drop(pool);
        assert!(begins(address(1)).is_some(), "a turn ends with its connection");
    }
}
