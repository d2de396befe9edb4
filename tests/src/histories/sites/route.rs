//! The targets of the route: one for each name that users know. Start reading at [`Sites::is_served`].

use std::net::IpAddr;

use futures::FutureExt as _;
use serde_json::Value;
use tokio::task::unconstrained;
use understudy_fakes::dns;
use understudy_fakes::lb::{self, LoadBalancer};
use understudy_fakes::port::loopback;
use understudy_fakes::side::Side;
use understudy_fakes::site::World;

use super::Sites;

#[derive(Clone, Copy)]
pub(super) enum Target<'a> {
    Balancer(&'a LoadBalancer),
    /// The address of the public name in the name server.
    Record(&'a World),
}

impl Sites {
    /// Whether each name leads to the one Nexus that holds the users' data and takes uploads (L7).
    pub async fn is_served(&self) -> bool {
        !self.is_route_split() && self.serves(self.routed()).await
    }

    /// The site of the first target.
    pub fn routed(&self) -> Side {
        self.site_of_target(0)
    }

    pub fn is_route_split(&self) -> bool {
        self.targets().any(|target| target.site() != self.routed())
    }

    /// `index` is the position in the pair's `route`.
    pub fn site_of_target(&self, index: usize) -> Side {
        self.target(index).site()
    }

    /// `index` is the position in the pair's `route`.
    pub fn switch_target_by_hand(&self, index: usize, side: Side) {
        self.target(index).switch_by_hand(side);
    }

    pub fn switch_route_by_hand(&self, side: Side) {
        self.targets().for_each(|target| target.switch_by_hand(side));
    }

    pub(super) fn set_route_refusing(&self, refuses: bool) {
        for target in self.targets() {
            match target {
                Target::Balancer(one) => one.set_fault(if refuses { lb::Fault::Refuse } else { lb::Fault::None }),
                Target::Record(world) => {
                    world.zone.set_fault(if refuses { dns::Fault::Refuse } else { dns::Fault::None })
                }
            }
        }
    }

    /// `like` is the `route` of a rehearsal: a webhook, and a DNS update.
    pub(super) fn route_settings(&self, like: &Value) -> Value {
        let settings = |target| match target {
            Target::Balancer(balancer) => target_settings(&like[0], balancer),
            Target::Record(_) => like[1].clone(),
        };
        self.targets().map(settings).collect()
    }

    pub(super) fn targets(&self) -> impl Iterator<Item = Target<'_>> {
        let record = self.has_dns.then(|| Target::Record(self.world()));
        std::iter::once(Target::Balancer(&self.world().balancer))
            .chain(record.or(self.second_target.as_ref().map(Target::Balancer)))
    }

    fn target(&self, index: usize) -> Target<'_> {
        self.targets().nth(index).expect("the route has that target")
    }
}

impl Target<'_> {
    fn site(self) -> Side {
        let is_at_gz = match self {
            Self::Balancer(balancer) => balancer.active() == Side::A.name(),
            Self::Record(world) => {
                let (name, gz) = (world.plan.host(), world.a.nexus.address().ip().to_string());
                let records = at_once(world.zone.records());
                records.iter().any(|(key, values)| key.starts_with(&name) && values.contains(&gz))
            }
        };
        if is_at_gz { Side::A } else { Side::B }
    }

    fn switch_by_hand(self, side: Side) {
        match self {
            Self::Balancer(balancer) => balancer.switch_by_hand(side.name()),
            Self::Record(world) => {
                let IpAddr::V4(address) = world.site(side).nexus.address().ip() else { panic!("a site has IPv4") };
                at_once(world.zone.point_by_hand(address));
            }
        }
    }
}

/// The name server runs in this thread, and never waits while it holds the lock of its zone.
fn at_once<T>(work: impl Future<Output = T>) -> T {
    unconstrained(work).now_or_never().expect("the zone is not locked")
}

/// A further load balancer, which points to gz. `nexus` has the addresses of gz and sh.
pub(super) async fn start_target(world: &World, nexus: [std::net::SocketAddr; 2]) -> std::io::Result<LoadBalancer> {
    let sites = Side::BOTH.map(|side| (side.to_string(), nexus[side.index()])).into();
    LoadBalancer::start(loopback(), sites, Side::A.name(), world.secret.clone(), world.ledger.clone()).await
}

/// The settings of the target `like`, with the addresses of `balancer`.
pub(super) fn target_settings(like: &Value, balancer: &LoadBalancer) -> Value {
    let mut target = like.clone();
    target["webhook"]["url"] = balancer.hook_url().into();
    target["webhook"]["read"]["url"] = balancer.hook_url().into();
    target
}
