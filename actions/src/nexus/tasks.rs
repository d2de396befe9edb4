//! Keeps the tasks of older data from deleting again what an operator has gone back for.
//!
//! Overdue tasks run before Nexus answers, unless it starts read-only. They are therefore disabled in that mode, and stay so until an
//! administrator enables them. Start reading at [`App::suspend_tasks`].

use understudy_clients::nexus::{Again, NexusError};
use understudy_clients::text::brief;
use understudy_core::note::HAS_TASKS;

use super::App;
use super::expected::Expected;
use crate::{Context, StepError};

impl App<'_> {
    /// The tasks that have deleted since the data was taken at `point_ms`, each in a sentence.
    pub(crate) async fn tasks_that_ran(&self, point_ms: i64) -> Vec<String> {
        if self.frozen_reason().await.is_ok_and(|reason| reason.is_some()) {
            return Vec::new();
        }
        let all = self.api.deleting_tasks().await.unwrap_or_default();
        let describe = |name| {
            format!(
                "the task {name:?} has run, because Nexus did not start in read-only mode, and may have deleted files again"
            )
        };
        all.iter().filter(|task| task.has_run_since(point_ms)).map(|task| describe(brief(&task.name))).collect()
    }

    /// Disables the tasks that delete artifacts. Returns why some may run all the same. Safe to repeat.
    ///
    /// - `is_trial`: this Nexus is discarded afterwards, so nobody has to enable them again.
    ///
    /// # Errors
    /// [`StepError::Transient`] if Nexus does not answer.
    pub(crate) async fn suspend_tasks(&self, ctx: &Context, is_trial: bool) -> Result<Vec<String>, StepError> {
        let tasks = match refusal(self.api.deleting_tasks().await)? {
            Ok(tasks) => tasks,
            Err(why) => {
                return Ok(vec![format!(
                    "the tasks of Nexus cannot be read, so a clean-up may delete files again: {why}"
                )]);
            }
        };
        if !tasks.is_empty() {
            ctx.note(HAS_TASKS, &true).await?;
        }
        let (known, mut faults) = (Expected::load(ctx).schedules, Vec::new());
        for task in &tasks {
            let (name, subject) = (brief(&task.name), format!("task-{}", brief(&task.id)));
            let schedule = Some(&task.schedule).filter(|own| own.is_recurring()).or(known.get(&task.id));
            let report = async |what| if is_trial { Ok(()) } else { ctx.ask_for_follow_up(&subject, what).await };
            // Before the change, because the next attempt would not find the task.
            report(match schedule {
                Some(_) => format!("the task {name:?} is disabled, so that it does not delete the files again. Correct what it deletes, then enable it and check its time in Nexus under System, Tasks"),
                None => format!("the task {name:?} is disabled and set to Manual, so that it does not delete the files again. Correct what it deletes, then enable it and set its schedule in Nexus under System, Tasks"),
            })
            .await?;
            let disabled =
                self.api.disable_task(task, &schedule.cloned().unwrap_or_default(), ctx.gate.permit().await?).await;
            if let Err(why) = refusal(disabled)? {
                let fault = format!("the task {name:?} cannot be disabled, and may delete files again: {why}");
                report(fault.clone()).await?;
                faults.push(fault);
            }
        }
        Ok(faults)
    }
}

/// The inner error is one that a retry would get again.
fn refusal<T>(answer: Result<T, NexusError>) -> Result<Result<T, NexusError>, StepError> {
    match answer {
        Err(NexusError::NoPermit(expired)) => Err(expired.into()),
        Err(error @ NexusError::Http(_)) if error.again() == Again::WhileStarting => {
            Err(StepError::transient(error.to_string()))
        }
        answer => Ok(answer),
    }
}
