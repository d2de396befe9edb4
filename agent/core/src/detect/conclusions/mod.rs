//! Turns readings into conclusions (L8). Alerts, advice and the checks of commands ask these functions, and not the readings behind them.
//!
//! | file | conclusions |
//! |---|---|
//! | `users.rs` | users are not served; the whole site is down; the database fails |
//! | `storage.rs` | Ceph is down; the link to it is down; the node has lost it |
//! | `data.rs` | Nexus lacks its data; its volume was deleted |
//! | `cause.rs` | the cause of an outage, from these and from the pod, the volume and the log |
//!
//! `signs.rs` makes the readings that they list.
//!
//! To add one: a [`Statement`](crate::model::Statement), a function that lists the readings for and against it, and an entry in
//! [`PairContext::conclusions`].

mod cause;
mod data;
mod signs;
mod storage;
mod users;

use super::context::PairContext;
use crate::model::ConclusionView;

impl PairContext<'_> {
    /// Every statement that a reading supports.
    pub fn conclusions(&self) -> Vec<ConclusionView> {
        let all = [
            self.outage(),
            self.site_down(),
            self.ceph_down(),
            self.storage_link_down(),
            self.node_lost_ceph(),
            self.database_fails(),
            self.data_missing(),
            self.volume_deleted(),
        ];
        all.iter().filter_map(|conclusion| conclusion.view()).collect()
    }
}
