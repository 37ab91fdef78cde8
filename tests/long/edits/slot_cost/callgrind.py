"""Runs an agent's Envoy under callgrind, and reads its counts."""

import asyncio
import re
import shlex
import subprocess
from pathlib import Path

TOOLS = ("valgrind", "vgdb")
COMMAND_SECONDS = 120
TOTAL = re.compile(r"^totals: (\d+)", re.MULTILINE)
MAIN_THREAD = "-01"


class Callgrind:
    """The agent must start `launcher` as its Envoy binary."""

    def __init__(self, envoy: Path, folder: Path) -> None:
        self._dumps = folder / "callgrind"
        self._dumps.mkdir()
        # With this prefix, vgdb finds only our Envoy.
        self._prefix = f"--vgdb-prefix={folder}/vgdb"
        command = ["valgrind", "--tool=callgrind", "--instr-atstart=no", "--separate-threads=yes", self._prefix]
        command += [f"--callgrind-out-file={self._dumps}/dump", str(envoy)]
        self.launcher = folder / "envoy"
        self.launcher.write_text(
            "#!/bin/sh\n"
            f'if [ "$1" = --version ]; then exec {shlex.quote(str(envoy))} --version; fi\n'
            f'exec {shlex.join(command)} "$@"\n'
        )
        self.launcher.chmod(0o755)

    async def _command(self, *words: str) -> None:
        command = ["vgdb", self._prefix, *words]
        await asyncio.to_thread(subprocess.run, command, check=True, capture_output=True, timeout=COMMAND_SECONDS)

    async def instrument(self, on: bool) -> None:
        """Envoy starts and stops much faster without instrumentation."""
        await self._command("instrumentation", "on" if on else "off")

    async def reset(self) -> None:
        """Sets the counts to zero."""
        await self._command("zero")

    async def instructions(self) -> int:
        """The count since the reset. It omits the main thread, which serves xDS and statistics but no request."""
        earlier = set(self._dumps.iterdir())
        await self._command("dump")
        dumps = [each for each in set(self._dumps.iterdir()) - earlier if not each.name.endswith(MAIN_THREAD)]
        return sum(int(total) for dump in dumps for total in TOTAL.findall(dump.read_text()))
