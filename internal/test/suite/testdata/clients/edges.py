# Prints the same as edges.ts.
import os
import time
from concurrent.futures import ThreadPoolExecutor

from syncsh import Cluster, Counter, Kv, Lock, SyncshError

cluster, reader = Cluster(timeout=60), Cluster(os.environ["READER"], timeout=60)
counter, kv, lock = Counter(cluster), Kv(cluster), Lock(cluster)


def say(*values):
    print(*(str(v).lower() if isinstance(v, bool) else v for v in values))


def failing(call, *args):
    try:
        say("no error:", call(*args))
    except SyncshError as e:
        say(e.code, "happened" if e.happened else "not", e.detail)


with ThreadPoolExecutor(30) as pool:
    say("different values:", len(set(pool.map(lambda _: counter.inc(), range(3000)))))
say(lock.try_acquire("door", "ann", 60)[1] is None, lock.try_acquire("door", "ben", 60)[1])
nan, same = float("nan"), []
for value in [
    True, 1.5, -float("inf"), nan, b"\0\xff", [{"a": [1, 2]}], 'é\u2028"\\',
    {1: "one", "1": 1}, {"$bytes": "AA=="}, {"$bytes": "AA=="},
]:  # fmt: skip
    kv.set("value", value)
    got = kv.get("value")
    same.append(got == value or value is nan and got != got)
say(*same)
say(kv.get("nothing") is None, kv.get("nothing", "else"), len(kv.keys()))
failing(kv.set, [], 1)
failing(cluster.call, "counter", "nothing")
failing(cluster.query, "counter", "inc")
failing(next, cluster.watch("nothing"))
failing(Counter(reader).inc)
watch = cluster.watch("counter", "value")
next(watch)
with ThreadPoolExecutor() as pool:
    waits = pool.submit(next, watch, None)
    time.sleep(0.5)
    watch.close()
    say("watch has ended:", waits.result() is None)
before = Counter(reader).get()
if os.fork() == 0:  # a session of its own
    counter.inc()
    os._exit(0)
os.wait()
time.sleep(2.5)  # the session expires
say(counter.inc() - before, "calls")
