"""The reading session of a site. It answers many requests at once, and changes nothing.

Each line of the standard input is a request, and each line of the output an answer: both are JSON with the same "n".
"""
# Python 3.6 needs the types of `typing`.
# ruff: noqa: UP006, UP035, UP045
import errno
import json
import os
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from typing import Any, Dict, Optional

from cluster import Cluster, Request, Scope
from operations import READS, operation

RENEW_SECONDS = 60  # A key that was revoked, or a file that leads elsewhere, shows after this time.
NEW_SECONDS = 4  # The probes of all pairs share a login for less than their default period.
OPERATION_SECONDS = 30


class Login:
    """A connection that is replaced when it is older than `seconds`."""

    def __init__(self, seconds: int) -> None:
        self.lock, self.seconds, self.began = threading.Lock(), seconds, 0.0
        self.current: Optional[Cluster] = None

    def cluster(self) -> Cluster:
        oldest = time.monotonic() - self.seconds
        with self.lock:
            if self.current is None or self.began < oldest:
                self.began, self.current = time.monotonic(), Cluster(sys.argv[1:], OPERATION_SECONDS)
            return self.current


def main() -> None:
    """It ends with its input."""
    kept, new, output = Login(RENEW_SECONDS), Login(NEW_SECONDS), threading.Lock()

    def answer(request: Request) -> None:
        try:
            function, kind = operation(request)
            if kind != READS:
                raise PermissionError(request["op"])
            with Scope((new if request.get("as_new_client") else kept).cluster(), request) as scope:
                found = function(scope)
            result: Dict[str, Any] = {"out": found if isinstance(found, str) else json.dumps(found)}
        except Exception as error:  # noqa: BLE001 The daemon then runs `rbd`, whose message it shows.
            result = {"error": getattr(error, "code", errno.EPROTO), "why": repr(error)}
        with output:
            print(json.dumps(dict(result, n=request.get("n", 0))), flush=True)

    threads = ThreadPoolExecutor(64)
    for line in sys.stdin:
        threads.submit(answer, json.loads(line))
    os._exit(0)
