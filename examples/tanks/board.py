"""A scoreboard that redraws a thousand times a second, from a mirror: python3 board.py"""

import time

from objects import Cluster

with Cluster() as cluster, cluster.mirror("tanks") as tanks:
    print("waiting for the event", flush=True)
    while not tanks.value["begun"]:
        time.sleep(0.001)
    left = tanks.value["left"]
    while left > 0:
        game = tanks.value  # a local read, of the state after a whole call
        assert game["left"] + sum(game["count"].values()) == game["begun"]
        assert game["left"] <= left  # it never goes backwards, even when the leader dies
        left = game["left"]
        time.sleep(0.001)
    print("every frame added up; the last tank fell in", tanks.value["last"]["region"])
