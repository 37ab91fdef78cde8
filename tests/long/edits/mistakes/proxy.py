"""Signals the Envoy that the test's agent has started, and reads its log."""

import asyncio
import contextlib
import os
import re
import signal
from pathlib import Path

from gateway_testing import admin
from gateway_testing.agent import LoadError

POLL_SECONDS = 0.05
# A NACK with its resource type and its message, which can have several lines.
NACK = re.compile(r"config for \S+\.(\w+) rejected: (.*?)(?=^\[\d{4}-|\Z)", re.DOTALL | re.MULTILINE)
EXIT = re.compile(r"guard: Envoy exited unexpectedly: (.*)")


class Proxy:
    """The Envoy of the agent in `folder`. The agent's guard process restarts it after a kill."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        self._kills = 0
        self._read: dict[int, int] = {}
        self._log = ""

    async def pause(self, seconds: float) -> None:
        """Envoy neither serves nor acknowledges anything for this time."""
        process = await admin.process_id(self._folder)
        os.kill(process, signal.SIGSTOP)
        try:
            await asyncio.sleep(seconds)
        finally:
            os.kill(process, signal.SIGCONT)

    async def restart(self) -> None:
        """Returns when a new Envoy has an admin interface. It may have no configuration yet."""
        process = await admin.process_id(self._folder)
        self._kills += 1
        os.kill(process, signal.SIGKILL)
        while True:
            await asyncio.sleep(POLL_SECONDS)
            # The socket is missing or refuses connections until the new Envoy has started.
            with contextlib.suppress(OSError, LoadError):
                if await admin.process_id(self._folder) != process:
                    return

    def begin_round(self) -> None:
        """Forgets the log so far."""
        self._follow_log()
        self._log = ""
        self._kills = 0

    def rejections(self) -> list[tuple[str, str]]:
        """The resource type and the message of each NACK of this round."""
        self._follow_log()
        return NACK.findall(self._log)

    def crashes(self) -> list[str]:
        """The exits of this round that the test has not caused."""
        self._follow_log()
        exits = EXIT.findall(self._log)
        return exits if len(exits) > self._kills else []

    def _follow_log(self) -> None:
        """A log file is known by its inode, because the guard rotates it."""
        for path in sorted(self._folder.glob("state/fleets/*/*/envoy.log*"), reverse=True):
            with path.open("rb") as file:
                inode = os.fstat(file.fileno()).st_ino
                file.seek(self._read.get(inode, 0))
                self._log += file.read().decode(errors="replace")
                self._read[inode] = file.tell()
