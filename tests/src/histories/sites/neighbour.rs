//! A second pair in the same daemon, clusters and pool. No act concerns it, and it fails over only if gz is lost for good. Start reading at
//! [`Neighbour::up`].

use std::os::unix::fs::PermissionsExt as _;
use std::path::PathBuf;
use std::sync::Arc;

use serde_json::{Value, json};
use understudy_fakes::lb::LoadBalancer;
use understudy_fakes::nexus::Nexus;
use understudy_fakes::side::Side;
use understudy_fakes::site::Plan;

use super::route::{start_target, target_settings};
use crate::rehearse::testbed::Testbed;

/// The name of the pair, of its resource and of its namespace.
pub const NEIGHBOUR: &str = "neighbour";

pub struct Neighbour {
    pub plan: Plan,
    pub balancer: LoadBalancer,
    /// At gz and at sh.
    pub nexus: [Arc<Nexus>; 2],
    /// It has its password, its resource and its bundle.
    directory: PathBuf,
}

impl Neighbour {
    /// None if the sites have no second Nexus.
    pub(super) async fn up(testbed: &Testbed) -> anyhow::Result<Option<Self>> {
        let world = &testbed.world;
        let Some(plan) = world.plan.of_neighbour() else { return Ok(None) };
        let nexus = Side::BOTH.map(|side| world.site(side).neighbour.clone().expect("the plan has one"));
        let balancer = start_target(world, nexus.each_ref().map(|nexus| nexus.address())).await?;
        let directory = testbed.directory.join(NEIGHBOUR);
        std::fs::create_dir_all(directory.join("bundle"))?;
        std::fs::copy(testbed.directory.join("secrets/nexus"), directory.join("password"))?;
        for object in world.bundle_of(&plan) {
            let kind = object["kind"].as_str().unwrap_or_default().to_lowercase();
            let file =
                directory.join(if kind == "nexus" { "nexus.json".into() } else { format!("bundle/{kind}.json") });
            std::fs::write(&file, object.to_string())?;
            std::fs::set_permissions(file, std::fs::Permissions::from_mode(0o600))?;
        }
        let namespace = json!({ "apiVersion": "v1", "kind": "Namespace", "metadata": { "name": NEIGHBOUR } });
        world.b.kube.put(&namespace).map_err(|refusal| anyhow::anyhow!(refusal.message))?;
        Ok(Some(Self { plan, balancer, nexus, directory }))
    }

    /// Those of the `first` pair, with its own names. It promotes, so it has no drills, and nothing at sh before an approval.
    pub(super) fn settings(&self, first: &Value) -> Value {
        let mut pair = first.clone();
        (pair["name"], pair["namespace"]) = (json!(NEIGHBOUR), json!(NEIGHBOUR));
        (pair["mode"], pair["witnesses"], pair["takeover"]) = (json!("confirm"), json!([]), json!("promote"));
        pair["clone"] = json!({ "rbd": first["clone"]["rbd"] });
        let [gz, sh] = self.nexus.each_ref().map(|nexus| nexus.address());
        for (place, address) in [("primary", gz), ("standby", sh), ("public", self.balancer.public().address())] {
            pair["nexus"][place] = json!({ "url": "http://neighbour.rehearse.test", "connect_to": address });
        }
        pair["nexus"]["credentials"]["password"] = json!(format!("file:{}/password", self.directory.display()));
        pair["storage"]["rbd"]["images"] = json!([format!("{}/{}", self.plan.pool, self.plan.image())]);
        pair["restore"]["bundle"] = json!(self.directory.join("bundle"));
        pair["deploy"]["manifest"] = json!(self.directory.join("nexus.json"));
        pair["deploy"]["plural"] = json!("nexuses");
        pair["route"] = json!([target_settings(&first["route"][0], &self.balancer)]);
        pair
    }
}
