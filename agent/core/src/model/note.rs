//! Notes: what a step stores in the journal for later attempts, later steps and the core.
//!
//! The journal has each note as text, under `STEP/KEY`. Keys and encodings are a stored format. This file has the notes that the
//! core reads or writes; a step declares its other notes itself. Start reading at [`Note`].

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;

use super::comparison::Preference;
use super::names::ImageName;
use super::recovery::{KeptSnapshot, RecoveryPoint};
use super::step::Step;

/// The key of the note with the point that keeps what a restore overwrites.
pub const UNDO_POINT: &str = "undo-point";

/// Of any step: seconds for which it may wait, such as the grace period of a pod. They are added to its time limit.
pub const WAITS: Note<u64> = Note::text("waits");
/// Of any step: a warning for operators, although the step did not fail.
pub const WARNING: Note<String> = Note::text("warning");
/// Of any step: a warning about something that an operator must do after the run.
pub const FOLLOW_UP: Note<String> = Note::text("warning-follow-up");
/// Of `recheck`: the age of the data does not limit the loss of this run, and why. It is one of the [`FOLLOW_UP`] notes, except in a
/// drill, which has no such step.
pub const LOSS_UNKNOWN: Note<String> = Note::text("warning-follow-up-loss-unknown");
/// Of `start-up`: Nexus did not serve yet when the step ended. It is one of the [`FOLLOW_UP`] notes.
pub const STILL_STARTING: Note<String> = Note::text("warning-follow-up-starting");
/// Of `route-N` and `route-check`: the switch was sent, and nothing has shown that users arrive. It is one of the [`FOLLOW_UP`] notes.
pub const UNCONFIRMED: Note<String> = Note::text("warning-follow-up-unconfirmed");
/// Of `route-N`: its switch cannot be read back, and the public name has led to the destination.
pub const ARRIVED: Note<bool> = Note::text("arrived");
/// Of `hold`: the `REPOSITORY` or `REPOSITORY/PATH` whose lost files it copies to the active site.
pub const RECOVER: Note<String> = Note::text("recover");
/// Of `hold`: it only counts and lists them.
pub const DRY_RUN: Note<bool> = Note::text("dry-run");

/// Of `hold`: a recovery could not copy all missing files.
pub const INCOMPLETE: Note<bool> = Note::text("incomplete");
/// Of `clone`, `survey` and `flatten`: the run that has made the clone.
pub const MADE_BY: Note<String> = Note::text("run");
/// Of the same steps: the name of the clone's objects.
pub const CLONE_NAME: Note<String> = Note::text("name");
/// Of the same steps: the image of a clone whose volume is static.
pub const CLONE_IMAGE: Note<String> = Note::text("image");
/// Of the same steps: the provisioned volume of any other clone, as JSON.
pub const CLONE_VOLUME: Note<String> = Note::text("volume");
/// Of `clone`, in a drill on full copies: the images of the PVCs after the first, as JSON.
pub const MORE_IMAGES: Note<String> = Note::text("more-images");
/// Of `clone`: it must clone a recovery point that is older than this one.
pub const OLDER_THAN: Note<RecoveryPoint> = Note::point("older-than");
/// Of `clone`: which recovery point it clones, if not the newest.
pub const PREFERRED: Note<Preference> = Note::new("preferred", Preference::encode, Preference::decode);
/// Of `clone`: the snapshot to use instead of the newest recovery point. A restore goes back to it.
pub const SNAPSHOT: Note<String> = Note::text("snapshot");
/// Of `clone`: the point to clone, if no operator has named one and it is only held at this site.
pub const HELD_POINT: Note<RecoveryPoint> = Note::point("held-point");
/// Of `clone`: the snapshot that the clone holds: a recovery point, or a kept snapshot.
pub const POINT: Note<String> = Note::text("point");
/// Of `start` and `check`: the database, the file system or an artifact of this recovery point is damaged.
pub const DAMAGED: Note<RecoveryPoint> = Note::point("damaged");
/// Of `start`: Nexus keeps exiting on this recovery point, and its log does not say why. The core may take that for damage.
pub const EXITS: Note<RecoveryPoint> = Note::point("exits");
/// Of `start`: Nexus was started on the clone, and did not become ready. It would hardly on a promoted image either.
pub const NOT_READY: Note<bool> = Note::text("not-ready");
/// Of `check`: the name of the set of artifacts that are damaged on this recovery point. The next run gets it as [`BROKEN_BEFORE`].
pub const BROKEN: Note<String> = Note::text("broken");
/// Of `check`: the same for the newer point that was given up. Artifacts that are damaged on both are no fault of one point.
pub const BROKEN_BEFORE: Note<String> = Note::text("broken-before");
/// Of `clone`: why a newer recovery point was given up.
pub const GIVEN_UP: Note<String> = Note::text("given-up");
/// Of `check`: Nexus took canaries until this time, in milliseconds since the Unix epoch by its own clock. A clone of a later
/// recovery point must have them.
pub const WRITTEN_UNTIL: Note<i64> = Note::text("written-until");
/// Of `check`: the milliseconds that a drill has spent on its sample and on the way of users.
pub const READ_MS: Note<u64> = Note::text("read-ms");
/// Of `check`: what a drill could not prove, and why. It continues the words "not proven".
pub const UNPROVEN: Note<String> = Note::text("unproven");
/// Of `verify`: the milliseconds for which it waited until the cluster had published Nexus.
pub const PUBLISHED_AFTER_MS: Note<u64> = Note::text("published-after-ms");
/// Of `fence`, `carry` and `hand-over`: the step has made this Nexus read-only.
pub const FROZEN: Note<String> = Note::text("frozen");
/// Of `hand-over`: the step has stopped this Nexus, which has no read-only mode.
pub const STOPPED: Note<String> = Note::text("stopped");
/// Of `carry` and `flatten`: Nexus on the clone takes uploads again, after a return had stopped them.
pub const RESUMED: Note<bool> = Note::text("resumed");
/// Of `fence` and `shut-down`: the resource of Nexus was deleted, and a copy kept.
pub const DELETED: Note<String> = Note::text("deleted");
/// Of `clear`: its checks have passed, and it begins to delete.
pub const CHECKED: Note<bool> = Note::text("checked");
/// Of `fence`: the run whose fence began while Nexus failed and had lost its storage. The fence itself removes the evidence of that.
pub const STORAGE_LOST: Note<String> = Note::text("storage-lost");
/// Of `fence`: that run has read that the resource of Nexus is deleted, although its pod or its volume may stay.
pub const TOLD_TO_STOP: Note<String> = Note::text("told-to-stop");
/// The step has deleted pods by force. Only the step reads the value.
pub const FORCED_PODS: &str = "forced";
/// Of `carry`: the Nexus that it searches is read-only.
pub const UNCHANGING: Note<bool> = Note::text("unchanging");
/// Of `fence`: it demotes the images of this site.
pub const DEMOTED: Note<String> = Note::text("demoted");
/// Of `fence`: the grace period of the pod that it stops gracefully, in seconds. It is one of the [`WAITS`].
pub const GRACE: Note<u64> = Note::text("waits-grace");
/// Of `stop`, `demote` and `clean-promote`: the step may have changed something at this site.
pub const BEGUN: Note<String> = Note::text("begun");
/// Of `unfence`, in a return: whether users are routed to the other site, so that the step does not let the clone take writes.
pub const LEFT_RESTRICTED: Note<bool> = Note::text("left-restricted");
/// Of `overwrite`: the image was found equal to the recovery point.
pub const EQUAL: Note<bool> = Note::text("equal");
/// Of `check`: the data has tasks that may delete files.
pub const HAS_TASKS: Note<bool> = Note::text("has-tasks");
/// Of `start-up`: those tasks were dealt with. An administrator may have enabled them again since.
pub const SUSPENDED: Note<bool> = Note::text("suspended");
/// Of `start`, in a restore: the version of Nexus that it has tried, as JSON.
pub const TRIED_VERSION: Note<String> = Note::text("tried-version");
/// Of the first step that needs the exported objects: its run, and the version of the objects that this run uses.
pub const EXPORTS: Note<(String, String)> = Note::new(
    "exports",
    |(run, version)| format!("{run} {version}"),
    |text| text.split_once(' ').map(|(run, version)| (run.into(), version.into())),
);
/// Of `preserve`: the snapshot that keeps what the old site had.
pub const KEPT: Note<KeptSnapshot> = Note::new("kept", ToString::to_string, KeptSnapshot::named);
/// Of `preserve`: the image of the old site has the mark that it is being overwritten.
pub const MARKED: Note<bool> = Note::text("marked");
/// Of `copy-back`: this recovery point has the data of the clone as of its time, and is complete at this site.
pub const COPIED_BACK: Note<RecoveryPoint> = Note::point("copied-back");
/// Of `promote`: the attempt that was under way at another replica, whose processes cannot be seen here.
pub const PROMOTED_ELSEWHERE: Note<u32> = Note::text("at-other-replica");
/// Of `survey`: nobody has accepted that a new volume at the active site may lack the users' data.
pub const NEEDS_DATA: Note<bool> = Note::text("needs-data");
/// Of `survey`: the local image that an operator allows the run to take out of use.
pub const SET_ASIDE: Note<ImageName> = Note::image("set-aside");
/// Of `survey`: the image that Nexus used at this site. Without it, `reprotect` deletes nothing and sets nothing aside.
pub const HERE: Note<ImageName> = Note::image("here");
/// Of `survey`: an operator has declared this site active, whatever the route says. A return may then fence the other site.
pub const ROUTE_IGNORED: Note<bool> = Note::text("route-ignored");
/// Of `survey`: an operator asks `carry` to copy the old site's uploads, although the failover has used an older recovery point.
pub const COPY_UPLOADS: Note<bool> = Note::text("copy-uploads");
/// Of `survey`: a return is refused, because the image of the old site is no longer mirrored to this one.
pub const NOT_MIRRORED: Note<bool> = Note::text("not-mirrored");
/// Of `survey`: a restore may undo the changes of so many milliseconds.
pub const ACCEPTED_MS: Note<u64> = Note::text("accepted-ms");
/// Of `overwrite`: the offset before which all is written. Without this note, nothing was.
pub const COPIED: Note<u64> = Note::text("copied");
/// Of `route-N`, if its switch cannot be read back.
pub const SENT: Note<SentUnread> = Note::new("sent", ToString::to_string, SentUnread::decode);

/// Whether a fence announces with the note `key` that it makes Nexus read-only or stops it.
pub fn announces_restriction(key: &str) -> bool {
    key == FROZEN.key() || key == DELETED.key()
}

/// The key of a note, and how its value is encoded.
#[derive(Debug, Clone)]
pub struct Note<T> {
    key: Cow<'static, str>,
    encode: fn(&T) -> String,
    decode: fn(&str) -> Option<T>,
}

impl<T> Note<T> {
    /// A note with an encoding of its own.
    pub const fn new(key: &'static str, encode: fn(&T) -> String, decode: fn(&str) -> Option<T>) -> Self {
        Self { key: Cow::Borrowed(key), encode, decode }
    }

    /// The same encoding under a key that is only known at run time.
    pub fn with_key(self, key: impl Into<String>) -> Self {
        Self { key: Cow::Owned(key.into()), ..self }
    }

    /// One of several notes of this kind in one step: `KEY-SUBJECT`.
    pub fn about(self, subject: impl fmt::Display) -> Self {
        let key = format!("{}-{subject}", self.key);
        self.with_key(key)
    }

    /// Its key, without a step.
    pub fn key(&self) -> &str {
        &self.key
    }

    /// Its key among the notes of a run.
    pub fn key_of(&self, step: Step) -> String {
        format!("{step}/{}", self.key)
    }

    /// `value` as the journal stores it.
    pub fn encode(&self, value: &T) -> String {
        (self.encode)(value)
    }

    /// Key and text among the notes of a run.
    pub fn entry(&self, step: Step, value: &T) -> (String, String) {
        (self.key_of(step), self.encode(value))
    }
}

impl<T: fmt::Display + FromStr> Note<T> {
    /// A note that is stored as it is displayed.
    pub const fn text(key: &'static str) -> Self {
        Self::new(key, ToString::to_string, |text| text.parse().ok())
    }
}

impl Note<ImageName> {
    /// A note with the name of an image.
    pub const fn image(key: &'static str) -> Self {
        Self::new(key, ToString::to_string, |text| Some(text.into()))
    }
}

impl Note<RecoveryPoint> {
    /// A note with a recovery point.
    pub const fn point(key: &'static str) -> Self {
        Self::new(key, ToString::to_string, RecoveryPoint::named)
    }
}

/// A note whose text is not a value of its type.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "the note {key} in the journal cannot be read. If a later release has written it, run that release; otherwise abandon this run"
)]
pub struct UnreadableNote {
    /// `STEP/KEY`.
    pub key: String,
}

/// Reads the notes of a run.
#[derive(Debug, Clone, Copy)]
pub struct Notes<'a> {
    all: &'a BTreeMap<String, String>,
}

impl<'a> Notes<'a> {
    /// The notes of a run or of a step's input.
    pub fn of(all: &'a BTreeMap<String, String>) -> Self {
        Self { all }
    }

    /// Whether `step` has written `note`.
    pub fn has<T>(self, step: Step, note: &Note<T>) -> bool {
        self.text(&note.key_of(step)).is_some()
    }

    /// What `step` has noted.
    ///
    /// # Errors
    /// [`UnreadableNote`].
    pub fn get<T>(self, step: Step, note: &Note<T>) -> Result<Option<T>, UnreadableNote> {
        let key = note.key_of(step);
        self.text(&key).map(|text| (note.decode)(text).ok_or(UnreadableNote { key })).transpose()
    }

    /// The same for a note of text, which can always be read.
    pub fn text_of(self, step: Step, note: &Note<String>) -> Option<String> {
        self.text(&note.key_of(step)).map(str::to_owned)
    }

    /// What any step has noted.
    ///
    /// # Errors
    /// [`UnreadableNote`].
    pub fn of_any_step<T>(self, note: &Note<T>) -> Result<Option<T>, UnreadableNote> {
        Step::ALL.iter().find(|step| self.has(**step, note)).map_or(Ok(None), |step| self.get(*step, note))
    }

    /// The texts of `note` and of each that is [`Note::about`] something.
    pub(crate) fn texts<T>(self, step: Step, note: &Note<T>) -> impl Iterator<Item = &'a str> + use<'a, T> {
        let start = note.key_of(step);
        self.all.iter().filter(move |(key, _)| key.starts_with(&start)).map(|(_, value)| value.as_str())
    }

    fn text(self, key: &str) -> Option<&'a str> {
        self.all.get(key).map(String::as_str)
    }
}

/// The state of a switch that cannot be read back.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SentUnread {
    /// The switch was sent, or was about to be. Its effect is unknown.
    UnderWay,
    /// It switched nothing.
    Refused,
    /// Its effect is unknown, and an operator was notified when this attempt ended. Only a later attempt is a retry by the operator.
    Notified {
        /// The attempt.
        attempt: u32,
    },
}

impl SentUnread {
    const UNDER_WAY: &str = "under way";
    const REFUSED: &str = "refused";
    const NOTIFIED: &str = "a human was told in try ";

    /// Whether the step must send nothing in `attempt`, because an operator has to check first (S10).
    pub fn needs_operator(self, attempt: u32) -> bool {
        match self {
            Self::UnderWay => true,
            Self::Refused => false,
            Self::Notified { attempt: notified_in } => notified_in >= attempt,
        }
    }

    fn decode(text: &str) -> Option<Self> {
        match text {
            Self::UNDER_WAY => Some(Self::UnderWay),
            Self::REFUSED => Some(Self::Refused),
            _ => Some(Self::Notified { attempt: text.strip_prefix(Self::NOTIFIED)?.parse().ok()? }),
        }
    }
}

impl fmt::Display for SentUnread {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::UnderWay => f.write_str(Self::UNDER_WAY),
            Self::Refused => f.write_str(Self::REFUSED),
            Self::Notified { attempt } => write!(f, "{}{attempt}", Self::NOTIFIED),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_note_that_cannot_be_read_is_an_error() {
        let all = [("check/read-ms", "soon"), ("route-0/sent", "a text of another version")];
        let all = all.map(|(key, value)| (key.to_owned(), value.to_owned())).into();
        let notes = Notes::of(&all);

        assert_eq!(notes.get(Step::Check, &READ_MS), Err(UnreadableNote { key: "check/read-ms".into() }));
        assert!(notes.get(Step::Route(0), &SENT).is_err());
        assert_eq!(notes.get(Step::Start, &READ_MS), Ok(None));
    }

    #[test]
    fn the_state_of_a_switch_is_stored_as_earlier_releases_stored_it() {
        let table = [
            (SentUnread::UnderWay, "under way", [true, true]),
            (SentUnread::Refused, "refused", [false, false]),
            (SentUnread::Notified { attempt: 2 }, "a human was told in try 2", [true, false]),
        ];
        for (state, text, needs_operator) in table {
            assert_eq!((SENT.encode(&state).as_str(), SentUnread::decode(text)), (text, Some(state)));
            assert_eq!([2, 3].map(|attempt| state.needs_operator(attempt)), needs_operator);
        }
    }
}
