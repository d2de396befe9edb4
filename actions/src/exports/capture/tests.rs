use serde_json::json;

use super::*;
use crate::testing::kube::{Shelf, bundle, manifest, server};
use crate::testing::pair;

const SECRET: &str = "/api/v1/namespaces/nexus-dr/secrets/root";
const NEXUS: &str = "/apis/operator.alaudadevops.io/v1alpha1/namespaces/nexus-dr/nexuses/nexus-ddrs";

#[tokio::test]
async fn what_has_changed_is_renewed_and_what_was_is_kept() {
    let ((files, settings), other) = (bundle(), tempfile::tempdir().unwrap());
    let (resource, file) = (manifest(other.path()), files.path().join("bundle.json"));
    let shelf = Shelf::default();
    let answers = shelf.clone();
    let (client, _) = server(move |asked| answers.answer(asked));
    let pair = pair(&format!("{settings} deploy: {{ manifest: '{}', plural: nexuses }}", resource.display()));
    let secret = read_file(&file).unwrap().remove(0).object;
    let deployed = read_file(&resource).unwrap().remove(0).object;
    shelf.put(SECRET, secret.clone());
    shelf.put(NEXUS, deployed.clone());
    assert_eq!(changes(&pair, &client).await.unwrap(), []);

    let mut newer = secret;
    newer["data"]["password"] = json!("bmV3");
    shelf.put(SECRET, newer);

    let found = renew(&pair, &client).await.unwrap();

    assert_eq!(found.len(), 1, "{found:?}");
    assert_eq!(
        (found[0].object.as_str(), &found[0].what[..]),
        ("Secret root", &["key password has another value".to_owned()][..])
    );
    assert_eq!(changes(&pair, &client).await.unwrap(), []);
    assert_eq!(read_file(&file).unwrap().len(), 3, "what is not renewed stays in its file");
    let renewed = std::fs::read_to_string(file).unwrap();
    assert!(renewed.contains("bmV3"), "{renewed}");
    let mut before = files.path().as_os_str().to_owned();
    before.push(".before");
    assert!(!std::fs::read_to_string(Path::new(&before).join("bundle.json")).unwrap().contains("bmV3"));
    std::fs::remove_dir_all(before).unwrap();
}
