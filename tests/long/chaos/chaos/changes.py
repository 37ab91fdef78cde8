"""Changes objects all the time, runs `wait` after each change, and checks its success at each proxy."""

import asyncio
import contextlib
import itertools
import random
from dataclasses import dataclass

from . import manifests, reshaped
from .api import path_of
from .manifests import APPS, KEY, SYSTEM
from .record import Check
from .running import attempt
from .scene import Scene

# The most protected routes that the loop adds during one fault.
MAX_ADDED = 3


@dataclass(frozen=True)
class Change:
    """What to wait for, and the request that shows whether a proxy has the change."""

    subjects: list[str]
    route: str
    key: str | None
    version: int


class Changes:
    def __init__(self, scene: Scene) -> None:
        self.scene = scene
        self.state = "serving"  # the value of `wait --for`
        self.mislabeled = False  # whether the reshaped route names the wrong backends
        self.added: list[str] = []
        self.confirmed = 0  # how often `wait` has succeeded
        self.last_failure = ""
        self.woken = asyncio.Event()
        self.numbers = itertools.count(1)
        self.awaited = ""  # the route for which `wait` runs

    def wake(self) -> None:
        """Ends the current or the next pause between changes."""
        self.woken.set()

    async def edit_route(self) -> Change:
        number = next(self.numbers)
        await self.scene.api.apply(manifests.route("edited", number))
        return Change(["httproute/edited"], "edited", None, number)

    async def reshape_route(self) -> Change:
        number = next(self.numbers)
        await self.scene.api.apply(reshaped.route(self.scene.settings.seed, number, self.mislabeled))
        return Change([f"httproute/{reshaped.NAME}"], reshaped.NAME, None, number)

    async def replace_key(self) -> Change:
        number = next(self.numbers)
        await self.scene.api.apply(manifests.api_key("rekeyed", f"key-{number}"))
        return Change(["securitypolicy/rekeyed"], "rekeyed", f"key-{number}", 0)

    async def add_protected_route(self) -> Change:
        """The policy exists before the route, so the API server never has the route without it."""
        name = f"added-{next(self.numbers)}"
        self.scene.protected.add(name)
        await self.scene.api.apply(manifests.policy(name, "locked"), manifests.route(name))
        self.added.append(name)
        return Change([f"httproute/{name}", f"securitypolicy/{name}"], name, KEY, 0)

    async def remove_added_routes(self) -> None:
        """Each route is deleted before its policy."""
        names = [name for name in self.added if name != self.awaited]
        self.added = [name for name in self.added if name == self.awaited]
        for name in names:
            await self.scene.api.delete(path_of(manifests.route(name)))
            await self.scene.api.delete(path_of(manifests.policy(name, "locked")))
        for name in names:
            await self.scene.until_status(name, 404)
            self.scene.protected.remove(name)

    async def repeat(self) -> None:
        """Makes each kind of change in a seeded order, and waits for the last."""
        chance = random.Random(f"{self.scene.settings.seed} changes")
        while True:
            self.woken.clear()
            kinds = [self.edit_route, self.reshape_route, self.replace_key, self.add_protected_route]
            kinds = kinds if len(self.added) < MAX_ADDED else kinds[:-1]
            for make in chance.sample(kinds, len(kinds)):
                change = await make()
            self.awaited = change.route
            await self.check_wait(change)
            with contextlib.suppress(TimeoutError):
                await asyncio.wait_for(self.woken.wait(), chance.uniform(1, 4))

    async def check_wait(self, change: Change) -> None:
        scene = self.scene
        flags = ["-n", APPS, "--control-plane-namespace", SYSTEM, f"--for={self.state}", "--timeout=10s"]
        code, output = await attempt(scene.plugin, "wait", *change.subjects, *flags)
        scene.record.now.wait_exit_codes[code] += 1
        if code == 0:
            found = await scene.probe_all(change.route, change.key)
            if any(each != (200, str(change.version)) for each in found):
                scene.record.violate(Check.WAIT, f"{change}, but the proxies respond with {found}: {output.strip()}")
            self.confirmed += 1
        else:
            self.last_failure = output
        if code not in (0, 3, 4):  # 3 is an unreachable agent, and 4 a timeout
            scene.record.log(f"  wait {change.subjects[0]} exited with {code}: {' '.join(output.split())[:400]}")
