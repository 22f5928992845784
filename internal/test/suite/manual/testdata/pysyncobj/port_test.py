"""Tests of examples/pysyncobj and docs/PYSYNCOBJ.md. TestPySyncObjPort runs them in an empty directory."""

import collections
import contextlib
import io
import os
import pathlib
import pty
import re
import signal
import subprocess
import sys
import time
import unittest
from unittest import mock

from luavalues import OMIT
from pysyncobj import SyncObj, SyncObjConf, SyncObjConsumer, batteries
from syncsh import LocalNode, SyncshError
from transfer import attributes, catch_up, transfer

CHECKOUT = pathlib.Path(os.environ["CHECKOUT"])
EXAMPLE = CHECKOUT / "examples/pysyncobj"
OLD_ADDR, NEW_ADDR = os.environ["OLD_ADDR"], os.environ["NEW_ADDR"]
ABSENT_ADDR = os.environ["ABSENT_ADDR"]  # nothing listens there
SCRIPTS = ["dict", "list", "set", "counter", "queue", "pqueue", str(EXAMPLE / "shop.lua"), str(EXAMPLE / "loader.lua")]
OBJECTS = ["shop", "users", "notes", "banned", "visits", "mails", "tasks", "loader"]
os.environ["SYNCSH_CONNECT"] = NEW_ADDR
os.environ["SYNCSH_TIMEOUT"] = "60s"

# Runs move.py, and kills it once its third batch of mails is stored, before it has seen the response.
KILLED_MOVE = """
import os, runpy, sys, syncsh
call = syncsh.Cluster.call
def call_and_die(self, *args):
    call(self, *args)
    if args[:3] == ("loader", "add", ("mails",)) and args[5] == 3:
        os.kill(os.getpid(), 9)
syncsh.Cluster.call = call_and_die
sys.argv.pop(0)
runpy.run_path(sys.argv[0], run_name="__main__")
"""


def syncsh(*args):
    return subprocess.run(["syncsh", *args], check=True, stdout=subprocess.PIPE, text=True).stdout.strip()


def filled(battery, method, *arguments):
    """Calls a method of a battery with each argument, as if they had been replicated."""
    for argument in arguments:
        getattr(battery, method)(argument, _doApply=True)
    return battery


def repl_dict(entries):
    return filled(batteries.ReplDict(), "reset", entries)


def setUpModule():
    global cluster
    cluster = LocalNode(name="n1", addr=NEW_ADDR, expect=1, durability="memory", log_level="error", timeout=60)
    unittest.addModuleCleanup(cluster.close)


def state(*path):
    with cluster.mirror(*path) as mirror:
        return mirror.value


class Transfer(unittest.TestCase):
    def setUp(self):
        syncsh("deploy", *SCRIPTS)
        self.addCleanup(syncsh, "drop", *OBJECTS)

    def copy(self, sources, convert=lambda value, _: value):
        with contextlib.redirect_stdout(io.StringIO()) as printed:
            transfer(cluster, sources if callable(sources) else lambda: sources, convert)
        self.assertIn("both sides are equal", printed.getvalue())

    def refusal(self, sources, convert=lambda value, _: value):
        with self.assertRaises(SystemExit) as stopped:
            self.copy(sources, convert)
        return stopped.exception.code

    def test_a_killed_move_continues(self):
        items = 10_100
        subprocess.run([sys.executable, EXAMPLE / "shop.py", "old", OLD_ADDR, str(items)], check=True)
        move = [EXAMPLE / "move.py", "old", OLD_ADDR]
        screen, terminal = pty.openpty()
        killed = subprocess.Popen([sys.executable, "-c", KILLED_MOVE, *move], stdout=terminal)
        os.close(terminal)
        shown = b""
        with contextlib.suppress(OSError):  # Linux reports the end of the output as an error
            while more := os.read(screen, 4096):
                shown += more
        os.close(screen)
        self.assertEqual(killed.wait(), -signal.SIGKILL)
        self.assertIn(b"mails: 1,000 of 10,100\rmails: 2,000 of 10,100\r", shown)
        self.assertEqual(cluster.query("mails", "qsize"), 3000)

        subprocess.run([sys.executable, *move], check=True, stdout=subprocess.DEVNULL)
        jobs = state("mails", "ready")
        self.assertEqual([jobs[id]["value"] for id in sorted(jobs)], [f"mail {i + 1}" for i in range(items)])
        self.assertEqual(cluster.query("tasks", "qsize"), items)
        self.assertEqual(cluster.query("notes", "len"), items)
        self.assertEqual(cluster.query("users", "get", items), {"name": f"user {items}", "cents": 10 * items})
        from_journal = {"name": "ann", "card": "9223372036854775809", "roles": ["admin"]}
        self.assertEqual(cluster.query("users", "get", 7), from_journal)

    def test_each_value_that_would_change_is_reported(self):
        shared, cycle, deep = {}, [], []
        cycle.append(cycle)
        for _ in range(100):
            deep = [deep]
        values = [None, 2**53 + 1, (1, 2), {1}, b"text", "\ud800", -0.0, collections.OrderedDict(), object()]
        lines = self.refusal({
            "notes": filled(batteries.ReplList(), "append", "fine"),
            "users": repl_dict({7: {"values": values}, (1, 2): 1, float("nan"): 1, 8: shared, 9: shared}),
            "banned": filled(batteries.ReplSet(), "add", None),
            "visits": filled(batteries.ReplCounter(), "set", 10**400),
            "mails": filled(batteries.ReplQueue(), "put", None),
            "tasks": filled(batteries.ReplPriorityQueue(), "put", "urgent"),
            "shop": {"cycle": cycle, "deep": deep},
        }).splitlines()
        paths = [f"users[7]['values'][{i}]" for i in range(len(values))]
        paths += ["users[(1, 2)]", "users[nan]", "users[9]", "banned[None]", "visits", "mails[0]", "tasks[0]"]
        paths += ["shop['cycle'][0]", "shop['deep']" + "[0]" * 89, "nothing was written; replace such values in convert()"]
        self.assertEqual([line.split(": ")[0] for line in lines], paths)
        self.assertEqual(state("loader", "stored"), {})

    def test_other_values_arrive_unchanged(self):
        class Own(SyncObjConsumer):
            def __init__(self):
                self.local = "is not replicated"
                super().__init__()
                self.__open = False
                self.orders = {i: i for i in range(1, 1500)}
                self.log = list(range(1500))
                self.empty = []

        record = {"ids": {1: "a", 2: "b"}, "list": [False, [], {}], "raw": b"\xff", "most": -(2**53), "$map": 1.5}
        entries = {1: record, "1": float("inf"), False: "", 2.5: {"$map": 1}}
        own = Own()
        syncsh("exec", "shop.open, shop.log, shop.empty = true, {}, {}")
        self.copy({
            "shop": attributes(own),
            "users": repl_dict(entries),
            "notes": filled(batteries.ReplList(), "append", float("nan")),
            "banned": batteries.ReplSet(),
            "mails": filled(batteries.ReplQueue(maxsize=2), "put", False, "b"),
            "tasks": filled(batteries.ReplPriorityQueue(), "put", (2, "z"), (2, "a"), (-1.5, "first")),
        })
        self.assertEqual(state("users", "data"), entries)
        self.assertEqual(state("shop"), {"last_id": 0, "open": False, "orders": own.orders, "log": own.log, "empty": []})
        self.assertTrue(cluster.query("mails", "full"))
        self.assertEqual([cluster.call("tasks", "get") for _ in range(3)], ["first", "a", "z"])

    def test_conversions(self):
        def convert(value, path):
            if path[0] == "tasks" and len(path) == 2:
                return (-len(value), value)
            return OMIT if value is None else value.copy() if isinstance(value, list) else str(value)

        self.assertIn("two keys would become '(1,)'", self.refusal({"users": repl_dict({"(1,)": 1, (1,): 2})}, convert))
        shared = [None, 1]
        tasks = filled(batteries.ReplPriorityQueue(), "put", "a", "bb")
        self.copy({"users": repl_dict({(1,): shared, 2: shared}), "tasks": tasks}, convert)
        self.assertEqual(state("users", "data"), {"(1,)": [1], 2: [1]})
        self.assertEqual(cluster.call("tasks", "get"), "bb")

    def test_no_batch_is_stored_twice(self):
        sources = {"mails": filled(batteries.ReplQueue(), "put", "a", "b")}
        with mock.patch.object(cluster, "call", wraps=cluster.call) as call:
            self.copy(sources)
        cluster.call(*call.call_args.args)  # as from a killed run
        self.copy(sources)
        self.assertEqual(cluster.call("mails", "get"), "a")  # the new program has started
        self.assertIn("the two sides differ", self.refusal(sources))
        self.assertEqual(cluster.query("mails", "qsize"), 1)

    def test_a_late_write_is_noticed(self):
        users = repl_dict({})

        def sources():
            users.set(len(users), "late", _doApply=True)
            return {"users": users}

        self.assertRegex(self.refusal(sources), r"users\[1\]: 'late' in PySyncObj, None in syncsh\n.*to start over")
        self.assertRegex(self.refusal({"users": users}), "users: holds other data\nnothing was written; to start over")
        syncsh("drop", *OBJECTS)
        syncsh("deploy", *SCRIPTS)
        self.copy({"users": users})

    def test_nothing_is_overwritten(self):
        cluster.call("shop", "order", 1, "new")
        cluster.call("visits", "inc")
        sources = {"shop": {"last_id": 5, "orders": {}}, "visits": batteries.ReplCounter()}
        self.assertRegex(self.refusal(sources), r"shop\['orders'\]: holds other data.*\nvisits: holds other data")
        self.assertIn("loader.lua does not list other", self.refusal({"notes": batteries.ReplList(), "other": {"a": 1}}))
        self.assertEqual(state("loader", "stored"), {})

    def test_a_table_that_init_has_filled(self):
        script = pathlib.Path("shop.lua")
        script.write_text((EXAMPLE / "shop.lua").read_text().replace("self.orders = {}", 'self.orders = {sample = "rope"}'))
        syncsh("drop", *OBJECTS)
        syncsh("deploy", script, EXAMPLE / "loader.lua")
        sources = {"shop": {"orders": {1: "anvil"}}}
        advice = re.search("if init has put it there, run: (.*)", self.refusal(sources))
        subprocess.run(advice[1], shell=True, check=True)
        self.copy(sources)
        self.assertEqual(state("shop", "orders"), {1: "anvil"})

    def test_an_attribute_that_the_object_lacks(self):
        refusal = self.refusal({"shop": {"orders": {1: "anvil"}, "lastId": 1}})
        self.assertRegex(refusal, r"^shop\['lastId'\]: the object has no such field.*\nnothing was written")
        self.assertEqual(state("shop"), {"last_id": 0, "orders": {}})
        self.copy({"shop": {"orders": {1: "anvil"}, "last_id": 1}})
        self.assertEqual(cluster.call("shop", "order", 1, "rope"), 2)

    def test_a_field_that_starts_as_nil(self):
        sources = {"shop": {"owner": "ann"}}
        advice = re.search("if it starts as nil, run: (.*)", self.refusal(sources))
        subprocess.run(advice[1], shell=True, check=True)
        self.copy(sources)
        self.assertEqual(state("shop", "owner"), "ann")

    def test_an_oversized_battery_becomes_an_attribute(self):
        notes = filled(batteries.ReplList(), "reset", [0] * 100_001)
        self.assertIn("make it an attribute", self.refusal({"notes": notes}))
        syncsh("exec", "shop.notes = {}")
        self.copy({"shop": {"notes": notes.rawData()}})

    def test_a_run_continues_after_an_error(self):
        sources = {"notes": filled(batteries.ReplList(), "append", "small", "x" * 100_000)}
        syncsh("settings", "message_bytes", "50000")
        self.assertRegex(self.refusal(sources), "message_bytes.*\nrun this again")
        syncsh("settings", "message_bytes", "10000000")
        self.copy(sources)


class CatchUp(unittest.TestCase):
    """With commandsWaitLeader=False, a member refuses commands until it knows a leader."""

    def member(self, partners):
        member = SyncObj(OLD_ADDR, partners, SyncObjConf(commandsWaitLeader=False))
        self.addCleanup(member._SyncObj__thread.join)  # until then, it holds the address
        self.addCleanup(member.destroy)
        return member

    def test_it_waits_for_the_election(self):
        member = self.member([])
        catch_up(member)
        self.assertIsNotNone(member.getStatus()["leader"])

    def test_it_gives_up_without_a_majority(self):
        member = self.member([ABSENT_ADDR])
        began = time.monotonic()
        with self.assertRaisesRegex(SystemExit, "no stable leader"):
            catch_up(member, timeout=0.5)
        self.assertGreaterEqual(time.monotonic() - began, 0.5)


class Remedies(unittest.TestCase):
    """The remedies in the section "What differs", tried on carts.lua."""

    ROWS = 100_000

    @classmethod
    def setUpClass(cls):
        cls.source = pathlib.Path(__file__).with_name("carts.lua").read_text()

    def deploy(self, source):
        pathlib.Path("carts.lua").write_text(source)
        syncsh("deploy", "carts.lua")

    def tearDown(self):
        cluster.drop("carts")

    def test_a_cleanup_needs_batches(self):
        self.deploy(self.source.replace("for _ = 1, 1000 do", "while true do"))
        syncsh("exec", f"for id = 1, {self.ROWS} do carts.rows[id] = {{expires = id % 10 == 0 and 2 * now() or 0}} end")
        with self.assertRaisesRegex(SyncshError, "budget"):
            cluster.call("carts", "clean")
        self.deploy(self.source)
        cluster.call("carts", "hourly")
        deadline = time.monotonic() + 120
        while (left := syncsh("exec", "--read-only", "return table.size(carts.rows)")) != str(self.ROWS // 10):
            self.assertLess(time.monotonic(), deadline, f"{left} rows are left")
            time.sleep(0.1)

    def test_none_in_a_record(self):
        self.deploy(self.source)
        with self.assertRaisesRegex(SyncshError, "null"):
            cluster.call("carts", "put", 1, {"expires": 0, "coupon": None})
        cluster.call("carts", "put", 1, {"expires": 0})
        cluster.call("carts", "put", 2, {"expires": 0, "coupon": False})
        self.assertEqual([cart.get("coupon") for cart in cluster.query("carts", "all").values()], [None, False])

    def test_keys_from_1_to_n(self):
        self.deploy(re.sub("---@return table<.*", "", self.source))
        cluster.call("carts", "put", 1, {"expires": 0})
        self.assertEqual(cluster.query("carts", "all"), [{"expires": 0}])
        self.deploy(self.source)
        self.assertEqual(cluster.query("carts", "all"), {1: {"expires": 0}})
        with cluster.live("carts", "all") as live:
            self.assertEqual(live.value, {1: {"expires": 0}})
        self.assertEqual(state("carts", "rows"), [{"expires": 0}])


if __name__ == "__main__":
    unittest.main()
