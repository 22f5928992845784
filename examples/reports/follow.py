"""Keeps a copy of sales.rows in a SQLite database: follow.py FILE"""

import sqlite3
import sys
from typing import Any

from objects import Cluster, SyncshError

cluster = Cluster()
db = sqlite3.connect(sys.argv[1])
db.executescript("""
    pragma journal_mode = wal;  -- so that a long report doesn't block the copy
    create table if not exists sales (id text primary key, region text, cents integer);
    create table if not exists position (log_index integer);
""")


def store(sale: str, row: Any) -> None:
    if row:
        db.execute("replace into sales values (?, ?, ?)", (sale, row["region"], row["cents"]))
    else:
        db.execute("delete from sales where id = ?", (sale,))


def load() -> int:
    """Replaces the copy with the current rows, and returns their log index."""
    with cluster.mirror("sales", "rows") as mirror:
        rows, index = mirror.snapshot()
    with db:
        db.execute("delete from sales")
        for sale in rows:
            store(sale, rows[sale])
        db.execute("replace into position (rowid, log_index) values (1, ?)", (index,))
    print("rows loaded:", len(rows), flush=True)
    return int(index)


def follow(index: int) -> None:
    """Applies the events after a log index. Returns if the copy must be loaded again."""
    try:
        for event in cluster.events("*", from_index=index):
            if event["object"] != "sales":
                continue
            if event["topic"] == "syncsh.undo":  # it doesn't say which rows have changed
                return
            with db:
                store(*event["values"])
                # The same call may have emitted more events, so a restart repeats all of them.
                db.execute("update position set log_index = ?", (event["index"] - 1,))
            print("copied", event["values"][0], flush=True)
    except SyncshError as e:
        if e.code != "not_found":  # some events are no longer retained
            raise


saved = db.execute("select log_index from position").fetchone()
if saved:
    follow(saved[0])
while True:
    follow(load())
