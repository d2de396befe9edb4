//! The commands that change something, and their arguments.

use clap::{Args, Subcommand};
use understudy_config::Span;
use understudy_core::{ANY_LOSS, NO_REASON, Step};

/// Commands that change something. The daemon decides on each, journals it and answers.
#[derive(Debug, Subcommand)]
pub enum Change {
    /// Approve a failover that the daemon asks for.
    ///
    /// The approval request shows the possible data loss and how the active site will be fenced. An approval starts one failover. It
    /// becomes invalid when the situation changes.
    ///
    /// On a terminal, the command asks for each consent that the failover needs and the options do not give. A script must give them
    /// all, or the run waits for a second command: `understudy status` prints the complete one.
    #[command(
        after_help = "Examples:\n  understudy approve --wait\n  understudy approve nexus-ddrs-req3 --accept-loss 20m\n  understudy approve nexus-ddrs-req3 --accept-loss unknown --reason \"east is lost for days\"\n  understudy approve nexus-ddrs-req3 --accept-unfenced \"power of rack 4 is off, seen by Kim\" --wait"
    )]
    Approve {
        /// The approval request, as shown by `status` and in the notification [default: the only open one].
        request: Option<String>,
        #[command(flatten)]
        accept: Accept,
        /// Why, for the journal. Required with `--accept-loss unknown`.
        #[arg(long)]
        reason: Option<String>,
        #[command(flatten)]
        follow: Follow,
    },
    /// Deny an approval request, or put it off: no failover starts.
    ///
    /// With --for the daemon asks again after that time, if the outage lasts. Without it, it does not ask again while every probe stays
    /// down. If you change your mind, use `failover`.
    #[command(
        after_help = "Examples:\n  understudy deny nexus-ddrs-req3 --for 10m --reason \"east is back in ten minutes\"\n  understudy deny nexus-ddrs-req3 --reason \"only the link is cut\""
    )]
    Deny {
        /// The approval request [default: the only open one].
        request: Option<String>,
        /// Ask again after this time, such as 10m.
        #[arg(long = "for", value_name = "DURATION", value_parser = milliseconds)]
        for_ms: Option<u64>,
        /// The reason, for the journal.
        #[arg(long, default_value = NO_REASON)]
        reason: String,
    },
    /// Start a failover now, without waiting for the daemon to ask.
    ///
    /// Without --force this works only if the daemon considers the site down. With --force it also works while the site is
    /// partly or fully up. The active site is still fenced, and the possible loss is still limited.
    ///
    /// If the newest data is damaged, choose an older recovery point with `use-point` first.
    #[command(
        after_help = "Examples:\n  understudy failover nexus-ddrs --reason \"ticket 4711\"\n  understudy failover nexus-ddrs --force --reason \"Ceph at east is lost\" --wait"
    )]
    Failover {
        /// The pair [default: the only one].
        pair: Option<String>,
        /// Also if the daemon does not consider the site down.
        #[arg(long)]
        force: bool,
        /// Why, for the journal.
        #[arg(long)]
        reason: String,
        #[command(flatten)]
        accept: Accept,
        #[command(flatten)]
        follow: Follow,
    },
    /// Start Nexus at the standby site on a clone of the newest data, check it, and remove it.
    ///
    /// Users and the active site are not affected. It shows that a failover would work, and how long it would take. A pair that
    /// promotes needs `clone.drill_on_copy`.
    #[command(after_help = "Example:\n  understudy drill nexus-ddrs --wait")]
    Drill(Planned),
    /// Move the service back to the site that it was taken over from.
    ///
    /// Nexus there is stopped, and a snapshot keeps all that it had. The blocks that have changed since the takeover are copied to it and
    /// compared, while users go on working. Uploads are refused while the last ones are copied and Nexus starts there. After a switchover
    /// by promote it is the same move backwards.
    #[command(
        after_help = "Examples:\n  understudy return nexus-ddrs --dry-run\n  understudy return nexus-ddrs --reason \"east is repaired\" --wait"
    )]
    Return {
        #[command(flatten)]
        planned: Planned,
        /// Only show what would happen, how much would be copied, and for how long uploads would be refused.
        #[arg(long, conflicts_with = "wait")]
        dry_run: bool,
        /// After a failover to an older recovery point: copy the uploads that only the old site has, and do not only list them.
        #[arg(long)]
        copy_uploads: bool,
    },
    /// Start an isolated, read-only Nexus on a recovery point, to fetch what was lost or to copy it back.
    ///
    /// It also opens a snapshot that `return` has kept; `points` lists both. Users go on working. Once that Nexus is
    /// ready, `status` shows how to reach it, and so does --wait, which then returns. It is removed after the time, by `abandon`, or when an outage is suspected.
    #[command(
        allow_missing_positional = true,
        after_help = point_help("  understudy inspect nexus-ddrs \"yesterday 14:05\" --recover maven-releases/com/example --wait\n  understudy inspect nexus-ddrs understudy-kept-1798254000-12MiB --for 30m")
    )]
    Inspect {
        #[command(flatten)]
        planned: Planned,
        /// The recovery point, or the name of a kept snapshot.
        #[arg(value_name = "POINT")]
        snapshot: String,
        /// For how long it stays open.
        #[arg(long = "for", value_name = "DURATION", value_parser = milliseconds, default_value = "1h")]
        for_ms: u64,
        /// Copy the files that this hosted repository has lost since the point back to the active site, and end then. No artifact is replaced.
        #[arg(long, value_name = "REPOSITORY[/PATH]", conflicts_with = "for_ms")]
        recover: Option<String>,
        /// With --recover: only count and list the files. The command waits for the result.
        #[arg(long, requires = "recover")]
        dry_run: bool,
    },
    /// Take the active site back to a recovery point, while both sites are up.
    ///
    /// This undoes all that has changed in Nexus since the point. Without a sufficient --accept-loss nothing is changed: the answer says what
    /// would be undone, and gives the full command.
    ///
    /// First Nexus is tried on the point at the standby site. Then Nexus at the active site is stopped, the changes are overwritten, and it is
    /// started again. A pinned recovery point keeps what is overwritten: a restore to that point undoes the restore.
    #[command(
        allow_missing_positional = true,
        after_help = point_help("  understudy restore nexus-ddrs \"3h ago\" --dry-run\n  understudy restore nexus-ddrs understudy-point-1798466730120 --accept-loss 4h --wait")
    )]
    Restore {
        #[command(flatten)]
        planned: Planned,
        /// The recovery point.
        point: String,
        /// Accept that the changes of this much time are undone, such as 4h. It must reach from the point until Nexus stops.
        #[arg(long, value_name = "DURATION", value_parser = milliseconds)]
        accept_loss: Option<u64>,
        /// Do not try Nexus on the point first, and do not wait until it answers afterwards.
        #[arg(long)]
        no_check: bool,
        /// Only show what would be undone, how much would be copied, and for how long Nexus would be down.
        #[arg(long, conflicts_with = "wait")]
        dry_run: bool,
    },
    /// Have a failover in this outage use an older recovery point.
    ///
    /// Use it if the newest data is damaged. It starts no failover: the next approval request names the larger loss. The choice ends with
    /// the outage, and another `use-point` replaces it. While the active site is up, use `restore`.
    #[command(
        allow_missing_positional = true,
        after_help = point_help("  understudy use-point nexus-ddrs 14:05 --reason \"the releases were deleted at 14:10\"")
    )]
    UsePoint(OnPoint),
    /// Keep a recovery point until it is unpinned, for example before an upgrade.
    ///
    /// With `now`, a new point is taken first, which has all uploads so far.
    ///
    /// A pinned point stays even when a pool gets short of space. The pin is stored at the active site, which must be up. The command waits
    /// until that is confirmed.
    #[command(
        allow_missing_positional = true,
        after_help = point_help("  understudy pin nexus-ddrs now --reason \"before the upgrade\"")
    )]
    Pin(OnPoint),
    /// Let a pinned recovery point expire.
    ///
    /// It is removed at once, unless it is still kept as a recent, hourly, daily or drilled point. The command waits until the pin is gone.
    #[command(
        allow_missing_positional = true,
        after_help = point_help("  understudy unpin nexus-ddrs understudy-point-1798466730120")
    )]
    Unpin(OnPoint),
    /// Move the service here while the active site is up, without losing anything.
    ///
    /// With `takeover: clone` users go on downloading, and cannot upload until Nexus has started here; afterwards the pair has no standby
    /// until `return`, or `stay` and `reprotect`. By promote they have no Nexus while it stops there and starts here, and the pair stays
    /// protected. If Nexus cannot be started here, the old one serves again.
    #[command(
        after_help = "Examples:\n  understudy switchover nexus-ddrs --reason \"maintenance at east\" --wait\n  understudy switchover nexus-ddrs --at 22:00\n  understudy switchover nexus-ddrs --cancel"
    )]
    Switchover {
        #[command(flatten)]
        planned: Planned,
        /// Begin later: 22:00, or "2027-01-31 22:00", by the clock of this machine.
        #[arg(long = "at", value_name = "TIME", value_parser = moment, conflicts_with = "wait")]
        at_wall_ms: Option<i64>,
        /// Do not begin the one that is planned.
        #[arg(long, conflicts_with_all = ["at_wall_ms", "wait"])]
        cancel: bool,
        /// Move by promote, although the pair has `takeover: clone`.
        #[arg(long, conflicts_with = "cancel")]
        promote: bool,
    },
    /// Keep the service at this site for good.
    ///
    /// After a failover on a clone this copies what the clone still shares with the mirrored image. Users are served meanwhile.
    #[command(after_help = "Example:\n  understudy stay nexus-ddrs --reason \"east is closed for the winter\"")]
    Stay(Planned),
    /// Make this site a standby again after its service has moved to the other one for good.
    ///
    /// What only this site has is uploaded to the other one. Then Nexus here is deleted, its image is set aside, and this site gets a copy
    /// of what the other one uses. Run it with the daemon at the site that is to stand by.
    ///
    /// It also mirrors a new volume of the active Nexus. That Nexus keeps running.
    #[command(
        after_help = "Example:\n  understudy reprotect nexus-ddrs --set-aside myblock/csi-vol-459e6f28-a158-4ae9-b5da-163448c35119 --wait"
    )]
    Reprotect {
        #[command(flatten)]
        planned: Planned,
        /// The image that Nexus at this site has used until now. It is kept, and no longer used.
        #[arg(long, value_name = "POOL/IMAGE")]
        set_aside: Option<String>,
        /// After a failover to an older recovery point: copy the uploads that only the old site has, and do not only list them.
        #[arg(long)]
        copy_uploads: bool,
        /// Accept a doubt that a refusal has named. `only-copy` gives up the copy at this site, although Nexus at the other site may lack
        /// the data.
        #[arg(long, value_name = "NAME")]
        accept_doubt: Vec<String>,
    },
    /// Say which site is active, when the daemon and the sites disagree.
    ///
    /// It first shows what the daemon sees at both sites, and changes nothing without --yes. It then ends the open run, and deletes
    /// nothing. The route and Nexus stay as they are, with two exceptions. If you declare the site that a move leaves, the move is undone: a return
    /// until it has switched the route, and a switchover by promote until it tries that. If you declare the other site, the daemon ends the fence of an unfinished move once Nexus here takes no writes.
    #[command(
        after_help = "Examples:\n  understudy declare nexus-ddrs\n  understudy declare nexus-ddrs east --yes --reason \"users were sent back by hand\""
    )]
    Declare {
        /// The pair [default: the only one].
        pair: Option<String>,
        /// The name of the site; or `local` for the daemon's own, `remote` for the other [default: only show the sites].
        site: Option<String>,
        /// Declare it, after you have read what the daemon sees.
        #[arg(long, requires = "pair")]
        yes: bool,
        /// Why, for the journal.
        #[arg(long, default_value = NO_REASON)]
        reason: String,
    },
    /// Try the stuck steps of a run again.
    ///
    /// Each step checks first what was already done.
    #[command(
        after_help = "Examples:\n  understudy retry nexus-ddrs-7            every stuck step\n  understudy retry nexus-ddrs-7 deploy"
    )]
    Retry {
        /// The run, as shown by `status`.
        run: String,
        /// The step [default: all stuck steps].
        step: Option<Step>,
        /// Accept a doubt of the check of Nexus. `status` names each.
        #[arg(long, value_name = "NAME")]
        accept_doubt: Vec<String>,
        #[command(flatten)]
        follow: Follow,
    },
    /// Skip a stuck step that you have done by hand.
    #[command(after_help = skip_help())]
    Skip {
        /// The run.
        run: String,
        /// The step.
        step: Step,
        /// Why, for the journal.
        #[arg(long)]
        reason: String,
        #[command(flatten)]
        follow: Follow,
    },
    /// Stop a run.
    ///
    /// Before its point of no return, the run is cancelled and the active site stays active; the answer says what stays changed. After that point nothing is undone: the
    /// move stays incomplete until an operator finishes it, and the answer says how.
    #[command(after_help = "Example:\n  understudy abandon nexus-ddrs-7 --reason \"east is up again\"")]
    Abandon {
        /// The run.
        run: String,
        /// Why, for the journal.
        #[arg(long)]
        reason: String,
    },
    /// Lift a denial; in mode auto, allow automatic failover again.
    ///
    /// After each failover the automatic one is blocked until an operator allows it. In an outage it may then start at once.
    #[command(after_help = "Example:\n  understudy unblock nexus-ddrs")]
    Unblock {
        /// The pair [default: the only one].
        pair: Option<String>,
    },
    /// Repair a copy that differs from the active site.
    ///
    /// It writes the objects that differ again at the active site, with the bytes that they have, so that rbd-mirror copies them
    /// again. Nexus keeps running, and loses no write.
    #[command(
        after_help = "Examples:\n  understudy repair nexus-ddrs --dry-run\n  understudy repair nexus-ddrs --reason \"ticket 4711\" --wait"
    )]
    Repair {
        /// The pair [default: the only one].
        pair: Option<String>,
        /// Why, for the journal.
        #[arg(long, default_value = NO_REASON)]
        reason: String,
        /// Only show what would be written.
        #[arg(long)]
        dry_run: bool,
        /// Wait until the copy is equal again. The exit code is 0 only then.
        #[arg(long, conflicts_with = "dry_run")]
        wait: bool,
    },
    /// Accept a copy that was interrupted or that differs, as it is.
    ///
    /// While the active site is up, the comparison and `repair` settle both. In an outage, this lets a failover use the newest data
    /// although it may be damaged.
    #[command(
        allow_missing_positional = true,
        after_help = "Example:\n  understudy trust-copy nexus-ddrs rbd/csi-vol-459e6f28 --reason \"east is lost, and the proven point is too old\""
    )]
    TrustCopy {
        /// The pair [default: the only one].
        pair: Option<String>,
        /// The image, as POOL/IMAGE.
        image: String,
        /// Why you accept it, for the journal.
        #[arg(long)]
        reason: String,
    },
    /// Pause failovers, for example during maintenance.
    ///
    /// No failover and no new step starts. Probes and alerts continue: `silence` holds alerts back.
    #[command(
        after_help = "Examples:\n  understudy pause nexus-ddrs --for 2h --reason \"network maintenance\"\n  understudy pause --reason \"all pairs, until resume\""
    )]
    Pause {
        /// The pair [default: all pairs].
        pair: Option<String>,
        /// End the pause after this time, such as 2h.
        #[arg(long = "for", value_name = "DURATION", value_parser = milliseconds)]
        for_ms: Option<u64>,
        /// The reason, for the journal.
        #[arg(long, default_value = NO_REASON)]
        reason: String,
    },
    /// End a pause.
    #[command(after_help = "Example:\n  understudy resume nexus-ddrs")]
    Resume {
        /// The pair [default: all paused pairs].
        pair: Option<String>,
    },
    /// Hold new alerts back during planned work.
    ///
    /// What is still wrong when the silence ends is sent then. Approval requests, stuck runs, a second writer and faults of
    /// the daemon itself are never held back. It does not stop a failover: `pause` does.
    #[command(
        after_help = "Examples:\n  understudy silence nexus-ddrs --for 2h --reason \"upgrade\"\n  understudy silence --for 30m            all pairs\n  understudy silence nexus-ddrs --end"
    )]
    Silence {
        /// The pair [default: all pairs].
        pair: Option<String>,
        /// For how long, such as 2h.
        #[arg(long = "for", value_name = "DURATION", value_parser = milliseconds, required_unless_present = "end")]
        for_ms: Option<u64>,
        /// The reason, for the journal.
        #[arg(long, default_value = NO_REASON)]
        reason: String,
        /// End the silence now.
        #[arg(long, conflicts_with = "for_ms")]
        end: bool,
    },
}

/// What the operator accepts in addition.
#[derive(Debug, Args)]
pub struct Accept {
    /// Continue even if nobody confirms that the active site is fenced. Say why you know that it is down.
    #[arg(long, value_name = "REASON")]
    pub accept_unfenced: Option<String>,
    /// Accept a possible loss above the limit, such as 20m; `unknown` if it cannot be calculated.
    #[arg(long, value_name = "DURATION", value_parser = loss)]
    pub accept_loss: Option<u64>,
    /// Accept a doubt of the check of Nexus. The request names each.
    #[arg(long, value_name = "NAME")]
    pub accept_doubt: Vec<String>,
    /// Do not ask for missing consents, or if the daemon advises against it. This accepts nothing. Without a terminal it never asks.
    #[arg(long)]
    pub yes: bool,
}

/// Whether the command waits for the run.
#[derive(Debug, Args)]
pub struct Follow {
    /// Show the progress until the run has ended. The exit code is 0 only if it succeeds.
    #[arg(long)]
    pub wait: bool,
}

/// The arguments of a planned run.
#[derive(Debug, Args)]
pub struct Planned {
    /// The pair [default: the only one].
    pub pair: Option<String>,
    /// Why, for the journal.
    #[arg(long, default_value = NO_REASON)]
    pub reason: String,
    #[command(flatten)]
    pub follow: Follow,
}

/// The arguments of a command about one recovery point.
#[derive(Debug, Args)]
pub struct OnPoint {
    /// The pair [default: the only one].
    pub pair: Option<String>,
    /// The recovery point.
    pub point: String,
    /// Why, for the journal.
    #[arg(long, default_value = NO_REASON)]
    pub reason: String,
}

impl OnPoint {
    pub fn is_now(&self) -> bool {
        self.point.eq_ignore_ascii_case("now") || self.point == "现在"
    }
}

impl Change {
    /// The pair and the recovery point as they were typed, if the command takes a point.
    pub fn point_mut(&mut self) -> Option<(Option<String>, &mut String)> {
        match self {
            Change::Inspect { planned, snapshot: point, .. } | Change::Restore { planned, point, .. } => {
                Some((planned.pair.clone(), point))
            }
            Change::Pin(on) if on.is_now() => None,
            Change::UsePoint(on) | Change::Pin(on) | Change::Unpin(on) => Some((on.pair.clone(), &mut on.point)),
            _ => None,
        }
    }

    /// Whether the command waits for the run.
    pub fn waits(&self) -> bool {
        match self {
            Change::Approve { follow, .. } | Change::Failover { follow, .. } => follow.wait,
            Change::Retry { follow, .. } | Change::Skip { follow, .. } => follow.wait,
            Change::Repair { wait, .. } => *wait,
            Change::Drill(planned) | Change::Stay(planned) => planned.follow.wait,
            Change::Return { planned, .. } => planned.follow.wait,
            Change::Inspect { planned, dry_run, .. } => planned.follow.wait || *dry_run,
            Change::Switchover { planned, .. } | Change::Reprotect { planned, .. } => planned.follow.wait,
            Change::Restore { planned, .. } => planned.follow.wait,
            Change::UsePoint(_) | Change::Pin(_) | Change::Unpin(_) => false,
            Change::Deny { .. } | Change::Abandon { .. } | Change::Unblock { .. } | Change::TrustCopy { .. } => false,
            Change::Pause { .. } | Change::Resume { .. } | Change::Silence { .. } | Change::Declare { .. } => false,
        }
    }
}

fn point_help(examples: &str) -> String {
    format!(
        "Examples:\n{examples}\n\nPOINT is a name from `understudy points`, newest, or a time: 14:05, \"yesterday 14:05\", \"2026-12-28 14:05:30\", \"3h ago\".\nA time selects the newest point at or before it; a date alone, the newest until that day ends. Times are in the zone\nof this machine, unless they end in one, such as UTC or +08:00."
    )
}

fn skip_help() -> String {
    let never: Vec<String> = Step::ALL.iter().filter(|step| !step.is_ever_skippable()).map(Step::to_string).collect();
    format!(
        "Example:\n  understudy skip nexus-ddrs-7 mirror-back --reason \"done by hand\"\n\nThese steps can never be skipped: {}.",
        never.join(", ")
    )
}

fn loss(text: &str) -> Result<u64, String> {
    if matches!(text, "unknown" | "unlimited") { Ok(ANY_LOSS) } else { milliseconds(text) }
}

fn moment(text: &str) -> Result<i64, String> {
    let hint = || format!("{text:?} is not a time: write 22:00, \"2027-01-31 22:00\" or \"2027-01-31 22:00 +08:00\"");
    crate::cli::time::next_ms(text, &jiff::ZonedDateTime::now()).ok_or_else(hint)
}

fn milliseconds(text: &str) -> Result<u64, String> {
    let hint = || format!("{text:?} is not a duration: write a number with its unit, such as 90s, 20m or 2h");
    Span::parse(text).map(|span| understudy_core::millis(span.0)).ok_or_else(hint)
}
