//! The scripts run in a real shell here, with a real `curl` and a socket in place of the API server.

use std::io::Write;
use std::net::TcpListener;
use std::path::Path;
use std::process::Command;
use std::sync::Arc;

use understudy_core::Step;

use super::*;
use crate::testing::kube::{Reply, bundle, manifest as resource_file, server};
use crate::testing::{context, pair};

#[test]
fn the_first_container_succeeds_only_after_a_connection() {
    let data = tempfile::tempdir().unwrap();

    assert_eq!(exit_code(CONNECT, listening(), data.path()), 0);
    assert_eq!(exit_code(CONNECT, CLOSED, data.path()), NO_CONNECTION);
}

#[test]
fn the_marker_is_written_only_once_no_connection_is_made() {
    let data = tempfile::tempdir().unwrap();
    let marker = data.path().join("nexus3/db/frozen.marker");
    assert_eq!(exit_code(MARK, CLOSED, data.path()), NO_NEXUS);
    std::fs::create_dir_all(marker.parent().unwrap()).unwrap();

    assert_eq!(exit_code(MARK, listening(), data.path()), NOT_ISOLATED);
    assert!(!marker.exists());
    assert_eq!(exit_code(MARK, CLOSED, data.path()), 0);
    assert_eq!(std::fs::read_to_string(marker).unwrap(), "the marker");
}

#[test]
fn on_a_control_plane_node_the_proof_is_another_target_that_was_reached_before() {
    let api = listening();
    let servers = format!("192.0.2.1:{api}");
    for (node, was_reached, is_reached, expected) in [
        ("192.0.2.1", true, false, 0),
        ("192.0.2.1", true, true, NOT_ISOLATED),
        ("192.0.2.1", false, false, NOT_ISOLATED),
        ("192.0.2.10", true, false, NOT_ISOLATED),
    ] {
        let data = tempfile::tempdir().unwrap();
        std::fs::create_dir_all(data.path().join("1/nexus3/db")).unwrap();
        // The port of the name server is closed in place of a network that blocks it.
        let name_server = format!("127.0.0.1:{}", if was_reached { listening() } else { CLOSED });
        let env = [("NODE", node), ("API_SERVERS", &servers), ("NAME_SERVER", &name_server)];
        assert_eq!(exit_code_with(CONNECT, api, data.path(), &env), 0);
        let reached = data.path().join("reached");
        if reached.exists() && !is_reached {
            std::fs::write(reached, format!("127.0.0.1:{CLOSED}")).unwrap();
        }

        assert_eq!(exit_code_with(MARK, api, data.path(), &env), expected, "{node} {was_reached} {is_reached}");
    }
}

#[test]
fn an_image_without_a_tool_proves_nothing() {
    let script = format!("PATH=/nowhere\n{CONNECTS}\n{CONNECT}");

    assert_eq!(Command::new("sh").args(["-c", &script]).status().unwrap().code(), Some(NO_TOOL));
}

#[test]
fn the_pod_has_the_labels_resources_and_placement_of_nexus_and_changes_no_owner() {
    let template = PodTemplate {
        labels: [("app".to_owned(), "nexus".to_owned())].into(),
        resources: json!({ "requests": { "cpu": "2" } }),
        pod_security: json!({ "fsGroup": 200 }),
        node_selector: json!({ "zone": "gz" }),
        tolerations: json!([{ "key": "storage" }]),
        ..PodTemplate::default()
    };
    let ((_objects, settings), files) = (bundle(), tempfile::tempdir().unwrap());
    let patch = "[{ spec: { statefulset: { nodeSelector: { zone: sh } }, tolerations: [] } }]";
    let deploy = format!("deploy: {{ manifest: '{}', patch: {patch} }},", resource_file(files.path()).display());
    let ctx = context(pair(&format!("{settings} {deploy}")), Step::Start, &Arc::default());
    let resource = WorkloadObjects::of(&ctx.pair, None).unwrap();

    let pod = manifest(&ctx, &CloneRef::new(&ctx), &ctx.bundle().unwrap(), &template, &resource, &Targets::default());

    let spec = &pod["spec"];
    assert_eq!(pod["metadata"]["labels"], json!({ "app": "nexus", TEST_LABEL: "true" }));
    assert_eq!(
        [&spec["initContainers"][0]["resources"], &spec["containers"][0]["resources"]],
        [&template.resources; 2]
    );
    assert_eq!(spec["securityContext"], json!({ "fsGroup": 200, "fsGroupChangePolicy": "OnRootMismatch" }));
    assert_eq!((&spec["nodeSelector"], &spec["tolerations"]), (&json!({ "zone": "sh" }), &template.tolerations));
}

#[tokio::test]
async fn a_service_account_that_the_chart_has_not_created_yet_is_left_out() {
    let (client, _) = server(|asked| match asked.body["spec"]["serviceAccountName"].as_str() {
        Some("of-the-chart") => Reply::status(403, "Forbidden", "error looking up service account", json!({})),
        _ => Reply::ok(asked.body.clone()),
    });
    let (ctx, at) = (context(pair(""), Step::Start, &Arc::default()), Object::core(&client, "nexus-dr", "Pod", "init"));

    for (account, expected) in [("existing", json!("existing")), ("of-the-chart", Value::Null)] {
        let pod = json!({ "metadata": { "name": "init" }, "spec": { "serviceAccountName": account } });

        let pod = accepted(&ctx, &at, pod).await.unwrap();

        assert_eq!((&pod["metadata"]["name"], &pod["spec"]["serviceAccountName"]), (&json!("init"), &expected));
    }
}

/// Nothing listens there.
const CLOSED: u16 = 1;

/// A port that answers as the API server answers plain HTTP.
fn listening() -> u16 {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port();
    std::thread::spawn(move || {
        for mut connection in listener.incoming().flatten() {
            // The client may have left already.
            let _ = connection.write_all(b"HTTP/1.0 400 Bad Request\r\n\r\n");
        }
    });
    port
}

fn exit_code(script: &str, port: u16, data: &Path) -> i32 {
    exit_code_with(script, port, data, &[])
}

fn exit_code_with(script: &str, port: u16, data: &Path, env: &[(&str, &str)]) -> i32 {
    let mut shell = Command::new("sh");
    shell.env("REACHED", data.join("reached")).envs(env.iter().copied());
    shell
        .args(["-c", &format!("{CONNECTS}\n{script}")])
        .env("DATA", data)
        .env("KUBERNETES_SERVICE_PORT", port.to_string());
    shell.envs([("KUBERNETES_SERVICE_HOST", "127.0.0.1"), ("LIMIT", "0"), ("MARKER", "the marker")]);
    shell.status().unwrap().code().unwrap()
}
