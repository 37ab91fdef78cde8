"""Counted traffic: requests that must succeed, those without a key that must not, and those to a changing route."""

import random
from collections.abc import Coroutine

from gateway_testing.net.connection import Connection, NoResponse
from gateway_testing.traffic import turns

from . import reshaped
from .manifests import KEY
from .record import Check
from .scene import Scene, connect, route_request

PAUSE = 0.05
# Shorter than the drain time, so that Envoy never closes the connection between two requests.
IDLE_PAUSE = 2
REQUESTS_PER_CONNECTION = 20
# Envoy keeps connections for each route that has had a request. With all routes, they would look like a leak.
SAMPLED_ROUTES = 25


def clients(scene: Scene) -> list[Coroutine[None, None, None]]:
    addresses = [proxy.address for proxy in scene.proxies]
    return [
        *(valid_requests(scene, connect(address)) for address in (*addresses, scene.address)),
        valid_requests(scene, scene.secure_connection(scene.address)),
        *(anonymous_requests(scene, connect(address)) for address in addresses),
        *(reshaped_requests(scene, address, pause) for address in addresses for pause in (PAUSE, IDLE_PAUSE)),
        reshaped_requests(scene, scene.address, PAUSE, keep_alive=False),
    ]


async def valid_requests(scene: Scene, connection: Connection) -> None:
    chance = random.Random(f"{scene.settings.seed} {connection.address}")
    async for number in turns(pause=PAUSE):
        unchanged = f"r{chance.randrange(0, scene.settings.routes, max(1, scene.settings.routes // SAMPLED_ROUTES))}"
        name = "secure" if connection.tls else chance.choice(["edited", "locked", unchanged, unchanged])
        reply = await connection.send(route_request(name, KEY))
        result = repr(reply.error) if isinstance(reply, NoResponse) else reply.status
        scene.record.now.requests += 1
        if result != 200:
            scene.record.violate(Check.REQUESTS, f"route {name} at {connection.address}: {result}")
        if number % REQUESTS_PER_CONNECTION == 0:
            connection.close()


async def anonymous_requests(scene: Scene, connection: Connection) -> None:
    """A protected route may be missing (404) or fail closed (500), but the request must not reach the backend."""
    async for _ in turns(pause=PAUSE):
        for name in sorted(scene.protected):
            reply = await connection.send(route_request(name))
            if isinstance(reply, NoResponse):
                scene.record.violate(Check.REQUESTS, f"route {name} at {connection.address}: {reply.error!r}")
                continue
            scene.record.now.anonymous_requests += 1
            if reply.status not in (401, 404, 500):
                scene.record.violate(Check.PROTECTION, f"route {name} at {connection.address}: {reply.status}")


async def reshaped_requests(scene: Scene, address: str, pause: float, keep_alive: bool = True) -> None:
    """Each request must be handled wholly by one version of the route."""
    connection = connect(address)
    async for number in turns(pause=pause):
        path, key, backends = reshaped.REQUESTS[number % len(reshaped.REQUESTS)]
        reply = await connection.send(route_request(reshaped.NAME, key, path))
        wrong: str | None
        if isinstance(reply, NoResponse):
            wrong = repr(reply.error)
        else:
            wrong = reshaped.third_outcome(reply.status, reply.body, backends)
        scene.record.now.reshaped_requests += 1
        if wrong:
            scene.record.violate(Check.ATOMICITY, f"{path} of route {reshaped.NAME} at {address}: {wrong}")
        if not keep_alive:
            connection.close()
