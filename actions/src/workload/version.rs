//! The version of Nexus in its resource. A database must meet the Nexus that wrote it. Start reading at [`revert`] and [`follow`].

use std::collections::BTreeSet;

use serde_json::{Value, json};
use understudy_config::Pair;
use understudy_core::Note;

use crate::k8s::nexus_container;
use crate::manifests::references::is_built_in;
use crate::manifests::workload_objects::{WorkloadObjects, replace_registries};
use crate::{ReadContext, StepError};

/// The note that the run uses objects which were exported before the snapshot that it names.
pub(crate) const OF_ITS_TIME: Note<bool> = Note::text("exported-before");

/// The keys by which custom resources and charts usually select a version.
const VERSION_KEYS: [&str; 5] = ["version", "image", "imageTag", "tag", "digest"];

/// The keys by which they are usually stopped.
const REPLICA_KEYS: [&str; 2] = ["replicas", "replicaCount"];

/// No common base image or tool has reached version 3.70. Alpine, Python and Helm are far below it.
const ONLY_NEXUS_FROM: Release = Release { minor: 70, patch: None };

/// A warning names no more fields.
const MAX_NAMED: usize = 8;

/// A release of Nexus 3, as a tag names it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Release {
    minor: u32,
    patch: Option<u32>,
}

impl Release {
    pub(crate) fn of_image(image: &str) -> Option<Self> {
        Self::of_tag(split(image).1.strip_prefix(':')?)
    }

    /// Such as `3.76.0-java17` or `v3.76`.
    pub(crate) fn of_tag(tag: &str) -> Option<Self> {
        let rest = tag.trim_start_matches('v').strip_prefix("3.")?;
        let mut numbers =
            rest.split(|c: char| !c.is_ascii_digit() && c != '.').next()?.split('.').map(|part| part.parse().ok());
        Some(Self { minor: numbers.next()??, patch: numbers.next().flatten() })
    }

    fn of_field(value: &Value) -> Option<Self> {
        value.as_str().and_then(|text| Self::of_tag(text).or_else(|| Self::of_image(text)))
    }

    pub(crate) fn is_older_than(self, other: Self) -> bool {
        let (ours, theirs) = self.patch.zip(other.patch).unwrap_or_default();
        (self.minor, ours) < (other.minor, theirs)
    }
}

impl std::fmt::Display for Release {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "3.{}", self.minor)?;
        self.patch.map_or(Ok(()), |patch| write!(f, ".{patch}"))
    }
}

/// Whether `resource` selects that release itself.
pub(super) fn names(resource: &Value, release: Release) -> bool {
    let is_it = |field: &Field<'_>| Release::of_field(field.ours) == Some(release);
    is_built_in(resource) || differences(Vec::new(), &resource["spec"], &Value::Null, false).iter().any(is_it)
}

/// Whether `found`, an image whose tag names `release`, is one of the Nexus with this `resource`.
pub(super) fn is_image_of_nexus(found: &str, release: Release, resource: &Value) -> bool {
    let name = |image| split(image).0.rsplit('/').next().unwrap_or_default();
    match name(found) {
        "nexus" | "nexus3" => true,
        found if is_built_in(resource) => found == name(image(resource)),
        _ => names(resource, release) || !release.is_older_than(ONLY_NEXUS_FROM),
    }
}

/// Gives `resource` the version of `chosen`, from [`only`]. It keeps its own registry. Returns whether that changes it.
pub(super) fn adopt(pair: &Pair, resource: &mut Value, chosen: &Value) -> bool {
    let (before, own) = (resource.clone(), only(resource));
    if is_built_in(resource) {
        set_image(resource, &format!("{}{}", split(image(&before)).0, split(image(chosen)).1));
    } else {
        let fields = differences(vec!["spec".into()], &chosen["spec"], &own["spec"], false);
        fields.iter().for_each(|field| field.copy_to(resource, pair));
    }
    *resource != before
}

/// Gives `resource` the release of `written_by`, in the fields that `source` selects it by. Returns whether that changes it.
///
/// - `written_by`: a container image. The resource keeps its own registry.
/// - `may_lower`: otherwise a newer release stays.
pub(super) fn set_release(
    pair: &Pair,
    resource: &mut Value,
    (written_by, source): (&str, &Value),
    may_lower: bool,
) -> bool {
    let Some(needed) = Release::of_image(written_by) else { return false };
    let goes = |own: Release| own.is_older_than(needed) || may_lower && needed.is_older_than(own);
    let before = resource.clone();
    if is_built_in(resource) {
        if Release::of_image(image(&before)).is_some_and(goes) {
            set_image(resource, &format!("{}{}", split(image(&before)).0, split(written_by).1));
        }
    } else if source["kind"] == before["kind"] {
        let fields = differences(vec!["spec".into()], &source["spec"], &before["spec"], false);
        let selects = |field: &&Field<'_>| {
            Release::of_field(field.ours) == Some(needed)
                && (field.theirs.is_null() || Release::of_field(field.theirs).is_some_and(goes))
        };
        for field in fields.iter().filter(selects) {
            // A digest beside a tag takes precedence.
            let is_its_digest = |other: &&Field<'_>| other.key() == "digest" && other.parent() == field.parent();
            fields.iter().filter(is_its_digest).chain([field]).for_each(|field| field.copy_to(resource, pair));
        }
    }
    *resource != before
}

/// Gives the `resource` of the active site the version of the exported objects. Returns what that changes.
///
/// Only its operator knows which fields of a custom resource select the version, so it gets the whole `spec` of that time.
pub(super) fn revert(ctx: &ReadContext, resource: &mut Value) -> Result<Option<String>, StepError> {
    let old = WorkloadObjects::as_exported(&ctx.pair).map_err(|fault| fault.of_setting("deploy.manifest"))?;
    let site = ctx.active_site();
    if !old.is_workload() {
        let before = std::mem::replace(&mut resource["spec"], old.object["spec"].clone());
        let change = format!("the spec of {} {} at {site} goes back to that of the recovery point", old.kind, old.name);
        return Ok((before != resource["spec"]).then_some(change));
    }
    let needed = image(&old.object);
    let is_same = needed == image(resource);
    set_image(resource, needed);
    Ok((!is_same).then(|| {
        format!("Nexus at {site} goes back to the image {needed}: set that in its Helm values or in Git too, or they upgrade it again")
    }))
}

/// Gives the `resource` of the old site the version that is `running` at the standby site. Returns what that changes, and which
/// settings still differ. Those may suit only one site, so they are not copied.
///
/// - `deployed`: what the takeover has created.
/// - `patched`: the resource as a takeover would create it.
pub(super) fn follow(
    ctx: &ReadContext,
    deployed: &WorkloadObjects,
    running: &Value,
    (resource, patched): (&mut Value, &Value),
) -> (Option<String>, Option<String>) {
    let (here, there) = (ctx.standby_site(), ctx.active_site());
    let mut fields = differences(vec!["spec".into()], &running["spec"], &patched["spec"], deployed.is_workload());
    let change = if deployed.is_workload() {
        // `kubectl rollout restart` writes into the metadata of the template.
        fields.retain(|field| field.key() != "image" && !field.path.iter().any(|key| key == "metadata"));
        needed_image(&ctx.pair, deployed, running, resource).map(|image| {
            set_image(resource, &image);
            format!("Nexus has another version at {here}, so {there} starts it from {image}: make sure that its nodes can pull that")
        })
    } else {
        let followed: Vec<Field<'_>> = fields.extract_if(.., |field| field.must_follow()).collect();
        followed.iter().for_each(|field| field.copy_to(resource, &ctx.pair));
        (!followed.is_empty()).then(|| {
            let fields = named(&followed);
            format!(
                "Nexus starts at {there} with the values of {here} in {fields}: set them in Git too, or it undoes that"
            )
        })
    };
    let kept = (!fields.is_empty()).then(|| {
        let fields = named(&fields);
        format!(
            "the sites differ in {fields}, and {there} keeps its own values: if one selects the version of Nexus, change it there \
             first; repeat other changes after the return"
        )
    });
    (change, kept)
}

/// The tags and versions that `resource` names, each as its numbers. Those of a newer Nexus compare as greater.
pub(crate) fn numbers(resource: &Value) -> Vec<Vec<u64>> {
    let of_tag = |text: &str| {
        text.split('@').next().unwrap_or_default().split(|c: char| !c.is_ascii_digit()).flat_map(str::parse).collect()
    };
    if is_built_in(resource) {
        return vec![of_tag(split(image(resource)).1)];
    }
    let fields = differences(Vec::new(), &resource["spec"], &Value::Null, false);
    let of_field = |field: &Field<'_>| match (field.key(), field.ours.as_str()?) {
        ("image", image) => Some(of_tag(split(image).1)),
        (key, text) => (key != "digest" && VERSION_KEYS.contains(&key)).then(|| of_tag(text)),
    };
    fields.iter().filter_map(of_field).collect()
}

/// Whether `to` may name a newer Nexus than `from`. A digest, or a tag such as `latest`, has no order, so each change of one counts.
pub(crate) fn may_be_upgrade(from: &Value, to: &Value) -> bool {
    let (before, after) = (numbers(from), numbers(to));
    let has_no_order = before == after || after.concat().is_empty();
    // An export adds the digest to a tag that moves.
    before < after || has_no_order && !split(image(from)).1.starts_with(split(image(to)).1)
}

/// Refuses a switchover whose objects name an older Nexus than the one that runs at the active site, by its `resource`.
pub(crate) fn refuse_upgraded(ctx: &ReadContext, resource: &Value) -> Result<(), StepError> {
    // A manifest that a user has written need not have the same fields.
    let is_exported = ctx.pair.restore.as_ref().is_some_and(|restore| restore.capture.is_some());
    let is_older = |ours: WorkloadObjects| is_exported && numbers(&ours.object) < numbers(resource);
    // `deploy.patch` may select the version.
    let patched = || WorkloadObjects::of(&ctx.pair, ctx.bundle().ok().as_ref());
    if WorkloadObjects::as_exported(&ctx.pair).is_ok_and(is_older) && patched().is_ok_and(is_older) {
        return Err(StepError::permanent(format!(
            "Nexus at {} was upgraded, and this run would start an older one: repeat the switchover",
            ctx.active_site()
        )));
    }
    Ok(())
}

/// Whether a custom resource asks for no pod of Nexus. Deeper keys may be those of other parts of its chart.
pub(crate) fn is_stopped(resource: &Value) -> bool {
    let (spec, values) = (&resource["spec"], &resource["spec"]["helmValues"]);
    [spec, &spec["statefulset"], values, &values["statefulset"]]
        .iter()
        .any(|one| REPLICA_KEYS.iter().any(|key| one[key] == 0))
}

/// `resource` with only the fields that select its version.
pub(crate) fn only(resource: &Value) -> Value {
    let mut only = json!({ "apiVersion": resource["apiVersion"], "kind": resource["kind"], "spec": {} });
    if is_built_in(resource) {
        only["spec"] = json!({ "template": { "spec": { "containers": [{ "image": image(resource) }] } } });
        return only;
    }
    let fields = differences(vec!["spec".into()], &resource["spec"], &Value::Null, false);
    for field in fields.iter().filter(|field| VERSION_KEYS.contains(&field.key())) {
        json_patch::merge(&mut only, &field.with(field.ours.clone()));
    }
    only
}

/// Gives `resource` the version of `newest`, from [`only`], if that is newer. Returns what that changes.
pub(crate) fn raise(site: &str, resource: &mut Value, newest: &Value) -> Option<String> {
    if newest["kind"] != resource["kind"] || numbers(newest) <= numbers(resource) {
        return None;
    }
    match is_built_in(resource) {
        true => set_image(resource, image(newest)),
        false => json_patch::merge(&mut resource["spec"], &newest["spec"]),
    }
    Some(format!("Nexus at {site} starts in the newest version that has run on its image: {}", newest["spec"]))
}

/// A field in which the resources of the two sites differ.
struct Field<'a> {
    path: Vec<String>,
    /// At the standby site.
    ours: &'a Value,
    theirs: &'a Value,
}

impl Field<'_> {
    fn key(&self) -> &str {
        self.path.last().map_or("", String::as_str)
    }

    fn parent(&self) -> &[String] {
        self.path.split_last().map_or(&[], |(_, parent)| parent)
    }

    fn must_follow(&self) -> bool {
        match (self.key(), self.ours.as_str().zip(self.theirs.as_str())) {
            ("image", Some((ours, theirs))) => split(ours).1 != split(theirs).1,
            (key, _) => VERSION_KEYS.contains(&key) || REPLICA_KEYS.contains(&key) && *self.theirs == 0,
        }
    }

    /// The old site keeps its own registry.
    fn copy_to(&self, resource: &mut Value, pair: &Pair) {
        let own = self.path.iter().fold(&*resource, |value, key| &value[key]).as_str();
        let mut value = self.ours.clone();
        match own.zip(self.ours.as_str()).filter(|_| self.key() == "image") {
            Some((own, ours)) => value = json!(format!("{}{}", split(own).0, split(ours).1)),
            None => {
                let registries = pair.deploy.iter().flat_map(|deploy| &deploy.image_registry);
                replace_registries(&mut value, &registries.map(|(from, to)| (to.clone(), from.clone())).collect());
            }
        }
        json_patch::merge(resource, &self.with(value));
    }

    /// A merge patch that sets it.
    fn with(&self, value: Value) -> Value {
        self.path.iter().rev().fold(value, |value, key| json!({ key: value }))
    }
}

/// - `into_lists`: whether lists of the same length are compared item by item.
fn differences<'a>(path: Vec<String>, ours: &'a Value, theirs: &'a Value, into_lists: bool) -> Vec<Field<'a>> {
    let below = |key: String, ours, theirs| differences([path.clone(), vec![key]].concat(), ours, theirs, into_lists);
    match (ours, theirs) {
        _ if ours == theirs => Vec::new(),
        (Value::Object(_) | Value::Null, Value::Object(_) | Value::Null) => {
            let keys: BTreeSet<&String> =
                [ours, theirs].into_iter().filter_map(Value::as_object).flat_map(|map| map.keys()).collect();
            keys.into_iter().flat_map(|key| below(key.clone(), &ours[key], &theirs[key])).collect()
        }
        (Value::Array(ours), Value::Array(theirs)) if into_lists && ours.len() == theirs.len() => {
            let items = ours.iter().zip(theirs).enumerate();
            items.flat_map(|(n, (ours, theirs))| below(n.to_string(), ours, theirs)).collect()
        }
        _ => vec![Field { path, ours, theirs }],
    }
}

/// Without their values, which may be secrets.
fn named(fields: &[Field<'_>]) -> String {
    let names = fields.iter().take(MAX_NAMED).map(|field| field.path.join("."));
    names.chain((fields.len() > MAX_NAMED).then(|| "…".to_owned())).collect::<Vec<_>>().join(", ")
}

/// The image of `theirs` with the version of `ours`, unless they are the same.
fn needed_image(pair: &Pair, deployed: &WorkloadObjects, ours: &Value, theirs: &Value) -> Option<String> {
    let [ours, deployed, (repository, theirs)] = [ours, &deployed.object, theirs].map(|one| split(image(one)));
    // `deploy.patch` may replace a tag by the digest of the same image, or the other way round.
    let is_alias = ours.1 == deployed.1
        && ours.1.contains('@') != theirs.contains('@')
        && WorkloadObjects::as_exported(pair).is_ok_and(|exported| split(image(&exported.object)).1 == theirs);
    (ours.1 != theirs && !is_alias).then(|| format!("{repository}{}", ours.1))
}

/// The repository of an image, and its tag and digest with their separators. A registry may have a port.
fn split(image: &str) -> (&str, &str) {
    let name = image.rfind('/').unwrap_or(0);
    image.split_at(image[name..].find([':', '@']).map_or(image.len(), |at| name + at))
}

/// The image of Nexus in a StatefulSet or Deployment.
fn image(resource: &Value) -> &str {
    nexus_container::of(&resource["spec"]["template"]["spec"])["image"].as_str().unwrap_or_default()
}

/// Replaces it in each container that has it.
fn set_image(resource: &mut Value, needed: &str) {
    let old = image(resource).to_owned();
    for list in ["initContainers", "containers"] {
        let containers = resource["spec"]["template"]["spec"].get_mut(list).and_then(Value::as_array_mut);
        for container in containers.into_iter().flatten().filter(|container| container["image"] == old) {
            container["image"] = json!(needed);
        }
    }
}
