"""The runtime of the Python client.

The package has these modules, and a self-contained client joins them into one file.

There they share one namespace, with each other and with the classes of the user's objects.
So a top-level name starts with an underscore unless internal/generate/python.go lists it as
reserved or public, and a capitalized built-in may be used only if that file reserves it.

Read process.py and threads.py first: their rules for forks and interruptions hold everywhere.

A call (call.py) goes from cluster.py to sender.py. Unless its caller is alone, it then waits in order.py until
dispatcher.py puts it into a batch. lane.py retries that at the pace of pace.py, and link.py speaks HTTP.
While its batches are small and quick, an event loop sends them itself (express.py).

A mirror (mirror.py) or a live query (live.py) has, in each process, a copy (copy.py) that a stream (stream.py) keeps up
to date. The streams of a client share one connection (shared.py).
"""
