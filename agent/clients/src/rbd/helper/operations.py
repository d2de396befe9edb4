"""The table of all requests, and a process that does them one after the other. request.rs has their types.

    python3 operations.py [OPTIONS OF rbd] REQUEST

Further requests are lines of the standard input, and each answer is a line of JSON. The first error ends the process, with its number
as the exit code. It needs Python 3.6, librados and librbd, which the program `ceph` needs too.
"""
# Python 3.6 needs the types of `typing`.
# ruff: noqa: UP006, UP035
import json
import sys
from importlib import import_module
from itertools import chain
from typing import Any, Callable, Tuple

import writes
from cluster import CephError, Cluster, Request, Scope

READS, PRINTS_DIFF, WRITES, TAKES_DIFF, CHANGES = range(5)
OPERATIONS = {
    "find": ("cluster", READS),
    "images": ("readings", READS),
    "info": ("readings", READS),
    "snapshots": ("readings", READS),
    "status": ("readings", READS),
    "watchers": ("readings", READS),
    "metadata": ("readings", READS),
    "monitor": ("readings", READS),
    "ping": ("watches", READS),
    "sums": ("checksums", READS),
    "range_sums": ("checksums", READS),
    "changed_objects": ("blocks", READS),
    "scan": ("blocks", READS),
    "changes": ("blocks", READS),
    "export": ("blocks", PRINTS_DIFF),
    "create_snapshot": ("points", CHANGES),
    "remove_snapshot": ("points", CHANGES),
    "mirror_snapshot": ("points", CHANGES),
    "set_metadata": ("points", CHANGES),
    "make_holder": ("points", CHANGES),
    "rename": ("points", CHANGES),
    "remove": ("points", CHANGES),
    "begin": ("writes", WRITES),
    "open_image": ("writes", WRITES),
    "write": ("writes", TAKES_DIFF),
    "remove_metadata": ("writes", WRITES),
    "take_snapshot": ("writes", WRITES),
    "close_image": ("writes", WRITES),
    "rewrite": ("writes", WRITES),
}


def operation(request: Request) -> Tuple[Callable[[Scope], Any], int]:
    module, kind = OPERATIONS[request["op"]]
    return getattr(import_module(module), request["op"]), kind


def run(cluster: Cluster, request: Request) -> None:
    function, kind = operation(request)
    if kind != TAKES_DIFF:
        writes.under_way.drain()
    with Scope(cluster, request) as scope:
        found = function(scope)
        if kind == PRINTS_DIFF:
            sys.stdout.buffer.writelines(found)
    if kind in (READS, WRITES):
        print(json.dumps(found))
    sys.stdout.flush()


def main() -> None:
    """It ends only with its input: `kubectl exec` loses the output that a slow reader has not taken by then."""
    try:
        first = json.loads(sys.argv[-1])
        cluster = Cluster(sys.argv[1:-1], first["timeout"])
        for request in chain([first], map(json.loads, sys.stdin.buffer)):
            run(cluster, request)
        writes.under_way.drain()
    except (CephError, OSError) as failure:
        print(failure, file=sys.stderr)
        sys.exit(failure.code if isinstance(failure, CephError) else 1)
    finally:
        writes.give_up()


if __name__ == "__main__":
    main()
