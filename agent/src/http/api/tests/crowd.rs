//! An operator is served while many other clients are connected.

use std::sync::mpsc as std_mpsc;

use futures::FutureExt as _;

use super::super::slots::MAX_CONNECTIONS;
use super::*;

/// Far longer than anything here takes.
const PATIENCE: Duration = Duration::from_secs(20);

#[tokio::test(start_paused = true)]
async fn clients_that_ask_nothing_hold_up_neither_an_order_nor_the_liveness_check() {
    let _still = time_stands_still();
    let daemon = Daemon::start(&with_tls()).await;
    let (mut by_tls, mut local) = (vec![], vec![]);
    for _ in 0..200 {
        by_tls.push(TcpStream::connect(daemon.address.unwrap()).await.unwrap());
        local.push(UnixStream::connect(daemon.socket()).await.unwrap());
    }

    assert_eq!(daemon.tls("POST", "/v1/orders", Some("answer"), APPROVE).await.0, 200);
    assert_eq!(daemon.tls("GET", "/live", None, "").await.0, 204);
    assert_eq!(daemon.post(APPROVE).await.0, 200);
    assert_eq!(daemon.get("/live").await.0, 204);

    assert_eq!((waiting(&mut by_tls), waiting(&mut local)), (200, 200), "somebody had to go first");
}

#[tokio::test(start_paused = true)]
async fn when_places_run_out_the_oldest_of_those_that_ask_nothing_are_closed() {
    let _still = time_stands_still();
    let daemon = Daemon::start("").await;
    let mut idle = vec![];
    for _ in 0..300 {
        idle.push(UnixStream::connect(daemon.socket()).await.unwrap());
    }

    assert_eq!(daemon.post(APPROVE).await.0, 200);

    let mut left = idle.split_off(300 + 1 - MAX_CONNECTIONS);
    for closed in &mut idle {
        assert_eq!(closed.read(&mut [0]).await.unwrap(), 0);
    }
    assert_eq!(waiting(&mut left), MAX_CONNECTIONS - 1);
}

#[tokio::test(start_paused = true)]
async fn clients_that_are_being_answered_hold_up_neither_an_order_nor_the_liveness_check() {
    let _still = time_stands_still();
    let daemon = Daemon::start("").await;
    daemon.heard.lock().unwrap().shows_nothing = true;
    let mut crowd = daemon.crowd(200, "GET /v1/status HTTP/1.1\r\nhost: x\r\n\r\n").await;

    assert_eq!(daemon.post(APPROVE).await.0, 200);
    assert_eq!(daemon.get("/live").await.0, 204);

    assert_eq!(waiting(&mut crowd), 200, "somebody had to go first");
}

#[tokio::test(start_paused = true)]
async fn orders_that_never_come_to_an_end_keep_no_other_out() {
    let _still = time_stands_still();
    let daemon = Daemon::start("").await;
    let unfinished = "POST /v1/orders HTTP/1.1\r\nhost: x\r\ncontent-length: 60\r\n\r\n{";
    let mut crowd = daemon.crowd(MAX_CONNECTIONS, unfinished).await;

    assert_eq!(daemon.post(APPROVE).await.0, 200);

    assert_eq!(crowd[0].read(&mut [0]).await.unwrap(), 0, "the oldest makes room");
    assert_eq!(waiting(&mut crowd[1..]), MAX_CONNECTIONS - 1);
}

impl Daemon {
    /// So many clients at the local socket, each of which says this.
    async fn crowd(&self, size: usize, says: &str) -> Vec<UnixStream> {
        let mut crowd = vec![];
        for _ in 0..size {
            let mut client = UnixStream::connect(self.socket()).await.unwrap();
            client.write_all(says.as_bytes()).await.unwrap();
            crowd.push(client);
        }
        crowd
    }
}

/// Until the end of this no limit of time helps anybody. Time that is paused goes on only if nobody works on a thread of his own.
fn time_stands_still() -> std_mpsc::Sender<()> {
    let (end, ended) = std_mpsc::channel();
    // What never comes is given up some day.
    tokio::task::spawn_blocking(move || ended.recv_timeout(PATIENCE));
    end
}

/// How many have been neither answered nor sent away.
fn waiting(crowd: &mut [impl AsyncRead + Unpin]) -> usize {
    crowd.iter_mut().map(|client| client.read(&mut [0]).now_or_never()).filter(Option::is_none).count()
}
