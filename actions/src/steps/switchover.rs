//! A planned move by promotion: Nexus stops, the images of both sites swap their roles, and Nexus starts at the other site.
//!
//! Both sites must be up. Afterwards the destination has every upload, and the old images are its mirrors. The steps are the same
//! in both directions, in this order: `catch-up`, `stop`, `demote`, `clean-promote`. `roll-back` is the same move in reverse.

mod addons;
pub(crate) mod catch_up;
pub(crate) mod clean_promote;
pub(crate) mod demote;
pub(crate) mod home;
mod newest;
mod roles;
pub(crate) mod roll_back;
pub(crate) mod stop;
