"""Runs a member with the options in its argument, and executes the commands on its input."""

import json
import os
import sys

from syncsh import Counter, LocalNode

options = {name.replace("keyFile", "key_file"): value for name, value in json.loads(sys.argv[1]).items()}
try:
    cluster = LocalNode(*sys.argv[2:], timeout=120, log_level="error", on_exit=lambda e: print(e, flush=True), **options)
except RuntimeError as e:
    print(e)
    sys.exit()
print(cluster.pid, flush=True)
for command in sys.stdin:
    if command == "inc\n":
        print(Counter(cluster).inc(), flush=True)
    elif command == "pid\n":
        print(cluster.pid, flush=True)
    elif command == "status\n":
        status = cluster.status()
        print(sum(node["alive"] for node in status["nodes"]), "alive, led by", status["leader"], flush=True)
    elif command == "close\n":
        cluster.close()
        print("closed", flush=True)
    elif command == "fork\n":  # one worker uses the node and closes it; another keeps its pipes open
        if os.fork() == 0:
            Counter(cluster).inc()
            cluster.close()
            sys.exit()
        os.wait()
        if os.fork() == 0:
            os.read(os.open("linger", os.O_RDONLY), 1)
            os._exit(0)
        print("forked", flush=True)
