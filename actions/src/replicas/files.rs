//! The files of the state directory that another machine needs to take a pair over: exported objects, the pod of Nexus, what is
//! expected of its data, earlier passwords, saved resources, and the images in use.
//!
//! Start reading at [`list`].

use std::collections::BTreeMap;
use std::io;
use std::path::{Component, Path, PathBuf};
use std::time::SystemTime;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde::{Deserialize, Serialize};
use understudy_config::Pair;
use understudy_core::Run;

use crate::context::state_file::{PRIVATE, as_file_name, make_folder, replace};
use crate::exports::{Validation, noted_versions, versions};
use crate::nexus::{expected, passwords};
use crate::rbd::images_in_use::{self, Replacement};

/// The only folders that a replica writes to for another.
const FOLDERS: [&str; 6] = ["exports", "nexus", "pods", "runs", "second-nexus", "stopped"];

/// Names, sizes and times of the files: equal as long as nothing has changed.
#[derive(Debug, Clone, PartialEq)]
pub struct Listing {
    files: BTreeMap<PathBuf, (u64, SystemTime)>,
    images: Option<Replacement>,
}

/// Their content.
#[derive(Serialize, Deserialize)]
pub struct Files {
    /// In Base64, by their paths below the state directory.
    files: BTreeMap<PathBuf, String>,
    images: Option<Replacement>,
}

/// The files of `pair`, whose open or last run is `run`.
///
/// # Errors
/// If the state directory cannot be read.
pub fn list(state: &Path, pair: &Pair, run: Option<&Run>) -> io::Result<Listing> {
    let name = &pair.name;
    let mut paths: Vec<PathBuf> = vec![format!("pods/{name}.json").into(), format!("second-nexus/{name}.json").into()];
    paths.extend(["local", "remote"].map(|site| format!("stopped/{}.{site}.json", as_file_name(name)).into()));
    paths.extend([expected::file(name), passwords::file(name)]);
    let noted: Vec<(&str, &str)> = run.iter().flat_map(|run| noted_versions(&run.notes)).collect();
    let proven = versions(pair, state).into_iter().find(|version| matches!(version.trial, Validation::Proven { .. }));
    for version in proven.iter().map(|version| version.name.as_str()).chain(noted.iter().map(|(_, version)| *version)) {
        let folder = Path::new("exports").join(name).join(version);
        paths.extend(json_files(state, &folder.join("objects"))?);
        paths.extend(json_files(state, &folder)?);
    }
    for run in run.iter().map(|run| run.id.as_str()).chain(noted.iter().map(|(run, _)| *run)) {
        paths.extend(json_files(state, &Path::new("runs").join(run))?);
    }
    let mut files = BTreeMap::new();
    for path in paths {
        if let Some(found) = unless_missing(std::fs::metadata(state.join(&path)))? {
            files.insert(path, (found.len(), found.modified()?));
        }
    }
    Ok(Listing { files, images: images_in_use::entry(state, name)? })
}

fn json_files(state: &Path, folder: &Path) -> io::Result<Vec<PathBuf>> {
    let entries = unless_missing(std::fs::read_dir(state.join(folder)))?.into_iter().flatten();
    let paths: Vec<PathBuf> = entries.map(|entry| Ok(folder.join(entry?.file_name()))).collect::<io::Result<_>>()?;
    Ok(paths.into_iter().filter(|path| path.extension().is_some_and(|end| end == "json")).collect())
}

fn unless_missing<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        result => result.map(Some),
    }
}

impl Listing {
    /// Reads the files.
    ///
    /// # Errors
    /// If one cannot be read.
    pub fn read(&self, state: &Path) -> io::Result<Files> {
        let read = |path: &PathBuf| Ok((path.clone(), STANDARD.encode(std::fs::read(state.join(path))?)));
        Ok(Files { files: self.files.keys().map(read).collect::<io::Result<_>>()?, images: self.images.clone() })
    }
}

impl Files {
    /// Writes those that differ. Returns whether the pair has other images now.
    ///
    /// A version of the exports becomes readable last, because `version.json` sorts after its other files.
    ///
    /// # Errors
    /// If one cannot be written, or its path leads out of the folders of a pair.
    pub fn write(&self, state: &Path, pair: &str) -> io::Result<bool> {
        for (path, content) in &self.files {
            let is_plain = path.components().all(|part| matches!(part, Component::Normal(_)));
            if !is_plain || !FOLDERS.iter().any(|folder| path.starts_with(folder)) {
                return Err(io::Error::other(format!("{} is not a file of a pair", path.display())));
            }
            let path = state.join(path);
            let content = STANDARD.decode(content).map_err(io::Error::other)?;
            if unless_missing(std::fs::read(&path))?.as_ref() != Some(&content) {
                path.parent().map_or(Ok(()), make_folder)?;
                replace(&path, &content, PRIVATE)?;
            }
        }
        let is_new = self.images.is_some() && self.images != images_in_use::entry(state, pair)?;
        if let Some(images) = self.images.clone().filter(|_| is_new) {
            images_in_use::set_entry(state, pair, images)?;
        }
        Ok(is_new)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::context::state_file::save;
    use crate::testing::pair;

    #[test]
    fn the_files_of_a_pair_arrive_in_an_empty_directory_and_those_of_others_do_not() {
        let ([from, to], pair) = ([(); 2].map(|()| tempfile::tempdir().unwrap()), pair(""));
        let name = &pair.name;
        let version = |number: u8| format!("exports/{name}/00000{number}-20260101T000000Z");
        let label = r#"{"format":1,"taken":"2026-01-01T00:00:00Z","changes":[]}"#;
        let proven = r#"{"result":"proven","at":"2026-01-01T00:00:00Z"}"#;
        for number in [1, 2] {
            for (file, content) in [("version.json", label), ("trial.json", proven), ("objects/000-secret.json", "{}")]
            {
                save(&from.path().join(version(number)).join(file), content).unwrap();
            }
        }
        for path in [format!("pods/{name}.json"), "pods/other.json".into()] {
            save(&from.path().join(path), "{}").unwrap();
        }

        let listing = list(from.path(), &pair, None).unwrap();
        listing.read(from.path()).unwrap().write(to.path(), name).unwrap();

        let has = |path: &str| to.path().join(path).exists();
        assert!(has(&format!("pods/{name}.json")) && has(&format!("{}/objects/000-secret.json", version(2))));
        assert!(!has("pods/other.json") && !has(&version(1)));
        assert_eq!(versions(&pair, to.path()), versions(&pair, from.path())[..1]);
        assert_eq!(list(from.path(), &pair, None).unwrap(), listing, "nothing has changed");
    }

    #[test]
    fn a_path_outside_the_folders_of_a_pair_is_refused() {
        let state = tempfile::tempdir().unwrap();
        for path in ["journal-000001.jsonl", "pods/../link.key", "/pods/nexus.json"] {
            let files = Files { files: [(path.into(), String::new())].into(), images: None };

            assert!(files.write(state.path(), "nexus").is_err(), "{path}");
        }
    }
}
