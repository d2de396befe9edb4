//! Texts that tasks post and `status` shows. They are not stored.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};

/// At most one text for each key.
#[derive(Debug)]
pub struct StatusTexts<K>(Mutex<BTreeMap<K, String>>);

impl<K: Ord + Clone> StatusTexts<K> {
    pub fn new() -> Self {
        Self(Mutex::default())
    }

    /// Replaces the text of `key`; none removes it.
    pub fn set(&self, key: K, text: Option<String>) {
        let mut texts = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        match text {
            Some(text) => texts.insert(key, text),
            None => texts.remove(&key),
        };
    }

    pub fn all(&self) -> BTreeMap<K, String> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }
}
