"""Prints random tables, and the results that SQLite gives for queries on them when it knows their columns."""

import json
import random
import re
import sqlite3
import sys

COLUMNS = {"members": ["id", "fee", "city"], "fines": ["id", "cents", "city"]}
VALUES: dict[str, list[object]] = {
    "id": [1, 2, 3, "1"],
    "fee": [0, 10, 10.5, -3],
    "cents": [5, 7, 0.25],
    "city": ["Oslo", "oslo", ""],
}
QUERIES = [
    "select _key, id, fee / 4 from club.members",
    "select city, count(*), count(fee), sum(fee), max(id) from club.members group by 1",
    "select m._key, f.cents from club.members m left join club.fines f on f.id = m.id",
    "select m.fee, f.cents from club.members m join club.fines f using (id, city)",
    "select sum(fee), sum(cents) from club.members left join club.fines using (id)",
    "select _key from club.members where id in (select id from club.fines)",
    "select _key from club.members where id not in (select id from club.fines)",
    "select (select sum(cents) from club.fines f where f.id = m.id) from club.members m",
    "select (select count(city) from club.fines) from club.members",
    "select _key from club.members m where exists (select 1 from club.fines where city = m.city)",
    "select id, city from club.members except select id, city from club.fines",
    "select fee from club.members union all select cents from club.fines",
    "select sum(cents) over (partition by city order by _key) from club.fines",
    "with f as (select * from club.fines) select m.fee, f.cents from club.members m left join f using (city)",
]


def cell(value: object) -> str:
    if isinstance(value, float) and value.is_integer():
        value = int(value)
    return json.dumps(value)


def trial(seed: int) -> dict[str, object]:
    rng = random.Random(seed)
    db = sqlite3.connect(":memory:")
    db.execute("attach ':memory:' as club")
    lua = []
    absent = []
    for table, columns in COLUMNS.items():
        db.execute(f"create table club.{table} (_key, {', '.join(columns)})")
        lua.append(f"club.{table} = {{}}")
        shares = {name: rng.choice([0, 0.5, 0.5, 0.8, 0.8, 1, 1, 1]) for name in columns}
        seen: set[str] = set()
        size = rng.choice([0, 2, 5, 20])
        for key in range(1, size + 1):
            row = {name: rng.choice(VALUES[name]) for name in columns if rng.random() < shares[name]}
            seen.update(row)
            db.execute(f"insert into club.{table} values (?, ?, ?, ?)", [key, *map(row.get, columns)])
            fields = ", ".join(f"{name} = {cell(value)}" for name, value in row.items())
            lua.append(f"club.{table}[{key}] = {{{fields}}}")
        absent += [name for name in columns if size and name not in seen]
    results = {}
    for query in QUERIES:
        rows = db.execute(query.replace("/ 4", "/ 4.0"))
        results[query] = sorted(",".join(map(cell, values)) for values in rows)
    db.close()
    mixed = [query for query in QUERIES if re.search(r"\(id|id (=|in|not)", query)]
    return {"lua": "\n".join(lua), "absent": absent, "mixed": mixed, "results": results}


def typed_trial(seed: int) -> dict[str, object]:
    """Uses declared types, by which SQLite converts the other side of a comparison."""
    rng = random.Random(seed)
    db = sqlite3.connect(":memory:")
    db.execute("attach ':memory:' as club")
    db.execute("create table club.loans (_key, id integer, due real, card text, price text)")
    lua = ["club.loans = {}"]
    for key in range(1, 7):
        row = [key, rng.randint(5, 12), rng.choice([1.5, 4e9]), str(rng.randint(5, 12)), rng.choice(["9.00", "89.5"])]
        db.execute("insert into club.loans values (?, ?, ?, ?, ?)", row)
        lua.append("club.loans[{}] = {{id = {}, due = {}, card = {}, price = {}}}".format(*map(cell, row)))
    numbers = ["a.id", "a.due", "b.id", "7", "9.0", "unixepoch()", "b.id + 1", "(select max(id) from club.loans)"]
    texts = ["a.card", "a.price", "b.card", "'7'", "'009'", "strftime('%s', 'now')", "date('now')"]
    forms = ["{} = {}", "{} <> {}", "{} < {}", "{} >= {}", "{} is {}", "{} not in ({})", "{0} between {1} and {1}"]
    results = {}
    mixed = []
    for _ in range(12):
        left, right = rng.sample(numbers + texts, 2)
        source = rng.choice(["club.loans", "(select * from club.loans)"])
        query = f"select count(*) from club.loans a, {source} b where " + rng.choice(forms).format(left, right)
        results[query] = [cell(db.execute(query).fetchone()[0])]
        if (left in numbers) != (right in numbers):
            mixed.append(query)
    db.close()
    return {"lua": "\n".join(lua), "mixed": mixed, "results": results}


print(json.dumps([make(seed) for seed in range(int(sys.argv[1])) for make in (trial, typed_trial)]))
