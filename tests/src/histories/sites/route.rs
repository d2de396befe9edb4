//! The targets of the route: one for each name that users know. Start reading at [`Sites::is_served`].

use understudy_fakes::lb::LoadBalancer;
use understudy_fakes::port::loopback;
use understudy_fakes::side::Side;
use understudy_fakes::site::World;

use super::Sites;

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
        self.targets().any(|target| site_of(target) != self.routed())
    }

    /// `index` is the position in the pair's `route`.
    pub fn site_of_target(&self, index: usize) -> Side {
        site_of(self.target(index))
    }

    /// `index` is the position in the pair's `route`.
    pub fn switch_target_by_hand(&self, index: usize, side: Side) {
        self.target(index).switch_by_hand(side.name());
    }

    pub fn switch_route_by_hand(&self, side: Side) {
        self.targets().for_each(|target| target.switch_by_hand(side.name()));
    }

    pub(super) fn targets(&self) -> impl Iterator<Item = &LoadBalancer> {
        std::iter::once(&self.world().balancer).chain(&self.second_target)
    }

    fn target(&self, index: usize) -> &LoadBalancer {
        self.targets().nth(index).expect("the route has that target")
    }
}

fn site_of(target: &LoadBalancer) -> Side {
    if target.active() == Side::A.name() { Side::A } else { Side::B }
}

/// A further load balancer, which points to gz. `nexus` has the addresses of gz and sh.
pub(super) async fn start_target(world: &World, nexus: [std::net::SocketAddr; 2]) -> std::io::Result<LoadBalancer> {
    let sites = Side::BOTH.map(|side| (side.to_string(), nexus[side.index()])).into();
    LoadBalancer::start(loopback(), sites, Side::A.name(), world.secret.clone(), world.ledger.clone()).await
}

/// The settings of the target `like`, with the addresses of `balancer`.
pub(super) fn target_settings(like: &serde_json::Value, balancer: &LoadBalancer) -> serde_json::Value {
    let mut target = like.clone();
    target["webhook"]["url"] = balancer.hook_url().into();
    target["webhook"]["read"]["url"] = balancer.hook_url().into();
    target
}
