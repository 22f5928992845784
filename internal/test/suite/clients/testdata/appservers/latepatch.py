"""Lets gevent patch a forked child just as its inherited mirror opens a connection, as gunicorn --preload may.

The child's own call and the mirror's callback must both work afterwards.
"""

import os
import sys
import threading
import time

import gevent.monkey
from syncsh import Cluster

TARGET, TIMEOUT = os.environ["LOGIN"] + os.environ["NODES"], 60
parent, real_sleep = os.getpid(), time.sleep
cluster, held, errors = Cluster(TARGET, TIMEOUT), {}, []
Cluster(TARGET, TIMEOUT).mirror("lock", "held", max_staleness=TIMEOUT).on_change(held.update, errors.append)
connections_left, patched = 0, False


def pause_until_patched(frame, *_):
    global connections_left
    if os.getpid() != parent and frame.f_code.co_name == "create_connection":
        connections_left -= 1
        while connections_left == 0 and not patched:
            real_sleep(0.001)


def wait_for(what, condition):
    by = time.monotonic() + TIMEOUT
    while not condition():
        assert not errors and time.monotonic() < by, f"waited for {what}: {errors}"
        time.sleep(0.001)


def run_child(name):
    global patched
    wait_for("the connection", lambda: connections_left == 0)
    gevent.monkey.patch_all()
    patched = True
    cluster.call("lock", "try_acquire", name, "child", 600)
    wait_for("the callback", lambda: name in held)
    os._exit(0)


threading.settrace(pause_until_patched)
# The first connection carries the stream, and the second adds the mirror to it.
for connection in 1, 2:
    connections_left = connection
    if os.fork() == 0:
        run_child(f"late{connection}")
    if os.wait()[1] != 0:
        sys.exit(f"the child that was patched during connection {connection} failed")
