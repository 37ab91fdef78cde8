"""Reads the NACKs and the crashes in the log of a standalone agent's Envoy."""

import os
import re
from pathlib import Path

# A NACK with its resource type and its message, which can have several lines.
NACK = re.compile(r"config for \S+\.(\w+) rejected: (.*?)(?=^\[\d{4}-|\Z)", re.DOTALL | re.MULTILINE)
BACKTRACE = re.compile(r"\[critical\]\[backtrace\] \S+ (.*)")
EXIT = re.compile(r"guard: Envoy exited unexpectedly: (.*)")
# A crash may not repeat, and only these lines have the assertion or the allocator's error.
LINES_BEFORE_CRASH = 10


class EnvoyLog:
    """The log of the agent in `folder`, since its start or the last `forget`."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        self._expected_exits = 0
        self._read: dict[int, int] = {}
        self._text = ""

    def forget(self) -> None:
        """Drops the log so far."""
        self._follow()
        self._text = ""
        self._expected_exits = 0

    def expect_exit(self) -> None:
        """The test kills an Envoy."""
        self._expected_exits += 1

    def rejections(self) -> list[tuple[str, str]]:
        """The resource type and the message of each NACK."""
        self._follow()
        return NACK.findall(self._text)

    def crashes(self) -> list[str]:
        """A backtrace with the lines before it, and the exits if the test has not caused them all."""
        self._follow()
        crashes: list[str] = []
        if first := BACKTRACE.search(self._text):
            before = self._text[: first.start()].splitlines()[-LINES_BEFORE_CRASH:]
            crashes.append("\n".join([*BACKTRACE.findall(self._text), "after:", *before]))
        exits = EXIT.findall(self._text)
        if len(exits) > self._expected_exits:
            crashes += exits
        return crashes

    def _follow(self) -> None:
        """A log file is known by its inode, because the guard rotates it."""
        for path in sorted(self._folder.glob("state/fleets/*/*/envoy.log*"), reverse=True):
            with path.open("rb") as file:
                inode = os.fstat(file.fileno()).st_ino
                file.seek(self._read.get(inode, 0))
                self._text += file.read().decode(errors="replace")
                self._read[inode] = file.tell()
