//! Predicts whether the scheduler would accept a node, and whether its kernel can map a clone.
//!
//! # Source
//! The `NodeUnschedulable`, `TaintToleration`, `NodeAffinity` and `VolumeBinding` plugins of kube-scheduler.

use k8s_openapi::api::core::v1::{
    Container, Node, NodeSelectorRequirement, NodeSelectorTerm, PodSpec, Taint, Toleration,
};
use kube::ResourceExt;

use super::quantity;

pub(crate) fn is_ready(node: &Node) -> bool {
    let conditions = node.status.as_ref().and_then(|status| status.conditions.as_ref());
    conditions.into_iter().flatten().any(|condition| condition.type_ == "Ready" && condition.status == "True")
}

/// Why it can run no pod now.
pub(crate) fn unusable(node: &Node) -> Option<String> {
    if !is_ready(node) {
        return Some("is not Ready".into());
    }
    let is_cordoned = node.spec.as_ref().and_then(|spec| spec.unschedulable) == Some(true);
    is_cordoned.then(|| "is cordoned".into())
}

/// Why it would not run this pod.
pub(crate) fn refuses(node: &Node, pod: &PodSpec) -> Option<String> {
    let mut taints = node.spec.iter().flat_map(|spec| spec.taints.iter().flatten());
    let tolerations = pod.tolerations.as_deref().unwrap_or_default();
    let repels = |taint: &&Taint| {
        taint.effect != "PreferNoSchedule" && !tolerations.iter().any(|toleration| tolerates(toleration, taint))
    };
    if let Some(taint) = taints.find(repels) {
        return Some(format!("has the taint {}", taint.key));
    }
    if let Some(resource) = too_small(node, pod) {
        return Some(format!("has less {resource} than the pod requests"));
    }
    let labels = node.labels();
    let mut selector = pod.node_selector.iter().flatten();
    if let Some((key, value)) = selector.find(|(key, value)| labels.get(*key) != Some(value)) {
        return Some(format!("lacks the label {key}={value}"));
    }
    let affinity = pod.affinity.as_ref()?.node_affinity.as_ref()?;
    let terms = &affinity.required_during_scheduling_ignored_during_execution.as_ref()?.node_selector_terms;
    (!matches(node, terms)).then(|| "does not match the pod's nodeAffinity".into())
}

/// A resource of which even the empty node has too little.
fn too_small<'n>(node: &'n Node, pod: &PodSpec) -> Option<&'n String> {
    let requested = |name: &str| -> f64 {
        let of = |container: &Container| {
            let resources = container.resources.as_ref()?;
            // A limit is also the request, unless that is given.
            quantity::parse(&resources.requests.iter().chain(&resources.limits).find_map(|all| all.get(name))?.0)
        };
        pod.init_containers.iter().flatten().filter_map(of).fold(pod.containers.iter().filter_map(of).sum(), f64::max)
    };
    let mut offered = node.status.as_ref()?.allocatable.iter().flatten();
    offered.find(|(name, has)| quantity::parse(&has.0).is_some_and(|has| has < requested(name))).map(|(name, _)| name)
}

fn tolerates(toleration: &Toleration, taint: &Taint) -> bool {
    let key = toleration.key.as_deref().unwrap_or_default();
    let effect = toleration.effect.as_deref().unwrap_or_default();
    let same_value = toleration.value.as_deref().unwrap_or_default() == taint.value.as_deref().unwrap_or_default();
    (key.is_empty() || key == taint.key)
        && (effect.is_empty() || effect == taint.effect)
        && (toleration.operator.as_deref() == Some("Exists") || same_value)
}

/// Whether one of the terms holds. One without requirements never does.
pub(crate) fn matches(node: &Node, terms: &[NodeSelectorTerm]) -> bool {
    terms.iter().any(|term| {
        let mut labels = term.match_expressions.iter().flatten();
        let mut fields = term.match_fields.iter().flatten();
        let is_empty = labels.clone().next().is_none() && fields.clone().next().is_none();
        // The only field is the name.
        !is_empty
            && labels.all(|one| holds(one, node.labels().get(&one.key).map(String::as_str)))
            && fields.all(|one| holds(one, node.metadata.name.as_deref()))
    })
}

fn holds(requirement: &NodeSelectorRequirement, value: Option<&str>) -> bool {
    let values = requirement.values.as_deref().unwrap_or_default();
    let is_named = value.is_some_and(|value| values.iter().any(|one| one == value));
    let numbers = || Some((value?.parse::<i64>().ok()?, values.first()?.parse::<i64>().ok()?));
    match requirement.operator.as_str() {
        "In" => is_named,
        "NotIn" => !is_named,
        "Exists" => value.is_some(),
        "DoesNotExist" => value.is_none(),
        "Gt" => numbers().is_some_and(|(value, than)| value > than),
        "Lt" => numbers().is_some_and(|(value, than)| value < than),
        _ => false,
    }
}

/// The version of its kernel.
pub(crate) fn kernel(node: &Node) -> Option<&str> {
    Some(&node.status.as_ref()?.node_info.as_ref()?.kernel_version)
}

/// The version of its kernel, if that is too old for a clone.
pub(crate) fn old_kernel(node: &Node) -> Option<&str> {
    kernel(node).filter(|kernel| maps_clones(kernel) == Some(false))
}

/// Whether a kernel maps a clone of a mirrored image as it is; none if its version cannot be read.
///
/// # Source
/// ceph-csi flattens every clone first below 5.1, or RHEL's 4.18.0-193 (`internal/rbd/nodeserver.go`). Until 5.4 the kernel refuses
/// a parent with a feature that it does not know, such as `non-primary`.
pub fn maps_clones(kernel: &str) -> Option<bool> {
    let numbers: Vec<u32> = kernel.split(['.', '-', '+']).map_while(|part| part.parse().ok()).collect();
    match numbers[..] {
        [4, 18, 0, release, ..] if kernel.contains(".el8") => Some(release >= 193),
        [major, minor, ..] => Some((major, minor) >= (5, 5)),
        _ => None,
    }
}

/// Whether its kernel is known to map an image that has a clone. Linux accepts the feature `operations` since 4.16.
pub(crate) fn maps_parents(node: &Node) -> bool {
    let kernel =
        node.status.as_ref().and_then(|status| status.node_info.as_ref()).map_or("", |info| &info.kernel_version);
    kernel.split(['.', '-']).map_while(|part| part.parse::<u32>().ok()).ge([4, 16])
}

/// Whether it reports the image.
pub(crate) fn has_image(node: &Node, image: &str) -> bool {
    let all = node.status.iter().flat_map(|status| status.images.iter().flatten());
    let wanted = full_name(image);
    all.flat_map(|image| image.names.iter().flatten()).any(|name| full_name(name) == wanted)
}

/// `nginx` is `docker.io/library/nginx:latest`. A digest takes precedence over a tag.
pub(crate) fn full_name(image: &str) -> String {
    let (name, digest) = image.split_once('@').map_or((image, None), |(name, digest)| (name, Some(digest)));
    let (registry, path) = match name.split_once('/') {
        Some((first, rest)) if first.contains(['.', ':']) || first == "localhost" => (first, rest.to_owned()),
        Some(_) => ("docker.io", name.to_owned()),
        None => ("docker.io", format!("library/{name}")),
    };
    let (path, tag) = path.split_once(':').unwrap_or((&path, "latest"));
    digest.map_or_else(|| format!("{registry}/{path}:{tag}"), |digest| format!("{registry}/{path}@{digest}"))
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn node(spec: Value, images: &[&str]) -> Node {
        let status = json!({ "images": [{ "names": images }] });
        let labels = json!({ "zone": "b", "cores": "8" });
        serde_json::from_value(
            json!({ "metadata": { "name": "n-1", "labels": labels }, "spec": spec, "status": status }),
        )
        .unwrap()
    }

    #[test]
    fn an_image_is_known_by_each_of_its_names() {
        for (wanted, reported, is_there) in [
            ("nginx", "docker.io/library/nginx:latest", true),
            ("sonatype/nexus3:3.71.0", "docker.io/sonatype/nexus3:3.71.0", true),
            ("registry:5000/nexus:1", "registry:5000/nexus:1", true),
            ("a.example/nexus:1@sha256:ab", "a.example/nexus@sha256:ab", true),
            ("a.example/nexus:1", "a.example/nexus:2", false),
            ("a.example/nexus:1", "b.example/nexus:1", false),
        ] {
            assert_eq!(has_image(&node(json!({}), &[reported]), wanted), is_there, "{wanted}, {reported}");
        }
    }

    #[test]
    fn a_taint_a_label_and_an_affinity_keep_a_pod_away() {
        let taints = json!({ "taints": [{ "key": "ceph", "value": "yes", "effect": "NoSchedule" }] });
        let term = |operator: &str, values: &[&str]| {
            let expressions = json!([{ "key": "cores", "operator": operator, "values": values }]);
            json!({ "affinity": { "nodeAffinity": { "requiredDuringSchedulingIgnoredDuringExecution": {
                "nodeSelectorTerms": [{ "matchExpressions": expressions }] } } } })
        };
        for (spec, pod, expected) in [
            (&taints, json!({}), Some("has the taint ceph")),
            (&taints, json!({ "tolerations": [{ "key": "ceph", "operator": "Exists" }] }), None),
            (&taints, json!({ "tolerations": [{ "key": "ceph", "value": "no" }] }), Some("has the taint ceph")),
            (&taints, json!({ "tolerations": [{ "operator": "Exists" }] }), None),
            (&json!({}), json!({ "nodeSelector": { "zone": "a" } }), Some("lacks the label zone=a")),
            (&json!({}), json!({ "nodeSelector": { "zone": "b" } }), None),
            (&json!({}), term("Gt", &["4"]), None),
            (&json!({}), term("Lt", &["4"]), Some("does not match the pod's nodeAffinity")),
            (&json!({}), term("NotIn", &["8"]), Some("does not match the pod's nodeAffinity")),
        ] {
            let mut wanted = pod.clone();
            wanted["containers"] = json!([]);

            let refused = refuses(&node(spec.clone(), &[]), &serde_json::from_value(wanted).unwrap());

            assert_eq!(refused.as_deref(), expected, "{pod}");
        }
    }

    #[test]
    fn the_kernels_that_alauda_supports_are_told_apart() {
        for (kernel, expected) in [
            ("3.10.0-1160.el7.x86_64", Some(false)),
            ("4.18.0-80.el8.x86_64", Some(false)),
            ("4.18.0-372.9.1.el8.x86_64", Some(true)),
            ("4.19.90-24.4.v2101.ky10.aarch64", Some(false)),
            ("5.4.0-216-generic", Some(false)),
            ("5.15.0-91-generic", Some(true)),
            ("6.1+", Some(true)),
            ("kwok-v0.8.0", None),
        ] {
            assert_eq!(maps_clones(kernel), expected, "{kernel}");
        }
    }
}
