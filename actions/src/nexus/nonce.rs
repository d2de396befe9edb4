//! The random artifact that shows which site answers.
//!
//! A copy of a Nexus has the same repositories, artifacts and node id, so nothing else in it identifies the site. After
//! the promotion `verify` uploads the artifact at the standby site's own address, so it exists only there: `route_check`
//! must find it behind the public name.

use serde::{Deserialize, Serialize};
use understudy_clients::text::chain;
use understudy_core::{Note, Step};
use uuid::Uuid;

use super::App;
use crate::Context;
use crate::context::json_note;

/// Of `verify`: the artifact.
pub(crate) const NONCE: Note<Nonce> = json_note("nonce");

/// Of `verify`: why Nexus refused the artifact: the limit of its licence, or a doubt that an operator has accepted.
pub(crate) const REFUSED: Note<String> = Note::text("nonce-refused");

/// Whether this run has no nonce because Nexus refused it.
pub(crate) fn was_refused(ctx: &Context) -> bool {
    ctx.input.nonce.is_none() && ctx.has_noted(Step::Verify, REFUSED)
}

impl App<'_> {
    /// Whether it serves `nonce` with the right content. The error says why it serves nothing.
    pub(crate) async fn serves(&self, nonce: &Nonce) -> Result<bool, String> {
        self.api.content(&nonce.path).await.map(|content| content == nonce.content).map_err(|error| chain(&error))
    }
}

/// A random artifact.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Nonce {
    pub(crate) path: String,
    /// Random too, so that knowing the path is not enough.
    pub(crate) content: String,
}

impl Nonce {
    /// A new one in `folder`.
    pub(crate) fn new(folder: &str) -> Self {
        let content = format!("{}{}\n", Uuid::new_v4().simple(), Uuid::new_v4().simple());
        Self { path: format!("{folder}nonce-{}", Uuid::new_v4()), content }
    }

    /// Whether `path` may belong to such an artifact.
    pub(crate) fn is_one(path: &str) -> bool {
        path.rsplit('/').next().is_some_and(|file| file.starts_with("nonce-"))
    }
}
