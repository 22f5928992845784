# As tally.ts, in eight threads.
from concurrent.futures import ThreadPoolExecutor

from syncsh import Cluster, Tally

cluster = Cluster(timeout=60)
tally = Tally(cluster)
counting, end = True, float("inf")


def count() -> int:
    n = 0
    while counting:
        tally.inc()
        n += 1
    return n


def events() -> int:
    seen = 0
    for e in cluster.events("counted", 0):
        seen += 1
        assert e["values"] == [seen], f"event {e['values']} instead of {seen}"
        if seen == 2 * end + 2:
            break
    return seen


def place() -> int:
    return next(c["value"] for c in cluster.watch("tally", "value") if c["value"] > end)


with ThreadPoolExecutor() as pool:
    followed = [pool.submit(events), pool.submit(place)]
    counts = [pool.submit(count) for _ in range(8)]
    input()
    counting = False
    print(sum(c.result() for c in counts), flush=True)
    end = int(input())
    print("follows", flush=True)
    print(*(f.result() for f in followed), flush=True)
