//! The scheduled tasks that delete artifacts. Start reading at [`NexusApi::deleting_tasks`].
//!
//! Only the endpoint of the web UI can disable a task in every edition. It also works in read-only mode, because the scheduler has
//! its own access to the database.
//!
//! # Source
//! `TaskComponent` and `QuartzSchedulerSPI` of Nexus 3.71.

use std::collections::BTreeMap;

use http::Method;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::{Again, NexusApi, NexusError, understood};
use crate::http::Endpoint;
use crate::permit::Permit;
use crate::text::brief;

/// The type of the task that applies the clean-up policies.
const CLEANUP: &str = "repository.cleanup";

/// The beginnings of the other types. A script may do anything.
const DELETING: [&str; 6] = [
    "repository.maven.remove-snapshots",
    "repository.maven.purge-unused-snapshots",
    "repository.purge-unused",
    "repository.docker.gc",
    "tags.cleanup",
    "script",
];

/// A task, as listed. Its properties may hold a script with secrets, so it has no `Debug`.
#[derive(Clone, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Task {
    pub id: String,
    pub name: String,
    #[serde(alias = "type")]
    type_id: String,
    enabled: Option<bool>,
    #[serde(alias = "currentState", skip_serializing)]
    status: Option<String>,
    #[serde(skip_serializing)]
    last_run: Option<jiff::Timestamp>,
    #[serde(skip_serializing)]
    next_run: Option<jiff::Timestamp>,
    alert_email: Option<String>,
    notification_condition: Option<String>,
    #[serde(default)]
    properties: BTreeMap<String, Value>,
    #[serde(flatten)]
    pub schedule: Schedule,
}

/// When a task runs. A Nexus that has started in read-only mode reports every schedule as manual.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Schedule {
    schedule: String,
    start_date: Option<String>,
    recurring_days: Option<Vec<u32>>,
    cron_expression: Option<String>,
    /// The zone in which the cron expression is read, such as `+08:00`. Nexus takes it with each change, and never reports it.
    #[serde(skip_serializing_if = "Option::is_none")]
    time_zone_offset: Option<String>,
}

impl Default for Schedule {
    fn default() -> Self {
        Self {
            schedule: "manual".into(),
            start_date: None,
            recurring_days: None,
            cron_expression: None,
            time_zone_offset: None,
        }
    }
}

impl Schedule {
    /// Whether the task runs again and again.
    #[must_use]
    pub fn is_recurring(&self) -> bool {
        matches!(self.schedule.as_str(), "hourly" | "daily" | "weekly" | "monthly" | "advanced")
    }

    /// The zone in which the cron expression gives `next_run`. `None` unless the expression names one time of day.
    fn zone_for(&self, next_run: jiff::Timestamp) -> Option<String> {
        const DAY: i64 = 24 * 60;
        let mut fields = self.cron_expression.as_deref()?.split_whitespace().skip(1).map(str::parse::<u8>);
        let (minute, hour) = (fields.next()?.ok()?, fields.next()?.ok()?);
        let ahead = i64::from(hour) * 60 + i64::from(minute) - next_run.as_second().div_euclid(60);
        // Of two zones that are a day apart, this takes the one from -10:00 to +13:45.
        let minutes = (ahead + 10 * 60).rem_euclid(DAY) - 10 * 60;
        let sign = if minutes < 0 { '-' } else { '+' };
        (minutes % 15 == 0).then(|| format!("{sign}{:02}:{:02}", minutes.abs() / 60, minutes.abs() % 60))
    }
}

impl Task {
    /// Whether it runs, or has begun after this time in milliseconds since the Unix epoch.
    #[must_use]
    pub fn has_run_since(&self, time_ms: i64) -> bool {
        self.status.as_ref().is_some_and(|status| status.starts_with("RUNNING"))
            || self.last_run.is_some_and(|at| at.as_millisecond() > time_ms)
    }

    /// Whether it is set up for `repository`, or for all of its `format`.
    #[must_use]
    pub fn is_for(&self, repository: &str, format: &str) -> bool {
        self.type_id.split('.').nth(1).is_some_and(|of| format.starts_with(of))
            && self.properties.get("repositoryName").is_none_or(|name| name == "*" || name == repository)
    }
}

impl NexusApi {
    /// The enabled tasks that may delete artifacts. That of the policies counts only if a repository has one.
    pub async fn deleting_tasks(&self) -> Result<Vec<Task>, NexusError> {
        let listed = self.listed_tasks().await?;
        let mut all: Vec<Task> = understood("tasks", listed.to_string().as_bytes())?;
        let has_policies = match self.cleanup_policies().await {
            Err(error) if error.again() == Again::WhileStarting => return Err(error),
            policies => !policies.is_ok_and(|all| all.is_empty()),
        };
        let deletes = |kind: &str| kind == CLEANUP && has_policies || DELETING.iter().any(|one| kind.starts_with(one));
        all.retain(|task| task.enabled != Some(false) && deletes(&task.type_id));
        for task in &mut all {
            task.schedule.time_zone_offset = task.next_run.and_then(|next_run| task.schedule.zone_for(next_run));
        }
        Ok(all)
    }

    /// All tasks, as an array.
    pub(super) async fn listed_tasks(&self) -> Result<Value, NexusError> {
        match self.call_ui(&self.endpoint, "read", Value::Null).await {
            Ok(listed) => Ok(listed),
            Err(error) if error.is_refused_login() || matches!(error, NexusError::Http(_)) => Err(error),
            // The web UI may be disabled, or blocked by a proxy.
            Err(_) => Ok(self.list::<Value>("tasks", "service/rest/v1/tasks", &[]).await?["items"].take()),
        }
    }

    /// The names of the clean-up policies of each repository that has any.
    pub async fn cleanup_policies(&self) -> Result<BTreeMap<String, Vec<String>>, NexusError> {
        let all: Vec<Value> = self.list("repositories", "service/rest/v1/repositorySettings", &[]).await?;
        let of_one = |one: &Value| {
            let names = one["cleanup"]["policyNames"].as_array()?.iter().filter_map(Value::as_str);
            let names: Vec<String> = names.filter(|name| *name != "None").map(brief).collect();
            Some((one["name"].as_str()?.to_owned(), names)).filter(|(_, names)| !names.is_empty())
        };
        Ok(all.iter().filter_map(of_one).collect())
    }

    /// Disables `task`. Nexus replaces its schedule with each change, so one must be given. Safe to repeat.
    pub async fn disable_task(&self, task: &Task, schedule: &Schedule, permit: Permit) -> Result<(), NexusError> {
        let endpoint = self.endpoint.clone().at_most(permit.time_or("the lease leaves no time for a write")?);
        let mut task = Task { enabled: Some(false), schedule: schedule.clone(), ..task.clone() };
        // These repeat the fields, and would override them.
        task.properties.retain(|key, _| !key.starts_with('.'));
        task.schedule.time_zone_offset.get_or_insert_with(|| "+00:00".into());
        self.call_ui(&endpoint, "update", json!([task])).await.map(drop)
    }

    async fn call_ui(&self, endpoint: &Endpoint, method: &str, data: Value) -> Result<Value, NexusError> {
        let call = json!({ "action": "coreui_Task", "method": method, "data": data, "type": "rpc", "tid": 1 });
        let request = || self.request(Method::POST, "service/extdirect", &[]).json(&call);
        let answer: Value = self.json("tasks", endpoint, request).await?;
        let result = &answer["result"];
        if result["success"] == true {
            return Ok(result["data"].clone());
        }
        let reply = result["message"].as_str().map(|why| format!(": {}", brief(why))).unwrap_or_default();
        Err(NexusError::Status { what: self.located("tasks"), status: http::StatusCode::BAD_REQUEST, reply })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_zone_of_a_cron_schedule_follows_from_its_next_run() {
        let zone = |cron: &str, next_run: &str| {
            Schedule { cron_expression: Some(cron.into()), ..Schedule::default() }.zone_for(next_run.parse().unwrap())
        };

        assert_eq!(zone("0 0 1 * * ?", "2027-01-03T17:00:00Z").as_deref(), Some("+08:00"));
        assert_eq!(zone("0 0 1 * * ?", "2027-01-04T01:00:00Z").as_deref(), Some("+00:00"));
        assert_eq!(zone("30 15 23 ? * SUN", "2027-01-04T02:45:30Z").as_deref(), Some("-03:30"));
        assert_eq!(zone("0 */30 * * * ?", "2027-01-03T17:00:00Z"), None);
        assert_eq!(zone("0 0 1 * * ?", "2027-01-03T17:07:00Z"), None);
    }
}
