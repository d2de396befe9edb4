//! Administrator access to a Ceph cluster: creates the daemon's user, and reads a minimal `ceph.conf` and pool ids.
//!
//! The login is a `ceph.conf` with the administrator's keyring, or is taken from Rook's objects. If `ceph` does not work on this
//! machine, it runs in Rook's toolbox. Start reading at [`Ceph`].

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context as _, Result, bail};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::Value;
use understudy_clients::process::{self, Call, Exit};
use understudy_clients::rbd::{EACCES, RbdError};
use understudy_clients::rbd_output::{self, Release};

use crate::cluster::Cluster;
use crate::rook::Toolbox;

/// The daemon's user.
pub const CLIENT: &str = "client.understudy";

/// The user's capabilities. `profile rbd` may add an address to the blocklist, but not remove it.
pub const RIGHTS: [&str; 6] = [
    "mon",
    r#"profile rbd, allow r, allow command "osd blocklist" with blocklistop=rm"#,
    "osd",
    "profile rbd",
    "mgr",
    "profile rbd",
];

const WITHIN: Duration = Duration::from_secs(20);

/// How an administrator reaches a Ceph cluster.
pub struct Ceph {
    words: Vec<String>,
    /// Where `ceph` runs, if not on this machine.
    pub toolbox: Option<Toolbox>,
    /// Where the login was found.
    pub from: String,
    /// The temporary files with the login from the cluster. They are deleted on drop.
    _found: Option<TempDir>,
}

/// A temporary directory that only its owner can read.
struct TempDir(PathBuf);

impl Drop for TempDir {
    fn drop(&mut self) {
        // The command is ending, so an error cannot be handled.
        drop(std::fs::remove_dir_all(&self.0));
    }
}

impl Ceph {
    /// Logs in with a `ceph.conf`, and with a keyring if that file names none.
    pub fn of_files(conf: &Path, keyring: Option<&Path>) -> Self {
        let mut words = vec!["ceph".to_owned(), "--conf".into(), conf.display().to_string()];
        words.extend(keyring.iter().flat_map(|keyring| ["--keyring".to_owned(), keyring.display().to_string()]));
        Self { words, toolbox: None, from: conf.display().to_string(), _found: None }
    }

    /// Logs in with the objects in Rook's `namespace`, or else uses its toolbox. `None` if it has neither.
    ///
    /// # Errors
    /// If the API server does not answer, or the files cannot be written.
    pub async fn of_rook(cluster: &Cluster, namespace: &str) -> Result<Option<Self>> {
        let local = Self::of_rook_login(cluster, namespace).await?;
        let Some(toolbox) = Toolbox::find(cluster, namespace).await else { return Ok(local) };
        let mut from = format!("Rook's toolbox in {namespace}");
        if let Some(local) = local {
            match local.short_conf().await {
                Ok(_) => return Ok(Some(local)),
                Err(error) => from = format!("{from} (on this machine, {error:#})"),
            }
        }
        Ok(Some(Self { words: vec!["ceph".into()], toolbox: Some(toolbox), from, _found: None }))
    }

    async fn of_rook_login(cluster: &Cluster, namespace: &str) -> Result<Option<Self>> {
        let core = format!("/api/v1/namespaces/{namespace}");
        let secret = cluster.get(&format!("{core}/secrets/rook-ceph-mon")).await?.unwrap_or_default();
        let map = cluster.get(&format!("{core}/configmaps/rook-ceph-mon-endpoints")).await?.unwrap_or_default();
        let Some((conf, keyring)) = files_of_rook(&secret, &map) else { return Ok(None) };
        let scratch = TempDir(std::env::temp_dir().join(format!("understudy-{}", uuid::Uuid::new_v4())));
        crate::folder::make_private(&scratch.0)?;
        let (conf_path, keyring_path) = (scratch.0.join("ceph.conf"), scratch.0.join("keyring"));
        std::fs::write(&conf_path, conf)?;
        std::fs::write(&keyring_path, keyring)?;
        let found = Self::of_files(&conf_path, Some(&keyring_path));
        Ok(Some(Self { from: format!("Rook in {namespace}"), _found: Some(scratch), ..found }))
    }

    /// A minimal `ceph.conf` with the addresses of the monitors.
    ///
    /// # Errors
    /// If `ceph` is not installed, or the cluster does not answer.
    pub async fn short_conf(&self) -> Result<String> {
        self.call(&["config", "generate-minimal-conf"]).await
    }

    /// The keyring of the daemon's user; `None` if there is no such user. With `make`, the user is created or its
    /// capabilities are updated.
    ///
    /// # Errors
    /// As [`Self::short_conf`].
    pub async fn keyring(&self, make: bool) -> Result<Option<String>> {
        if make {
            self.make_user().await?;
        }
        let answer = self.run("ceph auth get", &["auth", "get", CLIENT]).await?;
        // No such user.
        if answer.exit == Exit::Code(2) && !make {
            return Ok(None);
        }
        output_of("auth get", &answer).map(Some)
    }

    /// Where Ceph has several types of keys, a new user gets the one that every client can read, unless the cluster forbids it.
    async fn make_user(&self) -> Result<()> {
        let create = [&["auth", "get-or-create", CLIENT][..], &RIGHTS].concat();
        let version = self.call(&["version"]).await.unwrap_or_default();
        let has_types = rbd_output::release(version.as_bytes()).is_ok_and(Release::has_key_types);
        let is_made = has_types && self.call(&[&create[..], &["--key-type", "aes"]].concat()).await.is_ok()
            || self.call(&create).await.is_ok();
        // `get-or-create` fails for an existing user with other capabilities.
        if !is_made {
            self.call(&[&["auth", "caps", CLIENT][..], &RIGHTS].concat()).await?;
        }
        Ok(())
    }

    /// The id of a pool.
    ///
    /// # Errors
    /// As [`Self::short_conf`], or if there is no such pool.
    pub async fn pool_id(&self, pool: &str) -> Result<u64> {
        let pools = self.call(&["osd", "pool", "ls", "detail", "--format", "json"]).await?;
        let name = pool.split('/').next().unwrap_or_default();
        let found = rbd_output::pools(pools.as_bytes())?.into_iter().find(|one| one.name == name);
        found.and_then(|one| one.id).with_context(|| format!("no pool {name} in the Ceph cluster of {}", self.from))
    }

    async fn run(&self, name: &str, words: &[&str]) -> Result<process::Answer> {
        let words = self.words.iter().cloned().chain(words.iter().map(|word| (*word).to_owned())).collect();
        match &self.toolbox {
            None => Ok(process::run(Call::new(name, words, WITHIN)).await?),
            Some(toolbox) => {
                let answer = tokio::time::timeout(WITHIN, toolbox.run(words)).await;
                answer.with_context(|| format!("{name} did not end within {WITHIN:?}"))?
            }
        }
    }

    async fn call(&self, words: &[&str]) -> Result<String> {
        let name = format!("ceph {}", words[..2.min(words.len())].join(" "));
        output_of(&name, &self.run(&name, words).await?)
    }
}

/// The id of the cluster in a `ceph.conf`.
pub fn fsid(conf: &str) -> Option<String> {
    conf.lines().find_map(|line| Some(line.trim().strip_prefix("fsid")?.replace(['=', ' '], "")))
}

fn output_of(name: &str, answer: &process::Answer) -> Result<String> {
    if answer.exit != Exit::Code(0) {
        if let error @ RbdError::BadKey { .. } = RbdError::of(name.into(), answer) {
            return Err(error.into());
        }
        // For an external cluster Rook has only a user that may read.
        let fix = match answer.exit {
            Exit::Code(EACCES) => {
                ". This login is no administrator of Ceph: use --ceph SITE=CEPH.CONF with the keyring of one"
            }
            _ => "",
        };
        bail!("{name} failed ({}): {}{fix}", answer.exit, process::last_words(&answer.stderr));
    }
    Ok(String::from_utf8_lossy(&answer.stdout).into_owned())
}

/// `ceph.conf` and keyring of the administrator, from Rook's Secret and ConfigMap.
fn files_of_rook(secret: &Value, map: &Value) -> Option<(String, String)> {
    let decoded = |key: &str| String::from_utf8(STANDARD.decode(secret["data"][key].as_str()?).ok()?).ok();
    // `a=10.0.0.1:6789,b=10.0.0.2:6789`
    let monitors: Vec<&str> =
        map["data"]["data"].as_str()?.split(',').filter_map(|one| Some(one.split_once('=')?.1)).collect();
    let (user, key) = (decoded("ceph-username")?, decoded("ceph-secret")?);
    let conf = format!("[global]\nfsid = {}\nmon_host = {}\n", decoded("fsid")?, monitors.join(","));
    Some((conf, format!("[{user}]\nkey = {key}\n"))).filter(|_| !monitors.is_empty())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn rook_keeps_a_login() {
        let secret = json!({ "data": { "ceph-username": STANDARD.encode("client.admin"), "ceph-secret": STANDARD.encode("key"), "fsid": STANDARD.encode("f") } });
        let map = json!({ "data": { "data": "a=10.0.0.1:6789,b=10.0.0.2:6789" } });

        let (conf, keyring) = files_of_rook(&secret, &map).unwrap();

        assert!(conf.contains("mon_host = 10.0.0.1:6789,10.0.0.2:6789\n"), "{conf}");
        assert_eq!(keyring, "[client.admin]\nkey = key\n");
        assert_eq!(files_of_rook(&json!({}), &map), None);
    }

    #[tokio::test]
    async fn a_new_key_is_of_the_old_type_where_ceph_has_several_and_allows_it() {
        let table = [("18.2.7", 0, "any\n"), ("19.2.6", 0, "aes\n"), ("20.2.4", 22, "aes\nany\n")];
        for (release, exit, expected) in table {
            let log = tempfile::NamedTempFile::new().unwrap();
            let ceph = scripted(&format!(
                "case \"$*\" in version) echo 'ceph version {release} (1)';; *'--key-type aes') echo aes >>{0}; exit {exit};; \
                 *get-or-create*) echo any >>{0};; esac",
                log.path().display()
            ));

            ceph.keyring(true).await.unwrap();

            assert_eq!(std::fs::read_to_string(log.path()).unwrap(), expected, "{release}");
        }
    }

    #[tokio::test]
    async fn a_login_that_may_only_read_is_answered_with_the_option_for_another() {
        let refused = scripted("echo 'Error EACCES: access denied' >&2; exit 13").keyring(true).await.unwrap_err();

        assert!(refused.to_string().contains("--ceph"), "{refused}");
    }

    fn scripted(script: &str) -> Ceph {
        let words = ["/bin/sh", "-c", script, "ceph"].map(String::from).into();
        Ceph { words, toolbox: None, from: "a script".into(), _found: None }
    }
}
