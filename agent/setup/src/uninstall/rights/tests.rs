//! On the objects that `init` makes.

use super::*;
use crate::cluster::Kind;
use crate::uninstall::objects;
use crate::workload::Workload;

#[test]
fn the_last_pair_takes_all_of_init_and_nothing_of_a_user() {
    let mut cluster = installed(&[("first", "nexus")]);
    cluster.all.push(found(
        json!({ "apiVersion": rbac::VERSION, "kind": "ClusterRole", "metadata": { "name": "understudy-viewers" } }),
    ));

    assert_eq!(left(&cluster), ["Namespace first", "ClusterRole understudy-viewers"]);
    cluster.all.push(found(json!({ "apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": { "name": "state", "namespace": HOME } })));
    assert!(left(&cluster).contains(&"Namespace understudy".into()));
}

#[test]
fn a_pair_in_another_namespace_keeps_all_that_it_would_have_alone() {
    let mut alone = Vec::from_iter(installed(&[("second", "nexus")]).all.iter().map(|one| name_of(&one.object)));
    alone.push("Namespace first".into());

    let left = left(&installed(&[("first", "nexus"), ("second", "nexus")]));

    assert_eq!(BTreeSet::from_iter(left), BTreeSet::from_iter(alone));
}

#[test]
fn a_pair_whose_active_site_is_a_third_cluster_keeps_its_rights() {
    let mut cluster = installed(&[("first", "nexus"), ("second", "nexus")]);
    cluster.all.retain(|one| one.namespace() != "second" || !one.name().starts_with(FENCE));

    assert!(left(&cluster).contains(&"ServiceAccount understudy/understudy".into()));
}

#[test]
fn a_pair_in_the_same_namespace_keeps_the_roles_with_its_own_rules() {
    let plan = planned(&installed(&[("first", "nexus"), ("first", "other")]));

    assert_eq!(plan.changes.len(), 3, "{:?}", plan.lines());
    for one in plan.changes {
        let Action::Merge { change, .. } = one.action else { panic!("{one:?}") };
        assert!(change.to_string().contains(r#"["other"]"#) && !change.to_string().contains(r#"nexus"]"#), "{change}");
    }
}

#[test]
fn a_lease_that_is_held_is_an_obstacle_and_the_state_of_another_pair_stays() {
    let cluster = |renewed: &str| {
        let spec = json!({ "holderIdentity": "host", "leaseDurationSeconds": 15, "renewTime": renewed });
        let object = |(kind, name)| {
            found(json!({ "apiVersion": "v1", "kind": kind, "metadata": { "name": name }, "spec": spec }))
        };
        let all = [
            ("Lease", "understudy-nexus"),
            ("Secret", "understudy.state.nexus"),
            ("Secret", "understudy.state.nexus-2"),
        ];
        Inventory { all: all.map(object).into(), is_partial: false }
    };
    let (held, expired) = (cluster("2999-01-01T00:00:00.000000Z"), cluster("2020-01-01T00:00:00.000000Z"));

    assert_eq!([&held, &expired].map(|cluster| planned(cluster).obstacles.len()), [1, 0]);
    assert_eq!(left(&expired), ["Secret understudy.state.nexus-2"]);
}

/// The removal of `first/nexus`.
fn planned(cluster: &Inventory) -> Plan {
    let subject =
        Subject { pair: "nexus".into(), namespace: "first".into(), resource: "nexus".into(), ..Subject::default() };
    let (is_last, mut plan) = (other_users(std::slice::from_ref(cluster), &subject).is_empty(), Plan::default());
    objects::survey(0, cluster, &subject, is_last, &mut plan);
    survey(0, cluster, &subject, is_last, &mut plan);
    plan
}

fn left(cluster: &Inventory) -> Vec<String> {
    let plan = planned(cluster);
    cluster.all.iter().filter(|one| !plan.deletes(0, &one.path)).map(|one| name_of(&one.object)).collect()
}

fn installed(pairs: &[(&str, &str)]) -> Inventory {
    let mut cluster = Inventory::default();
    for (namespace, name) in pairs {
        let [namespace, name, group, plural] = [*namespace, name, "apps", "statefulsets"].map(String::from);
        let workload = Workload { namespace, name, group, plural, object: Value::Null };
        let existing = ["rook-ceph", "csi-addons-system"].map(String::from);
        for mut new in [rbac::own, rbac::other]
            .iter()
            .flat_map(|account| account(&workload, &existing).unwrap().objects)
            .map(found)
        {
            if let Some(known) = cluster.all.iter().position(|one| one.path == new.path) {
                rbac::keep_granted(&mut new.object, &cluster.all.remove(known).object);
            }
            cluster.all.push(new);
        }
    }
    cluster
}

fn found(object: Value) -> Found {
    let [version, name] = ["apiVersion", "kind"].map(|key| object[key].as_str().unwrap().to_owned());
    Found::of(&Kind { version, plural: name.clone(), name, has_namespace: true }, object)
}
