"""idle.py PROGRAM FOLDER [OTHER] - what an idle pair costs, with all programs that the daemon starts.

The probes of Ceph, the recovery points and the comparison are set as by `init`. OTHER is another release of understudy, which is
measured after PROGRAM. It fails if the pair takes more than 1 % of a core, or starts a program.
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
LIMIT_PERCENT = 1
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


def measure(program: str, label: str, names: list[str]) -> bool:
    began = time.monotonic()
    daemon = AsByInit(program, WORK / f"{label}-{len(names)}", {name: {} for name in names})
    until("each copy is compared", lambda: [copy["state"] for copy in daemon.copies().values()] == ["equal"] * len(names), 600, 5)
    # The first preflight runs a minute after the start. It finds no Nexus here, so the next one follows after 5 minutes instead of an hour.
    time.sleep(max(0, began + 60 - time.monotonic()))
    until("each pair has had its preflight", lambda: all(pair.get("broken") for pair in daemon.pairs().values()), 600, 2)
    if not STARTS.read_text():
        raise RuntimeError("the starts of programs are not counted")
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
    per_minute = starts.total() * 60 / SECONDS
    print(f"| {label} | {percent:.2f} | {per_minute:.0f} | {most:.0f} |", shares, dict(starts), flush=True)
    return percent <= LIMIT_PERCENT and not starts


def main() -> None:
    count_starts()
    programs = {"this": sys.argv[1]} | ({"other": sys.argv[3]} if len(sys.argv) > 3 else {})
    print("| release | % of a core | programs a minute | most MiB |\n|---|---|---|---|")
    is_met = {}
    for label, program in programs.items():
        # A release must not meet the snapshots of another one.
        writer = Writer(label, LAYERING, discards=False)
        is_met[label] = measure(program, label, [writer.name])
        writer.stopped.set()
    os._exit(int(not is_met["this"]))


main()
