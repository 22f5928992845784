"""The build backend (PEP 517) that pyproject.toml names. It runs "make wheel"."""

from __future__ import annotations

import shutil
import subprocess
import tempfile
from pathlib import Path


class UnsupportedOperation(Exception):
    """Tells a frontend to build the wheel directly from the source tree."""


def build_wheel(wheel_directory: str, config_settings: object = None, metadata_directory: object = None) -> str:
    for tool in "go", "make":
        if shutil.which(tool) is None:
            raise SystemExit(f"building syncsh from source requires {tool} on PATH")
    with tempfile.TemporaryDirectory() as directory:
        subprocess.run(["make", "wheel", f"WHEEL_DIR={directory}"], check=True)
        [wheel] = Path(directory).iterdir()
        shutil.copy(wheel, wheel_directory)
        return wheel.name


def build_sdist(sdist_directory: str, config_settings: object = None) -> str:
    raise UnsupportedOperation("syncsh has no source distribution; build a wheel")
