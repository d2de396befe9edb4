//! What a drill reads beyond the checks of a failover: the whole file system of the clone, and a random sample of the artifacts.
//!
//! The kernel verifies each directory and inode when it is read. Each sampled blob is downloaded from Nexus, and compared with the SHA-1
//! that was stored at its upload. Start reading at [`App::read_sample`].

use std::time::Duration;

use futures::{StreamExt, stream};
use http::StatusCode;
use tokio::time::{Instant, timeout, timeout_at};
use understudy_clients::nexus::{NexusApi, NexusError};

use super::blobs::{self, Blob};
use crate::k8s::call::shortened;
use crate::manifests::bundle::Bundle;
use crate::nexus::App;
use crate::{Context, StepError};

/// If 0.5 % of the blobs are damaged, a sample of this size has one of them in 99 of 100 drills.
const MAX_SAMPLE: usize = 1000;

/// An upload that was under way at the recovery point leaves an empty file.
const MAX_UPLOADS_IN_SAMPLE: usize = 3;

const PARALLEL_DOWNLOADS: usize = 4;

/// For the answer of the script after its own time limit.
const GRACE: Duration = Duration::from_secs(60);

/// An upload from so shortly before the recovery point may be incomplete: the clocks of the sites differ.
const RECENT_MS: i64 = 60_000;

/// `$2`: seconds and sample size. `-size` makes `find` read each inode. The blob folders are read in random order, so that a walk
/// that runs out of time covers others in each drill. They are `vol-NN`, or from Nexus 3.83 on one for each day. Nexus is running, so
/// files come and go. Its temporary files are of uploads that were under way, and may hold anything. Canaries are not sampled.
const WALK: &str = r##"cd "$1" || exit
seconds=${2% *} most=${2#* }
for tool in find awk timeout; do command -v $tool >/dev/null || { echo "the image has no $tool" >&2; exit 1; }; done
export LC_ALL=C; set -f; IFS='
'
folders=$(timeout "$seconds" find . -xdev -path '*/content/[0-9][0-9][0-9][0-9]/??/??' -prune -print -o \
  -path '*/content/*' ! -path '*/content/[0-9][0-9][0-9][0-9]' ! -path '*/content/[0-9][0-9][0-9][0-9]/??' -prune -print 2>/dev/null |
  awk 'BEGIN { srand() } { print rand(), $0 }' | sort | cut -d' ' -f2-)
{ timeout "$seconds" find . $folders -xdev -path '*/content' -prune -o \( -size +0 -o -name '*.properties' \) -print
  [ $? -gt 1 ] || echo '#end'; } 2>&1 | awk -v most="$most" '
  BEGIN { srand() }
  /find: / { if (!/No such file|Permission denied/ && errors++ == 0) print "#error " $0; next }
  /^#end$/ { whole = 1; next }
  { files++ }
  /\/content\/.*\.properties$/ && !/\/tmp\$|\/content\/tmp\/|\/blobs\/understudy-canaries\// { n = ++blobs; if (n > most) n = int(rand() * blobs) + 1; if (n <= most) kept[n] = $0 }
  END { print "#walked", files + 0, blobs + 0, errors + 0, whole + 0; for (n in kept) print kept[n] }' |
while read -r line; do
  case $line in "#"*) echo "$line";; *) echo "#blob $line"; cat "$line" 2>/dev/null; echo;; esac
done"##;

/// What [`WALK`] has found.
#[derive(Debug, Default, PartialEq, Eq)]
struct Walk {
    /// Files and directories that are not empty.
    entries: u64,
    blobs: u64,
    is_complete: bool,
    /// The first sign of a damaged file system.
    damage: Option<String>,
    /// Sampled blobs whose properties file is empty.
    empty: usize,
    sample: Vec<Blob>,
}

#[derive(Debug, PartialEq, Eq)]
enum Download {
    Intact(u64),
    Damaged(String),
    /// Deleted, replaced, too recent, or not served as it is stored.
    LeftOut,
    /// Nexus gave no answer that says anything about the content.
    Failed(String),
}

/// The results of the downloads.
#[derive(Debug, Default)]
struct Downloads {
    intact: usize,
    bytes: u64,
    damaged: Vec<String>,
    failed: Vec<String>,
}

impl App<'_> {
    /// Reads for at most `clone.drill_reads_for`, and returns how much.
    ///
    /// # Errors
    /// [`StepError::Permanent`] if the file system or an artifact is damaged.
    pub(crate) async fn read_sample(&self, ctx: &Context, bundle: &Bundle) -> Result<String, StepError> {
        let began = Instant::now();
        let budget = ctx.pair.clone.drill_reads_for.0;
        if budget.is_zero() {
            return Ok("no sample was read: clone.drill_reads_for is 0".into());
        }
        ctx.may_wait("sample", budget + GRACE).await?;
        ctx.gate.progress("reading every directory and inode of the clone".into());
        let read = match walk(ctx, bundle, budget / 2).await {
            Ok(walk) => judge(ctx, &self.api, walk, began + budget).await?,
            Err(why) => {
                ctx.warn(Some("sample"), format!("the file system and the artifacts were not read: {why}")).await?
            }
        };
        self.list_empty_properties(ctx, bundle).await?;
        Ok(read)
    }
}

async fn walk(ctx: &Context, bundle: &Bundle, within: Duration) -> Result<Walk, String> {
    let client = ctx.standby().map_err(|error| error.to_string())?;
    let pods = bundle.read_pods(client).await.map_err(|error| error.to_string())?;
    let count = bundle.claims.len().max(1);
    let within = within / u32::try_from(count).unwrap_or(u32::MAX);
    let argument = format!("{} {}", within.as_secs().max(1), MAX_SAMPLE / count);
    let mut sum = Walk { is_complete: true, ..Walk::default() };
    for claim in bundle.claim_names() {
        let shell = pods.shell_on(claim).ok_or("no pod of Nexus runs on the clone")?;
        let output = timeout(within + GRACE, shell.run(client, WALK, &[&argument])).await;
        let output = output.map_err(|_late| format!("no answer within {:?}", within + GRACE))??;
        sum.add(Walk::read(&String::from_utf8_lossy(&output)).ok_or("its blob store is not as expected")?);
    }
    Ok(sum)
}

impl Walk {
    fn add(&mut self, other: Self) {
        self.entries += other.entries;
        self.blobs += other.blobs;
        self.is_complete &= other.is_complete;
        self.damage = self.damage.take().or(other.damage);
        self.empty += other.empty;
        self.sample.extend(other.sample);
    }

    fn read(output: &str) -> Option<Self> {
        let mut parts = output.split("\n#blob ");
        let head = parts.next()?;
        let line = |prefix: &str| head.lines().find_map(|line| line.strip_prefix(prefix));
        let numbers: Vec<u64> = line("#walked ")?.split(' ').map(|word| word.parse().ok()).collect::<Option<_>>()?;
        let &[entries, blobs, errors, whole] = numbers.as_slice() else { return None };
        let damage = line("#error ").map(|first| format!("{errors} entries cannot be read ({})", shortened(first)));
        let mut walk = Self { entries, blobs, is_complete: whole == 1, damage, ..Self::default() };
        for (path, properties) in parts.map(|part| part.split_once('\n').unwrap_or((part, ""))) {
            if properties.contains('\0') {
                walk.damage.get_or_insert_with(|| format!("{} has zeros in place of its text", shortened(path)));
            }
            walk.empty += usize::from(properties.trim().is_empty());
            walk.sample.extend(blobs::parse(properties.trim_end_matches('\n')).into_iter().flatten());
        }
        Some(walk)
    }
}

async fn judge(ctx: &Context, api: &NexusApi, walk: Walk, deadline: Instant) -> Result<String, StepError> {
    let Walk { entries, blobs, is_complete, damage, empty, sample } = walk;
    if let Some(damage) = damage {
        return Err(StepError::permanent(format!(
            "the file system of the clone is damaged: {damage}. See docs/on-call.md, \"A damaged file system\""
        )));
    }
    let point_ms = ctx.input.points.iter().filter_map(|point| point.source_time_ms).min().unwrap_or(i64::MAX);
    let Downloads { intact, bytes, damaged, failed } =
        download(ctx, api, sample, point_ms.saturating_sub(RECENT_MS), deadline).await?;
    if let Some(first) = damaged.first() {
        return Err(StepError::permanent(format!(
            "{} of {} artifacts that were chosen at random are damaged on the clone, such as {first}. Download it at {}: if it is damaged \
             there too, restore it from a backup",
            damaged.len(),
            intact + damaged.len(),
            ctx.active_site()
        )));
    }
    if let Some(first) = failed.first() {
        let warning = format!("{} artifacts of the sample could not be downloaded, such as {first}", failed.len());
        ctx.warn(Some("sample"), warning).await?;
    }
    if empty > MAX_UPLOADS_IN_SAMPLE {
        let warning = format!(
            "{empty} blobs of the sample have an empty properties file, so Nexus on the clone cannot serve them"
        );
        ctx.warn(Some("blobs"), warning).await?;
    }
    let walked = match is_complete {
        true => format!("all {entries} files and directories can be read"),
        false => format!(
            "the first {entries} files and directories can be read, and clone.drill_reads_for left no time for the rest"
        ),
    };
    Ok(format!(
        "{walked}; {intact} of {blobs} blobs, chosen at random, were downloaded and are intact ({} MiB)",
        bytes >> 20
    ))
}

async fn download(
    ctx: &Context,
    api: &NexusApi,
    mut sample: Vec<Blob>,
    synced_ms: i64,
    deadline: Instant,
) -> Result<Downloads, StepError> {
    let listed = api.repositories().await;
    let listed = listed.map_err(|error| StepError::transient("failed to list the repositories").because(error))?;
    // An isolated Nexus waits for the origin of a cached file.
    sample.retain(|blob| listed.iter().any(|one| one.name == blob.repository && !one.is_fetching()));
    let total = sample.len();
    let mut found = Downloads::default();
    let downloads = sample.into_iter().map(|blob| download_one(api, blob, synced_ms));
    let mut downloads = stream::iter(downloads).buffer_unordered(PARALLEL_DOWNLOADS).enumerate();
    while let Ok(Some((n, result))) = timeout_at(deadline, downloads.next()).await {
        if n % 100 == 0 {
            ctx.gate.progress(format!("downloading a sample of the artifacts: {n} of {total}"));
        }
        match result {
            Download::Intact(bytes) => {
                found.intact += 1;
                found.bytes += bytes;
            }
            Download::Damaged(what) => found.damaged.push(what),
            Download::Failed(why) => found.failed.push(why),
            Download::LeftOut => {}
        }
    }
    Ok(found)
}

async fn download_one(api: &NexusApi, blob: Blob, synced_ms: i64) -> Download {
    let artifact = format!("{}/{}", blob.repository, blob.path);
    let mut fault = String::new();
    // A broken connection looks like lost content.
    for _ in 0..2 {
        fault = match api.download(&artifact, u64::MAX).await {
            Ok(found) if Some(&found.sha1) == blob.sha1.as_ref() => return Download::Intact(found.bytes),
            Ok(_) => "its content is not the one that was uploaded".to_owned(),
            Err(NexusError::Broken { .. }) => "its content is lost".to_owned(),
            Err(NexusError::Status { status, .. }) if status.is_server_error() => status.to_string(),
            Err(NexusError::Status { status: StatusCode::NOT_FOUND, .. }) => return Download::LeftOut,
            Err(error) => return Download::Failed(shortened(&error.to_string())),
        };
    }
    // The blob store also holds earlier contents of a path. The database says which one Nexus must serve.
    let what = format!("{} ({fault})", shortened(&artifact));
    match api.known(&artifact).await.map(|known| known.and_then(|known| known.sha1)) {
        _ if blob.created.as_millisecond() >= synced_ms => Download::LeftOut,
        Ok(current) if current.is_some() && current == blob.sha1 => Download::Damaged(what),
        Ok(_) => Download::LeftOut,
        Err(_) => Download::Failed(what),
    }
}

#[cfg(test)]
mod tests;
