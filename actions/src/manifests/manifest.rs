//! Reads the manifests in a file as kubectl does: YAML or JSON, one or several objects, also as PowerShell saves them.
//!
//! In: a file. Out: its objects, with lists split, or a [`Fault`]. Start reading at [`read_file`].

use std::fmt;
use std::io::{ErrorKind, Read};
use std::path::Path;

use serde_json::Value;
use understudy_clients::text::one_line;
use understudy_config::{SecretRef, decode, manifest_options};

use crate::StepError;
use crate::manifests::sealed::{self, SealError};

/// etcd stores no object larger than 1.5 MiB, and a file may hold several.
const MAX_FILE_MIB: u64 = 4;

/// Longer than any message of ours; the names in a file may be of any length.
const MAX_CHARACTERS: usize = 1000;

const EXPORT: &str = "export it again with kubectl get … -o yaml";

/// What is wrong with a file of a pair, and how to fix it. It never repeats a value, which may be a secret.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{message}; {remedy}")]
pub struct Fault {
    pub message: String,
    pub remedy: String,
}

impl Fault {
    /// A fault, on one line of limited length.
    pub fn new(message: impl fmt::Display, remedy: impl fmt::Display) -> Self {
        let line = |text: &dyn fmt::Display| one_line(&text.to_string(), MAX_CHARACTERS);
        Self { message: line(&message), remedy: line(&remedy) }
    }

    /// As the failure of a step: a retry does not fix a file of the settings.
    pub(crate) fn of_setting(self, setting: &str) -> StepError {
        StepError::permanent(format!("{setting}: {self}"))
    }
}

/// A Kubernetes object as written in a file.
#[derive(Clone, PartialEq)]
pub struct Manifest {
    pub file: String,
    /// `apiVersion`.
    pub api_version: String,
    /// `kind`.
    pub kind: String,
    /// `metadata.name`.
    pub name: String,
    /// The whole object.
    pub object: Value,
}

/// Shows kind and name only: the object may be a Secret.
impl fmt::Display for Manifest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {} {}", self.file, self.kind, self.name)
    }
}

impl fmt::Debug for Manifest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl Manifest {
    /// `metadata.namespace`.
    #[must_use]
    pub fn namespace(&self) -> Option<&str> {
        self.text("/metadata/namespace")
    }

    /// The text at a JSON pointer, unless it is empty.
    #[must_use]
    pub fn text(&self, pointer: &str) -> Option<&str> {
        text(&self.object, pointer)
    }
}

fn text<'a>(object: &'a Value, pointer: &str) -> Option<&'a str> {
    object.pointer(pointer).and_then(Value::as_str).filter(|text| !text.is_empty())
}

/// The objects of one file.
///
/// # Errors
/// [`Fault`] if it cannot be read, or contains something other than Kubernetes objects.
pub fn read_file(path: &Path) -> Result<Vec<Manifest>, Fault> {
    read_sealed(path, None)
}

/// The objects of a file that may be encrypted.
///
/// # Errors
/// As [`read_file`], or if `key` does not open it.
pub fn read_sealed(path: &Path, key: Option<&SecretRef>) -> Result<Vec<Manifest>, Fault> {
    let unreadable = |source: std::io::Error| {
        let remedy = match source.kind() {
            ErrorKind::PermissionDenied => "let the daemon's user read it",
            _ => "put it there, or correct the path",
        };
        Fault::new(format!("{} cannot be read: {source}", path.display()), remedy)
    };
    let file = std::fs::File::open(path).map_err(unreadable)?;
    let mut bytes = Vec::new();
    file.take(MAX_FILE_MIB * 1024 * 1024 + 1).read_to_end(&mut bytes).map_err(unreadable)?;
    if bytes.len() as u64 > MAX_FILE_MIB * 1024 * 1024 {
        let message = format!("{} is larger than {MAX_FILE_MIB} MiB", path.display());
        return Err(Fault::new(message, "name a file that holds manifests alone"));
    }
    let sealed = |error: SealError| Fault::new(format!("{}: {error}", path.display()), error.remedy());
    let bytes = sealed::open(bytes, key).map_err(sealed)?;
    read_bytes(&path.file_name().unwrap_or(path.as_os_str()).to_string_lossy(), &bytes)
}

/// The objects in `bytes`; errors name `file`.
///
/// # Errors
/// As [`read_file`].
pub fn read_bytes(file: &str, bytes: &[u8]) -> Result<Vec<Manifest>, Fault> {
    let text = decode(bytes).ok_or_else(|| Fault::new(format!("{file} is not text"), EXPORT))?;
    let documents = documents(&text).map_err(|error| {
        Fault::new(format!("{file} is neither YAML nor JSON: {error}"), format!("correct it, or {EXPORT}"))
    })?;
    let mut found = Vec::new();
    documents.into_iter().try_for_each(|document| collect(file, document, &mut found))?;
    Ok(found)
}

/// Several JSON objects in a row are not YAML, and JSON with an extra comma is not JSON: like kubectl, this accepts
/// both.
fn documents(text: &str) -> Result<Vec<Value>, serde_saphyr::Error> {
    let json: Result<Vec<Value>, _> = serde_json::Deserializer::from_str(text).into_iter().collect();
    json.or_else(|_| serde_saphyr::from_str_multiple_with_options(text, manifest_options()))
}

/// `kubectl get` of several objects prints a List. The API server itself (`kubectl get --raw`, must-gather) gives a typed one such as
/// SecretList, whose items name neither kind nor version.
fn collect(file: &str, mut document: Value, found: &mut Vec<Manifest>) -> Result<(), Fault> {
    if document.is_null() {
        return Ok(());
    }
    let listed = text(&document, "/kind").and_then(|kind| kind.strip_suffix("List")).map(String::from);
    // The kind of a single object may end with "List", too.
    let is_list = |kind: &String| {
        kind.is_empty() || document.get("items").is_some() && text(&document, "/metadata/name").is_none()
    };
    if let Some(kind) = listed.filter(is_list) {
        let Some(Value::Array(items)) = document.get_mut("items").map(Value::take) else { return Ok(()) };
        return items.into_iter().try_for_each(|mut item| {
            if let Some(fields) = item.as_object_mut().filter(|_| !kind.is_empty()) {
                fields.entry("kind").or_insert_with(|| kind.clone().into());
                fields.entry("apiVersion").or_insert_with(|| document["apiVersion"].clone());
            }
            collect(file, item, found)
        });
    }
    let field = |pointer: &str| {
        let missing = || Fault::new(format!("{file}: an object has no {}", pointer[1..].replace('/', ".")), EXPORT);
        text(&document, pointer).map(String::from).ok_or_else(missing)
    };
    let (api_version, kind, name) = (field("/apiVersion")?, field("/kind")?, field("/metadata/name")?);
    found.push(Manifest { file: file.to_owned(), api_version, kind, name, object: document });
    Ok(())
}

#[cfg(test)]
mod tests;
