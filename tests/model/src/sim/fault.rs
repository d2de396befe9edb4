//! The kinds of faults.

use std::fmt;

use understudy_core::Step;

use super::Ms;

/// When something begins or ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum When {
    /// At this time.
    At(Ms),
    /// At this boundary of an effect: records on disk, commands carried out, a write that lands, a result that arrives.
    Boundary(u32),
    /// At this boundary after the intent of a step, while the step is under way.
    In(Step, u32),
}

/// How long a fault lasts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Until {
    /// For so long.
    For(Ms),
    /// Until this boundary, or the end of all faults.
    Boundary(u32),
    /// Until this boundary after the intent of a step, or the end of all faults.
    In(Step, u32),
    /// Permanently.
    Ever,
}

/// One fault.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Fault {
    /// Its kind.
    pub kind: Kind,
    /// Its start.
    pub begins: When,
    /// Its end.
    pub ends: Until,
    /// Its size, if the kind has one.
    pub amount: i64,
}

macro_rules! kinds {
    ($($(#[$doc:meta])* $kind:ident = $words:literal,)*) => {
        /// A kind of fault.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
        pub enum Kind {
            $($(#[$doc])* $kind,)*
        }

        impl Kind {
            /// Every kind.
            pub const ALL: &[Kind] = &[$(Kind::$kind,)*];

            /// What happens, in words.
            #[must_use]
            pub fn words(self) -> &'static str {
                match self {
                    $(Kind::$kind => $words,)*
                }
            }
        }
    };
}

kinds! {
    /// The entire primary site is off.
    SiteCrash = "site A is off",
    /// Nothing passes between A and B.
    SiteCut = "the link between A and B is cut",
    /// What B sends does not reach A.
    CutThere = "what B sends does not reach A",
    /// What A answers does not reach B.
    CutBack = "what A answers does not reach B",
    /// Every process at A hangs, and continues later.
    SiteFreezes = "site A hangs",
    /// Only Nexus at A is down.
    NexusCrash = "Nexus at A is down",
    /// Only A's API server is down.
    ApiCrash = "A's API server is down",
    /// Only A's Ceph is down.
    CephCrash = "A's Ceph is down",
    /// Nexus at A goes up and down.
    Flaps = "Nexus at A goes up and down",
    /// Answers of A come late or too late.
    SlowNetwork = "answers of A come late",
    /// Probes get inconclusive answers.
    ProbeErrors = "probes of A get 401, 403, broken TLS",
    /// The daemon is killed.
    Crash = "the daemon is killed",
    /// The daemon's machine loses power.
    PowerLoss = "the daemon's machine loses power",
    /// The daemon does not run for a while.
    Freeze = "the daemon hangs",
    /// The daemon's wall clock is set.
    ClockStep = "the daemon's wall clock is set",
    /// A's wall clock is set.
    ClockStepA = "A's wall clock is set",
    /// The journal cannot be written.
    DiskFull = "the disk of the journal is full",
    /// The journal cannot be flushed.
    DiskError = "the disk of the journal fails to flush",
    /// B's API server is down.
    OwnApiDown = "B's API server is down",
    /// B's outbound network is down.
    NeutralDown = "B's own uplink is down",
    /// The witness does not answer.
    WitnessSilent = "the witness does not answer",
    /// The witness cannot see A.
    WitnessCut = "the link between A and the witness is cut",
    /// The witness fails its self-check.
    WitnessBlind = "the witness doubts itself",
    /// Calls fail without an effect.
    ErrorTransient = "calls at B fail with 503",
    /// Calls fail, possibly after their effect.
    ErrorUnknown = "calls at B fail with 500, after the effect or not",
    /// Calls are refused.
    ErrorPermanent = "calls at B are refused",
    /// Calls take effect, but their answers are lost.
    LostAnswers = "answers of writes are lost",
    /// A promote does not end.
    PromoteHangs = "the promote hangs",
    /// A promote takes long.
    PromoteSlow = "the promote takes long",
    /// A promote crashes without an effect.
    PromoteCrash = "the promote dies",
    /// A promote crashes and leaves an orphan snapshot.
    PromoteHalf = "the promote dies half-way",
    /// Somebody puts the custom resource at A back.
    OperatorRecreates = "somebody puts the custom resource at A back",
    /// Somebody pauses the pair.
    OperatorPauses = "somebody pauses the pair",
    /// Somebody changes the route.
    OperatorMovesRoute = "somebody changes the route",
    /// Somebody starts rbd-mirror at B.
    MirrorRestarts = "somebody starts rbd-mirror at B",
    /// Somebody has an image at B open.
    StrangerOpens = "somebody has the image at B open",
    /// Another daemon competes for the lease.
    Rival = "another daemon is after the lease",
    /// Nexus at B dies.
    NexusBDies = "Nexus at B is down",
    /// A resolver keeps the old answer.
    StaleResolver = "a resolver keeps the old answer",
    /// The sync of snapshots hangs in the middle.
    SyncStalls = "the sync of snapshots hangs",
    /// The mirror status has no timestamps.
    StatusSilent = "the mirror's status tells no times",
    /// Both clocks of the daemon's machine drift, because they share an oscillator.
    ClockDrifts = "the daemon's clocks run too fast or too slow",
    /// A's wall clock drifts.
    ClockDriftsA = "A's wall clock runs too fast or too slow",
    /// Writes are delayed for up to the call timeout, so their sender may have given up.
    LateWrites = "writes arrive late",
    /// A answers the fence's writes with 403, 500 or 503.
    FenceFails = "A refuses or fails the fence's writes",
    /// The witness's address points to the daemon itself.
    WitnessIsUs = "the daemon is its own witness",
    /// The witness's address points to another host at B, which sees what the daemon sees.
    WitnessAtB = "the witness stands at B",
    /// An operator starts a drill.
    OperatorDrills = "somebody orders a drill",
    /// An operator starts a switchover while A is up.
    OperatorSwitches = "somebody orders a switchover",
    /// The leader's machine is gone with its directory, and a new replica starts.
    LeaderKilled = "the leader is lost with its directory",
    /// The leader hangs beyond its Lease, and then goes on.
    LeaderStalls = "the leader stalls",
    /// The leader goes on probing and deciding, without the API server.
    LeaderCutOff = "the leader is cut off",
}

impl Kind {
    /// The newer kinds. They are drawn separately, so that stored seeds keep their cases.
    pub const LATER: &[Kind] = &[
        Kind::ClockDrifts,
        Kind::ClockDriftsA,
        Kind::LateWrites,
        Kind::FenceFails,
        Kind::WitnessIsUs,
        Kind::WitnessAtB,
        Kind::OperatorDrills,
        Kind::OperatorSwitches,
        Kind::LeaderKilled,
        Kind::LeaderStalls,
        Kind::LeaderCutOff,
    ];

    /// As an index.
    #[must_use]
    pub fn at(self) -> usize {
        self as usize
    }

    /// Whether it is instantaneous.
    #[must_use]
    pub fn is_moment(self) -> bool {
        matches!(
            self,
            Kind::Crash
                | Kind::PowerLoss
                | Kind::ClockStep
                | Kind::ClockStepA
                | Kind::OperatorMovesRoute
                | Kind::OperatorDrills
                | Kind::OperatorSwitches
                | Kind::MirrorRestarts
                | Kind::LeaderKilled
                | Kind::LeaderStalls
                | Kind::LeaderCutOff
        )
    }
}

impl fmt::Display for Kind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.words())
    }
}

impl fmt::Display for When {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            When::At(at) => write!(f, "at {}.{:03} s", at / 1000, at % 1000),
            When::Boundary(n) => write!(f, "at boundary {n}"),
            When::In(step, n) => write!(f, "at boundary {n} of {step}"),
        }
    }
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.kind, self.begins)?;
        match self.kind {
            Kind::ClockStep | Kind::ClockStepA => write!(f, ", by {} ms", self.amount)?,
            Kind::ClockDrifts | Kind::ClockDriftsA => write!(f, ", by {} ms in 1000 s", self.amount)?,
            _ => {}
        }
        match (self.kind.is_moment(), self.ends) {
            (true, _) => Ok(()),
            (false, Until::For(ms)) => write!(f, ", for {}.{:03} s", ms / 1000, ms % 1000),
            (false, Until::Boundary(n)) => write!(f, ", until boundary {n}"),
            (false, Until::In(step, n)) => write!(f, ", until boundary {n} of {step}"),
            (false, Until::Ever) => f.write_str(", for ever"),
        }
    }
}

impl Kind {
    /// Whether it takes effect only when a certain operation runs.
    #[must_use]
    pub fn is_armed(self) -> bool {
        matches!(self, Kind::PromoteHangs | Kind::PromoteSlow | Kind::PromoteCrash | Kind::PromoteHalf)
    }
}
