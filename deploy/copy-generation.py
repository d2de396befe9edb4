#!/usr/bin/python3
"""Copies a mirror snapshot of an image to a new image in the same pool. The original is only read.

Needs python3-rados and python3-rbd. The runbook has the whole procedure, under "A copy that must not be promoted".

Exit codes: 0 copied, 2 failed (prints the reason).
"""

import argparse
import sys
from pathlib import Path

import rados  # type: ignore[import-not-found]
import rbd  # type: ignore[import-not-found]

# Ceph's defaults: layering, exclusive-lock, object-map, fast-diff and deep-flatten. The source also has the mark of a non-primary image.
FEATURES = 61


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


def copy(conf: str, name: str, snapshot: int, new: str) -> None:
    pool, _, image = name.rpartition("/")
    with connect(conf).open_ioctx(pool) as io, rbd.Image(io, image, read_only=True) as source:
        source.set_snap_by_id(snapshot)
        source.copy(io, new, features=FEATURES)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("conf", metavar="CEPH.CONF", help="of the standby site")
    parser.add_argument("image", metavar="POOL/IMAGE")
    parser.add_argument("snapshot", metavar="SNAPSHOT", type=int, help="the ID of the mirror snapshot that the runbook names for your case")
    parser.add_argument("new", metavar="NEW", help="the name of the new image, without its pool")
    arguments = parser.parse_args()
    try:
        copy(arguments.conf, arguments.image, arguments.snapshot, arguments.new)
    except (rados.Error, rbd.Error, OSError) as error:
        print(f"copy-generation: failed to copy {arguments.image}: {error}", file=sys.stderr)
        return 2
    print(f"{arguments.new} is a copy of snapshot {arguments.snapshot} of {arguments.image}")
    return 0


if __name__ == "__main__":
    sys.exit(main())
