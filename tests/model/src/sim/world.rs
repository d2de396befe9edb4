//! The world around the daemon: two sites, their links, the images and their mirror, the route, and the data.
//!
//! In: time, faults, and writes that land. Out: probe results, and which data are lost or written twice. The data are
//! writes, one each [`WRITE_EVERY`], at whichever Nexus accepts them. A write is identified by its time, so a site's
//! data are the periods in which it accepted writes, and single writes need no events.

use understudy_core::{
    COPY, CopyNote, ImageFacts, ImageName, ImagePoint, InterruptedCopy, PointState, Reading, Reason, RecoveryPoint,
};

use super::Ms;
use super::case::Environment;
use super::fault::Kind;
use super::rng::Rng;
use super::steps::Clone as Cloned;

/// Time between two numbered writes of the clients of a site.
pub const WRITE_EVERY: Ms = 100;
/// Flapping goes from up to down, or back, after this time.
pub const FLAP_EVERY: Ms = 4_000;

/// Where the route points.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RouteTarget {
    /// To A.
    ToA,
    /// To B.
    ToB,
    /// To a place that is neither.
    Elsewhere,
}

/// The active faults.
#[derive(Debug, Clone)]
pub struct ActiveFaults {
    count: Vec<u8>,
    /// Which of them had an effect.
    pub effective: Vec<bool>,
}

impl ActiveFaults {
    fn new() -> Self {
        Self { count: vec![0; Kind::ALL.len()], effective: vec![false; Kind::ALL.len()] }
    }

    /// Whether the fault is active. This does not mark it as effective.
    pub fn on(&self, kind: Kind) -> bool {
        self.count[kind.at()] > 0
    }

    /// Whether the fault is active. If so, it is marked as effective.
    pub fn hit(&mut self, kind: Kind) -> bool {
        let on = self.on(kind);
        self.effective[kind.at()] |= on;
        on
    }

    /// Marks an instantaneous fault as effective.
    pub fn note_effect(&mut self, kind: Kind) {
        self.effective[kind.at()] = true;
    }

    pub(super) fn begin(&mut self, kind: Kind) {
        self.count[kind.at()] = self.count[kind.at()].saturating_add(1);
    }

    pub(super) fn end(&mut self, kind: Kind) {
        self.count[kind.at()] = self.count[kind.at()].saturating_sub(1);
    }
}

/// A mirror snapshot of A.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Snapshot {
    /// The primary's id.
    pub id: u64,
    /// When it was taken, by A's wall clock.
    pub taken_wall_ms: i64,
    /// Every write acknowledged before this time is in it.
    pub upto: Ms,
    /// The newest recovery point below it, and the writes in that.
    pub point: Option<(RecoveryPoint, Ms)>,
}

/// An image of the pair, at both sites.
#[derive(Debug, Clone)]
pub struct Image {
    /// Its name.
    pub name: ImageName,
    /// Whether it is primary at A.
    pub primary_a: bool,
    /// Whether it is primary at B.
    pub primary_b: bool,
    /// Complete copies at B, oldest first.
    pub intact: Vec<Snapshot>,
    /// The copy under way, and when it will be complete.
    pub syncing: Option<(Snapshot, Ms)>,
    /// The newest complete recovery point at B, and the writes in it.
    pub point: Option<(RecoveryPoint, Ms)>,
    /// The mark of a promote that did not finish.
    pub orphan: bool,
    /// Whether its promote has left it primary by name only.
    pub half: bool,
    /// What a promote made of it: the writes in it.
    pub content: Option<Ms>,
    /// Whether the undo snapshot is there.
    pub undo: bool,
    /// Whether hooks promote it. Such storage always holds one complete copy.
    pub by_hooks: bool,
    /// What a demotion at A has left, and how long it takes to copy it.
    last: Option<(Snapshot, Ms)>,
    /// rbd-mirror was stopped in the middle of the copy under way.
    interrupted: bool,
    /// It resumed such a copy and skipped an object. No status at B shows this.
    pub lacks_object: bool,
    /// How many objects of the copy under way are said to be copied.
    copied: u64,
    /// It was promoted in the middle of its first copy.
    was_in_first_copy: bool,
}

impl Image {
    fn new(name: ImageName) -> Self {
        let by_hooks = name.as_str() == COPY;
        let first = Snapshot { id: 1, taken_wall_ms: super::WALL, upto: 0, point: None };
        Self {
            name,
            primary_a: true,
            primary_b: false,
            intact: vec![first],
            syncing: None,
            point: None,
            orphan: false,
            half: false,
            content: None,
            undo: false,
            by_hooks,
            last: None,
            interrupted: false,
            lacks_object: false,
            copied: 57,
            was_in_first_copy: false,
        }
    }

    /// What `rbd` at B reports. A primary image reports no copies.
    pub fn facts(&self, reports_time: bool) -> ImageFacts {
        let newest = self.intact.last().filter(|_| !self.primary_b);
        ImageFacts {
            primary: self.primary_b,
            newest_complete: newest.map(|s| s.id),
            syncing: self.syncing.map(|(s, _)| s.id),
            progress: self.syncing.map(|_| (self.copied, 256)),
            // Ceph reports whole seconds, and no time for a demoted image.
            source_time_ms: newest
                .filter(|_| reports_time && self.primary_a)
                .map(|s| s.taken_wall_ms.div_euclid(1000) * 1000),
            orphan: self.orphan,
            half_demoted: self.is_half_demoted(),
            recovery: self.point.map(|(point, _)| point),
            ..ImageFacts::named(self.name.clone())
        }
    }

    /// Whether the copy under way is that of a demotion: a promote would leave a mixture.
    pub fn is_half_demoted(&self) -> bool {
        let copying = self.syncing.map(|(snapshot, _)| snapshot.id);
        !self.primary_b && copying.is_some() && copying == self.last.map(|(last, _)| last.id)
    }

    /// What the quiesce notes of a copy that it may interrupt, and once it has.
    pub fn copy_note(&self) -> CopyNote {
        match self.syncing {
            None if !self.lacks_object => CopyNote::Intact,
            syncing => CopyNote::Interrupted(InterruptedCopy {
                image_id: String::new(),
                snapshot: syncing.map(|(s, _)| s).or(self.intact.last().copied()).map_or(0, |s| s.id),
                object: self.copied,
                resumed: self.lacks_object,
            }),
        }
    }

    /// What the age hook at B reports, by B's wall clock: whole seconds plus one for the truncation. A snapshot from
    /// the future has no age.
    pub fn age_facts(&self, wall_ms: i64, reports: bool) -> ImageFacts {
        let age_ms = self.intact.last().filter(|_| reports).map(|s| wall_ms - s.taken_wall_ms);
        let as_of_ms = age_ms.filter(|age| *age >= 0).map(|age| wall_ms - age / 1000 * 1000 - 1000);
        let newest_complete = as_of_ms.and_then(|ms| u64::try_from(ms).ok());
        let facts = self.facts(reports);
        ImageFacts { newest_complete, source_time_ms: as_of_ms, primary: false, orphan: false, syncing: None, ..facts }
    }

    /// Whether the copy is the one that was read at the consistency point.
    pub fn is_copy_of(&self, points: &[ImagePoint]) -> bool {
        let now = (self.intact.last().map(|s| s.id), self.syncing.is_some());
        points.iter().any(|point| point.image == self.name && (point.newest_complete, point.mid_sync) == now)
    }

    /// Whether the copy has everything that A had at its demotion. A primary image was promoted from such a copy.
    pub fn is_left_by_a_demotion(&self) -> bool {
        self.primary_b || self.last.is_some() && !self.lacks_last()
    }

    fn lacks_last(&self) -> bool {
        self.last.is_some_and(|(last, _)| self.intact.last().is_none_or(|newest| newest.id < last.id))
    }

    /// The content after a forced promote. During a sync this is the generation before the newest complete one, as
    /// measured on Ceph.
    fn promoted_content(&self) -> Ms {
        let back = if self.syncing.is_some() && !self.by_hooks { 2 } else { 1 };
        let at = self.intact.len().saturating_sub(back);
        self.intact.get(at).map_or(0, |s| if self.intact.len() < back { 0 } else { s.upto })
    }

    /// Whether the first copy after the initial one is, or was last, under way. The age of the promoted content is then
    /// unknown.
    pub fn is_in_first_copy(&self) -> bool {
        self.was_in_first_copy || (self.syncing.is_some() && self.intact.len() <= 1)
    }

    /// The promote succeeds.
    pub fn promote(&mut self) {
        let content = self.promoted_content();
        self.content = Some(content);
        self.was_in_first_copy |= self.is_in_first_copy();
        self.primary_b = true;
        self.half = false;
        self.syncing = None;
    }
}

/// The sites and what lies between them.
#[derive(Debug, Clone)]
pub struct World {
    /// Now.
    pub t: Ms,
    /// What goes wrong.
    pub faults: ActiveFaults,
    /// The images.
    pub images: Vec<Image>,
    /// Whether the custom resource is at A.
    pub cr_at_a: bool,
    /// Somebody put it back after it was deleted.
    pub cr_put_back: bool,
    /// The offset of A's wall clock.
    pub a_clock: i64,
    /// The drift of A's wall clock.
    pub a_drift: Drift,
    /// How far it was set forward since it was compared with ours.
    pub a_clock_unmeasured: Option<Ms>,
    /// Whether rbd-mirror runs at B.
    pub mirror_runs: bool,
    /// Whether rbd-mirror at B is refused by its cluster.
    pub mirror_refused: bool,
    /// Whether the snapshot schedule for mirroring back exists.
    pub schedule: bool,
    /// The recovery points at A, oldest first, and the writes in each.
    pub points_at_a: Vec<(RecoveryPoint, Ms)>,
    /// The clone at B.
    pub clone: Option<Cloned>,
    /// Whether Nexus at A was made read-only.
    pub a_frozen: bool,
    /// Whether Secrets and volumes are restored at B.
    pub restored: bool,
    /// When Nexus at B will be up; none = not deployed.
    pub nexus_b_up_at: Option<Ms>,
    /// Whether the nonce artifact is at B.
    pub nonce: bool,
    /// The targets of the route.
    pub route: [RouteTarget; 2],
    /// What a resolver has in its cache, and until when.
    pub cached: (RouteTarget, Ms),
    /// When A took writes.
    pub taken_a: Taken,
    /// When B took writes.
    pub taken_b: Taken,
    /// When Nexus at A began to go up and down.
    pub flap_since: Ms,
    next_snapshot: u64,
}

/// The images of a pair take different times to copy.
fn copy_takes(environment: &Environment, image: usize) -> Ms {
    environment.sync_takes * (1 + image as Ms)
}

/// Clocks that drift.
#[derive(Debug, Clone, Copy, Default)]
pub struct Drift {
    /// How much, in milliseconds within 1000 s.
    ppm: i64,
    since: Ms,
    /// The error of the wall clock, up to `since`.
    wall: i64,
    /// The error of the boot clock, up to `since`.
    boot: i64,
}

impl Drift {
    fn of_late(&self, t: Ms) -> i64 {
        i64::try_from(t.saturating_sub(self.since)).unwrap_or(0) * self.ppm / 1_000_000
    }

    /// The current error of the wall clock.
    pub fn wall(&self, t: Ms) -> i64 {
        self.wall + self.of_late(t)
    }

    /// The current error of the boot clock.
    pub fn boot(&self, t: Ms) -> i64 {
        self.boot + self.of_late(t)
    }

    /// Adds to the drift rate. Returns whether the clocks have drifted since the last change.
    pub fn change(&mut self, t: Ms, ppm: i64) -> bool {
        let of_late = self.of_late(t);
        (self.wall, self.boot, self.since) = (self.wall + of_late, self.boot + of_late, self.since.max(t));
        self.ppm += ppm;
        of_late != 0
    }

    /// The machine is off from now on, and boots at `up`.
    pub fn reboot(&mut self, t: Ms, up: Ms) {
        self.change(t, 0);
        (self.boot, self.since) = (0, up);
    }
}

/// When a site took writes.
#[derive(Debug, Clone, Default)]
pub struct Taken {
    /// The past periods.
    pub past: Vec<(Ms, Ms)>,
    /// The start of the current period.
    pub since: Option<Ms>,
}

impl Taken {
    fn set(&mut self, takes: bool, now: Ms) {
        match (takes, self.since) {
            (true, None) => self.since = Some(now),
            (false, Some(since)) => {
                self.past.push((since, now));
                self.since = None;
            }
            _ => {}
        }
    }

    /// The time of the first write at or after `from` and before `to`.
    pub fn first_within(&self, from: Ms, to: Ms) -> Option<Ms> {
        let open = self.since.map(|since| (since, Ms::MAX));
        let within = self.past.iter().copied().chain(open).filter_map(|(begin, end)| {
            let first = begin.max(from).div_ceil(WRITE_EVERY) * WRITE_EVERY;
            (first < end.min(to)).then_some(first)
        });
        within.min()
    }
}

impl World {
    /// A healthy world in which A is the active site. Without images there is a copy that hooks promote.
    pub fn new(images: &[ImageName], environment: &Environment) -> Self {
        let by_hooks = images.is_empty().then(|| ImageName::from(COPY));
        Self {
            t: 0,
            faults: ActiveFaults::new(),
            images: images.iter().cloned().chain(by_hooks).map(Image::new).collect(),
            cr_at_a: true,
            cr_put_back: false,
            a_clock: environment.a_clock,
            a_drift: Drift::default(),
            a_clock_unmeasured: None,
            mirror_runs: true,
            mirror_refused: false,
            schedule: false,
            points_at_a: Vec::new(),
            clone: None,
            a_frozen: false,
            restored: false,
            nexus_b_up_at: None,
            nonce: false,
            route: [RouteTarget::ToA, RouteTarget::ToA],
            cached: (RouteTarget::ToA, 0),
            taken_a: Taken { past: vec![], since: Some(0) },
            taken_b: Taken::default(),
            flap_since: 0,
            next_snapshot: 2,
        }
    }

    /// Whether all of A is off or frozen.
    pub fn a_is_still(&self) -> bool {
        self.faults.on(Kind::SiteCrash) || self.faults.on(Kind::SiteFreezes)
    }

    /// Whether Nexus at A answers.
    pub fn nexus_a_runs(&self) -> bool {
        let flapped = self.faults.on(Kind::Flaps) && !((self.t - self.flap_since) / FLAP_EVERY).is_multiple_of(2);
        self.cr_at_a && !self.a_is_still() && !self.faults.on(Kind::NexusCrash) && !flapped
    }

    /// Whether Nexus at A acknowledges writes.
    pub fn a_takes_writes(&self) -> bool {
        self.nexus_a_runs()
            && !self.a_frozen
            && !self.faults.on(Kind::CephCrash)
            && self.images.iter().all(|i| i.primary_a)
    }

    /// Whether Nexus at B is up.
    pub fn nexus_b_serves(&self) -> bool {
        let up = self.nexus_b_up_at.is_some_and(|at| at <= self.t);
        let promoted = up && self.images.iter().all(|i| i.primary_b && !i.half);
        let cloned = self.clone.is_some_and(|clone| clone.released && clone.is_up(self.t));
        (promoted || cloned) && !self.faults.on(Kind::NexusBDies)
    }

    /// Updates the record of which sites accept writes.
    pub fn update_writers(&mut self) {
        let (a, b) = (self.a_takes_writes(), self.nexus_b_serves());
        self.taken_a.set(a, self.t);
        self.taken_b.set(b, self.t);
    }

    /// A fault begins.
    pub fn begin(&mut self, kind: Kind) {
        if kind == Kind::Flaps {
            self.flap_since = self.t;
        }
        self.faults.begin(kind);
        self.update_writers();
    }

    /// A fault ends.
    pub fn end(&mut self, kind: Kind) {
        self.faults.end(kind);
        self.update_writers();
    }

    /// Whether our requests reach A. If not, they time out.
    pub fn reaches_a(&mut self) -> bool {
        let f = &mut self.faults;
        let dead = f.hit(Kind::SiteCrash) | f.hit(Kind::SiteFreezes);
        !(dead | f.hit(Kind::SiteCut) | f.hit(Kind::CutThere))
    }

    /// Whether an answer of A reaches us.
    pub fn heard_of_a(&mut self) -> bool {
        !(self.faults.hit(Kind::SiteCut) | self.faults.hit(Kind::CutBack))
    }

    /// One probe of A, and how long it takes.
    pub fn probe(&mut self, domain: understudy_core::Domain, rng: &mut Rng) -> (Reading, Ms) {
        use understudy_core::Domain;
        const IN_VAIN: Ms = 1_000;
        if self.faults.on(Kind::ProbeErrors) && rng.chance(60) {
            self.faults.note_effect(Kind::ProbeErrors);
            let why = [Reason::Unauthorized, Reason::Forbidden, Reason::Tls, Reason::LocalDns, Reason::Unparsable];
            return (Reading::Unknown(rng.pick(&why)), 5);
        }
        let silent = if domain == Domain::Storage { Reason::StorageSilent } else { Reason::TimedOut };
        if !self.reaches_a() || !self.heard_of_a() {
            return (Reading::Down(silent), IN_VAIN);
        }
        if self.faults.on(Kind::SlowNetwork) && rng.chance(70) {
            self.faults.note_effect(Kind::SlowNetwork);
            return (Reading::Down(silent), IN_VAIN);
        }
        match domain {
            Domain::Service if !self.nexus_a_runs() => {
                self.faults.hit(Kind::NexusCrash);
                self.faults.hit(Kind::Flaps);
                (Reading::Down(Reason::Refused), 1)
            }
            Domain::ControlPlane if self.faults.hit(Kind::ApiCrash) => (Reading::Down(Reason::Refused), 1),
            Domain::Storage if self.faults.hit(Kind::CephCrash) => (Reading::Down(silent), IN_VAIN),
            _ => (Reading::Up, 1),
        }
    }

    /// If A is up, it takes a mirror snapshot, and B starts to copy it if it can.
    pub fn snapshot(&mut self, environment: &Environment, a_wall_ms: i64) -> Option<Snapshot> {
        let is_up = !self.a_is_still() && !self.faults.on(Kind::CephCrash);
        if !is_up {
            return None;
        }
        let taken = Snapshot {
            id: self.next_snapshot,
            taken_wall_ms: a_wall_ms,
            upto: self.t.saturating_sub(environment.writeback_ms),
            point: self.points_at_a.last().copied(),
        };
        self.next_snapshot += 1;
        let copies = self.copies();
        let t = self.t;
        for (n, image) in self.images.iter_mut().enumerate() {
            if image.primary_a && !image.primary_b && image.syncing.is_none() && copies {
                image.syncing = Some((taken, t + copy_takes(environment, n)));
            }
        }
        Some(taken)
    }

    /// A takes a recovery point and then a mirror snapshot. Returns whether A is up.
    pub fn point(&mut self, point: RecoveryPoint, upto: Ms, environment: &Environment, a_wall_ms: i64) -> bool {
        // A clock that was set back can repeat a name. An image has each name once, so the daemon keeps the old snapshot.
        let exists = self.points_at_a.iter().any(|(other, _)| *other == point);
        if !exists && !self.a_is_still() && !self.faults.on(Kind::CephCrash) {
            self.points_at_a.push((point, upto));
        }
        self.snapshot(environment, a_wall_ms).is_some()
    }

    /// How far each recovery point at A has come.
    pub fn point_states(&self) -> Vec<(RecoveryPoint, PointState)> {
        let complete = self.points_at_a.iter().rposition(|point| Some(*point) == self.images[0].point);
        let state = |n| if Some(n) <= complete { PointState::Complete } else { PointState::Pending };
        self.points_at_a.iter().enumerate().map(|(n, (point, _))| (*point, state(n))).collect()
    }

    /// A's images are demoted, which takes one last snapshot.
    pub fn demote(&mut self, environment: &Environment, a_wall_ms: i64) {
        let last = self.snapshot(environment, a_wall_ms);
        for (n, image) in self.images.iter_mut().enumerate().filter(|(_, image)| image.primary_a) {
            image.last = last.map(|last| (last, copy_takes(environment, n)));
            image.primary_a = false;
        }
    }

    /// Whether rbd-mirror at B copies at all.
    pub fn copies(&self) -> bool {
        let f = &self.faults;
        let linked = !f.on(Kind::SiteCut) && !f.on(Kind::CutThere) && !f.on(Kind::CutBack);
        self.mirror_runs && !self.mirror_refused && linked && !self.a_is_still() && !f.on(Kind::CephCrash)
    }

    /// rbd-mirror at B is stopped or refused, in the middle of whatever it copies.
    pub fn interrupt(&mut self) {
        self.sync();
        if self.mirror_runs && !self.mirror_refused {
            self.images.iter_mut().for_each(|image| image.interrupted = image.syncing.is_some());
        }
    }

    /// Finishes the copies that are due.
    pub fn sync(&mut self) {
        if self.images.iter().all(|i| i.syncing.is_none() && !i.lacks_last()) {
            return;
        }
        if self.faults.hit(Kind::SyncStalls) || !self.copies() {
            return;
        }
        let t = self.t;
        for image in &mut self.images {
            if std::mem::take(&mut image.interrupted) {
                image.lacks_object = true;
                image.copied += 1;
            }
            if let Some((taken, _)) = image.syncing.filter(|(_, complete_at)| *complete_at <= t) {
                image.intact.push(taken);
                image.point = taken.point;
                if image.intact.len() > 4 {
                    image.intact.remove(0);
                }
                image.syncing = None;
            }
            if image.syncing.is_none() && image.lacks_last() {
                image.syncing = image.last.map(|(last, takes)| (last, t + takes));
            }
        }
    }

    /// Whether somebody has an image at B open.
    pub fn is_open(&mut self) -> bool {
        (self.mirror_runs && !self.mirror_refused) || self.faults.hit(Kind::StrangerOpens)
    }
}
