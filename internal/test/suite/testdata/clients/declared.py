"""Opens a mirror, waits for a line, and then compares the mirror with a query after each change. Prints "ok"."""

import syncsh


def parts(value, path=()):
    """Yields the paths of a value's parts, each with the part."""
    yield path, value
    if isinstance(value, (dict, list)):
        for key, part in value.items() if isinstance(value, dict) else enumerate(value, 1):
            yield from parts(part, (*path, key))


with syncsh.Cluster() as cluster, cluster.mirror("board") as mirror:
    board = syncsh.Board(cluster)
    print("ready", flush=True)
    input()
    kept = []  # what get() has returned never changes
    for _ in range(200):
        board.change()
        assert mirror.value == board.all(), (mirror.value, board.all())
        for path, want in list(parts(board.all()))[1:]:
            kept.append((mirror.get(*path), want))
            assert mirror.get(*path, "missing") is None and mirror.get(*path, 0, 1) is None, path
    assert all(got == want for got, want in kept), kept
    assert mirror.value["fixed"] == {1: "a", 2: "b"}
print("ok")
