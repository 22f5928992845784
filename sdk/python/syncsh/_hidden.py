"""Gives way to a project's own syncsh.py.

Before this package existed, projects generated their client under that name, and the wheel had only the command.
Python finds such a file first if it is next to the program, but not if the project is installed, even as editable.
"""

from __future__ import annotations

import importlib.machinery
import os
import sys
from collections.abc import Iterator

_SIGNATURE = b" by `syncsh generate py`"  # in the first line of a self-contained client of any release
_HEADER_SIZE = 4096  # bytes to search for it; a project may have put its license first


def find_generated_client() -> str | None:
    """Returns the path of a self-contained client that Python would import as syncsh without this package."""
    return next(filter(_is_generated_client, _candidates()), None)


def load_as_package(path: str) -> None:
    """Runs a file in place of this package's modules."""
    package = sys.modules["syncsh"]
    package.__file__ = path
    importlib.machinery.SourceFileLoader("syncsh", path).exec_module(package)


def _candidates() -> Iterator[str]:
    for directory in sys.path:
        if isinstance(directory, str):  # as in Python's own search
            yield os.path.join(directory, "syncsh.py")

    # For some projects, an editable install adds a finder instead of a directory.
    after_path = False
    for finder in sys.meta_path:
        if after_path and hasattr(finder, "find_spec"):
            spec = finder.find_spec("syncsh", None)
            if spec is not None and spec.origin is not None:
                yield spec.origin
        if finder is importlib.machinery.PathFinder:
            after_path = True


def _is_generated_client(path: str) -> bool:
    try:
        with open(path, "rb") as file:
            return _SIGNATURE in file.read(_HEADER_SIZE)
    except OSError:
        return False
