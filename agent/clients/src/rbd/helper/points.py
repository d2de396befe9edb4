"""The changes that take and hold recovery points, as `rbd` would make them. Each closes its image, and so gives the lock back."""
import ctypes as c

from cluster import Scope, check, rbd

FORMAT, FEATURES, DATA_POOL, CLONE_FORMAT = 0, 1, 10, 12  # The options of an image, in librbd.h.
OF_HOLDER = 1 | 4 | 8  # layering, exclusive-lock and object-map


def create_snapshot(scope: Scope) -> None:
    check(rbd.rbd_snap_create(scope.image(to_write=True), scope.request["name"].encode()), "take the snapshot")


def remove_snapshot(scope: Scope) -> None:
    scope.frees_space = True
    check(rbd.rbd_snap_remove(scope.image(to_write=True), scope.request["name"].encode()), "remove the snapshot")


def mirror_snapshot(scope: Scope) -> None:
    check(rbd.rbd_mirror_image_create_snapshot(scope.image(to_write=True), c.byref(c.c_uint64())), "take the mirror snapshot")


def set_metadata(scope: Scope) -> None:
    check(rbd.rbd_metadata_set(scope.image(to_write=True), scope.request["key"].encode(), scope.request["value"].encode()), "set the metadata")


def make_holder(scope: Scope) -> None:
    request, options, io = scope.request, c.c_void_p(), scope.pool()
    rbd.rbd_image_options_create(c.byref(options))
    scope.callback(rbd.rbd_image_options_destroy, options)
    for option, value in (FORMAT, 2), (FEATURES, OF_HOLDER), (CLONE_FORMAT, 2):
        check(rbd.rbd_image_options_set_uint64(options, option, c.c_uint64(value)), "set an option of the clone")
    if request["data_pool"]:
        check(rbd.rbd_image_options_set_string(options, DATA_POOL, request["data_pool"].encode()), "set the data pool of the clone")
    check(rbd.rbd_clone3(io, request["image"].encode(), request["snapshot"].encode(), io, request["name"].encode(), options), "clone the image")


def rename(scope: Scope) -> None:
    check(rbd.rbd_rename(scope.pool(), scope.request["image"].encode(), scope.request["name"].encode()), "rename the image")


def remove(scope: Scope) -> None:
    scope.frees_space = True
    check(rbd.rbd_remove(scope.pool(), scope.request["image"].encode()), "remove the image")
