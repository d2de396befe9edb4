"""suite.py PROGRAM FOLDER [CASE[:plain|:locked]...] - the daemon beside a kernel that writes. Each case has a pair of its own.

A plain image has only the feature `layering`. A locked one has `exclusive-lock` and `fast-diff`, too.
"""

import json
import os
import random
import signal
import subprocess
import sys
import time
import traceback
from collections.abc import Callable
from pathlib import Path

from cluster import route_to
from guest import Guest
from pair import Pair, blocklist, digest
from sites import ACTIVE, STANDBY, lab, until

PROGRAM, FOLDER = sys.argv[1], Path(sys.argv[2])
FOLDER.mkdir()
GUEST = Guest(FOLDER / "console")


def lose_ceph(pair: Pair, takes_snapshot: bool) -> None:
    """The node is cut off until its watch has expired."""
    GUEST.cut()
    # A snapshot that has begun may still end.
    time.sleep(3)
    points, gap = set(pair.points()), pair.gap()
    until("the watch has expired", lambda: not pair.watch(), pause=1)
    if takes_snapshot:
        pair.send()
    until("the pair is At risk, because the node is silent", lambda: pair.has_reason("node_silent"))
    time.sleep(12)
    assert set(pair.points()) <= points, "a point was taken while the node was silent"
    GUEST.reconnect()
    until("the daemon has seen the gap", lambda: pair.gap() != gap)
    # The comparison may end before the guest's shell has its connection back.
    assert pair.has_reason("copy_compared_again"), pair.status()["protection"]
    pair.writer.until_written()


def cut(pair: Pair, kind: str) -> None:
    """Ceph's schedule damages the copy of a plain image. On a locked one, any snapshot would have the node blocklisted."""
    assert pair.until_judged() == "equal"
    before = blocklist()
    lose_ceph(pair, takes_snapshot=kind == "plain")
    assert not pair.writer.errors and blocklist() <= before, f"the node was blocklisted: {pair.writer.errors}"
    pair.writer.stop()
    assert pair.until_judged() == ("differs" if kind == "plain" else "equal")
    if kind == "plain":
        pair.repair()
    assert digest(ACTIVE, pair.name) == digest(STANDBY, pair.name), "the copy is called equal, and differs"


def cuts(pair: Pair, _kind: str) -> None:
    """Cuts of any length at seeded moments, beside a schedule. The watch lasts 10 s instead of 30."""
    dice, damaged = random.Random(1), 0
    for number in range(int(os.environ.get("CUTS", "20"))):
        pair.until_judged()
        time.sleep(dice.uniform(0, 10))
        length, gap, began = dice.uniform(2, 25), pair.gap(), time.monotonic()
        GUEST.cut()
        time.sleep(dice.uniform(0, length))
        with subprocess.Popen(["rbd", "-c", f"{os.environ['LAB']}/a/ceph.conf", "mirror", "image", "snapshot", pair.name], stdout=subprocess.DEVNULL):
            time.sleep(max(0, began + length - time.monotonic()))
            GUEST.reconnect()
        pair.writer.until_written()
        if (state := pair.until_judged()) == "differs":
            damaged += 1
            pair.repair()
        print(f"  cut {number + 1}: {length:.0f} s, {'a' if pair.gap() != gap else 'no'} gap, {state}")
        assert not pair.wrong and not pair.writer.errors, (pair.wrong, pair.writer.errors)
    print(f"  {damaged} copies were damaged and repaired; {len(pair.proven)} proven points are equal at both sites")
    assert damaged, "no cut has damaged the copy"


def restart(pair: Pair, _kind: str) -> None:
    """Another volume keeps the node's client, so that the new mapping looks like a watch that was renewed."""
    lab("rbd", "a", "create", f"{pair.name}-other", "--size", "4M", "--image-feature", "layering")
    GUEST.map(f"{pair.name}-other")
    assert pair.until_judged() == "equal"
    address = pair.watch()
    pair.stop_nexus(pair.gz)
    pair.start_nexus(pair.gz, pair.name, "a")
    until("the new mapping is read", lambda: len({json.dumps(one["clients"].get("open")) for one in pair.records("clients_read")} - {"null"}) > 1)
    assert pair.watch() == address and pair.until_judged() == "equal" and pair.gap() is None


# Delays the first snapshot that the kept connection takes. It fails the later ones, so that the daemon starts `rbd` for them.
SLOW_CONNECTION = """
import ctypes, pathlib, time
find, survived = ctypes.CDLL.__getitem__, pathlib.Path(__file__).with_name("connection-survived")

def take_snapshot(library, *arguments):
    assert not survived.exists()
    time.sleep(15)
    assert find(library, "rbd_snap_create")(*arguments) == 0
    survived.touch()
    return 0

ctypes.CDLL.__getitem__ = lambda library, name: (lambda *rest: take_snapshot(library, *rest)) if name == "rbd_snap_create" else find(library, name)
"""


def slow_call(pair: Pair, _kind: str) -> None:
    """A snapshot takes longer than `storage.rbd.timeout`, and is not killed: first over the kept connection, and then by `rbd`."""
    assert pair.until_judged() == "equal"
    slow = Path(pair.write("slow/sitecustomize.py", SLOW_CONNECTION)).parent
    pair.write("before-python3", f"export PYTHONPATH={slow}\n")
    # The connection that runs now has not read those files.
    pair.stop(signal.SIGTERM)
    pair.start()
    until("the slow request has ended by itself", (slow / "connection-survived").exists, 120)
    pair.write("before-rbd", f'case "$*" in *"snap create"*) sleep 15; touch {slow}/program-survived;; esac\n')
    until("the slow call has ended by itself", (slow / "program-survived").exists, 90)
    assert pair.until_judged() == "equal" and not pair.writer.errors


def demotion(pair: Pair, _kind: str) -> None:
    """The only fence is a demotion."""
    assert pair.until_judged() == "equal"

    def fence(tries: int = 3) -> str:
        result = json.dumps(pair.outcome("fence", lambda: pair.must("failover", pair.name, "--force", "--reason", "lab", "--accept-loss", "unknown")))
        pair.run("abandon", pair.run_id(), "--reason", "lab")
        until("the run has ended", lambda: pair.status()["run"]["phase"]["phase"] == "ended")
        # The fence gives Ceph 6 s, which a busy machine can miss.
        return fence(tries - 1) if tries and "does not answer" in result else result

    address, result = pair.watch(), fence()
    assert "not confirmed" in result and f"blocklist add {address}" in result and "every other RBD volume" in result, result
    pair.writer.until_written()
    assert not pair.writer.errors
    lab("ceph", "a", "osd", "blocklist", "add", str(address))
    result = fence()
    assert "not confirmed" not in result and "is not primary" in result, result
    before = digest(ACTIVE, pair.name)
    until("the writes fail", lambda: pair.writer.errors)
    assert digest(ACTIVE, pair.name) == before, "a write has landed behind a confirmed fence"


def begin_restore(pair: Pair) -> str:
    """Returns the point, once the resource of Nexus is deleted."""
    pair.until_judged()
    point = f"understudy-point-{pair.copy()['proven']}"
    pair.must("pin", pair.name, point)
    pair.until_judged()
    pair.must("restore", pair.name, point, "--accept-loss", "1h", "--no-check")
    until("Nexus is being stopped", lambda: not pair.gz.has("nexus"))
    return point


def is_refused(result: dict[str, str], words: str) -> None:
    assert words in result.get("message", "") and "every other RBD volume" in result["message"], result


def restore(pair: Pair, _kind: str) -> None:
    """Kubernetes gives the node up. It still has the image mapped, and is then cut off."""
    point, address = begin_restore(pair), pair.watch()
    is_refused(pair.outcome("shut-down", pair.gz.delete_pod), "mapped, and can still write")
    GUEST.cut()
    until("the watch has expired", lambda: not pair.watch(), pause=1)
    is_refused(pair.outcome("shut-down", lambda: again(pair, point)), "it may write again")
    assert "understudy.state" not in lab("rbd", "a", "image-meta", "list", pair.name)
    lab("ceph", "a", "osd", "blocklist", "add", str(address))
    assert "message" not in pair.outcome("overwrite", lambda: again(pair, point))
    GUEST.reconnect()
    until("the writes fail", lambda: pair.writer.errors, 180)
    assert digest(ACTIVE, pair.name) == digest(ACTIVE, pair.name, point), "the restored image has changed"


def again(pair: Pair, point: str) -> None:
    until("the run has ended", lambda: pair.status()["run"]["phase"]["phase"] == "ended")
    pair.must("restore", pair.name, point, "--accept-loss", "1h", "--no-check")


def late_write(pair: Pair, _kind: str) -> None:
    """Two writers of a killed daemon live on, as in a toolbox: one has not begun, and one is frozen just before its first write."""
    (pair.folder / "late").mkdir()
    pair.write(
        "before-python3",
        f"""case "$*" in *'"op":"begin"'*) cd {pair.folder}/late; rm ../before-python3; program=$2; shift 2
  frozen=$(printf %s "$program" | sed 's/^    def of_piece(piece.*/    open("frozen", "w"); os.kill(os.getpid(), 19)\\n&/')
  exec 3<&0; setsid sh -c 'tee input | "$@"; echo $? >begun.exit' - python3 -c "$frozen" "$@" <&3 2>begun &
  # The attempt has begun by then.
  program=$(printf %s "$program" | sed 's/chain(.first., /chain(/')
  setsid sh -c 'until [ -e go ]; do sleep 0.2; done; "$@" <input; echo $? >not-begun.exit' - python3 -c "$program" "$@" >not-begun 2>&1 &
  exec sleep 600;; esac\n""",
    )
    begin_restore(pair)
    pair.stop_nexus(pair.gz)
    until("the writer is frozen", (pair.folder / "late/frozen").exists)
    pair.stop(signal.SIGKILL)
    until("the daemon's own child has ended", lambda: subprocess.run(["pgrep", "-f", "^sleep 600"], capture_output=True, check=False).returncode, 10)
    assert "message" not in pair.outcome("overwrite", pair.start)
    pair.start_nexus(pair.gz, pair.name, "a")
    GUEST.run(f"dd if=/dev/urandom of={pair.device} bs=1M count=32 iflag=fullblock oflag=direct status=none")
    pair.writer.stop()
    before = digest(ACTIVE, pair.name)
    (pair.folder / "late/go").touch()
    subprocess.run(["pkill", "-CONT", "-f", '"op":"begin"'], check=True)
    until("both have ended", lambda: len(list(pair.folder.glob("late/*.exit"))) == 2)
    assert digest(ACTIVE, pair.name) == before, "a late write has landed"
    assert all(path.read_text().strip() != "0" for path in pair.folder.glob("late/*.exit"))
    assert "replaced" in (pair.folder / "late/not-begun").read_text()


def serve_from_clone(pair: Pair, pause: float) -> str:
    """The daemon makes a clone, and it is published by hand. Returns its name. The old mapping stays."""
    pair.until_judged()
    pair.must("drill", pair.name)
    until("the clone has its claim", lambda: pair.sh.has("pvc"))
    pair.stop(signal.SIGKILL)
    pair.writer.stop()
    (clone,) = (name for name in lab("rbd", "b", "ls").split() if "understudy" in name and pair.name in name and not name.startswith("understudy-held-"))
    lab("rbd", "b", "image-meta", "set", clone, "understudy.state", f"released:rbd/{clone}")
    pair.sh.kubectl("delete", "networkpolicy", "--all")
    pair.sh.kubectl("apply", "-f", str(pair.folder / f"{pair.name}.yaml"))
    pair.start_nexus(pair.sh, clone, "b", pause)
    route_to("sh")
    pair.start()
    return clone


def go_back(pair: Pair, _kind: str) -> None:
    """The block copy of `return`, to a site whose node Kubernetes has given up."""
    old_device = pair.device
    clone = serve_from_clone(pair, 0.5)
    pair.must("return", pair.name)
    until("Nexus at gz is being stopped", lambda: not pair.gz.has("nexus"))
    is_refused(pair.outcome("preserve", pair.gz.delete_pod), "mapped, and can still write")
    GUEST.unmap(old_device)
    pair.gz.report(is_ready=True, is_in_use=False)
    assert "message" not in pair.outcome("copy-back", lambda: pair.must("retry", pair.run_id()))
    until("Nexus at sh is being stopped", lambda: not pair.sh.has("nexus"))
    assert "message" not in pair.outcome("hand-over", lambda: pair.stop_nexus(pair.sh))
    assert digest(ACTIVE, pair.name) == digest(STANDBY, clone), "the image differs from the clone"


def stay(pair: Pair, _kind: str) -> None:
    """The clone is flattened beside a writer that never pauses."""
    clone = serve_from_clone(pair, 0)
    lab("rbd", "b", "resize", "--size", "100G", clone)
    assert "message" not in pair.outcome("flatten", lambda: pair.must("stay", pair.name))
    info = json.loads(lab("rbd", "b", "info", clone, "--format", "json"))
    assert "parent" not in info and "exclusive-lock" not in info["features"] and not pair.writer.errors, info


def held(pair: Pair, _kind: str) -> None:
    """The image is deleted, and the kernel mounts a clone of a held point, made as the daemon makes it."""
    pair.writer.stop()
    GUEST.run(f"mke2fs -F {pair.device} && mkdir -p /volume && mount -t ext4 {pair.device} /volume && echo kept >/volume/file && umount /volume")
    assert pair.until_judged() == "equal"
    point = pair.copy()["proven"]
    holder, clone = f"understudy-held-{pair.name}-{point}", f"{pair.name}-clone"
    until("the proven point is held", lambda: holder in lab("rbd", "b", "ls").split(), pause=1)
    pair.must("pause", pair.name, "--reason", "lab")
    pair.stop_nexus(pair.gz)
    lab("rbd", "a", "mirror", "image", "disable", pair.name)
    until("the daemon has no copy", lambda: pair.has_reason("copy_missing"), pause=1)
    assert json.loads(lab("rbd", "b", "info", holder, "--format", "json"))["parent"]["trash"]
    assert point in [one["point"] for one in pair.status()["history"]["points"] if one.get("held_only")]
    lab("rbd", "b", "snap", "create", f"{holder}@point")
    lab("rbd", "b", "clone", "--rbd-default-clone-format", "2", "--image-feature=layering", f"{holder}@point", clone)
    assert GUEST.run(f"mount -t ext4 {GUEST.map(clone, 'b')} /volume && cat /volume/file && umount /volume") == "kept"


BOTH = ["plain", "locked"]
CASES: dict[str, tuple[Callable[[Pair, str], None], str, list[str]]] = {
    "cut": (cut, "clone", BOTH),
    "cut-promote": (cut, "promote", ["plain"]),
    "restart": (restart, "clone", ["plain"]),
    "slow-call": (slow_call, "clone", ["locked"]),
    "demotion": (demotion, "promote", BOTH),
    "restore": (restore, "clone", BOTH),
    "late-write": (late_write, "clone", ["plain"]),
    "return": (go_back, "clone", BOTH),
    "stay": (stay, "clone", ["locked"]),
    "held": (held, "clone", BOTH),
    "cuts": (cuts, "clone", ["plain"]),
}


def play(case: str, kind: str) -> bool:
    print(f"{case}:{kind}")
    began, (run, takeover, _) = time.monotonic(), CASES[case]
    # The lab's own is 10 s, and Ceph's default 30 s.
    lab("ceph", "a", "tell", "osd.0", "config", "set", "osd_client_watch_timeout", "10" if case == "cuts" else "30")
    pair = Pair(PROGRAM, FOLDER / f"{case}-{kind}-{int(time.time()) % 10_000}", GUEST, kind, takeover)
    try:
        try:
            run(pair, kind)
        finally:
            pair.end()
    except Exception:  # noqa: BLE001
        traceback.print_exc()
        return False
    finally:
        GUEST.reconnect()
        GUEST.unmap_all()
        lab("rbd", "a", "mirror", "image", "disable", "--force", pair.name)
    print(f"  passed in {time.monotonic() - began:.0f} s")
    return True


print("Linux", GUEST.run("uname -r"))
wanted = [one.partition(":") for one in sys.argv[3:] or CASES]
failed = [f"{case}:{kind}" for case, _, only in wanted for kind in ([only] if only else CASES[case][2]) if not play(case, kind)]
GUEST.kill()
print("failed: " + ", ".join(failed) if failed else "all passed")
os._exit(bool(failed))
