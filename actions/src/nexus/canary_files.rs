//! The files of canaries on the volume of Nexus: counts them, and removes those that Nexus has marked as deleted (X12).
//!
//! A compaction would also free the deleted files of users, so canaries in the users' blob stores are removed file by file. A file
//! counts as ours only if its properties name the canary repository, and the path of a canary or a nonce. Start reading at [`Volume`].

use std::time::Duration;

use backon::{ExponentialBuilder, Retryable};
use tokio::time::timeout;
use understudy_clients::nexus::canaries::BLOB_STORE;
use understudy_core::CanarySpace;

use super::blobs::{DIRECTORIES, END, MAX_MINUTES, is_in_own_store};
use crate::Site;
use crate::k8s::pods;
use crate::manifests::pvc_pods::PvcPods;

/// For one call in the pod.
const WITHIN: Duration = Duration::from_secs(600);

/// A measurement reads this many directories of each kind of blob store, whatever the size of the volume.
const SAMPLED: usize = 24;

const MINUTES_OF_A_DAY: usize = 24 * 60;

/// Their names must fit into a URL.
const DIRECTORIES_AT_ONCE: usize = 40;

/// Nexus may remove a file between the listing and the reading.
const RETRIES: ExponentialBuilder = ExponentialBuilder::new().with_max_times(3);

/// `$2`: `count`, `find` or `free`. `$3`: the canary repository. Then the directories. Prints the number of files.
///
/// `count` takes all canaries. `find` and `free` take those that are marked as deleted, and the second properties file, without content,
/// that Nexus 3.83 and later write for each of them. `free` removes the content before its properties, so that an interrupted call can be
/// repeated. Nexus writes to the directory of a minute only in that minute, so an old one is removed once it is empty.
const FILES: &str = r#"mode=$2 repository=$3; shift 3
old=$(find "$@" -maxdepth 0 -mmin +120 ! -name 'chap-*' 2>/dev/null)
files=$(for directory; do
    [ ! -d "$directory" ] || find "$directory" -maxdepth 1 -type f -name '*.properties' ! -name 'tmp$*' -exec awk -v mode="$mode" -v repository="$repository" '
        function finish() {
            if (in_repository && is_own) {
                content = substr(file, 1, length(file) - 10) "bytes"
                has_content = (getline line <content) >= 0
                close(content)
                if (mode == "count" || is_deleted || !has_content) { if (has_content) print content; print file }
            }
            in_repository = is_own = is_deleted = 0
        }
        FNR == 1 { finish(); file = FILENAME }
        $0 == "@Bucket.repo-name=" repository { in_repository = 1 }
        /^@BlobStore\.blob-name=\/?understudy(-at-b)?\/.+\/(canary-[0-9]+|nonce-[-0-9a-f]+)$/ { is_own = 1 }
        $0 == "deleted=true" { is_deleted = 1 }
        END { finish() }' {} + || exit
done) || exit
if [ "$mode" = free ] && [ -n "$files" ]; then
    printf '%s\n' "$files" | tr '\n' '\0' | xargs -0 rm -f || exit
    [ -z "$old" ] || printf '%s\n' "$old" | tr '\n' '\0' | xargs -0 rmdir 2>/dev/null
fi
printf '%s' "$files" | awk 'END { print NR }'"#;

/// Nexus 3.83 and later make a directory for each minute, and only the newest releases remove the empty ones. `$2`: our blob store.
const EMPTY_DIRECTORIES: &str = r#"for year in "$1/blobs/$2"/content/[0-9][0-9][0-9][0-9]; do
    [ ! -d "$year" ] || find "$year" -depth -type d -mmin +180 -exec rmdir {} + 2>/dev/null
done; true"#;

/// Nexus leaves the directory of a blob store that it has deleted. `$2`: our blob store.
const REMOVE_STORE: &str = r#"rm -rf "$1/blobs/$2""#;

/// All blocks, and all inodes.
const CAPACITY: &str = r#"stat -f -c '%b %c' "$1""#;

/// The data directory of a Nexus that runs. Each error says why a script did not run there.
pub struct Volume {
    pub client: kube::Client,
    pub namespace: String,
    /// The PVCs of that Nexus.
    pub claims: Vec<String>,
}

impl Volume {
    /// `None` if the pair has no PVC, or no access to the API server of `site`.
    pub(crate) fn at(site: &Site<'_>) -> Option<Self> {
        let (client, bundle) = (site.kube().ok()?.clone(), site.ctx.bundle().ok()?);
        let claims: Vec<String> = bundle.claim_names().map(str::to_owned).collect();
        (!claims.is_empty()).then(|| Self { client, namespace: bundle.namespace.clone(), claims })
    }

    /// How much the canaries of `repository` take.
    pub(crate) async fn measure(&self, repository: &str) -> Result<CanarySpace, String> {
        let (own, shared): (Vec<String>, Vec<String>) =
            self.directories().await?.into_iter().partition(is_in_own_store);
        let (in_own, in_shared) =
            (self.estimate("count", repository, &own).await?, self.estimate("count", repository, &shared).await?);
        let capacity = self.run(CAPACITY, &[]).await?;
        let mut totals = capacity.split_whitespace().map(|number| number.parse().unwrap_or(0));
        let files = in_own + in_shared;
        // Each of these files is smaller than a block.
        let mut percent = || (files * 100).checked_div(totals.next().unwrap_or(0)).unwrap_or(0).min(100);
        let (bytes_percent, inodes_percent) = (percent(), percent());
        Ok(CanarySpace { files, bytes_percent, inodes_percent, is_in_shared_store: in_shared > in_own })
    }

    async fn estimate(&self, mode: &str, repository: &str, directories: &[String]) -> Result<u64, String> {
        let sample: Vec<String> =
            directories.iter().step_by(directories.len().div_ceil(SAMPLED).max(1)).cloned().collect();
        if sample.is_empty() {
            return Ok(0);
        }
        Ok(self.files(mode, repository, &sample).await? * directories.len() as u64 / sample.len() as u64)
    }

    /// Removes the deleted canaries of `repository` from the users' blob stores. Returns the number of files. Safe to repeat.
    ///
    /// - `progress`: gets the number of directories that are done, and of all.
    ///
    /// # Errors
    /// If the pod of Nexus does not run the scripts.
    pub async fn free_deleted(&self, repository: &str, progress: &dyn Fn(usize, usize)) -> Result<u64, String> {
        let mut directories = self.directories().await?;
        directories.retain(|directory| !is_in_own_store(directory));
        // If a sample has no canary, reading every file is not worth it. Where each minute has its directory, only the last may have some.
        let has_none = async |some: &[String]| {
            (|| self.estimate("find", repository, some)).retry(RETRIES).await.map(|files| files == 0)
        };
        let last = &directories[directories.len().saturating_sub(MINUTES_OF_A_DAY)..];
        if has_none(&directories).await? && has_none(last).await? {
            return Ok(0);
        }
        let (mut freed, mut done) = (0, 0);
        for some in directories.chunks(DIRECTORIES_AT_ONCE) {
            freed += (|| self.files("free", repository, some)).retry(RETRIES).await?;
            done += some.len();
            progress(done, directories.len());
        }
        Ok(freed)
    }

    /// Removes the directory of the canaries' blob store, which Nexus must have deleted before.
    ///
    /// # Errors
    /// If the pod of Nexus does not run the script.
    pub async fn remove_own_store(&self) -> Result<(), String> {
        self.run(REMOVE_STORE, &[BLOB_STORE]).await.map(drop)
    }

    pub(crate) async fn remove_empty_directories(&self) -> Result<(), String> {
        self.run(EMPTY_DIRECTORIES, &[BLOB_STORE]).await.map(drop)
    }

    async fn files(&self, mode: &str, repository: &str, directories: &[String]) -> Result<u64, String> {
        let arguments: Vec<&str> =
            [mode, repository].into_iter().chain(directories.iter().map(String::as_str)).collect();
        self.run(FILES, &arguments).await?.trim().parse().map_err(|_| "its blob store is not as expected".into())
    }

    /// The directories that hold blobs, in the order of their names.
    async fn directories(&self) -> Result<Vec<String>, String> {
        let listed = self.run(DIRECTORIES, &[&MAX_MINUTES.to_string()]).await?;
        let listed = listed.strip_suffix(END).ok_or("its blob store is not as expected")?;
        let mut all: Vec<String> =
            listed.split_terminator('\0').filter(|one| holds_blobs(one)).map(str::to_owned).collect();
        all.sort_unstable();
        Ok(all)
    }

    pub(super) async fn run(&self, script: &str, arguments: &[&str]) -> Result<String, String> {
        let all = pods::list(&self.client, &self.namespace).await.map_err(|error| error.to_string())?;
        let pods = PvcPods::sort(all, self.claims.iter().map(String::as_str), None);
        let shell = pods.shell().ok_or("no pod of Nexus runs here")?;
        let output = timeout(WITHIN, shell.run(&self.client, script, arguments)).await;
        let output = output.map_err(|_late| format!("no answer within {WITHIN:?}"))??;
        String::from_utf8(output).map_err(|error| error.to_string())
    }
}

/// Whether it is `vol-NN/chap-NN`, or that of one minute. Elsewhere, users may choose the names of files.
fn holds_blobs(directory: &str) -> bool {
    let Some((_, below)) = directory.split_once("/content/") else { return false };
    let shape = below.replace(|letter: char| letter.is_ascii_digit(), "9");
    matches!(shape.as_str(), "vol-99/chap-99" | "9999/99/99/99/99") && !directory.contains(char::is_control)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;
    use std::fs::{File, create_dir_all, write};
    use std::path::Path;
    use std::process::Command;
    use std::time::SystemTime;

    use super::*;

    const CHAPTER: &str = "blobs/my store/content/vol-01/chap-02";
    const MINUTE: &str = "blobs/my store/content/2026/12/27/13/45";

    #[test]
    fn only_canaries_that_nexus_has_deleted_are_freed() {
        let data = tempfile::tempdir().unwrap();
        for (directory, name, repository, path, more) in [
            (CHAPTER, "deleted", "dr-canary", "/understudy/nexus/sh/canary-1", "deleted=true\n"),
            (CHAPTER, "live", "dr-canary", "/understudy/nexus/sh/canary-2", ""),
            (CHAPTER, "of-a-user", "dr-canary", "/understudy/0.4.0/canary-1.deb", "deleted=true\n"),
            (CHAPTER, "elsewhere", "dr-canary-2", "/understudy/nexus/sh/canary-1", "deleted=true\n"),
            (MINUTE, "at-standby", "dr-canary", "understudy-at-b/nexus/sh/canary-1", "deleted=true\n"),
            (MINUTE, "copy", "dr-canary", "/understudy/nexus/sh/canary-1", ""),
        ] {
            let directory = data.path().join(directory);
            create_dir_all(&directory).unwrap();
            let properties = format!("#date\n{more}@BlobStore.blob-name={path}\n@Bucket.repo-name={repository}\n");
            write(directory.join(format!("{name}.properties")), properties).unwrap();
            if name != "copy" {
                write(directory.join(format!("{name}.bytes")), "").unwrap();
            }
        }
        age(&data.path().join(MINUTE));
        let directories = [CHAPTER, MINUTE].map(|one| data.path().join(one).display().to_string());
        let files = |mode| run(FILES, data.path(), &[mode, "dr-canary", &directories[0], &directories[1]]);

        assert_eq!(["count", "find", "free", "free", "count"].map(files), ["7", "5", "5", "0", "2"]);

        let left = std::fs::read_dir(data.path().join(CHAPTER)).unwrap();
        let left: Vec<String> = left.map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect();
        let blobs: BTreeSet<&str> = left.iter().filter_map(|name| name.split('.').next()).collect();
        assert_eq!((Vec::from_iter(blobs), left.len()), (vec!["elsewhere", "live", "of-a-user"], 6));
        assert!(!data.path().join(MINUTE).exists());
    }

    #[test]
    fn only_old_and_empty_directories_of_our_own_store_are_removed() {
        let data = tempfile::tempdir().unwrap();
        let minute = |store: &str, n: u8| data.path().join(format!("blobs/{store}/content/2026/12/27/13/{n:02}"));
        let all = [minute(BLOB_STORE, 1), minute(BLOB_STORE, 2), minute("default", 1), minute(BLOB_STORE, 3)];
        all.iter().for_each(|directory| create_dir_all(directory).unwrap());
        write(all[1].join("a.bytes"), "").unwrap();
        all[..3].iter().for_each(|directory| age(directory));

        run(EMPTY_DIRECTORIES, data.path(), &[BLOB_STORE]);

        assert_eq!(all.map(|directory| directory.exists()), [false, true, true, true]);
    }

    #[test]
    fn directories_whose_names_users_choose_are_left_out() {
        let holds = |below: &str| holds_blobs(&format!("/nexus-data/blobs/default/content/{below}"));

        assert_eq!(["vol-01/chap-47", "2027/01/03/09/10"].map(holds), [true, true]);
        assert_eq!(["vol-01", "2027/01/03", "directpath/content/vol-01/chap-01"].map(holds), [false; 3]);
    }

    fn age(path: &Path) {
        File::open(path).unwrap().set_modified(SystemTime::now() - Duration::from_secs(86_400)).unwrap();
    }

    fn run(script: &str, data: &Path, arguments: &[&str]) -> String {
        let ended = Command::new("sh").args(["-c", script, "sh"]).arg(data).args(arguments).output().unwrap();
        assert!(ended.status.success(), "{ended:?}");
        String::from_utf8(ended.stdout).unwrap().trim().to_owned()
    }
}
