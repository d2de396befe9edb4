//! The clock by which the name server checks signatures. In a history it is the simulated one.

use std::io;
use std::time::Duration;

use futures::future::BoxFuture;
use hickory_net::runtime::{Time, TokioTime};
use understudy_clients::clock::since_1970;

pub(super) struct MachineTime;

// The expansion of `async_trait`, written out to avoid the dependency.
impl Time for MachineTime {
    fn delay_for<'async_trait>(duration: Duration) -> BoxFuture<'async_trait, ()> {
        TokioTime::delay_for(duration)
    }

    fn timeout<'async_trait, F>(duration: Duration, future: F) -> BoxFuture<'async_trait, io::Result<F::Output>>
    where
        F: 'async_trait + 'static + Future + Send,
    {
        TokioTime::timeout(duration, future)
    }

    fn current_time() -> u64 {
        since_1970().as_secs()
    }
}
