//! The security page lists exactly the rights that the shipped manifests grant, which `understudy init` applies too.

use std::collections::BTreeSet;

use serde_json::Value;

use super::schema::list;

const PAGE: &str = include_str!("../../../docs/reference/rights.md");

/// Each pair of resource and verb in the roles of a manifest.
fn granted(manifest: &str) -> BTreeSet<(String, String)> {
    let objects = serde_saphyr::from_multiple::<Value>(manifest).unwrap();
    let mut rights = BTreeSet::new();
    for rule in objects.iter().flat_map(|object| list(&object["rules"])) {
        for resource in list(&rule["resources"]).chain(list(&rule["nonResourceURLs"])).filter_map(Value::as_str) {
            rights.extend(list(&rule["verbs"]).filter_map(Value::as_str).map(|verb| (resource.into(), verb.into())));
        }
    }
    rights
}

/// The same from the table under `heading`: resources in backticks, then verbs.
fn documented(heading: &str) -> BTreeSet<(String, String)> {
    let section = PAGE.split("\n#").find(|section| section.trim_start_matches(['#', ' ']).starts_with(heading));
    let mut rights = BTreeSet::new();
    for row in section.expect("the page has this section").lines().filter(|line| line.starts_with("| `")) {
        let cells: Vec<&str> = row.split('|').map(str::trim).collect();
        for resource in cells[1].split('`').skip(1).step_by(2) {
            rights.extend(cells[2].split(", ").map(|verb| (resource.into(), verb.into())));
        }
    }
    rights
}

#[test]
fn the_page_lists_every_right_at_both_sites_and_no_other() {
    for (heading, manifest, more_than) in [
        ("Kubernetes at the standby site", include_str!("../../../deploy/kubernetes/standby-account.yaml"), 10),
        ("Kubernetes at the active site", include_str!("../../../deploy/kubernetes/primary-fence.yaml"), 10),
        ("More at the standby site", include_str!("../../../deploy/kubernetes/standby-related.yaml"), 5),
        ("More at the active site", include_str!("../../../deploy/kubernetes/primary-related.yaml"), 5),
    ] {
        let (granted, documented) = (granted(manifest), documented(heading));

        let differing: Vec<_> = granted.symmetric_difference(&documented).collect();
        assert!(
            granted.len() > more_than && differing.is_empty(),
            "docs/reference/rights.md, {heading}: {differing:?}"
        );
    }
}
