//! Lists the commands that the web UI may offer, by asking [`allowed`] about each.

use crate::decide::allowed;
use crate::detect::Facts;
use crate::model::{ANY_LOSS, NO_REASON, OperatorCommand, RecoveryPoint, Run};

/// The commands that would be accepted now. Their reasons and durations are examples, and a restore has the consent that it needs.
pub(super) fn commands(pair: &Facts<'_>) -> Vec<OperatorCommand> {
    let reason = || NO_REASON.to_owned();
    let mut commands = vec![
        OperatorCommand::Return { reason: reason(), copy_uploads: false },
        OperatorCommand::Stay { reason: reason() },
        OperatorCommand::Repair { reason: reason(), dry_run: false },
        OperatorCommand::Drill { reason: reason() },
        OperatorCommand::PinNow { reason: reason() },
        OperatorCommand::Switchover { reason: reason(), at_wall_ms: None, promote: false },
        OperatorCommand::CancelSwitchover { reason: reason() },
        OperatorCommand::Pause { for_ms: None, reason: reason() },
        OperatorCommand::Resume,
        OperatorCommand::Silence { for_ms: 1, reason: reason() },
        OperatorCommand::EndSilence,
    ];
    commands.extend(pair.durable.open_run().into_iter().flat_map(of_run));
    commands.extend(pair.listed_points().iter().copied().flat_map(of_point));
    commands.retain(|command| allowed(pair, command).is_ok());
    commands
}

fn of_run(run: &Run) -> Vec<OperatorCommand> {
    let mut commands = vec![OperatorCommand::Abandon { run: run.id.clone(), reason: NO_REASON.into() }];
    if let Some(step) = run.step_for_operator() {
        commands.push(OperatorCommand::Retry { run: run.id.clone(), step: Some(step), accept_doubts: Vec::new() });
        commands.push(OperatorCommand::Skip { run: run.id.clone(), step, reason: NO_REASON.into() });
    }
    commands
}

fn of_point(point: RecoveryPoint) -> [OperatorCommand; 5] {
    let reason = || NO_REASON.to_owned();
    let snapshot = point.to_string();
    [
        OperatorCommand::UsePoint { reason: reason(), point },
        OperatorCommand::Pin { reason: reason(), point, pinned: true },
        OperatorCommand::Pin { reason: reason(), point, pinned: false },
        OperatorCommand::Inspect { reason: reason(), snapshot, for_ms: 1, recover: None, dry_run: false },
        OperatorCommand::Restore { reason: reason(), point, accept_loss_ms: Some(ANY_LOSS - 1), no_check: false },
    ]
}
