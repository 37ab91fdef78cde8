"""Runs commands, and waits for conditions."""

import asyncio
import shlex
import time
from collections.abc import Awaitable, Callable, Container
from pathlib import Path

TIMEOUT_SECONDS = 300


class CheckError(Exception):
    """A command failed, or the installation is not as expected."""


def ensure(condition: object, problem: str) -> None:
    if not condition:
        raise CheckError(problem)


async def run(*command: str | Path, stdin: str = "", codes: Container[int | None] = (0,)) -> str:
    """Returns the output of a command that must exit with one of `codes`."""
    pipe = asyncio.subprocess.PIPE
    process = await asyncio.create_subprocess_exec(*command, stdin=pipe, stdout=pipe, stderr=pipe)
    output, errors = await process.communicate(stdin.encode())
    ensure(
        process.returncode in codes,
        f"`{shlex.join(map(str, command))}` exited with {process.returncode}:\n{(output + errors).decode()[-4000:]}",
    )
    return output.decode()


async def eventually[T](what: str, check: Callable[[], Awaitable[T]]) -> T:
    """Repeats `check` until it raises no CheckError."""
    deadline = time.monotonic() + TIMEOUT_SECONDS
    while True:
        try:
            return await check()
        except CheckError as problem:
            if time.monotonic() > deadline:
                raise CheckError(f"waited {TIMEOUT_SECONDS} s for {what}: {problem}") from None
        await asyncio.sleep(1)
