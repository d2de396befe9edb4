//! Whether the loss that the daemon names is true of the data (S8). Start reading at [`Judge::check_named_loss`].

use std::time::Duration;

use anyhow::{bail, ensure};
use understudy_core::{LossBound, PairView, RequestKind};
use understudy_fakes::side::Side;

use super::super::machine::now;
use super::super::sites::Sites;
use super::{CLOCK_ERROR, Judge};

/// Ceph lists a node for 30 s after it has lost its link, and a reading of that is some seconds old.
const WRITER_SEEMS_PRESENT: Duration = Duration::from_secs(45);

/// When gz last did what bounds a loss.
#[derive(Default)]
pub(super) struct OldSite {
    /// When it last served, and could be seen from outside.
    served_at: Duration,
    /// Since when nothing that its Nexus has written can have reached the image.
    unwritten_since: Option<Duration>,
    has_witness: bool,
}

impl OldSite {
    pub(super) fn watch(&mut self, sites: &Sites, serves: bool) {
        self.has_witness = sites.is_auto();
        if serves && !sites.lacks("link on") {
            self.served_at = now();
        }
        if sites.is_node_cut_off() {
            self.unwritten_since.get_or_insert_with(now);
        } else if !sites.lacks("power on") {
            // What a node holds in its cache is lost with the power.
            self.unwritten_since = None;
        }
    }

    /// When a loss that is named now ends. Only a witness can say that gz has served nobody since some time.
    pub(super) fn end_of_loss(&self) -> Duration {
        if self.has_witness { self.served_at } else { now() }
    }
}

impl Judge {
    /// No snapshot has data that is newer than the last time at which its writer reached Ceph.
    pub(super) fn check_named_loss(&self, pair: &PairView) -> anyhow::Result<()> {
        let request = pair.request.as_ref().filter(|request| request.request_kind == RequestKind::Failover);
        let (Some(LossBound::AtMost(ms)), Some(since)) = (request.map(|one| one.bound), self.old_site.unwritten_since)
        else {
            return Ok(());
        };
        let (named, age) = (Duration::from_millis(ms), self.old_site.end_of_loss().saturating_sub(since));
        let error = if self.had_wrong_clock { CLOCK_ERROR } else { Duration::ZERO };
        ensure!(
            named + WRITER_SEEMS_PRESENT + error >= age,
            "false loss: the request names {named:?}, and the data is {age:?} old"
        );
        Ok(())
    }

    /// After a move, sh has each upload from before the loss that was named. A return would later hide that one is missing.
    pub(super) fn check_moved_data(&self, sites: &Sites) -> anyhow::Result<()> {
        match self.uploads.wrong(&sites.world().site(Side::B).nexus.volume().content()) {
            Some(wrong) => bail!("false loss: after the move, {wrong}"),
            None => Ok(()),
        }
    }
}
