"""The real daemon at the site `b`, with the Ceph rights that `init` grants.

There is no Nexus, so recovery points are taken without a sync.
"""

import http.client
import json
import os
import socket
import subprocess
from pathlib import Path
from typing import Any

from sites import LAB, lab, until

RIGHTS = ["mon", 'profile rbd, allow r, allow command "osd blocklist" with blocklistop=rm', "osd", "profile rbd", "mgr", "profile rbd"]
# The daemon and its programs run in this group, so that their packets can be counted.
GROUP = 4242


class Daemon:
    def __init__(self, program: str, folder: Path, pairs: dict[str, dict[str, Any]]) -> None:
        """`pairs`: the further settings of each pair, by the name of its image."""
        self.program, self.folder = program, folder
        (folder / "state").mkdir(mode=0o700, parents=True)
        for site in "ab":
            self.write(f"{site}.keyring", lab("ceph", site, "auth", "get-or-create", "client.understudy", *RIGHTS))
            self.write(f"{site}.conf", (LAB / site / "ceph.conf").read_text())
        clusters = Path(os.environ["LAB_DIR"])
        settings = {
            "site": "sh",
            "other_site": "gz",
            "mode": "confirm",
            "state": {"file": str(folder / "state")},
            "listen": {"address": "127.0.0.1:7070"},
            "clusters": {role: {"kubeconfig": str(clusters / site / "admin.kubeconfig")} for role, site in [("primary", "gz"), ("standby", "sh")]},
            "self_checks": [{"name": "own-api", "kubernetes": "standby"}],
            "notify": [{"command": ["/bin/true"]}],
            "pairs": [self.pair(name) | more for name, more in pairs.items()],
        }
        self.write("understudy.yaml", json.dumps(settings, indent=1))
        self.start()

    def write(self, name: str, text: str) -> str:
        path = self.folder / name
        path.parent.mkdir(exist_ok=True)
        path.touch(mode=0o600)
        path.write_text(text)
        return str(path)

    def conf(self, site: str) -> Path:
        return self.folder / f"{site}.conf"

    def at(self, site: str, program: str) -> list[str]:
        return [program, "--conf", str(self.conf(site)), "--name", "client.understudy", "--keyring", str(self.folder / f"{site}.keyring")]

    def ceph_probe(self) -> dict[str, Any]:
        """As the short settings have it."""
        ceph = {"config": str(self.conf("a")), "user": "client.understudy", "keyring": str(self.folder / "a.keyring"), "pool": "rbd"}
        return {"name": "ceph", "ceph": ceph, "period": "10s", "timeout": "8s", "fall": 2}

    def pair(self, name: str) -> dict[str, Any]:
        claim = {"accessModes": ["ReadWriteOnce"], "storageClassName": "", "resources": {"requests": {"storage": "1Gi"}}, "volumeName": name}
        attributes = {"clusterID": "ceph", "pool": "rbd", "imageName": name, "staticVolume": "true"}
        volume = {"accessModes": ["ReadWriteOnce"], "capacity": {"storage": "1Gi"}, "csi": {"driver": "rbd.csi.ceph.com", "volumeHandle": name, "volumeAttributes": attributes}}
        metadata = {"name": name, "namespace": name}
        self.write(f"{name}/claim.yaml", json.dumps({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": metadata, "spec": claim}))
        self.write(f"{name}/volume.yaml", json.dumps({"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": name}, "spec": volume}))
        nexus = {"apiVersion": "operator.alaudadevops.io/v1alpha1", "kind": "Nexus", "metadata": metadata, "spec": {}}
        return {
            "name": name,
            "namespace": name,
            "nexus": {
                "primary": {"url": "http://127.0.0.2:8081/"},
                "standby": {"url": "http://127.0.0.3:8081/"},
                "public": {"url": "http://127.0.0.4:8081/"},
                "credentials": {"user": "admin", "password": "file:" + self.write("password", "unused")},
            },
            "probes": [
                {"name": "api", "kubernetes": "primary"},
                {"name": "mon", "domain": "storage", "tcp": {"address": f"{os.environ.get('IP_A', '127.0.0.2')}:3300"}},
                {"name": "mirror", "rbd_mirror": {"pool": "rbd"}, "period": "12s", "timeout": "11s"},
            ],
            "site_down_when": {"at_least": 2, "of": ["control_plane", "storage"]},
            "rpo_max": "30m",
            "writeback_window": "1s",
            "storage": {"rbd": {"images": [f"rbd/{name}"], "rbd": self.at("b", "rbd"), "ceph": self.at("b", "ceph"), "timeout": "12s"}},
            "fence": {"demote": self.at("a", "rbd")},
            "restore": {"bundle": str(self.folder / name)},
            "deploy": {"manifest": self.write(f"{name}.yaml", json.dumps(nexus))},
            "verify": {"repositories": ["releases"]},
            "route": [{"webhook": {"url": f"http://127.0.0.4:8080/{name}"}}],
        }

    def command(self, *words: str) -> list[str]:
        return [self.program, "--config", str(self.folder / "understudy.yaml"), *words]

    def run(self, *words: str) -> subprocess.CompletedProcess[str]:
        return subprocess.run(self.command(*words), capture_output=True, text=True, timeout=120, check=False)

    def start(self) -> None:
        with (self.folder / "log").open("a") as log:
            path = {"PATH": os.environ.get("DAEMON_PATH", os.environ["PATH"])}
            self.process = subprocess.Popen(self.command("run"), stdout=log, stderr=log, group=GROUP, env=os.environ | path)
        until("the daemon answers", lambda: self.process.poll() is not None or self.pairs(), 60)
        if self.process.returncode is not None:
            raise RuntimeError((self.folder / "log").read_text()[-3000:])

    def stop(self, signal: int) -> None:
        self.process.send_signal(signal)
        self.process.wait()

    def copies(self) -> dict[str, dict[str, Any]]:
        """What `status` says of each pair's copy. Empty if the daemon does not answer."""
        return {name: pair["copy"] for name, pair in self.pairs().items() if pair.get("copy")}

    def pairs(self) -> dict[str, dict[str, Any]]:
        with socket.socket(socket.AF_UNIX) as connection:
            if connection.connect_ex(str(self.folder / "state" / "understudy.sock")):
                return {}
            client = http.client.HTTPConnection("localhost")
            client.sock = connection
            try:
                client.request("GET", "/v1/status")
                pairs = json.load(client.getresponse()).get("view", {}).get("pairs", [])
            except (OSError, http.client.HTTPException):
                return {}
        return {pair["name"]: pair for pair in pairs}

    def has_seen(self, image_ids: list[str]) -> bool:
        journal = "".join(path.read_text() for path in (self.folder / "state").glob("journal-*"))
        return all(f'"id":"{one}"' in journal for one in image_ids)
