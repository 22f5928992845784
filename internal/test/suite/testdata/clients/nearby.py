"""Takes a step for each line of input. Each use has a client of its own, which nothing else moves to another node."""

import time

from syncsh import Cluster


def connect() -> Cluster:
    return Cluster(timeout=40)


input()
mirrors = [connect().mirror("kv", "data", "idle"), connect().live("kv", "get", "idle")]
watch = connect().watch("kv", "data", "python")
next(watch)
print("ok", flush=True)

input()
reader = connect()
reader.query("kv", "len")
moved = time.monotonic()
while time.monotonic() < moved + 7:  # after 5 s, it looks for a nearer node
    reader.query("kv", "len")
    time.sleep(0.2)
while any(mirror.age > 3 for mirror in mirrors):
    time.sleep(0.1)
print("ok", flush=True)

input()
connect().call("kv", "set", "python", "ok")
print(next(change["value"] for change in watch if change.get("value")), flush=True)
