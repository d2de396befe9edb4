"""idle.py PROGRAM FOLDER [OTHER] - what idle pairs cost, with all programs that the daemon starts.

The probes of Ceph, the recovery points and the comparison are set as by `init`. OTHER is another release of understudy, which is
measured in turns with PROGRAM. It fails if one pair takes more than 3 % of a core or starts more than 15 programs a minute, if ten
take more than five times as much as one, or if a program is started for a reading.
"""

import os
import shutil
import signal
import sys
import time
from collections import Counter
from pathlib import Path
from typing import Any

from daemon import GROUP, Daemon
from sites import LAYERING, Writer, until

SECONDS = 120
WRITES = "rbd snap create", "rbd snap rm", "rbd mirror image snapshot", "rbd image-meta set", "rbd clone", "rbd rename", "rbd rm"
WORK = Path(sys.argv[2])
STARTS = WORK / "starts"


def count_starts() -> None:
    """Each program of Ceph first leaves a line in a file: its name, and the words after its three options."""
    wrappers = WORK / "bin"
    wrappers.mkdir(parents=True)
    for name in "rbd", "rados", "ceph", "python3":
        (wrappers / name).write_text(f'#!/bin/sh\necho {name} "$7" "${{8%%/*}}" "${{9%%/*}}" >>{STARTS}\nexec {shutil.which(name)} "$@"\n')
        (wrappers / name).chmod(0o755)
    os.environ["DAEMON_PATH"] = f"{wrappers}:{os.environ['PATH']}"


def usage() -> tuple[Counter[str], float]:
    """The ticks of CPU of the daemon's processes, by their names, and of their ended children; and their proportional memory in MiB."""
    ticks, kib = Counter[str](), 0
    for process in Path("/proc").glob("[0-9]*"):
        try:
            if process.stat().st_gid == GROUP:
                name, _, rest = (process / "stat").read_text().partition("(")[2].rpartition(") ")
                times = [int(field) for field in rest.split()[11:15]]
                ticks.update({name: sum(times[:2]), "ended": sum(times[2:])})
                kib += sum(int(line.split()[1]) for line in (process / "smaps_rollup").read_text().splitlines() if line.startswith("Pss:"))
        except OSError:
            continue
    return ticks, kib / 1024


class AsByInit(Daemon):
    def pair(self, name: str) -> dict[str, Any]:
        probes = [{"name": "api", "kubernetes": "primary"}, self.ceph_probe(), {"name": "mirror", "rbd_mirror": {"pool": "rbd"}}]
        return super().pair(name) | {"probes": probes, "takeover": "clone", "clone": {"keep_hourly": 24, "keep_daily": 7}}


def measure(program: str, label: str, names: list[str]) -> tuple[float, float, bool]:
    began = time.monotonic()
    daemon = AsByInit(program, WORK / f"{label}-{len(names)}", {name: {} for name in names})
    until("each copy is compared", lambda: [copy["state"] for copy in daemon.copies().values()] == ["equal"] * len(names), 600, 5)
    # The first preflight runs a minute after the start. It finds no Nexus here, so the next one follows after 5 minutes instead of an hour.
    time.sleep(max(0, began + 60 - time.monotonic()))
    until("each pair has had its preflight", lambda: all(pair.get("broken") for pair in daemon.pairs().values()), 600, 2)
    STARTS.write_text("")
    (before, most), end = usage(), time.monotonic() + SECONDS
    while time.monotonic() < end:
        time.sleep(0.5)
        most = max(most, usage()[1])
    ticks, starts = usage()[0], Counter(STARTS.read_text().splitlines())
    ticks.subtract(before)
    shares = {name: round(used / os.sysconf("SC_CLK_TCK") / SECONDS * 100, 2) for name, used in ticks.items()}
    percent = sum(shares.values())
    ages = [time.time() - pair["point"] / 1000 for pair in daemon.pairs().values()]
    daemon.stop(signal.SIGTERM)
    if max(ages) > 150:
        raise RuntimeError(f"the newest recovery points are {ages} s old")
    if sum(times for start, times in starts.items() if start.startswith("rbd snap create")) < len(names):
        raise RuntimeError("the starts of programs were not counted")
    per_minute = starts.total() * 60 / SECONDS
    print(f"| {label} | {len(names)} | {percent:.1f} | {per_minute:.0f} | {most:.0f} |", shares, dict(starts), flush=True)
    return percent, per_minute, all(start.startswith(WRITES) for start in starts)


def main() -> None:
    count_starts()
    programs = {"this": sys.argv[1]} | ({"other": sys.argv[3]} if len(sys.argv) > 3 else {})
    print("| release | pairs | % of a core | programs a minute | most MiB |\n|---|---|---|---|---|")
    rows = {}
    for pairs in 1, 10:
        for label, program in programs.items():
            # A release must not meet the snapshots of another one.
            writers = [Writer(f"{label}-{pairs}-{n}", LAYERING, discards=False) for n in range(pairs)]
            rows[label, pairs] = measure(program, label, [writer.name for writer in writers])
            for writer in writers:
                writer.stopped.set()
    (one, ten), (per_minute, _), only_writes = zip(rows["this", 1], rows["this", 10], strict=True)
    print(f"ten pairs cost {ten / one:.1f} times as much as one", flush=True)
    os._exit(int(one > 3 or per_minute > 15 or ten > 5 * one or not all(only_writes)))


main()
