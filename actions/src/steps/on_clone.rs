//! The steps for Nexus on a clone of a recovery point: they create it, release it to users, and delete it.
//!
//! ```text
//! full-copy   copies the images in full, for the drill of a pair that promotes
//! clone       clones the snapshot, and creates Secrets, a claim and a volume for it (provision); or for the copies (copy_volumes)
//! start       starts Nexus isolated (isolation), read-only (init_pod) and unpublished (private)
//! check       checks Nexus through a port forward (inside); a drill reads more (sample), and tries the way of users (way_in)
//! release     makes Nexus writable, publishes it, and ends the isolation
//! discard     deletes all of it, if users never had it (serving)
//! flatten     makes the clone independent of its parent image
//! last-point  takes a recovery point with every upload, for a planned move
//! hold        keeps an isolated Nexus up for an operator
//! ```

pub(crate) mod check;
pub(crate) mod clone;
pub(crate) mod copy_volumes;
pub(crate) mod discard;
pub(crate) mod flatten;
pub(crate) mod full_copy;
pub(crate) mod hold;
pub(crate) mod last_point;
mod node_port;
mod ownership;
pub(crate) mod release;
mod room;
pub(crate) mod start;
mod way_in;

#[cfg(test)]
mod tests;
