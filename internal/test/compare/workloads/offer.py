"""Offers open-loop load through the generated client: offer.py OFFER, as in openloop.go."""

from __future__ import annotations

import asyncio
import json
import sys
import time
from collections.abc import Awaitable, Callable
from typing import Any

from work_client import AsyncTally, AsyncWork, Cluster, SyncshError

offer = json.loads(sys.argv[1])
cluster = Cluster(offer["addr"], timeout=offer["timeout"])


async def timed(call: Callable[[], Awaitable[object]], start: float) -> dict[str, Any]:
    sent, happened = time.monotonic() - start, True
    try:
        await call()
    except SyncshError as e:
        happened = e.happened
    return {"sent": sent, "ended": time.monotonic() - start, "happened": happened}


async def at_rate(rate: float, call: Callable[[], Awaitable[object]]) -> list[dict[str, Any]]:
    start = time.monotonic()
    calls: list[asyncio.Task[dict[str, Any]]] = []
    while (elapsed := time.monotonic() - start) < offer["seconds"]:
        while len(calls) <= elapsed * rate:
            calls.append(asyncio.create_task(timed(call, start)))
        await asyncio.sleep(len(calls) / rate - elapsed)
    return await asyncio.gather(*calls)


async def main() -> None:
    work, tally = AsyncWork(cluster), AsyncTally(cluster)
    slow, cheap = await asyncio.gather(
        at_rate(offer["slow_rate"], lambda: work.slow(offer["loops"])),
        at_rate(offer["cheap_rate"], tally.cheap),
    )
    print(json.dumps({"slow": slow, "cheap": cheap}))


asyncio.run(main())
