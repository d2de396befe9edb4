"""cost.py PROGRAM FOLDER - the first comparison of an image that is full of data, at two sizes that differ tenfold.

It fails if the time or the bytes for each GiB, or the memory, grow with the size.
"""

import json
import os
import random
import signal
import subprocess
import sys
import time
from pathlib import Path
from typing import Any

import rbd  # type: ignore[import-not-found]
from daemon import GROUP, Daemon
from sites import ACTIVE, LAYERING, has_arrived, lab, mirror_snapshot, until

MIB = 1 << 20
# All that the daemon's programs exchange with Ceph at the active site, with the headers of TCP and IP.
COUNTER = f"""
table ip link {{
  chain out {{
    type filter hook output priority 0
    meta skgid {GROUP} ip daddr 127.0.0.2 ct mark set 1
    ct mark 1 counter
  }}
}}"""


def fill(name: str, mib: int) -> None:
    rbd.RBD().create(ACTIVE, name, mib * MIB, old_format=False, features=LAYERING)
    block = random.Random(name).randbytes(4 * MIB - 8)
    with rbd.Image(ACTIVE, name) as image:
        for at in range(0, mib * MIB, 4 * MIB):
            image.write(at.to_bytes(8) + block, at)
    lab("rbd", "a", "mirror", "image", "enable", name, "snapshot")
    newest = mirror_snapshot(name)
    until("the first copy", lambda: has_arrived(name, newest), 900)


def counted() -> int:
    items = json.loads(subprocess.check_output(["nft", "--json", "list", "table", "link"]))["nftables"]
    return int(items[-1]["rule"]["expr"][-1]["counter"]["bytes"])


def peak_mib(pid: int | str) -> float:
    try:
        lines = Path(f"/proc/{pid}/status").read_text().splitlines()
    except OSError:
        return 0
    fields = {line.split(":")[0]: line.split()[1:] for line in lines}
    return int(fields.get("VmHWM", ["0"])[0]) / 1024 if fields["Gid"][0] == str(GROUP) and fields["Name"][0] in ("understudy", "python3") else 0


def measure(name: str, mib: int, compare: dict[str, Any]) -> tuple[float, ...]:
    """Seconds for each GiB, MiB over the link for each GiB, and the most memory of the daemon and of one of its Python processes."""
    before = counted()
    daemon = Daemon(sys.argv[1], Path(sys.argv[2]) / f"{name}-{len(compare)}", {name: {"takeover": "promote", "compare": compare}})
    python = [0.0]

    def is_done() -> bool:
        python.extend(peak_mib(pid) for pid in os.listdir("/proc") if pid.isdigit() and int(pid) != daemon.process.pid)
        return bool(daemon.copies()[name]["state"] == "equal")

    until("the whole image is compared", is_done, pause=0.1)
    seconds = time.time() - daemon.copies()[name]["whole_wall_ms"] / 1000
    figures = seconds * 1024 / mib, (counted() - before) / MIB * 1024 / mib, peak_mib(daemon.process.pid), max(python)
    daemon.stop(signal.SIGTERM)
    return figures


def main() -> None:
    subprocess.run(["nft", "-f", "-"], input=COUNTER, text=True, check=True)
    sizes = {"small": 256, "large": 2560}
    for name, mib in sizes.items():
        fill(name, mib)
    print("| rate limit | MiB of data | seconds for each GiB | MiB over the link for each GiB | MiB of memory: daemon | Python |")
    print("|---|---|---|---|---|---|")
    has_grown = False
    for limit, compare in [("default", {}), ("none", {"max_mib_per_second": 100_000})]:
        small, large = rows = [measure(name, mib, compare) for name, mib in sizes.items()]
        for mib, (seconds, link, daemon, python) in zip(sizes.values(), rows):
            print(f"| {limit} | {mib} | {seconds:.1f} | {link:.2f} | {daemon:.0f} | {python:.0f} |")
        has_grown |= any(after > 1.5 * before for before, after in zip(small, large))
    os._exit(int(has_grown))


main()
