"""Runs a command, unless another machine is at it: once.py NAME COMMAND..."""
import signal
import subprocess
import sys

from objects import Cluster, Lock, SyncshError

try:
    with Lock(Cluster()).hold(sys.argv[1], ttl=15, wait=0) as held:
        process = subprocess.Popen(sys.argv[2:])
        held.on_lost = process.kill
        signal.signal(signal.SIGTERM, lambda *_: process.terminate())
        sys.exit(process.wait())
except SyncshError as e:
    sys.exit(e.detail)
