//! The clean-up task and its policy, as Nexus 3.71 reports them.

use http::StatusCode;
use serde_json::{Value, json};

use super::{Process, daemon_objects};
use crate::web::{self, Answer};

pub(super) fn repository_settings(process: &Process) -> Answer {
    let policy = process.lock().volume.read(|content| content.cleanup).map(|_| json!({ "policyNames": ["expired"] }));
    let storage = json!({ "blobStoreName": "default", "writePolicy": "ALLOW" });
    web::json(
        StatusCode::OK,
        &json!([{ "name": "raw", "type": "hosted", "online": true, "storage": storage, "cleanup": policy }]),
    )
}

/// `coreui_Task`. A change is stored also in read-only mode.
pub(super) fn call(process: &Process, body: &[u8]) -> Answer {
    let (call, state) = (serde_json::from_slice::<Value>(body).unwrap_or_default(), process.lock());
    let task = state.volume.write(|content| {
        let task = content.cleanup.as_mut()?;
        task.is_enabled = call["data"][0]["enabled"].as_bool().unwrap_or(task.is_enabled);
        Some(*task)
    });
    let (schedule, cron) = if state.hides_schedules { ("manual", None) } else { ("advanced", Some("0 0 1 * * ?")) };
    let listed = json!({
        "id": "1273beb1-c52c-4089-a515-09e0137ecd07", "name": "Cleanup service", "typeId": "repository.cleanup", "status": "WAITING",
        "enabled": task.is_none_or(|task| task.is_enabled), "schedule": schedule, "cronExpression": cron,
        "lastRun": task.and_then(|task| Some(jiff::Timestamp::from_second(task.last_run_s?).ok()?.to_string())),
    });
    let compaction = state.volume.read(daemon_objects::compaction_task).map(|mut task| {
        task["schedule"] = json!(schedule);
        task
    });
    let data = if call["method"] == "read" { [listed].into_iter().chain(compaction).collect() } else { listed };
    web::json(StatusCode::OK, &json!({ "result": { "success": true, "data": data }, "type": "rpc" }))
}
