//! The kinds of routes that stand in one file each. A new one is a file in `switches/` and a line here.

use understudy_config::Switch;

use crate::manifests::manifest::Fault;
use crate::steps::route::backend::{Kind, Route};

macro_rules! kinds {
    ($($name:ident,)*) => {
        $(pub(crate) mod $name;)*
        static ALL: &[&Kind] = &[$(&$name::KIND,)*];
    };
}

kinds! {
    external_dns,
    kubernetes,
    program,
}

/// The route that `switch` describes.
///
/// # Errors
/// What is wrong with its settings, and how to fix it.
pub fn make(switch: &Switch) -> Result<Box<dyn Route>, Fault> {
    let Some(kind) = ALL.iter().find(|kind| kind.name == switch.kind) else {
        let known: Vec<&str> = ALL.iter().map(|kind| kind.name).collect();
        let message = format!("there is no kind {:?} of switch", switch.kind);
        return Err(Fault { message, remedy: format!("write one of {}", known.join(", ")) });
    };
    (kind.make)(switch)
}
