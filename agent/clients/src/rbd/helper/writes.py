"""The requests that change an image. Those of an attempt land only until the next one begins."""
# Python 3.6 needs the types of `typing`.
# ruff: noqa: UP006, UP035, UP045
import ctypes as c
import errno
import os
import struct
import sys
from typing import Any, Dict, Iterator, List, Optional, Tuple

from blocks import DIFF
from cluster import CephError, Scope, check, rados, rbd
from window import MANY, WIDTH, Window, paced

PIECE = 65536  # Small enough that Nexus seldom writes into it between our read and our write.
SECTOR = 512  # The client of Ceph 16 compares and writes no more at once.
BLOCKED_SECONDS = 365 * 86400  # A machine that is suspended may resume at any time.
ATTEMPT, WRITER = b"understudy.attempt", b"understudy.writer"  # Attributes of the image's header object.
EQUALS = 1
under_way = Window()
opened: List[Tuple[Scope, c.c_void_p]] = []  # The image of the attempt, while it is open.


def set_writer(scope: Scope, address: bytes) -> None:
    """In one operation, and only while the attempt is the newest one."""
    rados.rados_create_write_op.restype = c.c_void_p
    op, attempt = c.c_void_p(rados.rados_create_write_op()), scope.request["attempt"].encode()
    rados.rados_write_op_cmpxattr(op, ATTEMPT, c.c_uint8(EQUALS), attempt, c.c_size_t(len(attempt)))
    rados.rados_write_op_setxattr(op, WRITER, address, c.c_size_t(len(address)))
    check(rados.rados_write_op_operate(op, scope.pool(), scope.header, None, 0), "write for an attempt that may have been replaced")


def begin(scope: Scope) -> Optional[str]:
    """Ends all earlier attempts. A writer that has the image closed is refused from now on, and one that has it open is blocklisted."""
    io, attempt, buffer = scope.header_pool(), scope.request["attempt"].encode(), c.create_string_buffer(4096)
    check(rados.rados_setxattr(io, scope.header, ATTEMPT, attempt, c.c_size_t(len(attempt))), "begin an attempt")
    read = rados.rados_getxattr(io, scope.header, WRITER, buffer, c.c_size_t(len(buffer)))
    if read == -errno.ENODATA or not check(read, "read the last writer"):
        return None
    address = buffer.value.decode()
    scope.cluster.ask_monitor({"prefix": "osd blocklist", "blocklistop": "add", "addr": address, "expire": float(BLOCKED_SECONDS)})
    check(rados.rados_wait_for_latest_osdmap(scope.cluster.handle), "read the blocklist")
    set_writer(scope, b"")
    return address


def image_of(scope: Scope) -> c.c_void_p:
    """Before the image is opened, it gets our address for the next `begin`."""
    if not opened:
        own, kept = c.c_char_p(), Scope(scope.cluster, scope.request)
        check(rados.rados_getaddrs(scope.cluster.handle, c.byref(own)), "read our address")
        set_writer(scope, own.value or b"")
        opened.append((kept, kept.image(to_write=True)))
    return opened[0][1]


def open_image(scope: Scope) -> None:
    image_of(scope)


def close_image(scope: Scope) -> None:
    if opened:
        opened.pop()[0].close()
        set_writer(scope, b"")


def give_up() -> None:
    """Gives the image's lock back. Our address stays, because a write that has timed out may still land."""
    under_way.shutdown()
    if opened:
        opened.pop()[0].close()


def pieces() -> Iterator[Tuple[int, bytes]]:
    """The offset and the bytes of each write in the next diff on the standard input."""
    def read(length: int) -> bytes:
        data = sys.stdin.buffer.read(length)
        check(0 if len(data) == length else -errno.EPIPE, "read all of the input")
        return data

    check(0 if read(len(DIFF)) == DIFF else -errno.EINVAL, "read the input")
    for tag in iter(lambda: read(1), b"e"):
        check(0 if tag == b"w" else -errno.EINVAL, "read the input")
        offset, length = struct.unpack("<QQ", read(16))
        yield offset, read(length)


def write(scope: Scope) -> None:
    """Does what `rbd import-diff` would. It returns early, and answers when the diff is stored."""
    image = image_of(scope)

    def of_piece(piece: Tuple[int, bytes]) -> None:
        offset, data = piece
        written = rbd.rbd_write(image, c.c_uint64(offset), c.c_size_t(len(data)), data)
        check(written if written < 0 or written == len(data) else -errno.ERANGE, "write the image")

    def confirm(earlier: List[Any]) -> None:
        for one in earlier:
            one.result()
        # The settings of an image can give it a cache.
        check(rbd.rbd_flush(image), "flush the image")
        os.write(1, b"null\n")

    for piece in pieces():
        under_way.width = MANY if len(piece[1]) <= PIECE else WIDTH
        under_way.add(of_piece, piece)
    under_way.add(confirm, list(under_way.waiting))


def remove_metadata(scope: Scope) -> None:
    result = rbd.rbd_metadata_remove(image_of(scope), scope.request["key"].encode())
    check(0 if result == -errno.ENOENT else result, "remove the metadata")


def take_snapshot(scope: Scope) -> None:
    check(rbd.rbd_snap_create(image_of(scope), scope.request["name"].encode()), "take the snapshot")


def rewrite(scope: Scope) -> Dict[str, int]:
    """Writes ranges of bytes again. The OSD compares and writes in one operation, so a write of another client is never undone."""
    image, request = scope.image(to_write=True), scope.request
    # librbd aborts if the position of a difference plus the length is more than an object.
    unit = [min(PIECE, request["object_bytes"] // 2)]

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
    done = list(paced(of_piece, (at for first, end in request["ranges"] for at in range(first, end, step)), request["pace"]))
    return {"until": done[-1][0] if done else 0, "written": sum(written for _, written in done)}
