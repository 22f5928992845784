"""The Python counterpart of load.go, shared by both Python drivers."""

from __future__ import annotations

import json
import random
import sys
import time
from collections.abc import Callable, Iterator
from typing import Any

TIMEOUT = 60
BLOCK = 100  # local reads that are timed together

# A method's name and its arguments.
Operation = tuple[str, tuple[Any, ...]]


def weight(account: int) -> int:
    return account % 1009 + 1


class Measurement:
    """Hands out operations until the time is up, and records their latencies."""

    def __init__(self, load: dict[str, Any]) -> None:
        self.workload: str = load["workload"]
        self.in_flight: int = load["in_flight"]
        self.accounts: int = load["accounts"]
        self.latencies: list[float] = []
        self.moved = 0
        self.start = time.perf_counter()
        self.end: float = self.start + load["seconds"]

    def operations(self) -> Iterator[Operation]:
        """Yields the operations of one closed loop. Requesting the next acknowledges the last."""
        while True:
            operation, sent = self._choose(), time.perf_counter()
            yield operation
            now = time.perf_counter()
            self.latencies.append(now - sent)
            if now > self.end:
                return

    def _choose(self) -> Operation:
        if self.workload == "counter":
            return "increment", ()
        source = random.randrange(self.accounts)
        if self.workload == "read":
            return "balance", (f"account:{source}",)
        target = (source + random.randrange(1, self.accounts)) % self.accounts
        amount = random.randint(1, 10)
        self.moved += amount * (weight(target) - weight(source))
        return "transfer", (f"account:{source}", f"account:{target}", amount)

    def sample(self) -> dict[str, float]:
        seconds, ops = time.perf_counter() - self.start, len(self.latencies)
        return {"ops": ops, "seconds": seconds, "p99": sorted(self.latencies)[ops * 99 // 100], "moved": self.moved}


def time_lookups(load: dict[str, Any], look_up: Callable[[list[str]], None]) -> dict[str, float]:
    """Times local reads in blocks, since choosing a key and reading the clock cost more than a lookup."""
    blocks: list[float] = []
    end = time.perf_counter() + load["seconds"]
    while time.perf_counter() < end:
        accounts = [f"account:{i}" for i in random.choices(range(load["accounts"]), k=BLOCK)]
        start = time.perf_counter()
        look_up(accounts)
        blocks.append(time.perf_counter() - start)
    p99 = sorted(blocks)[len(blocks) * 99 // 100] / BLOCK
    return {"ops": len(blocks) * BLOCK, "seconds": sum(blocks), "p99": p99, "moved": 0}


def serve(**handlers: Callable[..., Any]) -> None:
    """Reads requests, [name, argument, ...], and writes each result, as JSON Lines."""
    for line in sys.stdin:
        name, *args = json.loads(line)
        print(json.dumps(handlers[name](*args)), flush=True)
