//! Lists recent uploads from the blob store of Nexus, where each blob has a properties file with its repository and
//! path.
//!
//! Nexus' API returns ten files at a time and slows down as they grow: 45 s for 3,000 files. It is only used if the
//! blob store cannot be read. Start reading at [`since`].

use std::collections::BTreeMap;
use std::time::Duration;

use jiff::Timestamp;
use tokio::time::timeout;
use understudy_clients::nexus::{Asset, Checksum};

use crate::Site;
use crate::k8s::pod_shell::Shell;
use crate::k8s::pods;

/// Enough for several hundred thousand files.
const WITHIN: Duration = Duration::from_secs(300);

/// Marks the end of a complete list.
const END: &str = "#end\n";

/// `$2`: a number of minutes. Only root may read `lost+found`, and `tmp$…` belongs to uploads that are in progress.
const LIST: &str = r#"find "$1" -path "$1/lost+found" -prune -o \
    -path '*/content/*' -name '*.properties' ! -name 'tmp$*' -mmin "-$2" -exec cat {} + && echo '#end'"#;

/// Paths by repository. Some files may be older, and some may have been deleted since.
pub(crate) type Files = BTreeMap<String, Vec<Asset>>;

/// One content of a file.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Blob {
    pub repository: String,
    pub path: String,
    pub created: Timestamp,
    pub sha1: Option<String>,
}

/// Whether it is one of the daemon's own.
pub(crate) fn is_canary(file: &Asset) -> bool {
    file.path.starts_with("understudy/")
}

/// The files that were written at `site` since the two sites diverged.
///
/// # Errors
/// Why the blob store cannot be read.
pub(crate) async fn since(site: &Site<'_>, diverged: Timestamp) -> Result<Files, String> {
    let ctx = site.ctx;
    let bundle = ctx.bundle().map_err(|error| error.to_string())?;
    let client = site.kube().map_err(|error| error.to_string())?;
    let all = pods::list(client, &bundle.namespace).await.map_err(|error| error.to_string())?;
    let shell = Shell::of(&all, bundle.claim_names()).ok_or("no pod of Nexus runs here")?;
    let minutes = Timestamp::now().duration_since(diverged).as_mins() + 2;
    let listed = timeout(WITHIN, shell.run(client, LIST, &minutes.to_string())).await;
    let listed = listed.map_err(|_late| format!("its blob store was not listed within {WITHIN:?}"))??;
    let text = String::from_utf8(listed).map_err(|error| error.to_string())?;
    let files = read(&text).ok_or("its blob store is not as expected")?;
    // The canary probe uploads all the time. If no canary is found, uploads go to another blob store.
    let canaries = files.get(&ctx.nexus().map_err(|error| error.to_string())?.canary_repository);
    match canaries.is_some_and(|files| files.iter().any(is_canary)) {
        true => Ok(files),
        false => Err("its blob store is not on the volume of Nexus".into()),
    }
}

/// The newest content of each file in the output of [`LIST`].
fn read(text: &str) -> Option<Files> {
    let text = text.strip_suffix(END)?;
    // An older content of the same file may still be there.
    let mut newest = BTreeMap::<(String, String), (Timestamp, Option<String>)>::new();
    for Blob { repository, path, created, sha1 } in parse(text)? {
        let content = (created, sha1);
        let known = newest.entry((repository, path)).or_insert_with(|| content.clone());
        if known.0 < content.0 {
            *known = content;
        }
    }
    let mut files = Files::new();
    for ((repository, path), (created, sha1)) in newest {
        let checksum = Checksum { sha1, sha256: None };
        let file = Asset { path, checksum, last_modified: None, blob_created: Some(created) };
        files.entry(repository).or_default().push(file);
    }
    Some(files)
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
    use super::*;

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
