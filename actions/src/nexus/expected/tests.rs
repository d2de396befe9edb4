use std::sync::Arc;

use secrecy::ExposeSecret;
use tempfile::{NamedTempFile, TempDir};
use understudy_core::Step;

use super::sampler::{Sampler, Sampling};
use super::*;
use crate::nexus::{api_of, passwords};
use crate::testing::nexus::{FakeNexus, sha256};
use crate::testing::{context, pair, secret_file};

const MINUTE: i64 = 60_000;

#[tokio::test]
async fn a_point_must_have_what_production_had_at_its_time() {
    let mut site = Production::with("").await;
    site.nexus.put("maven-releases/a/1/old.jar", "old", 1);
    site.nexus.put("maven-releases/a/maven-metadata.xml", "generated", 1);
    site.nexus.put("dr-canary/understudy/nexus/c1", "canary", 1);
    site.read(10).await;
    site.read(20).await;
    site.nexus.inside().files.clear();
    site.nexus.put("maven-releases/a/2/new.jar", "new", 2);

    site.read(30).await;

    let table: [(i64, &[&str]); 6] =
        [(10, &[]), (15, &["old.jar"]), (25, &[]), (31, &["new.jar"]), (140, &["new.jar"]), (160, &[])];
    for (minute, expected) in table {
        assert_eq!(site.sample_at(minute), expected, "minute {minute}");
    }
}

#[tokio::test]
async fn the_sample_and_the_passwords_that_commit_72dce45a_wrote_are_read() {
    let mut site = Production::with("").await;
    site.ctx.state = concat!(env!("CARGO_MANIFEST_DIR"), "/../agent/tests/format-1/held-open").into();

    assert_eq!(site.sample_at(1_798_721_400_000 / MINUTE), ["payload.bin", "first.jar"]);
    assert_eq!(passwords::earlier(&site.ctx)[0].expose_secret(), "admin123");
}

#[tokio::test]
async fn a_replaced_artifact_is_followed_and_one_that_production_has_broken_is_left_out() {
    let mut site = Production::with("").await;
    site.nexus.put("maven-releases/a.jar", "first", 1);
    site.nexus.put_broken("maven-releases/b.jar", 1);
    site.read(10).await;
    site.read(20).await;
    site.nexus.put("maven-releases/a.jar", "second", 2);

    site.read(30).await;

    let expected = Expected::load(&site.ctx);
    let digests =
        |minute| expected.sample_at(&site.ctx, minute * MINUTE).map(|one| one.sha256.clone()).collect::<Vec<_>>();
    assert_eq!((digests(15), digests(35)), (vec![sha256(b"first")], vec![sha256(b"second")]));
}

#[tokio::test]
async fn a_sampled_artifact_is_downloaded_only_once() {
    let mut site = Production::with("").await;
    site.nexus.put("maven-releases/a.jar", "first", 1);

    for minute in 0..5 {
        site.read(minute).await;
    }

    // Downloads count against the licence, and keep clean-up policies from deleting the file.
    assert_eq!(site.nexus.inside().asked.iter().filter(|path| path.starts_with("/repository/")).count(), 1);
}

#[tokio::test]
async fn the_loss_of_a_configured_artifact_is_reported_once_and_later_points_need_not_have_it() {
    let path = "maven-releases/a.jar";
    let mut site = Production::with(&format!("artifacts: [{{ path: {path}, sha256: {} }}]", sha256(b"a"))).await;
    site.nexus.put(path, "a", 1);
    assert_eq!(site.read(10).await, Sampling::Unchanged);
    site.nexus.inside().files.clear();

    assert_eq!([site.read(20).await, site.read(30).await], [Sampling::Changed, Sampling::Unchanged]);

    let expected = Expected::load(&site.ctx);
    assert_eq!([15, 25].map(|minute| expected.was_lost(path, Some(minute * MINUTE))), [false, true]);
    site.nexus.put(path, "a", 1);
    assert_eq!(site.read(40).await, Sampling::Changed);
    site.nexus.put(path, "replaced", 2);
    assert_eq!(site.read(50).await, Sampling::Changed);
}

#[tokio::test]
async fn only_a_password_that_production_has_accepted_is_kept_and_never_in_plain_text() {
    let mut site = Production::with("").await;
    site.read(10).await;
    assert!(passwords::earlier(&site.ctx).is_empty());

    std::fs::write(site.password.path(), "a typo").unwrap();
    assert_eq!(site.read(20).await, Sampling::Refused);
    std::fs::write(site.password.path(), "the new one").unwrap();

    let earlier = passwords::earlier(&site.ctx);
    assert_eq!(earlier.iter().map(ExposeSecret::expose_secret).collect::<Vec<_>>(), ["right"]);
    let stored = std::fs::read(site.ctx.state.join(passwords::file("nexus"))).unwrap();
    assert!(!stored.windows(5).any(|part| part == b"right"));
}

#[tokio::test]
async fn a_refused_password_is_sent_once_and_a_corrected_one_at_once() {
    let mut site = Production::with("").await;
    std::fs::write(site.password.path(), "a typo").unwrap();
    assert_eq!(site.read(10).await, Sampling::Refused);
    let asked = site.nexus.inside().asked.len();

    assert_eq!((site.read(11).await, site.nexus.inside().asked.len()), (Sampling::Refused, asked));

    std::fs::write(site.password.path(), "right").unwrap();
    assert_eq!(site.read(12).await, Sampling::Unchanged);
}

#[tokio::test]
async fn another_nexus_is_told_from_a_clean_up_and_from_a_migration_and_leaves_the_sample_alone() {
    for (node, has_repositories, has_files, expected) in [
        ("NODE-A", true, false, Identity::Same),
        ("NODE-B", true, true, Identity::Same),
        ("NODE-B", true, false, Identity::Other),
        ("NODE-A", false, false, Identity::Other),
    ] {
        let mut site = Production::with("").await;
        site.nexus.put("maven-releases/a.jar", "first", 1);
        site.read(10).await;
        site.nexus.inside().node = node.into();
        site.nexus.inside().repositories.retain(|_| has_repositories);
        site.nexus.inside().files.retain(|_, _| has_files);

        site.read(20).await;

        let settings = site.ctx.nexus().unwrap();
        let api = api_of(&settings.primary, settings).await.unwrap();
        assert_eq!(
            Expected::load(&site.ctx).identify(&site.ctx, Site::Remote, &api, settings).await.unwrap(),
            expected
        );
        assert_eq!(site.sample_at(15).is_empty(), expected == Identity::Same && !has_files);
    }
}

#[tokio::test]
async fn another_node_without_the_sample_is_another_nexus_at_either_site() {
    let mut site = Production::with("").await;
    site.nexus.put("maven-releases/a.jar", "first", 1);
    site.read(10).await;
    site.nexus.inside().node = "NODE-B".into();
    site.nexus.inside().files.clear();
    let (expected, settings) = (Expected::load(&site.ctx), site.ctx.nexus().unwrap());
    let api = api_of(&settings.primary, settings).await.unwrap();

    for at in [Site::Remote, Site::Local] {
        assert_eq!(expected.identify(&site.ctx, at, &api, settings).await.unwrap(), Identity::Other);
    }
}

#[tokio::test]
async fn a_repository_is_listed_only_to_fill_a_vacancy_and_only_if_the_search_finds_nothing() {
    for (has_index, lists) in [(true, 0), (false, 1)] {
        let mut site = Production::with("").await;
        site.nexus.inside().has_index = has_index;
        ["a", "b", "c"].iter().for_each(|name| site.nexus.put(&format!("maven-releases/{name}.jar"), "jar", 1));

        for minute in 1..9 {
            site.read(minute).await;
        }

        assert_eq!(site.sample_at(5), ["a.jar", "b.jar"]);
        assert_eq!(site.nexus.inside().asked.iter().filter(|path| path.ends_with("v1/assets")).count(), lists);
    }
}

#[tokio::test]
async fn a_sample_that_cannot_be_read_is_reported_until_it_can() {
    let mut site = Production::with("").await;
    site.nexus.put("maven-releases/a.jar", "jar", 1);
    site.read(1).await;
    site.nexus.inside().failing_path = Some("/assets");

    for (minute, is_reported) in [(2, false), (3, false), (4, true)] {
        site.read(minute).await;
        assert_eq!(Expected::load(&site.ctx).fault.is_some(), is_reported);
    }

    site.nexus.inside().failing_path = None;
    assert_eq!((site.read(5).await, Expected::load(&site.ctx).fault), (Sampling::Changed, None));
}

struct Production {
    nexus: FakeNexus,
    ctx: ReadContext,
    sampler: Sampler,
    password: NamedTempFile,
    _files: (NamedTempFile, TempDir),
}

impl Production {
    async fn with(verify: &str) -> Self {
        let nexus = FakeNexus::start().await;
        let (password, key, state) =
            (secret_file("right"), secret_file("what encrypts the exported objects"), tempfile::tempdir().unwrap());
        let place = format!("{{ url: '{}' }}", nexus.url());
        let pair = pair(&format!(
            "nexus: {{ primary: {place}, standby: {place}, public: {place}, credentials: {{ user: admin, password: 'file:{}' }} }}, \
             restore: {{ bundle: /nowhere, capture: {{ encryption_key: 'file:{}' }} }}, verify: {{ {verify} }}",
            password.path().display(),
            key.path().display()
        ));
        let ctx = ReadContext { state: state.path().into(), ..context(pair, Step::Check, &Arc::default()).read };
        Self { nexus, sampler: Sampler::open(&ctx), ctx, password, _files: (key, state) }
    }

    async fn read(&mut self, minute: i64) -> Sampling {
        self.sampler.read(&self.ctx, minute * MINUTE).await.unwrap()
    }

    /// The names of the files, according to what is stored.
    fn sample_at(&self, minute: i64) -> Vec<String> {
        let name = |one: &Sampled| one.path.rsplit('/').next().unwrap().to_owned();
        Expected::load(&self.ctx).sample_at(&self.ctx, minute * MINUTE).map(name).collect()
    }
}
