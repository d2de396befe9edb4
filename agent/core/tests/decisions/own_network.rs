//! A watchdog without self-checks that loses its network says that once, and blames no service.

use std::time::Duration;

use crate::common::*;
use understudy_core::*;

/// A reading, and how long it took in milliseconds. The timeout is 900 ms.
type Seen = (Reading, u32);

const UP: Seen = (Reading::Up, 5);
const NO_ROUTE: Seen = (Reading::Unknown(Reason::Unreachable), 1);
const NO_CONNECTION: Seen = (Reading::Down(Reason::TimedOut), 600);
const HANGS: Seen = (Reading::Down(Reason::TimedOut), 900);
const REFUSES: Seen = (DOWN, 1);

#[test]
fn a_lost_network_is_one_alert_and_its_return_blames_no_service() {
    let mut dog = Watchdog::of(&[("a", 1), ("b", 1), ("c", 1), ("slow", 300), ("localhost", 1)]);

    dog.run(600, &[NO_ROUTE, NO_CONNECTION, NO_CONNECTION, NO_CONNECTION, UP]);
    let during = dog.open_alerts();
    dog.run(600, &[UP; 5]);

    assert_eq!(during, ["a self_check"]);
    assert_eq!((dog.open_alerts().len(), dog.pages.len()), (0, 1), "{:#?}", dog.pages);
    assert!(dog.pages[0].contains("no watched host can be reached (a, b, c, …)"), "{:#?}", dog.pages);
}

#[test]
fn it_is_reported_about_as_soon_as_an_outage() {
    let seconds_to_page = |seen: Seen| {
        let mut dog = Watchdog::of(&[("a", 1), ("b", 1)]);
        (1..600).find(|_| !dog.run(1, &[seen; 2]).pages.is_empty()).unwrap()
    };

    assert!(seconds_to_page(NO_CONNECTION) <= seconds_to_page(REFUSES));
}

#[test]
fn each_service_is_reported_unless_no_connection_to_two_hosts_is_all_there_is() {
    for (hosts, seen) in [
        (["a", "b", "c"], [NO_CONNECTION, NO_CONNECTION, REFUSES]),
        (["a", "b", "c"], [HANGS; 3]),
        (["a", "a", "a"], [NO_CONNECTION; 3]),
    ] {
        let mut dog = Watchdog::of(&hosts.map(|host| (host, 1)));

        dog.run(120, &seen);

        assert_eq!(dog.open_alerts(), hosts.map(|host| format!("{host} outage")), "{seen:?}");
    }
}

#[test]
fn a_service_with_a_long_period_is_probed_out_of_turn_once_and_refutes_it() {
    let mut dog = Watchdog::of(&[("a", 1), ("b", 1), ("slow", 300)]);

    dog.run(200, &[NO_CONNECTION, NO_CONNECTION, UP]);

    assert_eq!((dog.open_alerts(), dog.out_of_turn), (vec!["a outage".to_owned(), "b outage".to_owned()], 1));
}

#[test]
fn a_service_that_stays_down_after_the_network_is_back_is_reported() {
    let mut dog = Watchdog::of(&[("a", 1), ("b", 1)]);

    dog.run(120, &[NO_ROUTE; 2]).run(120, &[UP, NO_CONNECTION]);

    assert_eq!(dog.open_alerts(), ["b outage"]);
}

#[test]
fn a_service_on_this_machine_is_still_judged() {
    let mut dog = Watchdog::of(&[("localhost", 1), ("a", 1), ("b", 1)]);

    dog.run(120, &[UP, NO_ROUTE, NO_ROUTE]).run(120, &[REFUSES, NO_ROUTE, NO_ROUTE]);

    assert_eq!(dog.open_alerts(), ["localhost self_check", "localhost outage"]);
}

#[test]
fn a_silence_of_all_services_covers_it() {
    let mut dog = Watchdog::of(&[("a", 1), ("b", 1)]);
    for pair in [PairId(0), PairId(1)] {
        let command = OperatorCommand::Silence { reason: "work".into(), for_ms: 3_600_000 };
        dog.event(Event::Commanded { pair, by: "anna".into(), command, ticket: Ticket(1) });
    }

    dog.run(120, &[NO_ROUTE; 2]);

    assert_eq!(dog.pages, [""; 0]);
}

struct Watchdog {
    policy: Policy,
    state: Option<State>,
    now: Now,
    second: u64,
    pages: Vec<String>,
    /// The pairs that the core has asked to be probed now, and how often it has.
    asked: Vec<PairId>,
    out_of_turn: usize,
}

impl Watchdog {
    /// Services by their hosts and their periods in seconds. All have been Up for a while.
    fn of(services: &[(&str, u64)]) -> Self {
        let mut policy = watched();
        let one = policy.pairs.remove(0);
        policy.self_checks.clear();
        for (n, (host, period)) in services.iter().enumerate() {
            let (period, timeout) = (Duration::from_secs(*period), Duration::from_millis(900));
            let probes = vec![ProbePolicy {
                period,
                timeout,
                host: Some((*host).to_owned()).filter(|host| host != "localhost"),
                ..one.probes[0].clone()
            }];
            let sites = SiteNames { remote: Some((*host).into()), local: None };
            let hold_down = Duration::from_secs(30).max(3 * period);
            policy.pairs.push(PairPolicy {
                name: format!("p{n}").as_str().into(),
                probes,
                sites,
                hold_down,
                witnesses: vec![],
                ..one.clone()
            });
        }
        let now = World::new(watched()).now;
        let state = Some(State::new(&policy, now));
        let mut dog = Self { policy, state, now, second: 0, pages: vec![], asked: vec![], out_of_turn: 0 };
        dog.run(610, &vec![UP; services.len()]);
        dog
    }

    fn run(&mut self, seconds: u64, seen: &[Seen]) -> &mut Self {
        for _ in 0..seconds {
            let asked = std::mem::take(&mut self.asked);
            for (pair, &(reading, latency_ms)) in (0..).map(PairId).zip(seen) {
                if asked.contains(&pair)
                    || self.second.is_multiple_of(self.policy.pairs[pair.at()].probes[0].period.as_secs())
                {
                    let observation = Observation { reading, started_ms: self.now.boot_ms, latency_ms, detail: None };
                    self.event(Event::Read { pair, probe: 0, observation });
                }
            }
            (self.now, self.second) = (self.now + Duration::from_secs(1), self.second + 1);
            self.event(Event::Tick);
        }
        self
    }

    fn event(&mut self, event: Event) {
        let (state, commands) = step(&self.policy, self.state.take().unwrap(), event, self.now);
        self.state = Some(state);
        for command in commands {
            match command {
                Command::Notify { notice: Notice::Page { message, .. }, .. } => self.pages.push(message),
                Command::ProbeNow { pair } => {
                    self.asked.push(pair);
                    self.out_of_turn += 1;
                }
                _ => {}
            }
        }
    }

    fn open_alerts(&self) -> Vec<String> {
        let of_pair = |(id, rules): (u32, &PairPolicy)| {
            let (alerts, host) =
                (&self.state.as_ref().unwrap().durable(PairId(id)).unwrap().alerts, rules.sites.argument(Site::Remote));
            alerts.iter().map(|alert| format!("{host} {}", alert.kind)).collect::<Vec<_>>()
        };
        (0..).zip(&self.policy.pairs).flat_map(of_pair).collect()
    }
}
