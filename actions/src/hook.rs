//! Runs a user-supplied hook: a program or a webhook.
//!
//! In: the hook and its [`TemplateVars`]. Out: what it printed or answered. A program runs without a shell, with the limits of
//! [`understudy_clients::process`]. Start reading at [`read`] and [`write()`].

pub(crate) mod template;
pub mod webhook;

use bytes::Bytes;
use serde_json::{Value, json};
use understudy_clients::process::{self, Answer, Call, CallError, Exit, last_words};
use understudy_config::{CommandHook, Hook};

use crate::context::under_lease;
use crate::{Gatekeeper, Permit, StepError, TemplateVars};

/// Runs a hook that only reads. It is always safe to retry.
///
/// # Errors
/// [`StepError::Transient`] or [`StepError::Permanent`].
pub async fn read(hook: &Hook, vars: &TemplateVars) -> Result<String, StepError> {
    match hook {
        Hook::Command(command) => deliver(command, vars, Vec::new(), Vec::new()).await.map_err(ProgramError::of_read),
        Hook::Webhook(call) => {
            let answer = webhook::observe(call, vars, event(vars), call.timeout.0).await;
            answer.map(text).map_err(|error| error.of_read(vars.message.as_str()))
        }
    }
}

/// Runs a hook that changes something. A program may run longer than `permit` lasts, as long as `gate` renews it.
///
/// # Errors
/// [`StepError::Unknown`] if its effect is unknown, [`StepError::NoLease`] if the lease expires too soon.
pub async fn write(
    hook: &Hook,
    vars: &TemplateVars,
    permit: Permit,
    gate: &dyn Gatekeeper,
) -> Result<String, StepError> {
    match hook {
        Hook::Command(command) => {
            let call = program(command, vars);
            let name = call.name.clone();
            output_of(name, under_lease::run(gate, permit, call).await?).map_err(ProgramError::of_write)
        }
        Hook::Webhook(call) => {
            let answer = webhook::write(call, vars, event(vars), permit).await?;
            answer.map(text).map_err(|error| error.of_write(vars.message.as_str()))
        }
    }
}

/// Runs a program that needs no lease, such as one that delivers a notice.
///
/// - `env`: variables in addition to those of every hook.
/// - `stdin`: its standard input.
///
/// # Errors
/// [`ProgramError`].
pub(crate) async fn deliver(
    hook: &CommandHook,
    vars: &TemplateVars,
    env: Vec<(String, String)>,
    stdin: Vec<u8>,
) -> Result<String, ProgramError> {
    let mut call = Call { stdin, ..program(hook, vars) };
    call.env.extend(env);
    let name = call.name.clone();
    output_of(name, process::run(call).await)
}

/// What a webhook without a body of its own gets.
pub(crate) fn event(vars: &TemplateVars) -> Value {
    json!({ "run": vars.run, "step": vars.step, "epoch": vars.epoch, "message": vars.message })
}

fn text(answer: Bytes) -> String {
    String::from_utf8_lossy(&answer).into_owned()
}

/// Why a program did not succeed.
#[derive(Debug, thiserror::Error)]
pub enum ProgramError {
    /// It could not be run to its end.
    #[error(transparent)]
    Call(#[from] CallError),
    /// It exited with a code other than 0.
    #[error("{name} failed with {exit}{last_words}")]
    Failed { name: String, exit: Exit, last_words: String },
}

impl ProgramError {
    fn of_read(self) -> StepError {
        let kind = if self.nothing_was_run() { StepError::permanent } else { StepError::transient };
        kind("failed to run a hook").because(self)
    }

    /// A program that failed may have done a part of its work.
    fn of_write(self) -> StepError {
        let kind = if self.nothing_was_run() { StepError::permanent } else { StepError::unknown };
        kind("failed to run a hook").because(self)
    }

    /// Whether it is certain that the program did nothing.
    pub(crate) fn nothing_was_run(&self) -> bool {
        matches!(self, ProgramError::Call(error) if error.nothing_was_run())
    }
}

fn program(hook: &CommandHook, vars: &TemplateVars) -> Call {
    // The message contains the program but not its arguments, which may be secrets.
    let name = format!("hook {}", hook.command.first().map_or("(empty)", String::as_str));
    Call { env: env(vars), may_start_daemons: true, ..Call::new(name, hook.command.clone(), hook.timeout.0) }
}

/// The output of the program `name`, if it succeeded.
fn output_of(name: String, answer: Result<Answer, CallError>) -> Result<String, ProgramError> {
    match answer? {
        Answer { exit: Exit::SUCCESS, stdout, .. } => Ok(String::from_utf8_lossy(&stdout).into_owned()),
        Answer { exit, stderr, .. } => {
            let last_words = last_words(&stderr);
            let last_words = if last_words.is_empty() { last_words } else { format!(": {last_words}") };
            Err(ProgramError::Failed { name, exit, last_words })
        }
    }
}

/// The environment variables of a program.
pub(crate) fn env(vars: &TemplateVars) -> Vec<(String, String)> {
    [
        ("UNDERSTUDY_PAIR", &vars.pair),
        ("UNDERSTUDY_SITE", &vars.site),
        ("UNDERSTUDY_RUN", &vars.run),
        ("UNDERSTUDY_STEP", &vars.step),
        ("UNDERSTUDY_KEY", &vars.key),
        ("UNDERSTUDY_EPOCH", &vars.epoch),
    ]
    .into_iter()
    .chain([("UNDERSTUDY_BEFORE", &vars.before)].into_iter().filter(|(_, before)| !before.is_empty()))
    .map(|(name, value)| (name.to_owned(), value.clone()))
    .collect()
}

#[cfg(test)]
mod tests;
