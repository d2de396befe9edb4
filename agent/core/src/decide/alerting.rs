//! Opens, updates and resolves alerts, and handles silences. `alerts.rs` and `outage.rs` detect the causes.

use crate::detect::PairContext;
use crate::model::{Alert, AlertKind, INTERMITTENT, Notice, PageKind, Pause, Record, Refusal, Site, signed};

const WEEK_MS: i64 = 7 * 24 * 3_600_000;

/// The current state of an alert's cause.
pub(super) enum Cause {
    /// The cause is present.
    Holds(Box<Alert>),
    /// Not enough is known, such as after a restart: an open alert stays open, and none opens.
    Undecided,
    /// The cause is absent.
    Absent,
}

impl From<Alert> for Cause {
    fn from(alert: Alert) -> Self {
        Cause::Holds(Box::new(alert))
    }
}

impl PairContext<'_> {
    pub(super) fn open_alert(&self, kind: AlertKind, subject: &str) -> Option<&Alert> {
        self.durable.alerts.iter().find(|alert| alert.is_about(kind, subject))
    }

    /// A new alert about `site` that starts now.
    ///
    /// - `verb`: the subcommand that the operator should run next, such as `why`.
    pub(super) fn draft(&self, kind: AlertKind, site: Site, cause: impl Into<String>, verb: &str) -> Alert {
        let command = format!("understudy {verb} {}", self.rules.name);
        Alert { site: self.site(site).to_owned(), ..Alert::new(kind, self.now.wall_ms, cause, command) }
    }

    /// Brings one alert up to date. Returns it if it has opened just now.
    pub(super) fn conclude(&mut self, kind: AlertKind, subject: &str, cause: Cause) -> Option<Alert> {
        let mut alert = match cause {
            Cause::Holds(alert) => alert,
            Cause::Undecided => return None,
            Cause::Absent => {
                self.resolve_alert(kind, subject);
                return None;
            }
        };
        // Receivers treat the severity as part of an alert's identity.
        if self.open_alert(kind, subject).is_some_and(|open| open.severity != alert.severity) {
            self.resolve_alert(kind, subject);
        }
        let (quiet, open) = (self.is_silenced(kind), self.open_alert(kind, subject));
        alert.silenced = quiet;
        if let Some(open) = open {
            alert.since_wall_ms = open.since_wall_ms;
            alert.weeks = u32::try_from(self.now.wall_ms.saturating_sub(open.since_wall_ms) / WEEK_MS).unwrap_or(0);
            if (&open.state, open.weeks) == (&alert.state, alert.weeks) || quiet && !open.silenced {
                return None;
            }
            alert.silenced = open.silenced;
        }
        subject.clone_into(&mut alert.subject);
        let opened = open.is_none().then(|| (*alert).clone());
        self.journal(Record::Alerted { pair: self.name(), alert });
        opened
    }

    fn resolve_alert(&mut self, kind: AlertKind, subject: &str) {
        if self.open_alert(kind, subject).is_some() {
            self.journal(Record::AlertResolved { pair: self.name(), kind, subject: subject.to_owned() });
        }
    }

    /// Sends webhooks the `page` event of an alert that no other event has reported.
    pub(super) fn announce(&mut self, alert: &Alert) {
        let kind = match alert.kind {
            AlertKind::Outage if self.serving_site() == Site::Local => PageKind::StandbyDown,
            AlertKind::Outage if !self.is_only_watched() && !self.is_whole_site_down(alert) => PageKind::ServiceDown,
            kind => kind.as_page(),
        };
        self.notify(Notice::Page { kind, message: alert.full_text() });
    }

    /// False for a flapping site, even while all its probes are Down.
    fn is_whole_site_down(&self, outage: &Alert) -> bool {
        let seen = self.watch.seen.assess(self.rules, Site::Remote, self.now);
        seen.quorum_down && !seen.flapping && outage.state != INTERMITTENT
    }

    fn is_silenced(&self, kind: AlertKind) -> bool {
        let mut others = (0..self.policy.pairs.len()).filter_map(self.others);
        kind.can_be_silenced()
            && self.durable.silence.is_some()
            && (!kind.is_daemon_wide() || others.all(|other| other.silence.is_some()))
    }

    /// Ends an expired silence, and sends the alerts that began during it and are still open.
    pub(super) fn reconcile_silence(&mut self) {
        let until = self.durable.silence.as_ref().and_then(|silence| silence.until_wall_ms);
        if until.is_some_and(|until| until <= self.now.wall_ms) {
            self.journal(Record::SilenceEnded { pair: self.name(), by: None });
        }
        let due = self.durable.alerts.iter().filter(|alert| alert.silenced && !self.is_silenced(alert.kind));
        for alert in due.map(|alert| Alert { silenced: false, ..alert.clone() }).collect::<Vec<_>>() {
            self.journal(Record::Alerted { pair: self.name(), alert: Box::new(alert.clone()) });
            self.announce(&alert);
        }
    }

    /// Handles the `silence` command, which holds back alerts during planned work.
    pub(super) fn begin_silence(&mut self, by: &str, for_ms: u64, reason: String) -> Result<String, Refusal> {
        if for_ms == 0 {
            return Err(Refusal::new("a silence needs a length, such as `--for 2h`"));
        }
        let until_wall_ms = Some(self.now.wall_ms.saturating_add(signed(for_ms)));
        self.journal(Record::Silenced { pair: self.name(), silence: Pause { by: by.into(), reason, until_wall_ms } });
        let answer = "silenced: new alerts are held back, and sent when the silence ends if they still last";
        Ok(if self.is_only_watched() || self.durable.pause.is_some() {
            answer.into()
        } else {
            format!("{answer}. Failover is not paused: `understudy pause {}` does that", self.rules.name)
        })
    }

    /// Handles the command that ends a silence early.
    pub(super) fn end_silence(&mut self, by: &str) -> Result<String, Refusal> {
        if self.durable.silence.is_none() {
            return Err(Refusal::new("not silenced"));
        }
        self.journal(Record::SilenceEnded { pair: self.name(), by: Some(by.into()) });
        Ok("the silence has ended".into())
    }
}
