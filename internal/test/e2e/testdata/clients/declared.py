"""Opens a mirror, waits for a line, and then compares the mirror with a query after each change. Prints "ok"."""

import syncsh

with syncsh.Cluster() as cluster, cluster.mirror("board") as mirror:
    board = syncsh.Board(cluster)
    print("ready", flush=True)
    input()
    for _ in range(200):
        board.change()
        assert mirror.value == board.all(), (mirror.value, board.all())
    assert mirror.value["fixed"] == {1: "a", 2: "b"}
print("ok")
