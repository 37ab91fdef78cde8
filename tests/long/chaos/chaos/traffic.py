"""Counted traffic: requests that must succeed, those without a key that must not, and those to a changing route."""

import asyncio
import itertools
import random
from collections.abc import Coroutine

from . import reshaped
from .http1 import BROKEN, Connection
from .manifests import HTTP_PORT, HTTPS_PORT, KEY, host
from .record import Check
from .scene import REQUEST_SECONDS, Scene, get

PAUSE = 0.05
# Shorter than the drain time, so that Envoy never closes the connection between two requests.
IDLE_PAUSE = 2
REQUESTS_PER_CONNECTION = 20
# Envoy keeps connections for each route that has had a request. With all routes, they would look like a leak.
SAMPLED_ROUTES = 25


def clients(scene: Scene) -> list[Coroutine[None, None, None]]:
    addresses = [proxy.address for proxy in scene.proxies]
    secure = Connection(scene.address, HTTPS_PORT, scene.trust, host("secure"))
    return [
        *(valid_requests(scene, Connection(address, HTTP_PORT)) for address in (*addresses, scene.address)),
        valid_requests(scene, secure),
        *(anonymous_requests(scene, Connection(address, HTTP_PORT)) for address in addresses),
        *(reshaped_requests(scene, address, pause) for address in addresses for pause in (PAUSE, IDLE_PAUSE)),
        reshaped_requests(scene, scene.address, PAUSE, keep_alive=False),
    ]


async def valid_requests(scene: Scene, connection: Connection) -> None:
    chance = random.Random(f"{scene.settings.seed} {connection.address}")
    for number in itertools.count():
        unchanged = f"r{chance.randrange(0, scene.settings.routes, max(1, scene.settings.routes // SAMPLED_ROUTES))}"
        name = "secure" if connection.tls else chance.choice(["edited", "locked", unchanged, unchanged])
        try:
            result: int | str = (await get(connection, name, KEY)).status
        except BROKEN as error:
            result = repr(error)
        scene.record.now.requests += 1
        if result != 200:
            scene.record.violate(Check.REQUESTS, f"route {name} at {connection.address}: {result}")
        if number % REQUESTS_PER_CONNECTION == 0:
            connection.close()
        await asyncio.sleep(PAUSE)


async def anonymous_requests(scene: Scene, connection: Connection) -> None:
    """A protected route may be missing (404) or fail closed (500), but the request must not reach the backend."""
    while True:
        for name in sorted(scene.protected):
            try:
                status = (await get(connection, name)).status
            except BROKEN as error:
                scene.record.violate(Check.REQUESTS, f"route {name} at {connection.address}: {error!r}")
                continue
            scene.record.now.anonymous_requests += 1
            if status not in (401, 404, 500):
                scene.record.violate(Check.PROTECTION, f"route {name} at {connection.address}: {status}")
        await asyncio.sleep(PAUSE)


async def reshaped_requests(scene: Scene, address: str, pause: float, keep_alive: bool = True) -> None:
    """Each request must be handled wholly by one version of the route."""
    connection = Connection(address, HTTP_PORT)
    for path, key, backends in itertools.cycle(reshaped.REQUESTS):
        headers = {"host": host(reshaped.NAME), **({"x-api-key": key} if key else {})}
        try:
            head, body = await connection.request("GET", path, headers, seconds=REQUEST_SECONDS)
            wrong = reshaped.third_outcome(head.status, body, backends)
        except BROKEN as error:
            wrong = repr(error)
        scene.record.now.reshaped_requests += 1
        if wrong:
            scene.record.violate(Check.ATOMICITY, f"{path} of route {reshaped.NAME} at {address}: {wrong}")
        if not keep_alive:
            connection.close()
        await asyncio.sleep(pause)
