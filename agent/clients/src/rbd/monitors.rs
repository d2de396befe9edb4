//! The addresses of Ceph's monitors: those in a `ceph.conf`, and those that the cluster has now.
//!
//! A client needs one monitor of its file to learn the others, so nothing fails until the last of them is replaced. Start reading at
//! [`Drift::between`].

use std::net::{IpAddr, SocketAddr};
use std::path::Path;

use serde::Deserialize;

use super::{Cli, RbdError, answer, position_of_rbd};
use crate::rbd_output::{Unreadable, parse};

/// An address in `mon_host`. Without a port, Ceph tries its usual ones.
pub type Listed = (IpAddr, Option<u16>);

/// A monitor of the cluster, with an address for each protocol.
pub type Monitor = Vec<SocketAddr>;

/// How a file differs from the cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Drift {
    /// How many monitors of the cluster the file has.
    pub known: usize,
    /// Whether it also has an address that is no monitor any more.
    pub has_stale: bool,
}

impl Drift {
    /// Compares the addresses of a file with the monitors of its cluster.
    pub fn between(listed: &[Listed], monitors: &[Monitor]) -> Self {
        let names = |(ip, port): &Listed, monitor: &Monitor| {
            monitor.iter().any(|address| address.ip() == *ip && port.is_none_or(|port| port == address.port()))
        };
        Self {
            known: monitors.iter().filter(|monitor| listed.iter().any(|one| names(one, monitor))).count(),
            has_stale: listed.iter().any(|one| !monitors.iter().any(|monitor| names(one, monitor))),
        }
    }
}

impl Cli<'_> {
    /// `ceph mon dump`.
    ///
    /// # Errors
    /// [`RbdError`].
    pub async fn monitors(&self) -> Result<Vec<Monitor>, RbdError> {
        Ok(dumped(&answer(self.ceph_call(&["mon", "dump", "--format", "json"])).await?.stdout)?)
    }

    /// The `ceph.conf` on this machine that the command line of `rbd` names. A toolbox keeps its own up to date.
    pub fn conf(&self) -> Option<&Path> {
        position_of_rbd(self.rbd).filter(|position| *position == 0)?;
        let attached = self.rbd.iter().find_map(|word| word.strip_prefix("--conf="));
        let mut pairs = self.rbd.windows(2);
        attached.or(pairs.find(|two| two[0] == "--conf" || two[0] == "-c").map(|two| two[1].as_str())).map(Path::new)
    }
}

/// The line of a `ceph.conf` that sets `mon_host`, and its addresses. `None` without one, or if it has a host name, which its owner
/// keeps up to date in the DNS.
pub fn mon_host(conf: &str) -> Option<(&str, Vec<Listed>)> {
    let (line, value) = conf.lines().find_map(|line| {
        let (key, value) = line.split_once('=')?;
        (key.trim().replace([' ', '-'], "_") == "mon_host").then_some((line, value))
    })?;
    let words = value.split('#').next()?.split([',', ';', ' ', '\t', '"']).filter(|word| !word.is_empty());
    Some((line, words.map(listed).collect::<Option<_>>()?))
}

/// Reads `10.0.0.1`, `[::1]:6789`, or a part of `[v2:10.0.0.1:3300/0,v1:10.0.0.1:6789/0]`.
fn listed(word: &str) -> Option<Listed> {
    let word = ["v1:", "v2:"].iter().find_map(|protocol| Some(word.split_once(protocol)?.1)).unwrap_or(word);
    let word = word.split('/').next()?.trim_end_matches(']');
    match word.parse::<SocketAddr>() {
        Ok(address) => Some((address.ip(), Some(address.port()))),
        Err(_) => Some((word.trim_start_matches('[').parse().ok()?, None)),
    }
}

fn dumped(json: &[u8]) -> Result<Vec<Monitor>, Unreadable> {
    #[derive(Deserialize)]
    struct Map {
        mons: Vec<Mon>,
    }
    #[derive(Deserialize)]
    struct Mon {
        public_addrs: Addresses,
    }
    #[derive(Deserialize)]
    struct Addresses {
        addrvec: Vec<Address>,
    }
    #[derive(Deserialize)]
    struct Address {
        addr: SocketAddr,
    }
    let map: Map = parse("ceph mon dump", json)?;
    Ok(map.mons.into_iter().map(|mon| mon.public_addrs.addrvec.into_iter().map(|one| one.addr).collect()).collect())
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn each_way_to_write_a_monitor_is_compared_with_the_cluster() {
        let monitors = dumped(
            br#"{"epoch":3,"mons":[
            {"name":"a","public_addrs":{"addrvec":[{"type":"v2","addr":"10.0.0.1:3300","nonce":0},{"type":"v1","addr":"10.0.0.1:6789","nonce":0}]}},
            {"name":"b","public_addrs":{"addrvec":[{"type":"v2","addr":"[fd00::2]:3300","nonce":0}]}}]}"#,
        )
        .unwrap();
        let table = [
            ("\tmon_host = [v2:10.0.0.1:3300/0,v1:10.0.0.1:6789/0] [v2:[fd00::2]:3300/0]", Some((2, false))),
            ("mon host = 10.0.0.1, [fd00::2] # both", Some((2, false))),
            ("mon-host=[v2:10.0.0.1:3300,v1:10.0.0.1:6789]", Some((1, false))),
            ("mon_host = 10.0.0.1:6789,10.0.0.9:6789", Some((1, true))),
            ("mon_host = 10.0.0.1:6790", Some((0, true))),
            ("mon_host = 10.0.0.1,mon.example.org", None),
            ("# mon_host = 10.0.0.1", None),
        ];
        for (line, expected) in table {
            let drift = mon_host(&format!("[global]\n{line}\n")).map(|(_, listed)| Drift::between(&listed, &monitors));

            assert_eq!(drift.map(|drift| (drift.known, drift.has_stale)), expected, "{line}");
        }
    }

    #[test]
    fn only_the_file_of_a_local_client_is_on_this_machine() {
        let table = [
            ("rbd --name client.x --conf a.conf", Some("a.conf")),
            ("/usr/bin/rbd --conf=a.conf", Some("a.conf")),
            ("kubectl exec deploy/tools -c tools -- rbd", None),
            ("rbd", None),
        ];
        for (words, conf) in table {
            let words: Vec<String> = words.split(' ').map(str::to_owned).collect();

            assert_eq!(Cli::of_rbd(&words, Duration::from_secs(5)).conf(), conf.map(Path::new), "{words:?}");
        }
    }
}
