"""Starts a headless Chromium, and speaks the DevTools protocol over a pipe."""

import asyncio
import contextlib
import itertools
import json
import os
from collections.abc import AsyncIterator, Callable
from pathlib import Path

from gateway_testing.data import Json

PATIENCE_SECONDS = 120
FLAGS = (
    "--headless",
    "--remote-debugging-pipe",
    "--disable-gpu",
    "--no-first-run",
    "--disable-background-networking",
    "--disable-component-update",
    "--disable-sync",
    "--disable-extensions",
    "--no-proxy-server",
)
# Allows third-party cookies, which some builds block by default.
PREFERENCES = {"profile": {"cookie_controls_mode": 0}}


class BrowserError(Exception):
    """Chromium did not run a case, so the case has no result."""


class DevTools:
    """Runs one command at a time. `events` has what Chromium has reported since the caller last cleared it."""

    def __init__(self, commands: asyncio.StreamWriter, messages: asyncio.StreamReader) -> None:
        self._commands = commands
        self._messages = messages
        self._ids = itertools.count(1)
        self.events: list[Json] = []

    async def _read(self) -> Json:
        try:
            data = await asyncio.wait_for(self._messages.readuntil(b"\0"), PATIENCE_SECONDS)
        except (TimeoutError, asyncio.IncompleteReadError) as error:
            raise BrowserError(f"Chromium does not respond: {error!r}") from error
        message: Json = json.loads(data[:-1])
        if "method" in message:
            self.events.append(message)
        return message

    async def call(self, method: str, parameters: Json | None = None, tab: str | None = None) -> Json:
        """The result of a command to a tab, or to the browser."""
        command: Json = {"id": next(self._ids), "method": method, "params": parameters or {}}
        if tab:
            command["sessionId"] = tab
        self._commands.write(json.dumps(command).encode() + b"\0")
        while True:
            message = await self._read()
            if message.get("id") != command["id"]:
                continue
            if "error" in message:
                raise BrowserError(f"{method}: {message['error']}")
            return dict(message["result"])

    def seen(self, method: str) -> list[Json]:
        """The parameters of each such event."""
        return [event["params"] for event in self.events if event["method"] == method]

    async def event(self, method: str, matches: Callable[[Json], bool]) -> Json:
        """The parameters of the first such event that matches. Waits for it."""
        while True:
            for parameters in self.seen(method):
                if matches(parameters):
                    return parameters
            await self._read()

    async def open_tab(self) -> str:
        """An empty tab that reports its requests."""
        target = await self.call("Target.createTarget", {"url": "about:blank", "newWindow": True})
        attached = await self.call("Target.attachToTarget", {"targetId": target["targetId"], "flatten": True})
        tab = str(attached["sessionId"])
        for domain in ("Page", "Network"):
            await self.call(f"{domain}.enable", tab=tab)
        await self.call("Page.setLifecycleEventsEnabled", {"enabled": True}, tab)
        return tab

    async def evaluate(self, tab: str, expression: str) -> Json:
        """The object that a script returns."""
        parameters = {"expression": expression, "returnByValue": True, "awaitPromise": True}
        result = await self.call("Runtime.evaluate", parameters, tab)
        if "exceptionDetails" in result:
            raise BrowserError(f"{expression}: {result['exceptionDetails']}")
        return dict(result["result"]["value"])


@contextlib.asynccontextmanager
async def running(binary: Path, profile: Path, flags: list[str]) -> AsyncIterator[DevTools]:
    """Runs Chromium with a new profile."""
    (profile / "Default").mkdir(parents=True)
    (profile / "Default/Preferences").write_text(json.dumps(PREFERENCES))
    arguments = [*FLAGS, f"--user-data-dir={profile}", *flags]
    if os.geteuid() == 0:
        # Chromium has no sandbox for root.
        arguments.append("--no-sandbox")
    # Chromium uses the descriptors 3 and 4, so a shell moves the pipes there.
    shell = ("sh", "-c", 'exec "$@" 3<&0 4>&1 >/dev/null 2>&1 </dev/null', "sh")
    pipe = asyncio.subprocess.PIPE
    process = await asyncio.create_subprocess_exec(*shell, binary, *arguments, stdin=pipe, stdout=pipe, limit=1 << 24)
    assert process.stdin and process.stdout
    try:
        yield DevTools(process.stdin, process.stdout)
    finally:
        # Chromium exits when its pipe closes.
        process.stdin.close()
        try:
            await asyncio.wait_for(process.communicate(), PATIENCE_SECONDS)
        except TimeoutError:
            process.kill()
            await process.wait()
