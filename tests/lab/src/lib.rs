//! Real parts on loopback, for tests that compare a fake with them: Ceph, a Kubernetes control plane, a Nexus.
//!
//! In: the parts that `tests/lab/parts.sh` has installed. The shell scripts in `tests/lab/machinery` start and stop them; this module calls
//! the scripts. Whole failovers run on the nodes of `tests/lab/lab` instead. Start at [`Sandbox::new`].

pub mod ceph;
pub mod run;
pub mod site;

use std::net::{IpAddr, TcpListener};
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};

use self::ceph::Ceph;
use self::run::script;
use self::site::Site;

/// Which of the two sites.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Side {
    /// The primary.
    A,
    /// The standby.
    B,
}

impl Side {
    /// As the scripts name it.
    #[must_use]
    pub fn letter(self) -> &'static str {
        match self {
            Side::A => "a",
            Side::B => "b",
        }
    }
}

/// The two sites' loopback addresses: 127.0.N.2 and 127.0.N.3, for an N that no other lab has.
#[derive(Debug, Clone, Copy)]
pub struct Hosts(u8);

impl Hosts {
    /// The port of a Ceph monitor, the only one that is fixed.
    const MONITOR: u16 = 3300;

    fn free() -> Result<Self> {
        let first = std::process::id();
        let nets = (0..250).map(|turn| Self(u8::try_from(1 + (first + turn) % 250).expect("at most 250")));
        let free = |hosts: &Self| {
            [Side::A, Side::B].iter().all(|side| TcpListener::bind((hosts.of(*side), Self::MONITOR)).is_ok())
        };
        nets.into_iter().find(free).context("every loopback network has a monitor")
    }

    /// The address of this site's services.
    #[must_use]
    pub fn of(self, side: Side) -> IpAddr {
        let host = match side {
            Side::A => 2,
            Side::B => 3,
        };
        IpAddr::from([127, 0, self.0, host])
    }
}

/// The locations of the real components. `tests/run` passes them in the environment.
#[derive(Debug, Clone)]
pub struct Parts {
    /// Our own scripts.
    pub scripts: PathBuf,
    /// Programs of the control plane.
    pub kubernetes: PathBuf,
    /// The installed Nexus.
    pub nexus: PathBuf,
}

impl Parts {
    /// Reads the environment.
    ///
    /// # Errors
    /// If a variable is not set: the test was not started by `tests/run`.
    pub fn from_env() -> Result<Self> {
        let path = |name: &str| {
            std::env::var_os(name).map(PathBuf::from).with_context(|| format!("{name} is not set: use tests/run real"))
        };
        Ok(Self {
            scripts: Path::new(env!("CARGO_MANIFEST_DIR")).join("machinery"),
            kubernetes: path("KUBE_BIN")?,
            nexus: path("UNDERSTUDY_NEXUS")?,
        })
    }
}

/// The prefix of a lab's directory. `tests/run` uses it to stop labs whose test was killed.
const PREFIX: &str = "ulab-";

/// A temporary directory for the processes that a test starts. Dropping it stops them.
pub struct Sandbox {
    /// The locations of the real components.
    pub parts: Parts,
    hosts: Hosts,
    began: Instant,
    // Removed last, once everything in it has ended.
    dir: tempfile::TempDir,
}

impl Sandbox {
    /// An empty one.
    ///
    /// # Errors
    /// If the test was not started by `tests/run`, or no directory can be made.
    pub fn new() -> Result<Self> {
        let parts = Parts::from_env()?;
        // Ceph's sockets are below it, and their paths are limited to 107 bytes.
        let dir = tempfile::Builder::new().prefix(PREFIX).tempdir().context("no temporary directory")?;
        std::fs::write(dir.path().join("owner"), std::process::id().to_string())?;
        Ok(Self { parts, hosts: Hosts::free()?, began: Instant::now(), dir })
    }

    /// The directory.
    #[must_use]
    pub fn dir(&self) -> &Path {
        self.dir.path()
    }

    /// Prints the progress of the test.
    pub fn say(&self, what: &str) {
        eprintln!("lab {:6.1} s: {what}", self.began.elapsed().as_secs_f64());
    }

    /// Both Ceph clusters, not yet up.
    #[must_use]
    pub fn ceph(&self) -> Ceph {
        Ceph::new(&self.parts, self.dir().join("ceph"), self.hosts)
    }

    /// One site, not yet up.
    #[must_use]
    pub fn site(&self, side: Side) -> Site {
        Site::new(&self.parts, side, self.hosts.of(side), self.dir())
    }

    /// Brings up the control planes of `sides`.
    ///
    /// # Errors
    /// If one does not answer within its limit.
    pub async fn control_planes(&self, sides: &[Side]) -> Result<()> {
        let mut start = script(&self.parts, "k8s-lab.sh");
        start.arg("start").args(sides.iter().map(|side| format!("site-{}", side.letter())));
        start.env("KUBE_BIN", &self.parts.kubernetes).env("LAB_DIR", self.dir().join("k8s"));
        run::output(start, Duration::from_secs(180)).await.context("the control planes do not come up")?;
        Ok(())
    }
}

impl Drop for Sandbox {
    /// Ends everything that was started here, also after a failed test.
    fn drop(&mut self) {
        let mut end = std::process::Command::new(self.parts.scripts.join("end-lab.sh"));
        let status = end.arg(self.dir.path()).stdin(Stdio::null()).status();
        if !status.as_ref().is_ok_and(std::process::ExitStatus::success) {
            eprintln!("lab: {} is not ended: {status:?}", self.dir.path().display());
        }
    }
}
