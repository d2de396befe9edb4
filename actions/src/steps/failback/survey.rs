//! Step `survey` of a return, and `return --dry-run`: finds the clone, and checks all that can be checked before Nexus at the old site is
//! stopped. It changes nothing, except that the step marks a clone whose recovery point differs. Start reading at [`run`].

use serde_json::{Value, json};
use tokio::time::Instant;
use understudy_clients::clock;
use understudy_clients::rbd::blocks::Detail;
use understudy_clients::rbd_diff::total;
use understudy_core::ImageMark;
use understudy_core::note::NOT_MIRRORED;

use super::sites::{Difference, Of, ReturnSites};
use super::{carry, users};
use crate::clones::origin::{Origin, mark_if_differing};
use crate::clones::serving;
use crate::context::estimate::size;
use crate::exports::{follow_upgrade, last_resource};
use crate::k8s::pods;
use crate::nexus::late_uploads::Carry;
use crate::rbd::claims::{image_at, images_of};
use crate::rbd::marks;
use crate::rbd::pool_space::{Needs, SURVEYED};
use crate::rbd::snapshots;
use crate::rbd::transfer::{access, try_write};
use crate::route::current;
use crate::workload::choice::{Data, choose};
use crate::workload::version::may_be_upgrade;
use crate::workload::way_back;
use crate::{Context, ReadContext, StepDone, StepError};

/// What the last pass, `verify` and the route add to the start of Nexus, in seconds.
const BESIDE_START: i64 = 20;

/// The calls of `rbd` at the old site that follow each other while uploads are refused.
const CALLS: u32 = 9;

struct Survey {
    difference: Difference,
    /// What users will notice.
    interruption: String,
}

/// Runs the step. `later_steps` checks what those need.
///
/// # Errors
/// [`StepError::Permanent`] with what an operator has to do first.
pub(crate) async fn run(
    ctx: &Context,
    later_steps: impl Future<Output = Result<(), StepError>>,
) -> Result<StepDone, StepError> {
    ctx.way_back().route()?;
    users::refuse_unless_here(ctx, users::routed(ctx).await)?;
    ctx.local().app().await?.refuse_wrong_login().await?;
    let clone = serving::find(ctx).await?;
    let sites = ReturnSites::with(ctx, &clone).await?;
    let (resource, raised) = old_resource(ctx, &sites, &clone.run).await?;
    if !raised.is_empty() {
        ctx.warn(Some("version"), raised.join("; ")).await?;
    }
    if let Some(warning) = way_back::check(&ctx.way_back(), &resource).await? {
        ctx.warn(Some("release"), warning).await?;
    }
    mark_if_differing(ctx, &sites.clone, sites.point).await?;
    ctx.gate.progress("reading what has changed at both sites".into());
    let surveyed = survey(ctx, &sites).await;
    if surveyed.as_ref().is_err_and(StepError::is_permanent) && is_mirrored(&sites).await.is_ok_and(|is| !is) {
        ctx.note(NOT_MIRRORED, &true).await?;
    }
    let Survey { difference, interruption } = surveyed?;
    let room = needs(&sites, &difference).confirm(ctx).await?;
    later_steps.await?;
    try_write(ctx, &sites.there, &sites.image).await?;
    // `carry` may start Nexus on the old site's own data, so the version follows later.
    sites.there.save(choose(&sites.there, resource.clone(), Data::Own)?).await?;
    // A copy may be older than that data, but Nexus here has started on nearly the same.
    let running = json!(sites.here.workload().await?.current().await?);
    if !sites.there.has_resource().await? && !running.is_null() && may_be_upgrade(&resource, &running) {
        follow_upgrade(ctx, clock::timestamp()).await?;
    }
    ctx.gate.confirm_stored().await?;
    ctx.note(SURVEYED, &total(&difference.extents)).await?;
    let mode = carry::mode(ctx, &sites).await?;
    let uploads = mode.describe(sites.there.name(), sites.here.name());
    if mode == Carry::List {
        ctx.warn(Some("uploads"), uploads.clone()).await?;
    }
    clone.note(ctx).await?;
    Ok(StepDone::with_detail(format!("{}; {room}; {interruption}. {uploads}", amount(&difference))))
}

/// What a return would do now, a line for each part.
///
/// # Errors
/// Why a return is not possible.
pub async fn preview(
    ctx: &ReadContext,
    copy_uploads: bool,
    progress: impl Fn(String) + Send + Sync,
) -> Result<Vec<String>, StepError> {
    ctx.way_back().route()?;
    users::refuse_unless_here(ctx, current::now(ctx).await.routed)?;
    let images = images_of(ctx);
    let clone = serving::by_claim(ctx).await?;
    serving::confirm_writable(ctx).await?;
    let sites = ReturnSites::new(ctx.way_back(), &clone, &images, None, progress).await?;
    let (resource, raised) = old_resource(ctx, &sites, &clone.run).await?;
    let warning = way_back::check(&ctx.way_back(), &resource).await?;
    sites.there.try_start(&choose(&sites.there, resource, Data::Own)?).await?;
    let Survey { difference, interruption } = survey(ctx, &sites).await?;
    let room = needs(&sites, &difference).check().await?.text;
    let mode = Carry::of(Origin::OlderPoint.is_marked(&sites.here.rbd()?, &sites.clone).await?, copy_uploads);
    let here = sites.here.name();
    let there = sites.there.name();
    let ReturnSites { clone, image, .. } = &sites;
    let steps = [
        format!("1. {}.", mode.describe(there, here)),
        format!("2. Nexus at {there} stops. A snapshot keeps all that {image} has now, until you remove it."),
        format!(
            "3. {image} at {there} is overwritten from {clone}, while users work: {}; {room}.",
            amount(&difference)
        ),
        "   That is compared, and copied once more by rbd-mirror.".into(),
        format!("4. While the last changes are copied and Nexus starts at {there}, {interruption}."),
        format!("5. The route is switched. The clone is deleted when {here} has a recovery point with all its data."),
    ];
    Ok(steps.into_iter().chain(raised).chain(warning).collect())
}

/// The resource that can open the old site's own data, and warnings on how it differs from the last one that is known.
async fn old_resource(
    ctx: &ReadContext,
    sites: &ReturnSites<'_>,
    fenced_by: &str,
) -> Result<(Value, Vec<String>), StepError> {
    let resource = last_resource(ctx, Some(fenced_by)).await?;
    if !sites.there.copies(Some(fenced_by)).is_empty() || sites.there.has_resource().await? {
        return Ok((resource, Vec::new()));
    }
    // With an empty state directory, only the image may know of an upgrade.
    let newest = marks::newest_nexus(&sites.there.rbd()?, &sites.image).await?;
    let chosen = choose(&sites.there, resource, Data::UpTo(&newest))?;
    Ok((chosen.resource, chosen.warnings))
}

async fn survey(ctx: &ReadContext, sites: &ReturnSites<'_>) -> Result<Survey, StepError> {
    refuse_other_image(ctx, sites).await?;
    // `carry` starts no Nexus on such an image, so `preserve` would find no pod to read the version from.
    if !sites.there.is_started().await?
        && marks::read(&sites.there.rbd()?, &sites.image).await? == Some(ImageMark::Overwriting)
    {
        sites.refuse_unproven_operator().await?;
    }
    let difference = sites.while_reachable(sites.difference(None, None)).await?;
    let mut interruption = interruption(ctx, last_pass(sites).await?).await?;
    let mut slow = Vec::new();
    for (site, image) in [(&sites.here, &sites.clone), (&sites.there, &sites.image)] {
        if !access(site.rbd()?, image).await?.has_helper() {
            slow.push(site.name());
        }
    }
    if !slow.is_empty() {
        let site = slow.join(", ");
        interruption =
            format!("{interruption} (longer with a large image: Python does not run beside `rbd` at {site})");
    }
    Ok(Survey { difference, interruption })
}

/// A snapshot keeps the old content beside the new one, at both sites.
fn needs<'a>(sites: &ReturnSites<'a>, difference: &Difference) -> Needs<'a> {
    Needs::of(&[&sites.there, &sites.here], &sites.image, total(&difference.extents))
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
        Some(_) if is_mirrored(sites).await? => return Ok(()),
        Some(_) => format!("{image} is no longer mirrored from {there} to {}", sites.here.name()),
    };
    let pair = &ctx.pair.name;
    let here = sites.here.name();
    Err(StepError::permanent(format!(
        "{why}. To go back, run `understudy stay {pair}` at {here}, then `understudy reprotect {pair}` and `understudy switchover {pair}` \
         at {there}"
    )))
}

async fn is_mirrored(sites: &ReturnSites<'_>) -> Result<bool, StepError> {
    let (local, remote) = (sites.here.rbd()?, sites.there.rbd()?);
    let (copy, original) = tokio::try_join!(local.info(&sites.image), remote.info(&sites.image))?;
    let both = original.mirroring.zip(copy.mirroring);
    Ok(both.is_some_and(|(original, copy)| original.primary && !copy.primary && original.global_id == copy.global_id))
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
    let pods = bundle.read_pods(ctx.standby()?).await?;
    let pod = pods.nexus.first();
    let about = |more: i64| match pod.and_then(pods::seconds_to_start) {
        Some(start) => format!("about {} s", start + BESIDE_START + last_pass + more),
        None => "as long as Nexus needs to start".into(),
    };
    if ctx.local().app().await?.can_freeze().await.unwrap_or(false) {
        return Ok(format!("uploads are refused for {}, and downloads continue", about(0)));
    }
    let grace = pod.and_then(|pod| pod.spec.as_ref()?.termination_grace_period_seconds).unwrap_or_default();
    Ok(format!("Nexus is unavailable for {}, because it cannot be made read-only", about(grace)))
}
