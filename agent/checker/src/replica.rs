//! Checks the journal of a replica: a follower only probes, and a new leader starts from the state that it names (S1).
//!
//! The leader's records are checked in the leader's journal, not in their copies.

use understudy_core::{DurablePair, Record};

use crate::context::Context;
use crate::invariant::Invariant;
use crate::observed::Observed;
use crate::pair::Pair;
use crate::snapshot;
use crate::tally::Checked;

impl Pair {
    /// Takes a record of a follower that is not an observation.
    pub fn take_as_follower(&mut self, context: &mut Context<'_>, record: &Record) -> Checked {
        match record {
            Record::Copied { .. } | Record::Adopted { .. } => {
                self.is_copy = true;
                Ok(())
            }
            Record::Elected { pair, state, .. } => {
                if !self.is_copy {
                    snapshot::compare(self, context.tally, pair, state)?;
                }
                self.lead(context, state);
                Ok(())
            }
            Record::Following { .. } | Record::Refused { .. } => Ok(()),
            _ => context.rule(Invariant::S1, false, || "a follower has decided or acted".into()),
        }
    }

    /// As after a restart, except that signals, verdict and hold-down stay (S5).
    fn lead(&mut self, context: &Context<'_>, state: &DurablePair) {
        let Observed { verdict, signals, witnesses, hold, .. } = std::mem::take(&mut self.observed);
        if self.is_copy {
            *self = Self::of(state, context.at);
        }
        self.restart(context.at);
        (self.follows, self.is_copy) = (false, false);
        self.observed = Observed { verdict, signals, witnesses, hold, ..Observed::default() };
    }
}
