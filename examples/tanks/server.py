"""A game server that is also a member of the cluster: python3 server.py REGION NUMBER

NUMBER, from 0, selects its address among those in SYNCSH_CONNECT.
"""

import os
import random
import signal
import sys
import time
from pathlib import Path

from objects import LocalNode, Tanks

region, peers = sys.argv[1], os.environ["SYNCSH_CONNECT"].split(",")
signal.signal(signal.SIGTERM, lambda *_: sys.exit())  # leaves the with block, which stops the node


def say(text: object) -> None:
    print(f"{region}: {text}", flush=True)


with LocalNode(
    Path(__file__).with_name("tanks.lua"),
    name=region,
    addr=peers[int(sys.argv[2])],
    join=peers,
    expect=len(peers),
    data=f"run/{region}",
    on_exit=say,
) as cluster:
    Path(f"run/{region}.pid").write_text(str(cluster.pid))
    say("ready")
    for change in cluster.watch("tanks", "left"):  # until the event begins
        if change.get("value"):
            break

    tanks, mine = Tanks(cluster), 0
    while tanks.destroy(region, f"{region}{random.randint(1, 9)}") is not None:
        mine += 1
        if mine % 20 == 0:
            say(f"destroyed {mine}")
        time.sleep(0.01)  # until a player hits again
    counted = tanks.of(region)
    say("the cluster counted what this server did" if counted == mine else f"this server did {mine}, the cluster counted {counted}")
    signal.pause()  # the others still need its vote
