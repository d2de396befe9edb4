"""monitors.py PROGRAM FOLDER - replaces each of three monitors of the active site, one after the other.

It fails unless `preflight` names the first replacement with its fix, and recovery points go on arriving while the operator follows it.
"""

import os
import re
import subprocess
import sys
import time
from pathlib import Path
from typing import Any

from daemon import Daemon
from sites import LAB, LAYERING, Writer, lab, until

ADMIN_CONF = LAB / "a" / "ceph.conf"
PROCESSES: dict[str, subprocess.Popen[bytes]] = {}


def with_monitors(conf: Path) -> None:
    """Corrects mon_host by `ceph mon dump`."""
    addresses = re.findall(r"v2:[\d.]+:\d+/0", lab("ceph", "a", "mon", "dump"))
    conf.write_text(re.sub(r"(?m)^mon host = .*$", "mon host = " + " ".join(f"[{one}]" for one in addresses), conf.read_text()))


def add(name: str, port: int) -> None:
    data, address = LAB / "a" / f"mon-{name}", f"[v2:127.0.0.2:{port}/0]"
    lab("ceph", "a", "mon", "getmap", "-o", f"{data}.map")
    subprocess.run(["monmaptool", "--addv", name, address, f"{data}.map"], check=True, capture_output=True)
    monitor = ["ceph-mon", "-i", name, "-c", str(ADMIN_CONF), "--mon-data", str(data)]
    subprocess.run([*monitor, "--mkfs", "--monmap", f"{data}.map", "--keyring", str(LAB / "a" / "keyring")], check=True)
    PROCESSES[name] = subprocess.Popen([*monitor, "-f", "--public-addr", f"v2:127.0.0.2:{port}"], stderr=subprocess.DEVNULL)
    until(f"monitor {name} is in the quorum", lambda: re.search(rf"quorum [\d,]+ (\w,)*{name}\b", lab("ceph", "a", "mon", "stat")), 120)
    with_monitors(ADMIN_CONF)


def remove(name: str) -> None:
    lab("ceph", "a", "mon", "remove", name)
    if name in PROCESSES:
        PROCESSES[name].kill()
    with_monitors(ADMIN_CONF)


class Probing(Daemon):
    def pair(self, name: str) -> dict[str, Any]:
        settings = super().pair(name)
        settings["probes"][1] = self.ceph_probe()
        return settings


def main() -> None:
    add("b", 3301)
    add("c", 3302)
    Writer("data", LAYERING, discards=False)
    daemon = Probing(sys.argv[1], Path(sys.argv[2]), {"data": {"takeover": "clone", "clone": {"every": "10s"}}})

    def expect(what: str, holds: object) -> None:
        print("ok:" if holds else "FAILED:", what)
        if not holds:
            os._exit(1)

    def until_a_new_point() -> None:
        now_ms = time.time() * 1000
        until("a new recovery point", lambda: (daemon.pairs()["data"].get("point") or 0) > now_ms - 1000, 180)

    until_a_new_point()
    expect("preflight finds every monitor", "a.conf has every monitor of gz" in daemon.run("preflight").stdout)
    for old, new, port in ("a", "d", 3303), ("b", "e", 3304), ("c", "f", 3305):
        add(new, port)
        remove(old)
        until_a_new_point()
        found = daemon.run("preflight").stdout
        expect(f"{old} is replaced, and preflight names the fix", "has only 2 of the 3 monitors of gz" in found and "ceph mon dump" in found)
        with_monitors(daemon.conf("a"))
        expect("the fix works without a reload", "a.conf has every monitor of gz" in daemon.run("preflight").stdout)
    until_a_new_point()
    journal = "".join(path.read_text() for path in (daemon.folder / "state").glob("journal-*"))
    expect("Ceph was never read as down", "storage_silent" not in journal)
    os._exit(0)


main()
