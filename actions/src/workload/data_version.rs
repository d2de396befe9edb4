//! Which version of Nexus has written an image, and since when (X9).
//!
//! The record is a list in the metadata of the image, so copies and clones inherit it. Its last entry is that of the current data. The
//! daemon writes it with recovery points. A promotion takes newer data than those, and some pairs have none, so there is a second list in
//! the state directory, which the lease keeps a copy of. Start reading at `Record` and `of_volume`.

use std::path::{Path, PathBuf};
use std::time::Duration;

use k8s_openapi::api::core::v1::Pod;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use tokio::time::timeout;
use understudy_clients::clock::wall_ms;
use understudy_core::{ImageName, RecoveryPoint, StepFault};

use super::version::{self, Release};
use crate::context::state_file::{as_file_name, load, save};
use crate::k8s::lease::Versions;
use crate::k8s::pod_shell::Shell;
use crate::k8s::pod_template::PodTemplate;
use crate::k8s::{pod_fault, pods};
use crate::nexus::App;
use crate::rbd::{beside_writer, change_again, claims};
use crate::{Context, Gatekeeper, ReadContext, Site, StepError};

const KEY: &str = "understudy.versions";

/// Years of monthly upgrades. A point from before the oldest entry has no record.
const MAX_ENTRIES: usize = 64;

/// An API server that is down must not hold up a recovery point.
const POD_WITHIN: Duration = Duration::from_secs(3);

/// A Nexus that has had the data open.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Writer {
    /// The container image; empty if it is unknown.
    pub image: String,
    /// The [fields of its resource](version::only) that select a version.
    pub resource: Value,
    /// The version that Nexus has reported, if the tag names none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reported: Option<String>,
}

impl Writer {
    pub(crate) fn release(&self) -> Option<Release> {
        self.tagged_release().or_else(|| Release::of_tag(self.reported.as_ref()?))
    }

    /// Only a version in the tag can be written into a resource.
    pub(crate) fn tagged_release(&self) -> Option<Release> {
        Release::of_image(&self.image)
    }

    /// Whether its tag is a version of something else. Releases up to 0.4.0 recorded any pod on the PVC, such as a backup from `alpine:3.20`.
    fn is_other_program(&self) -> bool {
        self.tagged_release().is_some_and(|release| !version::is_image_of_nexus(&self.image, release, &self.resource))
    }

    /// Whether its resource does not name its version.
    pub(crate) fn is_chosen_by_operator(&self) -> bool {
        self.tagged_release().is_some_and(|release| !version::names(&self.resource, release))
    }

    /// Refuses a Nexus from `image` at `site` on its data, if that is an older one.
    pub(crate) fn refuse_older(&self, image: &str, site: &str) -> Result<(), StepError> {
        self.refuse_older_release(Release::of_image(image), site)
    }

    fn refuse_older_release(&self, found: Option<Release>, site: &str) -> Result<(), StepError> {
        match found.zip(self.release()) {
            Some((found, needed)) if found.is_older_than(needed) => Err(StepError::of_fault(
                Some(StepFault::OlderNexus),
                format!(
                    "Nexus {found} at {site} is older than its data, which {needed} may have written: upgrade it there, or the operator that chooses its version"
                ),
            )),
            _ => Ok(()),
        }
    }
}

/// The writers of an image in their order, each after its first time in milliseconds since the Unix epoch.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(from = "Vec<(i64, Writer)>")]
pub(crate) struct Record(Vec<(i64, Writer)>);

impl From<Vec<(i64, Writer)>> for Record {
    /// While another program had the volume, the data was still that of the Nexus before it.
    fn from(mut stored: Vec<(i64, Writer)>) -> Self {
        stored.retain(|(_, writer)| !writer.is_other_program());
        Self(stored)
    }
}

impl Record {
    pub(crate) async fn read(site: &Site<'_>, image: &ImageName) -> Result<Self, StepError> {
        if !site.ctx.pair.takes_points() {
            return Ok(load(&file(site.ctx)).unwrap_or_default());
        }
        Ok(site
            .rbd()?
            .metadata(image, KEY)
            .await?
            .and_then(|text| serde_json::from_str(&text).ok())
            .unwrap_or_default())
    }

    /// Changes the record of `image`, and writes it only if it differs then.
    pub(crate) async fn update(
        site: &Site<'_>,
        image: &ImageName,
        gate: &dyn Gatekeeper,
        change: impl FnOnce(&mut Self),
    ) -> Result<Self, StepError> {
        let before = Self::read(site, image).await?;
        let mut record = before.clone();
        change(&mut record);
        let text = json!(record).to_string();
        match site.ctx.pair.takes_points() {
            _ if record == before => {}
            true => change_again(site.rbd()?.set_metadata(image, KEY, &text), gate.permit().await?).await?,
            false => save(&file(site.ctx), &text)?,
        }
        Ok(record)
    }

    /// The writer of a snapshot of that time.
    pub(crate) fn at(&self, time_ms: i64) -> Option<&Writer> {
        let (_, writer) = self.0.iter().rfind(|(since_ms, _)| *since_ms <= time_ms)?;
        writer.release().map(|_| writer)
    }

    /// Whether an older Nexus than `release` has had the data.
    pub(crate) fn has_older_than(&self, release: Release) -> bool {
        self.0.iter().filter_map(|(_, writer)| writer.release()).any(|one| one.is_older_than(release))
    }

    /// The writer of the current data.
    pub(crate) fn last(&self) -> Option<&Writer> {
        self.at(i64::MAX)
    }

    /// From `since_ms` on, the data is that of `writer`.
    pub(crate) fn append(&mut self, since_ms: i64, writer: Option<Writer>) {
        let writer = writer.filter(|writer| writer.release().is_some() && !writer.is_other_program());
        // The two differ after the clock was set back.
        if self.last() != writer.as_ref() || self.at(since_ms) != writer.as_ref() {
            self.0.push((since_ms, writer.unwrap_or_default()));
            self.0.drain(..self.0.len().saturating_sub(MAX_ENTRIES));
        }
    }

    /// From `since_ms` on, the data is that of the snapshot of `taken_ms`.
    pub(crate) fn go_back(&mut self, since_ms: i64, taken_ms: i64) {
        self.append(since_ms.max(taken_ms + 1), self.at(taken_ms).cloned());
    }

    /// A newer Nexus may change the data from its start. Any other counts once it is ready.
    pub(crate) fn follow(&mut self, since_ms: i64, running: Option<Running>) {
        let Some(Running { writer, is_ready, .. }) = running else { return };
        // A Nexus that has not answered this time is at least as new as it has reported before.
        let is_unread =
            |last: &Writer| writer.reported.is_none() && last.reported.is_some() && last.image == writer.image;
        if self.last().is_some_and(is_unread) {
            return;
        }
        let both = self.last().and_then(Writer::release).zip(writer.release());
        if is_ready || both.is_some_and(|(last, new)| last.is_older_than(new)) {
            self.append(since_ms, Some(writer));
        }
    }
}

/// When a recovery point was taken. The name of any other snapshot does not date its data, so it counts as older than the record.
pub(crate) fn time_of(snapshot: &str) -> i64 {
    RecoveryPoint::named(snapshot).map_or(i64::MIN, |point| point.taken_ms)
}

fn file(ctx: &ReadContext) -> PathBuf {
    file_of(&ctx.state, &ctx.pair.name)
}

/// What the daemon has seen at the other site. A pair without recovery points has no other record.
fn file_of(state: &Path, pair: &str) -> PathBuf {
    state.join("pods").join(format!("{}.versions.json", as_file_name(pair)))
}

/// What the lease of `pair` keeps.
pub fn for_lease(state: &Path, pair: &str) -> Versions {
    let file = file_of(state, pair);
    Box::new(move |copy| with_copy(&file, copy))
}

/// The record in `file`. If that is lost, or from a backup, it is first replaced by the `copy` of the lease.
fn with_copy(file: &Path, copy: Option<&str>) -> Option<String> {
    let ours: Option<Record> = load(file).ok();
    let release = |record: &Record| record.last().and_then(Writer::release);
    let is_newer = |copy: &Record| {
        ours.as_ref().is_none_or(|ours| {
            !ours.0.starts_with(&copy.0)
                && release(ours).zip(release(copy)).is_some_and(|(ours, copy)| ours.is_older_than(copy))
        })
    };
    let Some(copy) = copy.filter(|copy| serde_json::from_str(copy).is_ok_and(|copy| is_newer(&copy))) else {
        return ours.map(|ours| json!(ours).to_string());
    };
    // The next renewal tries again.
    drop(save(file, copy));
    Some(copy.into())
}

/// The Nexus that was started at a site.
#[derive(Clone)]
pub(crate) struct Running {
    pub writer: Writer,
    is_ready: bool,
    /// The image with its digest, if its tag moves.
    pinned: Option<String>,
}

/// None if there is none, or the API server does not answer.
pub(crate) async fn running(site: &Site<'_>) -> Option<Running> {
    let read = async {
        let workload = site.workload().await.ok()?;
        let (sorted, resource) = tokio::try_join!(workload.read_pods(), workload.current()).ok()?;
        // A tag that is still being pulled may be mistyped.
        let has_started = |pod: &Pod| {
            pod.status.as_ref().is_some_and(|status| status.phase.as_deref() == Some("Running"))
                && pods::containers(pod).all(|one| pod_fault::no_image(one).is_none())
        };
        let Shell { pod, container, .. } = sorted.container_where(has_started)?;
        let PodTemplate { image, pinned_image: pinned, .. } = PodTemplate::of(pod, container);
        let writer = Writer { image, resource: version::only(&json!(resource?)), reported: None };
        Some(Running { writer, is_ready: pods::is_ready(pod), pinned })
    };
    let mut running = timeout(POD_WITHIN, Box::pin(read)).await.ok()??;
    if running.is_ready && running.writer.tagged_release().is_none() {
        running.writer.reported = Box::pin(site.nexus_version()).await;
    }
    Some(running)
}

/// Refuses `app` if it reports an older version than the one that has written its volume at `site`. A tag without a
/// version shows that only after the start.
pub(crate) async fn refuse_older_reported(site: &Site<'_>, app: &App<'_>) -> Result<(), StepError> {
    let Some(writer) = of_volume(site).await?.filter(|writer| writer.reported.is_some()) else { return Ok(()) };
    writer.refuse_older_release(app.reported_version().await.as_deref().and_then(Release::of_tag), site.name())
}

/// The writer of the data that the claim of Nexus at `site` leads to.
pub(crate) async fn of_volume(site: &Site<'_>) -> Result<Option<Writer>, StepError> {
    let (ctx, images) = (site.ctx, claims::images_of(site.ctx));
    let image = match ctx.bundle() {
        Ok(bundle) if ctx.pair.takes_points() && bundle.claims.len() == 1 => {
            claims::image_at(&images, site.kube()?, &bundle).await?
        }
        _ => images.into_iter().next(),
    };
    let Some(image) = image else { return Ok(None) };
    Ok(Record::read(site, &image).await?.last().cloned())
}

/// Records on the pair's image at `site` that its data is that of `running` from `since_ms` on.
pub(crate) async fn note(
    ctx: &Context,
    site: &Site<'_>,
    since_ms: i64,
    running: Option<Running>,
) -> Result<(), StepError> {
    let Some(image) = ctx.input.images.first().filter(|_| running.is_some()) else { return Ok(()) };
    Record::update(site, image, &*ctx.gate, |record| record.follow(since_ms, running)).await.map(drop)
}

/// The same for the Nexus at `site` that is about to be stopped, and still writes to the image.
pub(crate) async fn note_before_stop(ctx: &Context, site: &Site<'_>) -> Result<(), StepError> {
    let Some(running) = running(site).await else { return Ok(()) };
    let noted = note(ctx, site, wall_ms(), Some(running));
    match ctx.input.images.first().filter(|_| ctx.pair.takes_points()) {
        Some(image) => beside_writer::in_step(ctx, site, image, noted).await,
        None => noted.await,
    }
}

/// Records on the image at `site` an upgrade that came after the last recovery point, such as one during a pause or just before an
/// outage. Call it before Nexus starts on the newest data of the other site: after a promotion, or on the image there.
pub(crate) async fn note_late_upgrade(ctx: &Context, site: &Site<'_>) -> Result<(), StepError> {
    let seen: Record = load(&file(ctx)).unwrap_or_default();
    // As one that is not ready, it counts only if it is newer.
    let running = seen.last().cloned().map(|writer| Running { writer, is_ready: false, pinned: None });
    note(ctx, site, wall_ms(), running).await
}

/// Returns the container image of Nexus at the other site, and whether it is ready. Keeps the list in the state directory.
pub async fn follow_pod(ctx: &ReadContext) -> Option<(String, bool)> {
    let running = running(&ctx.remote()).await?;
    let stored: Record = load(&file(ctx)).unwrap_or_default();
    let mut record = stored.clone();
    record.follow(0, Some(running.clone()));
    if record != stored {
        save(&file(ctx), &json!(record).to_string()).ok()?;
    }
    Some((running.pinned.unwrap_or(running.writer.image), running.is_ready))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn seen(record: &mut Record, since_ms: i64, tag: &str, is_ready: bool) {
        let writer = Writer { image: format!("nexus3:{tag}"), resource: Value::Null, reported: None };
        record.follow(since_ms, Some(Running { writer, is_ready, pinned: None }));
    }

    fn release_at(record: &Record, time_ms: i64) -> String {
        record.at(time_ms).and_then(Writer::release).map(|release| release.to_string()).unwrap_or_default()
    }

    #[test]
    fn a_record_that_release_0_4_has_written_is_read() {
        let text = include_str!("../../../agent/tests/format-1/versions.json");

        let record: Record = serde_json::from_str(text).unwrap();

        assert_eq!(
            [1_798_967_700_876, 1_798_967_700_877].map(|time_ms| release_at(&record, time_ms)),
            ["3.71.0", "3.72.0"]
        );
    }

    #[test]
    fn each_point_keeps_its_version_through_an_upgrade_a_failed_downgrade_and_a_restore() {
        let mut record = Record::default();

        seen(&mut record, 10, "3.71.0", true);
        seen(&mut record, 20, "v3.76.1-g12ab", false);
        seen(&mut record, 30, "3.71.0", false);
        record.go_back(40, 15);
        seen(&mut record, 50, "latest", true);

        let found = [5, 15, 25, 35, 45, 55].map(|time_ms| release_at(&record, time_ms));
        assert_eq!(found, ["", "3.71.0", "3.76.1", "3.76.1", "3.71.0", ""]);
    }

    #[test]
    fn a_tag_without_a_version_gets_the_version_that_nexus_last_reported() {
        let mut record = Record::default();

        for (at, reported) in [(10, Some("3.71.0")), (20, Some("3.76.1")), (30, None)] {
            let writer =
                Writer { image: "nexus3:latest".into(), resource: Value::Null, reported: reported.map(Into::into) };
            record.follow(at, Some(Running { writer, is_ready: true, pinned: None }));
        }

        let stored: Record = serde_json::from_value(json!(record)).unwrap();
        assert_eq!([15, 25, 35].map(|at| release_at(&stored, at)), ["3.71.0", "3.76.1", "3.76.1"]);
        let is_refused = |found| stored.last().unwrap().refuse_older_release(Release::of_tag(found), "sh").is_err();
        assert_eq!(["3.71.0-06 (OSS)", "3.76.1-01 (OSS)"].map(is_refused), [true, false]);
    }

    #[test]
    fn a_point_after_the_clock_was_set_back_gets_the_newest_version() {
        let mut record = Record::default();

        [(10, "3.71.0"), (90, "3.76.0"), (20, "3.76.0")]
            .into_iter()
            .for_each(|(at, tag)| seen(&mut record, at, tag, true));

        assert_eq!(release_at(&record, 20), "3.76.0");
    }

    #[test]
    fn a_backup_pod_that_an_earlier_release_has_recorded_is_no_version_of_the_data() {
        let custom = |spec: Value| json!({ "apiVersion": "example.com/v1", "kind": "Nexus", "spec": spec });
        for image in ["sonatype/nexus3:3.71.0", "corp/artifacts:3.71.0"] {
            let spec = json!({ "template": { "spec": { "containers": [{ "image": image }] } } });
            let built_in = json!({ "apiVersion": "apps/v1", "kind": "StatefulSet", "spec": spec });
            for resource in [built_in, custom(json!({ "version": "3.71.0" })), custom(json!({}))] {
                let entries = [(10, image), (20, "alpine:3.20"), (30, "nexus-backup:3.1.0")];
                let stored = entries.map(|(at, image)| json!([at, { "image": image, "resource": resource }]));

                let record: Record = serde_json::from_value(json!(stored)).unwrap();

                assert_eq!([15, 25, 35].map(|at| release_at(&record, at)), ["3.71.0"; 3], "{image} of {resource}");
            }
        }
    }

    #[test]
    fn only_a_tag_that_names_an_older_nexus_is_refused() {
        let writer = Writer { image: "hub:5000/nexus3:3.76.1-java17".into(), resource: Value::Null, reported: None };

        let refused = ["n:3.9.0", "n:3.76.0@sha256:1", "n:3.76", "n:3.100.0", "n:1.2", "n:latest", "n@sha256:3"]
            .map(|image| writer.refuse_older(image, "sh").is_err());

        assert_eq!(refused, [true, true, false, false, false, false, false]);
    }
}
