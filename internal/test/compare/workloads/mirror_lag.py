"""Measures how long a write takes to appear in another process's mirror, and the cost of a read.

Generate bank_client.py from bank.lua onto PYTHONPATH, then run: mirror_lag.py BANK.LUA
"""

from __future__ import annotations

import multiprocessing
import random
import statistics
import sys
import time
import timeit
from multiprocessing.connection import Connection
from typing import Any

from bank_client import Bank, Cluster, LocalNode

ACCOUNTS, IDLE_CALLS, BUSY_SECONDS = 100_000, 500, 5


def observe(address: str, pipe: Connection) -> None:
    """Reports when each count became visible. It keeps every previous value, which makes the mirror copy."""
    seen: list[float] = []
    kept: list[Any] = [None]

    def changed(bank: Any) -> None:
        kept[0] = bank
        seen.extend([time.monotonic()] * (bank["count"] - len(seen)))

    with Cluster(address).mirror("bank") as mirror:
        mirror.on_change(changed)
        pipe.send("loaded")
        count = pipe.recv()
        while len(seen) < count:
            time.sleep(0.01)
    pipe.send(seen)


def main() -> None:
    with LocalNode(sys.argv[1], timeout=60) as cluster:
        bank = Bank(cluster)
        for first in range(0, ACCOUNTS, 2000):
            bank.open(first, first + 2000, 1_000_000)
        pipe, other = multiprocessing.Pipe()
        multiprocessing.get_context("spawn").Process(target=observe, args=(cluster.nodes[0], other)).start()
        pipe.recv()
        sent, latencies = [], []
        for _ in range(IDLE_CALLS):
            time.sleep(0.005)
            sent.append(time.monotonic())
            bank.increment()
            latencies.append(time.monotonic() - sent[-1])
        start = time.monotonic()
        for i in range(BUSY_SECONDS * 1000):  # every tenth write is timed
            time.sleep(max(start + i / 1000 - time.monotonic(), 0))
            if i % 10:
                bank.submit.transfer(*(f"account:{a}" for a in random.sample(range(ACCOUNTS), 2)), 1)
            else:
                sent.append(time.monotonic())
                bank.submit.increment()
        pipe.send(len(sent))
        lags = [seen - began for began, seen in zip(sent, pipe.recv())]
        for limit in 10, None:
            with cluster.mirror("bank", "count", max_staleness=limit) as mirror:
                seconds = min(timeit.repeat("mirror.value", globals={"mirror": mirror}, number=1_000_000))
            print(f"reading the value with max_staleness={limit}: {seconds * 1e3:.0f} ns")
    call, idle, busy = statistics.median(latencies), statistics.median(lags[:IDLE_CALLS]), sorted(lags[IDLE_CALLS:])
    print(f"idle, median: a call takes {call * 1e3:.2f} ms, and is visible {idle * 1e3:.2f} ms after it was sent ({idle / call:.1f}x)")
    print(f"{ACCOUNTS:,} entries, 1,000 writes a second: p99 from sending to visible {busy[len(busy) * 99 // 100] * 1e3:.1f} ms")


if __name__ == "__main__":
    main()
