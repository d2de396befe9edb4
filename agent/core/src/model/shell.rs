//! The order in which the commands of one event are carried out. The daemon and the simulation both use it.

use super::event::Command;
use super::record::Record;
use super::time::Now;

/// What carries commands out.
pub trait Shell {
    /// Appends `records` to the journal. With `flush` they are on disk when this returns.
    fn write(&mut self, now: Now, records: Vec<Record>, flush: bool);

    /// False once the journal has failed, or the process has ended.
    fn may_act(&self) -> bool;

    /// Carries out one command.
    fn act(&mut self, command: Command);
}

/// Journals first and acts second: a restart may repeat a step, but never forgets one (S10). Returns the commands that were not
/// carried out.
pub fn carry_out(shell: &mut impl Shell, now: Now, commands: Vec<Command>) -> Vec<Command> {
    let records = commands.iter().filter_map(|command| match command {
        Command::Journal(record) => Some(record.clone()),
        _ => None,
    });
    let records: Vec<Record> = records.collect();
    let flush = commands.iter().any(Command::has_effect) || records.iter().any(Record::needs_flush);
    if shell.may_act() && !records.is_empty() {
        shell.write(now, records, flush);
    }
    let mut commands = commands.into_iter();
    while shell.may_act()
        && let Some(command) = commands.next()
    {
        shell.act(command);
    }
    commands.collect()
}
