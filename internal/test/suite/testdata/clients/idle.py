# For each line of input, makes a blocking call and one with asyncio, and prints "ok" or the errors.
import asyncio
import sys

from syncsh import AsyncCounter, Cluster, Counter

blocking = Counter(Cluster(timeout=30))
awaited = AsyncCounter(Cluster(timeout=30))


async def main() -> None:
    for _ in sys.stdin:
        outcomes = await asyncio.gather(asyncio.to_thread(blocking.inc), awaited.inc(), return_exceptions=True)
        print([e for e in outcomes if isinstance(e, Exception)] or "ok", flush=True)


asyncio.run(main())
