//! What an operator can do in the web UI: which actions a pair offers now, what each will do, and the command that it sends.

use maud::{Markup, html};
use understudy_core::{
    ANY_LOSS, Doubt, DrillStatus, NO_REASON, Now, OperatorCommand, PairView, PointView, Purpose, RecoveryPoint, Role,
    Run, RunKind, Step, restore_minutes,
};
use understudy_words::text::one_line;

use super::frame::{Page, Reader};
use super::point_actions::{Form, OnPoint, minutes_in_ms};
use super::restore::{self, DryRun};
use super::state::{badge, old_and_new_site};
use crate::i18n::{Language, with_code};

const HOUR_MS: u64 = 3_600_000;
/// The lengths that a pause or a silence can have.
const HOURS: [u64; 4] = [1, 2, 8, 24];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Action {
    Retry,
    AcceptDoubts,
    Skip,
    Abandon,
    Return,
    Stay,
    Force,
    LiftDenial,
    Repair,
    Drill,
    PinNow,
    Switchover,
    CancelSwitchover,
    Pause,
    Resume,
    Silence,
    EndSilence,
    On(OnPoint, RecoveryPoint),
}

/// Each action with its name in addresses.
const NAMES: [(Action, &str); 17] = [
    (Action::Retry, "retry"),
    (Action::AcceptDoubts, "accept-doubts"),
    (Action::Skip, "skip"),
    (Action::Abandon, "abandon"),
    (Action::Return, "return"),
    (Action::Stay, "stay"),
    (Action::Force, "force"),
    (Action::LiftDenial, "lift-denial"),
    (Action::Repair, "repair"),
    (Action::Drill, "drill"),
    (Action::PinNow, "pin-now"),
    (Action::Switchover, "switchover"),
    (Action::CancelSwitchover, "cancel-switchover"),
    (Action::Pause, "pause"),
    (Action::Resume, "resume"),
    (Action::Silence, "silence"),
    (Action::EndSilence, "end-silence"),
];

impl Action {
    pub fn name(self) -> String {
        match self {
            Self::On(action, point) => format!("{}-{}", action.name(), point.taken_ms),
            _ => NAMES.iter().find(|(action, _)| *action == self).map_or("", |(_, name)| name).to_owned(),
        }
    }

    /// The actions that `pair` offers now, without those on a point.
    pub(super) fn offered(pair: &PairView) -> impl Iterator<Item = Self> {
        NAMES.into_iter().map(|(action, _)| action).filter(|action| action.is_offered(pair))
    }

    /// The actions that a recovery point offers now.
    pub(super) fn of_point(pair: &PairView, listed: &PointView) -> Vec<Self> {
        let useful = OnPoint::ALL.into_iter().filter(|action| action.changes_something(pair, listed));
        useful.map(|action| Self::On(action, listed.point)).filter(|action| action.is_offered(pair)).collect()
    }

    /// The action of this name, if it is offered.
    pub fn named(pair: &PairView, name: &str) -> Option<Self> {
        let points = pair.history.iter().flat_map(|history| &history.points);
        Self::offered(pair).chain(points.flat_map(|listed| Self::of_point(pair, listed))).find(|one| one.name() == name)
    }

    /// The point, if it is a restore.
    pub fn restored_point(self) -> Option<RecoveryPoint> {
        if let Self::On(OnPoint::Restore, point) = self { Some(point) } else { None }
    }

    /// Whether it belongs to the open run.
    pub(super) fn is_of_run(self) -> bool {
        matches!(self, Self::Retry | Self::AcceptDoubts | Self::Skip | Self::Abandon)
    }

    /// The action that sends `order`, if the web UI has one.
    pub(super) fn of_order(order: &OperatorCommand) -> Option<Self> {
        Some(match order {
            OperatorCommand::Retry { accept_doubts, .. } if accept_doubts.is_empty() => Self::Retry,
            OperatorCommand::Retry { .. } => Self::AcceptDoubts,
            OperatorCommand::Abandon { .. } => Self::Abandon,
            OperatorCommand::Return { .. } => Self::Return,
            OperatorCommand::Stay { .. } => Self::Stay,
            OperatorCommand::Failover { force: true, .. } => Self::Force,
            OperatorCommand::Repair { .. } => Self::Repair,
            OperatorCommand::Drill { .. } => Self::Drill,
            OperatorCommand::Resume => Self::Resume,
            OperatorCommand::Unblock => Self::LiftDenial,
            OperatorCommand::Skip { .. } => Self::Skip,
            OperatorCommand::PinNow { .. } => Self::PinNow,
            OperatorCommand::Switchover { .. } => Self::Switchover,
            OperatorCommand::CancelSwitchover { .. } => Self::CancelSwitchover,
            OperatorCommand::Pause { .. } => Self::Pause,
            OperatorCommand::Silence { .. } => Self::Silence,
            OperatorCommand::EndSilence => Self::EndSilence,
            OperatorCommand::UsePoint { point, .. } => Self::On(OnPoint::Use, *point),
            OperatorCommand::Pin { point, pinned: true, .. } => Self::On(OnPoint::Pin, *point),
            OperatorCommand::Pin { point, pinned: false, .. } => Self::On(OnPoint::Unpin, *point),
            OperatorCommand::Inspect { snapshot, .. } => Self::On(OnPoint::Inspect, RecoveryPoint::named(snapshot)?),
            OperatorCommand::Restore { point, no_check: false, .. } => Self::On(OnPoint::Restore, *point),
            _ => return None,
        })
    }

    /// Whether the core would accept its command, and the command would change something.
    fn is_offered(self, pair: &PairView) -> bool {
        let is_allowed = || pair.allowed.iter().any(|command| Self::of_order(command) == Some(self));
        match self {
            // These need consents, which only the advice has.
            Self::Force | Self::LiftDenial => advised(pair).and_then(Self::of_order) == Some(self),
            Self::AcceptDoubts => !doubts(pair).is_empty() && Self::Retry.is_offered(pair),
            Self::Abandon => is_allowed() && open_run(pair).is_some_and(|run| !run.is_preparing()),
            // A daemon that has not read the sites yet accepts these, in case it has lost its journal.
            Self::Return | Self::Stay if pair.role == Role::AtRemote => {
                advised(pair).and_then(Self::of_order) == Some(self)
            }
            Self::Return => is_allowed() && !matches!(advised(pair), Some(OperatorCommand::Stay { .. })),
            Self::Pause => is_allowed() && pair.pause.is_none(),
            Self::Silence => is_allowed() && pair.silence.is_none(),
            Self::On(OnPoint::Recover, point) => Self::On(OnPoint::Inspect, point).is_offered(pair),
            _ => is_allowed(),
        }
    }

    fn needs_reason(self) -> bool {
        matches!(self, Self::Skip | Self::Abandon | Self::Pause | Self::Force)
    }

    /// The command; none if the form lacks something.
    pub fn command(self, pair: &PairView, form: &Form<'_>) -> Option<OperatorCommand> {
        let Form { reason, hours, loss, .. } = *form;
        if reason.is_empty() && self.needs_reason() {
            return None;
        }
        let reason = if reason.is_empty() { NO_REASON } else { reason }.to_owned();
        let for_ms = hours.map(|hours| hours.saturating_mul(HOUR_MS));
        Some(match self {
            Self::Retry | Self::AcceptDoubts => {
                let accept_doubts = if self == Self::Retry { Vec::new() } else { Doubt::names(doubts(pair)) };
                let (run, step) = stuck(pair)?;
                OperatorCommand::Retry { run: run.id.clone(), step: Some(step), accept_doubts }
            }
            Self::Skip => stuck(pair).map(|(run, step)| OperatorCommand::Skip { run: run.id.clone(), step, reason })?,
            Self::Abandon => OperatorCommand::Abandon { run: open_run(pair)?.id.clone(), reason },
            Self::Return => OperatorCommand::Return { reason, copy_uploads: false },
            Self::Stay => OperatorCommand::Stay { reason },
            Self::Force => OperatorCommand::Failover {
                force: true,
                reason,
                accept_unfenced: advised_unfenced(pair).cloned(),
                accept_loss_ms: match loss.trim() {
                    "" => None,
                    "unknown" => Some(ANY_LOSS),
                    loss => Some(minutes_in_ms(loss)?),
                },
                accept_doubts: Vec::new(),
            },
            Self::LiftDenial => OperatorCommand::Unblock,
            Self::Repair => OperatorCommand::Repair { reason, dry_run: false },
            Self::PinNow => OperatorCommand::PinNow { reason },
            Self::Drill => OperatorCommand::Drill { reason },
            Self::Switchover => OperatorCommand::Switchover { reason, at_wall_ms: None, promote: false },
            Self::CancelSwitchover => OperatorCommand::CancelSwitchover { reason },
            Self::Pause => OperatorCommand::Pause { for_ms, reason },
            Self::Resume => OperatorCommand::Resume,
            Self::Silence => OperatorCommand::Silence { for_ms: for_ms?, reason },
            Self::EndSilence => OperatorCommand::EndSilence,
            Self::On(action, point) => action.command(point, reason, form)?,
        })
    }

    fn label(self, pair: &PairView, language: Language) -> String {
        let (from, to) = old_and_new_site(pair, language);
        match self {
            Self::Retry => language.do_retry().into(),
            Self::AcceptDoubts => language.do_accept_doubts().into(),
            Self::Skip => language.do_skip().into(),
            Self::Abandon if is_inspecting(pair) => language.do_end_inspection().into(),
            Self::Abandon => language.do_abandon().into(),
            Self::Return => language.do_return(from),
            Self::Stay => language.do_stay(to),
            Self::Force => language.do_force(to),
            Self::LiftDenial => language.do_lift_denial().into(),
            Self::Repair => language.do_repair().into(),
            Self::PinNow => language.do_pin_now().into(),
            Self::Drill => language.do_drill().into(),
            Self::Switchover => language.do_switchover(to),
            Self::CancelSwitchover => language.do_cancel_switchover().into(),
            Self::Pause => language.do_pause().into(),
            Self::Resume => language.do_resume().into(),
            Self::Silence => language.do_silence().into(),
            Self::EndSilence => language.do_end_silence().into(),
            Self::On(action, _) => action.label(language).into(),
        }
    }

    fn effect(self, pair: &PairView, language: Language) -> String {
        let (from, to) = old_and_new_site(pair, language);
        let step = stuck(pair).map_or(String::new(), |(_, step)| language.step_name(step));
        match self {
            Self::Retry => language.retry_effect(step),
            Self::AcceptDoubts => language.accept_doubts_effect(language.reported(&Doubt::describe(doubts(pair)))),
            Self::Skip => language.skip_effect(step),
            Self::Abandon if open_run(pair).is_some_and(|run| run.kind.is_restore() && run.is_past_no_return()) => {
                language.abandon_restore_effect().into()
            }
            Self::Abandon if open_run(pair).is_some_and(Run::is_past_no_return) => {
                language.abandon_late_effect().into()
            }
            Self::Abandon if is_inspecting(pair) => language.end_inspection_effect().into(),
            Self::Abandon => language.abandon_early_effect().into(),
            Self::Return if pair.purpose == Purpose::Route => language.return_route_effect(from),
            Self::Return if has_swapped(pair) => language.return_promote_effect(from, to),
            Self::Return => language.return_effect(from, to),
            Self::Stay => language.stay_effect(from, to),
            Self::Force if pair.purpose == Purpose::Route => language.force_route_effect(to),
            Self::Force if advised_unfenced(pair).is_some() => language.force_unfenced_effect(from, to),
            Self::Force => language.force_effect(from, to),
            Self::LiftDenial => language.lift_denial_effect().into(),
            Self::Repair => language.repair_effect(from),
            Self::PinNow => language.pin_now_effect(to),
            Self::Drill => language.drill_effect(to),
            Self::Switchover if pair.drill_status.as_ref().is_some_and(DrillStatus::is_of_promotion) => {
                language.switchover_promote_effect(from, to)
            }
            Self::Switchover => language.switchover_clone_effect(from, to),
            Self::CancelSwitchover => language.cancel_switchover_effect().into(),
            Self::Pause => language.pause_effect().into(),
            Self::Resume => language.resume_effect().into(),
            Self::Silence => language.silence_effect().into(),
            Self::EndSilence => language.end_silence_effect().into(),
            Self::On(action, point) => action.effect(pair, point, language),
        }
    }

    fn path(self, pair: &PairView) -> String {
        format!("/pairs/{}/actions/{}", pair.name, self.name())
    }
}

/// The command that the advice names. The core has tried it.
fn advised(pair: &PairView) -> Option<&OperatorCommand> {
    pair.protection.action.offer().map(|offer| &offer.order)
}

/// Why the advised failover accepts a fence that is not confirmed.
fn advised_unfenced(pair: &PairView) -> Option<&String> {
    let OperatorCommand::Failover { accept_unfenced, .. } = advised(pair)? else { return None };
    accept_unfenced.as_ref()
}

/// The loss that the advised failover accepts, as it is typed.
fn advised_loss(pair: &PairView) -> Option<String> {
    let OperatorCommand::Failover { accept_loss_ms: Some(ms), .. } = advised(pair)? else { return None };
    Some(if *ms == ANY_LOSS { "unknown".into() } else { format!("{}m", ms.div_ceil(60_000)) })
}

fn open_run(pair: &PairView) -> Option<&Run> {
    pair.run.as_ref().filter(|run| !run.has_ended())
}

fn is_inspecting(pair: &PairView) -> bool {
    open_run(pair).is_some_and(|run| run.kind == RunKind::Inspect)
}

fn stuck(pair: &PairView) -> Option<(&Run, Step)> {
    let run = open_run(pair)?;
    Some((run, run.step_for_operator()?))
}

/// The doubts that the stuck step has.
fn doubts(pair: &PairView) -> &[Doubt] {
    stuck(pair).map_or(&[], |(run, _)| &run.doubts)
}

/// Whether a planned move by promotion has brought the service here.
fn has_swapped(pair: &PairView) -> bool {
    pair.role == Role::AtLocal && pair.run.as_ref().is_some_and(|run| run.kind.swaps_roles())
}

/// Changes whenever a confirmation that was shown before would no longer be true.
pub fn situation(pair: &PairView) -> String {
    let run = open_run(pair).map(|run| format!("{}/{}", run.id, run.is_past_no_return())).unwrap_or_default();
    let step = stuck(pair).map(|(_, step)| step.to_string()).unwrap_or_default();
    let unfenced = advised_unfenced(pair).map_or("", String::as_str);
    format!("{}/{run}/{step}{}{unfenced}", pair.epoch, Doubt::names(doubts(pair)).concat())
}

/// A link to the confirmation of each action. With `has_main` the first stands out.
pub(super) fn buttons(pair: &PairView, actions: &[Action], has_main: bool, reader: &Reader) -> Markup {
    html! {
        @if reader.may_operate && !actions.is_empty() {
            div.actions {
                @for (n, action) in actions.iter().enumerate() {
                    a.button.first[has_main && n == 0] data-action=(action.name()) href=(reader.link(&action.path(pair))) {
                        (one_line(&action.label(pair, reader.language)))
                    }
                }
            }
        }
    }
}

/// The page that says what `action` will do, with the form that does it.
pub fn confirmation(pair: &PairView, action: Action, dry_run: &DryRun, now: Now, reader: &Reader) -> String {
    let language = reader.language;
    let path = action.path(pair);
    let back = reader.link(&format!("/pairs/{}", pair.name));
    let title = action.label(pair, language);
    let takes_reason = !matches!(
        action,
        Action::Retry | Action::AcceptDoubts | Action::LiftDenial | Action::Resume | Action::EndSilence
    );
    let card = html! {
        div.card.narrow {
            div.line { strong { (pair.name) } (badge(pair.protection.state, language)) }
            h1 { (one_line(&title)) }
            @if let Some(point) = action.restored_point() {
                (restore::figures(pair, point, dry_run, now, language))
                p { (language.recover_instead()) }
                (buttons(pair, &[Action::On(OnPoint::Recover, point)], false, reader))
            }
            div { p.soft.small { (language.what_happens()) } p { (with_code(&action.effect(pair, language))) } }
            @if reader.may_operate {
                form.answer method="post" action=(reader.link(&path)) {
                    input type="hidden" name="form" value=(reader.form);
                    input type="hidden" name="situation" value=(situation(pair));
                    @if matches!(action, Action::Pause | Action::Silence) {
                        label {
                            (language.duration_label())
                            select name="hours" {
                                @for hours in HOURS { option value=(hours) { (language.rounded(hours * HOUR_MS)) } }
                                @if action == Action::Pause { option value="" { (language.until_resumed()) } }
                            }
                        }
                    }
                    @if let Action::On(OnPoint::Restore, point) = action {
                        label {
                            span { (language.type_undone()) " " code #consent { (restore_minutes(pair.drill, pair.copy.as_ref(), point, now)) "m" } }
                            input name="loss" required pattern="[0-9]+m" autocomplete="off" autocapitalize="none";
                        }
                    }
                    @if matches!(action, Action::On(OnPoint::Recover, _)) {
                        label {
                            (language.recover_path())
                            input name="path" required placeholder="maven-releases/com/example" autocapitalize="none";
                        }
                        label {
                            (language.recover_mode())
                            select name="dry-run" {
                                option value="" { (language.recover_copy()) }
                                option value="yes" { (language.recover_count()) }
                            }
                        }
                    }
                    @if let Some(loss) = advised_loss(pair).filter(|_| action == Action::Force) {
                        label {
                            span { (language.type_lost()) " " code #consent { (loss) } }
                            input name="loss" required pattern="[0-9]+m|unknown" autocomplete="off" autocapitalize="none";
                        }
                    }
                    @if takes_reason {
                        label { (language.reason()) textarea name="reason" rows="2" required[action.needs_reason()] {} }
                    }
                    div.buttons {
                        button.main type="submit" name="confirm" { (one_line(&title)) }
                        a.main.second href=(back) { (language.cancel()) }
                    }
                }
            } @else {
                p.badge.warn { (language.needs_operator()) }
                p { a href=(back) { "← " (language.back()) } }
            }
        }
    };
    Page { of: None, title: &title, path: &path, announcement: None, parts: vec![("confirm".to_owned(), card)] }
        .render(reader)
}
