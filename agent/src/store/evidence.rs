//! The digest of the evidence behind an approval, as reports and webhooks show it.

use data_encoding::HEXLOWER;
use sha2::{Digest, Sha256};
use understudy_core::Evidence;

/// A digest of what an approval is bound to: the same while nothing changes.
#[must_use]
pub fn evidence_digest(evidence: &Evidence) -> String {
    let text = serde_json::to_vec(evidence).unwrap_or_default();
    HEXLOWER.encode(&Sha256::digest(&text))
}
