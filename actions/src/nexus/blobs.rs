//! Lists recent uploads from the blob store of Nexus, where each blob has a properties file with its repository and
//! path.
//!
//! Nexus' API returns ten files at a time and slows down as they grow: 45 s for 3,000 files. It is only used if the
//! blob store cannot be read. Start reading at [`since`].

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use backon::{ExponentialBuilder, Retryable};
use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use tokio::time::{Instant, timeout};
use understudy_clients::clock;
use understudy_clients::nexus::{Asset, Checksum};
use understudy_core::Note;
use understudy_core::note::FROZEN;

use crate::context::estimate::Estimate;
use crate::context::json_note;
use crate::k8s::pod_shell::Shell;
use crate::k8s::pods;
use crate::{Context, Site};

/// For one call. None reads more than the directories of the blob store, or the files of [`DIRECTORIES_AT_ONCE`].
const WITHIN: Duration = Duration::from_secs(600);

/// With five million files, a directory holds 5,000: a blob and its properties each.
pub(super) const DIRECTORIES_AT_ONCE: usize = 20;

/// The first call may also fail for good, such as without `find`.
const FIRST_RETRIES: ExponentialBuilder = ExponentialBuilder::new().with_max_times(2);

/// For about five minutes.
const RETRIES: ExponentialBuilder =
    ExponentialBuilder::new().with_max_delay(Duration::from_secs(60)).with_max_times(10);

/// Marks the end of a complete list.
pub(super) const END: &str = "#end\n";

/// The directories that have got a file in the last `$2` minutes. It does not enter those that hold only blobs: `chap-NN`, or in newer
/// releases of Nexus one for each minute. Only root may read `lost+found`.
pub(super) const DIRECTORIES: &str = r#"find "$1" -path "$1/lost+found" -prune -o -type d -path '*/content/*' \( -mmin "-$2" -print0 -o -type d \) \
    \( -path '*/content/vol-[0-9][0-9]/chap-[0-9][0-9]' -o -path '*/content/[0-9][0-9][0-9][0-9]/??/??/??/??' \) -prune && echo '#end'"#;

/// The properties that were written in the last `$2` minutes, in the directories from `$3` on. `tmp$…` belongs to uploads in progress.
const PROPERTIES: &str = r#"minutes=$2; shift 2
for directory; do
    [ ! -d "$directory" ] ||
        find "$directory" -maxdepth 1 -type f -name '*.properties' ! -name 'tmp$*' -mmin "-$minutes" -exec cat {} + || exit
done; echo '#end'"#;

/// The note of [`Searched`], which is written this often.
const SEARCHED: Note<Searched> = json_note("searched");
const NOTED_EVERY: Duration = Duration::from_secs(60);

/// No more directories with new files are noted, which keeps the note small.
const MAX_NOTED: usize = 400;

/// How far a search has come. It resumes with the directories that had new files, and those that it has not reached.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
struct Searched {
    /// The last directory that is done, in the order of their names.
    until: String,
    with_new_files: BTreeSet<String>,
    has_canary: bool,
}

impl Searched {
    fn rest<'a>(&self, directories: impl Iterator<Item = &'a str>) -> Vec<&'a str> {
        let rest = directories.filter(|name| *name > self.until.as_str() || self.with_new_files.contains(*name));
        rest.collect::<BTreeSet<_>>().into_iter().collect()
    }
}

/// Which search of a step it is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Search {
    /// It may take long, so it resumes after a restart. It must find a canary, or the blob store is elsewhere.
    First,
    /// A short one, after the first has found the blob store on the volume.
    Again,
}

/// Paths by repository. Some files may have been deleted since.
pub(crate) type Files = BTreeMap<String, Vec<Asset>>;

/// One content of a file.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Blob {
    pub repository: String,
    pub path: String,
    pub created: Timestamp,
    pub sha1: Option<String>,
}

/// Whether the file at `path` is one of the daemon's own.
pub(crate) fn is_canary(path: &str) -> bool {
    path.starts_with("understudy/")
}

/// The files that were written at `site` since the two sites diverged, by our clock.
///
/// - `is_new`: whether a blob was created since then, by the clock of Nexus. A download rewrites the properties of an old one.
///
/// # Errors
/// Why the blob store cannot be read.
pub(crate) async fn since(
    ctx: &Context,
    site: &Site<'_>,
    diverged: Timestamp,
    is_new: impl Fn(Timestamp) -> bool,
    search: Search,
) -> Result<Files, String> {
    let bundle = ctx.bundle().map_err(|error| error.to_string())?;
    let client = site.kube().map_err(|error| error.to_string())?;
    let canaries = &ctx.nexus().map_err(|error| error.to_string())?.canary_repository;
    let bundle = &bundle;
    let run = |script: &'static str, directories: Vec<String>| async move {
        // The pod may be replaced between two calls.
        let all = pods::list(client, &bundle.namespace).await.map_err(|error| error.to_string())?;
        let shell = Shell::of(&all, bundle.claim_names()).ok_or("no pod of Nexus runs here")?;
        // `find` counts back from its own start, which may be at the end of this call.
        let minutes = clock::timestamp().duration_since(diverged).as_mins().unsigned_abs() + WITHIN.as_secs() / 60 + 2;
        let arguments: Vec<String> = [minutes.to_string()].into_iter().chain(directories).collect();
        let arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();
        let listed = timeout(WITHIN, shell.run(client, script, &arguments)).await;
        let listed = listed.map_err(|_late| format!("its blob store was not listed within {WITHIN:?}"))??;
        String::from_utf8(listed).map_err(|error| error.to_string())
    };
    let is_first = search == Search::First;
    let unexpected = "its blob store is not as expected";
    let directories = (|| run(DIRECTORIES, Vec::new())).retry(FIRST_RETRIES).await?;
    // Only a Nexus that was read-only has nothing new in the directories that are done.
    let searched = ctx.noted(SEARCHED).map_err(|error| error.to_string())?;
    let mut searched = searched.filter(|_| is_first && ctx.has_noted(ctx.input.step, FROZEN)).unwrap_or_default();
    let directories = searched.rest(directories.strip_suffix(END).ok_or(unexpected)?.split_terminator('\0'));
    let all = directories.len() as u64;
    let estimate = Estimate::since(0);
    let mut noted_at = Instant::now();
    let mut blobs = Vec::new();
    let mut done = 0;
    for some in directories.chunks(DIRECTORIES_AT_ONCE) {
        ctx.gate.progress(format!("{done} of {all} directories searched for uploads{}", estimate.time_left(done, all)));
        // Nexus' own list would take far longer than waiting for a link or a pod.
        let list = || run(PROPERTIES, some.iter().map(|&name| name.to_owned()).collect());
        let text = list.retry(RETRIES).await?;
        let found = text.strip_suffix(END).and_then(parse).ok_or(unexpected)?;
        let is_ours = |blob: &Blob| blob.repository == *canaries && is_canary(&blob.path);
        searched.has_canary |= found.iter().any(is_ours);
        let before = blobs.len();
        blobs.extend(found.into_iter().filter(|blob| is_new(blob.created) && !is_ours(blob)));
        searched.with_new_files.extend(some.iter().filter(|_| blobs.len() > before).map(|&name| name.to_owned()));
        searched.until = searched.until.max(some.last().map_or_else(String::new, |&name| name.to_owned()));
        done += some.len() as u64;
        if is_first && noted_at.elapsed() >= NOTED_EVERY && searched.with_new_files.len() <= MAX_NOTED {
            // Without the note the search only starts earlier.
            drop(ctx.note(SEARCHED, &searched).await);
            noted_at = Instant::now();
        }
    }
    // The canary probe uploads all the time. If no canary is found, uploads go to another blob store.
    (searched.has_canary || !is_first)
        .then(|| newest(blobs))
        .ok_or_else(|| "its blob store is not on the volume of Nexus".into())
}

/// The newest content of each file: an older one may still be there.
fn newest(blobs: Vec<Blob>) -> Files {
    let mut newest = BTreeMap::<(String, String), (Timestamp, Option<String>)>::new();
    for Blob { repository, path, created, sha1 } in blobs {
        let content = (created, sha1);
        let known = newest.entry((repository, path)).or_insert_with(|| content.clone());
        if known.0 < content.0 {
            *known = content;
        }
    }
    let mut files = Files::new();
    for ((repository, path), (created, sha1)) in newest {
        let checksum = Checksum { sha1, sha256: None };
        let file = Asset { path, checksum, last_modified: None, blob_created: Some(created), file_size: None };
        files.entry(repository).or_default().push(file);
    }
    files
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

    fn read(text: &str) -> Option<Files> {
        text.strip_suffix(END).and_then(parse).map(newest)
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
        let files = read(&run(PROPERTIES, data.path(), &[&["5", "/removed/since"], &directories[..]].concat()));

        assert!(!listed.contains("chap-03"), "{listed}");
        let paths: Vec<String> = files.unwrap()["releases"].iter().map(|file| file.path.clone()).collect();
        assert_eq!(paths, ["by-date", "new", "odd"]);
    }

    #[test]
    fn a_search_resumes_with_the_directories_that_had_new_files_and_those_after_the_last() {
        let searched = Searched { until: "c".into(), with_new_files: ["a".into()].into(), has_canary: true };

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
    fn each_file_has_its_newest_content_and_deleted_ones_are_left_out() {
        let text = [
            blob("releases", "/a\\:b/\\u00e4 \\ud83d\\ude00\\t", 5, "aa", ""),
            blob("releases", "/twice", 7, "new", ""),
            blob("releases", "/twice", 6, "old", ""),
            blob("releases", "/gone", 9, "cc", "deleted=true\n"),
            blob("maven", "org/x.jar", 9, "dd", ""),
            END.into(),
        ]
        .concat();

        let files = read(&text).unwrap();

        let told = |repository: &str| -> Vec<(String, String)> {
            files[repository].iter().map(|file| (file.path.clone(), file.checksum.sha1.clone().unwrap())).collect()
        };
        assert_eq!(told("releases"), [("a:b/ä 😀\t".into(), "aa".into()), ("twice".into(), "new".into())]);
        assert_eq!((told("maven"), files.len()), (vec![("org/x.jar".into(), "dd".into())], 2));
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
