"""Prints random tables, and the results that SQLite gives for queries on them when it knows their columns."""

import json
import random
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
    return {"lua": "\n".join(lua), "absent": absent, "results": results}


print(json.dumps([trial(seed) for seed in range(int(sys.argv[1]))]))
