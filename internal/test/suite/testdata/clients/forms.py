"""Checks that a mirror keeps a table's form and finds its entries, and that merged keys are reported. Prints "ok"."""

import logging
import queue

import syncsh

logged = queue.SimpleQueue()
logging.getLogger("syncsh").addFilter(lambda record: logged.put(record.getMessage()))

with syncsh.LocalNode("forms.lua") as cluster, cluster.mirror("rows", "tables") as mirror:

    def step(*call):
        cluster.call("rows", *call)
        assert mirror.value == cluster.query("rows", "all"), (call, mirror.value)

    # A numbered map is emptied, filled, and given a hole. Then a list takes its place.
    gap = [(2, "bob"), (1, None), (1, "cy")]
    for first, changes in ({1: "ann"}, [(1, None), (1, "ann"), *gap]), (["ann"], gap):
        step("reset", "a", first)
        for key, value in changes:
            step("put", "a", key, value)

    # get() takes Lua's keys, whatever the form, and finds nothing else.
    for table in ["ann", "bob"], {1: "ann", 2: "bob", 9: "cy"}:
        step("reset", "a", table)
        assert [mirror.get("a", key) for key in (1, 2.0, 0, -1, 3, 1.5, "1", True)] == ["ann", "bob"] + [None] * 6
    assert mirror.get() is mirror.value and mirror.get("a", 1, 1) is None
    with cluster.live("rows", "all") as live:
        assert live.get("a", 2) == "bob"
    try:
        live.get("a")
        raise AssertionError("a closed live query was read")
    except syncsh.SyncshError as e:
        assert e.code == "closed"

    step("reset", "a", {True: "yes", 0: "zero"})
    step("put", "a", True, "still")
    step("put", "a", 0, "none")
    assert logged.empty()
    for key in 1, False:
        syncsh._WARNED.clear()
        cluster.call("rows", "put", "a", key, "other")
        assert "one key" in logged.get_nowait()
        syncsh._WARNED.clear()
        cluster.query("rows", "all")
        assert "one key" in logged.get_nowait()
print("ok")
