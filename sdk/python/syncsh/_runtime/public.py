"""What the package syncsh exports, besides the classes of the built-in objects."""

from .cluster import Cluster
from .jobs import ReservedJob
from .live import LiveQuery
from .localnode import LocalNode
from .locks import HeldLock
from .mirror import Mirror
from .queues import Consumer
from .values import SyncshError
from .watch import Watch

__all__ = [
    "Cluster",
    "Consumer",
    "HeldLock",
    "LiveQuery",
    "LocalNode",
    "Mirror",
    "ReservedJob",
    "SyncshError",
    "Watch",
    "__version__",
    "version_info",
]

__version__ = "0.0.0"  # set when the package is built
version_info = tuple(int(number) for number in __version__.split(".")[:2])
"""The major and minor version."""

SyncshError.__module__ = "syncsh"  # tracebacks show the name to import
