"""Checksums that the OSDs compute, so that the data stays at its site."""
# Python 3.6 needs the types of `typing`.
# ruff: noqa: UP006, UP035, UP045
import ctypes as c
import errno
import struct
from itertools import groupby
from typing import List, Optional, Tuple

from cluster import CephError, Scope, check, rados
from window import Window, paced

BLOCK = 4096  # The smallest range that a file system discards.
TOGETHER = 64  # The ranges of an object that one request to its OSD has.
XXHASH64 = 1
PRIMES = (0x9E3779B185EBCA87, 0xC2B2AE3D27D4EB4F, 0x165667B19E3779F9, 0x85EBCA77C2B2AE63)
MASK = 2**64 - 1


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


def by_osd(io: c.c_void_p, name: bytes, offset: int, length: int, chunk: int) -> List[int]:
    """The sum of each chunk of an object. A length of 0 is the whole object, and a chunk of 0 the whole length."""
    count = length // chunk if chunk else 1
    out = c.create_string_buffer(4 + 8 * count)
    sizes = c.c_size_t(length), c.c_uint64(offset), c.c_size_t(chunk)
    check(rados.rados_checksum(io, name, XXHASH64, bytes(8), c.c_size_t(8), *sizes, out, c.c_size_t(len(out))), "checksum an object")
    return list(struct.unpack_from(f"<{count}Q", out, 4))


def range_sums(scope: Scope) -> List[Optional[int]]:
    """One sum for each range of bytes, which lies within one object. An object that does not exist has none."""
    io, request, size = scope.data_pool(), scope.request, scope.request["object_bytes"]
    rados.rados_create_read_op.restype = c.c_void_p

    def of_object(some: Tuple[int, List[List[int]]]) -> List[Optional[int]]:
        number, ranges = some
        op, found = c.c_void_p(rados.rados_create_read_op()), [(c.create_string_buffer(12), c.c_int(-errno.EIO)) for _ in ranges]
        for (first, end), (out, status) in zip(ranges, found):
            place = c.c_uint64(first % size), c.c_size_t(end - first), c.c_size_t(0)
            rados.rados_read_op_checksum(op, XXHASH64, bytes(8), c.c_size_t(8), *place, out, c.c_size_t(len(out)), c.byref(status))
        result = rados.rados_read_op_operate(op, io, f"{request['prefix']}.{number:016x}".encode(), 0)
        rados.rados_release_read_op(op)
        if result == -errno.ENOENT:
            return [None] * len(ranges)
        check(min(result, *(status.value for _, status in found)), "checksum an object")
        return [struct.unpack_from("<Q", out, 4)[0] for out, _ in found]

    by_object = ((number, list(ranges)) for number, ranges in groupby(request["ranges"], lambda one: one[0] // size))
    requests = ((number, ranges[at:at + TOGETHER]) for number, ranges in by_object for at in range(0, len(ranges), TOGETHER))
    return [one for some in Window().results(of_object, requests) for one in some]


def sums(scope: Scope) -> List[List[int]]:
    """For each object one sum, or one for each block with 0 for zeros. An object that does not exist has none."""
    io, request = scope.data_pool(), scope.request
    if request["snapshot"] is not None:
        rados.rados_ioctx_snap_set_read(io, c.c_uint64(request["snapshot"]))
    zeros = xxhash64(bytes(BLOCK))

    def of_blocks(name: bytes) -> List[int]:
        size = c.c_uint64()
        check(rados.rados_stat(io, name, c.byref(size), None), "read the size of an object")
        aligned = size.value - size.value % BLOCK
        found = by_osd(io, name, 0, aligned, BLOCK) if aligned else []
        if aligned < size.value:
            # The OSD does not fill a last block up with zeros.
            tail = c.create_string_buffer(BLOCK)
            check(rados.rados_read(io, name, tail, c.c_size_t(BLOCK), c.c_uint64(aligned)), "read an object")
            found.append(xxhash64(tail.raw))
        return [0 if one == zeros else one for one in found]

    def of_object(number: int) -> Tuple[List[int], int]:
        name = f"{request['prefix']}.{number:016x}".encode()
        try:
            return of_blocks(name) if request["unit"] == "block" else by_osd(io, name, 0, 0, 0), request["object_bytes"]
        except CephError as error:
            if error.code != errno.ENOENT:
                raise
            return [], 0

    return list(paced(of_object, (number for first, end in request["ranges"] for number in range(first, end)), request["pace"]))
