"""One pair: an image that the guest writes to, its objects, and the daemon. Start reading at `Pair`."""

import hashlib
import json
import signal
import subprocess
import threading
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

import rbd  # type: ignore[import-not-found]
from cluster import RUNNING, Cluster, route_to
from daemon import Daemon
from guest import ADDRESS, Guest, Writer
from sites import (
    ACTIVE,
    STANDBY,
    export,
    has_arrived,
    lab,
    mirror_snapshot,
    snapshots,
    until,
)

FEATURES = {"plain": "layering", "locked": "layering,exclusive-lock,object-map,fast-diff,deep-flatten"}
MIB = 32


def digest(io: Any, image: str, snapshot: str | None = None) -> str:
    return hashlib.sha256(export(io, image, snapshot)).hexdigest()


def blocklist() -> set[str]:
    return {line.split()[0] for line in lab("ceph", "a", "osd", "blocklist", "ls").splitlines() if line}


class Pair(Daemon):
    def __init__(self, program: str, folder: Path, guest: Guest, kind: str, takeover: str) -> None:
        self.name, self.guest, self.takeover = folder.name, guest, takeover
        lab("rbd", "a", "create", self.name, "--size", f"{MIB}M", "--object-size", "1M", "--image-feature", FEATURES[kind])
        lab("rbd", "a", "mirror", "image", "enable", self.name, "snapshot")
        self.gz, self.sh = Cluster("gz", self.name), Cluster("sh", self.name)
        RUNNING.clear()
        route_to("gz")
        self.start_nexus(self.gz, self.name, "a")
        settings = {"takeover": takeover, "rpo_max": "10m", "hold_down": "36s"}
        settings |= {"clone": {"every": "10s"}} if takeover == "clone" else {"compare": {"within": "1h"}}  # type: ignore[dict-item]
        super().__init__(program, folder, {self.name: settings})
        self.proven: set[int] = set()
        self.wrong: list[str] = []
        self.has_ended = threading.Event()
        threading.Thread(target=self.check_proven_points, daemon=True).start()

    def pair(self, name: str) -> dict[str, Any]:
        settings = super().pair(name)
        self.gz.kubectl("apply", "-f", str(self.folder / name), "-f", str(self.folder / f"{name}.yaml"))
        self.gz.set_status("pvc", {"phase": "Bound"})
        read = {"url": "http://127.0.0.1:8081/route", "pointer": "/active", "before": "gz", "expect": "sh"}
        return settings | {"route": [{"webhook": {"url": read["url"], "body": {"active": "{{to}}"}, "read": read}}]}

    def at(self, site: str, program: str) -> list[str]:
        """`rbd` and Python at the active site first run the file `before-rbd` or `before-python3`, if a case has written it."""
        if site == "b" or program != "rbd":
            return super().at(site, program)
        for tool in "rbd", "python3", "rados", "ceph":
            script = f'#!/bin/sh\n[ ! -e {self.folder}/before-{tool} ] || . {self.folder}/before-{tool}\nexec {tool} "$@"\n'
            Path(self.write(f"bin/{tool}", script)).chmod(0o700)
        return super().at(site, str(self.folder / "bin" / "rbd"))

    def start_nexus(self, cluster: Cluster, image: str, site: str, pause: float = 0.5) -> None:
        cluster.create_pod()
        self.device = self.guest.map(image, site)
        cluster.start_pod()
        self.writer = Writer(self.guest, self.device, MIB, pause=pause)

    def stop_nexus(self, cluster: Cluster) -> None:
        self.writer.stop()
        cluster.delete_pod()
        self.guest.unmap(self.device)
        cluster.report(is_ready=True, is_in_use=False)

    def end(self) -> None:
        self.has_ended.set()
        self.stop(signal.SIGKILL)
        assert not self.wrong, f"called proven, and differs: {self.wrong}"

    def check_proven_points(self) -> None:
        """Again and again, because a late write changes a snapshot."""
        while not self.has_ended.wait(3):
            point = self.copy().get("proven")
            try:
                name = f"understudy-point-{point}"
                if point and digest(ACTIVE, self.name, name) != digest(STANDBY, self.name, name):
                    # It may have expired while it was read.
                    if self.copy().get("proven") == point:
                        self.wrong.append(name)
                elif point:
                    self.proven.add(point)
            except rbd.Error:
                continue

    def status(self) -> dict[str, Any]:
        return self.pairs().get(self.name, {})

    def copy(self) -> dict[str, Any]:
        return self.status().get("copy") or {}

    def has_reason(self, reason: str) -> bool:
        return f'"{reason}"' in json.dumps(self.status().get("protection"))

    def records(self, kind: str) -> list[dict[str, Any]]:
        lines = (line for path in sorted((self.folder / "state").glob("journal-*.jsonl")) for line in path.read_text().splitlines(keepends=True))
        found = (json.loads(line)["record"] for line in lines if f'"{kind}"' in line and line.endswith("\n"))
        return [one for one in found if one.get("record") == kind]

    def gap(self) -> int | None:
        return ([{"clients": {}}, *self.records("clients_read")][-1]["clients"]).get("gap_wall_ms")

    def must(self, *words: str) -> None:
        """A command is refused while a probe is late, which happens on a small machine."""
        last: list[subprocess.CompletedProcess[str]] = []
        try:
            until(f"`{' '.join(words)}` is accepted", lambda: last.append(self.run(*words)) or last[-1].returncode == 0, 90, pause=3)  # type: ignore[func-returns-value]
        except TimeoutError as error:
            raise TimeoutError(f"{error}: {last[-1].stdout}{last[-1].stderr}") from None

    def outcome(self, step: str, act: Callable[[], object]) -> dict[str, Any]:
        """Does `act`, and returns the next result of `step`, or the first failure of another step, that is not tried again by itself."""
        seen = len(self.records("outcome"))
        act()

        def results() -> list[dict[str, Any]]:
            final = (one for one in self.records("outcome")[seen:] if not one.get("again_ms"))
            return [one for one in final if one["step"] == step or "failed" in one["result"]]

        until(f"the step {step} has ended", results, 240)
        assert results()[0]["step"] == step, results()[0]
        (result,) = results()[0]["result"].values()
        return dict(result)

    def run_id(self) -> str:
        return str(self.status()["run"]["id"])

    def watch(self) -> str | None:
        """The address of the guest's client, while it has a watch on the image."""
        watchers = json.loads(lab("rbd", "a", "status", self.name, "--format", "json"))["watchers"]
        return next((one["address"] for one in watchers if one["address"].startswith(f"{ADDRESS}:")), None)

    def points(self) -> list[str]:
        return [one["name"] for one in snapshots(ACTIVE, self.name) if one["name"].startswith("understudy-point-")]

    def send(self) -> None:
        """As Ceph's schedule does."""
        newest = mirror_snapshot(self.name)
        until("rbd-mirror has caught up", lambda: has_arrived(self.name, newest))

    def until_judged(self) -> str:
        """Until all of a snapshot from after this call is compared. Returns the state of the copy."""
        since_ms = time.time() * 1000
        if self.takeover == "promote":
            self.send()

        def is_judged() -> bool:
            copy = self.copy()
            is_new = self.takeover == "promote" or (copy.get("point") or 0) > since_ms
            return is_new and copy.get("state") in ("equal", "differs") and not copy["unchecked_bytes"]

        until("the copy is compared", is_judged, pause=1)
        return str(self.copy()["state"])

    def repair(self) -> None:
        self.must("repair", self.name, "--reason", "lab", "--dry-run")
        with subprocess.Popen(self.command("repair", self.name, "--reason", "lab", "--wait"), stdout=subprocess.DEVNULL) as waiting:
            while waiting.poll() is None:
                if self.takeover == "promote":
                    self.send()
                time.sleep(2)
        assert waiting.returncode == 0, "the repair has failed"
