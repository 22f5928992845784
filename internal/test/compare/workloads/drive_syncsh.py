"""Drives a syncsh cluster through the generated client: drive_syncsh.py ADDRESS"""

from __future__ import annotations

import asyncio
import functools
import sys
from typing import Any

from bank_client import AsyncBank, Bank, Cluster, Mirror
from load import TIMEOUT, Measurement, serve, time_lookups

cluster = Cluster(sys.argv[1], timeout=TIMEOUT)


async def run_tasks(m: Measurement) -> None:
    bank = AsyncBank(cluster)

    async def loop() -> None:
        for method, args in m.operations():
            await getattr(bank, method)(*args)

    await asyncio.gather(*(loop() for _ in range(m.in_flight)))


def look_up(balances: Mirror, accounts: list[str]) -> None:
    for account in accounts:
        balances.value[account]


def run(load: dict[str, Any]) -> dict[str, float]:
    if load["workload"] == "local read":  # a lookup, so never more than one in flight
        with cluster.mirror("bank", "balances", max_staleness=None) as balances:  # PySyncObj has no limit either
            return time_lookups(load, functools.partial(look_up, balances))

    m = Measurement(load)
    if m.in_flight > 1:
        asyncio.run(run_tasks(m))
    else:
        bank = Bank(cluster)
        for method, args in m.operations():
            getattr(bank, method)(*args)
    return m.sample()


serve(run=run)
