//! A site on loopback without a node: a control plane, or a Nexus as a plain process.

use std::net::{IpAddr, SocketAddr, TcpListener};
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::Result;
use tokio::process::Command;

use super::run::{output, script};
use super::{Parts, Side};

/// The administrator of the lab's Nexus.
pub const USER: &str = "admin";
/// The password of [`USER`].
pub const PASSWORD: &str = "admin123";

/// One site.
pub struct Site {
    parts: Parts,
    kubeconfig: PathBuf,
    dir: PathBuf,
    address: SocketAddr,
}

impl Site {
    pub(super) fn new(parts: &Parts, side: Side, host: IpAddr, lab: &Path) -> Self {
        let name = format!("site-{}", side.letter());
        let listener = TcpListener::bind((host, 0)).expect("a loopback address has a free port");
        Self {
            parts: parts.clone(),
            kubeconfig: lab.join("k8s").join(&name).join("admin.kubeconfig"),
            dir: lab.join(name),
            address: listener.local_addr().expect("it was just bound"),
        }
    }

    /// An administrator's kubeconfig.
    #[must_use]
    pub fn kubeconfig(&self) -> &Path {
        &self.kubeconfig
    }

    /// Defines the custom resource `Nexus` in the site's control plane.
    ///
    /// # Errors
    /// If the API server does not accept it.
    pub async fn define_nexus(&self) -> Result<()> {
        let definition = self.parts.scripts.join("nexus-crd.yaml");
        for verb in [&["apply"][..], &["wait", "--for=condition=Established", "--timeout=30s"]] {
            let mut kubectl = Command::new(self.parts.kubernetes.join("kubectl"));
            kubectl.arg("--kubeconfig").arg(&self.kubeconfig).args(verb).arg("-f").arg(&definition);
            output(kubectl, Duration::from_secs(60)).await?;
        }
        Ok(())
    }

    /// Starts a Nexus on an empty data directory.
    ///
    /// # Errors
    /// If it does not answer within its limit.
    pub async fn start_nexus(&self) -> Result<()> {
        let mut start = script(&self.parts, "nexus-lab.sh");
        start.arg("start").arg(&self.parts.nexus).arg(self.data()).arg(self.address.port().to_string());
        start.env("NEXUS_RUN", self.nexus_run()).env("NEXUS_HOST", self.address.ip().to_string());
        output(start, Duration::from_secs(320)).await?;
        Ok(())
    }

    /// Where this site's Nexus listens.
    #[must_use]
    pub fn nexus_address(&self) -> SocketAddr {
        self.address
    }

    /// Where the pid of this site's Nexus is kept.
    #[must_use]
    pub fn nexus_run(&self) -> PathBuf {
        self.dir.join("run").join("nexus")
    }

    /// Where this site's Nexus keeps its data.
    #[must_use]
    pub fn data(&self) -> PathBuf {
        self.dir.join("data")
    }
}
