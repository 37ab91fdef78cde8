"""The cgroup of a cluster that is not in the default directory. The default cluster uses the root cgroup."""

import contextlib
import os
from pathlib import Path

from .settings import CGROUP, IS_DEFAULT


def directories() -> list[Path]:
    """The cluster's cgroup in each mounted hierarchy."""
    if IS_DEFAULT:
        return []
    mounts = [line.split() for line in Path("/proc/mounts").read_text().splitlines()]
    return [Path(mount[1] + CGROUP) for mount in mounts if mount[2] in ("cgroup", "cgroup2")]


def create_cgroup() -> None:
    for directory in directories():
        directory.mkdir(exist_ok=True)
        if (directory / "cgroup.clone_children").exists():  # in cgroup v1, a new cpuset is empty
            for name in ("cpuset.cpus", "cpuset.mems"):
                if (directory / name).exists():
                    (directory / name).write_text((directory.parent / name).read_text())


def remove_cgroup() -> None:
    for directory in directories():
        for path, _, _ in os.walk(directory, topdown=False):
            with contextlib.suppress(OSError):  # a process is still exiting
                os.rmdir(path)
