//! Administrator access to a Ceph cluster: creates the daemon's user, and runs `ceph`, `rbd` and `rados`.
//!
//! The login is a `ceph.conf` with the administrator's keyring, or is taken from Rook's objects. If `ceph` does not work on this
//! machine, it runs in Rook's toolbox. Start reading at [`Ceph`].

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context as _, Result, bail};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::Value;
use understudy_clients::process::{self, Call, CallError, Exit};
use understudy_clients::rbd::mirroring::{interval_in, parts};
use understudy_clients::rbd::{EACCES, ECONNREFUSED, ENOENT, ETIMEDOUT, RbdError, beside};
use understudy_clients::rbd_output::{self, Info, Release, Snapshot};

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

pub const WITHIN: Duration = Duration::from_secs(20);

/// How an administrator reaches a Ceph cluster.
pub struct Ceph {
    /// `rbd` with the login.
    words: Vec<String>,
    /// Where `ceph` runs, if not on this machine.
    pub toolbox: Option<Toolbox>,
    /// Where the login was found.
    pub from: String,
    /// Whether Rook runs it on the pod network, which explains why this machine gets no answer.
    pub is_on_pod_network: bool,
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
        let mut words = vec!["rbd".to_owned(), "--conf".into(), conf.display().to_string()];
        words.extend(keyring.iter().flat_map(|keyring| ["--keyring".to_owned(), keyring.display().to_string()]));
        Self { words, toolbox: None, from: conf.display().to_string(), is_on_pod_network: false, _found: None }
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
        Ok(Some(Self {
            words: vec!["rbd".into()],
            toolbox: Some(toolbox),
            from,
            is_on_pod_network: false,
            _found: None,
        }))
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

    /// The keyring of the daemon's user; `None` if there is no such user, which is an error with `must_exist`.
    ///
    /// # Errors
    /// As [`Self::short_conf`].
    pub async fn keyring(&self, must_exist: bool) -> Result<Option<String>> {
        let answer = self.run("ceph", &["auth", "get", CLIENT], WITHIN).await?;
        // No such user.
        if answer.exit == Exit::Code(2) && !must_exist {
            return Ok(None);
        }
        output_of("auth get", &answer).map(Some)
    }

    /// Creates the daemon's user, or updates its capabilities. Where Ceph has several types of keys, a new user gets the one that every
    /// client can read. Returns a warning if its key has the other type all the same.
    ///
    /// # Errors
    /// As [`Self::short_conf`].
    pub async fn make_user(&self) -> Result<Option<String>> {
        let create = [&["auth", "get-or-create", CLIENT][..], &RIGHTS].concat();
        let version = self.call(&["version"]).await.unwrap_or_default();
        let has_types = rbd_output::release(version.as_bytes()).is_ok_and(Release::has_key_types);
        let with_aes =
            if has_types { Some(self.call(&[&create[..], &["--key-type", "aes"]].concat()).await) } else { None };
        let is_made = matches!(with_aes, Some(Ok(_))) || self.call(&create).await.is_ok();
        // `get-or-create` fails for an existing user with other capabilities.
        if !is_made {
            self.call(&[&["auth", "caps", CLIENT][..], &RIGHTS].concat()).await?;
        }
        if !has_aes256k_key(&self.keyring(true).await?.unwrap_or_default()) {
            return Ok(None);
        }
        let cause = match with_aes {
            Some(Err(refusal)) if is_made => format!("Ceph has refused the type aes ({refusal:#})"),
            _ => "the user had that key already".into(),
        };
        Ok(Some(format!(
            "the key of {CLIENT} has the type aes256k, because {cause}. A Ceph client before 19.2.6 or 20.2.4, like that of our image, \
             cannot read it. For such a client, run `ceph mon set auth_allowed_ciphers aes,aes256k` and `ceph auth rm {CLIENT}`, and repeat \
             this command. Any other daemon with that key then needs `init --renew`"
        )))
    }

    /// The id of a pool, if it exists.
    ///
    /// # Errors
    /// As [`Self::short_conf`].
    pub async fn pool_id(&self, pool: &str) -> Result<Option<u64>> {
        let pools = self.call(&["osd", "pool", "ls", "detail", "--format", "json"]).await?;
        let name = pool.split('/').next().unwrap_or_default();
        let found = rbd_output::pools(pools.as_bytes())?.into_iter().find(|one| one.name == name);
        Ok(found.and_then(|one| one.id))
    }

    /// The JSON output of `rbd`; `None` if the pool or the image does not exist.
    ///
    /// # Errors
    /// As [`Self::short_conf`], here and below.
    pub async fn rbd(&self, words: &[&str]) -> Result<Option<String>> {
        let answer = self.run("rbd", &[words, &["--format", "json"]].concat(), WITHIN).await?;
        (answer.exit != Exit::Code(ENOENT)).then(|| output_of(&name_of("rbd", words), &answer)).transpose()
    }

    /// The same as a value, which is null then.
    pub async fn rbd_value(&self, words: &[&str]) -> Result<Value> {
        let text = self.rbd(words).await?.filter(|text| !text.trim().is_empty());
        serde_json::from_str(text.as_deref().unwrap_or("null"))
            .with_context(|| format!("{} prints no JSON", name_of("rbd", words)))
    }

    pub async fn info(&self, image: &str) -> Result<Option<Info>> {
        Ok(self.rbd(&["info", image]).await?.map(|json| rbd_output::info(json.as_bytes())).transpose()?)
    }

    /// Empty if there is no such image.
    pub async fn snapshots(&self, image: &str) -> Result<Vec<Snapshot>> {
        Ok(rbd_output::snapshots(
            self.rbd(&["snap", "ls", "--all", image]).await?.as_deref().unwrap_or("[]").as_bytes(),
        )?)
    }

    /// Whether Ceph takes mirror snapshots of `image` by itself.
    pub async fn has_schedule(&self, image: &str) -> Result<bool> {
        let image = image.into();
        let listed =
            self.rbd(&["mirror", "snapshot", "schedule", "ls", "--recursive", "--pool", parts(&image)[0]]).await?;
        Ok(interval_in(listed.as_deref().unwrap_or("[]").as_bytes(), &image)?.is_some())
    }

    /// The output of `ceph`.
    pub async fn call(&self, words: &[&str]) -> Result<String> {
        self.output("ceph", words, WITHIN).await
    }

    /// The output of `ceph`, `rbd` or `rados`, which take the same login.
    pub async fn output(&self, program: &str, words: &[&str], within: Duration) -> Result<String> {
        output_of(&name_of(program, words), &self.run(program, words, within).await?)
    }

    async fn run(&self, program: &str, words: &[&str], within: Duration) -> Result<process::Answer> {
        let name = name_of(program, words);
        let mut all = beside(&self.words, program).unwrap_or_else(|| self.words.clone());
        all.extend(words.iter().map(|word| (*word).to_owned()));
        match &self.toolbox {
            None => match process::run(Call::new(name.clone(), all, within)).await {
                Ok(answer) if is_unanswered(&answer) => {
                    bail!(
                        "{name} failed ({}): {}. {}",
                        answer.exit,
                        process::last_words(&answer.stderr),
                        self.how_to_reach()
                    )
                }
                // The client waits for the monitors for 300 s. Other calls are slow for other reasons.
                Err(error @ CallError::Silent { .. }) if within == WITHIN => bail!("{error}. {}", self.how_to_reach()),
                Err(CallError::Missing { program, .. }) => {
                    bail!("this machine has no program {program}: install the package ceph-common")
                }
                answer => Ok(answer?),
            },
            Some(toolbox) => {
                let answer = tokio::time::timeout(within, toolbox.run(all)).await;
                answer.with_context(|| format!("{name} did not end within {within:?}"))?
            }
        }
    }

    fn how_to_reach(&self) -> &'static str {
        match self.is_on_pod_network {
            true => {
                "Rook runs this Ceph on the pod network, which usually only the pods of its cluster reach. The daemon and rbd-mirror at the \
                 other site need its monitors and OSDs too: set spec.network.provider: host in the CephCluster, or route that network to \
                 them (docs/storage.md)"
            }
            false => {
                "This machine must reach the monitors of Ceph, on port 3300 or 6789, and its OSDs, from port 6800 on"
            }
        }
    }
}

/// Whether the client has given up on the monitors. `ceph` exits with 1 and prints the number of the error, which `rbd` exits with.
fn is_unanswered(answer: &process::Answer) -> bool {
    let complaint = String::from_utf8_lossy(&answer.stderr);
    let has = |code: i32| answer.exit == Exit::Code(code) || complaint.contains(&format!("[errno {code}]"));
    answer.exit != Exit::SUCCESS && [ETIMEDOUT, ECONNREFUSED].into_iter().any(has)
}

/// A key begins with the number of its type, which is 2 for `aes256k`.
fn has_aes256k_key(keyring: &str) -> bool {
    let mut entries = keyring.lines().filter_map(|line| line.split_once('='));
    entries.any(|(name, value)| name.trim() == "key" && value.trim().starts_with("Ag"))
}

fn name_of(program: &str, words: &[&str]) -> String {
    format!("{program} {}", words[..2.min(words.len())].join(" "))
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
    (!monitors.is_empty()).then(|| (conf, format!("[{user}]\nkey = {key}\n")))
}

#[cfg(test)]
pub mod tests {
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

            ceph.make_user().await.unwrap();

            assert_eq!(std::fs::read_to_string(log.path()).unwrap(), expected, "{release}");
        }
    }

    #[tokio::test]
    async fn a_login_that_may_only_read_is_answered_with_the_option_for_another() {
        let refused = scripted("echo 'Error EACCES: access denied' >&2; exit 13").make_user().await.unwrap_err();

        assert!(refused.to_string().contains("--ceph"), "{refused}");
    }

    #[tokio::test]
    async fn a_key_that_old_clients_cannot_read_is_reported_with_its_cause_and_the_command_that_allows_aes() {
        let warning = async |aes_exit: u8, key: &str| {
            let script = format!(
                "case \"$*\" in version) echo 'ceph version 20.2.4 (1)';; *'--key-type aes') echo 'not allowed' >&2; exit {aes_exit};; \
                 'auth get '*) printf '[client.understudy]\\n\\tkey = {key}\\n';; esac"
            );
            scripted(&script).make_user().await.unwrap()
        };

        let refused = warning(22, "AgSECRET==").await.unwrap();

        assert!(refused.contains("refused the type aes") && refused.contains("not allowed"), "{refused}");
        assert!(
            refused.contains("`ceph mon set auth_allowed_ciphers aes,aes256k`") && !refused.contains("SECRET"),
            "{refused}"
        );
        assert!(warning(0, "AgSECRET==").await.unwrap().contains("had that key already"));
        assert_eq!(warning(0, "AQSECRET==").await, None);
    }

    pub fn scripted(script: &str) -> Ceph {
        let words = ["/bin/sh", "-c", script, "ceph"].map(String::from).into();
        Ceph { words, toolbox: None, from: "a script".into(), is_on_pod_network: false, _found: None }
    }
}
