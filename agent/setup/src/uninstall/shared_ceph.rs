//! Finds out whether a daemon of other Kubernetes clusters may use a site's Ceph, and with it `client.understudy`.
//!
//! Ceph does not record who has a key, and that daemon may be stopped just now. But a daemon protects only mirrored images. So Ceph counts
//! as shared if it has a mirrored image, or held recovery points, that belong to no volume of our two clusters. Start reading at [`sign_of`].

use std::collections::BTreeSet;

use anyhow::Result;
use serde_json::Value;
use understudy_actions::ceph_csi::image_of;
use understudy_clients::rbd::holders::Holder;

use super::objects::Inventory;
use super::plan::Subject;
use crate::ceph::Ceph;
use crate::pod::items;

/// Why `ceph` may be shared; `None` if it is known not to be.
pub async fn sign_of(ceph: &Ceph, clusters: &[Inventory], subject: &Subject) -> Option<String> {
    let volumes = clusters.iter().flat_map(|cluster| &cluster.all).filter(|one| one.kind() == "PersistentVolume");
    let without_pool = |spec: &str| spec.rsplit('/').next().unwrap_or_default().to_owned();
    let of_pair = subject.images.iter().chain(&subject.old_images).map(|spec| without_pool(spec));
    let ours: BTreeSet<String> = volumes.filter_map(|one| image_of(&one.object)).chain(of_pair).collect();
    let is_ours = |spec: &String| {
        let name = without_pool(spec);
        ours.contains(&name)
            || ours.iter().any(|image| Holder::named(&name, &format!("pool/{image}").as_str().into()).is_some())
    };
    match protected_images(ceph).await {
        Ok(all) => {
            let other = all.into_iter().find(|spec| !is_ours(spec))?;
            Some(format!("a daemon of other clusters may protect {other}, which is no volume of these two"))
        }
        Err(error) => Some(format!("it is unknown whether a daemon of other clusters uses this Ceph: {error:#}")),
    }
}

/// The mirrored images of all pools and their namespaces, and the images beside them that hold a daemon's recovery points.
async fn protected_images(ceph: &Ceph) -> Result<Vec<String>> {
    let names = |list: &Value| Vec::from_iter(items(list).filter_map(|one| one["name"].as_str()).map(str::to_owned));
    let is_mirrored = async |place: &str| {
        let info = ceph.rbd_value(&["mirror", "pool", "info", place]).await?;
        anyhow::Ok(info["mode"].as_str().is_some_and(|mode| mode != "disabled"))
    };
    let pools: Value = serde_json::from_str(&ceph.call(&["osd", "pool", "ls", "detail", "--format", "json"]).await?)?;
    let may_have_images = |pool: &&Value| {
        pool["application_metadata"].as_object().is_none_or(|uses| uses.is_empty() || uses.contains_key("rbd"))
    };
    let mut images = Vec::new();
    for pool in items(&pools).filter(may_have_images).filter_map(|pool| pool["pool_name"].as_str()) {
        // A namespace cannot be mirrored without its pool.
        if !is_mirrored(pool).await? {
            continue;
        }
        let mut places = vec![pool.to_owned()];
        for namespace in names(&ceph.rbd_value(&["namespace", "ls", pool]).await?) {
            let place = format!("{pool}/{namespace}");
            places.extend(is_mirrored(&place).await?.then_some(place));
        }
        for place in places {
            let status = ceph.rbd_value(&["mirror", "pool", "status", "--verbose", &place]).await?;
            let listed = ceph.rbd_value(&["ls", &place]).await?;
            let holders = items(&listed).filter_map(Value::as_str).filter(|name| name.starts_with("understudy-held-"));
            let all = names(&status["images"]).into_iter().chain(holders.map(str::to_owned));
            images.extend(all.map(|name| format!("{place}/{name}")));
        }
    }
    Ok(images)
}
