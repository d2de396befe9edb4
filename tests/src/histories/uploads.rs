//! What users have written, and which of it may be lost. Start reading at [`Uploads::wrong`].

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use understudy_fakes::side::Side;
use understudy_fakes::volume::{Artifact, Content, Volume};

use super::machine::now;

/// The repository of users.
const REPOSITORY: &str = "raw";

/// An acknowledged write. Its content is its number.
struct Write {
    at: Duration,
    site: Side,
    /// None for a deletion, which need not last.
    content: Option<String>,
    /// Users were routed to the other site. It counts only once a return has searched for it.
    is_late: bool,
    /// A report lists it, or says that it was not searched.
    is_listed: bool,
    /// A return has searched for it, so the consent of the failover no longer covers it.
    is_searched: bool,
    /// Some return has searched for it.
    was_carried: bool,
    /// An operator has failed over to a point from before it, so it must not come back.
    is_given_up: bool,
}

/// An operator has accepted that the writes of a time are lost.
#[derive(Debug, Clone, Copy)]
pub struct Consent {
    /// Only those at gz, for a failover.
    pub is_failover: bool,
    pub from: Duration,
    /// None while its run is open.
    pub until: Option<Duration>,
}

#[derive(Default)]
pub struct Uploads {
    files: BTreeMap<String, Vec<Write>>,
    count: usize,
    /// When the last return ended.
    pub home_at: Duration,
    pub consents: Vec<Consent>,
}

impl Uploads {
    /// Uploads a file. Every third one replaces one of a few releases.
    pub fn upload(&mut self, site: Side, volume: &Volume, is_late: bool) {
        self.count += 1;
        let name = match self.count {
            n if n % 3 == 0 && !is_late => format!("release-{}", n % 4),
            n => format!("build-{n}"),
        };
        let (path, content) = (format!("{REPOSITORY}/{name}.jar"), self.count.to_string());
        let artifact = Artifact::new(content.clone().into(), "application/octet-stream");
        volume.write(|all| all.artifacts.insert(path.clone(), artifact));
        self.add(path, site, Some(content), is_late);
    }

    /// Where users have last uploaded by the route.
    pub fn last_site(&self) -> Side {
        let routed = self.files.values().flatten().filter(|write| !write.is_late);
        routed.max_by_key(|write| write.at).map_or(Side::A, |write| write.site)
    }

    /// Deletes the oldest files.
    pub fn delete(&mut self, site: Side, volume: &Volume, count: usize) {
        let mut files: Vec<_> =
            volume.content().artifacts.into_iter().filter(|(path, _)| self.files.contains_key(path)).collect();
        files.sort_by_key(|(_, artifact)| artifact.modified);
        for (path, _) in files.into_iter().take(count) {
            volume.write(|all| all.artifacts.remove(&path));
            self.add(path, site, None, false);
        }
    }

    fn add(&mut self, path: String, site: Side, content: Option<String>, is_late: bool) {
        let write = Write {
            at: now(),
            site,
            content,
            is_late,
            is_listed: false,
            is_searched: false,
            was_carried: false,
            is_given_up: false,
        };
        self.files.entry(path).or_default().push(write);
    }

    /// The writes at gz since `from`, each with its path.
    fn at_old_site(&mut self, from: Duration) -> impl Iterator<Item = (&String, &mut Write)> {
        let all = self.files.iter_mut().flat_map(|(path, writes)| writes.iter_mut().map(move |write| (path, write)));
        all.filter(move |(_, write)| write.site == Side::A && write.at >= from)
    }

    /// A failover to a point from `taken` has succeeded, and users now get `served`.
    pub fn give_up(&mut self, taken: Duration, served: &Content) {
        for (path, write) in self.at_old_site(taken) {
            write.is_given_up = write.content.is_some() && write.content != content_of(served, path);
        }
    }

    /// An operator has declared that the writes at `site` since `from` do not count, unless a return searches for them.
    pub fn give_up_site(&mut self, site: Side, from: Duration) {
        let all = self.files.values_mut().flatten();
        all.filter(|write| write.site == site && write.at >= from).for_each(|write| write.is_late = true);
    }

    /// An operator asks for data that was given up.
    pub fn take_back(&mut self) {
        self.at_old_site(Duration::ZERO).for_each(|(_, write)| write.is_given_up = false);
    }

    /// Whether users have written or deleted this file at sh since the last return.
    fn is_changed_at_sh(&self, path: &str) -> bool {
        self.files[path].iter().any(|write| write.site == Side::B)
    }

    /// The files that both sites may have changed. A return only lists those.
    pub fn conflicts(&self) -> Vec<String> {
        self.files.keys().filter(|path| self.is_changed_at_sh(path)).cloned().collect()
    }

    /// A return has succeeded. It was to search gz for what was written there in this time.
    pub fn carry(&mut self, time: Range<Duration>, is_listed: impl Fn(&str) -> bool) {
        let mut deleted = BTreeMap::new();
        for (path, write) in self.at_old_site(time.start).filter(|(_, write)| write.at < time.end) {
            deleted.insert(path.clone(), write.content.is_none());
        }
        // No search finds a file that was deleted there, so the consent of the failover still covers it.
        for (path, write) in self.at_old_site(time.start).filter(|(path, write)| write.at < time.end && !deleted[*path])
        {
            (write.is_searched, write.was_carried) = (true, true);
            write.is_listed |= is_listed(path);
        }
    }

    /// All data is at gz again, so only a new consent can give up what counts now.
    pub fn are_home(&mut self) {
        let mut files = std::mem::take(&mut self.files);
        for write in files.values_mut().flatten() {
            write.is_listed = self.may_be_lost(write);
            (write.site, write.is_late, write.is_searched) = (Side::A, false, false);
        }
        (self.files, self.home_at) = (files, now());
        self.consents.retain(|consent| consent.until.is_none());
    }

    /// When each file was uploaded to gz before `until` that `served` lacks, in order. What an earlier run has lost does not count.
    pub fn missing(&self, served: &Content, until: Duration) -> Vec<Duration> {
        let from = self
            .consents
            .iter()
            .filter_map(|consent| consent.until)
            .filter(|end| *end < until)
            .fold(self.home_at, Duration::max);
        let is_missing = |(path, writes): &(&String, &Vec<Write>)| {
            matches!(&writes[..], [only] if only.site == Side::A && (from..until).contains(&only.at))
                && content_of(served, path).is_none()
        };
        let mut times = Vec::from_iter(self.files.iter().filter(is_missing).map(|(_, writes)| writes[0].at));
        times.sort_unstable();
        times
    }

    /// The first file of which users get what they must not.
    pub fn wrong(&self, served: &Content) -> Option<String> {
        self.files.iter().find_map(|(path, writes)| {
            let found = content_of(served, path);
            let is_found = |write: &&Write| write.content == found;
            if let Some(Write { at, .. }) = writes.iter().find(is_found).filter(|write| write.is_given_up) {
                return Some(format!("{path} of {at:?} is back, although the failover had used an older point"));
            }
            let binding = writes.iter().rposition(|write| !self.may_be_lost(write))?;
            let Write { at, site, content, .. } = &writes[binding];
            // A return may copy the old site's version of a file that users have deleted since.
            let is_deleted = writes[binding..].iter().any(|write| write.content.is_none());
            let is_carried = is_deleted && writes.iter().any(|write| write.was_carried && is_found(&write));
            let is_right = is_carried || writes[binding..].iter().any(|write| is_found(&write));
            (!is_right).then(|| format!("{path} was written at {site} at {at:?} as {content:?}, and is now {found:?}"))
        })
    }

    fn may_be_lost(&self, write: &Write) -> bool {
        let covers = |consent: &Consent| {
            let is_in_time = write.at >= consent.from && consent.until.is_none_or(|until| write.at <= until);
            is_in_time && (!consent.is_failover || write.site == Side::A && !write.is_searched)
        };
        write.content.is_none()
            || write.is_listed
            || write.is_late && !write.is_searched
            || self.consents.iter().any(covers)
    }
}

fn content_of(served: &Content, path: &str) -> Option<String> {
    Some(String::from_utf8_lossy(served.artifacts.get(path)?.bytes.as_deref().unwrap_or_default()).into_owned())
}
