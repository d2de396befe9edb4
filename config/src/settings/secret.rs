//! The settings contain only references to secrets, `file:PATH` or `env:NAME`. A secret is read when it is used.

use std::fmt;
use std::io::{ErrorKind, Read};
use std::os::unix::fs::PermissionsExt;

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use secrecy::SecretString;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::yaml::text::decode;

/// A reference to a secret, never its value.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum SecretRef {
    /// A file, readable by its owner and group alone.
    File(String),
    /// An environment variable.
    Env(String),
}

/// Why a secret could not be read.
#[derive(Debug, thiserror::Error)]
pub enum SecretError {
    /// The file is missing or unreadable: create it, or give the daemon's user the right to read it.
    #[error("failed to read secret {path}")]
    Read {
        /// The path of the file.
        path: String,
        /// The cause.
        source: std::io::Error,
    },
    /// Everybody may read it: `chmod o-rwx`.
    #[error("secret {path} is world-accessible (mode {mode:o}): run chmod o-rwx {path}")]
    WorldReadable {
        /// The path of the file.
        path: String,
        /// The mode of the file.
        mode: u32,
    },
    /// The variable is not set.
    #[error("secret variable {0} is not set")]
    NotSet(String),
    /// It is empty.
    #[error("secret {0} is empty")]
    Empty(String),
    /// It should be the address of a call.
    #[error("secret {0} is not a URL: put the full address there, with https://")]
    NoUrl(String),
}

/// No secret that we use is longer.
const MAX_SECRET_BYTES: u64 = 64 * 1024;

impl SecretRef {
    /// Reads the secret; white space at its end is dropped.
    ///
    /// # Errors
    /// [`SecretError`], which names the place and never the secret.
    pub fn read(&self) -> Result<SecretString, SecretError> {
        let text = match self {
            SecretRef::File(path) => read_file(path)?,
            SecretRef::Env(name) => std::env::var(name).map_err(|_| SecretError::NotSet(name.clone()))?,
        };
        let text = text.trim_end();
        if text.is_empty() {
            return Err(SecretError::Empty(self.to_string()));
        }
        Ok(SecretString::from(text.to_owned()))
    }
}

fn read_file(path: &str) -> Result<String, SecretError> {
    let fail = |source| SecretError::Read { path: path.to_owned(), source };
    let file = std::fs::File::open(path).map_err(fail)?;
    let mode = file.metadata().map_err(fail)?.permissions().mode() & 0o777;
    if mode & 0o007 != 0 {
        return Err(SecretError::WorldReadable { path: path.to_owned(), mode });
    }
    let mut bytes = Vec::new();
    file.take(MAX_SECRET_BYTES).read_to_end(&mut bytes).map_err(fail)?;
    decode(&bytes).ok_or_else(|| fail(ErrorKind::InvalidData.into()))
}

impl fmt::Display for SecretRef {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            SecretRef::File(path) => write!(f, "file:{path}"),
            SecretRef::Env(name) => write!(f, "env:{name}"),
        }
    }
}

impl<'de> Deserialize<'de> for SecretRef {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = String::deserialize(deserializer)?;
        if let Some(path) = text.strip_prefix("file:").filter(|p| !p.is_empty()) {
            return Ok(SecretRef::File(path.to_owned()));
        }
        if let Some(name) = text.strip_prefix("env:").filter(|n| !n.is_empty()) {
            crate::host::program::mark_secret(name);
            return Ok(SecretRef::Env(name.to_owned()));
        }
        // The text may be the secret itself, so it is not repeated.
        Err(serde::de::Error::custom("a secret must be given by reference: write file:PATH or env:NAME"))
    }
}

impl Serialize for SecretRef {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl JsonSchema for SecretRef {
    fn schema_name() -> std::borrow::Cow<'static, str> {
        "SecretRef".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({ "type": "string", "pattern": "^(file|env):.+", "description": "where the secret is: file:PATH or env:NAME" })
    }
}

#[cfg(test)]
mod tests {
    use secrecy::ExposeSecret;

    use super::*;

    #[test]
    fn a_secret_that_windows_saved_is_the_same_secret() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("password");
        let utf16: Vec<u8> = "\u{feff}hunter2\r\n".encode_utf16().flat_map(u16::to_le_bytes).collect();
        for bytes in [b"hunter2\n".to_vec(), "\u{feff}hunter2\r\n".into(), utf16] {
            std::fs::write(&path, bytes).unwrap();
            std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o600)).unwrap();

            let secret = SecretRef::File(path.display().to_string()).read().unwrap();

            assert_eq!(secret.expose_secret(), "hunter2");
        }
    }
}
