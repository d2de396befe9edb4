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
use understudy_core::{Outstanding, Run};

use crate::context::state_file::{PRIVATE, as_file_name, make_folder, replace};
use crate::exports::{Validation, noted_versions, versions};
use crate::nexus::{expected, passwords};
use crate::rbd::images_in_use::{self, Replacement};

/// The only folders that a replica writes to for another.
const FOLDERS: [&str; 6] = ["exports", "nexus", "pods", "runs", "second-nexus", "stopped"];

/// The files of a run that can be made again. They may name thousands of artifacts.
const REPORTS: [&str; 2] = ["report.json", "lost.json"];

/// Reports are shared only while all files together stay below this. In Base64 that leaves a fifth of a Secret free.
const MAX_BYTES_WITH_REPORTS: u64 = 600_000;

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
    /// When each was written. Of several copies of a resource, the newest counts.
    #[serde(default)]
    times: BTreeMap<PathBuf, SystemTime>,
    images: Option<Replacement>,
}

/// The files of `pair`: those of its open or last run, and those that a later run needs to undo what is `outstanding`.
///
/// # Errors
/// If the state directory cannot be read.
pub fn list(state: &Path, pair: &Pair, run: Option<&Run>, outstanding: &Outstanding) -> io::Result<Listing> {
    let name = &pair.name;
    let mut paths: Vec<PathBuf> = vec![format!("pods/{name}.json").into(), format!("second-nexus/{name}.json").into()];
    paths.extend(["local", "remote"].map(|site| format!("stopped/{}.{site}.json", as_file_name(name)).into()));
    paths.extend([expected::file(name), passwords::file(name)]);
    let mut noted: Vec<(&str, &str)> = run.iter().flat_map(|run| noted_versions(&run.notes)).collect();
    let clone = outstanding.local.clone.as_ref();
    noted.extend(clone.and_then(|clone| Some((clone.made_by.as_str(), clone.exports.as_deref()?))));
    let stopped_by = outstanding.remote.stopped.iter().map(|stop| stop.by.as_str());
    let proven = versions(pair, state).into_iter().find(|version| matches!(version.trial, Validation::Proven { .. }));
    for version in proven.iter().map(|version| version.name.as_str()).chain(noted.iter().map(|(_, version)| *version)) {
        let folder = Path::new("exports").join(name).join(version);
        paths.extend(json_files(state, &folder.join("objects"))?);
        paths.extend(json_files(state, &folder)?);
    }
    for run in run.iter().map(|run| run.id.as_str()).chain(noted.iter().map(|(run, _)| *run)).chain(stopped_by) {
        paths.extend(json_files(state, &Path::new("runs").join(run))?);
    }
    Ok(Listing { files: sizes_and_times(state, paths)?, images: images_in_use::entry(state, name)? })
}

/// Of those that exist, without the reports that do not fit.
fn sizes_and_times(state: &Path, mut paths: Vec<PathBuf>) -> io::Result<BTreeMap<PathBuf, (u64, SystemTime)>> {
    let is_report = |path: &PathBuf| path.starts_with("runs") && REPORTS.iter().any(|name| path.ends_with(name));
    paths.sort_by_key(is_report);
    let mut files: BTreeMap<PathBuf, (u64, SystemTime)> = BTreeMap::new();
    for path in paths {
        let Some(found) = unless_missing(std::fs::metadata(state.join(&path)))? else { continue };
        if !is_report(&path)
            || files.values().map(|(bytes, _)| bytes).sum::<u64>() + found.len() <= MAX_BYTES_WITH_REPORTS
        {
            files.insert(path, (found.len(), found.modified()?));
        }
    }
    Ok(files)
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
        let times = self.files.iter().map(|(path, (_, time))| (path.clone(), *time)).collect();
        Ok(Files { files: self.files.keys().map(read).collect::<io::Result<_>>()?, times, images: self.images.clone() })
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
            let time = self.times.get(path);
            let path = state.join(path);
            let content = STANDARD.decode(content).map_err(io::Error::other)?;
            if unless_missing(std::fs::read(&path))?.as_ref() != Some(&content) {
                path.parent().map_or(Ok(()), make_folder)?;
                replace(&path, &content, PRIVATE)?;
            }
            // Only the owner of a file may set its time, and the content matters more.
            drop(time.map(|time| std::fs::File::open(&path)?.set_modified(*time)));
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

        let listing = list(from.path(), &pair, None, &Outstanding::default()).unwrap();
        listing.read(from.path()).unwrap().write(to.path(), name).unwrap();

        let has = |path: &str| to.path().join(path).exists();
        assert!(has(&format!("pods/{name}.json")) && has(&format!("{}/objects/000-secret.json", version(2))));
        assert!(!has("pods/other.json") && !has(&version(1)));
        assert_eq!(versions(&pair, to.path()), versions(&pair, from.path())[..1]);
        assert_eq!(list(from.path(), &pair, None, &Outstanding::default()).unwrap(), listing, "nothing has changed");
        assert_eq!(
            list(to.path(), &pair, None, &Outstanding::default()).unwrap(),
            listing,
            "the copies have the times of their originals"
        );
    }

    #[test]
    fn a_long_report_is_left_out_and_the_saved_resource_is_not() {
        let state = tempfile::tempdir().unwrap();
        for (file, bytes) in [("fenced-resource.json", 400_000), ("lost.json", 300_000), ("report.json", 20_000)] {
            save(&state.path().join("runs/nexus-1").join(file), &" ".repeat(bytes)).unwrap();
        }

        let files =
            sizes_and_times(state.path(), json_files(state.path(), Path::new("runs/nexus-1")).unwrap()).unwrap();

        let names: Vec<_> = files.keys().filter_map(|path| path.file_name()).collect();
        assert_eq!(names, ["fenced-resource.json", "report.json"]);
    }

    #[test]
    fn a_path_outside_the_folders_of_a_pair_is_refused() {
        let state = tempfile::tempdir().unwrap();
        for path in ["journal-000001.jsonl", "pods/../link.key", "/pods/nexus.json"] {
            let files = Files { files: [(path.into(), String::new())].into(), times: BTreeMap::new(), images: None };

            assert!(files.write(state.path(), "nexus").is_err(), "{path}");
        }
    }
}
