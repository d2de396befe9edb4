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
//! [`supported_conclusions`].

pub(crate) mod cause;
pub(crate) mod data;
pub(crate) mod signs;
pub(crate) mod storage;
pub(crate) mod users;

use self::data::{data_missing, volume_deleted};
use self::storage::{ceph_down, node_lost_ceph, storage_link_down};
use self::users::{database_fails, site_down, users_unserved};
use super::facts::Facts;
use crate::model::ConclusionView;

/// Every statement that a reading supports.
pub(crate) fn supported_conclusions(pair: &Facts<'_>) -> Vec<ConclusionView> {
    let all = [
        users_unserved(pair),
        site_down(pair),
        ceph_down(pair),
        storage_link_down(pair),
        node_lost_ceph(pair),
        database_fails(pair),
        data_missing(pair),
        volume_deleted(pair),
    ];
    all.iter().filter_map(|conclusion| conclusion.view()).collect()
}
