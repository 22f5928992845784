"""What the package syncsh exports, besides the classes of the built-in objects."""

from .cluster import Cluster
from .live import _LiveQuery as LiveQuery
from .localnode import _LocalNode as LocalNode
from .mirror import _Mirror as Mirror
from .recipes import HeldLock, ReservedJob
from .values import SyncshError

__all__ = [
    "Cluster",
    "HeldLock",
    "LiveQuery",
    "LocalNode",
    "Mirror",
    "ReservedJob",
    "SyncshError",
    "__version__",
    "version_info",
]

__version__ = "0.0.0"  # set when the package is built
version_info = tuple(int(number) for number in __version__.split(".")[:2])
"""The major and minor version."""

SyncshError.__module__ = "syncsh"  # tracebacks show the name to import
