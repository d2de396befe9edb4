//! Every problem that can have an alert, with its stored name and its effect on the description of a pair.
//!
//! To add one: a row here, a rule in `problems/mod.rs`, and a Chinese headline in the agent's `i18n/alert.rs`.

use serde::{Deserialize, Serialize};

use super::alert::{Alert, AlertKind, AlertSeverity};
use super::protection::{Concern, ProtectionState};

/// Each row has the kind and the subject that are stored, and optionally:
///
/// - `state`: the state in the title of its notices.
/// - `adds`: the concern that `status` has while the alert is open.
/// - `repeats`: the concerns that say the same, so that `status` leaves the alert out.
macro_rules! problems {
    ($($problem:ident = $kind:ident $subject:literal $(, state: $state:ident)? $(, adds: $concern:expr)? $(, repeats: [$reason:pat])?;)*) => {
        /// Something that is wrong for as long as its cause lasts.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
        #[serde(rename_all = "snake_case")]
        pub enum Problem { $($problem,)* }

        impl Problem {
            const ALL: &[Self] = &[$(Self::$problem,)*];

            /// The kind and the subject of its alert.
            pub fn name(self) -> (AlertKind, &'static str) {
                match self { $(Self::$problem => (AlertKind::$kind, $subject),)* }
            }

            fn state(self) -> Option<ProtectionState> {
                match self { $(Self::$problem => [$(ProtectionState::$state)?].into_iter().next(),)* }
            }

            /// What a pair that stands by has among its reasons while the alert is open.
            pub fn concern(self) -> Option<Concern> {
                match self { $(Self::$problem => [$($concern)?].into_iter().next(),)* }
            }

            /// Whether its alert says no more than `reason` does.
            pub fn repeats(self, reason: &Concern) -> bool {
                match (self, reason) { $($((Self::$problem, $reason) => true,)?)* _ => false }
            }
        }
    };
}

problems! {
    Outage = Outage "", state: Down;
    Approval = Approval "";
    StuckRun = Stuck "", repeats: [Concern::StepStuck { .. } | Concern::CleanupStuck { .. }];
    OldSiteWrites = OldPrimaryReturned "", state: TwoWriters, repeats: [Concern::OldSiteWritable];
    StandbyWrites = OldPrimaryReturned "standby", state: TwoWriters, repeats: [Concern::StandbyWritable];
    SelfCheck = SelfCheck "";
    InconclusiveProbes = Blind "", adds: Concern::ProbesNotUp;
    Partition = Blind "partition";
    FailedPreflight = NotReady "preflight", state: AtRisk, repeats: [Concern::NotReady { .. }];
    NotReady = NotReady "readiness", state: AtRisk, repeats: [Concern::NotReady { .. }];
    Degraded = NotReady "degraded", state: AtRisk, repeats: [Concern::Degraded { .. }];
    NotAutomatic = NotReady "automatic", state: AtRisk, repeats: [Concern::NotAutomatic { .. }];
    FailedDrill = NotReady "drill", state: AtRisk;
    StandbyDown = NotReady "service", state: Unprotected;
    WrongVolume = NotReady "volume", state: Unprotected;
    MissingCopy = NotReady "copy", state: Unprotected, repeats: [Concern::CopyMissing { .. }];
    StrayClone = NotReady "clone", state: Unprotected;
    RefusedLogin = NotReady "login", state: AtRisk, repeats: [Concern::LoginRefused { .. }];
    MissingRepository = NotReady "repository", state: AtRisk, repeats: [Concern::RepositoryMissing { .. }];
    OldCopy = StaleCopy "", state: AtRisk;
    FailingPoints = StaleCopy "points", state: AtRisk, adds: Concern::RecoveryPointsFail;
    StorageLink = StaleCopy "link", state: AtRisk, adds: Concern::StorageLinkDown, repeats: [Concern::StorageLinkDown];
    DifferingCopy = StaleCopy "differs", state: AtRisk, repeats: [Concern::CopyDiffers { .. }];
    FailingComparison = StaleCopy "comparison", state: AtRisk;
    NoStandby = NoStandby "", state: Unprotected, repeats: [_];
    RouteMismatch = RouteMismatch "", adds: Concern::RouteMismatch;
    PublicNameFails = RouteMismatch "public-name", state: Down;
    PublicNameElsewhere = RouteMismatch "other-site";
    PoolSpace = PoolSpace "";
    VolumeSpace = VolumeSpace "", repeats: [Concern::VolumeFull];
    GrowingCanaries = VolumeSpace "canaries";
    ProbeWarning = ProbeWarning "";
    Attention = Attention "";
    CancelledRun = Attention "cancelled";
    Halted = Halted "";
    Disk = Disk "";
    Settings = Settings "";
    Credentials = Credentials "";
}

impl Alert {
    /// What it reports. A subject that no row has, such as the name of a probe, belongs to the first row of its kind.
    pub fn problem(&self) -> Problem {
        let mut of_kind = Problem::ALL.iter().copied().filter(|problem| problem.name().0 == self.kind);
        let named = of_kind.clone().find(|problem| problem.name().1 == self.subject);
        named.or_else(|| of_kind.next()).expect("every kind has a row")
    }

    /// The state that this alert alone gives its pair, if it decides one.
    pub fn protection(&self) -> Option<ProtectionState> {
        let is_serious = self.severity == AlertSeverity::Critical;
        self.problem().state().filter(|state| *state != ProtectionState::TwoWriters || is_serious)
    }
}

#[test]
fn a_stored_name_leads_to_its_row_and_every_kind_has_one() {
    let alert = |kind, subject: &str| Alert { subject: subject.into(), ..Alert::new(kind, 0, "", "") };
    for problem in Problem::ALL {
        assert_eq!(alert(problem.name().0, problem.name().1).problem(), *problem);
    }
    for kind in AlertKind::ALL {
        assert_eq!(alert(*kind, "other").problem().name().0, *kind);
    }
}
