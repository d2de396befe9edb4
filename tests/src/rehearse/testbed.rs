//! Two fake sites, a public name, and the settings of the daemon that monitors them.
//!
//! In: a directory. Out: a running [`Testbed`] with A active and mirrored to B, and an ordinary `understudy.yaml`,
//! which is left in the directory.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::ensure;
use serde_json::{Value, json};
use understudy_fakes::ceph;
use understudy_fakes::port::{Port, loopback, unused};
use understudy_fakes::side::Side;
use understudy_fakes::site::{Plan, World};
use understudy_fakes::volume::ADMIN_PASSWORD;
use understudy_fakes::web;

/// The name that users know, in the zone of the [`TestbedOptions`]' plan.
pub const PUBLIC_NAME: &str = "nexus.rehearse.test";
/// The token of a user who may do everything.
pub const OPERATOR: &str = "olga-may-do-everything";
/// The token of a user who may approve.
pub const APPROVER: &str = "maria-may-answer";
/// The token of a user who may only read.
pub const VIEWER: &str = "victor-may-only-read";

/// What differs from one scenario to the next.
#[derive(Debug, Clone)]
pub struct TestbedOptions {
    /// `observe`, `confirm` or `auto`.
    pub mode: &'static str,
    /// Whether there is a witness at a third site.
    pub witness: bool,
    /// The greatest loss bound without an override.
    pub rpo_max: &'static str,
    /// How long an approval request is valid.
    pub approval_ttl: &'static str,
    /// Continuous witnessed time before `SiteDown`.
    pub hold_down: &'static str,
    /// How the standby site takes over: `promote` or `clone`.
    pub takeover: &'static str,
    /// Whether a pair that promotes has drills.
    pub drills_on_copy: bool,
    /// How long the fence retries an API server at A that refuses connections.
    pub refused_for: &'static str,
    /// How long an upload may take to reach the disk.
    pub writeback_window: &'static str,
    /// Whether the daemon exports the objects of A by itself.
    pub captures: bool,
    /// Whether the daemon serves its page over TLS, to [`OPERATOR`], [`APPROVER`] and [`VIEWER`].
    pub page: bool,
    /// What the world holds, and how long things take in it.
    pub plan: Plan,
}

impl Default for TestbedOptions {
    fn default() -> Self {
        let ceph = ceph::Timing { force_promote: Duration::from_millis(800), ..ceph::Timing::default() };
        Self {
            mode: "confirm",
            witness: false,
            rpo_max: "5m",
            approval_ttl: "1m",
            hold_down: "3s",
            takeover: "promote",
            drills_on_copy: false,
            refused_for: "500ms",
            writeback_window: "35s",
            captures: false,
            page: false,
            plan: Plan { ceph, zone: "rehearse.test.".to_owned(), ..Plan::default() },
        }
    }
}

/// Everything that the daemon talks to.
pub struct Testbed {
    /// The directory of settings, secrets and the daemon's state.
    pub directory: PathBuf,
    /// Both sites, and the route between them and the users.
    pub world: World,
    /// An address that belongs to neither site.
    pub neutral: Port,
    /// Where the witness listens, if there is one.
    pub witness_at: SocketAddr,
    /// Where the daemon serves its page, if it does.
    pub page_at: SocketAddr,
}

impl Testbed {
    /// Builds the testbed. `program` is run as the fakes of `rbd` and `ceph`.
    pub async fn up(directory: &Path, program: &Path, options: &TestbedOptions) -> anyhow::Result<Self> {
        understudy_clients::tls::install_provider();
        std::fs::create_dir_all(directory)?;
        let directory = std::fs::canonicalize(directory)?;
        let left = directory.join("understudy.yaml");
        ensure!(!left.exists(), "{} is left of a rehearsal: name another directory, or remove it", directory.display());
        let world = World::start(&directory, options.plan.clone()).await?;
        let answer = web::service(|_| async { web::empty(http::StatusCode::OK) });
        let neutral = Port::open(loopback(), web::handler(answer)).await?;
        let (witness_at, page_at) = (unused()?, unused()?);
        let testbed = Self { directory, world, neutral, witness_at, page_at };
        testbed.write_files(program, options)?;
        if options.captures {
            // The manifests for the daemon's rights at B include this. Dry runs at B need it.
            let name = &testbed.world.plan.namespace;
            let space = json!({ "apiVersion": "v1", "kind": "Namespace", "metadata": { "name": name } });
            testbed.world.b.kube.put(&space).map_err(|refusal| anyhow::anyhow!(refusal.message))?;
        }
        let image = testbed.world.plan.image();
        let synced = testbed.world.ceph.until_in_sync(Side::B, &image);
        tokio::time::timeout(Duration::from_secs(10), synced).await?;
        Ok(testbed)
    }

    fn write_files(&self, program: &Path, options: &TestbedOptions) -> anyhow::Result<()> {
        let programs = self.world.ceph.write_programs(program)?;
        for part in ["secrets", "bundle"] {
            std::fs::create_dir_all(self.directory.join(part))?;
        }
        self.write_private("kubeconfig-a", &self.world.a.kube.kubeconfig())?;
        self.write_private("kubeconfig-b", &self.world.b.kube.kubeconfig())?;
        self.write_private("secrets/nexus", ADMIN_PASSWORD)?;
        self.write_private("secrets/webhook", &self.world.secret.text())?;
        self.write_private("secrets/tsig", &self.world.zone.key().text())?;
        self.write_private("secrets/witness", "the witness' shared secret")?;
        self.write_private("secrets/exports", "what encrypts the exported objects")?;
        self.write_private("secrets/olga", OPERATOR)?;
        self.write_private("secrets/maria", APPROVER)?;
        self.write_private("secrets/victor", VIEWER)?;
        if options.page {
            let made = rcgen::generate_simple_self_signed([self.page_at.ip().to_string()])?;
            self.write_private("page.crt", &made.cert.pem())?;
            self.write_private("page.key", &made.signing_key.serialize_pem())?;
        }
        // As a capture finds them at A, with all that a restore must clean.
        for object in self.world.bundle() {
            let kind = object["kind"].as_str().unwrap_or_default().to_lowercase();
            let place = if kind == "nexus" { "nexus.json".to_owned() } else { format!("bundle/{kind}.json") };
            self.write_manifest(&place, &object)?;
        }
        std::fs::write(self.settings(), self.settings_text(&programs, options))?;
        if options.witness {
            std::fs::write(self.witness_settings(), self.filled(include_str!("witness.yaml.in"), &programs))?;
        }
        Ok(())
    }

    fn write_private(&self, name: &str, text: &str) -> anyhow::Result<()> {
        use std::os::unix::fs::PermissionsExt;
        let path = self.directory.join(name);
        std::fs::write(&path, text)?;
        std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o600))?;
        Ok(())
    }

    fn write_manifest(&self, name: &str, object: &Value) -> anyhow::Result<()> {
        self.write_private(name, &serde_json::to_string_pretty(object)?)
    }

    /// The daemon's configuration file.
    pub fn settings(&self) -> PathBuf {
        self.directory.join("understudy.yaml")
    }

    /// The daemon's state directory.
    pub fn state(&self) -> PathBuf {
        self.directory.join("state")
    }

    fn witness_text(&self) -> String {
        let secret = self.directory.join("secrets/witness");
        format!(
            "    witnesses:\n      - {{ name: third, kind: third_site, url: \"http://{}\", secret: \"file:{}\", \
             period: 500ms, timeout: 450ms }}\n",
            self.witness_at,
            secret.display()
        )
    }

    /// The witness' configuration file.
    pub fn witness_settings(&self) -> PathBuf {
        self.directory.join("witness.yaml")
    }

    fn settings_text(&self, programs: &Path, options: &TestbedOptions) -> String {
        let witnesses = if options.witness { self.witness_text() } else { String::new() };
        let capture = ", capture: { every: 1s, encryption_key: \"file:@DIR@/secrets/exports\" }";
        let template =
            include_str!("understudy.yaml.in").replace("@CAPTURE@", if options.captures { capture } else { "" });
        let site = if options.page { include_str!("page.yaml.in") } else { "site: standby-b\n" };
        self.filled(&template.replace("@SITE@\n", site), programs)
            .replace("@MODE@", options.mode)
            .replace("@WRITEBACK@", options.writeback_window)
            .replace("@RPO@", options.rpo_max)
            .replace("@TTL@", options.approval_ttl)
            .replace("@HOLD@", options.hold_down)
            .replace("@REFUSED@", options.refused_for)
            .replace("@TAKEOVER@", options.takeover)
            .replace("@DRILLS@", if options.drills_on_copy { ", drill_on_copy: true" } else { "" })
            .replace("    @WITNESSES@\n", &witnesses)
    }

    /// `template` with every address and path of this testbed.
    fn filled(&self, template: &str, programs: &Path) -> String {
        let world = &self.world;
        let conf = |side| world.ceph.conf(side).display().to_string();
        template
            .replace("@DIR@", &self.directory.display().to_string())
            .replace("@BIN@", &programs.display().to_string())
            .replace("@CONF_A@", &conf(Side::A))
            .replace("@CONF_B@", &conf(Side::B))
            .replace("@NEXUS_A@", &world.a.nexus.address().to_string())
            .replace("@NEXUS_B@", &world.b.nexus.address().to_string())
            .replace("@PUBLIC@", &world.balancer.public().address().to_string())
            .replace("@ADDRESS_A@", &world.a.nexus.address().ip().to_string())
            .replace("@ADDRESS_B@", &world.b.nexus.address().ip().to_string())
            .replace("@HOOK@", &world.balancer.hook_url())
            .replace("@DNS@", &world.zone.address().to_string())
            .replace("@RESOLVER@", &world.resolver.address().to_string())
            .replace("@TSIG_KEY@", &world.zone.key().name)
            .replace("@ZONE@", world.zone.origin())
            .replace("@PAGER@", &world.notify.url("pager"))
            .replace("@NEUTRAL@", &self.neutral.address().to_string())
            .replace("@WITNESS@", &self.witness_at.to_string())
            .replace("@PAGE@", &self.page_at.to_string())
            .replace("@IMAGE@", &format!("{}/{}", world.plan.pool, world.plan.image()))
            .replace("@POOL@", &world.plan.pool)
            .replace("@PAIR@", &world.plan.name)
            .replace("@NAMESPACE@", &world.plan.namespace)
    }
}
