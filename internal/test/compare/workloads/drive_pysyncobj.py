"""Runs one PySyncObj node: drive_pysyncobj.py FILE_PREFIX ADDRESS PEER..."""

from __future__ import annotations

import queue
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

from load import TIMEOUT, Measurement, Operation, serve, time_lookups, weight
from pysyncobj import FAIL_REASON, SyncObj, SyncObjConf, replicated

prefix, address, *peers = sys.argv[1:]
conf = SyncObjConf(
    journalFile=prefix + ".journal",
    fullDumpFile=prefix + ".dump",
    logCompactionMinEntries=100_000,  # as often as syncsh takes a snapshot
    # The load can starve heartbeats on a small host.
    raftMinTimeout=4,
    raftMaxTimeout=6,
    connectionTimeout=TIMEOUT,
    connectionRetryTime=0.2,
)


class Bank(SyncObj):  # type: ignore[misc]
    def __init__(self) -> None:
        super().__init__(address, peers, conf)
        self.count = 0
        self.balances: dict[str, int] = {}

    @replicated  # type: ignore[untyped-decorator]
    def increment(self) -> int:
        self.count += 1
        return self.count

    @replicated  # type: ignore[untyped-decorator]
    def transfer(self, source: str, target: str, amount: int) -> int:
        if self.balances[source] >= amount:
            self.balances[source] -= amount
            self.balances[target] += amount
        return self.balances[source]

    @replicated  # type: ignore[untyped-decorator]
    def open(self, first: int, end: int, balance: int) -> None:
        self.balances.update((f"account:{i}", balance) for i in range(first, end))

    def balance(self, account: str) -> int:
        return self.balances[account]

    def audit(self, first: int, end: int) -> int:
        return sum(self.balances[f"account:{i}"] * weight(i) for i in range(first, end))


bank = Bank()


@contextmanager
def short_timers() -> Iterator[None]:
    """With the default timers a call takes 200 ms, but short ones would keep an idle cluster busy."""
    defaults = conf.appendEntriesPeriod, conf.autoTickPeriod
    conf.appendEntriesPeriod = conf.autoTickPeriod = 0.001
    yield
    conf.appendEntriesPeriod, conf.autoTickPeriod = defaults


@short_timers()
def open_accounts(first: int, end: int, balance: int) -> None:
    bank.open(first, end, balance, sync=True, timeout=TIMEOUT)


def look_up(accounts: list[str]) -> None:
    for account in accounts:
        bank.balance(account)


def run(load: dict[str, Any]) -> dict[str, float]:
    if load["workload"] == "local read":  # a lookup, so never more than one in flight
        return time_lookups(load, look_up)

    finished: queue.Queue[int] = queue.Queue()

    def advance(loop: Iterator[Operation], status: int) -> None:
        operation = next(loop, None) if status == FAIL_REASON.SUCCESS else None
        if operation is None:
            finished.put(status)
        else:
            getattr(bank, operation[0])(*operation[1], callback=lambda _, status: advance(loop, status))

    with short_timers():
        time.sleep(0.1)  # until the current, long tick has ended
        m = Measurement(load)
        for _ in range(m.in_flight):
            advance(m.operations(), FAIL_REASON.SUCCESS)
        for _ in range(m.in_flight):
            if (status := finished.get(timeout=TIMEOUT)) != FAIL_REASON.SUCCESS:
                sys.exit(f"a request failed with FAIL_REASON {status}")
    return m.sample()


serve(
    run=run,
    leads=lambda: bank.getStatus()["leader"] == bank.selfNode,
    open=open_accounts,
    audit=bank.audit,
    count=lambda: bank.count,
)
