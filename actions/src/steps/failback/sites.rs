//! The two ends of a return, and what differs between their images. Start reading at [`ReturnSites::of`].

use std::time::Duration;

use kube::ResourceExt;
use understudy_clients::rbd::blocks::Detail;
use understudy_clients::rbd_diff::{Extent, total, union};
use understudy_core::note::COPIED_BACK;
use understudy_core::{ImageName, OPERATOR_STARTS, RecoveryPoint, Step, StepFault};

use crate::clones::CloneRef;
use crate::clones::origin::Origin;
use crate::k8s::object::Object;
use crate::rbd::mirror::{Mirror, Room};
use crate::rbd::transfer::{Scan, while_reachable};
use crate::rbd::{marks, snapshots};
use crate::workload::data_version::{self, Writer};
use crate::workload::version::Release;
use crate::{Context, Move, Site, StepError};

/// How long a return waits for a broken link or a stalled mirror while users are served.
pub(super) const STALLED_WHILE_SERVING: Duration = Duration::from_secs(1800);

pub(super) struct ReturnSites<'a> {
    /// The site that serves from the clone.
    pub here: Site<'a>,
    /// The old site.
    pub there: Site<'a>,
    pub clone: ImageName,
    /// The image of the old site. Its copy here has the same name.
    pub image: ImageName,
    /// The recovery point that the clone was created from, if that is still known.
    pub point: Option<RecoveryPoint>,
    /// Shows the progress of a scan.
    progress: Box<dyn Fn(String) + Send + Sync + 'a>,
}

/// One of the two images.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Of {
    /// The clone, with each of its objects asked.
    Clone,
    /// The clone, in the quickest way. A later scan of [`Of::Clone`] checks the result.
    CloneQuickly(Detail),
    /// That of the old site.
    Image,
}

/// Where the image of the old site may differ from the clone.
pub(super) struct Difference {
    pub extents: Vec<Extent>,
    /// How many of these bytes the old site has written.
    pub written_there: u64,
    /// Why all data of both images is copied, and not only the changes.
    pub is_everything: Option<String>,
}

impl<'a> ReturnSites<'a> {
    /// `noted` is the recovery point that the journal names, for a clone that does not show its own.
    pub async fn new(
        direction: Move<'a>,
        clone: &CloneRef,
        images: &[ImageName],
        noted: Option<RecoveryPoint>,
        progress: impl Fn(String) + Send + Sync + 'a,
    ) -> Result<Self, StepError> {
        let Move { from: here, to: there } = direction.planned()?;
        let clone = clone.image()?.clone();
        let [image] = images else {
            return Err(StepError::permanent("only a pair with one image returns from a clone"));
        };
        let point = match snapshots::base(&here.rbd()?, &clone).await?.or(noted) {
            // A `stay` that was interrupted has removed that snapshot.
            None => marks::origin(&here.rbd()?, &clone).await?,
            point => point,
        };
        Ok(Self { here, there, clone, image: image.clone(), point, progress: Box::new(progress) })
    }

    /// What has changed between the snapshots `since` and `at`: from the beginning without the first, until now without the second.
    pub async fn changed(&self, of: Of, since: Option<&str>, at: Option<&str>) -> Result<Vec<Extent>, StepError> {
        let (site, name) = if of == Of::Image { (&self.there, &self.image) } else { (&self.here, &self.clone) };
        let detail = if let Of::CloneQuickly(detail) = of { detail } else { Detail::Bytes };
        Scan { site, image: name, since, at, detail }.run(matches!(of, Of::CloneQuickly(_)), &*self.progress).await
    }

    /// The difference between the two images as they are, or as they are in these snapshots.
    pub async fn difference(&self, of_clone: Option<&str>, of_image: Option<&str>) -> Result<Difference, StepError> {
        let local = self.here.rbd()?;
        let remote = self.there.rbd()?;
        let (at_clone, at_image) =
            tokio::try_join!(snapshots::names(&local, &self.clone), snapshots::names(&remote, &self.image))?;
        let base = self.point.map(snapshots::base_of).filter(|name| at_clone.contains(name));
        let point = self.point.map(|point| point.to_string()).filter(|name| at_image.contains(name));
        let is_everything = match (&base, &point) {
            (None, _) => Some("the clone has no snapshot of its first state".to_owned()),
            (_, None) => Some(format!("the recovery point of the clone is gone at {}", self.there.name())),
            _ if Origin::SuspectPoint.is_marked(&local, &self.clone).await? => {
                Some("the recovery point of the clone may differ between the sites".to_owned())
            }
            _ => None,
        };
        let base = base.filter(|_| is_everything.is_none());
        // Blocks that the old site has not written since the recovery point are equal to the clone's first state.
        let (ours, theirs, info) = tokio::try_join!(
            self.changed(Of::Clone, base.as_deref(), of_clone),
            self.changed(Of::Image, point.as_deref(), of_image),
            async { Ok(local.info(&self.clone).await?) }
        )?;
        let written_there = total(&theirs);
        let mut extents = [ours, theirs].concat();
        if is_everything.is_some() && point.is_some() {
            extents.extend(self.changed(Of::Image, None, of_image).await?);
        }
        Ok(Difference { extents: union(extents, 0, info.size), written_there, is_everything })
    }

    /// The sites of a run whose `survey` is done.
    pub async fn of(ctx: &'a Context) -> Result<Self, StepError> {
        Self::with(ctx, &CloneRef::of(ctx)?).await
    }

    pub async fn with(ctx: &'a Context, clone: &CloneRef) -> Result<Self, StepError> {
        let progress = |text| ctx.gate.progress(text);
        Self::new(ctx.way_back(), clone, &ctx.input.images, clone.noted_point(ctx), progress).await
    }

    /// Refuses if `old`, a Nexus of the old site, is older than the one here although their resources select the same version.
    pub async fn refuse_older_operator(&self, old: &Writer) -> Result<(), StepError> {
        match self.chosen_by_operator().await {
            Some(here) if here.resource == old.resource => here.refuse_older(&old.image, self.there.name()),
            _ => Ok(()),
        }
    }

    /// The same while no pod runs at the old site. The last Nexus that ran there must be new enough, or else an administrator must have
    /// confirmed the upgrade of the operator.
    pub async fn refuse_unproven_operator(&self) -> Result<(), StepError> {
        let Some(needed) = self.chosen_by_operator().await.and_then(|here| here.release()) else { return Ok(()) };
        if let Some(last) = data_version::of_volume(&self.there).await?
            && self.refuse_older_operator(&last).await.is_ok()
        {
            return Ok(());
        }
        let (there, namespace) = (self.there.name(), self.there.ctx.bundle()?.namespace);
        let found = Object::core(self.there.kube()?, "", "Namespace", &namespace).get().await?;
        let confirmed = found.and_then(|found| Release::of_tag(found.annotations().get(OPERATOR_STARTS)?));
        if confirmed.is_some_and(|confirmed| !confirmed.is_older_than(needed)) {
            return Ok(());
        }
        Err(StepError::of_fault(
            Some(StepFault::UnknownOperator),
            format!(
                "no pod of Nexus runs at {there}, so it is unknown whether the operator there starts a Nexus that is older than its data. Make sure \
             that it starts {needed} or later, and confirm that at {there} by `kubectl annotate --overwrite namespace {namespace} \
             {OPERATOR_STARTS}={needed}`"
            ),
        ))
    }

    /// The Nexus on the clone, if its operator has chosen its version.
    async fn chosen_by_operator(&self) -> Option<Writer> {
        data_version::running(&self.here).await.map(|here| here.writer).filter(Writer::is_chosen_by_operator)
    }

    /// Awaits `work` while Ceph at the old site answers.
    pub async fn while_reachable<T>(&self, work: impl Future<Output = Result<T, StepError>>) -> Result<T, StepError> {
        while_reachable(&self.there, &self.image, work).await
    }

    /// Waits until a snapshot may be taken of the old site's image.
    pub async fn until_room<'r>(&'r self, ctx: &'r Context) -> Result<Room<'r>, StepError> {
        Mirror::of(&self.there, &self.here, &self.image, &*ctx.gate)?.until_room(stall_limit(ctx)).await
    }

    /// Waits for a recovery point that was sent, and replaces it if rbd-mirror passes over it. Returns the one that has arrived.
    pub async fn until_point_arrives(
        &self,
        ctx: &Context,
        mut point: RecoveryPoint,
    ) -> Result<RecoveryPoint, StepError> {
        while !self.until_mirrored(ctx, &point.to_string()).await? {
            // A later snapshot holds at least the same uploads.
            point.taken_ms += 1;
            self.until_room(ctx).await?.send(&point.to_string()).await?;
        }
        Ok(point)
    }

    /// As [`Mirror::until_arrived`], for the old site's image.
    pub async fn until_mirrored(&self, ctx: &Context, name: &str) -> Result<bool, StepError> {
        Mirror::of(&self.there, &self.here, &self.image, &*ctx.gate)?.until_arrived(name, stall_limit(ctx)).await
    }
}

/// How long the step waits for a mirror that makes no progress. Without a recovery point of `copy-back`, users wait for `replicate` too.
fn stall_limit(ctx: &Context) -> Duration {
    let are_users_served = match ctx.input.step {
        Step::HandOver => false,
        Step::Replicate => ctx.has_noted(Step::CopyBack, COPIED_BACK),
        _ => true,
    };
    if are_users_served { STALLED_WHILE_SERVING } else { ctx.stall_limit() }
}
