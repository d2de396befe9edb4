//! `ceph osd blocklist`: the clients that the OSDs refuse.
//!
//! In: the arguments of one command. Out: what the real program prints. A blocklisted mirror daemon or workload is cut
//! off.

use std::collections::BTreeMap;
use std::time::Duration;

use jiff::Timestamp;
use serde_json::{Value, json};
use tokio::time::Instant;
use understudy_clients::clock;

use super::client::Output;
use super::command::{Answer, Session, fail, print};
use super::model::Cluster;
use crate::effects::Kind;
use crate::volume::Disk;

impl Session<'_> {
    pub(super) fn blocklisted(&self) -> Output {
        let state = self.shared.lock();
        let Cluster { blocklist, blocked_ranges, .. } = state.model.at(self.side);
        let list = |key: &str, list: &BTreeMap<String, Timestamp>| -> Value {
            list.iter().map(|(address, until)| json!({ key: address, "until": until_text(until) })).collect()
        };
        let plain = |(address, until): (&String, &Timestamp)| format!("{address} {}\n", until_text(until));
        let stdout = if self.line.json() {
            format!("\n{}{}", list("addr", blocklist), list("range", blocked_ranges))
        } else {
            let ranges = blocked_ranges.iter().map(plain).map(|line| format!("cidr:{line}"));
            blocklist.iter().map(plain).chain(ranges).collect()
        };
        let count = blocklist.len() + blocked_ranges.len();
        Output { stderr: format!("listed {count} entries\n").into(), ..print(stdout) }
    }

    /// As each NetworkFence of csi-addons does it.
    pub(super) fn block_range(&self, range: &str, seconds: Option<&&str>) -> Answer {
        self.may_write()?;
        let Some((address, bits)) = range.split_once('/') else {
            return Err(fail(22, "Error EINVAL: unable to parse entity addr\n"));
        };
        let (range, (until, seconds)) = (format!("{address}:0/{bits}"), expiry(seconds));
        self.shared.lock().model.at_mut(self.side).blocked_ranges.insert(range.clone(), until);
        let note = format!("blocklisting cidr:{range} until {} ({seconds} sec)\n", until_text(&until));
        Ok(Output { stderr: note.into(), ..print("") })
    }

    pub(super) async fn block(&self, address: &str, seconds: Option<&&str>) -> Answer {
        self.may_write()?;
        let nonce = address.rsplit_once('/').and_then(|(_, nonce)| nonce.parse::<u32>().ok());
        if nonce.is_none() || !address.contains(':') {
            return Err(fail(22, "Error EINVAL: unable to parse entity addr\n"));
        }
        tokio::time::sleep(self.shared.timing.blocklist).await;
        let (until, seconds) = expiry(seconds);
        {
            let mut state = self.shared.lock();
            let cluster = state.model.at_mut(self.side);
            cluster.blocklist.insert(address.to_owned(), until);
            if cluster.daemon.address == address {
                cluster.daemon.blocklisted = Some(Instant::now());
                cluster.heard_own = None;
                cluster.images.values_mut().for_each(|image| image.stop_copying());
            }
            for image in cluster.images.values_mut() {
                // A blocklisted workload gets write errors permanently.
                if image.workloads.iter().any(|watcher| watcher.address == address) {
                    image.workloads.clear();
                    image.volume.set_disk(Disk::ReadOnly(Instant::now()));
                }
            }
        }
        self.shared.ledger.record(Kind::Blocklist, self.side.name(), address, None, "");
        let note = format!("blocklisting {address} until {} ({seconds} sec)\n", until_text(&until));
        Ok(Output { stderr: note.into(), ..print("") })
    }

    pub(super) async fn unblock(&self, address: &str) -> Answer {
        self.may_write()?;
        tokio::time::sleep(self.shared.timing.blocklist).await;
        let was = self.shared.lock().model.at_mut(self.side).blocklist.remove(address);
        let note = if was.is_some() {
            self.shared.ledger.record(Kind::Unblock, self.side.name(), address, None, "");
            format!("un-blocklisting {address}\n")
        } else {
            format!("{address} isn't blocklisted\n")
        };
        Ok(Output { stderr: note.into(), ..print("") })
    }
}

/// When an entry of the blocklist ends, and after how many seconds.
fn expiry(seconds: Option<&&str>) -> (Timestamp, f64) {
    let seconds = seconds.and_then(|text| text.parse().ok()).unwrap_or(3600.0);
    (clock::timestamp() + Duration::try_from_secs_f64(seconds).unwrap_or_default(), seconds)
}

fn until_text(until: &Timestamp) -> String {
    until.strftime("%Y-%m-%dT%H:%M:%S.%6f+0000").to_string()
}
