"""The objects of a pair at one API server, and a Nexus that only answers. No controller runs, so each case plays the kubelet."""

import json
import os
import subprocess
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

ADDRESSES = {"gz": "127.0.0.2", "sh": "127.0.0.3", "public": "127.0.0.4", "route": "127.0.0.1"}
# Where Nexus runs.
RUNNING: set[str] = set()
# What the servers answer, by path. The route is one of them.
FILES: dict[str, bytes] = {}
# A return is refused without the repository for its last upload.
REPOSITORIES = json.dumps([{"name": "dr-canary", "format": "raw", "type": "hosted"}]).encode()


def route_to(site: str) -> None:
    FILES["/route"] = json.dumps({"active": site}).encode()


class Nexus(BaseHTTPRequestHandler):
    """One without a read-only mode."""

    def answer(self, status: int, body: bytes = b"") -> None:
        host = self.connection.getsockname()[0]
        is_up = host == ADDRESSES["route"] or any(host in (ADDRESSES[site], ADDRESSES["public"]) for site in RUNNING)
        self.send_response_only(status if is_up else 503)
        for header in ("Server", "Nexus/3.91.0-01 (COMMUNITY)"), ("Content-Length", str(len(body))), ("Date", self.date_time_string()):
            self.send_header(*header)
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_: object) -> None:
        pass

    def do_GET(self) -> None:
        path = self.path.partition("?")[0].removeprefix("/service/rest/v1/")
        known = {"status": b"", "status/writable": b"", "repositories": REPOSITORIES, "assets": b'{"items": []}', "blobstores": b"[]"} | FILES
        self.answer(200 if path in known else 404, known.get(path, b""))

    def do_PUT(self) -> None:
        FILES[self.path] = self.rfile.read(int(self.headers["Content-Length"]))
        self.answer(201)

    def do_POST(self) -> None:
        self.answer(404)


for address in ADDRESSES.values():
    threading.Thread(target=ThreadingHTTPServer((address, 8081), Nexus).serve_forever, daemon=True).start()


class Cluster:
    """`name` is that of the pair, and of its namespace, resource, claim, volume, image and node."""

    def __init__(self, site: str, name: str) -> None:
        self.site, self.name = site, name
        self.kubectl("apply", "-f", str(Path(__file__).parents[2] / "machinery/nexus-crd.yaml"))
        self.apply({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}})
        self.apply({"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": "default"}})
        self.apply({"apiVersion": "v1", "kind": "Node", "metadata": {"name": name}})
        self.report(is_ready=True, is_in_use=False)

    def kubectl(self, *words: str, text: str | None = None) -> str:
        program = [f"{os.environ['KUBE_BIN']}/kubectl", "--kubeconfig", f"{os.environ['LAB_DIR']}/{self.site}/admin.kubeconfig", "-n", self.name]
        done = subprocess.run([*program, *words], input=text, capture_output=True, text=True, timeout=120, check=False)
        if done.returncode:
            raise RuntimeError(f"kubectl {' '.join(words)}: {done.stderr}")
        return done.stdout

    def apply(self, manifest: dict[str, Any]) -> None:
        self.kubectl("apply", "-f", "-", text=json.dumps(manifest))

    def has(self, kind: str) -> bool:
        return bool(self.kubectl("get", kind, "-o", "name"))

    def set_status(self, kind: str, status: dict[str, Any]) -> None:
        self.kubectl("patch", kind, self.name, "--subresource=status", "--type=merge", "-p", json.dumps({"status": status}))

    def report(self, is_ready: bool, is_in_use: bool) -> None:
        """What the kubelet says of its node."""
        in_use = [f"kubernetes.io/csi/rbd.csi.ceph.com^{self.name}"] if is_in_use else []
        ready = {"type": "Ready", "status": "True" if is_ready else "Unknown"}
        self.set_status("node", {"conditions": [ready], "volumesInUse": in_use, "nodeInfo": {"kernelVersion": "6.1.0"}})

    def create_pod(self) -> None:
        container = {"name": "nexus", "image": "sonatype/nexus3:3.91.0", "volumeMounts": [{"name": "data", "mountPath": "/nexus-data"}]}
        spec = {"nodeName": self.name, "containers": [container], "volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": self.name}}]}
        # By this label, which the operator's chart sets, the daemon tells Nexus from other pods on its PVC.
        metadata = {"name": self.name, "labels": {"app.kubernetes.io/instance": self.name}}
        self.apply({"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec})
        self.report(is_ready=True, is_in_use=True)

    def start_pod(self) -> None:
        state = {"name": "nexus", "image": "sonatype/nexus3:3.91.0", "imageID": "", "ready": True, "restartCount": 0, "state": {"running": {}}}
        self.set_status("pod", {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}], "containerStatuses": [state]})
        RUNNING.add(self.site)

    def delete_pod(self) -> None:
        RUNNING.discard(self.site)
        self.kubectl("delete", "pod", self.name, "--force")
