//! Ordinary changes of a Nexus that serves. Start reading at [`Sites::maintain`].

use serde_json::{Value, json};
use understudy_core::OPERATOR_STARTS;
use understudy_fakes::side::Side;

use super::{Sites, as_written};

pub const SECRET: &str = "nexus-root-password";

impl Sites {
    /// Returns whether `act` has changed anything at `side`.
    pub(super) fn maintain(&self, side: Side, act: &str) -> anyhow::Result<bool> {
        match act {
            "upgrade" => {
                self.release.set(self.release.get() + 1);
                let tag = self.newest_tag();
                let upgrade =
                    |resource: &mut Value| match resource.pointer_mut("/spec/template/spec/containers/0/image") {
                        Some(image) => *image = json!(format!("sonatype/nexus3:{tag}")),
                        None => resource["spec"]["version"] = json!(tag),
                    };
                upgrade(&mut self.git.borrow_mut());
                Ok(self.edit(side, self.resource(side), upgrade))
            }
            "upgrade the operator" if self.does_operator_choose_version() => {
                self.release.set(self.release.get() + 1);
                Ok(self.upgrade_operator(side))
            }
            "new password" => {
                self.password.borrow_mut().push('x');
                self.set_password(side);
                std::fs::write(self.testbed.directory.join("secrets/nexus"), &*self.password.borrow())?;
                Ok(true)
            }
            "renew the Secret" => Ok(self.renew_secret(side)),
            _ => Ok(false),
        }
    }

    /// Gives the operator at `side` the newest Nexus so far. Returns whether that is new to it, or the pair's Nexus follows it.
    pub fn upgrade_operator(&self, side: Side) -> bool {
        let is_new = self.world().site(side).upgrade_operator(&self.newest_tag());
        if side != self.routed() {
            self.confirm_operator(side, &self.world().plan.namespace);
        }
        is_new || self.does_operator_choose_version()
    }

    /// What `preflight` asks of a pair without drills.
    pub fn confirm_operator(&self, side: Side, namespace: &str) {
        self.edit(side, self.world().site(side).kube.object("Namespace", "", namespace), |namespace| {
            namespace["metadata"]["annotations"] = json!({ OPERATOR_STARTS: self.newest_tag() });
        });
    }

    /// Whether the Secret of Nexus at `side`, or a kept copy of it, has the value that it was last given.
    pub fn has_newest_secret(&self, side: Side) -> bool {
        self.world()
            .site(side)
            .kube
            .objects()
            .iter()
            .any(|one| one["kind"] == "Secret" && one["data"]["token"] == self.newest_token())
    }

    fn renew_secret(&self, side: Side) -> bool {
        let Some(mut secret) = self.secret(side) else { return false };
        self.renewals.set(self.renewals.get() + 1);
        secret["metadata"] = as_written(secret.clone())["metadata"].take();
        secret["data"]["token"] = self.newest_token();
        self.world().site(side).kube.put(&secret).is_ok()
    }

    /// Four digits are valid base64.
    fn newest_token(&self) -> Value {
        json!(format!("{:04}", self.renewals.get()))
    }

    fn secret(&self, side: Side) -> Option<Value> {
        self.world().site(side).kube.object("Secret", &self.world().plan.namespace, SECRET)
    }

    fn newest_tag(&self) -> String {
        format!("3.{}.0", self.release.get())
    }

    fn does_operator_choose_version(&self) -> bool {
        let git = self.git.borrow();
        git["kind"] == "Nexus" && git["spec"]["version"].is_null()
    }
}
