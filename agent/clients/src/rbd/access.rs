//! How the Ceph of a site can be reached. Whatever can do without the helper asks [`Cli::access`].

use std::sync::Mutex;
use std::time::Duration;

use serde_json::json;
use tokio::time::Instant;

use super::objects::Image;
use super::remembered::{Remembered, locked};
use super::request::Op;
use super::{Cli, RbdError, answer};
use crate::process::Call;

/// Then it is found out again: somebody may have installed Python, or changed the toolbox.
const VALID_FOR: Duration = Duration::from_secs(300);

/// With the time until which it counts.
static FOUND: Remembered<Mutex<Option<(Access, Instant)>>> = Remembered::new();

/// What runs where `rbd` does.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Access {
    /// The helper, which takes requests from its input.
    Sessions,
    /// The helper without an input, as by `kubectl exec` without `-i`.
    SingleCalls,
    /// Only the programs of Ceph. This is how the helper has failed.
    Programs(String),
}

impl Access {
    pub fn has_helper(&self) -> bool {
        !matches!(self, Self::Programs(_))
    }
}

impl Cli<'_> {
    /// - `image`: one that `rbd` has just shown.
    ///
    /// # Errors
    /// [`RbdError`] if the cluster does not answer, or `rbd` fails too.
    pub async fn access(&self, image: Image<'_>) -> Result<Access, RbdError> {
        let site = FOUND.of(self);
        // The reading session alone proves nothing: a proxy may pass its short command line, and refuse those of the others.
        let holds = |(known, until): &(Access, Instant)| {
            Instant::now() < *until || *known == Access::Sessions && self.is_connected()
        };
        if let Some((known, _)) = locked(&site).clone().filter(holds) {
            return Ok(known);
        }
        let mut found = self.try_helper(image).await?;
        // A toolbox that restarts fails like one without Python.
        if !found.has_helper() {
            let info = &self.info(image.name).await?;
            found = self.try_helper(Image { info, ..image }).await?;
        }
        *locked(&site) = Some((found.clone(), Instant::now() + VALID_FOR));
        Ok(found)
    }

    /// Sends one request in the command line, and one in the input.
    async fn try_helper(&self, image: Image<'_>) -> Result<Access, RbdError> {
        let request = Op::Find.of(image);
        match answer(Call { stdin: format!("{}\n", json!(request)).into(), ..self.helper_call(&request) }).await {
            Ok(answer) if answer.stdout == b"null\nnull\n" => Ok(Access::Sessions),
            Ok(answer) if answer.stdout.trim_ascii() == b"null" => Ok(Access::SingleCalls),
            Ok(_) => Ok(Access::Programs("python3 has printed something else than the helper does".into())),
            Err(error) if error.is_silence() => Err(error),
            Err(error) => Ok(Access::Programs(error.to_string())),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const INFO: &str = r#"{"objects":1,"features":[]}"#;

    #[tokio::test]
    async fn the_access_is_found_once() {
        assert_eq!(twice("echo null; read -r _ && echo null", 0).await, (Some(Access::Sessions), 1));
        assert_eq!(twice("echo null", 0).await, (Some(Access::SingleCalls), 1));
        assert!(matches!(twice("exit 127", 0).await, (Some(Access::Programs(_)), 2)));
    }

    #[tokio::test]
    async fn a_site_that_fails_is_not_taken_for_one_without_python() {
        assert_eq!(twice("exit 110", 0).await, (None, 2));
        assert_eq!(twice("exit 1", 1).await, (None, 2));
        assert_eq!(twice("[ $(wc -c <starts) = 2 ] && echo null", 0).await, (Some(Access::SingleCalls), 2));
    }

    /// The second result, and how often `python` has run.
    async fn twice(python: &str, exit_of_rbd: u8) -> (Option<Access>, usize) {
        let folder = tempfile::tempdir().unwrap();
        let script = format!(
            "cd {}; if [ $0 = rbd ]; then echo '{INFO}'; exit {exit_of_rbd}; fi; echo >>starts; {python}",
            folder.path().display()
        );
        let rbd = ["/bin/sh", "-c", &script, "rbd"].map(String::from);
        let cli = Cli::of_rbd(&rbd, VALID_FOR);
        let image = Image { name: &"rbd/data".into(), info: &crate::rbd_output::info(INFO.as_bytes()).unwrap() };
        drop(cli.access(image).await);
        (cli.access(image).await.ok(), std::fs::read(folder.path().join("starts")).unwrap().len())
    }
}
