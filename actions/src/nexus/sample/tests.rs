use std::path::Path;
use std::process::Command;
use std::sync::Arc;

use understudy_config::Place;
use understudy_core::{ImagePoint, RecoveryPoint, Step};

use super::*;
use crate::testing::nexus::FakeNexus;
use crate::testing::{Gate, context, pair, yaml};

/// The SHA-1 of `abc`.
const ABC: &str = "a9993e364706816aba3e25717850c26c9cd0d89d";
const POINT_MS: i64 = 1_000_000;

#[test]
fn the_walk_counts_everything_and_samples_from_all_folders() {
    let volume = volume(40);

    let (some, all) = (walked(volume.path(), 10), walked(volume.path(), 100));

    assert_eq!((some.blobs, some.sample.len(), some.is_complete, &some.damage), (40, 10, true, &None));
    assert!(all.entries > 80, "{}", all.entries);
    let mut paths: Vec<String> = all.sample.into_iter().map(|blob| blob.path).collect();
    paths.sort();
    assert_eq!(paths, (0..40).map(|n| format!("a b/{n:02}")).collect::<Vec<_>>());
}

#[test]
fn zeros_in_the_properties_of_a_blob_are_damage() {
    let volume = volume(3);
    std::fs::write(volume.path().join("blobs/my store/content/vol-1/chap-1/1.properties"), [0; 300]).unwrap();
    std::fs::write(volume.path().join("blobs/my store/content/vol-2/chap-2/2.properties"), "").unwrap();

    let walk = walked(volume.path(), 10);

    assert_eq!((walk.empty, walk.sample.len()), (1, 1));
    assert!(walk.damage.unwrap().ends_with("1.properties has zeros in place of its text"));
}

#[tokio::test]
async fn an_entry_that_the_kernel_refuses_fails_the_drill() {
    let walk = Walk::read("#error find: ./blobs/x: Bad message\n#walked 9 0 2 1\n").unwrap();

    let error = judged(&FakeNexus::start().await, walk).await.unwrap_err();

    assert!(matches!(error, StepError::Permanent { .. }), "{error}");
    assert!(error.to_string().contains("2 entries cannot be read (find: ./blobs/x: Bad message)"), "{error}");
}

#[tokio::test]
async fn only_intact_downloads_are_counted_and_what_nexus_no_longer_serves_is_no_damage() {
    let nexus = FakeNexus::start().await;
    nexus.put("maven-releases/intact", "abc", 1);
    nexus.put("maven-releases/replaced", "new", 1);
    nexus.put_broken("maven-releases/recent", 1);
    nexus.inside().tags.insert("maven-releases/recent".into(), ABC);
    let sample = vec![blob("intact", 1), blob("replaced", 1), blob("deleted", 1), blob("recent", POINT_MS - 1)];

    let message =
        judged(&nexus, Walk { entries: 30, blobs: 8, is_complete: true, sample, ..Walk::default() }).await.unwrap();

    assert!(message.starts_with("all 30 files and directories can be read; 1 of 8 blobs"), "{message}");
}

#[tokio::test]
async fn an_artifact_with_other_or_lost_content_fails_the_drill() {
    let nexus = FakeNexus::start().await;
    nexus.put("maven-releases/intact", "abc", 1);
    nexus.put("maven-releases/zeros", "\0\0\0", 1);
    nexus.put_broken("maven-releases/lost", 1);
    nexus.inside().tags.extend(["zeros", "lost"].map(|name| (format!("maven-releases/{name}"), ABC)));
    let sample = ["intact", "zeros", "lost"].map(|path| blob(path, 1)).into();

    let error = judged(&nexus, Walk { sample, ..Walk::default() }).await.unwrap_err();

    assert!(matches!(error, StepError::Permanent { .. }), "{error}");
    assert!(error.to_string().starts_with("2 of 3 artifacts"), "{error}");
}

#[tokio::test]
async fn downloads_that_fail_are_a_warning() {
    let (nexus, gate) = (FakeNexus::start().await, Arc::<Gate>::default());
    let sample = vec![blob("forbidden", 1)];

    judged_with(&nexus, Walk { sample, ..Walk::default() }, &gate).await.unwrap();

    assert!(gate.notes().iter().any(|(key, text)| key == "warning-sample" && text.starts_with("1 artifacts")));
}

fn volume(blobs: usize) -> tempfile::TempDir {
    let volume = tempfile::tempdir().unwrap();
    for n in 0..blobs {
        let folder = volume.path().join(format!("blobs/my store/content/vol-{}/chap-{n}", n % 7));
        std::fs::create_dir_all(&folder).unwrap();
        let properties = format!(
            "#a date\nsha1={ABC}\n@BlobStore.blob-name=/a b/{n:02}\ncreationTime=5\n@Bucket.repo-name=releases\n"
        );
        std::fs::write(folder.join(format!("{n}.properties")), &properties).unwrap();
        std::fs::write(folder.join(format!("tmp${n}.properties")), &properties).unwrap();
        std::fs::write(folder.join(format!("{n}.bytes")), "abc").unwrap();
    }
    let unfinished = volume.path().join("blobs/my store/content/tmp");
    std::fs::create_dir_all(&unfinished).unwrap();
    std::fs::write(unfinished.join("1.2.properties"), [0; 8]).unwrap();
    volume
}

fn walked(volume: &Path, most: usize) -> Walk {
    let mut shell = Command::new("sh");
    let ended = shell.args(["-c", WALK, "understudy"]).arg(volume).arg(format!("600 {most}")).output().unwrap();
    assert!(ended.status.success(), "{ended:?}");
    Walk::read(&String::from_utf8_lossy(&ended.stdout)).unwrap()
}

fn blob(path: &str, created_ms: i64) -> Blob {
    let created = jiff::Timestamp::from_millisecond(created_ms).unwrap();
    Blob { repository: "maven-releases".into(), path: path.into(), created, sha1: Some(ABC.into()), size: None }
}

async fn judged(nexus: &FakeNexus, walk: Walk) -> Result<String, StepError> {
    judged_with(nexus, walk, &Arc::default()).await
}

async fn judged_with(nexus: &FakeNexus, walk: Walk, gate: &Arc<Gate>) -> Result<String, StepError> {
    let mut ctx = context(pair(""), Step::Check, gate);
    Arc::make_mut(&mut ctx.input).points =
        vec![ImagePoint::cloned("rbd/data".into(), RecoveryPoint { taken_ms: POINT_MS })];
    let place: Place = yaml(&format!("url: '{}'", nexus.url()));
    let api = NexusApi::open(&place, None).await.unwrap();
    judge(&ctx, &api, walk, Instant::now() + Duration::from_secs(600)).await
}
