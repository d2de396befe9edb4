"""Asks the clients of an image whether they answer."""
# Python 3.6 needs the types of `typing`.
# ruff: noqa: UP006, UP035, UP045
import ctypes as c
import struct
from typing import Any, Dict, Optional

from cluster import Scope, check, rados, taken


def lock_owner(io: c.c_void_p, header: bytes) -> Optional[int]:
    """The number of the client that has the image's exclusive lock."""
    fields = [(c.create_string_buffer(4096), c.c_size_t(4096)) for _ in ("tag", "clients", "cookies", "addresses")]
    arguments = [one for text, length in fields for one in (text, c.byref(length))]
    count = check(rados.rados_list_lockers(io, header, b"rbd_lock", c.byref(c.c_int()), *arguments), "read the lock")
    return int(fields[1][0].value.split(b".")[1]) if count else None


def ping(scope: Scope) -> Dict[str, Any]:
    """Which watchers answer a notification. An empty one only makes them read the header again."""
    io, header, request = scope.header_pool(), scope.header, scope.request
    owner, out, length = lock_owner(io, header), c.c_void_p(), c.c_size_t()
    sent = rados.rados_notify2(io, header, b"", 0, c.c_uint64(int(1000 * request["seconds"])), c.byref(out), c.byref(length))
    check(0 if length.value else sent, "notify the watchers")
    reply, at = taken(out, length), 0
    found: Dict[str, Any] = {"answered": [], "silent": []}
    for group, layout in ("answered", "<QQI"), ("silent", "<QQ"):
        (count,), at = struct.unpack_from("<I", reply, at), at + 4
        for _ in range(count):
            client, cookie, *payload = struct.unpack_from(layout, reply, at)
            found[group].append({"client": client, "cookie": cookie})
            at += struct.calcsize(layout) + sum(payload)
    return dict(found, lock_owner=owner if owner == lock_owner(io, header) else None)
