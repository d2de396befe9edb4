//! Lists the artifacts that a snapshot of XFS has damaged.
//!
//! The first download of a blob in 12 hours makes Nexus 3.76 replace its properties file without a flush. In a snapshot of XFS that
//! file may then be empty, and Nexus answers 500. A sync before the snapshot does not prevent it, because downloads go on. The content is
//! intact, and its SHA-1 leads to the name. Start reading at [`App::list_empty_properties`].

use std::time::Duration;

use tokio::time::timeout;
use understudy_clients::clock::wall_ms;
use understudy_clients::nexus::assets::Asset;

use super::blobs::{DIRECTORIES, DIRECTORIES_AT_ONCE, END};
use super::copier::on_one_line;
use crate::context::state_file::save;
use crate::manifests::bundle::{Bundle, Claim};
use crate::manifests::ceph_csi::has_xfs;
use crate::nexus::App;
use crate::{Context, StepError};

/// For the whole search.
const WITHIN: Duration = Duration::from_secs(120);

/// Files that were replaced this many minutes before the snapshot are on the disk, whatever the clocks of the sites say.
const FLUSHED_MINUTES: u64 = 15;

/// The warning names this many. The file has all.
const NAMED: usize = 10;

/// The file of the run that lists them.
const LIST: &str = "damaged-artifacts.txt";

/// The SHA-1 and the path of each blob with an empty properties file, in the directories from `$2` on.
const EMPTY: &str = r#"shift
for directory; do
    find "$directory" -maxdepth 1 -type f -name '*.properties' ! -name 'tmp$*' -size 0 | while read -r file; do
        blob=${file%.properties}.bytes
        [ ! -s "$blob" ] || sha1sum "$blob" || exit
    done || exit
done"#;

/// After a failover, for its report. Users are served already, so nothing here fails the run.
pub(crate) async fn report(ctx: &Context) {
    let Some(bundle) = ctx.bundle().ok().filter(|bundle| on_xfs(bundle).next().is_some()) else { return };
    let listed = async { ctx.local().app().await?.list_empty_properties(ctx, &bundle).await };
    if let Err(error) = listed.await {
        let why = error.with_causes();
        drop(ctx.warn(Some("search"), format!("the search for damaged artifacts is incomplete: {why}")).await);
    }
}

fn on_xfs(bundle: &Bundle) -> impl Iterator<Item = &Claim> {
    bundle.claims.iter().filter(|claim| has_xfs(&claim.volume.object))
}

impl App<'_> {
    /// Warns of the damaged artifacts on those volumes of `bundle` that have XFS, and lists them in a file of the run.
    pub(crate) async fn list_empty_properties(&self, ctx: &Context, bundle: &Bundle) -> Result<(), StepError> {
        if on_xfs(bundle).next().is_none() {
            return Ok(());
        }
        ctx.may_wait("damaged", WITHIN).await?;
        ctx.gate.progress("searching for artifacts that the snapshot has damaged".into());
        let mut damaged = Vec::new();
        let searched = timeout(WITHIN, self.search(ctx, bundle, &mut damaged)).await;
        if let Err(why) = searched.unwrap_or_else(|_late| Err(format!("no answer within {WITHIN:?}"))) {
            ctx.warn(Some("search"), format!("the search for damaged artifacts is incomplete: {why}")).await?;
        }
        if damaged.is_empty() {
            return Ok(());
        }
        damaged.sort_unstable();
        damaged.dedup();
        let path = ctx.folder_of(ctx.input.run.as_str()).join(LIST);
        save(&path, &format!("{}\n", damaged.join("\n")))?;
        let warning = format!(
            "{} artifacts cannot be downloaded at {}, because XFS had not written their properties, such as {}. They are listed in {}",
            damaged.len(),
            self.site.name(),
            damaged[..damaged.len().min(NAMED)].join(", "),
            path.display()
        );
        ctx.warn(Some("damaged"), warning).await.map(drop)
    }

    async fn search(&self, ctx: &Context, bundle: &Bundle, damaged: &mut Vec<String>) -> Result<(), String> {
        let client = self.site.kube().map_err(|error| error.to_string())?;
        let pods = bundle.read_pods(client).await.map_err(|error| error.to_string())?;
        let snapshot_ms = ctx.input.points.iter().filter_map(|point| point.source_time_ms).min().unwrap_or_default();
        let minutes = (wall_ms().abs_diff(snapshot_ms) / 60_000 + FLUSHED_MINUTES).to_string();
        for Claim { claim, .. } in on_xfs(bundle) {
            let shell = pods.shell_on(&claim.name).ok_or("no pod of Nexus runs here")?;
            let listed = shell.run(client, DIRECTORIES, &[&minutes]).await?;
            let listed = String::from_utf8_lossy(&listed);
            let listed = listed.strip_suffix(END).ok_or("its blob store is not as expected")?;
            for some in listed.split_terminator('\0').collect::<Vec<_>>().chunks(DIRECTORIES_AT_ONCE) {
                let found = shell.run(client, EMPTY, some).await?;
                for (sha1, blob) in String::from_utf8_lossy(&found).lines().filter_map(|line| line.split_once("  ")) {
                    damaged.extend(self.names_of(sha1, blob).await.iter().map(|name| on_one_line(name)));
                }
            }
        }
        Ok(())
    }

    /// The artifacts with this content that Nexus cannot serve; or else the path of the blob.
    async fn names_of(&self, sha1: &str, blob: &str) -> Vec<String> {
        let mut names = Vec::new();
        for name in self.api.search(&[("sha1", sha1)]).await.unwrap_or_default().iter().map(Asset::name) {
            if self.api.known(&name).await.is_err() {
                names.push(name);
            }
        }
        if names.is_empty() { vec![blob.to_owned()] } else { names }
    }
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;

    #[test]
    fn only_a_blob_with_content_and_empty_properties_is_found() {
        let data = tempfile::tempdir().unwrap();
        let directory = data.path().join("my store/content/vol-01/chap-02");
        std::fs::create_dir_all(&directory).unwrap();
        for (name, properties, content) in
            [("damaged", "", "one\n"), ("intact", "#", "x"), ("unwritten", "", ""), ("tmp$upload", "", "x")]
        {
            std::fs::write(directory.join(format!("{name}.properties")), properties).unwrap();
            std::fs::write(directory.join(format!("{name}.bytes")), content).unwrap();
        }

        let ended = Command::new("sh").args(["-c", EMPTY, "sh"]).arg(data.path()).arg(&directory).output().unwrap();

        let expected = format!("c7059bb19433cc3cabaa6236c83d56668a843dd2  {}/damaged.bytes\n", directory.display());
        assert_eq!((ended.status.code(), String::from_utf8(ended.stdout).unwrap()), (Some(0), expected));
    }
}
