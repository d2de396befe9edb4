//! The table in `bad/rows.yaml`: settings with one mistake each, and what `understudy check` reports.

use std::collections::BTreeMap;

use serde::Deserialize;

/// Good settings, which most rows change.
const BASE: &str = include_str!("../bad/base.yaml");

/// A row.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Row {
    /// Texts in [`BASE`], and their replacements.
    #[serde(default)]
    change: BTreeMap<String, String>,
    /// The complete settings, if they differ too much from [`BASE`].
    text: Option<String>,
    /// The expected messages, starting at the line number.
    pub says: Vec<String>,
}

impl Row {
    /// The settings.
    pub fn settings(&self) -> String {
        let change = |text: String, (old, new): (&String, &String)| {
            assert_eq!(text.matches(old).count(), 1, "{old:?} stands there once");
            text.replace(old, new)
        };
        self.text.clone().unwrap_or_else(|| self.change.iter().fold(BASE.to_owned(), change))
    }
}

/// Every row by its name.
pub fn rows() -> BTreeMap<String, Row> {
    serde_saphyr::from_str(include_str!("../bad/rows.yaml")).expect("the table can be read")
}
