//! Lets several daemons with the same settings act as one. The standby's API server elects the leader and stores its state.
//!
//! In: the records of the event loop. Out: [`Change`]s for the loop, and permits. Replicas never talk to each other. Start reading
//! at `coordinator.rs`.
//!
//! ```text
//! coordinator   follows the election: copies the leader's state, or takes over from it
//! commands      a follower's commands on their way to the leader
//! group         what all tasks share; stores the state before each write
//! election      the leader's Leases
//! checkpoint    what is stored of a pair
//! position      which of two stored versions is the older one
//! ```

mod checkpoint;
mod commands;
mod coordinator;
mod election;
mod group;
mod position;

pub use checkpoint::{Checkpoint, Delivered};
pub use commands::forward;
pub use coordinator::run;
pub use group::{Change, Replica, ReplicaRole, ReplicaStatus, Resume, STATE, secret_store};
pub use position::forget_positions;
