"""The two Ceph clusters of the lab, and a seeded writer. The site `a` is active."""

import hashlib
import json
import os
import random
import subprocess
import threading
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

import rados  # type: ignore[import-not-found]
import rbd  # type: ignore[import-not-found]

LAB = Path(os.environ["LAB"])
BLOCK = 4096
LAYERING = 1
WITH_OBJECT_MAP = 61


def lab(*words: str) -> str:
    """Runs ceph-lab.sh."""
    script = Path(__file__).parents[2] / "machinery/ceph-lab.sh"
    done = subprocess.run([script, *words], capture_output=True, text=True, timeout=200, check=False)
    if done.returncode:
        raise RuntimeError(f"ceph-lab.sh {' '.join(words[:4])}: {done.stderr}")
    return done.stdout


def connect(site: str) -> rados.Rados:
    cluster = rados.Rados(conffile=str(LAB / site / "ceph.conf"), conf={"rbd_cache": "false", "err_to_stderr": "false"})
    cluster.connect()
    return cluster


CLUSTERS = {site: connect(site) for site in "ab"}
ACTIVE, STANDBY = (cluster.open_ioctx("rbd") for cluster in CLUSTERS.values())


def delay_operations(seconds: float) -> None:
    """The OSD of the active site waits so long before each operation."""
    for key, value in ("duration", seconds), ("probability", int(seconds > 0)):
        command = {"prefix": "config set", "var": f"osd_debug_inject_dispatch_delay_{key}", "val": [str(value)]}
        if CLUSTERS["a"].osd_command(0, json.dumps(command), b"")[0]:
            raise RuntimeError(f"the OSD refuses {command}")


def until(what: str, holds: Callable[[], object], seconds: float = 400, pause: float = 0.5) -> None:
    end = time.monotonic() + seconds
    while not holds():
        if time.monotonic() > end:
            raise TimeoutError(f"not within {seconds} s: {what}")
        time.sleep(pause)


def snapshots(io: rados.Ioctx, name: str) -> list[dict[str, Any]]:
    """Oldest first. Empty while the image does not exist, or if a snapshot was removed meanwhile."""
    try:
        with rbd.Image(io, name, read_only=True) as image:
            return sorted(image.list_snaps(), key=lambda snapshot: snapshot["id"])
    except rbd.ImageNotFound:
        return []


def is_copying(name: str) -> bool:
    copies = [one["mirror"] for one in snapshots(STANDBY, name) if one.get("mirror")]
    return bool(copies) and not copies[-1]["complete"]


def has_arrived(name: str, snapshot: int) -> bool:
    copies = (one["mirror"] for one in snapshots(STANDBY, name) if one.get("mirror"))
    return any(copy["complete"] and copy["primary_snap_id"] >= snapshot for copy in copies)


def mirror_snapshot(name: str) -> int:
    # By the program: Ceph's Python bindings crash on several mirror snapshots at a time.
    words = "rbd", "a", "mirror", "image", "snapshot", name
    try:
        answer = lab(*words)
    except RuntimeError as error:
        # That happens rarely with Ceph 18.2.7. Any new snapshot will do.
        if "Segmentation fault" not in str(error):
            raise
        print(f"rbd has crashed while it took a mirror snapshot of {name}, and is run again")
        answer = lab(*words)
    return int(answer.split()[-1])


def export(io: rados.Ioctx, name: str, snapshot: str | None) -> bytes:
    with rbd.Image(io, name, snapshot=snapshot, read_only=True) as image:
        return bytes(image.read(0, image.size()))


class Writer:
    """Creates a mirrored image, and keeps writing to it. `content` is what it must hold."""

    OBJECT, OBJECTS = 65536, 128

    def __init__(self, name: str, features: int, discards: bool) -> None:
        rbd.RBD().create(ACTIVE, name, self.OBJECT * self.OBJECTS, order=16, old_format=False, features=features)
        self.name, self.discards, self.dice = name, discards, random.Random(name)
        self.image = rbd.Image(ACTIVE, name)
        self.content = bytearray(self.OBJECT * self.OBJECTS)
        self.lock, self.stopped = threading.Lock(), threading.Event()
        self.write(100)
        lab("rbd", "a", "mirror", "image", "enable", name, "snapshot")
        self.thread = threading.Thread(target=self.keep_writing, daemon=True)
        self.thread.start()

    def write(self, count: int) -> None:
        with self.lock:
            for _ in range(count):
                length = BLOCK * self.dice.randint(1, 4)
                at = self.dice.randrange(0, len(self.content) - length, BLOCK)
                if self.discards and self.dice.random() < 0.2:
                    self.image.write_zeroes(at, length)
                    self.content[at : at + length] = bytes(length)
                else:
                    data = self.dice.randbytes(length)
                    self.image.write(data, at)
                    self.content[at : at + length] = data

    def keep_writing(self) -> None:
        while not self.stopped.wait(0.4):
            self.write(1)

    def has_lost_a_write(self) -> bool:
        with self.lock:
            return export(ACTIVE, self.name, None) != self.content

    def is_equal(self, point: str | None) -> bool:
        """Exports a snapshot at both sites. Where the writer discards, the standby may keep old bytes."""
        active, standby = export(ACTIVE, self.name, point), export(STANDBY, self.name, point)
        if not self.discards:
            return hashlib.sha256(active).digest() == hashlib.sha256(standby).digest()
        blocks = range(0, len(active), BLOCK)
        return all(active[at : at + BLOCK] in (bytes(BLOCK), standby[at : at + BLOCK]) for at in blocks)
