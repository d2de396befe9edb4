//! The kinds of probes that have one file each. A new one is a file in `kinds/` and a line here.

pub(crate) mod ceph;
pub(crate) mod dns;
pub(crate) mod exec;
pub(crate) mod http;
pub(crate) mod kubernetes;
pub(crate) mod nexus;
pub(crate) mod rbd_mirror;
pub(crate) mod rook;
pub(crate) mod tcp;

use understudy_config::{KindLook, ProbeKind, know_probe_kinds};

use crate::ProbeError;
use crate::context::Place;
use crate::context::shared::Shared;
use crate::kind::{Kind, Made};

macro_rules! kinds {
    ($($name:ident,)*) => {
        $(mod $name;)*
        static ALL: &[&Kind] = &[$(&$name::KIND,)*];
        static SETTINGS: &[&ProbeKind] = &[$(&$name::KIND.settings,)*];
    };
}

kinds! {
    certificate,
}

/// Registers the kinds for the settings. Call it before they are read.
pub fn make_kinds_known() {
    know_probe_kinds(SETTINGS);
}

/// The probe that `look` describes.
pub(crate) fn make(look: &KindLook, place: &Place<'_>, shared: &mut Shared) -> Made {
    let kind = ALL.iter().find(|kind| kind.settings.name == look.name);
    let kind = kind.ok_or_else(|| ProbeError::Setting { what: "kind", why: format!("there is no {:?}", look.name) })?;
    (kind.make)(look, place, shared)
}
