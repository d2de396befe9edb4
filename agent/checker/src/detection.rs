//! Checks outage detection: self-checks, votes, signs of life and the hold-down (S3, S4, S5), and the return of the old
//! primary (S12).

use understudy_core::{
    Domain, PageKind, PairPolicy, Policy, Purpose, Reading, Record, Role, Speaker, Verdict, WitnessSays,
};

use crate::context::Context;
use crate::invariant::Invariant;
use crate::observed::{Hold, WitnessStatus, needed, round_ms, voters_of};
use crate::pair::{NextRecord, Pair};
use crate::run::TrackedRun;
use crate::tally::{Checked, between, ms};

/// The minimum number of witnessed rounds in a hold-down, regardless of the policy.
const MIN_ROUNDS: u32 = 3;

impl Pair {
    pub fn check_detection_event(&mut self, context: &mut Context<'_>, record: &Record) -> Checked {
        match record {
            Record::Signal { probe, from, to, .. } => self.take_signal(context, probe, *from, *to),
            Record::Witness { witness, says, speaker, .. } => {
                let is_ours = speaker.as_ref().is_some_and(|speaker| is_ours(context, speaker));
                if *says != WitnessSays::Down || is_ours {
                    self.run.iter_mut().for_each(TrackedRun::invalidate_witness);
                }
                self.observed
                    .witnesses
                    .insert(witness.clone(), WitnessStatus { says: *says, since: context.at, is_ours });
                Ok(())
            }
            Record::SignOfLife { what, behind_fence, .. } => {
                self.observed.hold.iter_mut().for_each(|hold| hold.sign_of_life = Some(what.clone()));
                self.invalidate_recheck();
                self.run.iter_mut().for_each(|run| run.take_sign_of_life(what, *behind_fence));
                Ok(())
            }
            Record::Verdict { from, to, .. } => self.take_verdict(context, *from, *to),
            Record::HoldDownBegan { .. } => {
                context.self_check(|| "a hold-down began".into())?;
                let moved = self.role == Role::AtLocal && !self.is_copy;
                context
                    .rule(Invariant::S12, !moved, || "a hold-down began although this site is the active one".into())?;
                self.observed.check_quorum(context, "a hold-down began")?;
                self.observed.hold =
                    Some(Hold { since: context.at, rounds: 0, last_round: context.at, sign_of_life: None });
                Ok(())
            }
            Record::Round { number, held_ms, .. } => self.take_round(context, *number, *held_ms),
            Record::HoldDownBroken { .. } => {
                self.observed.hold = None;
                self.permission.approvals.clear();
                Ok(())
            }
            Record::OldPrimaryReturned { .. } => {
                let moved = self.is_moved() || self.is_carrying();
                context
                    .rule(Invariant::S12, moved, || "a return is reported although the service has not moved".into())?;
                (self.observed.return_reported, self.observed.returned, self.observed.writable) = (true, None, None);
                self.next_record = Some(NextRecord::Page(PageKind::OldPrimaryReturned, Invariant::S12));
                Ok(())
            }
            _ => Ok(()),
        }
    }

    fn take_signal(&mut self, context: &mut Context<'_>, probe: &str, from: Reading, to: Reading) -> Checked {
        let known = self.observed.signals.insert(probe.to_owned(), to);
        context.rule(Invariant::X2, known.is_none_or(|known| known == from), || {
            format!("probe {probe} changes from {from}, which was not its state")
        })?;
        self.follow_return(context, probe, to);
        Ok(())
    }

    /// An old primary that serves again must be reported. It is reported again if it was silent for the flap damping
    /// time (S12).
    fn follow_return(&mut self, context: &Context<'_>, probe: &str, to: Reading) {
        let Some(rules) = context.rules else { return };
        // The standing fence queries the site directly: a site that is Up may be read-only.
        if rules.plan.standing_fence || !voters_of(rules, Domain::Service).any(|p| p.name == probe) {
            return;
        }
        // After a switchover, the old site is expected to be up.
        let planned = self.run.as_ref().is_some_and(TrackedRun::is_switchover);
        // If only the route is switched, there is no second writer, so the report waits for the end of the run.
        let reroutes = rules.plan.purpose == Purpose::Route && self.open_run().is_some();
        let moved = self.is_moved() && !planned && !reroutes;
        let observed = &mut self.observed;
        let slack = context.daemon.policy().map_or(0, |policy| ms(policy.stall));
        let long = ms(rules.flap.quiet).saturating_add(slack);
        if observed.silent.and_then(|since| between(since, context.at)).is_some_and(|lasted| lasted > long) {
            observed.return_reported = false;
        }
        let silent = observed.are_down(voters_of(rules, Domain::Service));
        observed.silent = silent.then(|| observed.silent.unwrap_or(context.at));
        observed.returned = (to.is_up() && moved && !observed.return_reported).then_some(context.at);
    }

    fn take_verdict(&mut self, context: &mut Context<'_>, from: Verdict, to: Verdict) -> Checked {
        let known = self.observed.verdict.replace(to);
        context.rule(Invariant::X2, known.is_none_or(|known| known == from), || {
            format!("the verdict changes from {from}, which was not its state")
        })?;
        self.observed.is_partial &= from != Verdict::Up && to != Verdict::Up;
        self.permission.approvals.clear();
        self.permission.denied &= to != Verdict::Up || self.follows;
        if matches!(to, Verdict::SiteDown | Verdict::ServiceDown | Verdict::StorageDown) {
            context.self_check(|| format!("verdict {to}"))?;
        }
        if to != Verdict::SiteDown {
            return Ok(());
        }
        let rounds = self.observed.hold.as_ref().map_or(0, |hold| hold.rounds);
        context.rule(Invariant::S5, rounds >= MIN_ROUNDS, || {
            format!("verdict SiteDown after {rounds} of {MIN_ROUNDS} witnessed rounds")
        })?;
        self.check_held(context)?;
        self.observed.check_quorum(context, "verdict SiteDown")?;
        self.observed.check_no_sign_of_life(context, "verdict SiteDown")
    }

    fn check_held(&self, context: &mut Context<'_>) -> Checked {
        let (Some(hold), Some(rules)) = (&self.observed.hold, context.rules) else { return Ok(()) };
        let (held, needed) = (between(hold.since, context.at), ms(rules.hold_down));
        context.rule(Invariant::S5, held.is_some_and(|held| held >= needed), || {
            format!("verdict SiteDown after {} of {needed} ms of hold-down", held.unwrap_or(0))
        })
    }

    fn take_round(&mut self, context: &mut Context<'_>, number: u32, held_ms: u64) -> Checked {
        let next = self.observed.hold.as_ref().map(|hold| hold.rounds.saturating_add(1));
        context
            .rule(Invariant::S5, next == Some(number), || format!("round {number} does not continue a hold-down"))?;
        context.self_check(|| format!("round {number} was witnessed"))?;
        self.observed.check_quorum(context, "a round was witnessed")?;
        self.observed.check_no_sign_of_life(context, "a round was witnessed")?;
        let Some(hold) = &mut self.observed.hold else { return Ok(()) };
        let (held, gap) = (between(hold.since, context.at), between(hold.last_round, context.at));
        context.rule(Invariant::S5, held == Some(held_ms), || {
            format!("round {number} claims {held_ms} ms of hold-down, it was {} ms", held.unwrap_or(0))
        })?;
        if let (Some(rules), Some(policy)) = (context.rules, context.daemon.policy()) {
            let (round, stall) = (round_ms(rules), ms(policy.stall));
            let on_time = gap.is_some_and(|gap| gap >= round && gap <= round.saturating_add(stall));
            context.rule(Invariant::S5, on_time, || {
                let gap = gap.unwrap_or(u64::MAX);
                format!("round {number} came {gap} ms after the one before, the grid is {round} ms")
            })?;
        }
        (hold.rounds, hold.last_round) = (number, context.at);
        Ok(())
    }

    /// A quorum that is unreadable for too long must be reported. A failing self-check has its own report (L3).
    pub fn check_readable(&mut self, context: &mut Context<'_>, rules: &PairPolicy, limit_ms: u64) -> Checked {
        if self.role == Role::AtLocal || self.observed.readable(rules, context.daemon.complete) >= needed(rules) {
            self.observed.unreadable = None;
            return Ok(());
        }
        let (since, reported) = *self.observed.unreadable.get_or_insert((context.at, false));
        let lasted = between(since, context.at).unwrap_or(0);
        context.rule(Invariant::L3, reported || lasted <= limit_ms, || {
            format!("the quorum has been unreadable for {} s without a page", lasted / 1000)
        })
    }
}

/// Whether a witness is the daemon itself, or runs at the daemon's own site.
fn is_ours(context: &Context<'_>, speaker: &Speaker) -> bool {
    let at_our_site = |policy: &Policy| !policy.site.is_empty() && policy.site == speaker.site;
    speaker.is_asker || speaker.is_beside_asker || context.daemon.policy().is_some_and(at_our_site)
}
