"""Makes transfers one at a time in each task, for clients.go: call.py syncsh|redis ADDRESS TASKS

With 0 tasks, the calls block.
"""

from __future__ import annotations

import asyncio
import sys
from collections.abc import Callable
from typing import Any

import redis
import redis.asyncio
from bank_client import AsyncBank, Bank, Cluster
from load import TIMEOUT, serve

SCRIPT = """
if tonumber(redis.call("GET", KEYS[1])) < tonumber(ARGV[1]) then return redis.error_reply("insufficient funds") end
redis.call("INCRBY", KEYS[2], ARGV[1])
return redis.call("DECRBY", KEYS[1], ARGV[1])"""

system, address, tasks = sys.argv[1], sys.argv[2], int(sys.argv[3])
loop = asyncio.new_event_loop()
asyncio.set_event_loop(loop)


def connect() -> Callable[[str, str, int], Any]:
    if system == "syncsh":
        bank: Any = (AsyncBank if tasks else Bank)(Cluster(address, timeout=TIMEOUT))
        return lambda source, target, amount: bank.transfer(source, target, amount)
    url = f"redis://{address}"
    sha = redis.Redis.from_url(url).script_load(SCRIPT)
    client: Any = (redis.asyncio.Redis if tasks else redis.Redis).from_url(url)
    return lambda source, target, amount: client.evalsha(sha, 2, source, target, amount)


send = connect()


def transfer(calls: int, accounts: int) -> None:
    sources = [f"account:{i % accounts + 1}" for i in range(calls)]

    async def task() -> None:
        for source in sources:
            await send(source, "account:0", 1)

    if tasks:
        loop.run_until_complete(asyncio.gather(*(task() for _ in range(tasks))))
    else:
        for source in sources:
            send(source, "account:0", 1)


serve(transfer=transfer)
