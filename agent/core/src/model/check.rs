//! A preflight check that has failed, as the core gets it.

use serde::{Deserialize, Serialize};

/// The annotation of a namespace by which an administrator confirms the version of Nexus that the operator there starts.
pub const OPERATOR_STARTS: &str = "understudy/operator-starts";

/// A preflight check that has failed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FailedCheck {
    /// The name of the check. An alert is sent again when the set of names changes.
    pub name: String,
    /// The line that `preflight` prints: the name, what is wrong, and the fix.
    pub text: String,
    /// What has failed, where the core must know that.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fault: Option<CheckFault>,
}

/// The findings of a preflight that change a decision or the advice.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum CheckFault {
    /// Production has lost a repository or an artifact that the settings name. That stops no failover: later recovery points are not
    /// expected to have it.
    LostByProduction,
    /// The pod of Nexus would not run at this site.
    PodRefused,
    /// The active Nexus refuses the daemon's login, or a right that it needs.
    LoginRefused,
    /// A target of the route cannot be read, or would refuse the switch.
    RouteRefuses,
    /// The operator at this site may start an older Nexus than the one at the active site.
    OlderOperator,
    /// A Secret or ConfigMap exists at this site with other content, and the daemon may not overwrite it.
    ObjectDiffers {
        /// `Secret` or `ConfigMap`.
        kind: String,
        /// Its namespace.
        namespace: String,
        /// Its name.
        name: String,
    },
    /// A Service or an Ingress at this site would publish a prepared Nexus, and no controller would create it again.
    PublishesEarly {
        /// `Service` or `Ingress`.
        kind: String,
        /// Its namespace.
        namespace: String,
        /// Its name.
        name: String,
    },
}

impl FailedCheck {
    /// Whether it has this fault.
    pub(crate) fn is(&self, fault: &CheckFault) -> bool {
        self.fault.as_ref() == Some(fault)
    }

    /// The texts of `checks`.
    pub(crate) fn texts(checks: &[Self]) -> Vec<String> {
        checks.iter().map(|check| check.text.clone()).collect()
    }
}
