//! Renders the short settings of a pair, with a comment on each line that users may want to change.
//!
//! In: what was found. Out: `understudy.yaml`. Pure. Start reading at [`Settings::text`].

use std::fmt::Write as _;
use std::net::IpAddr;

use understudy_config::Destination;
use url::Url;

use crate::neighbours::Neighbours;
use crate::receivers;
use crate::takeover::{Takeover, Timing};
use crate::workload::Volume;

/// The address of Nexus at a site.
#[derive(Debug, Clone)]
pub struct Site {
    pub name: String,
    pub address: Option<IpAddr>,
}

/// How a signed DNS update is made.
#[derive(Debug, Clone)]
pub struct DnsUpdate {
    pub server: IpAddr,
    pub zone: String,
    pub key_name: Option<String>,
    pub algorithm: Option<String>,
}

/// How a name is switched.
#[derive(Debug, Clone)]
pub enum Method {
    DnsUpdate(DnsUpdate),
    /// `NAMESPACE/NAME`, at the standby site.
    DnsEndpoint {
        object: String,
    },
    ExternalDns {
        url: String,
    },
}

/// One target of the route.
#[derive(Debug, Clone)]
pub struct Target {
    pub how: Method,
    /// None for the public name.
    pub name: Option<String>,
    /// The records of the active and the standby site, unless they are the addresses of `sites`.
    pub values: Option<[Destination; 2]>,
}

/// How the standby's storage differs from that in the exported volumes.
#[derive(Debug, Clone, Default)]
pub struct Restore {
    pub storage_class: Option<String>,
    pub cluster_id: Option<String>,
    pub pool_id: Option<u64>,
}

impl Restore {
    /// The same for the other direction: what was changed for the standby site becomes again that of `volume`.
    pub fn back_to(&self, volume: &Volume) -> Self {
        Self {
            storage_class: self.storage_class.as_ref().and(volume.class.clone()),
            cluster_id: self.cluster_id.as_ref().and(volume.cluster_id.clone()),
            pool_id: self.pool_id.and(volume.pool_id),
        }
    }
}

/// The content of a short settings file.
#[derive(Debug, Clone)]
pub struct Settings {
    pub here: String,
    pub sites: [Site; 2],
    /// `NAMESPACE/NAME`.
    pub resource: String,
    pub url: Url,
    pub has_ca: bool,
    pub images: Vec<String>,
    pub takeover: Takeover,
    /// Whether the daemon drills as soon as it has a recovery point.
    pub first_drill: bool,
    pub restore: Restore,
    pub route: Vec<Target>,
    pub notify: Vec<Url>,
    pub rpo_max: String,
    pub neighbours: Neighbours,
}

/// As a value in YAML, in quotes where it could be read as something else.
fn quoted(text: &str) -> String {
    let is_plain = text.starts_with(|c: char| c.is_ascii_alphabetic())
        && text.chars().all(|c| c.is_ascii_alphanumeric() || "-_./".contains(c))
        && !["true", "false", "null", "yes", "no", "on", "off"].contains(&text.to_lowercase().as_str());
    if is_plain { text.to_owned() } else { format!("'{}'", text.replace('\'', "''")) }
}

fn map(fields: &[(&str, Option<String>)]) -> Option<String> {
    let fields: Vec<String> =
        fields.iter().filter_map(|(key, value)| Some(format!("{key}: {}", value.as_ref()?))).collect();
    (!fields.is_empty()).then(|| format!("{{ {} }}", fields.join(", ")))
}

/// A line with a comment.
fn remarked(setting: &str, remark: &str) -> String {
    format!("{setting:<39} # {remark}")
}

impl Settings {
    /// The targets, each switching to `here`.
    fn route_lines(&self) -> Vec<String> {
        match self.route.iter().map(|target| self.target(target)).collect::<Vec<_>>().as_slice() {
            [] => vec!["    # route: how users are routed to the other site; docs/routes.md has examples".into()],
            [one] => vec![format!("    route: [{one}]")],
            all => ["    route:".into()].into_iter().chain(all.iter().map(|one| format!("      - {one}"))).collect(),
        }
    }

    fn target(&self, Target { how, name, values }: &Target) -> String {
        let standby = &self.sites[1].name;
        let of_pair = || {
            self.own_addresses().map(|both| both.map(|ip| ip.to_string().parse().expect("an address is a destination")))
        };
        let values = values.clone().or_else(of_pair);
        let [from, to] =
            if self.here == *standby { [0, 1] } else { [1, 0] }.map(|n| values.as_ref().map(|both| &both[n]));
        let name = ("name", name.as_deref().map(quoted));
        let (kind, with) = match how {
            Method::DnsUpdate(DnsUpdate { server, zone, key_name, algorithm }) => {
                let list = |records: &Destination| {
                    let values: Vec<String> = records.values().iter().map(|value| quoted(&value.to_string())).collect();
                    format!("[{}]", values.join(", "))
                };
                let update = map(&[
                    ("server", Some(format!("'{server}'"))),
                    ("zone", Some(quoted(zone))),
                    name,
                    ("from", from.map(list)),
                    ("to", to.map(list)),
                    ("key_name", key_name.as_deref().map(quoted)),
                    ("algorithm", algorithm.as_deref().map(quoted)),
                    ("tsig", Some(format!("'file:secrets/tsig{}'", self.neighbours.suffix))),
                ]);
                return format!("{{ dns_update: {} }}", update.unwrap_or_default());
            }
            Method::DnsEndpoint { object } => {
                let kind = ("kind", Some("DNSEndpoint".into()));
                let object = ("object", Some(quoted(object)));
                ("kubernetes", map(&[kind, object, ("cluster", Some(quoted(standby))), name]))
            }
            Method::ExternalDns { url } => ("external_dns", map(&[("url", Some(quoted(url))), name])),
        };
        let text = |records: &Destination| quoted(&records.to_string());
        let switch =
            map(&[("kind", Some(kind.into())), ("with", with), ("from", from.map(text)), ("to", to.map(text))]);
        format!("{{ switch: {} }}", switch.unwrap_or_default())
    }

    fn drill_lines(&self) -> Vec<String> {
        let on_copy = remarked("      drill_on_copy: true", "it needs room there for a full copy of the data");
        let hourly = remarked("      hold_hourly: true", "a recovery point each hour, which outlives a deleted volume");
        let older = vec![
            remarked("      keep_hourly: 24", "keeps hourly recovery points for a day"),
            remarked("      keep_daily: 7", "and daily ones for a week"),
        ];
        if let Some(why) = self.takeover.no_drill {
            let points = ["    clone:".into()].into_iter().chain(older).filter(|_| self.takeover.no_clone.is_none());
            return [format!("    # There are no drills: {why}.")].into_iter().chain(points).collect();
        }
        [remarked("    clone:", "a drill starts an isolated Nexus at the standby, checks it and removes it")]
            .into_iter()
            .chain(match self.takeover.no_clone {
                None => older,
                Some(_) if self.images.len() == 1 => [vec![on_copy, hourly], older].concat(),
                Some(_) => vec![on_copy],
            })
            .chain([
                remarked(&format!("      first_drill: {}", self.first_drill), "true: as soon as it can"),
                remarked("      drill_every: 168h", "each week"),
                remarked("      drill_on_change: true", "and after the exported objects have changed"),
                remarked("      drill_retry: 1h", "and after a drill that did not succeed"),
            ])
            .collect()
    }

    /// How the pair is taken over and drilled, and its time limits.
    fn takeover_lines(&self) -> Vec<String> {
        let mut lines = vec![match self.takeover.no_clone {
            Some(why) => remarked("    takeover: promote", why),
            None => remarked("    takeover: clone", "Nexus runs at the standby before you approve"),
        }];
        lines.extend(self.drill_lines());
        let Some(Timing { conditions, ready_within, fence_within, graceful, step_overdue }) = &self.takeover.timing
        else {
            return lines;
        };
        lines.push("    deploy:".into());
        lines.push(remarked(
            &format!("      ready_within: {ready_within}"),
            "from the pod's probes and init containers",
        ));
        lines.extend(conditions.iter().map(|conditions| {
            remarked(&format!("      conditions: [{}]", conditions.join(", ")), "what the operator reports")
        }));
        let fence = format!("    fence: {{ within: {fence_within}, polite: {graceful} }}");
        lines.push(remarked(&fence, "from the pod's grace period"));
        lines.extend(step_overdue.map(|limit| format!("    limits: {{ step_overdue: {limit} }}")));
        lines
    }

    /// The addresses of the two sites, if the pair cannot take them from `sites`.
    fn own_addresses(&self) -> Option<[IpAddr; 2]> {
        let both = [self.sites[0].address?, self.sites[1].address?];
        self.sites
            .iter()
            .zip(both)
            .any(|(site, address)| self.neighbours.has_other_address(&site.name, address))
            .then_some(both)
    }

    /// The pair, as an item of `pairs`.
    pub fn pair_text(&self) -> String {
        let mut lines = Vec::new();
        let mut line = |line: String| lines.push(line);
        let Neighbours { name, suffix, .. } = &self.neighbours;
        let places = self.own_addresses().map_or_else(String::new, |[first, second]| {
            let (there, here) = if self.here == self.sites[1].name { (first, second) } else { (second, first) };
            format!(", primary: {{ connect_to: '{there}' }}, standby: {{ connect_to: '{here}' }}")
        });
        let ca = if self.has_ca { format!("ca: ca{suffix}.crt, ") } else { String::new() };
        line(format!(
            "  - nexus: {{ resource: {}, url: '{}', {ca}user: understudy, password: 'file:secrets/nexus{suffix}'{places} }}",
            quoted(&self.resource),
            self.url.as_str().trim_end_matches('/')
        ));
        name.iter().for_each(|name| line(format!("    name: {}", quoted(name))));
        let images: Vec<String> = self.images.iter().map(|image| quoted(image)).collect();
        let unknown = if images.is_empty() { "       # POOL/IMAGE of Nexus' volume" } else { "" };
        line(format!("    storage: {{ rbd: {{ images: [{}] }} }}{unknown}", images.join(", ")));
        self.takeover_lines().into_iter().for_each(&mut line);
        let Restore { storage_class, cluster_id, pool_id } = &self.restore;
        let restore = map(&[
            ("storage_class", storage_class.as_deref().map(quoted)),
            ("cluster_id", cluster_id.as_deref().map(quoted)),
            ("pool_id", pool_id.map(|id| id.to_string())),
            // The daemon exports the objects by itself from now on.
            ("capture", Some("{ encryption_key: 'file:secrets/exports' }".into())),
        ]);
        restore.into_iter().for_each(|restore| line(format!("    restore: {restore}")));
        line(format!("    rpo_max: {:<27} # the greatest loss that is accepted without an override", self.rpo_max));
        self.route_lines().into_iter().for_each(&mut line);
        lines.join("\n")
    }

    /// # Panics
    /// Never: writing to a string does not fail.
    pub fn text(&self) -> String {
        let mut text = String::new();
        let mut line = |line: String| writeln!(text, "{line}").expect("a text takes everything");
        line("# Written by `understudy init`. The files of both sites differ only in `here`, `restore` and the direction of `route`.".into());
        line(
            "# `understudy check --explain` prints all that follows from it; config/example.yaml explains every key."
                .into(),
        );
        line(format!("here: {}", quoted(&self.here)));
        line(remarked(
            "mode: confirm",
            "you are asked before a failover; `observe` takes no snapshots and only alerts",
        ));
        line("high_availability: { encryption_key: 'file:secrets/exports' }".into());
        line("sites:".into());
        for site in &self.sites {
            let name = quoted(&site.name);
            let [kubeconfig, conf, keyring] =
                ["kubeconfig", "conf", "keyring"].map(|end| quoted(&format!("{}.{end}", site.name)));
            // An unknown address is left out, and `check` asks for it.
            let nexus = site.address.map_or(String::new(), |address| format!("nexus: '{address}', "));
            line(format!(
                "  {name}: {{ cluster: {{ kubeconfig: {kubeconfig} }}, {nexus}ceph: {{ config: {conf}, user: client.understudy, keyring: {keyring} }} }}"
            ));
        }
        line("pairs:".into());
        line(self.pair_text());
        let notify: Vec<String> = self.notify.iter().enumerate().map(|(n, url)| receivers::written(n, url)).collect();
        if notify.is_empty() {
            line(
                "# notify: [{ alertmanager: 'http://alertmanager.example.org:9093' }]   # who gets alerts and approval requests"
                    .into(),
            );
        } else {
            line(format!("notify: [{}]", notify.join(", ")));
        }
        text
    }
}

#[cfg(test)]
mod tests {
    use understudy_config::{Config, Span};

    use super::*;
    use crate::pod::tests::pod;
    use crate::takeover::tests::{resource, volume};

    fn by_update() -> Method {
        let (server, zone) = ("10.0.0.53".parse().unwrap(), "example.net".into());
        Method::DnsUpdate(DnsUpdate { server, zone, key_name: None, algorithm: None })
    }

    #[test]
    fn a_second_nexus_of_the_same_name_gets_its_own_pair_files_and_addresses() {
        let first = settings().text() + "# edited\n";
        let mut second =
            Settings { resource: "team/nexus-ddrs".into(), images: vec!["rbd/second".into()], ..settings() };
        second.neighbours = Neighbours::of(&first, &second.resource);
        second.sites[1].address = "10.2.0.21".parse().ok();
        let add = |text: &str| crate::neighbours::with_pair(text, &second.resource, &second.pair_text()).unwrap();

        let both = add(&first);

        assert_eq!(both.replace(&(second.pair_text() + "\n"), ""), first);
        assert_eq!((add(&both), Neighbours::of(&both, &settings().resource).suffix), (both.clone(), String::new()));
        assert_eq!(add(&first.replace('\n', "\r\n")), both.replace('\n', "\r\n"));
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, &both).unwrap();
        let pair = understudy_config::Config::load(file.path()).unwrap().config.pairs.remove(1);
        assert_eq!(pair.name, "team-nexus-ddrs");
        assert_eq!(pair.route[0].destination().unwrap().to_string(), "10.2.0.21");
        assert_eq!(pair.nexus.unwrap().standby.connect_to.map(|to| to.ip), second.sites[1].address);
        assert!(both.contains("secrets/nexus-team-nexus-ddrs"), "{both}");
    }

    fn settings() -> Settings {
        let site = |name: &str, address: &str| Site { name: name.into(), address: address.parse().ok() };
        Settings {
            here: "sh".into(),
            neighbours: Neighbours::default(),
            sites: [site("gz", "10.1.0.20"), site("sh", "10.2.0.20")],
            resource: "nexus-dr/nexus-ddrs".into(),
            url: "https://nexus.example.net".parse().unwrap(),
            has_ca: false,
            images: vec!["myblock/csi-vol-1".into()],
            takeover: Takeover::default(),
            first_drill: false,
            restore: Restore { pool_id: Some(3), ..Restore::default() },
            route: vec![Target { how: by_update(), name: None, values: None }],
            notify: vec![
                "http://pager.example.org:9093".parse().unwrap(),
                "https://hooks.example.org/x".parse().unwrap(),
            ],
            rpo_max: "15m".into(),
        }
    }

    fn read(settings: &Settings) -> Result<understudy_config::Loaded, String> {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("understudy.yaml");
        std::fs::write(&path, settings.text()).unwrap();
        Config::load(&path).map_err(|error| error.to_string())
    }

    #[test]
    fn what_is_written_is_understood() {
        let loaded = read(&settings()).unwrap();
        let pair = &loaded.config.pairs[0];
        assert_eq!(pair.name, "nexus-ddrs");
        assert!(pair.verify.artifacts.is_empty());
        assert_eq!(pair.notify.len(), 2);
        let capture = pair.restore.as_ref().unwrap().capture.as_ref().unwrap();
        assert!(capture.encryption_key.as_ref().unwrap().to_string().ends_with("/secrets/exports"));
    }

    #[test]
    fn each_kind_of_route_is_valid_at_both_sites_and_points_to_the_site_of_its_file() {
        let endpoint = Method::DnsEndpoint { object: "nexus-dr/understudy-nexus".into() };
        for how in [by_update(), endpoint, Method::ExternalDns { url: "http://127.0.0.1:8888".into() }] {
            let values = Some(["lb-gz.example.org", "10.2.0.20, 10.2.0.21"].map(|site| site.parse().unwrap()));
            let docker = Target { how: how.clone(), name: Some("docker.example.net".into()), values };
            let route = vec![Target { how, name: None, values: None }, docker];
            for (here, expected) in
                [("sh", ["10.2.0.20", "10.2.0.20, 10.2.0.21"]), ("gz", ["10.1.0.20", "lb-gz.example.org"])]
            {
                let loaded = read(&Settings { here: here.into(), route: route.clone(), ..settings() }).unwrap();

                let targets = &loaded.config.pairs[0].route;
                assert_eq!(Vec::from_iter(targets.iter().map(|one| one.destination().unwrap().to_string())), expected);
                let mut findings = understudy_config::check_settings(&loaded);
                findings.retain(|one| one.severity == understudy_config::Severity::Error);
                assert_eq!(findings, []);
                for target in targets {
                    let understudy_config::RouteTarget::Switch(switch) = target else { continue };
                    assert_eq!(understudy_actions::route::switch::make(switch).err(), None);
                    assert_eq!(switch.with["cluster"] == "primary", switch.kind == "kubernetes" && here == "gz");
                }
            }
        }
    }

    #[test]
    fn mode_and_drills_are_written() {
        for first_drill in [false, true] {
            let settings = Settings { first_drill, ..settings() };

            let clone = read(&settings).unwrap().config.pairs.remove(0).clone;

            assert!(settings.text().contains("\nmode: confirm "));
            assert_eq!((clone.drill_every, clone.first_drill), (Some(Span::secs(7 * 24 * 3600)), first_drill));
            assert_eq!((clone.keep_hourly, clone.keep_daily), (24, 7));
            assert!(clone.drill_on_change && clone.drill_retry.is_some());
        }
    }

    #[test]
    fn without_drills_older_points_are_still_kept() {
        let takeover = Takeover { no_drill: Some("other pods"), ..Takeover::default() };

        let clone = read(&Settings { takeover, ..settings() }).unwrap().config.pairs.remove(0).clone;

        assert_eq!((clone.drill_every, clone.drill_on_change), (None, false));
        assert_eq!((clone.keep_hourly, clone.keep_daily), (24, 7));
    }

    #[test]
    fn time_limits_follow_from_the_pod_and_pass_the_check() {
        let findings = |loaded: &understudy_config::Loaded| {
            let all = understudy_config::check_settings(loaded).into_iter();
            all.map(|finding| finding.key.to_string()).collect::<Vec<_>>()
        };
        let usual = findings(&read(&settings()).unwrap());
        for (grace, encrypted, fence) in [(0, false, 30), (120, false, 150), (120, true, 300), (900, false, 930)] {
            let pod = pod(|pod| pod["spec"]["terminationGracePeriodSeconds"] = grace.into());
            let takeover = Takeover::of(&resource(&["Initialized", "Deployed"]), &pod, &[volume(encrypted)], &[]);

            let loaded = read(&Settings { takeover, ..settings() }).unwrap();

            let (pair, found) = (&loaded.config.pairs[0], findings(&loaded));
            assert!(found.iter().all(|key| usual.contains(key)), "{grace}: {found:?}");
            assert!(pair.fence.workload && pair.fence.demote.is_some());
            assert_eq!(pair.fence.within, Some(Span::secs(fence)));
            let deploy = pair.deploy.as_ref().unwrap();
            assert_eq!((deploy.ready_within, deploy.conditions.len()), (Span::secs(46 * 60), 2));
        }
    }

    #[test]
    fn a_site_whose_name_needs_quotes_finds_its_files() {
        let mut settings = settings();
        settings.sites[0].name = "广州".into();

        let cluster = read(&settings).unwrap().config.clusters.primary;

        let Some(understudy_config::Cluster::Kubeconfig(path)) = cluster else { panic!("{cluster:?}") };
        assert!(path.ends_with("广州.kubeconfig"), "{path:?}");
    }

    #[test]
    fn an_address_that_is_missing_is_asked_for_by_name() {
        let mut settings = settings();
        settings.sites[1].address = None;
        let error = read(&settings).unwrap_err();
        assert!(error.contains("sites.sh has no address"), "{error}");
    }
}
