"""Checks live queries, acting for users and waiting with few permissions.

It prints the name of each check that fails, then "done". Arguments select checks. Nothing here times out: a fault hangs.
APP may call the methods of shop, queue and lock, and act for shop:*. It may read nothing.
"""

import asyncio
import concurrent.futures
import contextlib
import logging
import multiprocessing
import os
import queue
import sys
import threading
import time
import traceback
import urllib.request
import warnings

import syncsh
from syncsh import (
    AsyncShop,
    Cluster,
    LiveQuery,
    LocalNode,
    Lock,
    Mirror,
    Queue,
    Shop,
    Stage,
    SyncshError,
)

warnings.simplefilter("ignore", DeprecationWarning)  # of fork() with threads
FOREVER = 3600


def eventually(condition):
    while not condition():
        time.sleep(0.01)


def code(function, *args):
    try:
        function(*args)
    except SyncshError as e:
        return e.code


def connections():
    return {link for link in list(syncsh._FORK_AWARE) if getattr(link, "_sock", None) is not None}


@contextlib.contextmanager
def logged():
    lines, handler = queue.SimpleQueue(), logging.Handler()
    handler.emit = lambda record: lines.put(record.getMessage())
    logging.getLogger("syncsh").addHandler(handler)
    try:
        yield lines
    finally:
        logging.getLogger("syncsh").removeHandler(handler)


def check_a_view_acts_for_its_user_and_only_within_the_permission(app):
    odd = "shop: é%2F, "
    for _ in range(3):  # from the second call on, a lone caller takes a shortcut
        for cluster, user in (app, "app"), (app.acting_as("shop:ann"), "shop:ann"), (app.acting_as("shop:x").acting_as(odd), odd):
            assert Shop(cluster).order("tea")[1] == Shop(cluster).who() == Shop(cluster).submit.who().result() == user
    assert code(Shop(app.acting_as("root")).order, "tea") == code(app.acting_as("root").live, "shop", "mine") == "denied"
    for name in None, "", "a\r\nb", "é" * 129, b"ann", "\ud800":
        with contextlib.suppress(TypeError, ValueError):
            app.acting_as(name)
            raise AssertionError(f"{name!r} was accepted")


def check_concurrent_calls_keep_their_users(app):
    def visit(i):
        shop = Shop(app.acting_as(f"shop:{i % 40}"))
        return shop.order("x")[1] == shop.who() == f"shop:{i % 40}"

    with concurrent.futures.ThreadPoolExecutor(40) as pool:
        assert all(pool.map(visit, range(120)))


def check_calls_that_start_together_keep_their_order_across_users(app):
    users = [f"shop:{i // 2 % 3}" for i in range(100)]

    def in_order(results):
        return list(results) == [(results[0][0] + i, user) for i, user in enumerate(users)]

    futures = [Shop(app.acting_as(user)).submit.order("x") for user in users]
    last = Shop(app).order("x")[0]
    assert in_order([future.result() for future in futures]) and last == futures[-1].result()[0] + 1

    async def main():
        return await asyncio.gather(*(AsyncShop(app.acting_as(user)).order("x") for user in users))

    assert in_order(asyncio.run(main()))


def check_each_user_sees_their_own_rows_and_writes(app):
    ann, ben = app.acting_as("shop:own-ann"), app.acting_as("shop:own-ben")
    assert code(ann.mirror, "shop") == "denied"
    with Shop(ann).live.mine() as anns, ben.live("shop", "mine", "t") as bens, Shop(app).live.window(max_staleness=None) as window:
        assert isinstance(anns, Mirror) and isinstance(anns, LiveQuery) and anns.value == bens.value == []
        for i in range(1, 11):
            Shop(ann).order("tea")
            Shop(ben).order("cake")
            number, _ = Shop(ben).submit.order("toast").result()
            assert (anns.value, bens.value, window.value[1]) == (["tea"] * i, ["toast"] * i, number)
        assert anns.snapshot()[1] > 0 and anns.age < 10
    assert code(anns.snapshot) == "closed"
    assert [code(app.live, "shop", method) for method in ("order", "nothing")] == ["bad_argument", "not_found"]


def check_a_callback_gets_changes_errors_and_the_recovery(app):
    shop, seen = Shop(app), queue.SimpleQueue()
    shop.show(1)
    with app.live("shop", "window") as window:
        window.on_change(seen.put, seen.put)
        shop.order("changes only the second result")
        shop.show(True)
        assert seen.get() is True
        shop.show("broken")
        assert seen.get().value == {"reason": "broken"} and code(lambda: window.value) == "script"
        with logged() as lines, app.live("shop", "window") as late:
            late.on_change(lambda _: None)
            assert "shop:window" in lines.get()
            shop.show(True)
            assert seen.get() is late.value is True


def check_a_reconnection_repeats_no_callback(app):
    shop, seen = Shop(app), queue.SimpleQueue()
    shop.show("before")
    with app.live("shop", "window") as window:
        window.on_change(seen.put)
        hub = window._stream()._hub
        old = hub._shared
        old.link.stop()
        eventually(lambda: hub._shared is not old and any(item.running for item in hub._shared.items.copy().values()))
        shop.show("after")
        assert seen.get() == "after"


def check_a_drop_ends_only_that_live_query(_):
    admin.create("shop2", "shop")
    with Shop(admin, "shop2").live.mine() as dropped, Shop(admin).live.window() as other:
        admin.drop("shop2")
        eventually(lambda: code(dropped.snapshot) == "not_found")
        Shop(admin).show("still")
        assert other.value[0] == "still"


def check_mirrors_and_live_queries_share_a_connection(_):
    before, threads = connections(), set(threading.enumerate())
    with Cluster(os.environ["ADMIN"], FOREVER) as cluster:
        mirror = cluster.mirror("shop", "orders")
        loaded = mirror.value
        queries = [Shop(cluster.acting_as(f"many{i}")).live.mine() for i in range(30)]
        assert mirror.value is loaded
        queries.pop().close()
        Shop(cluster.acting_as("many7")).order("tea")
        assert [i for i, mine in enumerate(queries) if mine.value] == [7] and len(mirror.value) == len(loaded) + 1
        eventually(lambda: len(connections() - before) <= 3)  # the stream, its control and the call
    eventually(lambda: connections() <= before and set(threading.enumerate()) <= threads)


def check_closing_a_view_ends_only_its_own_streams(app):
    with Shop(app).live.who() as kept:
        with app.acting_as("shop:ann") as ann:
            closed = Shop(ann).live.who()
            assert closed.value == "shop:ann"
        assert code(closed.snapshot) == "closed" and kept.value == "app"
        left = Shop(ann).live.who()
    app.close()
    assert code(left.snapshot) == "closed"


def check_asyncio(app):
    async def main():
        shop = AsyncShop(app.acting_as("shop:async"))
        async with shop.live.mine() as mine, app.live("shop", "window") as window:
            await shop.order("tea")
            assert mine.value == ["tea"]
            async for items in mine:
                if len(items) == 2:
                    break
                await shop.order("cake")
            await shop.show("broken")
            values = window.__aiter__()
            with contextlib.suppress(SyncshError):
                raise AssertionError(await values.__anext__())
            following = asyncio.ensure_future(values.__anext__())
            await asyncio.sleep(0)
            await shop.show("fixed")
            assert await following == "fixed"

    asyncio.run(main())


def check_retrying_a_failed_loop_lets_other_tasks_run(app):
    async def main():
        shop = AsyncShop(app)
        await shop.show("broken")
        async with app.live("shop", "window") as window:
            repair = asyncio.ensure_future(shop.show("fixed"))
            for _ in range(10_000):
                with contextlib.suppress(SyncshError):
                    async for value in window:
                        assert value == "fixed"
                        return await repair
            raise AssertionError("the repair never ran")

    asyncio.run(main())


def check_closing_is_no_error(app):
    async def main():
        errors = []
        async with app.live("shop", "who") as who:
            who.on_change(print, errors.append)
        await asyncio.sleep(0)  # a callback would have been scheduled by now
        assert errors == []

    asyncio.run(main())


def check_a_forked_child_has_a_connection_of_its_own(app):
    shop, seen = Shop(app.acting_as("shop:forked")), queue.SimpleQueue()
    with shop.live.mine() as mine, shop.live.who() as who:
        mine.on_change(seen.put)

        def child():
            shop.order("child")
            assert mine.value == seen.get() == ["child"] and who.value == "shop:forked"
            app.close()

        process = multiprocessing.get_context("fork").Process(target=child)
        shared = mine._stream()._hub._shared
        process.start()
        process.join()
        shop.order("parent")
        assert process.exitcode == 0 and mine.value == ["child", "parent"] and mine._stream()._hub._shared is shared


def check_a_method_or_attribute_called_live_keeps_its_name(_):
    class Mine(Shop):
        def __init__(self):
            super().__init__(admin)
            self.live = True

    with Stage(admin).live_.live() as live:
        assert live.value == Stage(admin).live() == "a method" and Mine().live is True


def check_helpers_wait_for_signals(app):
    """Without its poll, only a signal can end a wait."""
    until, waits = syncsh._Waiter.until, threading.Semaphore(0)
    worthwhile = syncsh._Waiter._worthwhile

    def look(waiter):
        if not (result := worthwhile(waiter)):
            waits.release()
        return result

    def without_polling(waiter, attempt, timeout, _):
        return until(waiter, lambda: (attempt(), waits.release())[0], timeout, FOREVER)

    def after_subscription(function, *args):
        def run():
            waits.acquire()
            waits.acquire()  # the subscription causes a second attempt, or a look that saves it
            function(*args)

        while waits.acquire(blocking=False):
            pass
        threading.Thread(target=run).start()

    syncsh._Waiter.until, syncsh._Waiter._worthwhile = without_polling, look
    try:
        with logged() as lines:
            after_subscription(Queue(admin).put, "job")
            with next(iter(Queue(app.acting_as("shop:worker")).consume())) as job:
                assert job.value == "job"
            Lock(admin).try_acquire("door", "admin", FOREVER)
            after_subscription(Lock(admin).release, "door", "admin")
            with Lock(app).hold("door", ttl=FOREVER):
                assert lines.empty()
    finally:
        syncsh._Waiter.until, syncsh._Waiter._worthwhile = until, worthwhile


def check_a_stale_live_query_names_the_migration(_):
    def deploy(version):
        """Deploys a script whose migration halts in its second step."""
        source = f"""local H = object("halting", {{version = {version}, stepwise = true}})
            function H.query:get() return 1 end
            function H:migrate(_, cursor) return assert(not cursor) end"""
        request = urllib.request.Request(f"http://{node.address}/v1/scripts/halting.lua", source.encode(), method="PUT")
        urllib.request.urlopen(request).close()

    with LocalNode("shop.lua", timeout=FOREVER) as node:
        deploy(1)
        with node.live("halting", "get", max_staleness=0.5) as live:
            deploy(2)
            while True:
                try:
                    assert live.value == 1
                except SyncshError as e:
                    assert e.code == "stale"
                    if "halting is unavailable until its migration" in e.detail:
                        break
                time.sleep(0.01)


def check_a_local_node(_):
    with LocalNode("shop.lua", timeout=FOREVER) as node:
        with node.acting_as("ann") as ann, Shop(ann).live.mine() as mine:
            Shop(ann).order("tea")
            assert mine.value == ["tea"] and ann.address == node.address
        assert Shop(node).who() is None


checks = {name: check for name, check in globals().items() if name.startswith("check_")}
for name in sys.argv[1:] or checks:
    try:
        with Cluster(os.environ["APP"], FOREVER) as client, Cluster(os.environ["ADMIN"], FOREVER) as admin:
            checks[name](client)
    except Exception:  # noqa: BLE001 (the test reports it)
        traceback.print_exc()
        print(name, flush=True)
print("done")
