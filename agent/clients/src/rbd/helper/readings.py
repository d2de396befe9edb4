"""What `rbd --format json` would print, of the keys that rbd_output.rs reads. The layouts are those of librbd.h."""
# Python 3.6 needs the types of `typing`.
# ruff: noqa: UP006, UP035
import ctypes as c
import errno
import time
from typing import Any, Dict, List

from cluster import CephError, Scope, check, rados, rbd

FEATURES = {"striping": 2, "exclusive-lock": 4, "object-map": 8, "non-primary": 1024}
STATUSES = "unknown", "error", "syncing", "starting_replay", "replaying", "stopping_replay", "stopped"
MIRROR_NAMESPACE, MIRRORING_DISABLED = 3, 2
TEXT, U64 = c.c_char_p, c.c_uint64
rbd.rbd_get_data_pool_id.restype = rados.rados_ioctx_get_id.restype = c.c_int64


def struct(**fields: Any) -> Any:
    return type("Struct", (c.Structure,), {"_fields_": list(fields.items())})


Name = struct(id=TEXT, name=TEXT)
Stat = struct(size=U64, object_size=U64, objects=U64, order=c.c_int, prefix=c.c_char * 24, pool=c.c_int64, parent=c.c_char * 96)
Parent = struct(pool_id=c.c_int64, pool=TEXT, namespace=TEXT, id=TEXT, name=TEXT, trash=c.c_bool)
ParentSnapshot = struct(id=U64, namespace=c.c_int, name=TEXT)
Snapshot = struct(id=U64, size=U64, name=TEXT)
MirrorSnapshot = struct(state=c.c_int, peers=c.c_size_t, uuids=c.c_void_p, complete=c.c_bool, primary=TEXT, source=U64, copied=U64)
Mirroring = struct(global_id=TEXT, state=c.c_int, primary=c.c_bool)
SiteStatus = struct(uuid=TEXT, state=c.c_int, description=TEXT, updated=c.c_long, up=c.c_bool)
Status = struct(name=TEXT, mirroring=Mirroring, count=c.c_uint32, sites=c.POINTER(SiteStatus))
Watcher = struct(address=TEXT, client=c.c_int64, cookie=U64)
Time = struct(seconds=c.c_long, nanoseconds=c.c_long)


def filled(function: Any, kind: Any, *before: Any, sized: bool = False) -> Any:
    """The value that `function` writes to the argument after `before`."""
    value = kind()
    check(function(*before, c.byref(value), *[c.c_size_t(c.sizeof(value))][:sized]), function.__name__)
    return value


def listed(function: Any, kind: Any, of: c.c_void_p, count: Any) -> Any:
    """The array that `function` fills. If `count` is too small, the function sets it to the size that it needs."""
    while True:
        items = (kind * count.value)()
        result = function(of, items, c.byref(count))
        if result != -errno.ERANGE:
            return items, check(result, function.__name__)


def text(function: Any, *before: Any) -> str:
    buffer = c.create_string_buffer(4096)
    check(function(*before, buffer, c.c_size_t(len(buffer))), function.__name__)
    return buffer.value.decode()


def date(moment: Any) -> str:
    """In the zone that `rbd` uses here, because the times of both are compared."""
    return time.asctime(time.localtime(moment.seconds)) if moment.seconds else ""


def images(scope: Scope) -> List[str]:
    if scope.request["as_new_client"]:
        scope.cluster.ask_monitor({"prefix": "fsid"})
    count = c.c_size_t(1024)
    names, _ = listed(rbd.rbd_list2, Name, scope.pool(), count)
    scope.callback(rbd.rbd_image_spec_list_cleanup, names, count)
    return [one.name.decode() for one in names[:count.value]]


def info(scope: Scope) -> Dict[str, Any]:
    image = scope.image()
    stat, features = filled(rbd.rbd_stat, Stat, image, sized=True), filled(rbd.rbd_get_features, U64, image).value
    found = {
        "id": text(rbd.rbd_get_id, image), "size": stat.size, "objects": stat.objects, "object_size": stat.object_size,
        "block_name_prefix": text(rbd.rbd_get_block_name_prefix, image),
        "features": [name for name, bit in FEATURES.items() if features & bit],
        "create_timestamp": date(filled(rbd.rbd_get_create_timestamp, Time, image)),
    }
    data_pool = rbd.rbd_get_data_pool_id(image)
    if data_pool != rados.rados_ioctx_get_id(scope.pool()):
        found["data_pool"] = text(rados.rados_pool_reverse_lookup, scope.cluster.handle, c.c_int64(data_pool))
    parent, snapshot = Parent(), ParentSnapshot()
    result = rbd.rbd_get_parent(image, c.byref(parent), c.byref(snapshot))
    if result != -errno.ENOENT:
        check(result, "read the parent")
        rbd.rbd_linked_image_spec_cleanup(c.byref(parent))
        rbd.rbd_snap_spec_cleanup(c.byref(snapshot))
        found["parent"] = {}
    mirroring = filled(rbd.rbd_mirror_image_get_info, Mirroring, image, sized=True)
    scope.callback(rbd.rbd_mirror_image_get_info_cleanup, c.byref(mirroring))
    if mirroring.state != MIRRORING_DISABLED:
        found["mirroring"] = {
            "mode": ("journal", "snapshot")[filled(rbd.rbd_mirror_image_get_mode, c.c_int, image).value],
            "state": {0: "disabling", 1: "enabled"}[mirroring.state],
            "global_id": mirroring.global_id.decode(), "primary": mirroring.primary,
        }
    return found


def snapshots(scope: Scope) -> List[Dict[str, Any]]:
    image = scope.image()
    found, count = listed(rbd.rbd_snap_list, Snapshot, image, c.c_int(256))
    scope.callback(rbd.rbd_snap_list_end, found)

    def namespace(number: c.c_uint64) -> Dict[str, Any]:
        if filled(rbd.rbd_snap_get_namespace_type, c.c_int, image, number).value != MIRROR_NAMESPACE:
            return {"type": "other"}
        of = filled(rbd.rbd_snap_get_mirror_namespace, MirrorSnapshot, image, number, sized=True)
        scope.callback(rbd.rbd_snap_mirror_namespace_cleanup, c.byref(of), c.c_size_t(c.sizeof(of)))
        peers: List[bytes] = []
        for _ in range(of.peers):
            peers.append(c.string_at(of.uuids + sum(len(one) + 1 for one in peers)))
        copy = {"primary_mirror_uuid": of.primary.decode(), "primary_snap_id": of.source, "last_copied_object_number": of.copied}
        state = ("primary", "demoted", "non-primary", "demoted")[of.state]
        return dict(copy if of.state > 1 else {}, type="mirror", state=state, complete=of.complete,
                    mirror_peer_uuids=[one.decode() for one in peers])

    return [{"id": one.id, "name": one.name.decode(), "size": one.size, "namespace": namespace(U64(one.id)),
             "timestamp": date(filled(rbd.rbd_snap_get_timestamp, Time, image, U64(one.id)))} for one in found[:count]]


def status(scope: Scope) -> Dict[str, Any]:
    found = filled(rbd.rbd_mirror_image_get_global_status, Status, scope.image(), sized=True)
    scope.callback(rbd.rbd_mirror_image_global_status_cleanup, c.byref(found))
    if found.mirroring.state == MIRRORING_DISABLED:
        raise CephError(errno.EINVAL, "read the status of an image that is not mirrored")
    # While rbd-mirror runs, `rbd` asks for the daemons too, and so shows a user who lacks that right. Only a manager answers that.
    is_up = any(one.up and not one.uuid for one in found.sites[:found.count])
    scope.cluster.ask_monitor({"prefix": "service dump" if is_up else "fsid"})
    sites = {one.uuid: {"state": ("up+" if one.up else "down+") + STATUSES[one.state], "description": one.description.decode()}
             for one in found.sites[:found.count]}
    return dict(sites.pop(b"", {"state": "down+unknown", "description": "status not found"}), peer_sites=list(sites.values()))


def watchers(scope: Scope) -> Dict[str, Any]:
    count = c.c_size_t(64)
    found, _ = listed(rbd.rbd_watchers_list, Watcher, scope.image(), count)
    scope.callback(rbd.rbd_watchers_list_cleanup, found, count)
    return {"watchers": [{"address": one.address.decode(), "client": one.client, "cookie": one.cookie} for one in found[:count.value]]}


def metadata(scope: Scope) -> str:
    def get(image: c.c_void_p, value: Any, length: Any) -> Any:
        return rbd.rbd_metadata_get(image, scope.request["key"].encode(), value, length)

    return str(listed(get, c.c_char, scope.image(), c.c_size_t(4096))[0].value.decode())


def monitor(scope: Scope) -> str:
    return scope.cluster.ask_monitor(scope.request["command"])
