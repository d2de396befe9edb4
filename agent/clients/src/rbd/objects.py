"""What no program of Ceph can do with an RBD image: checksums, parts of it, changes in steps, and writes that can be revoked.

    python3 -c PROGRAM [OPTIONS OF rbd] REQUEST

REQUEST and all answers but those of an export and a write are JSON; objects.rs has their types. Like rbd, it exits with the number of the error.
It needs Python 3.6, librados and librbd, which the program `ceph` needs too.
"""
# Python 3.6 needs the types of `typing`.
# ruff: noqa: UP006, UP035, UP045
import ctypes as c
import errno
import json
import os
import shlex
import struct
import sys
import time
from collections import deque
from concurrent.futures import ThreadPoolExecutor
from typing import Any, Callable, Deque, Dict, Iterable, Iterator, List, Optional, Tuple

BLOCK = 4096  # The smallest range that a file system discards.
PIECE = 65536  # Small enough that Nexus seldom writes into it between our read and our write.
SECTOR = 512  # The client of Ceph 16 compares and writes no more at once.
ABSENT_COST = 65536  # What a missing object counts as, for the rate limit.
IN_FLIGHT = 10  # The objects that an export reads at once, as rbd does.
WRITES = 64  # The writes under way, each of at most 1 MiB. That fills 10 Gbit/s at 50 ms.
DIFF = b"rbd diff v1\n"
SLICE = 4096  # The objects that a scan asks in one call of librbd, 128 at a time.
BLOCKED_SECONDS = 365 * 86400  # A machine that is suspended may resume at any time.
ATTEMPT, WRITER = b"understudy.attempt", b"understudy.writer"  # Attributes of the image's header object.
XXHASH64, EQUALS = 1, 1
PRIMES = (0x9E3779B185EBCA87, 0xC2B2AE3D27D4EB4F, 0x165667B19E3779F9, 0x85EBCA77C2B2AE63)
MASK = 2**64 - 1
Request = Dict[str, Any]


class CephError(Exception):
    def __init__(self, code: int, what: str) -> None:
        super().__init__(f"failed to {what}: ({code}) {os.strerror(code)}")
        self.code = code


def check(result: int, what: str) -> int:
    if result < 0:
        raise CephError(-result, what)
    return result


def connect(rados: Any, options: List[str], timeout: int) -> c.c_void_p:
    """Logs in as rbd would. librados leaves the user, the cluster and the file to its caller."""
    name, cluster, conf, others = "client.admin", "ceph", None, ["rbd"]
    words = iter(shlex.split(os.environ.get("CEPH_ARGS", "")) + options)
    for word in words:
        key, equals, value = word.partition("=")
        if key not in ("--id", "--user", "-i", "--name", "-n", "--cluster", "--conf", "-c"):
            others.append(word)
            continue
        value = value if equals else next(words, "")
        if key in ("--name", "-n"):
            name = value
        elif key == "--cluster":
            cluster = value
        elif key in ("--conf", "-c"):
            conf = os.fsencode(value)
        else:
            name = "client." + value
    handle = c.c_void_p()
    check(rados.rados_create2(c.byref(handle), cluster.encode(), name.encode(), c.c_uint64(0)), "start librados")
    read = rados.rados_conf_read_file(handle, conf)
    check(read if conf else 0, "read the configuration")
    rados.rados_conf_parse_env(handle, b"")  # for CEPH_KEYRING
    others += [f"--{key}={timeout}" for key in ("client-mount-timeout", "rados-mon-op-timeout", "rados-osd-op-timeout")]
    others += ["--rbd-concurrent-management-ops=128", "--rbd-cache=false", "--log-to-stderr=false", "--err-to-stderr=false"]
    argv = (c.c_char_p * len(others))(*map(os.fsencode, others))
    check(rados.rados_conf_parse_argv(handle, len(others), argv), "read the options")
    check(rados.rados_connect(handle), "connect to the cluster")
    return handle


def open_pool(rados: Any, cluster: c.c_void_p, pool: str, namespace: str) -> c.c_void_p:
    io = c.c_void_p()
    check(rados.rados_ioctx_create(cluster, pool.encode(), c.byref(io)), "open pool " + pool)
    rados.rados_ioctx_set_namespace(io, namespace.encode())
    return io


def paced(work: Callable[[int], Tuple[Any, int]], items: Iterable[int], request: Request) -> Iterator[Any]:
    """The results of `work` for the first items, as many as time and rate allow. `work` also returns the bytes that it has read."""
    began, spent, width, left = time.monotonic(), 0, 4, iter(items)
    with ThreadPoolExecutor(64) as threads:
        while time.monotonic() - began < request["seconds"]:
            group = [item for _, item in zip(range(width), left)]
            if not group:
                return
            results = list(threads.map(work, group))
            yield from (result for result, _ in results)
            cost = sum(max(read, ABSENT_COST) for _, read in results)
            spent += cost
            # About 16 MiB are in flight, which fills a long link.
            width = max(4, min(64, 2 * width, (16 << 20) * len(group) // cost))
            time.sleep(max(0, began + spent / request["bytes_per_second"] - time.monotonic()))


def xxhash64(block: bytes) -> int:
    """XXH64 with the seed 0, of a multiple of 32 bytes: https://xxhash.com/doc/ has the specification."""
    def rotate(value: int, bits: int) -> int:
        return ((value << bits) | (value >> (64 - bits))) & MASK

    def mix(lane: int, word: int) -> int:
        return rotate((lane + word * PRIMES[1]) & MASK, 31) * PRIMES[0] & MASK

    lanes = [(PRIMES[0] + PRIMES[1]) & MASK, PRIMES[1], 0, -PRIMES[0] & MASK]
    for words in struct.iter_unpack("<4Q", block):
        lanes = [mix(lane, word) for lane, word in zip(lanes, words)]
    total = sum(rotate(lane, bits) for lane, bits in zip(lanes, (1, 7, 12, 18))) & MASK
    for lane in lanes:
        total = ((total ^ mix(0, lane)) * PRIMES[0] + PRIMES[3]) & MASK
    total = (total + len(block)) & MASK
    for shift, prime in (33, PRIMES[1]), (29, PRIMES[2]):
        total = (total ^ (total >> shift)) * prime & MASK
    return total ^ (total >> 32)


def by_osd(rados: Any, io: c.c_void_p, name: bytes, offset: int, length: int, chunk: int) -> List[int]:
    """The sum of each chunk of an object. A length of 0 is the whole object, and a chunk of 0 the whole length."""
    count = length // chunk if chunk else 1
    out = c.create_string_buffer(4 + 8 * count)
    sizes = c.c_size_t(length), c.c_uint64(offset), c.c_size_t(chunk)
    check(rados.rados_checksum(io, name, XXHASH64, bytes(8), c.c_size_t(8), *sizes, out, c.c_size_t(len(out))), "checksum an object")
    return list(struct.unpack_from(f"<{count}Q", out, 4))


def range_sums(rados: Any, io: c.c_void_p, request: Request) -> List[Optional[int]]:
    """One sum for each range of bytes, which lies within one object. An object that does not exist has none."""
    def of_range(one: List[int]) -> Optional[int]:
        number, offset = divmod(one[0], request["object_bytes"])
        try:
            return by_osd(rados, io, f"{request['prefix']}.{number:016x}".encode(), offset, one[1] - one[0], 0)[0]
        except CephError as error:
            if error.code != errno.ENOENT:
                raise
            return None

    with ThreadPoolExecutor(WRITES) as threads:
        return list(threads.map(of_range, request["ranges"]))


def sums(rados: Any, io: c.c_void_p, request: Request) -> List[List[int]]:
    """For each object one sum, or one for each block with 0 for zeros. An object that does not exist has none."""
    if request["snapshot"] is not None:
        rados.rados_ioctx_snap_set_read(io, c.c_uint64(request["snapshot"]))
    zeros = xxhash64(bytes(BLOCK))

    def of_blocks(name: bytes) -> List[int]:
        size = c.c_uint64()
        check(rados.rados_stat(io, name, c.byref(size), None), "read the size of an object")
        aligned = size.value - size.value % BLOCK
        found = by_osd(rados, io, name, 0, aligned, BLOCK) if aligned else []
        if aligned < size.value:
            # The OSD does not fill a last block up with zeros.
            tail = c.create_string_buffer(BLOCK)
            check(rados.rados_read(io, name, tail, c.c_size_t(BLOCK), c.c_uint64(aligned)), "read an object")
            found.append(xxhash64(tail.raw))
        return [0 if one == zeros else one for one in found]

    def of_object(number: int) -> Tuple[List[int], int]:
        name = f"{request['prefix']}.{number:016x}".encode()
        try:
            return of_blocks(name) if request["op"] == "block_sums" else by_osd(rados, io, name, 0, 0, 0), request["object_bytes"]
        except CephError as error:
            if error.code != errno.ENOENT:
                raise
            return [], 0

    return list(paced(of_object, (number for first, end in request["ranges"] for number in range(first, end)), request))


def rewrite(io: c.c_void_p, request: Request) -> Dict[str, int]:
    """Writes ranges of bytes again. The OSD compares and writes in one operation, so a write of another client is never undone."""
    rbd, image, unit = c.CDLL("librbd.so.1"), c.c_void_p(), [PIECE]
    check(rbd.rbd_open_by_id(io, request["id"].encode(), c.byref(image), None), "open the image")

    def write_again(offset: int, data: bytes) -> int:
        place = c.c_uint64(offset), c.c_size_t(len(data))
        return int(rbd.rbd_compare_and_write(image, *place, data, data, c.byref(c.c_uint64()), 0))

    def of_piece(offset: int) -> Tuple[Tuple[int, int], int]:
        end = min(offset + PIECE, offset - offset % request["object_bytes"] + request["object_bytes"])
        at = offset
        for _ in range(100):
            buffer = c.create_string_buffer(end - at)
            length = check(rbd.rbd_read(image, c.c_uint64(at), c.c_size_t(end - at), buffer), "read the image")
            data, size, result = buffer.raw[:length], unit[0], 0
            if not any(data):
                return (end, at - offset), at - offset
            while data and result >= 0:
                result = write_again(at, data[:size])
                if result >= 0:
                    at, data = at + len(data[:size]), data[size:]
            if not data:
                return (end, at - offset), at - offset
            if result == -errno.EINVAL and size != SECTOR:
                unit[0] = SECTOR
            elif result != -errno.EILSEQ:
                check(result, "write the image")
        raise CephError(errno.EBUSY, f"write at {at}, which changes all the time")

    step = min(PIECE, request["object_bytes"])
    try:
        done = list(paced(of_piece, (at for first, end in request["ranges"] for at in range(first, end, step)), request))
    finally:
        # This gives the image's lock back.
        rbd.rbd_close(image)
    return {"until": done[-1][0] if done else 0, "written": sum(written for _, written in done)}


def open_to_read(rbd: Any, io: c.c_void_p, request: Request) -> c.c_void_p:
    image, at = c.c_void_p(), request["at"] and request["at"].encode()
    check(rbd.rbd_open_by_id_read_only(io, request["id"].encode(), c.byref(image), at), "open the image")
    return image


def diff(rbd: Any, image: c.c_void_p, since: Optional[str], first: int, end: int) -> List[Tuple[int, int]]:
    """The ranges of bytes between two offsets that have changed since a snapshot, or else were ever written, in order."""
    found: List[Tuple[int, int]] = []

    def add(offset: int, length: int, _exists: int, _argument: int) -> int:
        found.append((max(offset, first), min(offset + length, end)))
        return 0

    callback = c.CFUNCTYPE(c.c_int, c.c_uint64, c.c_size_t, c.c_int, c.c_void_p)(add)
    place = c.c_uint64(first), c.c_uint64(end - first)
    check(rbd.rbd_diff_iterate2(image, since and since.encode(), *place, c.c_uint8(1), c.c_uint8(0), callback, None), "list the changes")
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


def scan(io: c.c_void_p, request: Request) -> Dict[str, Any]:
    """What `rbd diff` would print from an offset on, as far as the time allows."""
    rbd, size, step, began = c.CDLL("librbd.so.1"), c.c_uint64(), request["object_bytes"], time.monotonic()
    image, at = open_to_read(rbd, io, request), request["ranges"][0][0]
    found: List[Tuple[int, int]] = []
    try:
        check(rbd.rbd_get_size(image, c.byref(size)), "read the size")
        while at < size.value and time.monotonic() - began < request["seconds"]:
            end = min(at + SLICE * step, size.value)
            some = diff(rbd, image, request["since"], at, end)
            # Whole objects keep the list short.
            if len(some) > 2 * SLICE:
                some = merged(((start - start % step, min(stop + -stop % step, end)) for start, stop in some), 0)
            found += some
            at = end
    finally:
        rbd.rbd_close(image)
    return {"extents": as_extents(found), "next": at if at < size.value else None}


def ask_monitor(rados: Any, cluster: c.c_void_p, command: Dict[str, Any], what: str) -> bytes:
    words, out, length = (c.c_char_p * 1)(json.dumps(command).encode()), c.c_void_p(), c.c_size_t()
    check(rados.rados_mon_command(cluster, words, c.c_size_t(1), b"", c.c_size_t(0), c.byref(out), c.byref(length), None, None), what)
    return taken(rados, out, length)


def taken(rados: Any, buffer: c.c_void_p, length: c.c_size_t) -> bytes:
    """The content of a buffer that librados has allocated, which is freed."""
    content = c.string_at(buffer, length.value)
    rados.rados_buffer_free(buffer)
    return content


def has_cache_tier(rados: Any, cluster: c.c_void_p, pool: str) -> bool:
    pools = ask_monitor(rados, cluster, {"prefix": "osd pool ls", "detail": "detail", "format": "json"}, "list the pools")
    return any(one["tiers"] for one in json.loads(pools) if one["pool_name"] == pool)


def own_objects(rados: Any, data: c.c_void_p, prefix: bytes, seconds: float) -> List[int]:
    """The numbers of the objects with this prefix. One request lists a thousand names of the pool."""
    listing, name, deadline = c.c_void_p(), c.c_char_p(), time.monotonic() + seconds
    found: List[int] = []
    check(rados.rados_nobjects_list_open(data, c.byref(listing)), "list the objects")
    while time.monotonic() < deadline:
        result = rados.rados_nobjects_list_next(listing, c.byref(name), None, None)
        if result == -errno.ENOENT:
            return sorted(found)
        check(result, "list the objects")
        if name.value and name.value.startswith(prefix):
            found.append(int(name.value[len(prefix):], 16))
    raise CephError(errno.ETIMEDOUT, "list the objects")


def changes(rados: Any, io: c.c_void_p, data: c.c_void_p, request: Request) -> List[Dict[str, int]]:
    """What `rbd diff` would print for a clone. Only objects that it has can have changed, as long as its parent is behind all of it:
    a discard then leaves an empty object, where it would otherwise remove it."""
    rbd, size, overlap, step = c.CDLL("librbd.so.1"), c.c_uint64(), c.c_uint64(), request["object_bytes"]
    image = open_to_read(rbd, io, request)
    try:
        check(rbd.rbd_get_size(image, c.byref(size)), "read the size")
        check(rbd.rbd_get_overlap(image, c.byref(overlap)), "read the size of the parent")
        if overlap.value < size.value:
            raise CephError(errno.ENOTSUP, "list a clone that was expanded or flattened")
        numbers = own_objects(rados, data, request["prefix"].encode() + b".", request["seconds"])
        owned = merged(((n * step, min((n + 1) * step, size.value)) for n in numbers if n * step < size.value), 0)
        with ThreadPoolExecutor(IN_FLIGHT) as threads:
            found = list(threads.map(lambda one: diff(rbd, image, request["since"], *one), owned))
    finally:
        rbd.rbd_close(image)
    return as_extents(one for some in found for one in some)


def export(io: c.c_void_p, request: Request) -> None:
    """Prints what `rbd export-diff` would, but only within ranges of bytes. Without `since` it prints all their bytes."""
    rbd, size, since = c.CDLL("librbd.so.1"), request["object_bytes"], request["since"]
    image = open_to_read(rbd, io, request)

    def records(first: int, end: int) -> bytes:
        parts = []
        # Each read takes a round trip, so neighbours are read together.
        for start, stop in merged(diff(rbd, image, since, first, end), PIECE) if since else [(first, end)]:
            buffer = c.create_string_buffer(stop - start)
            length = check(rbd.rbd_read(image, c.c_uint64(start), c.c_size_t(stop - start), buffer), "read the image")
            if length != stop - start:
                raise CephError(errno.ERANGE, f"read up to {stop}")
            parts += [struct.pack("<cQQ", b"w", start, length), buffer.raw]
        return b"".join(parts)

    out = sys.stdout.buffer
    out.write(DIFF)
    waiting: Deque[Any] = deque()
    with ThreadPoolExecutor(IN_FLIGHT) as threads:
        for first, end in request["ranges"]:
            for start in range(first - first % size, end, size):
                waiting.append(threads.submit(records, max(start, first), min(start + size, end)))
                if len(waiting) > IN_FLIGHT:
                    out.write(waiting.popleft().result())
        while waiting:
            out.write(waiting.popleft().result())
    out.write(b"e")
    out.flush()
    rbd.rbd_close(image)
    # `kubectl exec` loses the output that a slow reader has not taken when its program ends.
    sys.stdin.read()


def lock_owner(rados: Any, io: c.c_void_p, header: bytes) -> Optional[int]:
    """The number of the client that has the image's exclusive lock."""
    fields = [(c.create_string_buffer(BLOCK), c.c_size_t(BLOCK)) for _ in ("tag", "clients", "cookies", "addresses")]
    arguments = [one for text, length in fields for one in (text, c.byref(length))]
    count = check(rados.rados_list_lockers(io, header, b"rbd_lock", c.byref(c.c_int()), *arguments), "read the lock")
    return int(fields[1][0].value.split(b".")[1]) if count else None


def ping(rados: Any, io: c.c_void_p, header: bytes, request: Request) -> Dict[str, Any]:
    """Which watchers answer a notification. An empty one only makes them read the header again."""
    owner, out, length = lock_owner(rados, io, header), c.c_void_p(), c.c_size_t()
    sent = rados.rados_notify2(io, header, b"", 0, c.c_uint64(int(1000 * request["seconds"])), c.byref(out), c.byref(length))
    check(0 if length.value else sent, "notify the watchers")
    reply, at = taken(rados, out, length), 0
    found: Dict[str, Any] = {"answered": [], "silent": []}
    for group, layout in ("answered", "<QQI"), ("silent", "<QQ"):
        (count,), at = struct.unpack_from("<I", reply, at), at + 4
        for _ in range(count):
            client, cookie, *payload = struct.unpack_from(layout, reply, at)
            found[group].append({"client": client, "cookie": cookie})
            at += struct.calcsize(layout) + sum(payload)
    return dict(found, lock_owner=owner if owner == lock_owner(rados, io, header) else None)


def set_writer(rados: Any, io: c.c_void_p, header: bytes, attempt: bytes, address: bytes) -> None:
    """In one operation, and only while `attempt` is the newest one."""
    rados.rados_create_write_op.restype = c.c_void_p
    op = c.c_void_p(rados.rados_create_write_op())
    rados.rados_write_op_cmpxattr(op, ATTEMPT, c.c_uint8(EQUALS), attempt, c.c_size_t(len(attempt)))
    rados.rados_write_op_setxattr(op, WRITER, address, c.c_size_t(len(address)))
    check(rados.rados_write_op_operate(op, io, header, None, 0), "write for an attempt that may have been replaced")


def begin(rados: Any, cluster: c.c_void_p, io: c.c_void_p, header: bytes, request: Request) -> Optional[str]:
    """Ends all earlier attempts to write. A writer that has not begun is refused from now on, and one that has is blocklisted."""
    attempt, buffer = request["attempt"].encode(), c.create_string_buffer(BLOCK)
    check(rados.rados_setxattr(io, header, ATTEMPT, attempt, c.c_size_t(len(attempt))), "begin an attempt")
    read = rados.rados_getxattr(io, header, WRITER, buffer, c.c_size_t(BLOCK))
    if read == -errno.ENODATA or not check(read, "read the last writer"):
        return None
    address = buffer.value.decode()
    command = {"prefix": "osd blocklist", "blocklistop": "add", "addr": address, "expire": float(BLOCKED_SECONDS)}
    ask_monitor(rados, cluster, command, "blocklist the earlier writer " + address)
    check(rados.rados_wait_for_latest_osdmap(cluster), "read the blocklist")
    set_writer(rados, io, header, attempt, b"")
    return address


def pieces() -> Iterator[Optional[Tuple[int, bytes]]]:
    """The offset and the bytes of each write in the diffs on the standard input, and None at the end of each diff."""
    def read(length: int) -> bytes:
        data = sys.stdin.buffer.read(length)
        check(0 if len(data) == length else -errno.EPIPE, "read all of the input")
        return data

    for start in iter(lambda: sys.stdin.buffer.read(len(DIFF)), b""):
        check(0 if start == DIFF else -errno.EINVAL, "read the input")
        for tag in iter(lambda: read(1), b"e"):
            check(0 if tag == b"w" else -errno.EINVAL, "read the input")
            offset, length = struct.unpack("<QQ", read(16))
            yield offset, read(length)
        yield None


def write(rados: Any, cluster: c.c_void_p, io: c.c_void_p, header: bytes, request: Request) -> None:
    """Does what `rbd import-diff` would with each diff on the standard input, and prints a dot for each one that is stored.
    First it leaves its address for the next `begin`."""
    rbd, image, own, attempt = c.CDLL("librbd.so.1"), c.c_void_p(), c.c_char_p(), request["attempt"].encode()
    check(rados.rados_getaddrs(cluster, c.byref(own)), "read our address")
    set_writer(rados, io, header, attempt, own.value or b"")
    check(rbd.rbd_open_by_id(io, request["id"].encode(), c.byref(image), None), "open the image")

    def of_piece(piece: Tuple[int, bytes]) -> None:
        offset, data = piece
        written = rbd.rbd_write(image, c.c_uint64(offset), c.c_size_t(len(data)), data)
        check(written if written < 0 or written == len(data) else -errno.ERANGE, "write the image")

    def confirm(earlier: List[Any]) -> None:
        for one in earlier:
            one.result()
        # The settings of an image can give it a cache.
        check(rbd.rbd_flush(image), "flush the image")
        os.write(1, b".")

    waiting: Deque[Any] = deque()
    try:
        with ThreadPoolExecutor(WRITES) as threads:
            for piece in pieces():
                waiting.append(threads.submit(of_piece, piece) if piece else threads.submit(confirm, list(waiting)))
                if len(waiting) >= WRITES:
                    waiting.popleft().result()
            for one in waiting:
                one.result()
    finally:
        rbd.rbd_close(image)
    set_writer(rados, io, header, attempt, b"")


def main() -> None:
    request = json.loads(sys.argv[-1])
    rados = c.CDLL("librados.so.2")
    cluster = connect(rados, sys.argv[1:-1], request["timeout"])
    try:
        io = open_pool(rados, cluster, request["pool"], request["namespace"])
        # In another cluster every object would be missing, which looks like an empty image.
        header = ("rbd_header." + request["id"]).encode()
        check(rados.rados_stat(io, header, None, None), "find the image that rbd shows")
        data_pool = request["data_pool"] or request["pool"]
        data = open_pool(rados, cluster, data_pool, request["namespace"])
        if request["op"] == "rewrite":
            json.dump(rewrite(io, request), sys.stdout)
        elif request["op"] == "ping":
            json.dump(ping(rados, io, header, request), sys.stdout)
        elif request["op"] == "begin":
            json.dump(begin(rados, cluster, io, header, request), sys.stdout)
        elif request["op"] == "write":
            write(rados, cluster, io, header, request)
        elif request["op"] == "export":
            export(io, request)
        elif request["op"] == "scan":
            json.dump(scan(io, request), sys.stdout)
        elif request["op"] == "changes":
            if has_cache_tier(rados, cluster, data_pool):
                raise CephError(errno.ENOTSUP, "list a pool whose cache tier hides objects")
            json.dump(changes(rados, io, data, request), sys.stdout)
        elif request["op"] == "range_sums":
            json.dump(range_sums(rados, data, request), sys.stdout)
        else:
            json.dump(sums(rados, data, request), sys.stdout)
    finally:
        rados.rados_shutdown(cluster)


if __name__ == "__main__":
    try:
        main()
    except (CephError, OSError) as failure:
        print(failure, file=sys.stderr)
        sys.exit(failure.code if isinstance(failure, CephError) else 1)
