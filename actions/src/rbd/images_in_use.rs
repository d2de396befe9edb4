//! The images that a pair uses now, if they differ from its settings. This saves editing the settings after
//! `understudy reprotect`.
//!
//! The step `copy` writes them to a file in the state directory. If the operator changes the images in the settings
//! later, the settings win. Start reading at [`follow`].

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use serde_json::json;
use understudy_config::{Config, Pair, Storage};
use understudy_core::ImageName;

use crate::context::state_file::{PRIVATE, load, replace};

/// The entry of one pair.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Replacement {
    /// The images in the settings when the entry was written.
    settings: Vec<String>,
    now: Vec<String>,
}

type All = BTreeMap<String, Replacement>;

fn path(state: &Path) -> PathBuf {
    state.join("images.json")
}

fn read(state: &Path) -> io::Result<All> {
    match load(&path(state)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(All::new()),
        all => all,
    }
}

/// Records that `pair` uses `images` from now on.
///
/// # Errors
/// If the file cannot be read or written.
pub fn write(state: &Path, pair: &Pair, images: &[ImageName]) -> io::Result<()> {
    let Some(rbd) = pair.storage.rbd() else { return Ok(()) };
    let now: Vec<String> = images.iter().map(ToString::to_string).collect();
    let settings = if rbd.replaced.is_empty() { &rbd.images } else { &rbd.replaced };
    set_entry(state, &pair.name, Replacement { settings: settings.clone(), now })
}

pub(crate) fn entry(state: &Path, pair: &str) -> io::Result<Option<Replacement>> {
    Ok(read(state)?.remove(pair))
}

pub(crate) fn set_entry(state: &Path, pair: &str, entry: Replacement) -> io::Result<()> {
    let mut all = read(state)?;
    all.insert(pair.to_owned(), entry);
    replace(&path(state), json!(all).to_string().as_bytes(), PRIVATE)
}

/// Replaces the images in the settings by those that each pair uses now.
///
/// # Errors
/// If the file is there and cannot be read.
pub fn follow(config: &mut Config) -> io::Result<()> {
    let all = read(&config.state.file)?;
    for pair in &mut config.pairs {
        let Storage::Rbd(rbd) = &mut pair.storage else { continue };
        if let Some(known) = all.get(&pair.name).filter(|known| known.settings == rbd.images) {
            rbd.replaced = std::mem::replace(&mut rbd.images, known.now.clone());
        }
    }
    Ok(())
}

/// Updates the old settings `before` with images that a reprotect has replaced, so that a reload does not treat them as
/// a change.
///
/// # Errors
/// As [`follow`].
pub fn allow(before: &mut Config, after: &Config) -> io::Result<()> {
    let all = read(&after.state.file)?;
    for before in before.pairs.iter_mut().filter(|pair| all.contains_key(&pair.name)) {
        let Some(after) = after.pairs.iter().find(|after| after.name == before.name) else { continue };
        let (Storage::Rbd(was), Storage::Rbd(is)) = (&mut before.storage, &after.storage) else { continue };
        if all.get(&after.name).is_some_and(|known| known.now == is.images) {
            was.images.clone_from(&is.images);
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{pair, yaml};

    #[test]
    fn a_pair_has_the_images_that_it_got_until_an_operator_names_others() {
        let dir = tempfile::tempdir().unwrap();
        let with = |images: &str| {
            let mut pair = pair("");
            pair.storage = Storage::Rbd(yaml(&format!("{{ images: [{images}] }}")));
            pair
        };
        let config = |images: &str| {
            let mut config: Config = yaml(&format!(
                "{{ site: sh, mode: confirm, self_checks: [], state: {{ file: '{}' }}, pairs: [] }}",
                dir.path().display()
            ));
            config.pairs.push(with(images));
            config
        };
        let followed = |images: &str| {
            let mut config = config(images);
            follow(&mut config).unwrap();
            config.pairs[0].storage.rbd().unwrap().images.clone()
        };
        assert_eq!(followed("rbd/old"), ["rbd/old"]);

        write(dir.path(), &with("rbd/old"), &["rbd/new".into()]).unwrap();
        assert_eq!((followed("rbd/old"), followed("rbd/other")), (vec!["rbd/new".into()], vec!["rbd/other".into()]));

        let mut second = config("rbd/old");
        follow(&mut second).unwrap();
        write(dir.path(), &second.pairs[0], &["rbd/third".into()]).unwrap();
        assert_eq!(followed("rbd/old"), ["rbd/third"]);

        let mut running = config("rbd/new");
        allow(&mut running, &config("rbd/third")).unwrap();
        assert_eq!(running.pairs[0].storage.rbd().unwrap().images, ["rbd/third"]);
        allow(&mut running, &config("rbd/typed")).unwrap();
        assert_eq!(running.pairs[0].storage.rbd().unwrap().images, ["rbd/third"]);
    }
}
