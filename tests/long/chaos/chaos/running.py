"""Runs commands, and waits for conditions."""

import asyncio
import os
import time
from collections.abc import Awaitable, Callable, Mapping
from pathlib import Path


class Aborted(Exception):
    """The run cannot continue."""


async def attempt(*command: str | Path, env: Mapping[str, str] | None = None) -> tuple[int, str]:
    """Returns the exit code and the output."""
    process = await asyncio.create_subprocess_exec(
        *command,
        stdin=asyncio.subprocess.DEVNULL,
        stdout=asyncio.subprocess.PIPE,
        stderr=asyncio.subprocess.STDOUT,
        env={**os.environ, **(env or {})},
    )
    try:
        output, _ = await process.communicate()
    finally:
        if process.returncode is None:
            process.kill()
    return await process.wait(), output.decode(errors="replace")


async def run(*command: str | Path) -> str:
    code, output = await attempt(*command)
    if code:
        raise Aborted(f"{' '.join(map(str, command))} exited with {code}:\n{output}")
    return output


async def until[T](what: str, check: Callable[[], Awaitable[T | None]], seconds: float = 120, pause: float = 0.2) -> T:
    """Returns the first result of `check` that is true."""
    deadline = time.monotonic() + seconds
    while not (result := await check()):
        if time.monotonic() > deadline:
            raise Aborted(f"timed out after {seconds:.0f} s waiting for {what}")
        await asyncio.sleep(pause)
    return result
