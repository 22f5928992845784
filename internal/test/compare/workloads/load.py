"""The Python counterpart of load.go, shared by both Python drivers."""

from __future__ import annotations

import json
import random
import sys
import time
from collections.abc import Callable, Iterator
from typing import Any

TIMEOUT = 60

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
        if self.workload in ("read", "local read"):
            return "balance", (f"account:{source}",)
        target = (source + random.randrange(1, self.accounts)) % self.accounts
        amount = random.randint(1, 10)
        self.moved += amount * (weight(target) - weight(source))
        return "transfer", (f"account:{source}", f"account:{target}", amount)

    def sample(self) -> dict[str, float]:
        seconds, ops = time.perf_counter() - self.start, len(self.latencies)
        return {"ops": ops, "seconds": seconds, "p99": sorted(self.latencies)[ops * 99 // 100], "moved": self.moved}


def serve(**handlers: Callable[..., Any]) -> None:
    """Reads requests, [name, argument, ...], and writes each result, as JSON Lines."""
    for line in sys.stdin:
        name, *args = json.loads(line)
        print(json.dumps(handlers[name](*args)), flush=True)
