//! What allows or forbids a run: gates, approval requests and their answers, pauses, and the recovery block.

use std::collections::BTreeMap;

use understudy_core::{Consent, Evidence, GateState, Now, Pause, Request, RequestId, Step};

#[derive(Debug, Clone, PartialEq, Default)]
pub struct Permission {
    /// The last evaluation of the gates.
    pub gates: Option<Gates>,
    pub open_request: Option<OpenRequest>,
    /// How many approval requests were made.
    pub requests: u64,
    /// Approvals that no run has used.
    pub approvals: BTreeMap<RequestId, Approval>,
    /// An operator's consent to an unconfirmed fence that was not used yet.
    pub consent: Option<FenceConsent>,
    pub pause: Option<Pause>,
    /// When the pause began; none if the records do not show it.
    pub paused_at: Option<Now>,
    /// No automatic failover until an operator lifts it.
    pub blocked: bool,
    /// The block was journaled. It has its own record, and a crash may come between the run's record and that one.
    pub block_recorded: bool,
    /// An operator declined a failover since the active site was last healthy.
    pub denied: bool,
}

/// The gates as evaluated for a step.
#[derive(Debug, Clone, PartialEq)]
pub struct Gates {
    pub at: Step,
    pub gates: Vec<GateState>,
}

/// An approval request that was neither answered nor withdrawn.
#[derive(Debug, Clone, PartialEq)]
pub struct OpenRequest {
    pub request: Request,
    /// It was made since the daemon last started.
    pub answerable: bool,
}

#[derive(Debug, Clone, PartialEq)]
pub struct Approval {
    pub by: String,
    pub evidence: Evidence,
    pub accept_unfenced: Option<String>,
    pub accept_loss_ms: Option<u64>,
}

#[derive(Debug, Clone, PartialEq)]
pub struct FenceConsent {
    pub consent: Consent,
    pub accept_loss_ms: Option<u64>,
}

impl Gates {
    pub fn closed(&self) -> Option<&GateState> {
        self.gates.iter().find(|gate| !gate.open)
    }
}

impl Permission {
    /// The daemon has restarted, so earlier requests can no longer be answered (S2).
    pub fn restart(&mut self) {
        (self.gates, self.consent) = (None, None);
        self.approvals.clear();
        self.open_request.iter_mut().for_each(|open| open.answerable = false);
    }
}
