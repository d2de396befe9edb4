#!/usr/bin/python3
"""Restores the last complete generation of an image that was promoted on an incomplete demotion. This WRITES to the image.

Nothing may have the image mounted. It can be repeated after an interruption. Needs python3-rados and python3-rbd.
The runbook has the whole procedure, under "A copy that must not be promoted".

Exit codes: 0 restored, 2 failed (prints the reason).
"""

import argparse
import sys
from pathlib import Path

import rados  # type: ignore[import-not-found]
import rbd  # type: ignore[import-not-found]

BLOCK = 4 << 20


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


def restore(conf: str, name: str, snapshot: int) -> int:
    """Writes each block that differs from the snapshot, and returns their number. Ceph 16 mirrors a rollback wrongly."""
    pool, _, image = name.rpartition("/")
    written = 0
    io = connect(conf).open_ioctx(pool)
    with io, rbd.Image(io, image) as head, rbd.Image(io, image, read_only=True) as complete:
        complete.set_snap_by_id(snapshot)
        for offset in range(0, head.size(), BLOCK):
            length = min(BLOCK, head.size() - offset)
            data = complete.read(offset, length)
            if head.read(offset, length) != data:
                head.write(data, offset)
                written += 1
        head.flush()
    return written


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("conf", metavar="CEPH.CONF", help="of the standby site")
    parser.add_argument("image", metavar="POOL/IMAGE")
    parser.add_argument("snapshot", metavar="SNAPSHOT", type=int, help="the ID of the snapshot that is demoted and not fully copied")
    arguments = parser.parse_args()
    try:
        written = restore(arguments.conf, arguments.image, arguments.snapshot)
    except (rados.Error, rbd.Error, OSError) as error:
        print(f"restore-generation: failed to restore {arguments.image}: {error}", file=sys.stderr)
        return 2
    print(f"{arguments.image} equals snapshot {arguments.snapshot}; blocks written: {written}")
    return 0


if __name__ == "__main__":
    sys.exit(main())
