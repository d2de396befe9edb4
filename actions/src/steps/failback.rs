//! A return from a clone: copies the changed blocks, so that the old site's image becomes equal to the clone.
//!
//! ```text
//! survey     finds the clone by its claim, and checks both sites
//! carry      what only the old site has is uploaded to the clone
//! preserve   Nexus at the old site stops, and a snapshot keeps all that it had
//! copy-back  passes of changes while users work, each compared (pass); a recovery point with their data
//! hand-over  Nexus on the clone takes no more writes; the last pass, and a recovery point
//! home       Nexus starts at the old site, on its own claim
//! replicate  that recovery point is complete at this site; users need not wait for it
//! discard    the clone goes to the trash, if it has taken no writes since
//! refence    and `unfence`: undo a cancelled run
//! ```
//!
//! The image stays primary and mirrored, so no resync is needed. `docs/decisions/0015-a-return-copies-blocks.md` has the reasons. Start
//! reading at `failback/survey.rs`.

pub(crate) mod carry;
pub(crate) mod copy_back;
pub(crate) mod discard;
pub(crate) mod hand_over;
pub(crate) mod home;
mod pass;
pub(crate) mod preserve;
pub(crate) mod refence;
pub(crate) mod replicate;
mod sites;
pub(crate) mod survey;
pub(crate) mod unfence;
mod users;

pub use self::survey::preview;
