# Prints each value that a mirror, a live query and a watch report, until its input ends.
import sys
import threading

from syncsh import Cluster

cluster = Cluster(timeout=60)


def report(kind: str, value: object) -> None:
    sys.stdout.write(f"{kind} {value}\n")
    sys.stdout.flush()


def watch() -> None:
    for change in cluster.watch("notes", "count"):
        report("watch", change["value"])


mirror = cluster.mirror("notes", "count")
mirror.on_change(lambda value: report("mirror", value))
report("mirror", mirror.value)
live = cluster.live("notes", "greeting")
live.on_change(lambda value: report("live", value))
report("live", live.value)
threading.Thread(target=watch, daemon=True).start()
sys.stdin.read()
