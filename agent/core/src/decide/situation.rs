//! Reads the [`Situation`] of a pair, and tries the command that `advise` offers for it (L5). Start reading at [`PairContext::advise`].

use crate::advise::{self, Advice};
use crate::detect::PairContext;
use crate::model::{
    Activity, CancelledRun, DataState, Demotion, Domain, Ending, HealthState, ImageRole, Intent, Left, OperatorCommand,
    Phase, Reading, Refusal, Role, RouteState, Run, RunKind, Site, SiteState, SitesReading, Situation, Step, StuckStep,
    Users, VolumeState, Writes, note,
};
use crate::run::RunState;

impl PairContext<'_> {
    /// The advice for `situation`. The daemon accepts each command in it.
    pub(crate) fn advise(&self, situation: &Situation<'_>) -> Advice {
        let advice = advise::next(situation);
        match advice.next.offer().map(|offer| self.try_on_copy(&offer.order)) {
            Some(Err(Refusal { why })) => advise::refused(situation, advice, &why),
            Some(Ok(())) | None => advice,
        }
    }

    fn try_on_copy(&self, order: &OperatorCommand) -> Result<(), Refusal> {
        // A follower has the leader judge the command.
        if !self.leads() {
            return Ok(());
        }
        let (durable, watch, out) = (&mut self.durable.clone(), &mut self.watch.clone(), &mut Vec::new());
        let Self { id, rules, policy, self_check, automatic_wall_ms, now, .. } = *self;
        let others = &|_| None;
        let mut copy =
            PairContext { id, rules, policy, self_check, automatic_wall_ms, others, now, durable, watch, out };
        copy.execute(&mut RunState::new(self.durable, self.now), "", order.clone()).map(drop)
    }

    /// The situation, without a second writer and without a question. An alert adds what it is about, and `status` adds both.
    pub(crate) fn situation<'s>(&'s self, users: Users<'s>) -> Situation<'s> {
        let sites = self.sites_since_last_run();
        Situation {
            rules: self.rules,
            users,
            second_writer: None,
            question: None,
            intent: self.intent(),
            local: self.site_state(Site::Local, sites),
            remote: self.site_state(Site::Remote, sites),
            route: self.route_state(),
            data: self.data_state(sites),
            failover: self.failover_state(),
            health: HealthState {
                reading: self.health(),
                cause: self.outage_cause(),
                is_on_own_volume: sites.is_some_and(|sites| {
                    matches!(sites.at(self.serving_site()).volume, VolumeState::Mirrored | VolumeState::Clone(_))
                }),
                restore: self.restore_to_healthy(),
            },
        }
    }

    fn intent(&self) -> Intent {
        let durable = &*self.durable;
        let has_begun_return = |run: &Run| match run.kind {
            RunKind::Return => run.is_done(Step::Survey) || run.follows_hand_over(),
            RunKind::ReturnByPromote => run.was_begun(Step::Stop) && !run.has_ended(),
            RunKind::Stay => run.follows_hand_over() && !run.has_resumed_uploads(),
            _ => false,
        };
        Intent {
            active: (!self.is_move_abandoned()).then(|| durable.role.active_site()),
            serving: self.serving_site(),
            is_declared: durable.declared,
            is_paused: durable.pause.is_some(),
            activity: self.activity(),
            is_stuck: durable.open_run().and_then(Run::step_for_operator).is_some(),
            is_cancelled: durable.open_run().is_some_and(|run| matches!(run.phase, Phase::RollingBack { .. })),
            can_restart: self.can_restart(),
            is_returning: durable.role == Role::AtLocal && durable.run.as_ref().is_some_and(has_begun_return),
            is_left_stopped: durable.run.as_ref().and_then(Run::stopped_nexus).is_some(),
            stuck_return: self.stuck_return(),
        }
    }

    fn stuck_return(&self) -> Option<StuckStep> {
        let is_of_return = |run: &Run| run.kind.is_return() || run.kind == RunKind::Stay && !run.has_resumed_uploads();
        let run = self.durable.open_run().filter(|run| is_of_return(run) && self.serving_site() == Site::Local)?;
        let has_stopped_uploads = run.was_begun(Step::HandOver)
            || run.was_begun(Step::Stop)
            || run.follows_hand_over() && (run.kind == RunKind::Stay || !run.is_over(Step::Carry));
        run.step_for_operator().filter(|_| has_stopped_uploads).map(|step| self.stuck_step(run, step))
    }

    fn activity(&self) -> Activity {
        let is_held_back =
            self.durable.pause.is_some() && !self.durable.stopped.is_empty() && self.watch.hold.is_none();
        match self.durable.open_run() {
            Some(run) if run.is_moving() => Activity::Moving,
            Some(run) if run.kind.is_restore() => Activity::Restoring,
            _ if self.is_restart_due() && self.is_idle() || self.was_restarted() || is_held_back => {
                Activity::Restarting
            }
            Some(run) if run.kind.is_isolated() && run.phase == Phase::Forward && !run.was_begun(Step::Discard) => {
                Activity::Trying(run.id.clone())
            }
            Some(_) => Activity::Running,
            None if self.was_started_by_restore(self.policy.blind_page) => Activity::Restored,
            None => Activity::Idle,
        }
    }

    fn site_state<'s>(&'s self, site: Site, sites: Option<&SitesReading>) -> SiteState<'s> {
        let service = || self.watch.seen.voters(self.rules, site).filter(|(probe, _)| probe.domain == Domain::Service);
        let by_probes = || {
            let is_down = service().any(|(_, signal)| signal.state.is_down());
            (is_down || service().any(|(_, signal)| signal.state.is_up())).then_some(!is_down)
        };
        let volumes = &self.durable.volumes;
        SiteState {
            volume: if site == Site::Local { &volumes.local } else { &volumes.remote },
            nexus: sites.map_or(Writes::Unknown, |sites| sites.at(site).nexus),
            serves: sites.and_then(|sites| sites.can_serve(site)).or_else(by_probes),
            demotion: self.demotion(site),
            is_up: site == Site::Local || self.old_site_probes().all(Reading::is_up),
        }
    }

    /// Whether an image at `site` is mirrored and not primary.
    pub(crate) fn demotion(&self, site: Site) -> Demotion {
        let is_demoted = self.roles(site).map(|mut roles| roles.any(|(_, role)| role == ImageRole::NonPrimary));
        let mut mirrored = self.watch.seen.mirror.iter().flat_map(|(_, facts)| &facts.images);
        match (is_demoted, site) {
            (Some(true), _) => Demotion::Read,
            (None, Site::Local) if mirrored.any(|image| !image.primary && !image.gone) => Demotion::Read,
            (None, Site::Remote) if self.may_be_demoted() && !self.awaits_reading() => Demotion::Suspected,
            (Some(false) | None, _) => Demotion::No,
        }
    }

    fn route_state(&self) -> RouteState<'_> {
        let targets = self.route_targets();
        let points_to = |site| targets.iter().any(|target| target.site == Some(site));
        let by_targets =
            [Site::Local, Site::Remote].into_iter().find(|site| points_to(*site) && !points_to(site.other()));
        let is_settled = !self.is_run_moving_users() && !matches!(self.durable.role, Role::Moving { .. });
        let is_clone_in_use = self.durable.runs_on_a_clone()
            && self.sites().is_none_or(|sites| sites.can_serve(Site::Local) != Some(false));
        RouteState {
            site: self.sites().map_or(by_targets, |sites| sites.route.site()),
            targets,
            misrouted_to: self.misrouted_to(),
            is_followed: is_settled && !self.durable.route_skipped && !is_clone_in_use,
        }
    }

    fn data_state(&self, sites: Option<&SitesReading>) -> DataState<'_> {
        let durable = &*self.durable;
        let promoted = self.promoted_image();
        let is_abandoned = self.is_move_abandoned();
        let clone = durable.stray_clone().or(durable.volumes.local.as_clone().filter(|_| is_abandoned));
        // Where the claim cannot be read, the plan of the move shows what it has made.
        let may_be_clone = durable.volumes.local == VolumeState::Unknown
            && durable.run.as_ref().is_some_and(|run| run.entry(Step::Release).is_some());
        let left = match clone {
            Some(clone) if clone.may_have_served() => Left::ServedClone,
            Some(_) => Left::UnusedClone,
            None if is_abandoned && may_be_clone => Left::ServedClone,
            None if promoted.is_some() && durable.open_run().is_none() => Left::PromotedImage,
            None => Left::Nothing,
        };
        let has_users =
            self.watch.sites.newest.as_ref().is_some_and(|(_, last)| {
                last.route.site() == Some(Site::Local) && last.local.nexus != Writes::NoAnswer
            });
        DataState {
            beside_stayed_clone: self
                .stayed_clone_in_outage()
                .map(|_| if has_users { Site::Local } else { Site::Remote }),
            is_unread: sites.is_none() && self.awaits_reading(),
            left,
            promoted,
            has_remote_uploads: is_abandoned.then(|| durable.old_site.overlap_ms(self.now.wall_ms) > 0),
            has_newer_point: self.holds_point_after_clone(),
            is_copy_gone: self.is_copy_gone(),
            is_deleted: self.volume_deleted().holds(),
            is_new_volume_unread: self.is_new_volume_unread(),
            has_moved_to_other_volume: self.has_kept_its_data(),
            held_point: self.held_point(),
            restore: self.restore_to_finish(),
            is_node_silent: durable.clients.is_silent(),
            split: self
                .watch
                .seen
                .mirror
                .iter()
                .flat_map(|(_, facts)| &facts.images)
                .find(|one| one.split_brain)
                .map(|one| &one.image),
            why_no_return: self.why_no_return(),
            older_nexus: durable.run.as_ref().and_then(Run::older_nexus),
            cancelled: self.cancelled_run(),
        }
    }

    fn cancelled_run(&self) -> Option<CancelledRun> {
        let is_cancelled = |run: &&Run| matches!(run.phase, Phase::Ended { ending: Ending::Stopped { .. }, .. });
        let run = self.durable.run.as_ref().filter(is_cancelled)?;
        let failure = run.failure().filter(|(step, _)| run.is_cancelled_by(*step));
        Some(CancelledRun {
            id: run.id.clone(),
            kind: run.kind,
            point: run.named_point(),
            set_aside: run.noted(Step::Survey, &note::SET_ASIDE),
            failure: failure.map(|(step, message)| (step, message.to_owned())),
            lasting_changes: run.lasting_changes(&self.rules.sites),
        })
    }
}
