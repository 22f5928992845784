"""The request for a cluster's status."""

from __future__ import annotations

import json
import time
from typing import Any

from .link import _Link, _Nodes
from .process import _now
from .values import SyncshError

_STATUS_PAUSE = 0.05  # seconds between attempts; it doubles up to ten times as long


def _read_status(nodes: _Nodes) -> dict[str, Any]:
    """Tries one node after another until the client's timeout."""
    link, by = _Link(), _now() + nodes.timeout
    patience, pause = nodes._first_try(nodes.timeout), _STATUS_PAUSE
    try:
        while True:
            try:
                link.open(nodes, patience, by)
                link.send("status?", None, "", "GET")
                return _parse_status(link)
            except SyncshError as e:
                if e.status < 503 or _now() + pause >= by:
                    raise
            time.sleep(pause)
            pause = min(2 * pause, 10 * _STATUS_PAUSE)
    finally:
        link.close()


def _parse_status(link: _Link) -> dict[str, Any]:
    try:
        return dict(json.loads("".join(link.response())))
    except ValueError as e:
        raise link.lost(e, None) from None
