//! `UNDERSTUDY__…` variables, which override values of the file. The `config` crate reads them from the environment.
//!
//! `UNDERSTUDY__PAIRS__0__HOLD_DOWN=2m` stands for `pairs[0].hold_down`. The value is YAML, so that a list or a map can be given
//! too. A key is written in capitals, two underscores separate it from the next, and a number is an item of a list that the file has.

use std::collections::HashMap;
use std::ffi::OsString;

use ::config::{Environment, Source};

use crate::host::site::HERE;
use crate::load::merged::MergedSettings;
use crate::yaml::tree::{Key, Position, Tree};

const PREFIX: &str = "UNDERSTUDY__";

/// One override.
#[derive(Debug, Clone)]
pub(crate) struct Variable {
    pub(crate) name: String,
    key: Key,
    value: Tree,
}

/// A variable that cannot be used, and what to do.
#[derive(Debug)]
pub(crate) struct InvalidVariable {
    pub(crate) name: String,
    pub(crate) message: String,
}

const NO_SUCH_KEY: &str = "no key has this name: write UNDERSTUDY__KEY__KEY, such as UNDERSTUDY__PAIRS__0__MODE";

impl InvalidVariable {
    fn new(name: &str, message: &str) -> Self {
        Self { name: name.to_owned(), message: message.to_owned() }
    }
}

/// The overrides among `variables`, sorted by name.
pub(crate) fn ours(
    variables: impl IntoIterator<Item = (OsString, OsString)>,
) -> Result<Vec<Variable>, InvalidVariable> {
    let (mut ours, mut texts) = (Vec::new(), HashMap::new());
    for (name, value) in variables {
        let Ok(name) = name.into_string() else { continue };
        let is_here = name == HERE && !value.is_empty();
        if !is_here && !name.starts_with(PREFIX) {
            continue;
        }
        let text = value.into_string().map_err(|_| InvalidVariable::new(&name, "its value is not UTF-8 text"))?;
        if is_here {
            let value = Tree::of(serde_json::Value::from(text).into(), Position::default());
            ours.push(Variable { name: format!("{HERE} (or --here)"), key: Key::root().key("here"), value });
        } else if name.contains('.') {
            return Err(InvalidVariable::new(&name, NO_SUCH_KEY));
        } else {
            texts.insert(name, text);
        }
    }
    let source = Environment::with_prefix("UNDERSTUDY").prefix_separator("__").separator("__").source(Some(texts));
    let found = source.collect().map_err(|error| InvalidVariable::new(PREFIX, &error.to_string()))?;
    for (path, value) in found {
        let name = format!("{PREFIX}{}", path.to_ascii_uppercase().replace('.', "__"));
        ours.push(variable(name, &path, &value.into_string().unwrap_or_default())?);
    }
    // Apply the shorter key first: a whole map, then changes within it.
    ours.sort_by(|left: &Variable, right| left.key.cmp(&right.key));
    Ok(ours)
}

/// - `path`: the parts of the key in lower case, separated by dots.
fn variable(name: String, path: &str, text: &str) -> Result<Variable, InvalidVariable> {
    let mut key = Key::root();
    for segment in path.split('.') {
        let plain = segment.bytes().all(|b| b.is_ascii_lowercase() || b.is_ascii_digit() || b == b'_');
        if segment.is_empty() || !plain {
            return Err(InvalidVariable::new(&name, NO_SUCH_KEY));
        }
        key = segment.parse().map_or_else(|_| key.key(segment), |number| key.item(number));
    }
    let unread = "its value cannot be read: write it as you would in the file";
    let value = Tree::read(text).map_err(|_| InvalidVariable::new(&name, unread))?;
    Ok(Variable { name, key, value })
}

/// Applies the overrides.
pub(crate) fn lay_over(written: &mut MergedSettings, variables: &[Variable]) -> Result<(), InvalidVariable> {
    for Variable { name, key, value } in variables {
        // A list never grows, because an item past its end would leave a gap.
        for (list, number) in key.items() {
            let has = written.get(&list).map_or(0, Tree::len);
            if number >= has {
                let message =
                    format!("the file has {has} items in {list}, counted from 0: write the item into the file");
                return Err(InvalidVariable { name: name.clone(), message });
            }
        }
        written.lay_over(key, value.clone(), name);
    }
    Ok(())
}
