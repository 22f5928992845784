"""A throwaway node for tests."""

from __future__ import annotations

import contextlib
import os
import re
import subprocess
import sys
import threading
from typing import Any

from .cluster import Cluster
from .threads import _join, _spawn


class _LocalNode(Cluster):
    """A client of a new node that runs the given script files or bundled objects, for tests.

    It starts `syncsh` from PATH on a free port. close(), or the end of a `with` block or of this
    process, stops the node and deletes its data.
    """

    def __init__(self, *scripts: str | os.PathLike[str], timeout: float = 10.0, program: str = "syncsh"):
        command = [program, "dev", "--nodes", "1", "--", *scripts]  # it exits when its input ends
        env = {name: value for name, value in os.environ.items() if not name.startswith("SYNCSH_")}
        try:
            self._node: Any = subprocess.Popen(
                command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, env=env, encoding="utf-8", errors="replace"
            )
        except OSError as e:
            raise RuntimeError(f"LocalNode requires the syncsh command on PATH: {e}") from None
        self._owner = os.getpid()
        self._output: threading.Thread | None = None
        try:
            super().__init__(self._address(max(timeout, 60)), timeout)
        except BaseException:
            self._stop()
            raise
        self._output = _spawn(_echo, self._node.stdout)

    def _address(self, seconds: float) -> str:
        watchdog, output = threading.Timer(seconds, self._node.kill), ""
        watchdog.start()
        try:
            with contextlib.suppress(OSError):  # it has exited, and its output says why
                os.write(self._node.stdin.fileno(), b".status\n")
            for line in self._node.stdout:
                if address := re.match(r"n1 .* (127\.0\.0\.1:\d+) ", line):
                    return address[1]
                output += line
        finally:
            watchdog.cancel()
        raise RuntimeError(f"the node did not start: {output.strip()}")

    def close(self) -> None:
        """Closes the client, stops the node and deletes its data."""
        try:
            super().close()
        finally:
            if self._owner == os.getpid():
                self._stop()

    def _stop(self) -> None:
        self._node.stdin.close()
        for end in self._node.terminate, self._node.kill:  # a forked child may keep the input open
            try:
                self._node.wait(2)
            except subprocess.TimeoutExpired:
                end()
        self._node.wait()
        _join(self._output)
        self._node.stdout.close()


def _echo(lines: Any) -> None:
    """Shows what the node's methods print."""
    for line in lines:
        if not re.match(r"state \d", line):  # the rest of .status
            print(line, end="", file=sys.stderr)
