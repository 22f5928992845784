"""Uses the package's classes and generated ones together, and prints "ok"."""

import asyncio

import objects
from syncsh import AsyncCounter, Dict, LocalNode, Lock, Mirror, Queue, SyncshError

assert objects.Lock is Lock

with LocalNode("seats.lua", "counter", "dict", "lock", "queue", timeout=120) as cluster:
    seats = objects.Seats(cluster)
    with seats.live.left() as left, Lock(cluster).hold("door"):
        assert isinstance(left, Mirror)
        assert seats.submit.take().result() == left.value == 9

    prices = Dict(cluster)
    prices.update([("tea", 2)])
    assert list(prices) == ["tea"] and prices["tea"] == 2

    Queue(cluster).put("report")
    for job in Queue(cluster).consume(timeout=0):
        with job:
            assert job.value == "report"

    assert asyncio.run(AsyncCounter(cluster).inc()) == 1
    assert asyncio.run(cluster.astatus())["leader"] == "n1"
    try:
        objects.Seats(cluster, "absent").take()
    except SyncshError as e:
        print("ok" if e.code == "not_found" else e)
