//! The two sites of a pair, and the direction of a move. Code that can act on either site takes a [`Site`].

use std::borrow::Cow;
use std::time::Duration;

use understudy_clients::rbd::{Cli, beside};
use understudy_config::{HttpProbe, Nexus, Place, Rbd, RouteTarget};
use understudy_core::{Purpose, RunKind};

use super::read::ReadContext;
use crate::StepError;

/// One site: its name, its API server and its Ceph. `nexus` and `workload` add what can be done there.
#[derive(Clone)]
pub struct Site<'a> {
    pub(crate) ctx: &'a ReadContext,
    /// Whether the daemon runs here.
    pub(crate) is_local: bool,
    /// The command lines of `rbd` and `ceph` at the other site.
    remote_ceph: Option<(Vec<String>, Vec<String>)>,
}

/// The site that the service leaves, and its destination.
#[derive(Clone)]
pub struct Move<'a> {
    pub(crate) from: Site<'a>,
    pub(crate) to: Site<'a>,
}

impl ReadContext {
    /// The site of this daemon, which is the standby site.
    pub(crate) fn local(&self) -> Site<'_> {
        Site { ctx: self, is_local: true, remote_ceph: None }
    }

    /// The site that this daemon takes over from.
    pub(crate) fn remote(&self) -> Site<'_> {
        let site = Site { ctx: self, is_local: false, remote_ceph: None };
        match self.pair.rbd_to_read_active() {
            Some(rbd) => site.with_rbd(&rbd),
            None => site,
        }
    }

    /// Either of the two.
    pub(crate) fn at(&self, site: understudy_core::Site) -> Site<'_> {
        if site == understudy_core::Site::Local { self.local() } else { self.remote() }
    }

    /// The Ceph of this site.
    pub(crate) fn local_rbd(&self) -> Result<Cli<'_>, StepError> {
        self.pair.storage.rbd().map(Site::local_rbd).ok_or_else(|| StepError::permanent("the pair has no RBD images"))
    }

    /// The Ceph of the other site, to change it. The `rbd` of a probe, which [`Site::rbd`] takes as well, may only read.
    pub(crate) fn remote_rbd_to_write(&self) -> Result<Cli<'_>, StepError> {
        let (Some(settings), Some(program)) = (self.pair.storage.rbd(), self.pair.active_rbd()) else {
            let site = self.active_site();
            return Err(StepError::permanent(format!("nothing names the rbd of {site}: write clone.rbd")));
        };
        Ok(Cli::of_rbd(program, settings.timeout.0))
    }

    /// The move of a failover or a switchover: to this site.
    pub(crate) fn takeover(&self) -> Move<'_> {
        Move { from: self.remote(), to: self.local() }
    }

    /// The move of a return: away from this site.
    pub(crate) fn way_back(&self) -> Move<'_> {
        Move { from: self.local(), to: self.remote() }
    }
}

impl<'a> Site<'a> {
    pub(crate) fn name(&self) -> &'a str {
        if self.is_local { self.ctx.standby_site() } else { self.ctx.active_site() }
    }

    /// Its API server.
    pub(crate) fn kube(&self) -> Result<&'a kube::Client, StepError> {
        if self.is_local { self.ctx.standby() } else { self.ctx.primary() }
    }

    /// Its Ceph.
    pub(crate) fn rbd(&self) -> Result<Cli<'_>, StepError> {
        match (self.ctx.pair.storage.rbd(), &self.remote_ceph) {
            (Some(settings), _) if self.is_local => Ok(Cli::of(settings)),
            (Some(settings), Some((rbd, ceph))) => Ok(Cli::of_rbd(rbd, settings.timeout.0).with_ceph(ceph)),
            _ => Err(self.unmanaged()),
        }
    }

    /// The Ceph of this site, for a step that has its settings at hand.
    pub(crate) fn local_rbd(settings: &Rbd) -> Cli<'_> {
        Cli::of(settings)
    }

    /// The Ceph behind this command line of `rbd`, with a time limit of its own.
    pub(crate) fn rbd_by(rbd: &[String], within: Duration) -> Cli<'_> {
        Cli::of_rbd(rbd, within)
    }

    /// The other site, reached by this command line of `rbd`.
    pub(crate) fn with_rbd(self, rbd: &[String]) -> Self {
        Self { remote_ceph: Some((rbd.to_vec(), beside(rbd, "ceph").unwrap_or_default())), ..self }
    }

    /// The address of Nexus at this site.
    pub(crate) fn address<'n>(&self, nexus: &'n Nexus) -> &'n Place {
        if self.is_local { &nexus.standby } else { &nexus.primary }
    }

    fn unmanaged(&self) -> StepError {
        let site = self.ctx.active_site();
        StepError::permanent(format!(
            "the settings lack the cluster or the Ceph of {site}: add clusters.primary and fence.demote"
        ))
    }
}

impl<'a> Move<'a> {
    /// Refuses unless the settings name the API server and the Ceph of the other site, which a planned move needs.
    pub(crate) fn planned(self) -> Result<Self, StepError> {
        let remote = if self.is_return() { &self.to } else { &self.from };
        remote.rbd()?;
        remote.kube().map_err(|_| remote.unmanaged())?;
        Ok(self)
    }

    /// Whether it leads away from the site of this daemon.
    pub(crate) fn is_return(&self) -> bool {
        self.from.is_local
    }

    pub(crate) fn ctx(&self) -> &'a ReadContext {
        self.to.ctx
    }

    /// The HTTP request that verifies the destination in a run of this kind.
    pub(crate) fn request_to_destination(&self, kind: RunKind) -> Option<&'a HttpProbe> {
        let pair = &self.ctx().pair;
        match self.is_return() {
            true if pair.purpose() == Purpose::Route => pair.request_to_active(),
            // `verify.http` has an address of this site, where Nexus is stopped by then.
            true if kind.swaps_roles() => None,
            _ => pair.verify.http.as_ref(),
        }
    }

    /// The targets of the route, each with the `from` and `to` of this move.
    ///
    /// # Errors
    /// [`StepError::Permanent`] if a target cannot be switched back.
    pub(crate) fn route(&self) -> Result<Cow<'a, [RouteTarget]>, StepError> {
        let pair = &self.ctx().pair;
        if self.is_return() {
            pair.route_back().map(Cow::Owned).map_err(StepError::permanent)
        } else {
            Ok(Cow::Borrowed(&pair.route))
        }
    }
}
