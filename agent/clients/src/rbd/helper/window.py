"""Keeps several requests under way, in bounded memory. All blocks are read, written and compared through a `Window`."""
# Python 3.6 needs the types of `typing`.
# ruff: noqa: UP006, UP035
import time
from collections import deque
from concurrent.futures import ThreadPoolExecutor
from itertools import takewhile
from typing import Any, Callable, Deque, Dict, Iterable, Iterator, List, Tuple

WIDTH = 64  # Requests of 1 MiB then fill 10 Gbit/s at 50 ms.
MANY = 256  # Of small requests, whose time is all round trips.
ABSENT_COST = 65536  # What a missing object counts as, for the rate limit.


class Window(ThreadPoolExecutor):
    def __init__(self, width: int = WIDTH) -> None:
        super().__init__(MANY)
        self.width = width
        self.waiting: Deque[Any] = deque()

    def add(self, work: Callable[[Any], Any], item: Any) -> List[Any]:
        """Waits while the window is full. Returns the results that have left it, in order."""
        self.waiting.append(self.submit(work, item))
        return self.drain(self.width - 1)

    def drain(self, keep: int = 0) -> List[Any]:
        return [self.waiting.popleft().result() for _ in range(len(self.waiting) - keep)]

    def results(self, work: Callable[[Any], Any], items: Iterable[Any]) -> Iterator[Any]:
        with self:
            for item in items:
                yield from self.add(work, item)
            yield from self.drain()


def paced(work: Callable[[int], Tuple[Any, int]], items: Iterable[int], pace: Dict[str, float]) -> Iterator[Any]:
    """The results of `work` for the first items, as many as time and rate allow. `work` also returns the bytes that it has read."""
    began, spent, window = time.monotonic(), 0, Window(4)
    in_time = takewhile(lambda _: time.monotonic() - began < pace["seconds"], items)
    for result, read in window.results(work, in_time):
        yield result
        cost = max(read, ABSENT_COST)
        spent += cost
        # About 16 MiB are in flight, which fills a long link.
        window.width = max(4, min(WIDTH, window.width + 1, (16 << 20) // cost))
        time.sleep(max(0, began + spent / pace["bytes_per_second"] - time.monotonic()))
