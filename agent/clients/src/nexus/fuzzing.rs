//! The parsers of the answers of Nexus, as one function.

use serde::de::DeserializeOwned;

use super::assets::Page;
use super::{Freeze, NexusError, Node, Repository, SystemCheck, understood};

/// Parses `body` as each of the used answers; for [`crate::fuzzing`].
pub fn parse_any_for_fuzzing(body: &[u8]) -> Result<String, NexusError> {
    fn read<T: DeserializeOwned + std::fmt::Debug>(what: &str, body: &[u8]) -> Result<String, NexusError> {
        understood::<T>(what, body).map(|value| format!("{value:?}"))
    }
    read::<Page>("files", body)
        .or_else(|_| read::<Freeze>("read-only", body))
        .or_else(|_| read::<Node>("login", body))
        .or_else(|_| read::<std::collections::BTreeMap<String, SystemCheck>>("status/check", body))
        .or_else(|_| read::<Vec<Repository>>("repositories", body))
}
