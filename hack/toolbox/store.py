"""Folders that are filled once, even if several processes want them or an earlier attempt was interrupted."""

import fcntl
import shutil
from collections.abc import Callable
from pathlib import Path


def is_filled(folder: Path) -> bool:
    return (folder / ".complete").exists()


def fill_once(folder: Path, fill: Callable[[], None]) -> None:
    if is_filled(folder):
        return
    folder.parent.mkdir(parents=True, exist_ok=True)
    with open(f"{folder}.lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if is_filled(folder):
            return
        if folder.exists():
            shutil.rmtree(folder)
        folder.mkdir()
        fill()
        (folder / ".complete").touch()
