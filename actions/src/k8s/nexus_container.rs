//! Tells the container of Nexus from its sidecars. Those may come first, mount its volume, and have its image.
//!
//! In: containers as JSON. Pure. Start reading at [`of`].

use std::cmp::Reverse;

use serde_json::Value;

/// The data directory of the images of Sonatype and Alauda.
pub const DATA: &str = "/nexus-data";

/// The default port of Nexus.
pub const PORT: u64 = 8081;

/// Variables that the start script of Nexus reads.
const VARIABLES: [&str; 3] = ["INSTALL4J_ADD_VM_PARAMS", "NEXUS_DATA", "NEXUS_SECURITY_RANDOMPASSWORD"];

/// The container in the `spec` of a pod with the most signs of Nexus; the first of equals.
#[must_use]
pub fn of(spec: &Value) -> &Value {
    items(&spec["containers"]).min_by_key(|one| Reverse(evidence(one))).unwrap_or(&Value::Null)
}

/// How much speaks for it. It is only good for a comparison.
#[must_use]
pub fn evidence(container: &Value) -> usize {
    2 * signs(container).into_iter().filter(|sign| *sign).count() + usize::from(container["ports"].is_array())
}

/// Whether it has the image of Nexus, or else two other signs.
#[must_use]
pub fn is_nexus(container: &Value) -> bool {
    let [has_image, others @ ..] = signs(container);
    has_image || others.into_iter().filter(|sign| *sign).count() >= 2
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
}
