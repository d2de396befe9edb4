"""Answers the daemon's readings of one Ceph cluster, over one connection. It changes nothing. Start reading at `serve`.

Each line of the standard input is a request, and each line of the output an answer: both are JSON with the same "n". An answer has what
`rbd --format json` would print of the keys that rbd_output.rs reads, or the number of an error. The layouts are those of librbd.h.
"""
# Python 3.6 needs the types of `typing`.
# ruff: noqa: UP006, UP035, UP045
import ctypes as c
import errno
import json
import os
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from typing import Any, Callable, Dict, List, Optional

from objects import (
    CephError,
    Request,
    ask_monitor,
    check,
    connect,
    open_pool,
    ping,
    range_sums,
    sums,
)

RENEW_SECONDS = 60  # A key that was revoked, or a file that leads elsewhere, shows after this time.
OPERATION_SECONDS = 30
FEATURES = {"striping": 2, "exclusive-lock": 4, "object-map": 8, "non-primary": 1024}
STATUSES = "unknown", "error", "syncing", "starting_replay", "replaying", "stopping_replay", "stopped"
MIRROR_NAMESPACE, MIRRORING_DISABLED = 3, 2
TEXT, U64 = c.c_char_p, c.c_uint64
rados, rbd = c.CDLL("librados.so.2"), c.CDLL("librbd.so.1")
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


class Cluster:
    """A connection. It is closed when its last request has ended."""

    def __init__(self) -> None:
        self.handle = c.c_void_p()
        self.handle = connect(rados, sys.argv[1:], OPERATION_SECONDS)

    def __del__(self) -> None:
        if self.handle:
            rados.rados_shutdown(self.handle)


class Reading(ExitStack):
    """One request. It opens pool and image anew, so that nothing is answered from a cache."""

    def __init__(self, cluster: Cluster, request: Request) -> None:
        super().__init__()
        self.cluster, self.request = cluster, request

    def pool(self, name: Optional[str] = None) -> c.c_void_p:
        io = open_pool(rados, self.cluster.handle, name or self.request["pool"], self.request["namespace"])
        self.callback(rados.rados_ioctx_destroy, io)
        return io

    def image(self) -> c.c_void_p:
        image = c.c_void_p()
        check(rbd.rbd_open_read_only(self.pool(), self.request["image"].encode(), c.byref(image), None), "open the image")
        self.callback(rbd.rbd_close, image)
        return image

    def header(self, io: c.c_void_p) -> bytes:
        header = f"rbd_header.{self.request['id']}".encode()
        check(rados.rados_stat(io, header, None, None), "find the image that rbd shows")
        return header

    def ask_monitor(self, command: Dict[str, str]) -> str:
        return ask_monitor(rados, self.cluster.handle, dict(command, format="json"), command["prefix"]).decode()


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


def images(reading: Reading) -> List[str]:
    count = c.c_size_t(1024)
    names, _ = listed(rbd.rbd_list2, Name, reading.pool(), count)
    reading.callback(rbd.rbd_image_spec_list_cleanup, names, count)
    return [one.name.decode() for one in names[:count.value]]


def info(reading: Reading) -> Dict[str, Any]:
    image = reading.image()
    stat, features = filled(rbd.rbd_stat, Stat, image, sized=True), filled(rbd.rbd_get_features, U64, image).value
    found = {
        "id": text(rbd.rbd_get_id, image), "size": stat.size, "objects": stat.objects, "object_size": stat.object_size,
        "block_name_prefix": text(rbd.rbd_get_block_name_prefix, image),
        "features": [name for name, bit in FEATURES.items() if features & bit],
        "create_timestamp": date(filled(rbd.rbd_get_create_timestamp, Time, image)),
    }
    data_pool = rbd.rbd_get_data_pool_id(image)
    if data_pool != rados.rados_ioctx_get_id(reading.pool()):
        found["data_pool"] = text(rados.rados_pool_reverse_lookup, reading.cluster.handle, c.c_int64(data_pool))
    parent, snapshot = Parent(), ParentSnapshot()
    result = rbd.rbd_get_parent(image, c.byref(parent), c.byref(snapshot))
    if result != -errno.ENOENT:
        check(result, "read the parent")
        rbd.rbd_linked_image_spec_cleanup(c.byref(parent))
        rbd.rbd_snap_spec_cleanup(c.byref(snapshot))
        found["parent"] = {}
    mirroring = filled(rbd.rbd_mirror_image_get_info, Mirroring, image, sized=True)
    reading.callback(rbd.rbd_mirror_image_get_info_cleanup, c.byref(mirroring))
    if mirroring.state != MIRRORING_DISABLED:
        found["mirroring"] = {
            "mode": ("journal", "snapshot")[filled(rbd.rbd_mirror_image_get_mode, c.c_int, image).value],
            "state": {0: "disabling", 1: "enabled"}[mirroring.state],
            "global_id": mirroring.global_id.decode(), "primary": mirroring.primary,
        }
    return found


def snapshots(reading: Reading) -> List[Dict[str, Any]]:
    image = reading.image()
    found, count = listed(rbd.rbd_snap_list, Snapshot, image, c.c_int(256))
    reading.callback(rbd.rbd_snap_list_end, found)

    def namespace(number: c.c_uint64) -> Dict[str, Any]:
        if filled(rbd.rbd_snap_get_namespace_type, c.c_int, image, number).value != MIRROR_NAMESPACE:
            return {"type": "other"}
        of = filled(rbd.rbd_snap_get_mirror_namespace, MirrorSnapshot, image, number, sized=True)
        reading.callback(rbd.rbd_snap_mirror_namespace_cleanup, c.byref(of), c.c_size_t(c.sizeof(of)))
        peers: List[bytes] = []
        for _ in range(of.peers):
            peers.append(c.string_at(of.uuids + sum(len(one) + 1 for one in peers)))
        copy = {"primary_mirror_uuid": of.primary.decode(), "primary_snap_id": of.source, "last_copied_object_number": of.copied}
        state = ("primary", "demoted", "non-primary", "demoted")[of.state]
        return dict(copy if of.state > 1 else {}, type="mirror", state=state, complete=of.complete,
                    mirror_peer_uuids=[one.decode() for one in peers])

    return [{"id": one.id, "name": one.name.decode(), "size": one.size, "namespace": namespace(U64(one.id)),
             "timestamp": date(filled(rbd.rbd_snap_get_timestamp, Time, image, U64(one.id)))} for one in found[:count]]


def status(reading: Reading) -> Dict[str, Any]:
    found = filled(rbd.rbd_mirror_image_get_global_status, Status, reading.image(), sized=True)
    reading.callback(rbd.rbd_mirror_image_global_status_cleanup, c.byref(found))
    if found.mirroring.state == MIRRORING_DISABLED:
        raise CephError(errno.EINVAL, "read the status of an image that is not mirrored")
    # While rbd-mirror runs, `rbd` asks for the daemons too, and so shows a user who lacks that right. Only a manager answers that.
    is_up = any(one.up and not one.uuid for one in found.sites[:found.count])
    reading.ask_monitor({"prefix": "service dump" if is_up else "fsid"})
    sites = {one.uuid: {"state": ("up+" if one.up else "down+") + STATUSES[one.state], "description": one.description.decode()}
             for one in found.sites[:found.count]}
    return dict(sites.pop(b"", {"state": "down+unknown", "description": "status not found"}), peer_sites=list(sites.values()))


def watchers(reading: Reading) -> Dict[str, Any]:
    count = c.c_size_t(64)
    found, _ = listed(rbd.rbd_watchers_list, Watcher, reading.image(), count)
    reading.callback(rbd.rbd_watchers_list_cleanup, found, count)
    return {"watchers": [{"address": one.address.decode(), "client": one.client, "cookie": one.cookie} for one in found[:count.value]]}


def metadata(reading: Reading) -> str:
    def get(image: c.c_void_p, value: Any, length: Any) -> Any:
        return rbd.rbd_metadata_get(image, reading.request["key"].encode(), value, length)

    return str(listed(get, c.c_char, reading.image(), c.c_size_t(4096))[0].value.decode())


def checksums(reading: Reading) -> List[Any]:
    reading.header(reading.pool())
    return (range_sums if reading.request["op"] == "range_sums" else sums)(rados, reading.pool(reading.request["data_pool"]), reading.request)


def clients(reading: Reading) -> Dict[str, Any]:
    io = reading.pool()
    return ping(rados, io, reading.header(io), reading.request)


READINGS: Dict[str, Callable[[Reading], Any]] = {
    "images": images, "info": info, "snapshots": snapshots, "status": status, "watchers": watchers, "metadata": metadata,
    "sums": checksums, "block_sums": checksums, "range_sums": checksums, "ping": clients,
    "monitor": lambda reading: reading.ask_monitor(reading.request["command"]),
}


def serve() -> None:
    """It ends with its input, or when it cannot connect again."""
    current, output = [Cluster()], threading.Lock()

    def renew() -> None:
        while True:
            time.sleep(RENEW_SECONDS)
            try:
                current[0] = Cluster()
            except CephError as error:
                print(error, file=sys.stderr, flush=True)
                os._exit(error.code)

    def answer(request: Request) -> None:
        try:
            with Reading(Cluster() if request.get("as_new_client") else current[0], request) as reading:
                found = READINGS[request["op"]](reading)
            result: Dict[str, Any] = {"out": found if isinstance(found, str) else json.dumps(found)}
        except Exception as error:  # noqa: BLE001 The daemon then runs `rbd`, whose message it shows.
            result = {"error": getattr(error, "code", errno.EPROTO), "why": repr(error)}
        with output:
            print(json.dumps(dict(result, n=request.get("n", 0))), flush=True)

    threading.Thread(target=renew, daemon=True).start()
    threads = ThreadPoolExecutor(64)
    for line in sys.stdin:
        threads.submit(answer, json.loads(line))
    os._exit(0)
