//! What a PersistentVolume of ceph-csi refers to: its image, its pool and its cluster.
//!
//! In: a volume or its handle. Out: names. Pure. Start reading at [`image_of`].

use serde_json::Value;

/// The image of a volume of ceph-csi.
#[must_use]
pub fn image_of(volume: &Value) -> Option<String> {
    let text = |field: &str| volume.pointer(&format!("/spec/csi/{field}")).and_then(Value::as_str);
    if let Some(image) = text("volumeAttributes/imageName") {
        return Some(image.to_owned());
    }
    let handle = text("volumeHandle")?;
    if is_static(&volume["spec"]) {
        return Some(handle.to_owned());
    }
    // ceph-csi before 3.1 did not store the name. Volumes of CephFS have such a handle, too.
    let uuid = Handle::read(handle).filter(|_| text("driver").is_some_and(|driver| driver.contains("rbd")))?.uuid;
    Some(format!("{}{uuid}", text("volumeAttributes/volumeNamePrefix").unwrap_or("csi-vol-")))
}

/// Whether a volume was written by hand for an existing image.
pub(crate) fn is_static(spec: &Value) -> bool {
    spec.pointer("/csi/volumeAttributes/staticVolume").is_some_and(|is| is == "true")
}

pub(crate) fn has_xfs(volume: &Value) -> bool {
    volume["spec"]["csi"]["fsType"] == "xfs"
}

/// Whether ceph-csi encrypts a volume.
pub(crate) fn is_encrypted(volume: &Value) -> bool {
    let flag = volume.pointer("/spec/csi/volumeAttributes/encrypted").and_then(Value::as_str);
    flag.is_some_and(|flag| matches!(flag.to_lowercase().as_str(), "true" | "t" | "1"))
}

/// The handle of the volume for `image`, in the same cluster and pool as `handle`; `None` if `image` was not named by a
/// provisioner.
pub(crate) fn handle_of_image(handle: &str, image: &str) -> Option<String> {
    const LENGTH: usize = uuid::fmt::Hyphenated::LENGTH;
    let uuid = image.get(image.len().checked_sub(LENGTH)?..).filter(|uuid| uuid::Uuid::try_parse(uuid).is_ok())?;
    Some(format!("{}{uuid}", handle.strip_suffix(Handle::read(handle)?.uuid)?))
}

/// A volume handle of ceph-csi with another cluster or pool in it.
///
/// `VERSION-LENGTH-CLUSTERID-POOLID-UUID`: version 4 digits, length of the cluster's id 4 and the pool's id 16, all
/// hexadecimal. The UUID names the image and stays.
///
/// # Source
/// ceph-csi, `internal/util/volid.go`.
#[must_use]
pub fn handle_for_standby(handle: &str, cluster_id: Option<&str>, pool_id: Option<u64>) -> Option<String> {
    let Handle { version, cluster, pool_id: pool, uuid } = Handle::read(handle)?;
    let (cluster, pool) = (cluster_id.unwrap_or(cluster), pool_id.unwrap_or(pool));
    Some(format!("{version}-{:04x}-{cluster}-{pool:016x}-{uuid}", cluster.len()))
}

/// The number of the pool in a volume handle; `None` if it is not from ceph-csi.
#[must_use]
pub fn pool_id_of(handle: &str) -> Option<u64> {
    Some(Handle::read(handle)?.pool_id)
}

/// The parts of a volume handle of ceph-csi, see [`handle_for_standby`].
pub(crate) struct Handle<'a> {
    version: &'a str,
    cluster: &'a str,
    pub(crate) pool_id: u64,
    /// The image's name ends with it.
    pub(crate) uuid: &'a str,
}

impl<'a> Handle<'a> {
    /// `None` if the handle is not from ceph-csi.
    pub(crate) fn read(handle: &'a str) -> Option<Self> {
        let (version, rest) = split_hex(handle, 4)?;
        let (length, rest) = split_hex(rest, 4)?;
        let length = usize::from_str_radix(length, 16).ok()?;
        let cluster = rest.get(..length)?;
        let (pool, uuid) = split_hex(rest.get(length..)?.strip_prefix('-')?, 16)?;
        let pool_id = u64::from_str_radix(pool, 16).ok()?;
        (!uuid.is_empty()).then_some(Self { version, cluster, pool_id, uuid })
    }
}

/// `digits` hexadecimal digits and a dash, and what follows them.
fn split_hex(text: &str, digits: usize) -> Option<(&str, &str)> {
    let head = text.get(..digits).filter(|head| head.bytes().all(|b| b.is_ascii_hexdigit()))?;
    Some((head, text.get(digits..)?.strip_prefix('-')?))
}

/// A claim or volume with its storage class in its `spec`. Kubernetes still prefers the annotation that came before that field.
pub fn with_class(object: &Value) -> Value {
    let class = &object["metadata"]["annotations"]["volume.beta.kubernetes.io/storage-class"];
    let mut object = object.clone();
    if class.is_string() && object["spec"]["accessModes"].is_array() {
        object["spec"]["storageClassName"] = class.clone();
    }
    object
}

#[cfg(test)]
mod tests;
