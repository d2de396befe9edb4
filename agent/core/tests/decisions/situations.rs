//! L5 to L7: the advice for every combination of what operators have ordered, what the sites hold, and where the route points.
//!
//! Each situation is shown to the real core for long enough that it has settled. Start reading at [`check`].

use understudy_core::*;

use crate::common::*;

/// The hold-down, and the readings that confirm two writers.
const SETTLED: u64 = 18;
/// `page_after`, and the time until the route is followed.
const WAITS_AT_MOST: u64 = 400;

#[derive(Debug, Clone, Copy, PartialEq)]
enum Here {
    Copy,
    UnusedClone,
    ServedClone(Writes),
    Promoted(Writes),
    /// A return by promote has demoted the image.
    Demoted,
    OtherVolume,
    /// The claim of a clone that `stay` has made independent.
    Stayed(Writes),
}

#[derive(Debug, Clone, Copy, PartialEq)]
enum There {
    Down,
    CephDown,
    Primary(Writes),
    Demoted(Writes),
    Overwritten(Writes),
    Deleted,
    OtherVolume,
}

const HERE: [Here; 9] = [
    Here::Copy,
    Here::UnusedClone,
    Here::ServedClone(Writes::Accepted),
    Here::ServedClone(Writes::Refused),
    Here::ServedClone(Writes::NoAnswer),
    Here::Promoted(Writes::Accepted),
    Here::Promoted(Writes::NoAnswer),
    Here::Demoted,
    Here::OtherVolume,
];

const THERE: [There; 11] = [
    There::Down,
    There::CephDown,
    There::Primary(Writes::Accepted),
    There::Primary(Writes::Refused),
    There::Primary(Writes::NoAnswer),
    There::Demoted(Writes::Accepted),
    There::Demoted(Writes::NoAnswer),
    There::Overwritten(Writes::Accepted),
    There::Overwritten(Writes::NoAnswer),
    There::Deleted,
    There::OtherVolume,
];

/// Where each of two targets points.
const ROUTES: [[Option<Site>; 2]; 4] =
    [[Some(Site::Remote); 2], [Some(Site::Local); 2], [Some(Site::Local), Some(Site::Remote)], [None; 2]];

#[derive(Debug, Clone, Copy)]
struct Sites {
    here: Here,
    there: There,
    route: [Option<Site>; 2],
}

macro_rules! intents {
    ($($test:ident: $world:expr;)*) => {$(
        #[test]
        fn $test() {
            check_all(&$world);
        }
    )*};
}

intents! {
    every_advice_holds_for_a_standby: standby(cloning());
    every_advice_holds_for_a_standby_that_promotes: standby(policy());
    every_advice_holds_during_a_pause: after(standby(cloning()), OperatorCommand::Pause { for_ms: None, reason: "work".into() });
    every_advice_holds_after_a_declaration: after(standby(cloning()), declare("remote"));
    every_advice_holds_in_auto: standby(Policy { pairs: vec![PairPolicy { mode: Mode::Auto, ..cloning().pairs.remove(0) }], ..cloning() });
    every_advice_holds_after_a_denial: denied();
    every_advice_holds_during_a_restore: restoring();
    every_advice_holds_during_a_return: returning();
    every_advice_holds_while_a_route_is_stuck: stuck(cloning(), Step::Route(0));
    every_advice_holds_after_an_abandoned_takeover: abandoned(stuck(cloning(), Step::Route(0)));
    every_advice_holds_after_an_abandoned_promotion: abandoned(stuck(policy(), Step::Deploy));
    every_advice_holds_while_a_return_is_stuck: stuck_return();
    every_advice_holds_after_an_abandoned_return: abandoned(switching_back());
    every_advice_holds_after_a_takeover: moved(cloning());
    every_advice_holds_after_a_promotion: moved(policy());
}

#[test]
fn an_abandoned_move_and_one_that_the_journal_lacks_get_the_same_advice() {
    let (remote, local) = (ROUTES[0], ROUTES[1]);
    for (policy, step, here, there, route, site) in [
        (cloning(), Step::Route(0), Here::ServedClone(Writes::NoAnswer), There::Down, local, "local"),
        (cloning(), Step::Route(0), Here::ServedClone(Writes::NoAnswer), There::Down, remote, "remote"),
        (cloning(), Step::Route(0), Here::ServedClone(Writes::Accepted), There::Deleted, remote, "local"),
        (policy(), Step::Deploy, Here::Promoted(Writes::Accepted), There::Demoted(Writes::NoAnswer), remote, "local"),
    ] {
        let sites = Sites { here, there, route };
        for mut world in [abandoned(stuck(policy.clone(), step)), standby(policy)] {
            sites.show(&mut world, SETTLED);

            assert_eq!(world.view().protection.order, Some(declare(site)), "{sites:?}, {:?}", world.durable().role);
        }
    }
}

#[test]
fn without_the_journal_an_operator_says_which_site_has_the_newest_uploads() {
    for there in [There::Down, There::Primary(Writes::Refused)] {
        let sites = Sites { here: Here::ServedClone(Writes::Accepted), there, route: ROUTES[0] };
        let (mut known, mut forgotten) = (abandoned(stuck(cloning(), Step::Route(0))), standby(cloning()));

        sites.show(&mut known, SETTLED);
        sites.show(&mut forgotten, SETTLED);

        assert_eq!(known.view().protection.order, Some(declare("local")));
        assert_eq!(forgotten.view().protection.action.act(), Some(&Act::FindActiveSite));
    }
}

#[test]
fn a_target_that_points_to_the_old_site_is_an_outage_and_is_named() {
    let mut world = moved(cloning());
    let sites =
        Sites { here: Here::ServedClone(Writes::Accepted), there: There::Primary(Writes::Refused), route: ROUTES[2] };

    // The alert of the outage before the takeover must end first.
    sites.show(&mut world, 70);

    let protection = world.view().protection;
    assert_eq!(protection.state, ProtectionState::Down);
    assert_eq!(protection.action.act(), Some(&Act::SwitchRoute { to: Site::Local, targets: vec![1] }));
    let alert = world.durable().alert(Problem::Outage).expect("it is open");
    assert!(alert.cause.ends_with("name-1") && Some(&alert.advice) == protection.advice.as_ref(), "{alert:?}");
}

#[test]
fn the_outage_alert_of_an_unfinished_return_says_how_to_finish_it() {
    let (here, there) = (Here::ServedClone(Writes::NoAnswer), There::Primary(Writes::Accepted));
    for (mut world, remedy) in
        [(stuck_return(), "stuck at route-0"), (abandoned(switching_back()), "The next command finishes it")]
    {
        Sites { here, there, route: ROUTES[1] }.show(&mut world, 70);

        let alert = world.durable().alert(Problem::Outage).expect("it is open");
        assert!(alert.advice.contains(remedy), "{alert:?}");
    }
}

#[test]
fn a_stuck_return_sends_no_user_to_a_site_that_is_down() {
    let mut world = stuck_return();

    Sites { here: Here::ServedClone(Writes::NoAnswer), there: There::Down, route: ROUTES[1] }.show(&mut world, 70);

    let alert = world.durable().alert(Problem::Outage).expect("it is open");
    for advice in [&alert.advice, &world.view().protection.advice.expect("there is one")] {
        assert!(advice.contains("Do not route users") && !advice.contains("skip"), "{advice}");
    }
}

#[test]
fn a_nexus_that_a_return_has_stopped_is_started_by_stay_if_the_other_site_is_down() {
    let mut world = returning();
    world.play_until(Some(Step::HandOver));
    world.note(Step::HandOver, "stopped", "nexus");
    world.play_until(Some(Step::Route(0)));

    let advice = advice_without_pod(abandoned(world), Here::ServedClone(Writes::NoAnswer));

    assert!(advice.contains("`understudy stay") && advice.contains("keep users away"), "{advice}");
}

#[test]
fn nobody_is_asked_to_start_nexus_on_a_demoted_image() {
    let advice = advice_without_pod(moved(policy()), Here::Demoted);

    assert!(advice.starts_with("Do not start Nexus"), "{advice}");
}

/// The advice of the outage alert while users are routed here, Nexus has no pod, and the other site is down.
fn advice_without_pod(mut world: World, here: Here) -> String {
    for _ in 0..70 {
        Sites { here, there: There::Down, route: ROUTES[1] }.show(&mut world, 1);
        let reading = Box::new(HealthReading { lacks_pod: true, ..HealthReading::default() });
        world.event(Event::HealthRead { pair: PAIR, site: Site::Local, started_ms: world.now.boot_ms, reading });
    }
    world.durable().alert(Problem::Outage).expect("it is open").advice.clone()
}

#[test]
fn a_demoted_image_is_read_and_nobody_is_asked_to_look_it_up() {
    let mut world = standby(policy());

    Sites { here: Here::Copy, there: There::Demoted(Writes::Accepted), route: ROUTES[0] }.show(&mut world, SETTLED);

    let protection = world.view().protection;
    assert_eq!(protection.state, ProtectionState::AtRisk);
    assert_eq!(protection.action.act(), Some(&Act::PromoteImage { site: Site::Remote }));
}

#[test]
fn declare_gives_up_the_claim_of_a_stayed_clone_only_in_an_outage() {
    let works = There::Primary(Writes::Accepted);
    for (there, self_check, seconds, gives_up) in [
        (works, Reading::Up, SETTLED, false),
        (works, DOWN, SETTLED, false),
        (There::Down, DOWN, SETTLED, false),
        (There::Down, Reading::Up, 1, false),
        (There::Down, Reading::Up, SETTLED, true),
    ] {
        let mut world = standby(cloning());
        world.fit = self_check;
        Sites { here: Here::Stayed(Writes::NoAnswer), there, route: ROUTES[0] }.show(&mut world, seconds);

        let answer = world.command(declare("remote")).expect("it is accepted");

        assert_eq!(answer.contains("deletes Nexus and its PVC"), gives_up, "{there:?}, {self_check:?}, {seconds} s");
    }
}

#[test]
fn the_claim_of_a_stayed_clone_is_a_risk() {
    for (here, is_risk) in [(Here::Copy, false), (Here::Stayed(Writes::NoAnswer), true)] {
        let mut world = standby(cloning());

        Sites { here, there: There::Primary(Writes::Accepted), route: ROUTES[0] }.show(&mut world, 1);

        let reasons = format!("{:?}", world.view().protection.reasons);
        assert_eq!(reasons.contains("the PVC of Nexus exists"), is_risk, "{reasons}");
    }
}

#[test]
fn an_operator_deletes_the_nexus_of_a_stayed_clone_only_if_the_daemon_would_refuse() {
    for (nexus, route, deletes) in [
        (Writes::Accepted, ROUTES[0], false),
        (Writes::NoAnswer, ROUTES[3], false),
        (Writes::Refused, ROUTES[3], false),
        (Writes::Accepted, ROUTES[3], true),
    ] {
        let mut world = standby(cloning());

        Sites { here: Here::Stayed(nexus), there: There::Down, route }.show(&mut world, 20);

        let protection = world.view().protection;
        assert_eq!(protection.action.offer().map(|offer| &offer.order), Some(&declare("remote")), "{protection:?}");
        assert_eq!(
            protection.advice.expect("there is one").contains("delete it before"),
            deletes,
            "{nexus:?}, {route:?}"
        );
    }
}

fn check_all(start: &World) {
    let all = HERE.into_iter().flat_map(|here| {
        THERE.into_iter().flat_map(move |there| ROUTES.into_iter().map(move |route| Sites { here, there, route }))
    });
    // A clone outlives the copy that it was made from, and a promoted image is never deleted by the mirror.
    let possible = all.filter(|sites| !matches!((sites.here, sites.there), (Here::Promoted(_), There::Deleted)));

    let wrong: Vec<String> = possible.filter_map(|sites| check(start.clone(), sites).err()).collect();

    assert!(wrong.is_empty(), "{} situations:\n{}", wrong.len(), wrong.join("\n"));
}

fn check(mut world: World, sites: Sites) -> Result<(), String> {
    sites.show(&mut world, SETTLED);
    let Protection { state, action, advice, .. } = world.view().protection;
    let fault = |what: &str| Err(format!("{what}: {sites:?}: {state:?} {action:?} {advice:?}"));
    if let Some(Err(refusal)) = action.offer().map(|offer| world.clone().command(offer.order.clone())) {
        return fault(&refusal.why);
    }
    if stopped_by(&action).is_some_and(|site| sites.works(site) && !sites.works(site.other())) {
        return fault("it stops the only Nexus that works");
    }
    if let Some(alert) = world
        .durable()
        .alerts
        .iter()
        .find(|alert| alert.command.ends_with("--yes") || alert.command.contains("--force"))
    {
        return fault(&format!("a notice, which may be read later, has `{}`", alert.command));
    }
    let is_unserved = sites.route.iter().flatten().any(|site| !sites.takes_uploads(*site));
    match action {
        Next::Nothing | Next::Wait { until: Until::SiteUp } if is_unserved || state <= ProtectionState::Down => {
            fault("there is no remedy")
        }
        Next::ByHand { act: Act::RemoveObstacle, .. } => fault("the remedy is refused"),
        Next::Wait { until: Until::SiteUp } if !matches!(sites.there, There::Down | There::CephDown) => {
            fault("the site is up")
        }
        Next::Wait { until } if until != Until::SiteUp && !ends(&mut world, sites, until) => {
            fault("the wait has no end")
        }
        _ => Ok(()),
    }
}

/// The site whose Nexus is stopped, fenced or given up by what is to be done first.
fn stopped_by(action: &Next) -> Option<Site> {
    match (action.act(), action.command().map(|offer| &offer.order)) {
        (Some(Act::StopNexus { site }), _) => Some(*site),
        (_, Some(OperatorCommand::Failover { .. } | OperatorCommand::Approve { .. })) => Some(Site::Remote),
        (_, Some(OperatorCommand::Declare { site, .. })) => {
            Some(if site == "local" { Site::Remote } else { Site::Local })
        }
        _ => None,
    }
}

/// Whether the advice changes although the sites stay as they are, and every step succeeds.
fn ends(world: &mut World, sites: Sites, until: Until) -> bool {
    (0..WAITS_AT_MOST / 2).any(|_| {
        let running = world.durable().open_run().and_then(|run| run.running().find(|(step, ..)| !step.is_recheck()));
        if let Some((step, ..)) = running {
            world.done(step);
        }
        sites.show(world, 2);
        world.view().protection.action != Next::Wait { until }
    })
}

impl Sites {
    fn reading(self, site: Site) -> SiteReading {
        let image = || ImageName::from("rbd/data");
        let clone = |usage| {
            let is_isolated = usage == CloneUsage::Prepared;
            VolumeState::Clone(FoundClone {
                image: "rbd/clone".into(),
                run: "nexus-99".into(),
                usage,
                is_isolated,
                point: None,
            })
        };
        let other = || VolumeState::Other { image: Some("rbd/other".into()) };
        let copy = (self.there != There::Deleted).then_some(ImageRole::NonPrimary);
        let (volume, nexus, role) = match (site, self.here, self.there) {
            (Site::Local, Here::Copy, _) => (VolumeState::Absent, Writes::NoAnswer, copy),
            (Site::Local, Here::UnusedClone, _) => (clone(CloneUsage::Prepared), Writes::Refused, copy),
            (Site::Local, Here::ServedClone(nexus), _) => (clone(CloneUsage::Served), nexus, copy),
            (Site::Local, Here::Promoted(nexus), _) => (VolumeState::Mirrored, nexus, Some(ImageRole::Primary)),
            (Site::Local, Here::Demoted, _) => (VolumeState::Mirrored, Writes::NoAnswer, copy),
            (Site::Local, Here::OtherVolume, _) => (other(), Writes::NoAnswer, copy),
            (Site::Local, Here::Stayed(nexus), _) => (other(), nexus, copy),
            (Site::Remote, _, There::Down | There::CephDown) => (VolumeState::Unknown, Writes::NoAnswer, None),
            (Site::Remote, _, There::Primary(nexus)) => (VolumeState::Mirrored, nexus, Some(ImageRole::Primary)),
            (Site::Remote, _, There::Demoted(nexus)) => (VolumeState::Mirrored, nexus, Some(ImageRole::NonPrimary)),
            (Site::Remote, _, There::Overwritten(nexus)) => {
                (VolumeState::Overwritten { image: image() }, nexus, Some(ImageRole::Primary))
            }
            (Site::Remote, _, There::Deleted) => (VolumeState::Absent, Writes::NoAnswer, None),
            (Site::Remote, _, There::OtherVolume) => (other(), Writes::Accepted, Some(ImageRole::Primary)),
        };
        SiteReading { volume, nexus, roles: role.map(|role| (image(), role)).into_iter().collect() }
    }

    fn takes_uploads(self, site: Site) -> bool {
        self.reading(site).nexus == Writes::Accepted
    }

    /// Uploads to a demoted or partly overwritten image do not last.
    fn works(self, site: Site) -> bool {
        self.takes_uploads(site)
            && (site == Site::Local || !matches!(self.there, There::Demoted(_) | There::Overwritten(_)))
    }

    fn routed(self) -> Routed {
        match self.route {
            [Some(Site::Local), Some(Site::Local)] => Routed::Here,
            [Some(Site::Remote), Some(Site::Remote)] => Routed::There,
            _ => Routed::Unknown,
        }
    }

    /// Lets the probes and the readings report these sites for so many seconds. No fence has any effect.
    fn show(self, world: &mut World, seconds: u64) {
        let up_if = |is_up: bool| if is_up { Reading::Up } else { DOWN };
        world.standby = up_if(self.takes_uploads(Site::Local));
        world.sees = Sees {
            web: up_if(self.takes_uploads(Site::Remote)),
            api: up_if(self.there != There::Down),
            ceph: up_if(!matches!(self.there, There::Down | There::CephDown)),
        };
        (world.primary, world.is_gone) = (matches!(self.here, Here::Promoted(_)), self.there == There::Deleted);
        let target = |(position, site)| TargetReading { position, name: format!("name-{position}"), site };
        let sites = SitesReading {
            local: self.reading(Site::Local),
            remote: self.reading(Site::Remote),
            route: self.routed(),
            is_route_unanimous: self.routed().site().is_some(),
            targets: self.route.into_iter().enumerate().map(target).collect(),
            clients: None,
            is_prepared_ready: None,
            is_mark_of_copy: false,
            stayed: matches!(self.here, Here::Stayed(_)).then(|| "nexus-99".into()),
        };
        let writers = Writers { remote: sites.remote.nexus, local: sites.local.nexus, route: sites.route };
        for _ in 0..seconds {
            world.now = world.now + secs(1);
            world.read();
            let (pair, started_ms) = (PAIR, world.now.boot_ms);
            world.event(Event::SitesRead { pair, started_ms, sites: Box::new(sites.clone()), ttl_s: None });
            world.event(Event::WritersRead { pair, started_ms, writers });
            if world.sent.drain(..).any(|command| matches!(command, Command::Refence { .. })) {
                world.event(Event::Refenced { pair, outcome: FenceOutcome::Unconfirmed { why: "it fails".into() } });
            }
        }
    }
}

fn declare(site: &str) -> OperatorCommand {
    OperatorCommand::Declare { site: site.into(), reason: NO_REASON.into() }
}

fn after(mut world: World, command: OperatorCommand) -> World {
    world.command(command).expect("it is accepted");
    world
}

fn standby(mut policy: Policy) -> World {
    let plan = &mut policy.pairs[0].plan;
    (plan.reads_sites, plan.standing_fence) = (true, true);
    let mut world = World::with_points(policy, &[2, 1]);
    Sites { here: Here::Copy, there: There::Primary(Writes::Accepted), route: ROUTES[0] }.show(&mut world, 3);
    world
}

/// A failover that has reached `step`, or its end.
fn failover(policy: Policy, step: Option<Step>) -> World {
    let mut world = standby(policy);
    Sites { here: Here::Copy, there: There::Down, route: ROUTES[0] }.show(&mut world, 20);
    world.approve().expect("the request is good");
    world.play_until(step);
    world
}

fn denied() -> World {
    let mut world = standby(cloning());
    Sites { here: Here::Copy, there: There::Down, route: ROUTES[0] }.show(&mut world, 20);
    let request = world.request().expect("it is open").id;
    after(world, OperatorCommand::Deny { request, reason: "not yet".into(), for_ms: None })
}

fn restoring() -> World {
    let world = standby(cloning());
    let point = world.points[0];
    let mut world = after(world, restore(point, Some(3_600_000)));
    world.play_until(Some(Step::Overwrite));
    world
}

fn returning() -> World {
    let mut world = moved(cloning());
    let (here, there) = (Here::ServedClone(Writes::Accepted), There::Primary(Writes::Refused));
    Sites { here, there, route: ROUTES[1] }.show(&mut world, SETTLED);
    let mut world = after(world, OperatorCommand::Return { reason: "home".into(), copy_uploads: false });
    world.play_until(Some(Step::CopyBack));
    world
}

fn switching_back() -> World {
    let mut world = returning();
    world.play_until(Some(Step::Route(0)));
    world
}

fn stuck_return() -> World {
    let mut world = switching_back();
    world.fail(Step::Route(0), Failure::Permanent);
    world
}

fn moved(policy: Policy) -> World {
    failover(policy, None)
}

fn stuck(policy: Policy, step: Step) -> World {
    let mut world = failover(policy, Some(step));
    world.fail(step, Failure::Permanent);
    world
}

fn abandoned(world: World) -> World {
    let run = world.run_state().id;
    after(world, OperatorCommand::Abandon { run, reason: "it is stuck".into() })
}
