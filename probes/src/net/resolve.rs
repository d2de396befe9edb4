//! Resolves a name like any other program on the machine: by `getaddrinfo`, with its search domains and NSS modules.
//!
//! That call blocks and cannot be cancelled. So it has a thread of its own, and a name has one lookup at a time.

use std::io;
use std::net::{IpAddr, ToSocketAddrs};
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::{self, Instant};
use understudy_core::{Reading, Reason};

use crate::net::fault::{Fault, Stage};

/// While a lookup is slow, for example because the first name server is down, the previous result is used for this
/// long.
const REUSED_FOR: Duration = Duration::from_secs(60);

type Addresses = Result<Vec<IpAddr>, String>;

/// A name, shared by all probes that connect to it.
pub(crate) struct Name {
    pub(crate) host: Box<str>,
    lookup: fn(&str) -> io::Result<Vec<IpAddr>>,
    state: watch::Sender<Lookups>,
}

#[derive(Default)]
struct Lookups {
    is_running: bool,
    /// The last result, and when its lookup began.
    last: Option<(Addresses, Instant)>,
}

impl Name {
    pub(crate) fn new(host: &str) -> Self {
        let lookup = |host: &str| Ok((host, 0).to_socket_addrs()?.map(|socket| socket.ip()).collect());
        Self { host: host.into(), lookup, state: watch::Sender::default() }
    }

    /// Its addresses. A failure or a timeout says nothing about the target.
    pub(crate) async fn resolve(self: &Arc<Self>, within: Duration) -> Result<Vec<IpAddr>, Fault> {
        self.begin()
            .map_err(|error| Fault::new(Stage::Resolve, Reading::Unknown(Reason::LocalFault), error.to_string()))?;
        let mut state = self.state.subscribe();
        let ended = !state.borrow_and_update().is_running;
        let in_time = ended || time::timeout(within, state.changed()).await.is_ok();
        let found = match &self.state.borrow().last {
            Some((found, began)) if in_time || began.elapsed() < REUSED_FOR => found.clone(),
            _ => Err(format!("no answer from the resolver within {within:?}")),
        };
        found.map_err(|why| {
            Fault::new(Stage::Resolve, Reading::Unknown(Reason::LocalDns), format!("{}: {why}", self.host))
        })
    }

    /// Starts a lookup, unless one is running.
    fn begin(self: &Arc<Self>) -> io::Result<()> {
        let mut was_running = false;
        self.state.send_if_modified(|state| {
            was_running = std::mem::replace(&mut state.is_running, true);
            false
        });
        if was_running {
            return Ok(());
        }
        let (name, began) = (self.clone(), Instant::now());
        let look_up = move || {
            let found = (name.lookup)(&name.host).map_err(|error| error.to_string());
            name.state.send_replace(Lookups { is_running: false, last: Some((found, began)) });
        };
        let spawned = std::thread::Builder::new().name("resolver".into()).spawn(look_up);
        spawned.map(drop).inspect_err(|_| self.state.send_modify(|state| state.is_running = false))
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering};

    use super::*;
    use crate::testing::PATIENCE;

    #[tokio::test]
    async fn a_resolver_that_hangs_takes_one_thread_and_its_last_answer_is_used_for_a_while() {
        static LOOKUPS: AtomicUsize = AtomicUsize::new(0);
        let lookup = |_: &str| {
            while LOOKUPS.fetch_add(1, Ordering::SeqCst) > 0 {
                std::thread::park();
            }
            Ok(vec![IpAddr::from([192, 0, 2, 1])])
        };
        let name = Arc::new(Name { lookup, ..Name::new("slow.example") });
        let first = name.resolve(PATIENCE).await.unwrap();
        // The thread of the first lookup ends shortly after its answer.
        while Arc::strong_count(&name) > 1 {
            std::thread::yield_now();
        }
        time::pause();

        for _ in 0..3 {
            assert_eq!(name.resolve(Duration::from_secs(1)).await.unwrap(), first);
        }

        assert_eq!(name.resolve(REUSED_FOR).await.unwrap_err().reading, Reading::Unknown(Reason::LocalDns));
        assert_eq!(Arc::strong_count(&name), 2, "more than one thread waits");
    }
}
