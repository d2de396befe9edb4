//! What a rule finds, and the conditions that several rules share.

use crate::advise::Advice;
use crate::detect::Facts;
use crate::model::{Alert, AlertKind, AlertSeverity, Now, ProbeFault, Problem, Role, Site};

pub(super) enum Presence {
    Present(Description),
    /// It is present, and the alert of an outage or a run covers it. So only webhooks are paged.
    Explained(Description),
    /// Not enough is known, such as after a restart: an open alert stays open, and none opens.
    Undecided,
    Absent,
}

/// The parts of an [`Alert`] that a rule knows.
#[derive(Default)]
pub(super) struct Description {
    pub site: Option<Site>,
    pub cause: String,
    pub advice: String,
    pub state: String,
    pub faults: Vec<ProbeFault>,
    /// The subcommand to run next for this pair.
    pub verb: &'static str,
    /// A whole command line in place of that.
    pub command: Option<String>,
    /// None if it begins now.
    pub since_wall_ms: Option<i64>,
    /// Its alert is not delayed.
    pub is_urgent: bool,
    /// It is only a warning, whatever its kind.
    pub is_harmless: bool,
    /// It is critical, whatever its kind.
    pub is_critical: bool,
}

impl Description {
    pub fn new(site: Site, cause: impl Into<String>, verb: &'static str) -> Self {
        Self { site: Some(site), cause: cause.into(), verb, ..Self::default() }
    }

    pub fn advising(self, advice: impl Into<String>) -> Self {
        Self { advice: advice.into(), ..self }
    }

    /// With the state and the words of `advice`. A notice is read later, when a command that changes something may be wrong, so it
    /// leaves that to `status`.
    pub fn following(self, pair: &Facts<'_>, advice: Advice) -> Self {
        let Advice { next, mut text, see, state, .. } = advice;
        let is_unnamed = next.command().is_some_and(|offer| !text.contains(&offer.command));
        if is_unnamed {
            text = format!("{text}. `understudy status {}` shows the command", pair.rules.name);
        }
        let see = see.filter(|_| !is_unnamed).map(|command| command.trim_end_matches(" --verbose").to_owned());
        Self { state, advice: text, command: see, ..self }
    }

    pub fn alert(&self, pair: &Facts<'_>, (kind, subject): (AlertKind, &str)) -> Alert {
        let command = self.command.clone().unwrap_or_else(|| format!("understudy {} {}", self.verb, pair.rules.name));
        Alert {
            subject: subject.into(),
            severity: match (self.is_harmless, self.is_critical) {
                (true, _) => AlertSeverity::Warning,
                (false, true) => AlertSeverity::Critical,
                (false, false) => kind.usual_severity(),
            },
            site: self.site.map_or("", |site| pair.site(site)).into(),
            faults: self.faults.clone(),
            advice: self.advice.clone(),
            state: self.state.clone(),
            ..Alert::new(kind, self.since_wall_ms.unwrap_or(pair.now.wall_ms), &self.cause, command)
        }
    }
}

impl From<Description> for Presence {
    fn from(found: Description) -> Self {
        Self::Present(found)
    }
}

impl Presence {
    pub fn absent_if(is_known: bool) -> Self {
        if is_known { Self::Absent } else { Self::Undecided }
    }

    /// For a cause that takes time to be detected again after a restart or a role change.
    pub fn absent_once_settled(pair: &Facts<'_>) -> Self {
        Self::absent_if(pair.now.since(pair.watch.role_since_ms) >= pair.policy.blind_page)
    }
}

/// Whether `page_after` has passed.
pub(super) fn has_lasted(pair: &Facts<'_>, since: Now) -> bool {
    pair.now.since(since.boot_ms) >= pair.policy.blind_page
}

pub(super) fn stands_by(pair: &Facts<'_>) -> bool {
    !pair.is_only_watched() && pair.durable.role == Role::AtRemote
}

/// Whether an outage is reported or suspected. Its alert and approval request then list the obstacles to a failover.
pub(super) fn is_in_outage(pair: &Facts<'_>) -> bool {
    pair.watch.hold.is_some() || pair.durable.alert(Problem::Outage).is_some()
}
