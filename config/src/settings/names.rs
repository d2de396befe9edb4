//! Copies of the core's enums for the JSON Schema of the settings.

#![expect(dead_code, reason = "the schema is all that is wanted of them")]

#[derive(schemars::JsonSchema)]
#[schemars(rename = "Mode", rename_all = "snake_case")]
pub(super) enum ModeName {
    Observe,
    Confirm,
    Auto,
}

#[derive(schemars::JsonSchema)]
#[schemars(rename = "WitnessKind", rename_all = "snake_case")]
pub(super) enum WitnessKindName {
    PrimarySite,
    ThirdSite,
}

/// A domain by its name in the file; for the schema alone.
#[derive(schemars::JsonSchema)]
#[schemars(rename = "Domain", rename_all = "snake_case")]
pub(super) enum DomainName {
    /// The Nexus itself.
    Service,
    /// The Kubernetes API server.
    ControlPlane,
    /// Ceph.
    Storage,
}
