"""The application of TestAppServers for uvicorn. Its workers share one LocalNode, which is the whole cluster."""

import os
import traceback

from objects import AsyncBooks
from syncsh import LocalNode

NAME = os.environ["NAME"]
records = os.open(f"{NAME}.records", os.O_WRONLY | os.O_CREAT | os.O_APPEND)

cluster = LocalNode("books.lua", name="n1", addr=os.environ["NODE"], data=os.environ["DATA"], log_level="warn", timeout=60)
books = AsyncBooks(cluster)
stored = cluster.mirror("books", "stored", max_staleness=None)


def record(kind, subject):
    os.write(records, f"{kind} {subject}\n".encode())


async def handle(id):
    """Returns "ok", or what went wrong."""
    try:
        record("worker", os.getpid())
        await books.add(NAME, id)
        record("acknowledged", id)
        record("node", cluster.pid)
        cluster.submit("books", "add", NAME, f"{id}.submitted")
        record("submitted", f"{id}.submitted")
        async for value in stored:
            if id in value:
                return "ok"
    except Exception:  # noqa: BLE001 (the test reports it)
        return traceback.format_exc()


async def application(scope, receive, send):
    if scope["type"] == "http":
        text = await handle(scope["path"][1:])
        await send({"type": "http.response.start", "status": 200})
        await send({"type": "http.response.body", "body": text.encode()})
