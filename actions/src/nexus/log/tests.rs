use serde_json::{Value, json};

use super::*;
use crate::testing::kube::{Reply, server};

/// From Nexus 3.71 with a damaged file.
const DAMAGED: &str = "Caused by: org.h2.jdbc.JdbcSQLNonTransientConnectionException: File corrupted while reading record: \
                       \"/nexus-data/db/nexus.mv.db\". Possible solution: use the recovery tool [90030-224]\n\tat org.h2";
/// The same after its disk was full: nothing is damaged.
const CLOSED: &str = "org.h2.jdbc.JdbcSQLNonTransientConnectionException: The database has been closed [90098-224]";

#[tokio::test]
async fn h2s_own_words_are_found_in_the_log_of_the_run_before() {
    let (client, asked) =
        server(|asked| Reply::Text(200, if asked.query.contains("previous=true") { DAMAGED } else { "" }));

    let pods = [pod(2, json!({ "running": {} }))];
    let damage = message("sh", &client, "nexus-dr", &pods, Nexus::Fails).await.unwrap();

    let words = "damaged (File corrupted while reading record: \"/nexus-data/db/nexus.mv.db\". Possible solution: use the recovery";
    assert!(damage.contains(words) && damage.ends_with(REMEDY), "{damage}");
    let asked = &asked.all()[0];
    assert_eq!(asked.line(), "GET /api/v1/namespaces/nexus-dr/pods/nexus-0/log");
    assert!(asked.query.contains("container=nexus&") && asked.query.contains("limitBytes="), "{}", asked.query);

    let now = message("sh", &client, "nexus-dr", &pods, Nexus::Serves).await;
    assert_eq!(now, None, "what ran before was mended");
}

#[tokio::test]
async fn a_full_disk_counts_once_nexus_has_ended_of_it() {
    let full = "Writing to file failed; java.io.IOException: No space left on device [2.2.224/2]";
    let (client, _) = server(move |_| Reply::Text(200, full));
    let text = async |pod| message("sh", &client, "nexus-dr", &[pod], Nexus::Fails).await;

    assert_eq!(text(pod(0, json!({ "running": {} }))).await, None);
    for ended in [pod(1, json!({ "running": {} })), pod(0, json!({ "terminated": { "exitCode": 1 } }))] {
        assert!(text(ended).await.unwrap().contains("takes no writes (No space left on device)"));
    }
}

#[tokio::test]
async fn a_pod_without_a_claim_is_no_nexus() {
    let (client, asked) = server(|_| Reply::Text(200, DAMAGED));
    let mut other = pod(1, json!({ "running": {} }));
    other.spec = None;

    assert_eq!(message("sh", &client, "nexus-dr", &[other], Nexus::Fails).await, None);
    assert!(asked.all().is_empty());
}

#[test]
fn a_full_disk_or_damage_explains_a_closed_database() {
    let full = include_str!("../../../../tests/fuzz/corpus/nexus/full-disk.log");

    assert_eq!(gravest(full), Some(LoggedFault::NoSpace));
    assert_eq!(gravest(&format!("{DAMAGED}\n{CLOSED}")), Some(LoggedFault::DatabaseDamaged));
    assert_eq!([CLOSED, "Started"].map(gravest), [Some(LoggedFault::DatabaseClosed), None]);
}

#[test]
fn the_store_below_the_database_says_it_in_words_of_its_own() {
    let corrupt = "MVStoreException: File is corrupted - unable to recover a valid set of chunks [2.2.224/6]";

    assert!(damage(&format!("Caused by: org.h2.mvstore.{corrupt}")).unwrap().contains(corrupt));
    for other in ["org.h2.mvstore.MVStoreException: The file is locked: nexus.mv.db [2.2.224/7]", "GET /6] 200", CLOSED]
    {
        assert_eq!(damage(other), None, "{other}");
    }
}

#[test]
fn every_kind_of_damage_counts_and_no_other_failure() {
    let table = [
        ("Chunk 13 not found [2.2.224/9]", true),
        ("General error: \"Block 4 not found [2.3.232/50]\" [50000-232]", true),
        ("Row not found when trying to delete from index \"A\" [90112-224]", true),
        ("IO Exception: \"Missing lob entry: 7\" [90028-224]", true),
        ("Reading from file f failed at 8192 (length 8192), read 0, remaining 256 [2.2.224/1]", true),
        ("Reading from file f failed at 4096 (length 8192), read 0, remaining 256 [2.2.224/1]", false),
        ("Could not open file /nexus-data/db/nexus.mv.db [2.2.224/1]", false),
        ("The write format 3 is larger than the supported format 2 [2.1.214/5]", false),
    ];
    for (text, is_damage) in table {
        assert_eq!(damage(&format!("Caused by: org.h2.SomeException: {text}")).is_some(), is_damage, "{text}");
    }
}

#[tokio::test]
async fn another_failure_and_a_log_that_cannot_be_read_are_no_damage() {
    for reply in [(200, CLOSED), (200, ""), (403, "forbidden")] {
        let (client, asked) = server(move |_| Reply::Text(reply.0, reply.1));

        assert_eq!(
            message("sh", &client, "nexus-dr", &[pod(0, json!({ "running": {} }))], Nexus::Fails).await,
            None,
            "{reply:?}"
        );
        assert_eq!(asked.all().len(), 1, "it did not run before");
    }
}

#[tokio::test(start_paused = true)]
async fn a_kubelet_that_does_not_answer_delays_nothing() {
    let (client, _) = server(|_| Reply::Never);
    let began = tokio::time::Instant::now();

    let pods = [pod(3, json!({ "running": {} })), pod(3, json!({}))];
    assert_eq!(message("sh", &client, "nexus-dr", &pods, Nexus::Fails).await, None);
    assert_eq!(began.elapsed(), WITHIN);
}

#[test]
fn a_container_that_never_ended_is_no_reason_to_read_logs() {
    assert!(!has_ended(&pod(0, json!({ "running": {} }))));
    assert!(has_ended(&pod(0, json!({ "terminated": { "exitCode": 1 } }))));
    assert!(has_ended(&pod(1, json!({ "running": {} }))));
}

#[tokio::test]
async fn a_refusal_of_newer_data_is_recognised_in_our_pod_only() {
    const LINE: &str = "org.sonatype.nexus.upgrade.datastore.UpgradeException: The database appears to be from a later version of Nexus Repository";
    let (client, _) = server(|_| Reply::Text(200, LINE));
    let ours = pod(1, json!({ "running": {} }));
    let other = serde_json::from_str(&json!(ours).to_string().replace("\"data\"", "\"other\"")).unwrap();

    assert!(
        message("sh", &client, "nexus-dr", &[ours], Nexus::Fails).await.unwrap().contains("is older than its data")
    );
    assert_eq!(message("sh", &client, "nexus-dr", &[other], Nexus::Fails).await, None);
}

#[tokio::test]
async fn old_errors_that_a_sidecar_or_a_backup_prints_are_no_damage() {
    const LINE: &str = "JdbcSQLNonTransientConnectionException: File corrupted while reading record: null [90030-224]";
    let (client, ledger) = server(|asked| {
        let is_nexus = asked.path.contains("/nexus-0/") && asked.query.contains("container=nexus");
        Reply::Text(200, if is_nexus { "Started Sonatype Nexus" } else { LINE })
    });
    let running = json!(pod(0, json!({ "running": {} })));
    let (mut nexus, mut backup) = (running.clone(), running);
    for list in ["/spec/containers", "/status/containerStatuses"] {
        let list = nexus.pointer_mut(list).unwrap().as_array_mut().unwrap();
        list.insert(0, list[0].clone());
        (list[0]["name"], list[0]["image"]) = (json!("tasks-log"), json!("busybox"));
    }
    (backup["metadata"]["name"], backup["spec"]["restartPolicy"]) = (json!("backup"), json!("Never"));
    let pods = [backup, nexus].map(|pod| serde_json::from_value(pod).unwrap());

    assert_eq!(message("sh", &client, "nexus-dr", &pods, Nexus::Serves).await, None);
    assert_eq!(ledger.all().len(), 1, "the log of Nexus is read");
}

fn pod(restarts: u32, state: Value) -> Pod {
    let container = json!({ "name": "nexus", "image": "", "imageID": "", "ready": false, "restartCount": restarts, "state": state });
    let volumes = json!([{ "name": "data", "persistentVolumeClaim": { "claimName": "data" } }]);
    let spec = json!({ "containers": [{ "name": "nexus", "image": "nexus3" }], "volumes": volumes });
    let status = json!({ "containerStatuses": [container] });
    serde_json::from_value(json!({ "metadata": { "name": "nexus-0" }, "spec": spec, "status": status })).unwrap()
}

/// The message of the fault. Only that of a database may lead to an older recovery point.
async fn message(site: &str, client: &kube::Client, namespace: &str, pods: &[Pod], nexus: Nexus) -> Option<String> {
    let (_files, settings) = crate::testing::kube::bundle();
    let names = understudy_core::SiteNames { remote: None, local: Some(site.into()) };
    let mut ctx = crate::ReadContext::new(crate::testing::pair(&settings).into(), names);
    ctx.standby = Some(client.clone());
    let found = fault(&ctx.local(), namespace, pods, nexus).await?;
    assert_eq!(matches!(found, StepError::Damaged(_)), found.to_string().ends_with(REMEDY));
    Some(found.to_string())
}
