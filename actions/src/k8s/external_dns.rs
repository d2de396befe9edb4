//! Reads from the Deployment of an external-dns which names it manages, and with which owner id.
//!
//! Pure. Start reading at [`Instance::of`].
//!
//! # Source
//! The flags of external-dns v0.22, and its `registry/mapper` for the names of TXT records.

use serde_json::Value;

/// One external-dns.
#[derive(Debug, Clone)]
pub struct Instance {
    /// `NAMESPACE/NAME` of its Deployment.
    pub name: String,
    /// Its flags and `EXTERNAL_DNS_` variables, as `NAME=VALUE`. They may contain secrets.
    flags: Flags,
}

#[derive(Clone)]
struct Flags(Vec<(String, String)>);

impl std::fmt::Debug for Flags {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_list().entries(self.0.iter().map(|(name, _)| name)).finish()
    }
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

impl Instance {
    /// `None` if `deployment` is something else, or is scaled to zero.
    #[must_use]
    pub fn of(deployment: &Value) -> Option<Self> {
        if deployment["spec"]["replicas"] == 0 {
            return None;
        }
        // A provider in a sidecar has an image such as external-dns-NAME-webhook.
        let container = items(&deployment["spec"]["template"]["spec"]["containers"]).find(|container| {
            let image = container["image"].as_str().and_then(|image| image.split('@').next()?.rsplit('/').next());
            image.and_then(|image| image.split(':').next()) == Some("external-dns")
        })?;
        let mut words =
            items(&container["command"]).chain(items(&container["args"])).filter_map(Value::as_str).peekable();
        let mut flags = Vec::new();
        while let Some(word) = words.next() {
            let Some(flag) = word.strip_prefix("--") else { continue };
            let apart = || (flag, words.next_if(|next| !next.starts_with("--")).unwrap_or("true"));
            let (name, value) = flag.split_once('=').unwrap_or_else(apart);
            flags.push((name.to_owned(), value.to_owned()));
        }
        for variable in items(&container["env"]) {
            let Some(name) = variable["name"].as_str().and_then(|name| name.strip_prefix("EXTERNAL_DNS_")) else {
                continue;
            };
            let values = variable["value"].as_str().unwrap_or_default().lines();
            flags.extend(values.map(|value| (name.to_lowercase().replace('_', "-"), value.to_owned())));
        }
        let text = |key: &str| deployment["metadata"][key].as_str().unwrap_or_default();
        Some(Self { name: format!("{}/{}", text("namespace"), text("name")), flags: Flags(flags) })
    }

    fn all<'a>(&'a self, flag: &'a str) -> impl Iterator<Item = &'a str> {
        self.flags
            .0
            .iter()
            .filter(move |(name, value)| name == flag && !value.is_empty())
            .map(|(_, value)| value.as_str())
    }

    fn one<'a>(&'a self, flag: &'a str) -> Option<&'a str> {
        self.all(flag).next()
    }

    /// The DNS service that it writes to.
    #[must_use]
    pub fn provider(&self) -> &str {
        self.one("provider").unwrap_or("unknown")
    }

    /// Whether it publishes DNSEndpoints.
    #[must_use]
    pub fn reads_dns_endpoints(&self) -> bool {
        self.all("source").any(|source| source == "crd")
    }

    /// Whether it may change existing records of `host`. A filter by regular expression counts as matching.
    #[must_use]
    pub fn manages(&self, host: &str) -> bool {
        let matches = |domain: &str| {
            let domain = domain.trim_end_matches('.').to_lowercase();
            host == domain || host.ends_with(&format!(".{}", domain.trim_start_matches('.')))
        };
        let is_included = self.one("domain-filter").is_none() || self.all("domain-filter").any(matches);
        let writes = !matches!(self.one("dry-run"), Some("true" | "1")) && self.one("policy") != Some("create-only");
        writes && is_included && !self.all("exclude-domains").any(matches)
    }

    /// The owner that it writes into TXT records; it changes only names that have this owner.
    #[must_use]
    pub fn owner(&self) -> &str {
        self.one("txt-owner-id").unwrap_or("default")
    }

    /// The names of the TXT records that may contain the owner of `host`; `None` if its ownership records cannot be
    /// read from DNS.
    #[must_use]
    pub fn owner_records(&self, host: &str) -> Option<Vec<String>> {
        let is_plain = self.one("registry").is_none_or(|registry| registry == "txt")
            && self.one("txt-encrypt-enabled").is_none_or(|enabled| enabled == "false");
        let (label, domain) = host.split_once('.').filter(|_| is_plain && !host.starts_with('*'))?;
        let (prefix, suffix) = (self.one("txt-prefix").unwrap_or_default(), self.one("txt-suffix").unwrap_or_default());
        let template = "%{record_type}";
        let has_type = prefix.contains(template) || suffix.contains(template);
        let of_type = |kind: &str| {
            let before = if has_type || kind.is_empty() { String::new() } else { format!("{kind}-") };
            format!("{prefix}{before}{label}{suffix}.{domain}").replace(template, kind)
        };
        // Older versions write one without a type.
        Some(
            ["a", "aaaa", "cname", ""].into_iter().filter(|kind| !(has_type && kind.is_empty())).map(of_type).collect(),
        )
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    const HOST: &str = "nexus.example.net";

    fn instance(image: &str, args: &[&str]) -> Option<Instance> {
        let env = json!([{ "name": "EXTERNAL_DNS_TXT_OWNER_ID", "value": "gz" }]);
        let pod = json!({ "containers": [{ "image": image, "args": args, "env": env }] });
        Instance::of(
            &json!({ "metadata": { "namespace": "dns", "name": "x" }, "spec": { "template": { "spec": pod } } }),
        )
    }

    fn with(args: &[&str]) -> Instance {
        instance("registry.example.org:5000/external-dns/external-dns:v0.22.0", args).unwrap()
    }

    #[test]
    fn its_flags_say_whether_it_manages_a_name() {
        for (args, manages) in [
            (&[][..], true),
            (&["--domain-filter", "example.net", "--source=crd"], true),
            (&["--domain-filter=example.org", "--domain-filter=example.net."], true),
            (&["--domain-filter=ample.net"], false),
            (&["--exclude-domains=nexus.example.net"], false),
            (&["--dry-run", "--source=crd"], false),
            (&["--policy=create-only"], false),
        ] {
            assert_eq!(with(args).manages(HOST), manages, "{args:?}");
        }
        assert_eq!(with(&[]).owner(), "gz");
        assert!(instance("example.org/external-dns/external-dns-x-webhook:1", &[]).is_none());
    }

    #[test]
    fn the_records_of_the_owner_follow_its_prefix() {
        let first = |args: &[&str]| with(args).owner_records(HOST).map(|names| names[0].clone());

        assert_eq!(first(&[]).unwrap(), "a-nexus.example.net");
        assert_eq!(first(&["--txt-prefix=_own."]).unwrap(), "_own.a-nexus.example.net");
        assert_eq!(first(&["--txt-suffix=-%{record_type}"]).unwrap(), "nexus-a.example.net");
        assert_eq!(first(&["--registry=noop"]), None);
    }
}
