"""Starts and stops the cluster's processes. Each has a log file and a PID file."""

import os
import signal
import subprocess
import time
from pathlib import Path

from .commands import Argument, inside
from .settings import DIR, LOG, RUN


def start(name: str, *cmd: Argument, group_id: int | None = None) -> None:
    LOG.mkdir(parents=True, exist_ok=True)
    with open(LOG / f"{name}.log", "ab") as log:
        process = subprocess.Popen(
            inside(*cmd),
            stdout=log,
            stderr=log,
            stdin=subprocess.DEVNULL,
            start_new_session=True,
            cwd=DIR,
            group=group_id,
        )
    (RUN / f"{name}.pid").write_text(str(process.pid))


def stop(*names: str) -> None:
    """End processes this script started, with their children, each by its own process group."""
    groups = {n: int((RUN / f"{n}.pid").read_text()) for n in names if (RUN / f"{n}.pid").exists()}
    for sig, patience in ((signal.SIGTERM, 5), (signal.SIGKILL, 2)):
        deadline = time.time() + patience
        for name, group in list(groups.items()):
            try:
                os.killpg(group, sig)
            except ProcessLookupError:
                del groups[name]
        while groups and time.time() < deadline:
            groups = {n: g for n, g in groups.items() if running(g)}
            time.sleep(0.1)
    for name in names:
        (RUN / f"{name}.pid").unlink(missing_ok=True)


def running(pid: int) -> bool:
    try:
        return Path(f"/proc/{pid}/stat").read_text().rsplit(")", 1)[1].split()[0] != "Z"
    except FileNotFoundError:
        return False
