"""soak.py PROGRAM FOLDER [POINTS [IMAGES]] - provokes each known way in which a copy is damaged, again and again.

It fails if a recovery point that the daemon calls proven differs, if the daemon's verdict on the first point after a fault is wrong,
if a repair does not end a difference, if a resync takes the held points away, or if a write at the active site is lost.
"""

import contextlib
import itertools
import json
import os
import signal
import sys
import threading
import time
from collections import Counter
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import rbd  # type: ignore[import-not-found]
from daemon import Daemon
from sites import (
    ACTIVE,
    LAYERING,
    STANDBY,
    WITH_OBJECT_MAP,
    Writer,
    delay_operations,
    has_arrived,
    is_copying,
    lab,
    mirror_snapshot,
    snapshots,
    until,
)

WRITERS = [Writer(f"clone-{n}", (LAYERING, WITH_OBJECT_MAP)[n % 2], discards=n % 3 == 2) for n in range(int(sys.argv[4]) if len(sys.argv) > 4 else 6)]
PROMOTED = Writer("promote", WITH_OBJECT_MAP, discards=False)
SETTINGS: dict[str, dict[str, Any]] = {writer.name: {"takeover": "clone", "clone": {"every": "10s"}} for writer in WRITERS}
DAEMON = Daemon(sys.argv[1], Path(sys.argv[2]), SETTINGS | {PROMOTED.name: {"takeover": "promote", "compare": {"within": "10m"}}})
PROVEN: set[tuple[str, str]] = set()
UNREAD: set[tuple[str, str]] = set()
# Held from a resync until the daemon's next reading of the mirror. Meanwhile its verdict is about images that are gone.
RESYNC = threading.Lock()


def each(work: Callable[[Writer], Any]) -> list[Any]:
    with ThreadPoolExecutor(len(WRITERS)) as threads:
        return list(threads.map(work, WRITERS))


def fail(why: str) -> None:
    print(f"FAILED: {why}")
    os._exit(1)


def check_proven_points() -> None:
    while True:
        time.sleep(2)
        with RESYNC:
            copies = DAEMON.copies()
            for writer in WRITERS:
                point = copies.get(writer.name, {}).get("proven")
                if point is None or (key := (writer.name, name_of(point))) in PROVEN:
                    continue
                try:
                    if not writer.is_equal(key[1]):
                        fail(f"{key} is called proven, and differs")
                    PROVEN.add(key)
                except rbd.ImageNotFound:
                    UNREAD.add(key)


def name_of(point: int) -> str:
    return f"understudy-point-{point}"


@contextlib.contextmanager
def trimming_held_up() -> Iterator[None]:
    lab("ceph", "a", "osd", "set", "nosnaptrim")
    yield
    lab("ceph", "a", "osd", "unset", "nosnaptrim")


def until_in_sync() -> None:
    newest = dict(zip(WRITERS, each(lambda writer: mirror_snapshot(writer.name))))
    until("rbd-mirror has caught up", lambda: all(has_arrived(writer.name, newest[writer]) for writer in WRITERS))


def lag() -> None:
    """rbd-mirror is away for four periods, beside a schedule."""
    with trimming_held_up():
        lab("stop-one", "b", "rbd-mirror")
        for _ in range(4):
            time.sleep(10)
            each(lambda writer: mirror_snapshot(writer.name))
        lab("start-one", "b", "rbd-mirror")
        until_in_sync()


def kill_mirror() -> None:
    """rbd-mirror is killed in the middle of a copy."""
    until_in_sync()
    # So that all copies begin together, and take some seconds.
    lab("freeze-one", "b", "rbd-mirror")
    each(lambda writer: writer.write(100))
    each(lambda writer: mirror_snapshot(writer.name))
    delay_operations(0.003)
    lab("thaw-one", "b", "rbd-mirror")
    until("a copy is under way", lambda: any(is_copying(writer.name) for writer in WRITERS), pause=0.05)
    time.sleep(1)
    lab("kill-one", "b", "rbd-mirror")
    delay_operations(0)
    lab("start-one", "b", "rbd-mirror")
    until_in_sync()


def remove_snapshot() -> None:
    """Somebody removes a snapshot of their own just as rbd-mirror begins to copy it."""

    def race(writer: Writer) -> None:
        writer.write(40)
        lab("rbd", "a", "snap", "create", f"{writer.name}@backup")
        with rbd.Image(ACTIVE, writer.name) as image:
            until("its copy begins", lambda: any(one["name"] == "backup" for one in snapshots(STANDBY, writer.name)), pause=0.02)
            image.remove_snap("backup")

    with trimming_held_up():
        each(race)
        until_in_sync()


def resync() -> None:
    """An operator orders a resync before the OSD has trimmed the removed snapshots."""

    def id_of(writer: Writer) -> str | None:
        with contextlib.suppress(RuntimeError):
            return str(json.loads(lab("rbd", "b", "info", writer.name, "--format", "json"))["id"])
        return None

    def newest_held(writer: Writer) -> int:
        start = f"understudy-held-{writer.name}-"
        points = [int(name.removeprefix(start)) for name in lab("rbd", "b", "ls").split() if name.startswith(start)]
        if not any(points) or len(points) > 6:
            fail(f"{writer.name} has the held points {points}")
        return max(points)

    with trimming_held_up():
        time.sleep(25)
        with RESYNC:
            before, held = each(id_of), each(newest_held)
            each(lambda writer: lab("rbd", "b", "mirror", "image", "resync", writer.name))
            until("the images are new", lambda: not set(each(id_of)) & {None, *before}, pause=3)
            until_in_sync()
            if any(now < then for now, then in zip(each(newest_held), held)):
                fail(f"held points are gone: {held}")
            after = each(id_of)
            until("the daemon has read the new images", lambda: DAEMON.has_seen(after), pause=2)


def kill_daemon() -> None:
    DAEMON.stop(signal.SIGKILL)
    DAEMON.start()


def repair(writer: Writer) -> None:
    # It is refused while a probe is late, which happens on a small machine.
    until(f"a repair of {writer.name} begins", lambda: DAEMON.run("repair", writer.name, "--reason", "soak").returncode == 0, 90, pause=3)


def judge() -> int:
    """Checks the verdict on the first point that is compared from now on, and repairs. Returns the number of damaged copies."""
    since_ms, waiting, damaged = time.time() * 1000, set(WRITERS), set()

    def is_judged() -> bool:
        copies = DAEMON.copies()
        for writer in list(waiting):
            copy = copies[writer.name]
            if not copy["point"] or copy["point"] < since_ms or copy["unchecked_bytes"]:
                continue
            if writer.is_equal(name_of(copy["point"])) != (copy["state"] == "equal"):
                fail(f"the verdict on {writer.name} is wrong: {copy}")
            waiting.remove(writer)
            if copy["state"] == "differs":
                damaged.add(writer)
                repair(writer)
        return not waiting

    until("each copy is compared", is_judged, pause=1)
    until("the repaired copies are equal", lambda: all(DAEMON.copies()[writer.name]["state"] == "equal" for writer in damaged), pause=2)
    return len(damaged)


def damage_without_points() -> None:
    """With `takeover: promote`, an object that the standby has lost is found by the slices, and repaired."""
    PROMOTED.stopped.set()
    PROMOTED.thread.join()

    def send() -> None:
        newest = mirror_snapshot(PROMOTED.name)
        until("rbd-mirror has caught up", lambda: has_arrived(PROMOTED.name, newest))

    def says(key: str, value: object) -> bool:
        """False while another thread has killed the daemon."""
        return bool(DAEMON.copies().get(PROMOTED.name, {}).get(key) == value)

    def until_state(state: str) -> None:
        until(f"the copy without points is {state}", lambda: says("state", state), 700, pause=2)

    send()
    until_state("equal")
    with rbd.Image(STANDBY, PROMOTED.name, read_only=True) as image:
        first = next(at for at, byte in enumerate(PROMOTED.content) if byte) // Writer.OBJECT
        STANDBY.remove_object(f"{image.block_name_prefix()}.{first:016x}")
    until_state("differs")
    repair(PROMOTED)
    until("the repair has ended", lambda: says("repairing", False))
    send()
    until_state("equal")
    if not PROMOTED.is_equal(None):
        fail("the copy without points is called equal, and differs")
    print("takeover: promote: a lost object was found and repaired")


def main(points: int) -> None:
    threading.Thread(target=check_proven_points, daemon=True).start()
    faults = [resync, kill_daemon, lag, kill_mirror, remove_snapshot]
    played, damaged = Counter[str](), Counter[str]()
    if judge():
        fail("a copy differs before any fault")
    without_points = ThreadPoolExecutor(1).submit(damage_without_points)
    for fault in itertools.cycle(faults):
        if len(PROVEN) >= points and len(played) == len(faults):
            break
        fault()
        count = judge()
        played[fault.__name__] += 1
        damaged[fault.__name__] += count
        print(f"{time.strftime('%X')} {fault.__name__}: {count} copies were damaged and repaired; {len(PROVEN)} proven points so far")
    without_points.result()
    for writer in [*WRITERS, PROMOTED]:
        if writer.has_lost_a_write():
            fail(f"{writer.name} has lost a write at the active site")
    for name, times in played.items():
        print(f"{name}: {damaged[name]} of {times * len(WRITERS)} copies were damaged, found and repaired")
    print(f"{len(PROVEN)} proven points are equal at both sites; {len(UNREAD - PROVEN)} were gone before they could be read")
    DAEMON.stop(signal.SIGTERM)
    os._exit(0)


main(int(sys.argv[3]) if len(sys.argv) > 3 else 200)
