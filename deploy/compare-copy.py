#!/usr/bin/python3
"""Compares the copy of an image at the standby site with the snapshot at the active site that it was copied from.

    compare-copy.py ACTIVE.conf STANDBY.conf POOL/IMAGE [OBJECT]

OBJECT is the number that understudy names: only that object is read. Without it every object is read, which takes as long as
reading the image twice. Needs python3-rados and python3-rbd, and changes nothing. It uses the keyrings that `understudy init` wrote
beside the files, or else those that the files name, and CEPH_ARGS (such as "--id understudy") like every Ceph command.

rbd-mirror of Ceph 16 copies no discards. Where the active site has trimmed free space, an object differs without harm.

Exit codes: 0 the same, 1 different (prints the objects), 2 the comparison is not possible (prints the reason).
"""
import sys
from pathlib import Path

import rados  # type: ignore[import-not-found]
import rbd  # type: ignore[import-not-found]


def connect(conf: str) -> rados.Rados:
    """Logs in with the keyring that `understudy init` wrote beside `conf`, or else as `conf` and CEPH_ARGS say."""
    keyring = Path(conf).with_suffix(".keyring")
    if keyring.is_file() and "[client.understudy]" in keyring.read_text():
        cluster = rados.Rados(conffile=conf, name="client.understudy", conf={"keyring": str(keyring)})
    else:
        cluster = rados.Rados(conffile=conf)
        cluster.conf_parse_env()
    cluster.connect(timeout=10)
    return cluster


def newest(image):
    """The newest mirror snapshot at the standby, if it is copied completely."""
    mirrored = [snapshot["mirror"] for snapshot in image.list_snaps() if snapshot.get("mirror")]
    if not mirrored:
        raise ValueError("there is no mirror snapshot at the standby: is this the right image?")
    return mirrored[-1]["primary_snap_id"] if mirrored[-1]["complete"] else None


def main(active_conf, standby_conf, name, only=None):
    pool, _, image = name.rpartition("/")
    with connect(active_conf).open_ioctx(pool) as there, connect(standby_conf).open_ioctx(pool) as here:
        with rbd.Image(here, image, read_only=True) as copy, rbd.Image(there, image, read_only=True) as source:
            snapshot = newest(copy)
            if snapshot is None:
                return "a copy is under way: try again when `rbd mirror image status` says that it is done"
            source.set_snap_by_id(snapshot)
            size = copy.stat()["obj_size"]
            objects = range(-(-copy.size() // size)) if only is None else [int(only)]
            differ = []
            for number in objects:
                length = min(size, copy.size() - number * size)
                if length <= 0:
                    return f"the image ends before object {number}"
                if source.read(number * size, length) != copy.read(number * size, length):
                    differ.append(number)
        # An open image does not show newer snapshots.
        with rbd.Image(here, image, read_only=True) as copy:
            if newest(copy) != snapshot:
                return "the next copy began meanwhile: try again, with OBJECT, or while the active site takes no mirror snapshots"
    if differ:
        print(f"{name} differs from snapshot {snapshot} in object {', '.join(map(str, differ))}")
        return 1
    print(f"{name} is the same as snapshot {snapshot}; objects compared: {len(objects)}")
    return 0


if __name__ == "__main__":
    if len(sys.argv) not in (4, 5):
        print(__doc__, file=sys.stderr)
        sys.exit(2)
    try:
        outcome = main(*sys.argv[1:])
    except (rados.Error, rbd.Error, OSError, ValueError) as error:
        outcome = str(error) or type(error).__name__
    if isinstance(outcome, str):
        print(f"compare-copy: cannot compare: {outcome}", file=sys.stderr)
        outcome = 2
    sys.exit(outcome)
