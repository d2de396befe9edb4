//! The image of the active site, its recovery points, and what taking a point and each step do to them.

use std::collections::BTreeSet;

use understudy_core::*;

use crate::common::*;

/// Uploads, each identified by the time of its acknowledgement.
type Uploads = BTreeSet<i64>;

const KEEP: usize = 3;
const KEEP_OLDER: KeepOlder = KeepOlder { hours: 4, days: 2 };

/// The note of `overwrite` that the image has been equal to the point.
pub const EQUAL: Note<bool> = Note::text("equal");

/// A guard that is left out, to show that the checks can fail.
#[derive(Debug, Clone, Copy, PartialEq)]
pub enum Omitted {
    PinOfUndoPoint,
    MarkBeforePoint,
    ShutDown,
    ProtectedPoints,
    PinnedPoints,
    DrilledPoint,
    PendingState,
    NamedPoint,
}

#[derive(Debug, Clone, Default, PartialEq)]
struct Content {
    uploads: Uploads,
    /// Nexus does not start on it.
    is_damaged: bool,
    is_half_overwritten: bool,
}

struct Snapshot {
    point: RecoveryPoint,
    content: Content,
    state: PointState,
}

/// How far a step has come.
pub enum Progress {
    Working,
    /// The image is equal to the point, and still has its mark.
    Equal,
    Done,
    Cloned(RecoveryPoint),
    Damaged(RecoveryPoint),
    Failed(Failure),
}

#[derive(Default)]
pub struct ActiveSite {
    pub is_down: bool,
    pub is_short_of_room: bool,
    pub pinned: BTreeSet<RecoveryPoint>,
    /// The points that an operator has pinned, also if the site does not know that yet.
    pub promised: BTreeSet<RecoveryPoint>,
    /// The newest point that has passed a drill.
    pub drilled: Option<RecoveryPoint>,
    omitted: Option<Omitted>,
    image: Content,
    is_marked: bool,
    is_nexus_stopped: bool,
    snapshots: Vec<Snapshot>,
    /// The clone at the standby site.
    clone: Option<(RecoveryPoint, Content)>,
    cloned_by: Option<RunId>,
    acknowledged: Uploads,
    /// What restores have undone.
    undone: Uploads,
    /// Those of them whose point an operator has unpinned.
    given_up: Uploads,
}

impl ActiveSite {
    /// It has a point from each of the last hours, and one upload before each point.
    pub fn new(now_ms: i64, omitted: Option<Omitted>) -> Self {
        let mut site = Self { omitted, ..Self::default() };
        for minutes in [180, 120, 60, 1] {
            let taken_ms = now_ms - minutes * 60_000;
            site.upload(taken_ms);
            site.snapshot(RecoveryPoint { taken_ms });
            site.mirror();
        }
        site
    }

    /// Whether a restore has taken `point`. All others are taken on a tick.
    pub fn is_undo_point(point: RecoveryPoint) -> bool {
        point.taken_ms % 250 != 0
    }

    pub fn serves(&self) -> bool {
        !self.is_down && !self.is_nexus_stopped && !self.image.is_damaged
    }

    /// Whether Nexus could run, and does not (L6).
    pub fn is_stopped_for_nothing(&self) -> bool {
        self.is_nexus_stopped && !self.is_down && !self.is_marked
    }

    pub fn upload(&mut self, now_ms: i64) {
        if self.serves() {
            self.image.uploads.insert(now_ms);
            self.acknowledged.insert(now_ms);
        }
    }

    pub fn damage_database(&mut self) {
        self.image.is_damaged |= self.serves();
    }

    /// rbd-mirror completes the next point.
    pub fn mirror(&mut self) {
        let next = self.snapshots.iter_mut().find(|one| one.state == PointState::Pending);
        if let Some(next) = next.filter(|_| !self.is_down) {
            next.state = PointState::Complete;
        }
    }

    pub fn complete_points(&self) -> Vec<RecoveryPoint> {
        self.snapshots.iter().filter(|one| one.state == PointState::Complete).map(|one| one.point).collect()
    }

    pub fn show(&self, world: &mut World) {
        let web = if self.serves() { Reading::Up } else { DOWN };
        world.sees = if self.is_down { DEAD } else { Sees { web, ..ALIVE } };
        world.list(self.complete_points());
    }

    pub fn reading(&self) -> SitesReading {
        let volume = match () {
            () if self.is_down => VolumeState::Unknown,
            () if self.is_marked => VolumeState::Overwritten { image: "rbd/data".into() },
            () => VolumeState::Mirrored,
        };
        SitesReading {
            local: SiteReading { volume: VolumeState::Absent, nexus: Writes::NoAnswer },
            remote: SiteReading { volume, nexus: if self.serves() { Writes::Accepted } else { Writes::NoAnswer } },
            route: Routed::There,
            is_route_unanimous: true,
            clients: Default::default(),
        }
    }

    /// An operator was told that the point is pinned, or unpinned.
    pub fn promise(&mut self, point: RecoveryPoint, pinned: bool) {
        if pinned {
            self.promised.insert(point);
        } else {
            self.promised.remove(&point);
            self.given_up.extend(self.content_of(point).unwrap_or_default().uploads);
        }
    }

    pub fn refuses_points(&self) -> bool {
        self.is_down || self.is_marked && !self.omits(Omitted::MarkBeforePoint)
    }

    /// Writes the pins and removes what has expired, before a new point. Returns whether there is room for that.
    ///
    /// - `in_use`: the points that a run or an operator's choice needs.
    pub fn expire(
        &mut self,
        protected: &[RecoveryPoint],
        input: &HistoryInput,
        in_use: &[RecoveryPoint],
    ) -> Result<bool, String> {
        for (point, is_pinned) in &input.pins {
            match is_pinned {
                true => self.pinned.insert(*point),
                false => self.pinned.remove(point),
            };
        }
        let state = |one: &Snapshot| if self.omits(Omitted::PendingState) { PointState::Complete } else { one.state };
        let points: Vec<_> = self.snapshots.iter().map(|one| (one.point, state(one))).collect();
        let protected = protected.iter().filter(|_| !self.omits(Omitted::ProtectedPoints));
        let pinned = self.pinned.iter().filter(|_| !self.omits(Omitted::PinnedPoints));
        let protected: Vec<_> = protected.chain(pinned).copied().collect();
        let drilled = input.drilled.filter(|_| !self.omits(Omitted::DrilledPoint));
        let older = older_points(
            &points,
            &[],
            KEEP_OLDER,
            drilled,
            &protected,
            self.is_short_of_room.then_some(understudy_core::Site::Remote).as_slice(),
        );
        let Retention { expired, may_take } = retention(&points, KEEP, &older.kept);

        self.drilled.take_if(|drilled| Some(*drilled) == older.given_up);
        let complete = self.complete_points();
        for point in &expired {
            let what = match () {
                () if !complete.contains(point) => "pending",
                () if self.promised.contains(point) => "pinned",
                () if self.drilled == Some(*point) => "drilled",
                () if in_use.contains(point) || complete.last() == Some(point) => "needed",
                () => continue,
            };
            return Err(format!("the {what} point {} is removed", point.taken_ms));
        }
        self.snapshots.retain(|one| !expired.contains(&one.point));
        Ok(may_take)
    }

    pub fn snapshot(&mut self, point: RecoveryPoint) {
        self.snapshots.push(Snapshot { point, content: self.image.clone(), state: PointState::Pending });
    }

    pub fn check(&self) -> Result<(), String> {
        if self.snapshots.iter().any(|one| one.content.is_half_overwritten) {
            return Err("a point is of a half-overwritten image".into());
        }
        if self.is_marked && !self.is_nexus_stopped {
            return Err("Nexus runs on an image that is being overwritten".into());
        }
        let pinned = || self.snapshots.iter().filter(|one| self.pinned.contains(&one.point));
        let is_kept = |upload: &&i64| pinned().any(|one| one.content.uploads.contains(upload));
        let mut missing = self.acknowledged.difference(&self.image.uploads);
        match missing.find(|upload| !self.given_up.contains(upload) && !is_kept(upload)) {
            Some(upload) => Err(format!("upload {upload} is neither in the image nor in a pinned point")),
            None => Ok(()),
        }
    }

    /// An old journal may have a run whose clone was replaced.
    pub fn has_clone_of(&self, run: &Run) -> bool {
        self.cloned_by.as_ref() == Some(&run.id)
    }

    /// Users get the clone. It must be of the point that the approved `request` has named, and lack no more than its loss.
    pub fn check_release(&self, request: &Request) -> Result<(), String> {
        let (point, content) = self.clone.as_ref().ok_or("there is no clone")?;
        let named = request.evidence.points[0].source_time_ms;
        if named != Some(point.taken_ms) || content.is_damaged {
            return Err(format!("the request named {named:?}, and the clone is of {point}"));
        }
        let oldest = self.acknowledged.difference(&content.uploads).find(|upload| !self.undone.contains(upload));
        match (oldest.map(|upload| request.asked.wall_ms - upload), request.bound) {
            (Some(lost), LossBound::AtMost(named)) if lost > signed(named) => {
                Err(format!("{lost} ms are lost, {named} were named"))
            }
            _ => Ok(()),
        }
    }

    /// Carries out the next part of a step.
    pub fn run(&mut self, run: &Run, step: Step, now_ms: i64) -> Progress {
        let needs_site = matches!(step, Step::Survey | Step::ShutDown | Step::Overwrite | Step::StartUp);
        if needs_site && self.is_down {
            return Progress::Failed(Failure::Transient);
        }
        let named = run.named_point().filter(|_| !(run.kind.is_takeover() && self.omits(Omitted::NamedPoint)));
        let source = named.or(self.complete_points().pop()).and_then(|point| Some((point, self.content_of(point)?)));
        match (step, source) {
            (Step::Survey | Step::Clone | Step::ShutDown | Step::Overwrite, None) => {
                return Progress::Failed(Failure::Permanent);
            }
            (Step::Clone, Some((point, content))) => {
                self.clone = Some((point, content));
                self.cloned_by = Some(run.id.clone());
                return Progress::Cloned(point);
            }
            (Step::Start | Step::Release, _) if !self.has_clone_of(run) => return Progress::Failed(Failure::Permanent),
            (Step::Start, _) => match &self.clone {
                Some((point, content)) if content.is_damaged && !self.omits(Omitted::NamedPoint) => {
                    return Progress::Damaged(*point);
                }
                _ => {}
            },
            (Step::ShutDown, _) => self.is_nexus_stopped = !self.omits(Omitted::ShutDown),
            (Step::Overwrite, Some((_, target))) => return self.overwrite(run, target, now_ms),
            (Step::StartUp, _) if self.is_marked => return Progress::Failed(Failure::Permanent),
            (Step::StartUp, _) => self.is_nexus_stopped = false,
            _ => {}
        }
        Progress::Done
    }

    /// Follows `actions/src/steps/restore/overwrite.rs`.
    fn overwrite(&mut self, run: &Run, target: Content, now_ms: i64) -> Progress {
        let was_equal = run.noted(Step::Overwrite, &EQUAL).is_some();
        if was_equal && (!self.is_marked || self.image == target) {
            self.is_marked = false;
            return Progress::Done;
        }
        if !self.is_nexus_stopped && !self.omits(Omitted::ShutDown) {
            return Progress::Failed(Failure::Permanent);
        }
        if self.is_marked {
            self.undone.extend(self.acknowledged.difference(&target.uploads));
            self.image = target;
            return Progress::Equal;
        }
        let undo = RecoveryPoint { taken_ms: now_ms + 1 };
        self.snapshot(undo);
        if !self.omits(Omitted::PinOfUndoPoint) {
            self.pinned.insert(undo);
            self.promised.insert(undo);
        }
        self.is_marked = true;
        self.image = Content { is_half_overwritten: true, ..Content::default() };
        Progress::Working
    }

    fn content_of(&self, point: RecoveryPoint) -> Option<Content> {
        self.snapshots.iter().find(|one| one.point == point).map(|one| one.content.clone())
    }

    fn omits(&self, guard: Omitted) -> bool {
        self.omitted == Some(guard)
    }
}
