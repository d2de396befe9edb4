//! Computes what a failover would lose now, or why that is unknown (S8).
//!
//! An operator may accept an unknown loss with `--accept-loss unknown`. Start reading at [`Facts::bound`].

use super::effects::Effects;
use super::facts::Facts;
use crate::model::{
    DB_FLUSH_MS, Domain, ImageFacts, ImagePoint, LossBound, LossTerms, Mode, RECENT_MS, RecoveryPoint, RunKind, Site,
    loss_bound, millis, signed, skew_ms,
};

impl Facts<'_> {
    /// What a takeover would leave now.
    pub fn points(&self) -> Vec<ImagePoint> {
        if self.run_kind().is_takeover() { self.cloned_points() } else { self.promoted_points() }
    }

    /// The current loss bound. If a third-site witness reports Down, the active site cannot have acknowledged anything
    /// later than one probe period after it was last seen up.
    pub fn bound(&self) -> LossBound {
        if !self.rules.plan.purpose.is_failover() {
            return LossBound::AtMost(0);
        }
        match self.run_kind().is_takeover() {
            true => bound_of_clone(self, &self.cloned_points()),
            false if self.is_image_unused() => LossBound::Infinite,
            false => bound_of(self, &self.promoted_points(), millis(self.rules.writeback_window)),
        }
    }

    /// The bound at the start of the first hold-down. A site that is down has lost no more. None if a witness has settled that.
    pub fn loss_if_down_ms(&self) -> Option<u64> {
        let hold =
            self.watch.hold.filter(|_| self.rules.plan.purpose.is_failover() && self.served_until().is_none())?;
        let LossBound::AtMost(ms) = self.bound() else { return None };
        let seen_ms = millis(self.now.since(self.watch.inputs.first_held_ms.unwrap_or(hold.since.boot_ms)));
        // The outage may have begun before a restart of the daemon.
        let journaled = self.durable.silent_since_wall_ms.filter(|_| self.watch.seen.life_ms(self.rules).is_none());
        let journaled_ms = journaled.and_then(|since_ms| u64::try_from(self.now.wall_ms - since_ms).ok());
        journaled_ms.and_then(|silent_ms| ms.checked_sub(silent_ms.max(seen_ms))).or(ms.checked_sub(seen_ms))
    }

    /// By how much `point` may be older than its name says, because our clock was set back since, in milliseconds.
    pub fn error_of_name_ms(&self, point: RecoveryPoint) -> u64 {
        self.durable.clock_set_back.map_or(0, |set_back| set_back.error_ms(point))
    }

    /// What a takeover on the chosen `point` would lose.
    pub fn bound_on(&self, point: RecoveryPoint) -> LossBound {
        let points: Vec<_> = self.rules.images.iter().map(|image| ImagePoint::cloned(image.clone(), point)).collect();
        bound_of_clone(self, &points)
    }

    /// What a takeover on a clone would lose, if a promotion is chosen because it loses less.
    pub fn bound_on_older_clone(&self) -> Option<LossBound> {
        let is_chosen = self.durable.moving_run().is_none() && self.can_clone() && self.does_promotion_lose_less();
        is_chosen.then(|| bound_of(self, &self.cloned_points(), DB_FLUSH_MS))
    }

    /// The end of the loss window, if a third-site witness reports Down. It is the later of two times: one probe period
    /// after the remote site was last seen up, and the start of the witness's unbroken Down reports. What happened
    /// before those reports is unknown.
    pub fn served_until(&self) -> Option<i64> {
        let rules = self.rules;
        let now = self.now;
        let down_since_ms = self.watch.seen.third_site_down_since(rules)?;
        // A site that our probes find up accepts writes, whatever the witness reports.
        if !self.is_remote_down() {
            return None;
        }
        let slowest = rules.probes.iter().filter(|p| p.shows_life()).map(|p| millis(p.period)).max().unwrap_or(0);
        let (_, seen_ms) = self.watch.seen.life_source(rules)?;
        let until_ms = down_since_ms.max(seen_ms + slowest);
        Some(now.wall_ms - signed(now.boot_ms.saturating_sub(until_ms)))
    }

    /// Without a storage probe, any sign that the site is up is enough.
    pub fn is_storage_up(&self) -> bool {
        let seen = &self.watch.seen;
        let mut storage = seen.remote(self.rules, Domain::Storage).peekable();
        if storage.peek().is_some() {
            return storage.any(|(_, signal)| signal.state.is_up());
        }
        seen.quorum(self.rules).any(|(_, signal)| signal.state.is_up())
    }

    /// Whether the quorum says Down by our own probes.
    pub fn is_remote_down(&self) -> bool {
        self.watch.seen.assess(self.rules, Site::Remote, self.now).quorum_down
    }

    /// Why the data of a run of `kind` may lack more than its age suggests. No step of the run would find that out.
    pub(crate) fn why_age_misleads(&self, kind: RunKind) -> Option<String> {
        let misleads = match kind.is_failover() {
            true => self.differing_images().next().is_some() || self.is_image_unused(),
            false => may_clone_lack_more(self, &self.cloned_points()),
        };
        let (here, there) = (self.site(Site::Local), self.site(Site::Remote));
        let is_equal = !kind.is_failover() && self.chosen_point().is_some_and(|point| self.was_found_equal(point));
        let accepted = self.accepted_difference().filter(|_| !is_equal).map(|image| {
            format!("the copy of {image} at {here} lacked data of {there}, and an operator has accepted it with `trust-copy`")
        });
        self.why_unknown().filter(|_| misleads).or(accepted)
    }

    /// Why the loss bound is unknown; none while it is known.
    pub fn why_unknown(&self) -> Option<String> {
        if self.bound() != LossBound::Infinite {
            return None;
        }
        let (here, there) = (self.site(Site::Local), self.site(Site::Remote));
        if self.rules.plan.aged && self.durable.clock_error_ms.is_some() {
            return Some(
                "the storage has not reported how old the copy is (docs/storage.md, \"The possible loss without Ceph\")".into(),
            );
        }
        if !self.rules.plan.mirrored && !self.rules.plan.aged {
            return Some("nothing reports how old the copy is: an `age` hook would".into());
        }
        if let Some(image) = self.differing_images().next().or(self.damaged_clone()) {
            return Some(format!(
                "the copy of {image} at {here} lacks data of {there} (docs/on-call.md, \"A copy that differs\")"
            ));
        }
        if self.is_image_unused() {
            return self.why_unprotected();
        }
        if let Some(why) = self.why_copy_may_be_mixed().filter(|_| !self.run_kind().is_takeover()) {
            return Some(why);
        }
        let not_read = || Some(format!("the images at {here} were not read yet"));
        let Some((_, facts)) = &self.watch.seen.mirror else { return not_read() };
        if let Some(why) = facts.images.iter().find_map(|image| why_of(self, image)) {
            return Some(why);
        }
        if self.durable.clock_error_ms.is_none() {
            return Some(format!(
                "the clock of {there} was never compared with ours, or not since ours was set back or this daemon moved to another \
                 machine; that happens as soon as {there} is up"
            ));
        }
        let points = self.points();
        if self.run_kind().is_takeover() && is_dated_ahead(self, &points) {
            return Some(
                "the recovery point was taken before a clock was set back, so it may be older than its name says"
                    .into(),
            );
        }
        match (points.iter().find(|point| point.source_time_ms.is_none()), skew_ms(&points)) {
            (Some(_), _) if self.durable.clients.absence.is_some_and(|absence| absence.is_seen_late) => Some(format!(
                "the node of Nexus at {there} has lost Ceph at an unknown time, and has written nothing since"
            )),
            (Some(point), _) => {
                Some(format!("it is unknown when {there} took the snapshots of {} that are at {here}", point.image))
            }
            (None, Some(skew)) if skew > millis(self.rules.skew_max) => {
                Some(format!("the copies of the images are {} s apart, more than skew_max", skew / 1000))
            }
            (None, _) => not_read(),
        }
    }
}

fn bound_of_clone(pair: &Facts<'_>, points: &[ImagePoint]) -> LossBound {
    if may_clone_lack_more(pair, points) {
        return LossBound::Infinite;
    }
    // A recovery point was either synced first or backdated.
    bound_of(pair, points, DB_FLUSH_MS)
}

/// Whether a clone of `points` may lack data from before the time in their names.
fn may_clone_lack_more(pair: &Facts<'_>, points: &[ImagePoint]) -> bool {
    pair.damaged_clone().is_some() || is_dated_ahead(pair, points)
}

/// Whether a point that was taken after this one has an earlier time, by more than backdating and the clock error explain, or this
/// is an older point from before our clock was set back. The recorded clock error covers only the recent points.
fn is_dated_ahead(pair: &Facts<'_>, points: &[ImagePoint]) -> bool {
    let Some(taken_ms) = points.first().and_then(|point| point.source_time_ms) else { return false };
    let explained_ms = millis(pair.rules.writeback_window).saturating_add(pair.durable.clock_error_ms.unwrap_or(0));
    let mut later = pair.listed_points().iter().skip_while(|point| point.taken_ms != taken_ms);
    let is_older = pair.durable.point.is_some_and(|newest| newest.taken_ms.saturating_sub(taken_ms) > RECENT_MS);
    is_older && pair.error_of_name_ms(RecoveryPoint { taken_ms }) > 0
        || later.any(|point| taken_ms.saturating_sub(point.taken_ms) > signed(explained_ms))
}

/// The clock error to record, now that `measured_ms` was measured. In `observe` no new points would ever end a doubt.
pub(super) fn clock_error_of_points(pair: &mut Effects<'_>, measured_ms: u64) -> u64 {
    let recorded_ms = pair.durable.clock_error_ms;
    match pair.durable.point.filter(|_| pair.can_clone() && pair.rules.mode != Mode::Observe) {
        Some(newest) => pair.points_mut().clock.error_ms(recorded_ms, measured_ms, newest),
        None => measured_ms,
    }
}

fn bound_of(pair: &Facts<'_>, points: &[ImagePoint], writeback_ms: u64) -> LossBound {
    if skew_ms(points).is_none_or(|skew| skew > millis(pair.rules.skew_max)) {
        return LossBound::Infinite;
    }
    let end_wall_ms = pair.served_until().unwrap_or(pair.now.wall_ms);
    let now_wall_ms = pair.now.wall_ms;
    let clock_error_ms = pair.durable.clock_error_ms;
    loss_bound(points, LossTerms { end_wall_ms, now_wall_ms, clock_error_ms, writeback_ms })
}

/// Why this image makes the loss unknown, if it does.
fn why_of(pair: &Facts<'_>, image: &ImageFacts) -> Option<String> {
    let name = &image.image;
    if image.gone {
        return (!pair.run_kind().is_takeover()).then(|| format!("{} has no copy of {name}", pair.site(Site::Local)));
    }
    if image.split_brain {
        return Some(format!("rbd-mirror reports a split-brain for {name}, and copies nothing to it"));
    }
    if image.orphan {
        return Some(format!("{name} has the marker of a forced promotion that did not finish"));
    }
    if image.primary {
        let by_us = pair.durable.promoted.contains_key(name);
        let here = pair.site(Site::Local);
        return (!by_us).then(|| format!("{name} is primary at {here} already, and no run promoted it"));
    }
    if let Some(mark) = pair.durable.in_doubt_mark(image) {
        return Some(format!(
            "run {} interrupted the copy of {name}, and it may lack object {} although Ceph calls it complete: wait until it \
             has been compared (docs/on-call.md, \"A copy in doubt\")",
            mark.run, mark.copy.object
        ));
    }
    if image.half_demoted {
        return Some(format!(
            "only a part of the demotion of {name} was copied: a promote would leave a mixture of old and new data"
        ));
    }
    let Some(newest) = image.newest_complete else { return Some(format!("{name} was never copied completely")) };
    (image.syncing.is_some() && pair.durable.times.latest(name, ..newest).is_none()).then(|| {
        format!(
            "{name} is in the middle of a copy, and only one complete copy of it was seen: a promote may leave an empty image \
             (docs/on-call.md, \"A copy that must not be promoted\")"
        )
    })
}
