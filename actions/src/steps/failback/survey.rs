//! Step `survey` of a return, and `return --dry-run`: finds the clone, and checks all that can be checked before Nexus at the old site is
//! stopped. It changes nothing at either site. Start reading at [`run`].

use k8s_openapi::api::core::v1::Pod;
use tokio::time::Instant;
use understudy_clients::rbd::blocks::Detail;
use understudy_clients::rbd_diff::total;

use super::sites::{Difference, Of, ReturnSites};
use super::users;
use crate::clones::serving;
use crate::context::estimate::size;
use crate::k8s::pods;
use crate::rbd::claims::{image_at, images_of};
use crate::rbd::snapshots;
use crate::rbd::transfer::{reads_ranges, room_for, try_write};
use crate::route::current;
use crate::workload::way_back;
use crate::{Context, ReadContext, StepDone, StepError};

/// What the last pass, `verify` and the route add to the start of Nexus, in seconds.
const BESIDE_START: i64 = 20;

/// The calls of `rbd` at the old site that follow each other while uploads are refused.
const CALLS: u32 = 9;

struct Survey {
    difference: Difference,
    /// What is known of the free space.
    room: String,
    /// What users will notice.
    interruption: String,
}

/// Runs the step.
///
/// # Errors
/// [`StepError::Permanent`] with what an operator has to do first.
pub(crate) async fn run(ctx: &Context) -> Result<StepDone, StepError> {
    ctx.way_back().route()?;
    users::refuse_unless_here(ctx, users::routed(ctx).await)?;
    ctx.local().app().await?.refuse_wrong_login().await?;
    let clone = serving::find(ctx).await?;
    let sites = ReturnSites::with(ctx, &clone).await?;
    let resource = sites.there.last_resource(&clone.run).await?;
    if let Some(warning) = way_back::check(&ctx.way_back(), &resource).await? {
        ctx.warn(Some("release"), warning).await?;
    }
    ctx.gate.progress("reading what has changed at both sites".into());
    let Survey { difference, room, interruption } = survey(ctx, &sites).await?;
    try_write(ctx, &sites.there, &sites.image).await?;
    sites.there.save(resource).await?;
    clone.note(ctx).await?;
    Ok(StepDone::with_detail(format!("{}; {room}; {interruption}", amount(&difference))))
}

/// What a return would do now, a line for each part.
///
/// # Errors
/// Why a return is not possible.
pub async fn preview(ctx: ReadContext, progress: impl Fn(String) + Send + Sync) -> Result<Vec<String>, StepError> {
    ctx.way_back().route()?;
    users::refuse_unless_here(&ctx, current::now(&ctx).await.routed)?;
    let images = images_of(&ctx);
    let clone = serving::by_claim(&ctx).await?;
    serving::confirm_writable(&ctx).await?;
    let sites = ReturnSites::new(ctx.way_back(), &clone, &images, None, progress).await?;
    let warning = way_back::check(&ctx.way_back(), &sites.there.last_resource(&clone.run).await?).await?;
    let Survey { difference, room, interruption } = survey(&ctx, &sites).await?;
    let here = sites.here.name();
    let there = sites.there.name();
    let ReturnSites { clone, image, .. } = &sites;
    let steps = [
        format!("1. Uploads that only {there} has are copied to {here}. Those that cannot be copied are listed."),
        format!("2. Nexus at {there} stops. A snapshot keeps all that {image} has now, until you remove it."),
        format!(
            "3. {image} at {there} is overwritten from {clone}, while users work: {}; {room}.",
            amount(&difference)
        ),
        "   The same amount is read back for the comparison, and copied once more by rbd-mirror.".into(),
        format!("4. While the last changes are copied and Nexus starts at {there}, {interruption}."),
        format!("5. The route is switched. The clone is deleted when {here} has a recovery point with all its data."),
    ];
    Ok(steps.into_iter().chain(warning).collect())
}

async fn survey(ctx: &ReadContext, sites: &ReturnSites<'_>) -> Result<Survey, StepError> {
    refuse_other_image(ctx, sites).await?;
    sites.there.refuse_owned_claims().await?;
    sites.there.may_stop().await?;
    let difference = sites.while_reachable(sites.difference(None, None)).await?;
    let image = &sites.image;
    let bytes = total(&difference.extents);
    let room = [room_for(&sites.there, image, bytes).await?, room_for(&sites.here, image, bytes).await?].join(", ");
    let mut interruption = interruption(ctx, last_pass(sites).await?).await?;
    for (site, image) in [(&sites.here, &sites.clone), (&sites.there, &sites.image)] {
        if !reads_ranges(site, image).await? {
            let site = site.name();
            interruption =
                format!("{interruption} (longer with a large image: Python does not run beside `rbd` at {site})");
        }
    }
    Ok(Survey { difference, room, interruption })
}

fn amount(difference: &Difference) -> String {
    let bytes = size(total(&difference.extents));
    match &difference.is_everything {
        None => format!("{bytes} have changed"),
        Some(why) => format!("all {bytes} of data are copied, because {why}"),
    }
}

/// Nexus at the old site must start on the image that is overwritten, and that image must be mirrored to this site.
async fn refuse_other_image(ctx: &ReadContext, sites: &ReturnSites<'_>) -> Result<(), StepError> {
    let image = &sites.image;
    let there = sites.there.name();
    let why = match image_at(std::slice::from_ref(image), ctx.primary()?, &ctx.bundle()?).await? {
        None => format!("Nexus has no volume at {there}"),
        Some(used) if used != *image => format!("Nexus at {there} uses {used}, and no longer {image}"),
        Some(_) => {
            let local = sites.here.rbd()?;
            let remote = sites.there.rbd()?;
            let (copy, original) = tokio::try_join!(local.info(image), remote.info(image))?;
            match (original.mirroring, copy.mirroring) {
                (Some(original), Some(copy))
                    if original.primary && !copy.primary && original.global_id == copy.global_id =>
                {
                    return Ok(());
                }
                _ => format!("{image} is no longer mirrored from {there} to {}", sites.here.name()),
            }
        }
    };
    let pair = &ctx.pair.name;
    let here = sites.here.name();
    Err(StepError::permanent(format!(
        "{why}. To go back, run `understudy stay {pair}` at {here}, then `understudy reprotect {pair}` and `understudy switchover {pair}` \
         at {there}"
    )))
}

/// Measures what size and distance add to the last pass, in seconds: a scan of the clone, and the calls over the link.
async fn last_pass(sites: &ReturnSites<'_>) -> Result<i64, StepError> {
    let newest = snapshots::names(&sites.here.rbd()?, &sites.clone).await?.pop();
    let began = Instant::now();
    sites.changed(Of::CloneQuickly(Detail::Objects), newest.as_deref(), None).await?;
    let scan = began.elapsed();
    sites.there.rbd()?.info(&sites.image).await?;
    let call = began.elapsed().saturating_sub(scan);
    Ok(i64::try_from((scan + CALLS * call).as_secs()).unwrap_or_default())
}

/// Nexus needs about as long to start at the old site as it did here.
async fn interruption(ctx: &ReadContext, last_pass: i64) -> Result<String, StepError> {
    let bundle = ctx.bundle()?;
    let all = pods::list(ctx.standby()?, &bundle.namespace).await?;
    let pod = bundle.pods(&all).next();
    let about = |more: i64| match pod.and_then(seconds_to_start) {
        Some(start) => format!("about {} s", start + BESIDE_START + last_pass + more),
        None => "as long as Nexus needs to start".into(),
    };
    if ctx.local().app().await?.can_freeze().await.unwrap_or(false) {
        return Ok(format!("uploads are refused for {}, and downloads continue", about(0)));
    }
    ctx.local().refuse_owned_claims().await?;
    let grace = pod.and_then(|pod| pod.spec.as_ref()?.termination_grace_period_seconds).unwrap_or_default();
    Ok(format!("Nexus is unavailable for {}, because it cannot be made read-only", about(grace)))
}

/// `None` if the pod is not ready, or was restarted.
fn seconds_to_start(pod: &Pod) -> Option<i64> {
    let status = pod.status.as_ref().filter(|_| pods::containers(pod).all(|one| one.restart_count == 0))?;
    let ready = status.conditions.iter().flatten().find(|one| one.type_ == "Ready" && one.status == "True")?;
    let seconds = ready.last_transition_time.as_ref()?.0.as_second() - status.start_time.as_ref()?.0.as_second();
    // A readiness probe that failed for a while changes that time too.
    (0..3600).contains(&seconds).then_some(seconds)
}
