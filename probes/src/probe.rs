//! A probe that is ready to run as often as needed.
//!
//! In: a probe or a self-check of the settings, and the settings around it. Out: a [`Probe`]. Every error in the
//! settings is reported here, once; after that a probe never fails, it returns a reading.

use std::time::Duration;

use understudy_config::{self as config, Pair, ProbeKind as Kind, SelfCheck};
use understudy_core::{Site, millis};

use crate::context::ProbeContext;
use crate::context::shared::Shared;
use crate::kinds::ceph::Ceph;
use crate::kinds::certificate::Certificate;
use crate::kinds::dns::Dns;
use crate::kinds::exec::Exec;
use crate::kinds::http::Http;
use crate::kinds::kubernetes::Kubernetes;
use crate::kinds::nexus::Nexus;
use crate::kinds::rbd_mirror::RbdMirror;
use crate::kinds::rook::Rook;
use crate::kinds::tcp::Tcp;
use crate::measurement::{Measurement, answered};
use crate::result::ProbeResult;
use crate::schedule::{Late, Periodic};
use crate::{ProbeError, clock};

/// A probe of a site. It keeps no connection, no task and no timer.
pub struct Probe {
    prober: Prober,
    period: Duration,
    timeout: Duration,
}

enum Prober {
    Nexus(Box<Nexus>),
    Kubernetes(Box<Kubernetes>),
    RbdMirror(RbdMirror),
    Rook(Box<Rook>),
    Ceph(Ceph),
    Http(Box<Http>),
    Tcp(Tcp),
    Dns(Box<Dns>),
    Exec(Exec),
    Certificate(Box<Certificate>),
}

impl Probe {
    /// The probe `probe` of `pair` at `site`.
    ///
    /// # Errors
    /// [`ProbeError`] if it cannot be created from its settings, or from their files and secrets.
    pub async fn of_pair(
        probe: &config::Probe,
        pair: &Pair,
        site: Site,
        config: &config::Config,
        shared: &mut Shared,
    ) -> Result<Self, ProbeError> {
        let connect_within = probe.connect_timeout.map_or_else(|| two_thirds(probe.timeout.0), |span| span.0);
        let period = probe.period.0;
        let place = ProbeContext { name: &probe.name, pair: Some((pair, site)), config, period, connect_within };
        let prober = Prober::new(&probe.kind, &place, shared).await?;
        Ok(Self { prober, period, timeout: probe.timeout.0 })
    }

    /// The self-check `check`.
    ///
    /// # Errors
    /// [`ProbeError`] if it cannot be created from its settings, or if its kind needs a pair.
    pub async fn of_self_check(
        check: &SelfCheck,
        config: &config::Config,
        shared: &mut Shared,
    ) -> Result<Self, ProbeError> {
        let (period, connect_within) = (check.period.0, two_thirds(check.timeout.0));
        let place = ProbeContext { name: &check.name, pair: None, config, period, connect_within };
        let prober = Prober::new(&check.kind, &place, shared).await?;
        Ok(Self { prober, period, timeout: check.timeout.0 })
    }

    /// The time from one start to the next.
    pub fn period(&self) -> Duration {
        self.period
    }

    /// Total timeout of one run.
    pub fn timeout(&self) -> Duration {
        self.timeout
    }

    /// Runs once; never takes longer than [`Probe::timeout`]. [`watch`](crate::watch) and [`probe_now`](crate::probe_now)
    /// find out whether our own machine was late.
    pub async fn measure(&self) -> ProbeResult {
        let started = clock::since_boot();
        let measurement = self.prober.measure(self.timeout).await;
        let latency = clock::since_boot().saturating_sub(started);
        ProbeResult::of(measurement, millis(started), u32::try_from(latency.as_millis()).unwrap_or(u32::MAX))
    }
}

impl Periodic for Probe {
    type Seen = ProbeResult;

    fn measure(&self) -> impl Future<Output = ProbeResult> + Send {
        Probe::measure(self)
    }

    fn timeout(&self) -> Duration {
        Probe::timeout(self)
    }

    fn late(&self, late: Late) -> ProbeResult {
        ProbeResult::late(&late)
    }
}

impl Prober {
    async fn new(settings: &Kind, place: &ProbeContext<'_>, shared: &mut Shared) -> Result<Self, ProbeError> {
        Ok(match settings {
            Kind::Nexus(settings) => Prober::Nexus(Box::new(Nexus::new(*settings, place, shared)?)),
            Kind::Kubernetes(which) => Prober::Kubernetes(Box::new(Kubernetes::new(*which, place, shared).await?)),
            Kind::RbdMirror(settings) => {
                let (pair, _) = place.pair("rbd_mirror")?;
                Prober::RbdMirror(RbdMirror::new(settings, &pair.storage, pair.takes_points())?)
            }
            Kind::Rook(settings) => Prober::Rook(Box::new(Rook::new(settings, place, shared).await?)),
            Kind::Ceph(settings) => Prober::Ceph(Ceph::new(settings)?),
            Kind::Http(settings) => {
                let purpose = place.pair.map(|(pair, _)| pair.purpose());
                Prober::Http(Box::new(Http::new(settings, place.connect_within, purpose, &mut shared.net)?))
            }
            Kind::Tcp(settings) => Prober::Tcp(Tcp::new(settings, place.connect_within, &mut shared.net)?),
            Kind::Exec(settings) => Prober::Exec(Exec::new(settings)?),
            Kind::Dns(settings) => Prober::Dns(Box::new(Dns::new(settings)?)),
            Kind::Kind(settings) => Prober::Certificate(Box::new(Certificate::new(settings, place, shared)?)),
        })
    }

    /// Small probes, of which there may be a thousand per second, run in place. A large one is on the heap, so that the
    /// small ones need not reserve memory for the largest.
    async fn measure(&self, within: Duration) -> Measurement {
        match self {
            Prober::Nexus(nexus) => Box::pin(nexus.measure(within)).await,
            Prober::Kubernetes(kubernetes) => Box::pin(kubernetes.measure(within)).await,
            Prober::RbdMirror(mirror) => Box::pin(mirror.measure(within)).await,
            Prober::Rook(rook) => answered(within, Box::pin(rook.measure())).await,
            Prober::Ceph(ceph) => Box::pin(ceph.measure(within)).await,
            Prober::Http(http) => answered(within, http.measure()).await,
            Prober::Tcp(tcp) => answered(within, tcp.measure()).await,
            Prober::Dns(dns) => Box::pin(dns.measure(within)).await,
            Prober::Exec(exec) => Box::pin(exec.measure(within)).await,
            Prober::Certificate(certificate) => answered(within, Box::pin(certificate.measure())).await,
        }
    }
}

/// Leaves a third of the time for the answer.
fn two_thirds(timeout: Duration) -> Duration {
    timeout * 2 / 3
}

#[cfg(test)]
mod tests {
    use understudy_config::SelfCheck;
    use understudy_core::{Reading, Reason};

    use super::*;
    use crate::testing::{Server, Then, config, crowded, nobody, probe};

    #[tokio::test]
    async fn each_kind_in_the_settings_creates_its_probe() {
        let at = nobody().await;
        let refused = Reading::Down(Reason::Refused);
        let table = [
            ("nexus: status".to_owned(), refused),
            (format!("http: {{ url: 'http://{at}/' }}"), refused),
            (format!("tcp: {{ address: '{at}' }}"), refused),
            ("rbd_mirror: { pool: rbd }".to_owned(), Reading::Unknown(Reason::ToolMissing)),
            (
                "ceph: { config: /etc/ceph/a.conf, pool: rbd, rbd: [/nonexistent/rbd] }".to_owned(),
                Reading::Unknown(Reason::ToolMissing),
            ),
            ("exec: { command: [/bin/false] }".to_owned(), Reading::Down(Reason::ProgramSaysDown)),
            ("dns: { name: nothing.invalid, expect: 10.1.0.20 }".to_owned(), Reading::Unknown(Reason::LocalDns)),
        ];
        for (kind, reading) in table {
            let seen = probe(&config(at, "", &kind)).await.unwrap().measure().await.observation;

            // RFC 6761: a resolver that answers may also report that the name does not exist.
            let nxdomain = kind.starts_with("dns") && seen.reading == Reading::Down(Reason::WrongAnswer);
            assert!(seen.reading == reading || nxdomain, "{kind}: {seen:?}");
            assert!(seen.detail.is_some(), "{kind} says why");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_target_that_says_nothing_in_time_is_down() {
        let silent = Server::listener(b"", Then::Hang).await;
        let (listener, _crowd) = crowded().await;
        let full = listener.local_addr().unwrap();
        for (kind, why) in [
            (format!("http: {{ url: 'http://{silent}/' }}"), "no answer within"),
            (format!("http: {{ url: 'http://{full}/' }}"), "no connection within"),
            (format!("tcp: {{ address: '{full}' }}"), "no connection within"),
        ] {
            let seen = probe(&config(silent, "", &kind)).await.unwrap().measure().await.observation;

            assert_eq!(seen.reading, Reading::Down(Reason::TimedOut), "{kind}");
            assert!(seen.detail.as_ref().is_some_and(|detail| detail.contains(why)), "{kind}: {seen:?}");
        }
    }

    #[tokio::test]
    async fn a_probe_reports_when_it_started_and_how_long_it_took() {
        let address = Server::listener(b"", Then::Hang).await;
        let probe = probe(&config(address, "", &format!("tcp: {{ address: '{address}' }}"))).await.unwrap();

        let before = clock::now().boot_ms;
        let seen = probe.measure().await.observation;
        let after = clock::now().boot_ms;

        assert!((before..=after).contains(&seen.started_ms));
        assert!(u64::from(seen.latency_ms) <= after - before);
    }

    #[tokio::test]
    async fn a_self_check_cannot_use_a_kind_that_needs_a_pair() {
        let at = nobody().await;
        let checked = |kind: &str| {
            let config = config(at, "", kind);
            let probe = config.pairs[0].probes[0].clone();
            let check = SelfCheck {
                name: "own".into(),
                kind: probe.kind,
                group: None,
                period: probe.period,
                timeout: probe.timeout,
            };
            (config, check)
        };

        for kind in ["nexus: status", "rbd_mirror: { pool: rbd }"] {
            let (config, check) = checked(kind);
            let error = Probe::of_self_check(&check, &config, &mut Shared::new()).await.err().unwrap();
            assert!(error.to_string().contains("\"own\" needs a pair"), "{error}");
        }
        let (config, check) = checked(&format!("tcp: {{ address: '{at}' }}"));
        let probe = Probe::of_self_check(&check, &config, &mut Shared::new()).await.unwrap();
        assert_eq!(probe.measure().await.observation.reading, Reading::Down(Reason::Refused));
    }
}
