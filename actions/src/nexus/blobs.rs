//! Reads the blob store in the pod of Nexus, where each blob has a properties file with its repository and path.
//!
//! That costs Nexus itself nothing. A blob stays for an hour or more after its file was deleted or replaced. Start reading at
//! [`BlobStore`].

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use backon::{ExponentialBuilder, Retryable};
use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use tokio::time::{Instant, timeout};
use understudy_clients::clock;
use understudy_clients::nexus::canaries::{BLOB_STORE, is_own_path};

use crate::Site;

/// For one call. None reads more than the directories of the blob store, or the files of a few of them.
const WITHIN: Duration = Duration::from_secs(600);

/// With five million files, a directory holds 5,000: a blob and its properties each.
pub(super) const DIRECTORIES_AT_ONCE: usize = 20;

/// A call takes a quarter of a second even if it finds little. So after one that was this quick and short, the next one gets more
/// directories. Nexus spreads its blobs evenly over them.
const QUICK: Duration = Duration::from_secs(2);
const SHORT_BYTES: usize = 1 << 20;

/// Their names must fit into a URL, without the beginning that they share.
const MOST_AT_ONCE: usize = 160;

/// The first call may also fail for good, such as without `find`.
const FIRST_RETRIES: ExponentialBuilder = ExponentialBuilder::new().with_max_times(2);

/// For about five minutes.
const RETRIES: ExponentialBuilder =
    ExponentialBuilder::new().with_max_delay(Duration::from_secs(60)).with_max_times(10);

/// Marks the end of a complete list.
pub(super) const END: &str = "#end\n";

/// The directories that have got a file in the last `$2` minutes. It does not enter those that hold only blobs: `chap-NN`, or in newer
/// releases of Nexus one for each minute. Only root may read `lost+found`, and `tmp` has uploads in progress.
pub(super) const DIRECTORIES: &str = r#"find "$1" -path "$1/lost+found" -prune -o -path '*/content/tmp' -prune -o \
    -type d -path '*/content/*' \( -mmin "-$2" -print0 -o -type d \) \
    \( -path '*/content/vol-[0-9][0-9]/chap-[0-9][0-9]' -o -path '*/content/[0-9][0-9][0-9][0-9]/??/??/??/??' \) -prune && echo '#end'"#;

/// The properties that were written in the last `$2` minutes. Each directory is `$3` and one of the further arguments. `tmp$…` belongs
/// to uploads in progress. BusyBox drops an `-exec +` that stands in parentheses.
const PROPERTIES: &str = r#"minutes=$2 shared=$3; shift 3
for rest; do shift; [ ! -d "$shared$rest" ] || set -- "$@" "$shared$rest"; done
[ $# = 0 ] || find "$@" -maxdepth 1 -type f -name '*.properties' ! -name 'tmp$*' -mmin "-$minutes" \
    \( -size +0 -o -exec echo '#empty' \; \) -exec cat {} + && echo '#end'"#;

/// The directories of the blob stores that [`DIRECTORIES`] enters.
const STORES: &str = r#"find "$1" -path "$1/lost+found" -prune -o -type d -name content -print0 -prune && echo '#end'"#;

/// All inodes of the volume, and the free ones.
const INODES: &str = r#"stat -f -c '%c %d' "$1""#;

/// How the directories begin that are not by date.
const VOLUME: &str = "/content/vol-";

/// Directories by date hold the uploads of one minute each. Their names must fit into a URL.
const MINUTES_AT_ONCE: usize = 60;

/// Forty years. BusyBox counts the seconds in 32 bits.
pub(super) const MAX_MINUTES: u64 = 21_000_000;

const UNEXPECTED: &str = "its blob store is not as expected";

/// No more directories with new files are noted, which keeps the note small.
const MAX_NOTED: usize = 400;

/// How far a search has come. It resumes with the directories that had new files, and those that it has not reached.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(super) struct Searched {
    /// The last directory that is done, in the order of their names.
    until: String,
    with_new_files: BTreeSet<String>,
}

impl Searched {
    pub(super) fn fits_a_note(&self) -> bool {
        self.with_new_files.len() <= MAX_NOTED
    }

    fn rest<'a>(&self, directories: impl Iterator<Item = &'a str>) -> Vec<&'a str> {
        let rest = directories.filter(|name| *name > self.until.as_str() || self.with_new_files.contains(*name));
        rest.collect::<BTreeSet<_>>().into_iter().collect()
    }
}

/// One content of a file.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Blob {
    pub repository: String,
    pub path: String,
    pub created: Timestamp,
    pub sha1: Option<String>,
    pub size: Option<u64>,
}

/// A search of the blobs at one site. Each error says why the blob store cannot be read.
pub(super) struct BlobStore<'a> {
    site: Site<'a>,
    /// Older properties files are not read. It is a time of our clock.
    since: Timestamp,
    directories: Vec<String>,
    /// The directory of each blob store that the search covers.
    pub stores: Vec<String>,
    done: usize,
    /// How many directories the next call gets, unless they are by date.
    at_once: usize,
    pub searched: Searched,
    /// How many properties files were empty. A snapshot without a sync leaves such files.
    pub empty: u64,
}

impl<'a> BlobStore<'a> {
    pub(super) async fn open(site: &Site<'a>, since: Timestamp, searched: Searched) -> Result<Self, String> {
        site.ctx.bundle().and(site.kube()).map_err(|error| error.to_string())?;
        let mut store = Self {
            site: site.clone(),
            since,
            directories: Vec::new(),
            stores: Vec::new(),
            done: 0,
            at_once: DIRECTORIES_AT_ONCE,
            searched,
            empty: 0,
        };
        let listed = (|| store.run(DIRECTORIES, &[])).retry(FIRST_RETRIES).await?;
        let rest = store.searched.rest(listed.strip_suffix(END).ok_or(UNEXPECTED)?.split_terminator('\0'));
        // The canaries' blob store is searched too, because an administrator can put a repository of the users into it.
        store.directories = rest.into_iter().map(str::to_owned).collect();
        let listed = (|| store.run(STORES, &[])).retry(FIRST_RETRIES).await?;
        let contents = listed.strip_suffix(END).ok_or(UNEXPECTED)?.split_terminator('\0');
        store.stores = contents.filter_map(|content| content.strip_suffix("/content")).map(str::to_owned).collect();
        Ok(store)
    }

    /// How many directories are done, and how many there are.
    pub(super) fn progress(&self) -> (u64, u64) {
        (self.done as u64, self.directories.len() as u64)
    }

    /// The number of files and directories on the volume.
    pub(super) async fn inodes(&self) -> Option<u64> {
        let counted = self.run(INODES, &[]).await.ok()?;
        let (all, free) = counted.trim().split_once(' ')?;
        all.parse::<u64>().ok().filter(|all| *all > 0)?.checked_sub(free.parse().ok()?)
    }

    /// Those blobs of the next directories that are wanted, without the daemon's own; `None` at the end.
    pub(super) async fn next(&mut self, is_wanted: impl Fn(&Blob) -> bool) -> Result<Option<Vec<Blob>>, String> {
        let rest = &self.directories[self.done..];
        let Some((some, arguments)) = next_call(rest, self.at_once) else { return Ok(None) };
        let began = Instant::now();
        // Nexus' own list would take far longer than waiting for a link or a pod.
        let text = (|| self.run(PROPERTIES, &arguments)).retry(RETRIES).await?;
        let is_light = began.elapsed() < QUICK && text.len() < SHORT_BYTES;
        self.at_once =
            if is_light { self.at_once * 2 } else { self.at_once / 2 }.clamp(DIRECTORIES_AT_ONCE, MOST_AT_ONCE);
        let mut found = text.strip_suffix(END).and_then(parse).ok_or(UNEXPECTED)?;
        self.empty += text.lines().filter(|line| *line == "#empty").count() as u64;
        found.retain(|blob| is_wanted(blob) && !is_canary(&self.site, &blob.repository, &blob.path));
        if !found.is_empty() && self.searched.fits_a_note() {
            self.searched.with_new_files.extend(some.iter().cloned());
        }
        self.searched.until = some.iter().fold(&self.searched.until, Ord::max).clone();
        self.done += some.len();
        if self.directories.get(self.done).is_some_and(|next| beginning(next) != arguments[0]) {
            self.at_once = DIRECTORIES_AT_ONCE;
        }
        Ok(Some(found))
    }

    async fn run(&self, script: &str, arguments: &[&str]) -> Result<String, String> {
        let bundle = self.site.ctx.bundle().map_err(|error| error.to_string())?;
        let client = self.site.kube().map_err(|error| error.to_string())?;
        // The pod may be replaced between two calls.
        let pods = bundle.read_pods(client).await.map_err(|error| error.to_string())?;
        let shell = pods.shell().ok_or("no pod of Nexus runs here")?;
        // `find` counts back from its own start, which may be at the end of this call.
        let minutes =
            clock::timestamp().duration_since(self.since).as_mins().unsigned_abs() + WITHIN.as_secs() / 60 + 2;
        let minutes = minutes.min(MAX_MINUTES).to_string();
        let arguments = [&[minutes.as_str()], arguments].concat();
        let listed = timeout(WITHIN, shell.run(client, script, &arguments)).await;
        let listed = listed.map_err(|_late| format!("its blob store was not listed within {WITHIN:?}"))??;
        String::from_utf8(listed).map_err(|error| error.to_string())
    }
}

/// The first of `directories` that one call reads, and the arguments of [`PROPERTIES`] for them. They are all of one blob store and
/// layout, because those of another may be far larger.
fn next_call(directories: &[String], at_once: usize) -> Option<(&[String], Vec<&str>)> {
    let shared = beginning(directories.first()?);
    let most = if shared.ends_with(VOLUME) { at_once } else { MINUTES_AT_ONCE };
    let alike = directories.iter().take(most).take_while(|name| beginning(name) == shared);
    let arguments = Vec::from_iter([shared].into_iter().chain(alike.map(|name| &name[shared.len()..])));
    Some((&directories[..arguments.len() - 1], arguments))
}

/// What a directory shares with the others of its blob store and layout.
fn beginning(directory: &str) -> &str {
    let until = |part: &str| directory.find(part).map(|at| &directory[..at + part.len()]);
    until(VOLUME).or(until("/content/")).unwrap_or_default()
}

/// Whether `directory` belongs to the canaries' own blob store.
pub(super) fn is_in_own_store(directory: &impl AsRef<str>) -> bool {
    directory.as_ref().contains(&format!("/blobs/{BLOB_STORE}/content"))
}

/// Whether a file is one of the daemon's own.
pub(super) fn is_canary(site: &Site<'_>, repository: &str, path: &str) -> bool {
    is_own_path(path) && site.ctx.nexus().is_ok_and(|nexus| nexus.canary_repository == repository)
}

/// Parses concatenated Java properties files, each of which starts with a comment, and leaves deleted blobs out. `None` if the format is
/// unexpected.
pub(crate) fn parse(text: &str) -> Option<Vec<Blob>> {
    let mut blobs = Vec::new();
    let mut lines = text.lines().peekable();
    while let Some(line) = lines.next() {
        if !line.starts_with('#') {
            return None;
        }
        let mut fields = BTreeMap::new();
        while let Some(line) = lines.next_if(|line| !line.starts_with('#')) {
            let (key, value) = line.split_once('=')?;
            fields.insert(key, value);
        }
        if fields.is_empty() || fields.get("deleted") == Some(&"true") {
            continue;
        }
        blobs.push(Blob {
            repository: plain(fields.get("@Bucket.repo-name")?)?,
            path: plain(fields.get("@BlobStore.blob-name")?)?.trim_start_matches('/').to_owned(),
            created: Timestamp::from_millisecond(fields.get("creationTime")?.parse().ok()?).ok()?,
            sha1: fields.get("sha1").map(|&sha1| sha1.to_owned()),
            size: fields.get("size").and_then(|size| size.parse().ok()),
        });
    }
    Some(blobs)
}

/// A value without the escapes of Java's `Properties`.
fn plain(value: &str) -> Option<String> {
    let mut units = Vec::new();
    let mut rest = value.chars();
    while let Some(letter) = rest.next() {
        let letter = match letter {
            '\\' => rest.next()?,
            letter => {
                units.extend_from_slice(letter.encode_utf16(&mut [0; 2]));
                continue;
            }
        };
        match letter {
            'u' => units.push(u16::from_str_radix(rest.as_str().get(..4)?, 16).ok().filter(|_| rest.nth(3).is_some())?),
            't' => units.push(0x09),
            'n' => units.push(0x0a),
            'f' => units.push(0x0c),
            'r' => units.push(0x0d),
            letter if letter.is_alphanumeric() => return None,
            letter => units.extend_from_slice(letter.encode_utf16(&mut [0; 2])),
        }
    }
    String::from_utf16(&units).ok()
}

#[cfg(test)]
mod tests {
    use std::fs::{File, create_dir_all, write};
    use std::path::Path;
    use std::process::Command;
    use std::time::SystemTime;

    use super::*;

    fn read(text: &str) -> Option<BTreeSet<String>> {
        let blobs = text.strip_suffix(END).and_then(parse)?;
        Some(blobs.iter().map(|blob| format!("{}/{}", blob.repository, blob.path)).collect())
    }

    fn run(script: &str, data: &Path, arguments: &[&str]) -> String {
        let ended = Command::new("sh").args(["-c", script, "sh"]).arg(data).args(arguments).output().unwrap();
        assert!(ended.status.success(), "{ended:?}");
        String::from_utf8(ended.stdout).unwrap()
    }

    #[test]
    fn new_files_are_found_in_each_layout_and_unchanged_directories_are_not_listed() {
        let data = tempfile::tempdir().unwrap();
        let content = data.path().join("blobs/my store/content");
        let age = |path: &Path| File::open(path).unwrap().set_modified(SystemTime::now() - 60 * WITHIN).unwrap();
        for (directory, name) in [
            ("vol-01/chap-02", "new"),
            ("vol-01/chap-02", "old"),
            ("vol-01/chap-02", "tmp$unfinished"),
            ("vol-01/chap-03", "old"),
            ("2026/12/27/13/45", "by-date"),
            ("directpath/a\nb/$(c) */d/e/f", "odd"),
        ] {
            let directory = content.join(directory);
            let file = directory.join(format!("{name}.properties"));
            create_dir_all(&directory).unwrap();
            write(&file, blob("releases", name, 5, "aa", "")).unwrap();
            if name == "old" {
                age(&file);
            }
        }
        ["vol-01/chap-03", "vol-01", "2026", "2026/12"].iter().for_each(|directory| age(&content.join(directory)));

        let listed = run(DIRECTORIES, data.path(), &["5"]);
        let directories: Vec<&str> = listed.strip_suffix(END).unwrap().split_terminator('\0').collect();
        write(content.join("vol-01/chap-02/unsynced.properties"), "").unwrap();
        let text = run(PROPERTIES, data.path(), &[&["5", "", "/removed/since"], &directories[..]].concat());

        assert!(!listed.contains("chap-03"), "{listed}");
        assert_eq!(Vec::from_iter(read(&text).unwrap()), ["releases/by-date", "releases/new", "releases/odd"]);
        assert_eq!(text.matches("#empty").count(), 1);
    }

    #[test]
    fn a_call_reads_directories_of_one_blob_store_and_names_their_beginning_once() {
        let all = ["a/content/2026/12", "a/content/vol-01", "a/content/vol-01/chap-02", "b/content/vol-01/chap-01"];
        let all = all.map(String::from);

        assert_eq!(next_call(&all, 20), Some((&all[..1], vec!["a/content/", "2026/12"])));
        assert_eq!(next_call(&all[1..], 20), Some((&all[1..3], vec!["a/content/vol-", "01", "01/chap-02"])));
        assert_eq!(next_call(&all[1..], 1).unwrap().0, &all[1..2]);
        assert_eq!(next_call(&[], 20), None);
        assert_eq!(run(PROPERTIES, Path::new("/data"), &["5", "/removed/", "since"]), END);
    }

    #[test]
    fn a_search_resumes_with_the_directories_that_had_new_files_and_those_after_the_last() {
        let searched = Searched { until: "c".into(), with_new_files: ["a".into()].into() };

        assert_eq!(searched.rest(["e", "c", "b", "a", "d"].into_iter()), ["a", "d", "e"]);
        assert_eq!(Searched::default().rest(["b", "a"].into_iter()), ["a", "b"]);
    }

    /// As Nexus 3.71 writes them.
    fn blob(repository: &str, path: &str, created: i64, sha1: &str, more: &str) -> String {
        format!(
            "#2026-12-24 06:45:15,514+0000\n#Thu Dec 24 06:45:15 UTC 2026\n{more}sha1={sha1}\n@BlobStore.blob-name={path}\nsize=18\n\
             creationTime={created}\n@Bucket.repo-name={repository}\n@BlobStore.content-type=text/plain\n"
        )
    }

    #[test]
    fn names_are_decoded_and_deleted_blobs_are_left_out() {
        let text = [
            blob("releases", "/a\\:b/\\u00e4 \\ud83d\\ude00\\t", 5, "aa", ""),
            blob("releases", "/gone", 9, "cc", "deleted=true\n"),
            blob("maven", "org/x.jar", 9, "dd", ""),
            END.into(),
        ]
        .concat();

        let files = read(&text).unwrap();

        assert_eq!(Vec::from_iter(files), ["maven/org/x.jar", "releases/a:b/ä 😀\t"]);
        assert!(read(END).unwrap().is_empty());
    }

    #[test]
    fn a_list_that_is_cut_off_or_not_understood_is_none_at_all() {
        let whole = blob("releases", "/a", 5, "aa", "");
        for text in [
            String::new(),
            whole.clone(),
            format!("{whole}creationTime\n{END}"),
            format!("x=1\n{whole}{END}"),
            format!("{}{END}", whole.replace("@Bucket.repo-name=releases\n", "")),
            format!("{}{END}", whole.replace("/a", "/\\u00")),
            format!("{}{END}", whole.replace("/a", "/\\q")),
        ] {
            assert!(read(&text).is_none(), "{text}");
        }
    }
}
