//! Warns before the certificate of an HTTPS address expires: by default that of the public name, which serves users at
//! either site. It never says whether a site is up.
//!
//! | outcome | what is reported |
//! |---|---|
//! | valid for more than 14 days | nothing |
//! | valid for less | an alert, with the date |
//! | expired, or not trusted | an alert, with the reason |
//! | no connection | nothing: other probes report that |

use jiff::Timestamp;
use understudy_clients::http::Reach;
use understudy_config::CertificateProbe;
use understudy_core::{Reading, Reason};

use crate::context::ProbeContext;
use crate::context::shared::Shared;
use crate::measurement::Measurement;
use crate::net::fault::Fault;
use crate::net::http1::Target;
use crate::{ProbeError, clock};

/// A certificate authority may take days to issue a new one.
const ENOUGH_DAYS: i64 = 14;

pub(crate) struct Certificate {
    /// The host name, for messages.
    host: String,
    target: Target,
}

impl Certificate {
    pub(crate) fn new(
        settings: &CertificateProbe,
        place: &ProbeContext<'_>,
        shared: &mut Shared,
    ) -> Result<Self, ProbeError> {
        let missing = |why: &str| ProbeError::Setting { what: "kind: certificate", why: why.to_owned() };
        let public = place.pair.and_then(|(pair, _)| Some(&pair.nexus.as_ref()?.public));
        let reach = match (&settings.url, public) {
            (Some(url), _) => Reach {
                url,
                connect_to: settings.connect_to,
                ca: settings.ca.as_deref(),
                proxy: settings.proxy.as_ref(),
            },
            (None, Some(public)) => Reach::from(public),
            (None, None) => return Err(missing("the pair has no nexus.public.url: name a url")),
        };
        if reach.url.scheme() != "https" {
            return Err(missing(&format!("{} has no certificate: name an https url", reach.url)));
        }
        let host = reach.url.host_str().unwrap_or_default().to_owned();
        Ok(Self { host, target: Target::new(&reach, place.connect_within, &mut shared.net)? })
    }

    pub(crate) async fn measure(&self) -> Measurement {
        let (detail, warning) = match self.read().await {
            Ok(certificate) => self.interpret(&certificate, clock::now().wall_ms / 1000),
            Err(fault) if fault.reading == Reading::Unknown(Reason::Tls) => {
                let why = format!("the certificate of {} is not accepted: {}", self.host, fault.detail);
                (why.clone(), Some(why))
            }
            // Nothing is known about the certificate, so an earlier warning stays in force.
            Err(fault) => return Measurement::unknown(Reason::NoVote, fault.detail),
        };
        Measurement { warning: Some(warning), ..Measurement::unknown(Reason::NoVote, detail) }
    }

    /// The certificate that the server presents, as DER.
    async fn read(&self) -> Result<Vec<u8>, Fault> {
        let Some(tls) = &self.target.tls else { return Ok(Vec::new()) };
        let stream = tls.handshake(self.target.connect().await?).await?;
        let chain = stream.get_ref().1.peer_certificates().unwrap_or_default();
        Ok(chain.first().map(|certificate| certificate.to_vec()).unwrap_or_default())
    }

    /// Describes a DER certificate at the time `now_s`. The second value is a warning if it expires soon.
    fn interpret(&self, certificate: &[u8], now_s: i64) -> (String, Option<String>) {
        let Ok((_, certificate)) = x509_parser::parse_x509_certificate(certificate) else {
            return (format!("the certificate of {} cannot be read", self.host), None);
        };
        let ends_s = certificate.validity().not_after.timestamp();
        let days = (ends_s - now_s).div_euclid(24 * 3600);
        let day = Timestamp::from_second(ends_s).map_or_else(|_| "?".into(), |at| at.strftime("%Y-%m-%d").to_string());
        let what = format!("the certificate of {} expires on {day}, in {days} days", self.host);
        let warning = (days < ENOUGH_DAYS).then(|| format!("{what}: users cannot reach Nexus after that. Renew it"));
        (what, warning)
    }
}

#[cfg(test)]
mod tests {
    use std::net::SocketAddr;
    use std::path::Path;

    use rcgen::{CertificateParams, KeyPair, date_time_ymd};

    use super::*;
    use crate::testing::{Identity, Reply, Server, config, nobody, probe};

    const DAY_S: i64 = 24 * 3600;

    #[test]
    fn a_warning_comes_14_days_before_the_end_and_names_the_day() {
        let mut params = CertificateParams::new(["nexus.example.net".to_owned()]).unwrap();
        params.not_after = date_time_ymd(2030, 3, 31);
        let der = params.self_signed(&KeyPair::generate().unwrap()).unwrap().der().to_vec();
        let ends_s = "2030-03-31T00:00:00Z".parse::<Timestamp>().unwrap().as_second();
        let result = |days: i64| certificate().interpret(&der, ends_s - days * DAY_S).1;

        assert_eq!(result(14), None);
        let warning = result(13).unwrap();
        assert!(warning.contains("nexus.example.net expires on 2030-03-31, in 13 days"), "{warning}");
        assert!(result(-1).is_some());
    }

    #[tokio::test]
    async fn it_warns_of_what_users_would_refuse_and_never_says_whether_the_site_is_up() {
        let (identity, other) = (Identity::of(&["nexus.example.net"]), Identity::of(&["nexus.example.net"]));
        let server = Server::secure(&identity, |_| Reply::of(200, &[], "")).await;
        let measure = async |address: SocketAddr, ca: &Path| {
            let settings = format!(
                "kind: {{ name: certificate, url: 'https://nexus.example.net', connect_to: '{address}', ca: {} }}",
                ca.display()
            );
            probe(&config(address, "", &settings)).await.unwrap().measure().await
        };

        let sound = measure(server.address, identity.ca.path()).await;
        let refused = measure(server.address, other.ca.path()).await;
        let silent = measure(nobody().await, identity.ca.path()).await;

        assert_eq!(sound.warning, Some(None));
        assert!(refused.warning.flatten().is_some_and(|why| why.contains("nexus.example.net is not accepted")));
        assert_eq!(silent.warning, None, "nothing is known, so that an earlier warning stands");
        for seen in [sound.observation, refused.observation, silent.observation] {
            assert_eq!(seen.reading, Reading::Unknown(Reason::NoVote));
        }
    }

    fn certificate() -> Certificate {
        let url = "https://nexus.example.net".parse().unwrap();
        let reach = Reach { url: &url, connect_to: None, ca: None, proxy: None };
        let target = Target::new(&reach, std::time::Duration::from_secs(1), &mut Shared::new().net).unwrap();
        Certificate { host: "nexus.example.net".into(), target }
    }
}
