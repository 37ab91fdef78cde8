"""The requests that the benchmark sends through the Gateway."""

import asyncio
import contextlib

from gateway_testing.net.connection import Connection, NoResponse
from gateway_testing.net.message import request
from gateway_testing.traffic import Traffic

PORT = 80
PROBE_TIMEOUT_SECONDS = 2
STEADY_TIMEOUT_SECONDS = 3
STEADY_PAUSE_SECONDS = 0.005


def get(address: str, host: str, port: int = PORT) -> tuple[int, str | None]:
    """Sends one request on a new connection. Returns the status and the x-bench header, or 0 and the error."""
    response = asyncio.run(Connection(address, port, PROBE_TIMEOUT_SECONDS).send_once(request(host)))
    if isinstance(response, NoResponse):
        return 0, repr(response.error)
    return response.status, response.get("x-bench") or None


async def failure_of_request(connection: Connection, route: int) -> str | None:
    """Any result but 200 is a failure."""
    response = await connection.send(request(f"r{route}.example.com"))
    if isinstance(response, NoResponse):
        return "no response"
    return None if response.status == 200 else f"status {response.status}"


async def failures_of_routes(connection: Connection, routes: range) -> int:
    """Sends one request to each route, and closes the connection."""
    with contextlib.closing(connection):
        return sum([await failure_of_request(connection, route) is not None for route in routes])


def start_steady_client(address: str, route: int = 0) -> Traffic[str]:
    """Sends requests to a route that does not change. A failure closes the connection."""

    async def send(connection: Connection) -> str | None:
        if failure := await failure_of_request(connection, route):
            connection.close()
        return failure

    traffic: Traffic[str] = Traffic(STEADY_PAUSE_SECONDS)
    traffic.start_client("steady", Connection(address, PORT, STEADY_TIMEOUT_SECONDS), send)
    return traffic
