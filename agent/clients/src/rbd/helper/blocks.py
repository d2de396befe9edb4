"""Lists the changes of an image, and reads parts of it."""
# Python 3.6 needs the types of `typing`.
# ruff: noqa: UP006, UP035, UP045
import ctypes as c
import errno
import json
import struct
import time
from typing import Any, Dict, Iterable, Iterator, List, Optional, Tuple

from cluster import CephError, Scope, check, rados, rbd
from window import MANY, Window

IN_FLIGHT = 10  # The objects that an export reads at once, as rbd does. Of smaller ranges it reads more.
DIFF = b"rbd diff v1\n"
SLICE = 4096  # The objects that a scan asks in one call of librbd, 128 at a time.
GAP = 65536  # Each read takes a round trip, so changes that are this near are read together.


def diff(image: c.c_void_p, since: Optional[str], first: int, end: int, whole: bool = False) -> List[Tuple[int, int]]:
    """The ranges of bytes between two offsets that have changed since a snapshot, or else were ever written, in order."""
    found: List[Tuple[int, int]] = []

    def add(offset: int, length: int, _exists: int, _argument: int) -> int:
        found.append((max(offset, first), min(offset + length, end)))
        return 0

    callback = c.CFUNCTYPE(c.c_int, c.c_uint64, c.c_size_t, c.c_int, c.c_void_p)(add)
    place = c.c_uint64(first), c.c_uint64(end - first)
    check(rbd.rbd_diff_iterate2(image, since and since.encode(), *place, c.c_uint8(1), c.c_uint8(whole), callback, None), "list the changes")
    return sorted(one for one in found if one[0] < one[1])


def merged(ranges: Iterable[Tuple[int, int]], gap: int) -> List[Tuple[int, int]]:
    """Joins ordered ranges that are at most `gap` apart."""
    joined: List[Tuple[int, int]] = []
    for start, stop in ranges:
        if joined and start <= joined[-1][1] + gap:
            joined[-1] = joined[-1][0], max(stop, joined[-1][1])
        else:
            joined.append((start, stop))
    return joined


def as_extents(ranges: Iterable[Tuple[int, int]]) -> List[Dict[str, int]]:
    return [{"offset": start, "length": stop - start} for start, stop in ranges]


def size_of(image: c.c_void_p) -> int:
    size = c.c_uint64()
    check(rbd.rbd_get_size(image, c.byref(size)), "read the size")
    return size.value


def changed_objects(scope: Scope) -> List[Dict[str, int]]:
    """What `rbd diff --whole-object` would print."""
    image = scope.image()
    return as_extents(merged(diff(image, scope.request["since"], 0, size_of(image), whole=True), 0))


def scan(scope: Scope) -> Dict[str, Any]:
    """What `rbd diff` would print from an offset on, as far as the time allows."""
    image, request, began = scope.image(), scope.request, time.monotonic()
    at, size, step = request["from"], size_of(image), request["object_bytes"]
    found: List[Tuple[int, int]] = []
    while at < size and time.monotonic() - began < request["seconds"]:
        end = min(at + SLICE * step, size)
        some = diff(image, request["since"], at, end)
        # Whole objects keep the list short.
        if len(some) > 2 * SLICE:
            some = merged(((start - start % step, min(stop + -stop % step, end)) for start, stop in some), 0)
        found += some
        at = end
    return {"extents": as_extents(found), "next": at if at < size else None}


def own_objects(scope: Scope) -> List[int]:
    """The numbers of the objects that an image has. One request lists a thousand names of the pool."""
    request, pools = scope.request, json.loads(scope.cluster.ask_monitor({"prefix": "osd pool ls", "detail": "detail"}))
    if any(one["tiers"] for one in pools if one["pool_name"] == (request["data_pool"] or request["pool"])):
        raise CephError(errno.ENOTSUP, "list a pool whose cache tier hides objects")
    listing, name, prefix = c.c_void_p(), c.c_char_p(), request["prefix"].encode() + b"."
    deadline = time.monotonic() + request["seconds"]
    found: List[int] = []
    check(rados.rados_nobjects_list_open(scope.data_pool(), c.byref(listing)), "list the objects")
    scope.callback(rados.rados_nobjects_list_close, listing)
    while time.monotonic() < deadline:
        result = rados.rados_nobjects_list_next(listing, c.byref(name), None, None)
        if result == -errno.ENOENT:
            return sorted(found)
        check(result, "list the objects")
        if name.value and name.value.startswith(prefix):
            found.append(int(name.value[len(prefix):], 16))
    raise CephError(errno.ETIME, "list the objects")


def changes(scope: Scope) -> List[Dict[str, int]]:
    """What `rbd diff` would print for a clone. Only objects that it has can have changed, as long as its parent is behind all of it:
    a discard then leaves an empty object, where it would otherwise remove it."""
    image, overlap, step = scope.image(), c.c_uint64(), scope.request["object_bytes"]
    size = size_of(image)
    check(rbd.rbd_get_overlap(image, c.byref(overlap)), "read the size of the parent")
    if overlap.value < size:
        raise CephError(errno.ENOTSUP, "list a clone that was expanded or flattened")
    owned = merged(((n * step, min((n + 1) * step, size)) for n in own_objects(scope) if n * step < size), 0)
    found = Window(IN_FLIGHT).results(lambda one: diff(image, scope.request["since"], *one), owned)
    return as_extents(one for some in found for one in some)


def export(scope: Scope) -> Iterator[bytes]:
    """What `rbd export-diff` would print, but only within ranges of bytes. Without `since` it has all their bytes."""
    image, size, since = scope.image(), scope.request["object_bytes"], scope.request["since"]

    def records(part: Tuple[int, int]) -> bytes:
        found = []
        for start, stop in merged(diff(image, since, *part), GAP) if since else [part]:
            buffer = c.create_string_buffer(stop - start)
            length = check(rbd.rbd_read(image, c.c_uint64(start), c.c_size_t(stop - start), buffer), "read the image")
            if length != stop - start:
                raise CephError(errno.ERANGE, f"read up to {stop}")
            found += [struct.pack("<cQQ", b"w", start, length), buffer.raw]
        return b"".join(found)

    ranges = scope.request["ranges"]
    parts = ((max(at, first), min(at + size, end)) for first, end in ranges for at in range(first - first % size, end, size))
    yield DIFF
    window = scope.enter_context(Window())
    for first, end in parts:
        window.width = min(MANY, IN_FLIGHT * size // (end - first))
        yield from window.add(records, (first, end))
    yield from window.drain()
    yield b"e"
