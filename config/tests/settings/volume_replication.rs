//! The example for storage that only csi-addons reaches.

use understudy_config::{COPY_AGE, Config, Severity, check_settings};

#[test]
fn a_volume_replication_needs_no_ceph_and_its_age_is_probed() {
    let loaded =
        Config::from_text("/etc/understudy/understudy.yaml", include_str!("../../volume-replication.yaml"), [])
            .unwrap();

    let errors = check_settings(&loaded).into_iter().filter(|finding| finding.severity == Severity::Error);
    assert_eq!(errors.map(|finding| finding.to_string()).collect::<Vec<_>>(), [""; 0]);
    let pair = &loaded.policy().pairs[0];
    assert!(pair.plan.aged && !pair.plan.mirrored && pair.probes.iter().any(|probe| probe.name == COPY_AGE));
}
