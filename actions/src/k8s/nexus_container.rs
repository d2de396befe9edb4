//! Tells the container of Nexus from its sidecars. Those may come first, mount its volume, and have its image.
//!
//! In: containers as JSON. Pure. Start reading at [`of`].

use std::cmp::Reverse;

use serde_json::Value;

use crate::k8s::node_fit::full_name;

/// The data directory of the images of Sonatype and Alauda.
pub const DATA: &str = "/nexus-data";

/// The default port of Nexus.
pub const PORT: u64 = 8081;

/// Variables that the start script of Nexus reads.
const VARIABLES: [&str; 3] = ["INSTALL4J_ADD_VM_PARAMS", "NEXUS_DATA", "NEXUS_SECURITY_RANDOMPASSWORD"];

/// The container in the `spec` of a pod with the most signs of Nexus; the first of equals.
pub fn of(spec: &Value) -> &Value {
    items(&spec["containers"]).min_by_key(|one| Reverse(evidence(one))).unwrap_or(&Value::Null)
}

/// How much speaks for it. It is only good for a comparison.
pub fn evidence(container: &Value) -> usize {
    2 * signs(container).into_iter().filter(|sign| *sign).count() + usize::from(container["ports"].is_array())
}

/// Whether it has the image of Nexus, or else two other signs.
pub fn is_nexus(container: &Value) -> bool {
    let [has_image, others @ ..] = signs(container);
    has_image || others.into_iter().filter(|sign| *sign).count() >= 2
}

/// Whether anything at all speaks for it.
pub(crate) fn has_sign(container: &Value) -> bool {
    signs(container).contains(&true)
}

fn signs(container: &Value) -> [bool; 4] {
    // Other images may come from a registry that is called nexus.
    let image = container["image"].as_str().and_then(|image| image.rsplit('/').next()).unwrap_or_default();
    [
        image.contains("nexus") && !image.contains("nexus-iq"),
        items(&container["volumeMounts"]).any(|mount| mount["mountPath"] == DATA && mount["readOnly"] != true),
        items(&container["ports"]).any(|port| port["containerPort"] == PORT),
        items(&container["env"]).any(|variable| VARIABLES.iter().any(|name| variable["name"] == *name)),
    ]
}

/// Whether another version of Nexus may get this name: it has neither a digest nor a tag with three numbers.
pub(crate) fn has_moving_tag(image: &str) -> bool {
    let tag = image.rsplit('/').next().and_then(|name| name.split_once(':')).map_or("", |(_, tag)| tag);
    let numbers = tag.split('.').filter(|part| part.contains(|c: char| c.is_ascii_digit()));
    !image.contains('@') && numbers.count() < 3
}

/// The image of Nexus in `pod` with the digest that runs, if its tag moves and its registry has that digest.
pub(crate) fn pinned_image(pod: &Value) -> Option<String> {
    let nexus = of(&pod["spec"]);
    let image = nexus["image"].as_str().filter(|image| has_moving_tag(image) && nexus["imagePullPolicy"] != "Never")?;
    let status = items(&pod["status"]["containerStatuses"]).find(|status| status["name"] == nexus["name"])?;
    let running = status["imageID"].as_str()?.trim_start_matches("docker-pullable://");
    let pinned = format!("{image}@{}", running.split_once('@')?.1);
    // An image that was imported from a file has no digest, or one under a made-up name.
    (full_name(&pinned) == full_name(running)).then_some(pinned)
}

/// Replaces the image of Nexus in the `spec` of a pod by the first of `pinned` that is the same with a digest.
pub(crate) fn pin(spec: &mut Value, pinned: impl IntoIterator<Item = String>) {
    let image = of(spec)["image"].clone();
    let is_same = |one: &String| one.split_once('@').is_some_and(|(name, _)| image == name);
    let Some(pinned) = pinned.into_iter().find(is_same) else { return };
    for list in ["initContainers", "containers"] {
        let containers = spec.get_mut(list).and_then(Value::as_array_mut).into_iter().flatten();
        containers.filter(|one| one["image"] == image).for_each(|one| one["image"] = pinned.as_str().into());
    }
}

/// Whether `text` has the URL of a database other than a file of H2.
pub(crate) fn names_external_database(text: &str) -> bool {
    let is_file = |url: &str| url.starts_with("h2:") && !url.starts_with("h2:tcp:") && !url.starts_with("h2:ssl:");
    !text.split("jdbc:").skip(1).all(is_file)
}

/// The elements of a list; none if it is missing.
pub(crate) fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn no_sidecar_is_taken_for_nexus_wherever_it_stands() {
        let data = json!([{ "mountPath": DATA }]);
        let nexus = json!({ "image": "corp/repository:3", "volumeMounts": data, "ports": [{ "containerPort": PORT }] });
        for sidecar in [
            json!({ "image": "shipper", "volumeMounts": [{ "mountPath": "/nexus-data/log" }] }),
            json!({ "image": "nexus-backup", "volumeMounts": data }),
            json!({ "image": "nexus-proxy", "ports": [{ "containerPort": 8080 }] }),
        ] {
            for containers in [[&sidecar, &nexus], [&nexus, &sidecar]] {
                assert_eq!(of(&json!({ "containers": containers })), &nexus, "{sidecar}");
            }
        }
        assert!(is_nexus(&nexus));
    }

    #[test]
    fn the_name_of_a_registry_or_of_another_product_is_no_sign() {
        for (image, expected) in [
            ("sonatype/nexus3:3.76.0", true),
            ("nexus.example/postgres:16", false),
            ("sonatype/nexus-iq-server", false),
        ] {
            assert_eq!(is_nexus(&json!({ "image": image })), expected, "{image}");
        }
    }

    #[test]
    fn only_a_file_of_h2_is_no_external_database() {
        for (text, expected) in [
            ("-Xmx2g", false),
            ("-Durl=jdbc:h2:file:/nexus-data/db/nexus;CACHE_SIZE=65536", false),
            ("jdbc:h2:tcp://db/nexus", true),
            ("jdbc:h2:./nexus jdbc:postgresql://db/nexus", true),
        ] {
            assert_eq!(names_external_database(text), expected, "{text}");
        }
    }

    #[test]
    fn an_image_is_pinned_if_its_tag_moves_and_its_digest_can_be_pulled() {
        for (image, running, is_pinned) in [
            ("sonatype/nexus3:latest", "docker.io/sonatype/nexus3@sha256:1", true),
            ("hub.example:5000/nexus3", "docker-pullable://hub.example:5000/nexus3@sha256:1", true),
            ("nexus3:3.76", "nexus3@sha256:1", true),
            ("nexus3:v3.76.0-java17", "nexus3@sha256:1", false),
            ("nexus3:latest@sha256:1", "nexus3@sha256:1", false),
            ("lab/nexus:1", "sha256:1", false),
            ("lab/nexus:1", "docker.io/library/import-2026-01-01@sha256:1", false),
        ] {
            let status = json!({ "containerStatuses": [{ "name": "nexus", "imageID": running }] });
            let pod = json!({ "spec": { "containers": [{ "name": "nexus", "image": image }] }, "status": status });

            assert_eq!(pinned_image(&pod), is_pinned.then(|| format!("{image}@sha256:1")), "{image}");
        }
    }
}
