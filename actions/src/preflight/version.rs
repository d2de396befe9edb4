//! Whether the operator of the standby site would start a Nexus that can open the data. No dry run shows which image it chooses.

use kube::ResourceExt;
use understudy_config::CheckResult;
use understudy_core::OPERATOR_STARTS;

use crate::ReadContext;
use crate::k8s::object::Object;
use crate::rbd::claims;
use crate::workload::data_version::{self, Record};
use crate::workload::version::Release;

pub(super) const NAME: &str = "version";

pub(super) async fn all(ctx: &ReadContext) -> Vec<CheckResult> {
    Vec::from_iter(of_operator(ctx).await.map(|result| result.named(NAME)))
}

/// A pair with drills needs no more than the remark: a new image outdates its drill.
async fn of_operator(ctx: &ReadContext) -> Option<CheckResult> {
    let (here, there, active) = (ctx.standby_site(), ctx.active_site(), ctx.remote());
    let image = claims::images_of(ctx).into_iter().next().unwrap_or_else(|| "".into());
    let record = Record::read(&active, &image).await.unwrap_or_default();
    let writer = data_version::running(&active).await.map(|one| one.writer).or_else(|| record.last().cloned())?;
    let release = writer.release().filter(|_| writer.is_chosen_by_operator())?;
    let namespace = ctx.bundle().ok()?.namespace;
    let found = Object::core(ctx.standby.as_ref()?, "", "Namespace", &namespace).get().await.ok().flatten();
    let is_behind = match found.and_then(|found| Release::of_tag(found.annotations().get(OPERATOR_STARTS)?)) {
        Some(confirmed) => confirmed.is_older_than(release),
        None => record.has_older_than(release),
    };
    Some(match is_behind && !ctx.uses_clone() && !ctx.pair.drills_on_copy() {
        true => CheckResult::error(format!(
            "the operator at {there} has upgraded Nexus to {release}, and the pair has no drills. Upgrade the operator at {here} too, \
             and confirm that there by `kubectl annotate --overwrite namespace {namespace} {OPERATOR_STARTS}={release}`"
        )),
        false => CheckResult::skipped(format!(
            "only a drill proves that the operator at {here} starts Nexus {release} or later"
        )),
    })
}
