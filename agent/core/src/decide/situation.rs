//! Reads the [`Situation`] of a pair, and tries the command that `advise` offers for it (L5). Start reading at [`PairContext::advise`].

use super::allowed::allowed;
use crate::advise::{self, Advice};
use crate::detect::PairContext;
use crate::model::{
    Activity, CancelledRun, DataState, Demotion, Domain, Ending, HealthState, ImageRole, Intent, Left, LeftByDaemon,
    Phase, Reading, Refusal, Restriction, Role, RouteState, Run, Site, SiteState, SitesReading, Situation, Step,
    StopPurpose, StoppedUploads, Users, VolumeState, Writes, note,
};

impl PairContext<'_> {
    /// The advice for `situation`. The daemon accepts each command in it, or the advice says why not.
    pub(crate) fn advise(&self, situation: &Situation<'_>) -> Advice {
        let mut advice = advise::next(situation);
        for offer in std::mem::take(&mut advice.alternatives) {
            if let Err(Refusal { why }) = allowed(self, &offer.order) {
                advice = advise::refused_alternative(advice, &offer, &why);
            }
        }
        match advice.next.offer().map(|offer| allowed(self, &offer.order)) {
            Some(Err(Refusal { why })) => advise::refused(situation, advice, &why),
            Some(Ok(())) | None => advice,
        }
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
            left: LeftByDaemon { can_restart: self.can_restart(), uploads: self.stopped_uploads() },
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
        Intent {
            active: (!self.is_move_abandoned()).then(|| durable.role.active_site()),
            serving: self.serving_site(),
            is_declared: durable.declared,
            is_paused: durable.pause.is_some(),
            activity: self.activity(),
            is_stuck: durable.open_run().and_then(Run::step_for_operator).is_some(),
            is_cancelled: durable.open_run().is_some_and(|run| matches!(run.phase, Phase::RollingBack { .. })),
            is_returning: durable.open_run().is_some_and(|run| run.kind.is_return()),
        }
    }

    /// How a return has stopped the uploads to this site, while it is still the active one.
    fn stopped_uploads(&self) -> Option<StoppedUploads> {
        let (durable, run) = (&*self.durable, self.durable.open_run());
        let local = &durable.outstanding.local;
        let is_swapping =
            |stop: &Restriction| stop.purpose == StopPurpose::SwapRoles && run.is_some_and(|run| run.id == stop.by);
        let is_stopped = durable.outstanding.is_clone_restricted() || local.stopped.as_ref().is_some_and(is_swapping);
        if durable.role != Role::AtLocal || !is_stopped {
            return None;
        }
        let stuck = run.and_then(|run| Some(self.stuck_step(run, run.step_for_operator()?)));
        Some(StoppedUploads {
            is_nexus_stopped: local.stopped.is_some(),
            stuck: stuck.filter(|_| self.serving_site() == Site::Local),
        })
    }

    fn activity(&self) -> Activity {
        let is_held_back =
            self.durable.pause.is_some() && self.durable.outstanding.needs_restart() && self.watch.hold.is_none();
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
            fault: run.step_fault().map(|(_, fault)| fault),
            lasting_changes: run.lasting_changes(&self.rules.sites),
        })
    }
}
