use understudy_core::Step;

use super::*;
use crate::testing_rbd::{KERNEL, Site, info};

#[tokio::test]
async fn every_image_that_is_primary_at_the_active_site_is_demoted_and_read_back() {
    let site = Site::with(&["rbd/data", "rbd/db"]);
    site.write("rbd/data/info", &info(true, true));

    let outcome = demote_at(&site).await;

    assert!(matches!(&outcome, Verdict::Confirmed(how) if how.contains("rbd/data, rbd/db")), "{outcome:?}");
    assert_eq!(site.calls("rbd mirror image demote"), ["rbd mirror image demote rbd/data"]);
    assert_eq!(site.gate.permits(), 1);
}

#[tokio::test]
async fn a_site_that_does_not_answer_is_unconfirmed_and_nothing_is_written() {
    let site = Site::with(&["rbd/data"]);
    site.break_call("info", "echo 'rbd: couldnt connect to the cluster!' >&2; exit 110");

    let outcome = demote_at(&site).await;

    let Verdict::Unconfirmed(why) = outcome else { panic!("confirmed") };
    assert!(why.contains("rbd/data at gz") && why.contains("the cluster does not answer"), "{why}");
    assert_eq!(site.gate.permits(), 0);
}

#[tokio::test]
async fn a_demotion_that_fails_is_unconfirmed() {
    let site = Site::with(&["rbd/data"]);
    site.write("rbd/data/info", &info(true, true));
    site.break_call("mirror image demote", "echo 'rbd: busy' >&2; exit 16");

    let Verdict::Unconfirmed(why) = demote_at(&site).await else { panic!("confirmed") };

    assert!(why.contains("exit 16: rbd: busy"), "{why}");
}

#[tokio::test]
async fn a_demotion_that_reports_success_and_did_nothing_is_unconfirmed() {
    let site = Site::with(&["rbd/data"]);
    site.write("rbd/data/info", &info(true, true));
    site.break_call("mirror image demote", "exit 0");

    let Verdict::Unconfirmed(why) = demote_at(&site).await else { panic!("confirmed") };

    assert!(why.contains("still reports that it is primary"), "{why}");
}

#[tokio::test]
async fn a_demotion_whose_answer_was_lost_counts_by_the_role_that_is_read() {
    let site = Site::with(&["rbd/data"]);
    site.write("rbd/data/info", &info(true, true));
    site.break_call("mirror image demote", r#"cp "$dir/demoted.info" "$dir/rbd/data/info"; exit 110"#);

    assert!(matches!(demote_at(&site).await, Verdict::Confirmed(_)));
}

#[tokio::test]
async fn a_lease_that_is_lost_is_our_own_fault_and_no_word_about_a() {
    let site = Site::with(&["rbd/data"]);
    site.write("rbd/data/info", &info(true, true));
    site.gate.lease_lasts(0);

    let error = demote_primary(&site.context_of_both(Step::Fence, |_| {}), &site.settings("").rbd).await.unwrap_err();

    assert!(matches!(error, StepError::NoLease(_)), "{error}");
    assert_eq!(site.calls("rbd mirror image demote").len(), 0);
}

#[tokio::test]
async fn an_image_that_a_kernel_has_mapped_is_not_demoted_and_the_price_of_blocklisting_is_named() {
    let site = Site::with(&["rbd/data"]);
    site.write("rbd/data/info", &info(true, true));
    site.write("rbd/data/watchers", KERNEL);

    let Verdict::Shown(why) = demote_at(&site).await else { panic!("not shown") };

    assert!(why.contains("blocklist add 10.0.0.7:0/77") && why.contains("every other RBD volume"), "{why}");
    assert_eq!(site.gate.permits(), 0);
}

#[tokio::test]
async fn a_mapping_that_comes_just_before_the_demotion_keeps_it_from_being_a_fence() {
    let site = Site::with(&["rbd/data"]);
    site.write("rbd/data/info", &info(true, true));
    site.break_call("mirror image demote", &format!(r#"printf '{KERNEL}' > "$dir/rbd/data/watchers""#));

    assert!(matches!(demote_at(&site).await, Verdict::Shown(_)));
}

#[tokio::test]
async fn no_images_are_no_fence() {
    assert!(matches!(demote_at(&Site::with(&[])).await, Verdict::Unconfirmed(_)));
}

async fn demote_at(site: &Site) -> Verdict {
    demote_primary(&site.context_of_both(Step::Fence, |_| {}), &site.settings("").rbd).await.unwrap()
}
