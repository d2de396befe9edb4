use std::sync::Arc;

use tokio::net::UdpSocket;
use understudy_core::{Failure, Step};

use super::*;
use crate::testing::dns::NameServer;
use crate::testing::nexus::FakeNexus;
use crate::testing::{Gate, ONE_READING, context, nobody, pair, silent, with_stopped_clock};

const A: &str = "10.1.0.20";
const B: &str = "10.2.0.20";
const NONCE: &str = "dr-canary/understudy/nexus/nonce-1";

#[tokio::test]
async fn the_route_is_proven_by_the_authority_and_by_the_nonce() {
    let (dns, nexus) = (NameServer::start(&[B], 60).await, FakeNexus::start().await);
    nexus.put(NONCE, "random", 0);

    let detail = Try::of(&nexus).authoritative(&dns).resolver(&dns).run().await.0.unwrap().detail;

    let expected = format!(
        "{0} answered with the address of sh; the nonce came back through {1}/; resolver {0} answers with the address of sh",
        dns.address,
        nexus.url()
    );
    assert_eq!(detail, expected);
}

#[tokio::test]
async fn a_copy_that_lacks_the_nonce_is_not_b() {
    let (dns, nexus) = (NameServer::start(&[B], 60).await, FakeNexus::start().await);
    let absent = Try::of(&nexus).authoritative(&dns).within(ONE_READING).run().await.0.unwrap_err();
    nexus.put(NONCE, "guessed", 0);
    let other = Try::of(&nexus).authoritative(&dns).within(ONE_READING).run().await.0.unwrap_err();

    assert_eq!((absent.failure(), other.failure()), (Failure::Transient, Failure::Transient));
    assert!(absent.to_string().contains("the nonce did not come back through"), "{absent}");
    assert!(absent.to_string().contains("404 Not Found"), "{absent}");
    assert!(other.to_string().contains("has different content"), "{other}");
}

#[tokio::test]
async fn without_a_nonce_that_nexus_would_take_the_authority_alone_proves_the_route() {
    let nexus = FakeNexus::start().await;
    let (right, wrong) = (NameServer::start(&[B], 60).await, NameServer::start(&[A], 60).await);
    let try_ =
        |server| Try { nonce: false, refused: true, ..Try::of(&nexus).authoritative(server).within(ONE_READING) };

    let (done, gate) = try_(&right).run().await;
    let error = try_(&wrong).run().await.0.unwrap_err();

    assert!(done.is_ok() && gate.notes()[0].1.ends_with("see for yourself that users reach sh"));
    assert!(error.to_string().contains("answers with 10.1.0.20"), "{error}");
}

#[tokio::test]
async fn the_nonce_is_fetched_from_the_authoritative_address_whatever_our_own_resolver_says() {
    let (dns, nexus) = (NameServer::start(&["127.0.0.1"], 60).await, FakeNexus::start().await);
    nexus.put(NONCE, "random", 0);
    let mut try_ = Try::of(&nexus).authoritative(&dns);
    try_.public = format!("http://nexus.example.net:{}", nexus.address.port());
    try_.expect = "[127.0.0.1]";

    let result = try_.run().await.0;

    assert!(result.is_ok(), "{result:?}");
}

#[tokio::test]
async fn the_nonce_identifies_the_standby_behind_a_proxy_that_hides_the_name_of_nexus() {
    let nexus = FakeNexus::start().await;
    nexus.inside().server = "nginx";
    let absent = Try::of(&nexus).within(ONE_READING).run().await.0.unwrap_err();
    nexus.put(NONCE, "random", 0);

    let found = Try::of(&nexus).run().await.0;

    assert!(absent.to_string().ends_with(": 404 Not Found"), "{absent}");
    assert!(found.is_ok(), "{found:?}");
}

#[tokio::test]
async fn the_nonce_is_waited_for() {
    let nexus = FakeNexus::start().await;
    nexus.put(NONCE, "random", 0);
    nexus.inside().starting = 3;

    let (result, gate) = Try::of(&nexus).run().await;

    assert!(result.is_ok(), "{result:?}");
    assert!(gate.shown.lock().unwrap()[0].contains("the nonce did not come back"));
}

#[tokio::test]
async fn every_authoritative_server_must_answer_with_exactly_b() {
    let nexus = FakeNexus::start().await;
    nexus.put(NONCE, "random", 0);
    let right = NameServer::start(&[B], 60).await;
    for (addresses, expected) in [
        (&[A][..], "answers with 10.1.0.20 for 60 s more"),
        (&[A, B], "answers with 10.1.0.20, 10.2.0.20"),
        (&[B, "2001:db8:a::1"], "answers with 10.2.0.20, 2001:db8:a::1"),
        (&[], "answers with nothing"),
    ] {
        let wrong = NameServer::start(addresses, 60).await;

        let error =
            Try::of(&nexus).authoritative(&right).authoritative(&wrong).within(ONE_READING).run().await.0.unwrap_err();

        assert_eq!(error.failure(), Failure::Transient);
        assert!(error.to_string().contains(&format!("authoritative server {} {expected}", wrong.address)), "{error}");
        assert!(!error.to_string().contains(&right.address.to_string()), "{error}");
    }
}

#[tokio::test]
async fn a_server_that_gives_the_new_address_without_authority_is_asked_again() {
    const AUTHORITY: u8 = 0b100;
    let (dns, nexus) = (NameServer::start(&[B], 60).await, FakeNexus::start().await);
    nexus.put(NONCE, "random", 0);
    let (gate, front) = (Arc::<Gate>::default(), UdpSocket::bind("127.0.0.1:0").await.unwrap());
    let try_ = Try { authoritative: vec![front.local_addr().unwrap()], ..Try::of(&nexus) };
    let without_authority_at_first = async {
        let (back, mut bytes) = (UdpSocket::bind("127.0.0.1:0").await.unwrap(), [0; 1500]);
        loop {
            let (length, client) = front.recv_from(&mut bytes).await.unwrap();
            back.send_to(&bytes[..length], dns.address).await.unwrap();
            let length = back.recv(&mut bytes).await.unwrap();
            if gate.shown.lock().unwrap().is_empty() {
                bytes[2] &= !AUTHORITY;
            }
            front.send_to(&bytes[..length], client).await.unwrap();
        }
    };

    let result =
        tokio::select! { result = try_.run_with(&gate) => result, never = without_authority_at_first => never };

    assert!(result.is_ok(), "{result:?}");
    assert!(gate.shown.lock().unwrap()[0].contains("without authority"));
}

#[tokio::test]
async fn a_resolver_that_still_gives_the_old_address_is_named_and_is_not_a_failure() {
    let (dns, cache, nexus) =
        (NameServer::start(&[B], 60).await, NameServer::start(&[A], 45).await, FakeNexus::start().await);
    nexus.put(NONCE, "random", 0);

    let (result, gate) = Try::of(&nexus).authoritative(&dns).resolver(&cache).within(ONE_READING).run().await;

    let lagging = format!("resolver {} answers with 10.1.0.20 for 45 s more", cache.address);
    assert!(result.unwrap().detail.contains(&lagging));
    assert!(gate.shown.lock().unwrap().last().unwrap().contains(&lagging));
    assert!(gate.notes().iter().any(|(key, text)| key.ends_with("follow-up-resolvers") && text.contains(&lagging)));
}

#[tokio::test]
async fn a_cache_is_followed_until_it_forgets() {
    let (dns, cache, nexus) =
        (NameServer::start(&[B], 60).await, NameServer::start(&[A], 45).await, FakeNexus::start().await);
    nexus.put(NONCE, "random", 0);

    let gate = Arc::<Gate>::default();
    let forgets = async {
        while gate.shown.lock().unwrap().is_empty() {
            tokio::task::yield_now().await;
        }
        cache.set(&[B], 60).await;
    };
    let (result, ()) = tokio::join!(Try::of(&nexus).authoritative(&dns).resolver(&cache).run_with(&gate), forgets);

    assert!(result.unwrap().detail.ends_with(&format!("resolver {} answers with the address of sh", cache.address)));
}

#[tokio::test]
async fn a_resolver_that_keeps_the_old_answer_for_longer_than_it_may_is_a_failure() {
    let (dns, pinned, nexus) =
        (NameServer::start(&[B], 60).await, NameServer::start(&[A], 0).await, FakeNexus::start().await);
    nexus.put(NONCE, "random", 0);

    let error = Try::of(&nexus).authoritative(&dns).resolver(&pinned).run().await.0.unwrap_err();

    assert_eq!(error.failure(), Failure::Transient);
    let expected = format!("resolver {} answers with 10.1.0.20 for 0 s more", pinned.address);
    assert!(error.to_string().starts_with(&expected), "{error}");
}

#[tokio::test]
async fn the_old_time_to_live_counts_where_dns_update_wrote_it_down() {
    let (dns, pinned, nexus) =
        (NameServer::start(&[B], 60).await, NameServer::start(&[A], 0).await, FakeNexus::start().await);
    nexus.put(NONCE, "random", 0);
    let mut try_ = Try::of(&nexus).authoritative(&dns).resolver(&pinned).within("2600ms");
    try_.old_ttl = Some(300);

    // Longer than the time to live in the answer and the slack together, but within the 300 s.
    let result = try_.run().await.0;

    assert!(result.is_ok(), "{result:?}");
}

#[tokio::test]
async fn a_resolver_that_does_not_answer_or_knows_no_name_is_named_and_not_waited_for() {
    let (dns, empty, nexus) =
        (NameServer::start(&[B], 60).await, NameServer::start(&[], 60).await, FakeNexus::start().await);
    nexus.put(NONCE, "random", 0);
    let mut try_ = Try::of(&nexus).authoritative(&dns).resolver(&empty);
    let nobody = nobody().await;
    try_.resolvers.push(nobody);

    let detail = try_.run().await.0.unwrap().detail;

    assert!(detail.contains(&format!("resolver {} answers with nothing", empty.address)), "{detail}");
    assert!(detail.contains(&format!("resolver {nobody} gives no answer: ")), "{detail}");
}

#[tokio::test]
async fn a_public_address_that_hangs_ends_with_the_time() {
    let nexus = FakeNexus::start().await;
    let mut try_ = Try::of(&nexus).within("300ms");
    try_.public = format!("http://{}", silent().await);
    let began = Instant::now();

    let error = try_.run().await.0.unwrap_err();

    assert_eq!(error.failure(), Failure::Transient);
    // A single call may take 10 s.
    assert!(began.elapsed() < Duration::from_secs(5), "{:?}", began.elapsed());
}

#[tokio::test]
async fn a_check_that_could_prove_nothing_is_refused() {
    let (dns, nexus) = (NameServer::start(&[B], 60).await, FakeNexus::start().await);
    let mut no_nonce = Try::of(&nexus);
    no_nonce.nonce = false;
    let mut nothing = Try::of(&nexus).resolver(&dns);
    nothing.settings = "nonce_through_public: false,";
    let mut no_addresses = Try::of(&nexus).authoritative(&dns);
    no_addresses.expect = "[]";
    no_addresses.route = "route: []";
    for (try_, expected) in [
        (no_nonce, "verify left no nonce artifact"),
        (nothing, "there is nothing that proves the route"),
        (no_addresses, "`expect` is empty"),
    ] {
        let error = try_.run().await.0.unwrap_err();

        assert_eq!(error.failure(), Failure::Permanent);
        assert!(error.to_string().contains(expected), "{error}");
    }
}

#[tokio::test]
async fn where_the_file_names_no_addresses_the_dns_update_of_the_name_says_which_are_bs() {
    let nexus = FakeNexus::start().await;
    nexus.put(NONCE, "random", 0);
    let (of_a, of_b) = (NameServer::start(&[A], 60).await, NameServer::start(&[B], 60).await);
    let try_ = |server, route| {
        let mut try_ = Try::of(&nexus).authoritative(server).within(ONE_READING);
        (try_.expect, try_.route) = ("[]", route);
        try_
    };

    for route in [DNS_ROUTE, TWO_DNS_ROUTES, ROUTE_OF_THE_ALIASED] {
        try_(&of_b, route).run().await.0.unwrap();
        let error = try_(&of_a, route).run().await.0.unwrap_err();

        assert!(error.to_string().contains("answers with 10.1.0.20"), "{error}");
    }
}

/// One attempt of the step.
struct Try {
    public: String,
    authoritative: Vec<SocketAddr>,
    resolvers: Vec<SocketAddr>,
    settings: &'static str,
    within: &'static str,
    expect: &'static str,
    route: &'static str,
    nonce: bool,
    refused: bool,
    old_ttl: Option<u32>,
}

impl Try {
    fn of(nexus: &FakeNexus) -> Self {
        Self {
            public: nexus.url(),
            authoritative: vec![],
            resolvers: vec![],
            settings: "",
            within: "20s",
            expect: "[10.2.0.20]",
            route: DNS_ROUTE,
            nonce: true,
            refused: false,
            old_ttl: None,
        }
    }

    fn authoritative(mut self, server: &NameServer) -> Self {
        self.authoritative.push(server.address);
        self
    }

    fn resolver(mut self, server: &NameServer) -> Self {
        self.resolvers.push(server.address);
        self
    }

    fn within(mut self, within: &'static str) -> Self {
        self.within = within;
        self
    }

    async fn run(self) -> (Result<StepDone, StepError>, Arc<Gate>) {
        let gate = Arc::<Gate>::default();
        (self.run_with(&gate).await, gate)
    }

    async fn run_with(self, gate: &Arc<Gate>) -> Result<StepDone, StepError> {
        let servers = |addresses: &[SocketAddr]| {
            let quoted: Vec<String> = addresses.iter().map(|address| format!("'{address}'")).collect();
            format!("[{}]", quoted.join(", "))
        };
        let pair = pair(&format!(
            "nexus: {{ primary: {{ url: 'http://a.invalid' }}, standby: {{ url: 'http://b.invalid' }}, public: {{ url: '{}' }} }}, \
             route_check: {{ name: nexus.example.net, authoritative: {}, resolvers: {}, expect: {}, {} within: {} }}, {}",
            self.public,
            servers(&self.authoritative),
            servers(&self.resolvers),
            self.expect,
            self.settings,
            self.within,
            self.route
        ));
        let mut ctx = context(pair, Step::RouteCheck, gate);
        let input = Arc::get_mut(&mut ctx.input).unwrap();
        if self.nonce {
            let nonce = Nonce { path: NONCE.into(), content: "random".into() };
            input.nonce = Some(nonce.path.clone());
            input.notes.insert("verify/nonce".into(), crate::nexus::nonce::NONCE.encode(&nonce));
        }
        if self.refused {
            input.notes.insert("verify/nonce-refused".into(), String::new());
        }
        if let Some(ttl) = self.old_ttl {
            input.notes.insert("route-0/before".into(), format!("nexus.example.net. {ttl} 10.1.0.20"));
        }
        if self.within == ONE_READING { with_stopped_clock(run(&ctx)).await } else { run(&ctx).await }
    }
}

/// The target whose note may contain the old time to live.
const DNS_ROUTE: &str = "route: [{ dns_update: { server: '127.0.0.1:53', zone: example.net, name: nexus, \
    to: [10.2.0.20], from: [10.1.0.20], key_name: k, tsig: 'env:NONE' } }]";

/// The name under test, and another that leads elsewhere.
const TWO_DNS_ROUTES: &str = "route: [{ dns_update: { server: '127.0.0.1:53', zone: example.net, name: docker, \
    to: [10.2.0.99], from: [10.1.0.99], key_name: k, tsig: 'env:NONE' } }, \
    { dns_update: { server: '127.0.0.1:53', zone: example.net, name: NEXUS.example.net., \
    to: [10.2.0.20], from: [10.1.0.20], key_name: k, tsig: 'env:NONE' } }]";

/// Users ask for an alias of the switched name.
const ROUTE_OF_THE_ALIASED: &str = "route: [{ dns_update: { server: '127.0.0.1:53', zone: example.net, name: real, \
    to: [10.2.0.20], from: [10.1.0.20], key_name: k, tsig: 'env:NONE' } }]";
