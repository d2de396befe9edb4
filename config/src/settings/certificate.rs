//! The settings of the certificate probe, which is written as `kind: certificate`.

use std::path::PathBuf;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::ConnectTo;

/// Warns before a certificate expires: `kind: certificate`, or a map with `name: certificate` and more keys.
#[derive(Debug, Clone, PartialEq, Deserialize, Serialize, JsonSchema)]
#[serde(try_from = "Written")]
#[schemars(with = "Written")]
pub struct CertificateProbe {
    /// Always `certificate`.
    pub name: String,
    /// The address to check; the public URL of the pair's Nexus if left out.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub url: Option<url::Url>,
    /// Where to connect instead of resolving the URL's host.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub connect_to: Option<ConnectTo>,
    /// PEM file with the roots to trust instead of the system's.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ca: Option<PathBuf>,
    /// The HTTP proxy to use for `url`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub proxy: Option<url::Url>,
}

#[derive(Deserialize, JsonSchema)]
#[serde(untagged)]
enum Written {
    Name(String),
    Keys(Box<CertificateKeys>),
}

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct CertificateKeys {
    /// Always `certificate`.
    name: String,
    /// The address to check; the public URL of the pair's Nexus if left out.
    #[serde(default)]
    url: Option<url::Url>,
    /// Where to connect instead of resolving the URL's host.
    #[serde(default)]
    connect_to: Option<ConnectTo>,
    /// PEM file with the roots to trust instead of the system's.
    #[serde(default)]
    ca: Option<PathBuf>,
    /// The HTTP proxy to use for `url`.
    #[serde(default)]
    proxy: Option<url::Url>,
}

impl TryFrom<Written> for CertificateProbe {
    type Error = String;

    fn try_from(written: Written) -> Result<Self, String> {
        let CertificateKeys { name, url, connect_to, ca, proxy } = match written {
            Written::Name(name) => CertificateKeys { name, url: None, connect_to: None, ca: None, proxy: None },
            Written::Keys(keys) => *keys,
        };
        if name != "certificate" {
            return Err(format!("unknown kind of probe {name:?}: write certificate"));
        }
        Ok(Self { name, url, connect_to, ca, proxy })
    }
}

#[cfg(test)]
mod tests {
    use crate::samples::{changed, load, refusal};

    #[test]
    fn the_certificate_probe_does_not_vote_and_other_kinds_are_refused() {
        let with = |kind: &str| changed("name: api, kubernetes: primary", &format!("name: api, kind: {kind}"));

        assert!(!load(&with("certificate")).unwrap().config.pairs[0].probes[1].votes());
        assert!(refusal(&with("ping")).contains("unknown kind of probe \"ping\""));
    }
}
