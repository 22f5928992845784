"""For each line "ACTION MODE BOUND" of input, creates a client with these options and prints what the action gives."""

import asyncio
import os
import sys

from syncsh import AsyncKv, Cluster, Kv, LocalNode, Queue, SyncshError


def query(options):
    with Cluster(timeout=60, **options) as cluster:
        kv = Kv(cluster)
        values = [kv.get("colour"), kv.get("colour"), kv.submit.get("colour").result(), Kv(cluster.acting_as("ann")).get("colour")]
        return " ".join({*values, asyncio.run(AsyncKv(cluster).get("colour"))})


def hurry(options):
    with Cluster(timeout=1, **options) as cluster:
        return Kv(cluster).get("colour")


def misuse(options):
    with Cluster(timeout=60, **options) as cluster:
        return cluster.query("kv", "set", "colour", "blue")


def mirror(options):
    with Cluster(timeout=60, **options) as cluster, cluster.mirror("kv", "data", "python", max_staleness=None) as copy:
        Kv(cluster).set("python", "written")
        return copy.value


def consume(options):
    with Cluster(timeout=60, **options) as cluster, next(iter(Queue(cluster).consume())) as job:
        return job.value


def local(options):
    with LocalNode("kv", program=os.environ["PROGRAM"], timeout=60, **options) as node:
        try:
            return node.query("kv", "set", "colour", "blue")
        except SyncshError as e:
            return e.detail.partition("read=")[2].split()[0]


for line in sys.stdin:
    action, mode, bound = line.split()
    options = {"read": None if mode == "-" else mode, "max_staleness": None if bound == "-" else float(bound) / 1000}
    try:
        print(globals()[action](options), flush=True)
    except SyncshError as e:
        print(e.code, flush=True)
    except ValueError:
        print("invalid", flush=True)
