use std::sync::Arc;

use understudy_core::Step;

use super::*;
use crate::testing::nexus::FakeNexus;
use crate::testing::{Gate, context, pair, secret_file};

/// When the two sites diverged, in seconds.
const PARTED: i64 = 1_000_000;

/// The old site, and the one that serves users.
struct Sites {
    old: FakeNexus,
    serving: FakeNexus,
    state: tempfile::TempDir,
    password: tempfile::NamedTempFile,
}

impl Sites {
    async fn new() -> Self {
        let (old, serving) = (FakeNexus::start().await, FakeNexus::start().await);
        Self { old, serving, state: tempfile::tempdir().unwrap(), password: secret_file("right") }
    }

    /// What the step says, and what it lists.
    async fn carry(&self) -> (String, String) {
        self.carry_as(Carry::Copy).await
    }

    async fn carry_as(&self, mode: Carry) -> (String, String) {
        let settings = self.serving.settings_with_standby(&self.old, self.password.path());
        let ctx = context(pair(&settings), Step::Carry, &Arc::<Gate>::default())
            .with(|read| read.state = self.state.path().into());
        let done = ctx
            .local()
            .app()
            .await
            .unwrap()
            .copy_late_uploads(
                &ctx,
                &ctx.remote(),
                Divergence { named: Timestamp::from_second(PARTED).unwrap(), taken: None, is_origin: true },
                mode,
            )
            .await
            .unwrap();
        (done.detail, std::fs::read_to_string(ctx.folder_of(ctx.input.run.as_str()).join(LIST)).unwrap())
    }

    fn served(&self, path: &str) -> Option<Vec<u8>> {
        Some(self.serving.inside().files.get(path)?.0.as_ref().ok()?.to_vec())
    }
}

#[tokio::test]
async fn what_is_new_is_copied_once_and_what_both_have_changed_is_listed() {
    let sites = Sites::new().await;
    sites.old.put("maven-releases/old", "of before", PARTED - 5000);
    sites.old.put("maven-releases/job/feature%2Ffoo 100%.tgz", "new", PARTED + 50);
    sites.old.put("maven-releases/same", "the same", PARTED + 50);
    sites.serving.put("maven-releases/same", "the same", PARTED - 5);
    sites.old.put("maven-releases/changed", "changed at the old site", PARTED + 50);
    sites.serving.put("maven-releases/changed", "as it was", PARTED - 5);
    sites.old.put("maven-releases/both", "changed at the old site", PARTED + 50);
    sites.serving.put("maven-releases/both", "changed on the clone", PARTED + 5);

    let (first, list) = sites.carry().await;
    let (second, _) = sites.carry().await;

    assert!(
        first.starts_with("files copied to gz: 2, there already: 1; files of sh that were not copied: 1"),
        "{first}"
    );
    assert!(second.starts_with("files copied to gz: 0, there already: 3"), "{second}");
    assert_eq!(sites.served("maven-releases/job/feature%2Ffoo 100%.tgz").unwrap(), b"new");
    assert_eq!(sites.served("maven-releases/changed").unwrap(), b"changed at the old site");
    assert_eq!(sites.served("maven-releases/both").unwrap(), b"changed on the clone");
    assert_eq!(sites.served("maven-releases/old"), None);
    assert_eq!(list, "maven-releases/both: it was changed at both sites\n");
    let replaced = std::fs::read_to_string(sites.state.path().join("runs/nexus-7-failover").join(REPLACED)).unwrap();
    assert_eq!(replaced, "maven-releases/changed\n");
    assert!(first.contains("older files that were replaced: 1"), "{first}");
}

#[tokio::test]
async fn after_a_failover_to_an_older_point_files_are_copied_only_if_asked() {
    let sites = Sites::new().await;
    sites.old.put("maven-releases/new", "new", PARTED + 50);
    sites.old.put("maven-releases/release", "bad", PARTED + 50);
    sites.serving.put("maven-releases/release", "good", PARTED - 5);

    let (_, list) = sites.carry_as(Carry::of(true, false)).await;

    assert!(sites.serving.inside().uploads.is_empty());
    assert!(list.contains("new: it was uploaded after") && list.contains("release: it was changed after"), "{list}");
    sites.carry_as(Carry::of(true, true)).await;
    assert_eq!(sites.served("maven-releases/release").unwrap(), b"bad");
}

#[tokio::test]
async fn a_version_that_a_user_has_just_deployed_is_in_the_metadata_whoever_wrote_last() {
    const PATH: &str = "maven-releases/org/x/maven-metadata.xml";
    let sites = Sites::new().await;
    sites.old.put("maven-releases/org/x/2/x-2.jar", "jar", PARTED + 50);
    sites.old.put(PATH, "<versions><version>1</version><version>2</version></versions>", PARTED + 50);
    sites.serving.put(PATH, "<versions><version>1</version></versions>", PARTED - 5);
    sites.serving.put("maven-releases/org/x/3/x-3.jar", "jar", Timestamp::now().as_second());
    sites.serving.put("maven-releases/org/x/other/4/other-4.jar", "jar", Timestamp::now().as_second());

    let (_, list) = sites.carry().await;

    let served = String::from_utf8(sites.served(PATH).unwrap()).unwrap();
    let versions: String = served.chars().filter(char::is_ascii_digit).collect();
    assert_eq!((versions.as_str(), list.as_str()), ("123", ""));
}

#[tokio::test]
async fn a_copied_version_is_added_to_the_metadata_that_both_sites_have_changed() {
    const PATH: &str = "maven-releases/org/x/maven-metadata.xml";
    let metadata = |versions: &str| {
        let lines = versions.split(' ').map(|one| format!("\n      <version>{one}</version>"));
        format!("<versions>{}\n    </versions>", lines.collect::<Vec<_>>().concat())
    };
    let sites = Sites::new().await;
    sites.old.put("maven-releases/org/x/2/x-2.jar", "jar", PARTED + 50);
    for (nexus, versions) in [(&sites.old, "0 1 2"), (&sites.serving, "1 3")] {
        nexus.put(PATH, metadata(versions).leak(), PARTED + 50);
        nexus.put(&format!("{PATH}.md5"), versions, PARTED + 50);
    }

    let (_, list) = sites.carry().await;

    let merged = metadata("1 2 3");
    let [(_, md5), ..] = understudy_clients::nexus::maven::checksums(&merged);
    assert_eq!((list.as_str(), sites.served(PATH)), ("", Some(merged.into())));
    assert_eq!(sites.served(&format!("{PATH}.md5")), Some(md5.into()));
    assert_eq!(sites.served(&format!("{PATH}.sha512")), None);
}

#[tokio::test]
async fn a_file_without_content_is_listed_and_replaces_nothing() {
    let sites = Sites::new().await;
    sites.old.put_broken("maven-releases/lost", PARTED + 50);
    sites.serving.put("maven-releases/lost", "as it was", PARTED - 5);

    let (_, list) = sites.carry().await;

    assert_eq!(list, "maven-releases/lost: its content was lost in the outage\n");
    assert_eq!(sites.served("maven-releases/lost").unwrap(), b"as it was");
}

#[tokio::test]
async fn a_file_that_is_refused_is_listed_on_one_line() {
    let sites = Sites::new().await;
    sites.old.put("maven-releases/a\nb", "new", PARTED + 50);
    sites.serving.inside().refuse_uploads = Some(http::StatusCode::BAD_REQUEST);

    let (_, list) = sites.carry().await;

    assert!(list.starts_with("maven-releases/a\\nb: it was refused with 400") && list.lines().count() == 1, "{list}");
}
