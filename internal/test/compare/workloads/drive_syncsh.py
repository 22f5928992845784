"""Drives a syncsh cluster through the generated client: drive_syncsh.py ADDRESS"""

from __future__ import annotations

import asyncio
import sys
from typing import Any

from bank_client import AsyncBank, Bank, Cluster
from load import TIMEOUT, Measurement, serve

cluster = Cluster(sys.argv[1], timeout=TIMEOUT)


async def run_tasks(m: Measurement) -> None:
    bank = AsyncBank(cluster)

    async def loop() -> None:
        for method, args in m.operations():
            await getattr(bank, method)(*args)

    await asyncio.gather(*(loop() for _ in range(m.in_flight)))


def run(load: dict[str, Any]) -> dict[str, float]:
    if load["workload"] == "local read":  # a lookup, so never more than one in flight
        with cluster.mirror("bank", "balances") as balances:
            m = Measurement(load)
            for _, (account,) in m.operations():
                balances.value[account]
            return m.sample()

    m = Measurement(load)
    if m.in_flight > 1:
        asyncio.run(run_tasks(m))
    else:
        bank = Bank(cluster)
        for method, args in m.operations():
            getattr(bank, method)(*args)
    return m.sample()


serve(run=run)
