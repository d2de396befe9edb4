//! The types that every part of the core shares: what is seen, decided, stored and ordered.
//!
//! They judge nothing. Only [`DurablePair::apply`] has rules: it is how stored records become state again.

mod alert;
mod approval;
mod copies;
mod drills;
mod durable;
mod event;
mod evidence;
mod gate;
mod kind;
mod loss;
mod mirror;
mod names;
mod notice;
mod outbox;
mod policy;
mod purpose;
mod reading;
mod record;
mod recovery;
mod replay;
mod result;
mod role;
mod run;
mod schema;
mod step;
mod time;
mod verdict;
mod witness;

pub use alert::*;
pub use approval::*;
pub use copies::*;
pub use drills::*;
pub use durable::{Drill, DurablePair, PlannedSwitchover};
pub use event::*;
pub use evidence::*;
pub use gate::*;
pub use kind::*;
pub use loss::*;
pub use mirror::*;
pub use names::*;
pub use notice::*;
pub use outbox::*;
pub use policy::*;
pub use purpose::*;
pub use reading::*;
pub use record::Record;
pub use recovery::*;
pub use result::*;
pub use role::*;
pub use run::*;
pub use step::*;
pub use time::*;
pub use verdict::Verdict;
pub use witness::*;
