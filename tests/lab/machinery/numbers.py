#!/usr/bin/env python3
"""Uploads numbered artifacts all the time, and finds out which of them are still there.

numbers.py write URL FILE       PUT URL/1, URL/2, ... on a new connection each; for each that was acknowledged a line in
                                FILE: number, when (milliseconds since 1970), address that took it
numbers.py crowd URL FILE       the same, but no upload waits for the one before it. FILE.answers gets a line for each
                                answer of any kind: when the request began, when it ended, status
numbers.py read URL FILE [IP]   GET each number of FILE that IP took; its line again, and: intact, missing or damaged
"""

import http.client
import itertools
import sys
import threading
import time
from collections.abc import Callable
from urllib.parse import urlsplit

PAUSE = 0.25


def content(number: int) -> bytes:
    return b"number %d\n" % number * 400


def now_ms() -> int:
    return time.time_ns() // 1_000_000


def ask(url: str, method: str, number: int, body: bytes | None = None) -> tuple[int | None, bytes, str]:
    """Status, body and the address that answered; None as status if nobody did."""
    parts = urlsplit(url)
    line = http.client.HTTPConnection(parts.netloc, timeout=5)
    try:
        line.connect()
        peer = line.sock.getpeername()[0]
        headers = {"Authorization": "Basic YWRtaW46YWRtaW4xMjM=", "Content-Type": "application/octet-stream"}
        line.request(method, f"{parts.path}/{number}", body, headers)
        answer = line.getresponse()
        return answer.status, answer.read(), peer
    except http.client.IncompleteRead as cut:
        return 200, cut.partial, peer
    except (OSError, http.client.HTTPException):
        return None, b"", ""
    finally:
        line.close()


def append(file: str, line: str) -> None:
    with open(file, "a") as out:
        out.write(line + "\n")


def upload(url: str, file: str, number: int) -> int | None:
    status, _, peer = ask(url, "PUT", number, content(number))
    if status == 201:
        append(file, f"{number} {now_ms()} {peer}")
    return status


def write(url: str, file: str) -> None:
    open(file, "a").close()
    for number in itertools.count(1):
        upload(url, file, number)
        time.sleep(PAUSE)


def crowd(url: str, file: str) -> None:
    def one(number: int) -> None:
        began = now_ms()
        if status := upload(url, file, number):
            append(f"{file}.answers", f"{began} {now_ms()} {status}")

    for name in (file, f"{file}.answers"):
        open(name, "a").close()
    for number in itertools.count(1):
        threading.Thread(target=one, args=(number,)).start()
        time.sleep(PAUSE)


def read(url: str, file: str, taker: str | None = None) -> None:
    with open(file) as acknowledged:
        lines = acknowledged.read().splitlines()
    for line in lines:
        number, _, peer = line.split()
        if taker not in (None, peer):
            continue
        for _attempt in range(5):
            status, body, _ = ask(url, "GET", int(number))
            if status in (200, 404):
                break
            time.sleep(1)
        else:
            sys.exit(f"GET {url}/{number}: {status}")
        print(line, "missing" if status == 404 else "intact" if body == content(int(number)) else "damaged")


if __name__ == "__main__":
    commands: dict[str, Callable[..., None]] = {"write": write, "crowd": crowd, "read": read}
    commands[sys.argv[1]](*sys.argv[2:])
