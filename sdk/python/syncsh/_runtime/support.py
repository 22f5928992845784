"""What generated classes import from the package.

Users keep such files when they upgrade, so the names that the last release's files import must stay.
"""

from .cluster import Cluster, _Future, _set_attribute
from .containers import (
    _as_dict,
    _as_list,
    _change_list_item,
    _delete_dict_item,
    _dict_item,
    _list_item,
    _Pages,
)
from .explainer import _Describe
from .live import LiveQuery, _Accessor
from .locks import HeldLock
from .queues import Consumer
from .threads import _in_thread

__all__ = [
    "Cluster",
    "Consumer",
    "HeldLock",
    "LiveQuery",
    "_Accessor",
    "_Describe",
    "_Future",
    "_Pages",
    "_as_dict",
    "_as_list",
    "_change_list_item",
    "_delete_dict_item",
    "_dict_item",
    "_in_thread",
    "_list_item",
    "_set_attribute",
]
