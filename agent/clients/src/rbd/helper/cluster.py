"""A connection to Ceph, and what a request opens on it."""
# Python 3.6 needs the types of `typing`.
# ruff: noqa: UP006, UP035, UP045
import ctypes as c
import json
import os
import shlex
from contextlib import ExitStack
from typing import Any, Dict, List, Optional

Request = Dict[str, Any]
rados, rbd = c.CDLL("librados.so.2"), c.CDLL("librbd.so.1")


class CephError(Exception):
    def __init__(self, code: int, what: str) -> None:
        super().__init__(f"failed to {what}: ({code}) {os.strerror(code)}")
        self.code = code


def check(result: int, what: str) -> int:
    if result < 0:
        raise CephError(-result, what)
    return result


def connect(handle: c.c_void_p, options: List[str], timeout: int) -> None:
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
    check(rados.rados_create2(c.byref(handle), cluster.encode(), name.encode(), c.c_uint64(0)), "start librados")
    read = rados.rados_conf_read_file(handle, conf)
    check(read if conf else 0, "read the configuration")
    rados.rados_conf_parse_env(handle, b"")  # for CEPH_KEYRING
    others += [f"--{key}={timeout}" for key in ("client-mount-timeout", "rados-mon-op-timeout", "rados-osd-op-timeout")]
    others += ["--rbd-concurrent-management-ops=128", "--rbd-cache=false", "--log-to-stderr=false", "--err-to-stderr=false"]
    argv = (c.c_char_p * len(others))(*map(os.fsencode, others))
    check(rados.rados_conf_parse_argv(handle, len(others), argv), "read the options")
    check(rados.rados_connect(handle), "connect to the cluster")


def taken(buffer: c.c_void_p, length: c.c_size_t) -> bytes:
    """The content of a buffer that librados has allocated, which is freed."""
    content = c.string_at(buffer, length.value)
    rados.rados_buffer_free(buffer)
    return content


class Cluster:
    """A connection. It is closed when its last request has ended."""

    def __init__(self, options: List[str], timeout: int) -> None:
        self.handle = c.c_void_p()
        connect(self.handle, options, timeout)

    def __del__(self) -> None:
        if self.handle:
            rados.rados_shutdown(self.handle)

    def ask_monitor(self, command: Dict[str, Any]) -> str:
        words, out, length = (c.c_char_p * 1)(json.dumps(dict(command, format="json")).encode()), c.c_void_p(), c.c_size_t()
        result = rados.rados_mon_command(self.handle, words, c.c_size_t(1), b"", c.c_size_t(0), c.byref(out), c.byref(length), None, None)
        check(result, "ask the monitors for " + command["prefix"])
        return taken(out, length).decode()


class Scope(ExitStack):
    """One request. It opens pool and image anew, so that nothing is answered from a cache."""

    def __init__(self, cluster: Cluster, request: Request) -> None:
        super().__init__()
        self.cluster, self.request = cluster, request
        self.frees_space = False  # Without it, a request to a full pool waits for room.
        self.header = f"rbd_header.{request.get('id')}".encode()

    def pool(self, name: Optional[str] = None) -> c.c_void_p:
        io, pool = c.c_void_p(), name or self.request["pool"]
        check(rados.rados_ioctx_create(self.cluster.handle, pool.encode(), c.byref(io)), "open pool " + pool)
        self.callback(rados.rados_ioctx_destroy, io)
        rados.rados_ioctx_set_namespace(io, self.request["namespace"].encode())
        if self.frees_space:
            rados.rados_set_pool_full_try(io)
        return io

    def header_pool(self) -> c.c_void_p:
        """In another cluster every object would be missing, which looks like an empty image."""
        io = self.pool()
        check(rados.rados_stat(io, self.header, None, None), "find the image that rbd shows")
        return io

    def data_pool(self) -> c.c_void_p:
        self.header_pool()
        return self.pool(self.request["data_pool"])

    def image(self, to_write: bool = False) -> c.c_void_p:
        """By its id, if the request has one."""
        image, at, known = c.c_void_p(), self.request.get("at"), self.request.get("id")
        function = getattr(rbd, "rbd_open" + ("_by_id" if known else "") + ("" if to_write else "_read_only"))
        check(function(self.pool(), (known or self.request["image"]).encode(), c.byref(image), at and at.encode()), "open the image")
        self.callback(rbd.rbd_close, image)
        return image


def find(scope: Scope) -> None:
    scope.header_pool()
