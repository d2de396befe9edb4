//! The `rbd`, `rados` and `ceph` programs of one site, with limits on time and output.
//!
//! In: their command lines. Out: their output, parsed by [`rbd_output`](crate::rbd_output), or an [`RbdError`]. By
//! default `rbd` waits 300 s for a cluster that is down, and without limit for an OSD that is down. So each call sets
//! all timeouts of `rbd`, and is killed if they do not work. A write is returned as a [`Change`], which needs a
//! permit. Start reading at [`Cli`].

pub mod access;
pub mod blocks;
mod changes;
pub mod connection;
pub mod helper;
pub mod holders;
pub mod mirroring;
pub mod monitors;
pub mod objects;
mod readings;
mod remembered;
pub mod request;
pub mod trash;
pub mod writer;

use std::time::Duration;

use tokio::sync::watch;
use understudy_config::Rbd;
use understudy_core::ImageName;

use crate::permit::Change;
use crate::process::{self, Answer, Call, CallError, Exit, last_words};
use crate::rbd_output::{self as output, Info, PoolStatus, Release, Unreadable};

/// `ENOENT`: no such pool, image or schedule. The exit code of `rbd` is the number of the error.
pub const ENOENT: i32 = 2;
/// At the login: the keyring cannot be parsed.
const EIO: i32 = 5;
/// Wrong key, missing keyring or missing rights.
pub const EACCES: i32 = 13;
/// In use, or primary at the other site.
pub const EBUSY: i32 = 16;
/// It exists already.
pub const EEXIST: i32 = 17;
/// Mirroring is disabled, or this version does not know the command.
pub const EINVAL: i32 = 22;
/// Too early after a demote.
pub const EROFS: i32 = 30;
/// Our client is blocklisted.
pub const ESHUTDOWN: i32 = 108;
/// The cluster does not answer.
pub const ETIMEDOUT: i32 = 110;
/// No monitor listens.
pub const ECONNREFUSED: i32 = 111;

/// The programs time out this long before they are killed, so that they can still report the reason.
const LAST_WORDS: Duration = Duration::from_secs(1);

/// Why a program failed.
#[derive(Debug, thiserror::Error)]
pub enum RbdError {
    #[error(transparent)]
    Call(#[from] CallError),
    /// It does not know the command or an option, so it has done nothing.
    #[error("{name} failed with exit 1, it is too old, Ceph 16 or newer is needed: {last_words}")]
    TooOld {
        name: String,
        /// The end of its standard error.
        last_words: String,
    },
    /// It found no `ceph.conf`, so it has done nothing.
    #[error("{name} failed with exit 1: {last_words}")]
    NoConfig {
        name: String,
        /// The end of its standard error.
        last_words: String,
    },
    /// It cannot parse its key, so it has done nothing. Its own message is left out, because that shows the key.
    #[error(
        "{name} cannot read its keyring. If the key begins with Ag, it is of the type aes256k and this Ceph client is too old for it: \
         install 19.2.6, 20.2.4 or later. Or allow the type aes with `ceph mon set auth_allowed_ciphers aes,aes256k`, remove the daemon's \
         user with `ceph auth rm`, and run `understudy init --renew`. Otherwise the keyring is damaged"
    )]
    BadKey { name: String },
    #[error("{name} failed with {exit}{}{last_words}", remedy(*exit))]
    Failed {
        name: String,
        exit: Exit,
        /// The end of its standard error, after a colon.
        last_words: String,
    },
    /// Its output differs from that of Ceph 16 and newer. A retry would have the same result.
    #[error(transparent)]
    Unreadable(#[from] Unreadable),
}

impl RbdError {
    /// The error for the program `name`, which did not exit with 0.
    pub fn of(name: String, answer: &Answer) -> Self {
        let complaint = String::from_utf8_lossy(&answer.stderr);
        let last_words = last_words(&answer.stderr);
        let complains = |words: &str| answer.exit == Exit::Code(1) && complaint.contains(words);
        if complains("unrecognised option") || complains("error: unknown option") {
            return RbdError::TooOld { name, last_words };
        }
        if complains("unable to open config file") {
            return RbdError::NoConfig { name, last_words };
        }
        // Ceph 16.2.15 and 18.2.7. Without its log, `rbd` only shows the error number.
        let is_io_error = answer.exit == Exit::Code(EIO) && complaint.contains("couldn't connect to the cluster");
        if is_io_error || complaint.contains("error setting modifier") {
            return RbdError::BadKey { name };
        }
        // `kubectl exec` puts the whole command into the URL, and the helper is part of that.
        let last_words = match complaint.contains("URI Too Large") || complaint.contains("URI Too Long") {
            true => "a proxy refuses the long URL of `kubectl exec` (414): put the API server's own address into that kubeconfig".into(),
            false => last_words,
        };
        let last_words = if last_words.is_empty() { last_words } else { format!(": {last_words}") };
        RbdError::Failed { name, exit: answer.exit, last_words }
    }

    /// The answer of the program `name`, if it has exited with 0.
    ///
    /// # Errors
    /// Why it has not.
    pub fn unless_successful(name: &str, ended: Result<Answer, CallError>) -> Result<Answer, Self> {
        let answer = ended?;
        if answer.exit == Exit::SUCCESS { Ok(answer) } else { Err(Self::of(name.to_owned(), &answer)) }
    }

    /// The exit code of a program that understood its command and failed.
    pub fn code(&self) -> Option<i32> {
        match self {
            RbdError::Failed { exit: Exit::Code(code), .. } => Some(*code),
            _ => None,
        }
    }

    /// Whether the cluster did not answer.
    pub fn is_silence(&self) -> bool {
        matches!(self, RbdError::Call(CallError::Silent { .. }))
            || matches!(self.code(), Some(ETIMEDOUT | ECONNREFUSED))
    }
}

fn remedy(exit: Exit) -> &'static str {
    match exit {
        Exit::Code(EACCES) => ", no access: check keyring and rights",
        Exit::Code(ENOENT) => ", no such pool or image",
        Exit::Code(EINVAL) => ", mirroring is off for it or this version of Ceph does not know the command",
        Exit::Code(ETIMEDOUT | ECONNREFUSED) => ", the cluster does not answer",
        Exit::Code(ESHUTDOWN) => ", our client is blocklisted",
        Exit::Code(_) | Exit::Signal(_) => "",
    }
}

/// The programs of one site. Methods that return a [`Change`] change something; all others only read.
#[derive(Debug, Clone, Copy)]
pub struct Cli<'a> {
    rbd: &'a [String],
    ceph: &'a [String],
    within: Duration,
}

impl<'a> Cli<'a> {
    /// The programs that mirror the images of a pair.
    pub fn of(settings: &'a Rbd) -> Self {
        Self { rbd: &settings.rbd, ceph: &settings.ceph, within: settings.timeout.0 }
    }

    /// `rbd` alone: the program with its leading arguments.
    pub fn of_rbd(rbd: &'a [String], within: Duration) -> Self {
        Self { rbd, ceph: &[], within }
    }

    /// Sets the `ceph` command.
    pub fn with_ceph(self, ceph: &'a [String]) -> Self {
        Self { ceph, ..self }
    }

    /// The release of the client itself: `rbd --version`.
    ///
    /// # Errors
    /// [`RbdError`], here and below.
    pub async fn release(&self) -> Result<Release, RbdError> {
        Ok(output::release(&answer(self.rbd_call(&["--version"])).await?.stdout)?)
    }

    /// The release of the cluster's monitors: `ceph version`.
    pub async fn cluster_release(&self) -> Result<Release, RbdError> {
        Ok(output::release(&answer(self.ceph_call(&["version"])).await?.stdout)?)
    }

    /// `rbd mirror pool status --verbose`.
    pub async fn pool_status(&self, pool: &str) -> Result<PoolStatus, RbdError> {
        // It opens every mirrored image of the pool. Each operation keeps its own limit.
        let call = self.rbd_call(&["mirror", "pool", "status", pool, "--verbose", "--format", "json"]);
        Ok(output::pool_status(&answer(Call { within: self.patient().within, ..call }).await?.stdout)?)
    }

    /// The client numbers of the rbd-mirror daemons of both sites that follow the pool of `image`. Of several daemons of one site, only
    /// the leader does.
    pub async fn mirror_clients(&self, image: &ImageName) -> Result<Vec<u64>, RbdError> {
        Ok(output::watching_clients(&answer(self.rados_call(image, &["listwatchers", "rbd_mirroring"])).await?.stdout))
    }

    /// The intervals of the image's own schedule of mirror snapshots.
    pub async fn schedule(&self, image: &ImageName) -> Result<Vec<String>, RbdError> {
        match self.read(&[&["mirror", "snapshot", "schedule", "ls"], &*by_options(image)].concat()).await {
            // This is how `rbd` reports that there is no schedule.
            Err(error) if error.code() == Some(ENOENT) => Ok(Vec::new()),
            answer => Ok(output::schedule(&answer?.stdout)?),
        }
    }

    /// The space of the pool that holds the data of `image`.
    pub async fn space_of_data(&self, image: &ImageName) -> Result<output::Space, RbdError> {
        self.space(self.info(image).await?.data_pool.as_deref().unwrap_or(pool_of(image))).await
    }

    /// The space that `image` and its snapshots use, in bytes: `rbd du`. Without `fast-diff` that visits every object.
    pub async fn used(&self, image: &ImageName) -> Result<u64, RbdError> {
        let mut call = self.patient().rbd_call(&["du", image.as_str(), "--format", "json"]);
        call.words.push(blocks::SCANNED_AT_ONCE.into());
        Ok(output::used(&answer(Call { within: blocks::SCAN_WITHIN, ..call }).await?.stdout)?)
    }

    /// Whether the OSDs block a client.
    pub async fn is_blocked(&self, client: &str) -> Result<bool, RbdError> {
        let call = self.ceph_call(&["osd", "blocklist", "ls", "--format", "json"]);
        Ok(output::is_blocked(&answer(call).await?.stdout, client)?)
    }

    /// The addresses that the OSDs block.
    pub async fn blocklist(&self) -> Result<Vec<String>, RbdError> {
        let call = self.ceph_call(&["osd", "blocklist", "ls", "--format", "json"]);
        Ok(output::blocklist(&answer(call).await?.stdout)?)
    }

    /// Adds a schedule of mirror snapshots. Safe to repeat.
    pub fn add_schedule(&self, image: &ImageName, interval: &str) -> Change {
        Change::from(
            self.rbd_call(&[&["mirror", "snapshot", "schedule", "add"], &*by_options(image), &[interval]].concat()),
        )
    }

    /// Makes `image` a clone of a snapshot of `parent`. The snapshot may be removed later.
    ///
    /// The clone gets no lock, and so no object map: `rbd flatten` starts over whenever a writer takes the lock from it.
    pub fn clone_snapshot(&self, snapshot: &str, parent: &Info, image: &ImageName, data_pool: Option<&str>) -> Change {
        let mut arguments = vec!["clone", "--rbd-default-clone-format", "2", snapshot, image.as_str()];
        arguments.extend(data_pool.into_iter().flat_map(|pool| ["--data-pool", pool]));
        arguments.extend(parent.has_lock.then_some("--image-feature=layering"));
        Change::from(self.rbd_call(&arguments))
    }

    /// Makes an image larger. It is an error if that would shrink it.
    pub fn grow(&self, image: &ImageName, bytes: u64) -> Change {
        Change::from(self.rbd_call(&["resize", "--no-progress", "--size", &format!("{bytes}B"), image.as_str()]))
    }

    /// Removes a key from the metadata of an image.
    pub fn remove_metadata(&self, image: &ImageName, key: &str) -> Change {
        Change::from(self.rbd_call(&["image-meta", "remove", image.as_str(), key]))
    }

    /// Checks that `rados` can be run, and may read the pool of `image`.
    pub async fn try_rados(&self, image: &ImageName) -> Result<(), RbdError> {
        answer(self.rados_call(image, &["stat", "rbd_directory"])).await.map(drop)
    }

    /// Whether anything was written to the first object of an image.
    pub async fn has_first_object(&self, image: &ImageName, info: &Info) -> Result<bool, RbdError> {
        let (pool, rest) = image.as_str().split_once('/').unwrap_or(("rbd", image.as_str()));
        let in_data_pool = format!("{}/{rest}", info.data_pool.as_deref().unwrap_or(pool)).into();
        let object = format!("{}.{:016x}", info.object_prefix, 0);
        self.has_object(&in_data_pool, &object).await
    }

    /// Whether the pool of `image` has `object`.
    pub async fn has_object(&self, image: &ImageName, object: &str) -> Result<bool, RbdError> {
        match answer(self.rados_call(image, &["stat", object])).await {
            Ok(_) => Ok(true),
            // A pool that does not exist has another message. `kubectl exec` adds a line of its own.
            Err(RbdError::Failed { last_words, .. })
                if last_words.contains(&format!("{object}: (2) No such file or directory")) =>
            {
                Ok(false)
            }
            Err(error) => Err(error),
        }
    }

    /// Removes a key from the map of an object in the pool of `image`. It is no error if the object lacks the key.
    pub fn remove_key(&self, image: &ImageName, object: &str, key: &str) -> Change {
        Change::from(self.rados_call(image, &["rmomapkey", object, key]))
    }

    /// Copies all data from the parent into a clone. Safe to repeat. It has no time limit: end it if `progress` stays the same, which
    /// [`percent_done`] reads.
    pub fn flatten(&self, image: &ImageName, progress: watch::Sender<String>) -> Change {
        Change::from(Call {
            within: Duration::MAX,
            progress: Some(progress),
            ..self.rbd_call(&["flatten", image.as_str()])
        })
    }

    /// Copies a snapshot to a new `image` with the same features, which depends on no other. It has no time limit, like [`Self::flatten`].
    pub fn copy(
        &self,
        snapshot: &str,
        image: &ImageName,
        data_pool: Option<&str>,
        progress: watch::Sender<String>,
    ) -> Change {
        let data_pool: Vec<&str> = data_pool.into_iter().flat_map(|pool| ["--data-pool", pool]).collect();
        let call = self.patient().rbd_call(&[&["cp", snapshot, image.as_str()], &*data_pool].concat());
        Change::from(Call { within: Duration::MAX, progress: Some(progress), ..call })
    }

    /// Removes the object maps of an image and its snapshots, together with the feature `fast-diff`.
    pub fn disable_object_map(&self, image: &ImageName) -> Change {
        Change::from(self.rbd_call(&["feature", "disable", image.as_str(), "object-map"]))
    }

    /// Creates object maps that are marked as invalid until they are rebuilt, and enables `fast-diff`.
    pub fn enable_object_map(&self, image: &ImageName) -> Change {
        Change::from(self.rbd_call(&["feature", "enable", image.as_str(), "object-map"]))
    }

    /// Tests the right to write to `pool`, by removing an image that does not exist. That changes nothing, so it needs no permit.
    pub async fn try_removal(&self, pool: &str) -> Result<(), RbdError> {
        let unused = format!("{pool}/understudy-{}", uuid::Uuid::new_v4());
        answer(self.rbd_call(&["rm", "--no-progress", &unused])).await.map(drop)
    }

    /// Tests the right to remove from the blocklist, with an address that no client has (RFC 5737).
    pub async fn try_blocklist_removal(&self) -> Result<(), RbdError> {
        answer(self.blocklist_remove("192.0.2.1:0/1").0).await.map(drop)
    }

    /// Makes an image primary again whose newest mirror snapshot is its own demotion. No data changes.
    pub fn undo_demotion(&self, image: &ImageName) -> Change {
        Change::from(self.rbd_call(&["mirror", "image", "promote", image.as_str()]))
    }

    /// Demotes an image.
    pub fn demote(&self, image: &ImageName) -> Change {
        Change::from(self.rbd_call(&["mirror", "image", "demote", image.as_str()]))
    }

    /// Enables snapshot mirroring for an image, which takes the first mirror snapshot.
    pub fn enable_mirroring(&self, image: &ImageName) -> Change {
        Change::from(self.rbd_call(&["mirror", "image", "enable", image.as_str(), "snapshot"]))
    }

    /// Disables mirroring for a primary image. Other sites then delete their copies of it.
    pub fn disable_mirroring(&self, image: &ImageName) -> Change {
        Change::from(self.rbd_call(&["mirror", "image", "disable", image.as_str()]))
    }

    /// Blocks one client at the OSDs, by `ADDRESS:PORT/NONCE`, for `seconds`. Repeating it extends the time.
    pub fn blocklist_add(&self, address: &str, seconds: u64) -> Change {
        Change::from(self.ceph_call(&["osd", "blocklist", "add", address, &seconds.to_string()]))
    }

    /// Removes an address from the blocklist. It is no error if it is not listed.
    pub fn blocklist_remove(&self, address: &str) -> Change {
        Change::from(self.ceph_call(&["osd", "blocklist", "rm", address]))
    }

    /// The command line of a forced promotion. Only connecting has a timeout, because then nothing was sent: an
    /// interrupted promotion would stay incomplete.
    pub fn promote_words(&self, image: &ImageName) -> Vec<String> {
        self.promote(&["--force", image.as_str()])
    }

    /// The command line of a promotion without force.
    pub fn clean_promote_words(&self, image: &ImageName) -> Vec<String> {
        self.promote(&[image.as_str()])
    }

    fn promote(&self, arguments: &[&str]) -> Vec<String> {
        let connect = ["--client-mount-timeout".to_owned(), self.own_limit().to_string()];
        [self.rbd, &connect[..], &owned(&["mirror", "image", "promote"]), &owned(arguments)].concat()
    }

    async fn read(&self, arguments: &[&str]) -> Result<Answer, RbdError> {
        answer(self.rbd_call(&[arguments, &["--format", "json"]].concat())).await
    }

    fn rbd_call(&self, arguments: &[&str]) -> Call {
        self.limited("rbd", self.rbd, arguments)
    }

    fn rados_call(&self, image: &ImageName, arguments: &[&str]) -> Call {
        let place = match pool_of(image).split_once('/') {
            Some((pool, namespace)) => vec!["--pool", pool, "--namespace", namespace],
            None => vec!["--pool", pool_of(image)],
        };
        // If `rbd` is a wrapper script with another name, expect a wrapper for `rados` in the same directory.
        let script = || vec![format!("{}-rados", self.rbd.first().map_or("rbd", String::as_str))];
        self.limited("rados", &beside(self.rbd, "rados").unwrap_or_else(script), &[&place, arguments].concat())
    }

    /// All three timeouts are needed: the first is for connecting, the other two for what follows.
    fn limited(&self, name: &str, program: &[String], arguments: &[&str]) -> Call {
        let seconds = self.own_limit().to_string();
        let mut words = [program, &owned(arguments)].concat();
        for limit in ["--client-mount-timeout", "--rados-mon-op-timeout", "--rados-osd-op-timeout"] {
            words.extend([limit.to_owned(), seconds.clone()]);
        }
        words.extend(["--log-to-stderr=false", "--err-to-stderr=false"].map(String::from));
        self.call(name, arguments, words)
    }

    fn ceph_call(&self, arguments: &[&str]) -> Call {
        let limit = ["--connect-timeout".to_owned(), self.own_limit().to_string()];
        self.call("ceph", arguments, [self.ceph, &limit, &owned(arguments)].concat())
    }

    fn call(&self, program: &str, arguments: &[&str], words: Vec<String>) -> Call {
        let shown: Vec<&str> = arguments.iter().copied().filter(|word| !matches!(*word, "--format" | "json")).collect();
        // Error messages are compared in English, and times are printed without their zone.
        let env = [("LC_ALL", "C"), ("TZ", "UTC0")].map(|(name, value)| (name.to_owned(), value.to_owned())).into();
        Call { env, ..Call::new(format!("{program} {}", shown.join(" ")), words, self.within) }
    }

    /// In whole seconds; 0 would mean no limit.
    fn own_limit(&self) -> u64 {
        self.within.saturating_sub(LAST_WORDS).as_secs().max(1)
    }
}

/// Runs `call` to its end, which must be a success.
///
/// # Errors
/// [`RbdError`].
pub async fn answer(call: Call) -> Result<Answer, RbdError> {
    let name = call.name.clone();
    RbdError::unless_successful(&name, process::run(call).await)
}

/// The newest figure in the progress that `rbd` prints, such as `Image flatten: 12% complete...`.
pub fn percent_done(progress: &str) -> Option<u64> {
    progress.rsplit_once("% complete")?.0.rsplit(' ').next()?.parse().ok()
}

/// The pool of `POOL/IMAGE` or `POOL/NAMESPACE/IMAGE`, with its namespace.
pub fn pool_of(image: &ImageName) -> &str {
    image.as_str().rsplit_once('/').map_or("rbd", |(pool, _)| pool)
}

/// The command line of `rbd` with `rados` or `ceph` in its place: they come in one package, and take the same options to connect. None
/// if the line runs no program named `rbd`.
pub fn beside(rbd: &[String], other: &str) -> Option<Vec<String>> {
    let n = position_of_rbd(rbd)?;
    let mut words = rbd.to_vec();
    words[n] = format!("{}{other}", rbd[n].trim_end_matches("rbd"));
    Some(words)
}

fn position_of_rbd(words: &[String]) -> Option<usize> {
    let is_value = |n: usize| n > 0 && words[n - 1].starts_with('-') && words[n - 1] != "--";
    (0..words.len()).find(|n| words[*n].rsplit('/').next() == Some("rbd") && !is_value(*n))
}

/// The image as options for the schedule commands.
pub fn by_options(image: &ImageName) -> Vec<&str> {
    let (pool, name) = image.as_str().rsplit_once('/').unwrap_or(("rbd", image.as_str()));
    match pool.split_once('/') {
        Some((pool, namespace)) => vec!["--pool", pool, "--namespace", namespace, "--image", name],
        None => vec!["--pool", pool, "--image", name],
    }
}

fn owned(words: &[&str]) -> Vec<String> {
    words.iter().map(|word| (*word).to_owned()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_call_of_rbd_carries_all_three_limits_which_end_before_the_kill_timer() {
        let rbd = ["rbd".to_owned(), "--name".to_owned(), "client.watch".to_owned()];

        let call = Cli::of_rbd(&rbd, Duration::from_millis(5900)).take_snapshot("rbd/data@undo").0;

        let expected = "rbd --name client.watch snap create --no-progress rbd/data@undo --client-mount-timeout 4 \
                        --rados-mon-op-timeout 4 --rados-osd-op-timeout 4 --log-to-stderr=false --err-to-stderr=false";
        assert_eq!(call.words.join(" "), expected);
        assert_eq!(call.name, "rbd snap create --no-progress rbd/data@undo");
        assert_eq!(Cli::of_rbd(&rbd, Duration::from_millis(500)).own_limit(), 1, "0 would be no limit");
    }

    #[test]
    fn the_newest_complete_figure_is_the_progress() {
        let printed = b"\rImage flatten: 1% complete...\rImage flatten: 12% complete...\rImage flatten: 1";

        assert_eq!(percent_done(&last_words(printed)), Some(12));
        assert_eq!(percent_done("rbd: error opening image"), None);
    }

    #[test]
    fn rados_is_called_as_rbd_is() {
        let table = [
            ("/usr/bin/rbd --id rbd", "/usr/bin/rados --id rbd"),
            ("kubectl -n rbd exec deploy/tools -- rbd", "kubectl -n rbd exec deploy/tools -- rados"),
            ("/opt/rbd-at-sh", "/opt/rbd-at-sh-rados"),
        ];
        for (rbd, rados) in table {
            let rbd: Vec<String> = rbd.split(' ').map(str::to_owned).collect();

            let call =
                Cli::of_rbd(&rbd, Duration::from_secs(5)).remove_key(&"block/team/data".into(), "object", "key").0;

            let expected =
                format!("{rados} --pool block --namespace team rmomapkey object key --client-mount-timeout 4");
            assert!(call.words.join(" ").starts_with(&expected), "{:?}", call.words);
        }
    }

    #[test]
    fn an_image_in_a_namespace_is_named_by_options() {
        assert_eq!(by_options(&"rbd/team/data".into()), ["--pool", "rbd", "--namespace", "team", "--image", "data"]);
        assert_eq!(pool_of(&"rbd/team/data".into()), "rbd/team");
        assert_eq!(by_options(&"data".into()), ["--pool", "rbd", "--image", "data"]);
    }

    #[tokio::test]
    async fn a_proxy_that_limits_the_url_of_a_toolbox_is_named() {
        let script =
            "echo 'error: unable to upgrade connection: <html><title>414 Request-URI Too Large</title>' >&2; exit 1";
        let rbd = owned(&["/bin/sh", "-c", script]);

        let error = Cli::of_rbd(&rbd, Duration::from_secs(60)).list("rbd").await.unwrap_err();

        assert!(error.to_string().contains("the API server's own address"), "{error}");
    }
}
