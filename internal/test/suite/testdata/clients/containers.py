"""Checks the built-in containers' operators and pages against Python's own, and prints "ok"."""

import asyncio
import subprocess
import warnings

from syncsh import (
    AsyncDict,
    AsyncList,
    AsyncSet,
    Dict,
    List,
    LocalNode,
    Set,
    SyncshError,
)


def raises(error, function, *args):
    try:
        function(*args)
    except error:
        return True
    return False


with LocalNode("dict", "list", "set", timeout=120) as cluster:
    d, items, members = Dict(cluster), List(cluster), Set(cluster)
    assert d and items and members  # as before they had a length
    assert (len(d), len(items), len(members), list(d), list(items), list(members), d.values()) == (0, 0, 0, [], [], [], [])

    # The bulk methods read their argument as Python's own do.
    d.update([("a", 1)])
    d.submit.update({"b": 2}.items()).result()
    asyncio.run(AsyncDict(cluster).update(zip("c", [3])))
    d.reset(d.items())
    assert dict(d.items()) == {"a": 1, "b": 2, "c": 3} and raises(TypeError, d.update, [1, 2]) and raises(SyncshError, d.update, "ab")
    members.reset({"x": 1})
    assert members.update({"y", "z"}) == 2 and list(members) == ["x", "y", "z"] and raises(SyncshError, members.update, "ab")
    items.reset(range(2))
    items.extend({1: "a"})
    del items[0]
    assert list(items) == [1, 1] and raises(IndexError, items.__setitem__, 2, 0) and raises(IndexError, items.__delitem__, -3)
    assert raises(SyncshError, items.__setitem__, 0, None)
    for container in d, items, members:
        container.reset()
    assert raises(IndexError, items.__delitem__, 0)

    # Mistakes are reported where they are made.
    assert raises(TypeError, cluster.mirror, "dict", ["data", "a"]) and raises(TypeError, cluster.watch, "dict", ["data", "a"])
    with cluster.mirror("dict", "count") as count:
        assert raises(TypeError, count.on_change, None)
    with warnings.catch_warnings():
        warnings.simplefilter("error")
        assert raises(UserWarning, setattr, d, "data", {})
        Dict(cluster).get = print
        type("Subclass", (Dict,), {})(cluster).data = {}

    model = {f"k{i:04}": i for i in range(2000)}  # exactly two pages
    d.update(model)
    assert len(d) == 2000 and list(d) == d.keys() == d.submit.keys().result() == list(model)
    assert d.values() == list(model.values()) and dict(d.items()) == model
    assert d.keys(2) == ["k0000", "k0001"] and d.keys(None, "k0499") == list(model)[500:]
    d[False] = False
    assert d[False] is False and False in d and "k0007" in d and "other" not in d and None not in d
    del d[False]
    assert raises(KeyError, d.__getitem__, False) and raises(KeyError, d.__delitem__, False) and raises(TypeError, reversed, d)

    values = list(range(2500))
    items.extend([-1, *values])
    items.pop(1)  # leaves a gap at the front
    items[3] = values[3] = False
    assert list(items) == items.values() == items.values(from_=0) == values and len(items) == 2500 and 2499 in items and -1 not in items
    for index in 0, 3, -1, -2500, slice(None), slice(5, 1500, 7), slice(-3, None), slice(1200, 2, -5), slice(9, 9):
        assert items[index] == values[index], index
    assert raises(IndexError, items.__getitem__, 2500) and raises(IndexError, items.__getitem__, -2501)

    members.update(values[4:1005])
    assert list(members) == members.members() == values[4:1005] and 1004 in members and 1005 not in members

    async def main():
        assert await AsyncDict(cluster).keys() == [key async for key in AsyncDict(cluster)] == list(model)
        assert [value async for value in AsyncList(cluster)] == values
        assert await AsyncSet(cluster).members() == values[4:1005]

    asyncio.run(main())

    # Pages shrink if a thousand entries are more than one query may return.
    subprocess.run(["syncsh", "settings", "message_bytes", "4096", "-c", cluster.address], check=True, capture_output=True)
    assert raises(SyncshError, d.items, 1000) and dict(d.items()) == model
print("ok")
